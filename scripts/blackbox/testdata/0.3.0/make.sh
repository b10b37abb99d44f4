#!/bin/sh
# This script made the files in db.zip, using kvsh 0.3.0. Those files never change.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../0.2.0/make.sh" "$program" "$2"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# Secrets, and an encrypted snapshot of them. The identity protects nothing else.
export KVSH_IDENTITY="$PWD/identity"
kvsh vault.kv set region eu-west-1
kvsh vault.kv config history.keep forever
printf 'token one' | kvsh vault.kv set --secret token
printf 'line 1\nline 2\n' | kvsh vault.kv set --secret pem
kvsh vault.kv export -o vault.jsonl
kvsh vault.kv snapshot save vault.kvs.age --encrypt-to self

# Two copies that wrote the same key, and have recorded the conflict.
kvsh loser.kv set k 0
kvsh loser.kv config history.keep forever
kvsh loser.kv sync --create --once winner.kv
kvsh winner.kv config history.keep forever
kvsh loser.kv set k lost
kvsh winner.kv set k won
kvsh loser.kv sync --once winner.kv

# Clear the boot ID in MARK, as if the machine had restarted.
python3 - vault.kv/MARK loser.kv/MARK winner.kv/MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
