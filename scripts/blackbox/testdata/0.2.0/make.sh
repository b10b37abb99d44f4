#!/bin/sh
# This script made the files in db.zip, using kvsh 0.2.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.1.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# Formats that are new in 0.2.0.
kvsh all.kv export --format sheet -o all.sheet.csv
kvsh all.kv export --format lmdb -o all.lmdb

# A queue whose finished jobs leave a gap that scans skip.
kvsh queue.kv set first 1
kvsh queue.kv config history.keep forever
seq -f 'job:%04g	waiting' 1200 | kvsh queue.kv import --format tsv --header no
kvsh queue.kv del -y --from job:0001 --to job:1198
kvsh queue.kv compact

# A log in which one undo is still waiting for its redo.
kvsh undone.kv set n 1
kvsh undone.kv config history.keep forever
kvsh undone.kv -c 'set n 2; set n 3; undo; undo --again; redo'

# Two copies that have synced before and have both changed since. The client's
# copy is kept as it was; "request" and "response" are the bytes of their next sync.
kvsh client.kv mset both 1 edited 1 deleted 1
kvsh client.kv config history.keep forever
kvsh client.kv sync --create --once server.kv
kvsh server.kv config history.keep forever
kvsh server.kv mset both server added 2
kvsh client.kv -c 'set both client; set edited 2; del deleted; --cf family set k v'
mkdir recording
cp -R client.kv server.kv recording
(cd recording && kvsh client.kv sync --once -- sh -c 'tee ../request | "$0" server.kv sync --stdio | tee ../response' "$program")
rm -r recording

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - queue.kv/MARK undone.kv/MARK client.kv/MARK server.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
