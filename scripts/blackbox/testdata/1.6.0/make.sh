#!/bin/sh
# This script made the files in db.zip, using kvsh 1.6.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.5.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A database with a damaged history, and its backups. The newer one has only the current values.
mkdir stopgaps
kvsh aged.kv -c 'set -M "new lease" rent 1250; set rent 1300; config history.keep forever; compact'
kvsh aged.kv snapshot save --history stopgaps
printf X | dd of=aged.kv/history/00000000000000000001 bs=1 seek=36 conv=notrunc 2>/dev/null
kvsh aged.kv set day 1
kvsh aged.kv snapshot save --history stopgaps || [ $? = 4 ]

# A replica whose first copy was cut off.
kvsh primary.kv -c 'set a 1; config history.keep forever; set b 2'
"$program" -q primary.kv send >stream
head -c $(($(wc -c <stream) - 60)) stream | kvsh unfinished.kv receive || [ $? = 7 ]
rm stream
