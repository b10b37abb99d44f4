#!/bin/sh
# This script made the files in db.zip, using kvsh 1.10.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.9.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A write that was cut off, with its file in quarantine/ and its line in repair.log.
kvsh cutoff.kv set a 1
cp cutoff.kv/MARK mark
kvsh cutoff.kv set cut off
mv mark cutoff.kv/MARK
kvsh cutoff.kv set b 2
