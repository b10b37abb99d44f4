#!/bin/sh
# This script made the files in db.zip, using kvsh 1.2.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.1.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A database that lost its log, and was repaired from a replica that lacked the last write.
kvsh refilled.kv -c 'set n 1; set n 2; send source.kv; set lost 3'
: >refilled.kv/log/00000000000000000001
loss=$(kvsh refilled.kv repair --from source.kv 2>&1 | sed -n 's/.*--accept-loss \([0-9]*\).*/\1/p')
kvsh refilled.kv repair --from source.kv --apply --accept-loss "$loss"
rm -r refilled-old-*.kv
