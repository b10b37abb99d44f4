#!/bin/sh
# This has made the files in db.zip, with kvsh 0.1.0. They stay as they are. A later
# format of the files gets a directory of its own.
#
#	sh make.sh KVSH DIR
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
mkdir "$2" && cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# all.kv has every kind of write, in tables and in the log.
kvsh all.kv set lang de
kvsh all.kv config history.keep 20000d
kvsh all.kv mset -M 'two at once' user:1 Ada user:2 'Grace Hopper'
kvsh all.kv --cf drafts mset user:1 draft d2 ''
printf 'a\000b\377\r\n' | kvsh all.kv set -i bytes
kvsh all.kv -c 'set "odd\x00\xfe\t" "Übergröße 鍵"'
kvsh all.kv set --expires-at 2100-01-01T00:00:00Z later 'in 2100'
kvsh all.kv set --ttl 1ms gone x
seq 100 | sed 's/.*/item:&	value &/' | kvsh all.kv import --format tsv
kvsh all.kv compact
kvsh all.kv del -y 'item:4*'
kvsh all.kv undo
kvsh all.kv -c 'begin; set user:1 "Ada King"; del user:2; incr visits 41; commit -M why'
kvsh all.kv mv item:7 item:seven

# The same in other files.
kvsh all.kv snapshot save all.kvs
"$program" -q all.kv send >all.send
for format in jsonl json csv tsv kvsh; do kvsh all.kv export --all -o "all.$format"; done
kvsh all.kv export -o all.jsonl.gz
for format in dump resp; do kvsh all.kv export --format "$format" -o "all.$format"; done
kvsh copy.kv receive <all.send

# Two copies that sync, and were both written to since.
kvsh left.kv mset a 1 b 1
kvsh left.kv sync --create --once right.kv
kvsh left.kv set a left
kvsh right.kv mset a right b right

# One value was removed from all files, and then the database was replaced.
kvsh replaced.kv mset secret hunter2 a 1
kvsh replaced.kv -y forget secret
kvsh replaced.kv set a 2
kvsh replaced.kv restore --replace --at 2 replaced.kv
rm -r replaced-old-*

# A writer was killed after it had written all of a record, or half of it.
for name in killed torn; do
	kvsh $name.kv set a 1
	cp $name.kv/MARK MARK
	kvsh $name.kv set b "$(seq 99)"
	mv MARK $name.kv/MARK
done
truncate -s -50 torn.kv/log/*

# A byte of the second of three writes has changed.
kvsh damaged.kv set a 1
kvsh damaged.kv mset a 2 b broken
kvsh damaged.kv set c 3
sed -i s/broken/brokem/ damaged.kv/log/*

# MARK has an id of the running system, and a checksum. After a restart, the id is another one.
python3 - */MARK <<'END'
import sys, zlib
for name in sys.argv[1:]:
    with open(name, 'r+b') as f:
        mark = f.read(96)
        mark = mark[:16] + bytes(16) + mark[32:]
        f.seek(0)
        f.write(mark + zlib.crc32(mark).to_bytes(4, 'little'))
END
