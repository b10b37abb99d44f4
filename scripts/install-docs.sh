#!/bin/sh
# Copies the man pages, completions and README below a prefix, as `make install`
# and the archives of a release have them. It writes a list of all files of an
# installation there too, by which scripts/install.sh installs and removes them.
#
#	scripts/install-docs.sh PREFIX
set -eu
umask 022

if [ $# -ne 1 ]; then
	echo "usage: $0 PREFIX" >&2
	exit 2
fi
case $1 in /*) prefix=$1 ;; *) prefix=$PWD/$1 ;; esac
cd "$(dirname "$0")/.."

docs=share/doc/kvsh
install -d "$prefix/$docs"
printf 'bin/kvsh\nbin/kvsh-remote\n' >"$prefix/$docs/FILES"

# place copies a file and adds it to the list.
place() {
	install -d "$prefix/${2%/*}"
	install -m 644 "$1" "$prefix/$2"
	echo "$2" >>"$prefix/$docs/FILES"
}

place completions/kvsh.bash share/bash-completion/completions/kvsh
place completions/kvsh.zsh share/zsh/site-functions/_kvsh
place completions/kvsh.fish share/fish/vendor_completions.d/kvsh.fish
for page in man/*.[15]; do
	place "$page" "share/man/man${page##*.}/${page#man/}"
done
for file in scripts/backup/* scripts/restore-drill.sh scripts/backfill.sh completions/kvsh.nu; do
	place "$file" "$docs/examples/${file##*/}"
done
# The pages that the README names lie where its links lead.
for file in README.md CHANGELOG.md UPGRADING.md LICENSE CONTRIBUTING.md docs/*.md scripts/picture/session.svg; do
	place "$file" "$docs/$file"
done
echo "$docs/FILES" >>"$prefix/$docs/FILES"
