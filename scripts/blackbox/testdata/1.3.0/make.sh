#!/bin/sh
# This script made the files in db.zip, using kvsh 1.3.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.2.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A history that moved to a server, grew there, and was saved from there.
kvsh restore --history dated.kvs --to "$3"
kvsh "$3" set -M 'on the server' 3 new
kvsh "$3" snapshot save --history hosted.kvs
