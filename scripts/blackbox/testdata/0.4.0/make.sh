#!/bin/sh
# This script made the files in db.zip, using kvsh 0.4.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.3.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A series of backups, which record where their database was.
mkdir backups
kvsh daily.kv set day 1
kvsh daily.kv config history.keep forever
kvsh daily.kv snapshot save backups
sleep 1
kvsh daily.kv set day 2
kvsh daily.kv snapshot save backups

# A secret that was encrypted again with a new key. The identity protects nothing else.
export KVSH_IDENTITY="$PWD/rekeyed.identity"
kvsh rekeyed.kv set region eu-west-1
kvsh rekeyed.kv config history.keep forever
printf 'token one' | kvsh rekeyed.kv set --secret token
kvsh rekeyed.kv rekey -y --new-key

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - daily.kv/MARK rekeyed.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
