#!/bin/sh
# This script made the files in db.zip, using kvsh 1.9.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.8.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A merge of a range, whose note has a new mark.
kvsh plans.kv -c 'set ada {"plan":"pro","city":"Oslo"}; config history.keep forever'
kvsh plans.kv -c 'set -F plan ada free; set -F city ada Graz'
kvsh plans.kv undo -y --rev 2 --merge

# A restored database and its snapshot, which have the setting restored.discarded.
kvsh plans.kv snapshot save plans.kvs
kvsh restore plans.kvs --to replanned.kv
kvsh replanned.kv snapshot save replanned.kvs
