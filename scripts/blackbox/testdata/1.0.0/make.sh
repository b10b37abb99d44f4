#!/bin/sh
# This script made the files in db.zip, using kvsh 1.0.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.6.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A snapshot that remembers a delete which has not reached the other copy yet.
kvsh hasty.kv mset kept 1 removed 2
kvsh hasty.kv sync --create --once unaware.kv
kvsh hasty.kv del removed
kvsh hasty.kv snapshot save hasty.kvs
rm -r hasty.kv

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - unaware.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
