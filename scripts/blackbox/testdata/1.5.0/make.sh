#!/bin/sh
# This script made the files in db.zip, using kvsh 1.5.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.4.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A snapshot that has lost its end, and the database that was rescued from it.
seq 1000 2999 | sed 's/.*/set key& value&/' | kvsh whole.kv --atomic
kvsh whole.kv snapshot save whole.kvs
head -c $(($(wc -c <whole.kvs) * 3 / 4)) whole.kvs >cut.kvs
rm -r whole.kv whole.kvs
kvsh cut.kvs repair --to rescued.kv || [ $? = 4 ]
