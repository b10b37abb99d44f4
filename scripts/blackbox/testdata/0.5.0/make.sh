#!/bin/sh
# This script made the files in db.zip, using kvsh 0.5.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.4.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A database whose MANIFEST records what forget has erased.
kvsh erased.kv mset kept old gone old other old
kvsh erased.kv config history.keep forever
kvsh erased.kv mset kept new other new
kvsh erased.kv forget -y gone
kvsh erased.kv forget -y --keep-current kept

# The mirror of a feed, for which import has chosen history.keep.
printf 'id,price\n1,3\n2,4\n' | kvsh feed.kv import --format csv --key id --delete

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - erased.kv/MARK feed.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
