#!/bin/sh
# This script made the files in db.zip, using kvsh 1.11.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.10.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A database that has had no write, and a snapshot of it.
kvsh init unwritten.kv
kvsh unwritten.kv snapshot save unwritten.kvs
