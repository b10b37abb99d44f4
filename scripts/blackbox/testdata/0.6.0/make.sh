#!/bin/sh
# This script made the files in db.zip, using kvsh 0.6.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.5.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A shared record in which a merge has reverted one author's field.
kvsh merged.kv set task '{"state":"open","owner":"jo","tags":[]}'
kvsh merged.kv config history.keep forever
(KVSH_AUTHOR=bot && kvsh merged.kv set -F state task done)
(KVSH_AUTHOR=al && kvsh merged.kv set -F owner task al)
kvsh merged.kv undo -y --author bot --merge

# Two synced copies. One has been restored since, and its marks have not reached the other yet.
kvsh rewound.kv mset a good b good
kvsh rewound.kv snapshot save good.kvs
kvsh rewound.kv mset a bad c bad
kvsh rewound.kv sync --create --once ahead.kv
kvsh rewound.kv restore -y --replace good.kvs
rm -r rewound-old-*

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - merged.kv/MARK rewound.kv/MARK ahead.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
