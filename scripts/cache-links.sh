#!/bin/sh
# A wrapper for go test -toolexec that keeps the latest test binary of each package.
#
# Go caches compiled packages, but links every test binary again on every run. The linker is
# given a build ID that begins with a hash of all its inputs, so that hash is the cache key.
# See buildid.go in the source of the go command.

key='' output='' previous=''
if [ "${1##*/}" = link ]; then
	for arg; do
		case $arg in
		-buildid=*) key=${key:-${arg#*=}} ;; # A later one would come from -ldflags.
		esac
		if [ "$previous" = -o ]; then
			output=$arg
		fi
		previous=$arg
	done
fi
if [ -z "$key" ] || [ -z "$output" ] || [ -z "$GOCACHE" ]; then
	exec "$@"
fi

# The binaries go under 00 so that go clean -cache removes them. It ignores directories other than 00 to ff.
dir=$GOCACHE/00/kvsh-tests/${TOOLEXEC_IMPORTPATH:?}
cached=$dir/${key%%/*}
if [ -s "$cached" ] && cp "$cached" "$output" 2>/dev/null; then
	exit 0
fi
"$@" || exit

# Another run may use the cache at the same time, and a failure to fill it only costs a link.
exec 2>/dev/null
rm -rf "$dir"
mkdir -p "$dir" && cp "$output" "$cached.$$" && mv "$cached.$$" "$cached"
rm -f "$cached.$$"
exit 0
