#!/bin/sh
# Runs a command with the PATH of a machine on which only Go, Git and make were installed.
#
#	scripts/bare-path.sh [--mac] make test
#
# With --mac, Linux also takes on the habits of a Mac: bash as sh, with an echo that interprets backslashes; the original awk and
# bsdtar, if they are installed; a wc that pads its numbers; no timeout; 256 open files; and a long TMPDIR that lies behind a
# symbolic link and ends in a slash.
set -eu

# Minimal installations lack some POSIX utilities, such as bc, ed, man and ps, so those are left out.
posix='[ awk basename cat chgrp chmod chown cksum cmp comm cp cut date dd df diff dirname du echo env expand expr false find fold
	grep head id join ln ls mkdir mkfifo mv nice nl nohup od paste printf pwd readlink realpath rm rmdir sed sh sleep sort split
	stty tail tee test timeout touch tr true tty uname uniq wc xargs'
# These are not in POSIX, but Linux, BusyBox, macOS and FreeBSD all come with them.
common='gzip mktemp printenv seq yes'
# A Mac comes with these too.
mac='base64 bash clear install kill less perl ps truncate zsh'

top=$(mktemp -d)
trap 'rm -rf "$top"' EXIT
trap 'exit 1' HUP INT TERM
bin=$top/bin
mkdir "$bin"
chmod 755 "$top" "$bin" # some tests act as another user

# locate PROGRAM prints its path. command -v would name the shell's built-in echo or test instead of the file.
locate() (
	IFS=:
	for dir in $PATH; do
		if [ -x "$dir/$1" ]; then
			printf '%s\n' "$dir/$1"
			return
		fi
	done
	return 1
)

# provide PROGRAM [NAME] puts a program into the new PATH, if it is installed.
provide() {
	if file=$(locate "$1"); then
		ln -sf "$file" "$bin/${2:-$1}"
	fi
}

# replace NAME LINE puts a script in the place of a program.
replace() {
	rm "$bin/$1"
	printf '#!/bin/sh\n%s\n' "$2" >"$bin/$1"
	chmod 755 "$bin/$1"
}

imitate_mac() {
	for program in $mac; do
		provide "$program"
	done
	provide original-awk awk
	provide bsdtar tar
	rm -f "$bin/timeout"
	replace sh "exec '$bin/bash' --posix -O xpg_echo \"\$@\""
	replace wc "'$(locate wc)' \"\$@\" | sed 's/^/       /'"

	temp=var/folders/zz/zyxvpxvq6csfxvn_n00000sm00006d/T
	(umask 022 && mkdir -p "$top/private/$temp")
	ln -s private/var "$top/var"
	export TMPDIR="$top/$temp/"
	ulimit -Sn 256
}

# The go in PATH may be a version manager's script, which needs further programs.
ln -s "$(go env GOROOT)/bin/go" "$bin"
for program in git make $posix $common; do
	provide "$program"
done
if [ "${1-}" = --mac ]; then
	shift
	imitate_mac
fi
env PATH="$bin" "$@"
