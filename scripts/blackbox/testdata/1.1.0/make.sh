#!/bin/sh
# This script made the files in db.zip, using kvsh 1.1.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.0.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# Snapshots with history, of a feed whose versions have old dates.
printf 'id,price\n1,3\n2,9\n' | kvsh dated.kv import --format csv --key id --delete --time 2005-03-01 -M first
printf 'id,price\n1,4\n' | kvsh dated.kv import --format csv --key id --delete --time 2015-03-01
kvsh dated.kv snapshot save --history dated.kvs
KVSH_IDENTITY=identity kvsh dated.kv snapshot save --history --encrypt-to self dated.kvs.age
rm -r dated.kv
