#!/bin/sh
# This script made the files in db.zip, using kvsh 1.7.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.6.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# Small imports that overlap. Each has so many writes that it is flushed to a table.
for first in 1 1501; do
	seq $first $((first + 2099)) | sed "s/.*/k&=$first/" | kvsh fed.kv import --format env
done
kvsh fed.kv config history.keep forever
