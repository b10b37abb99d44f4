#!/bin/sh
# This script made the files in db.zip, using kvsh 2.0.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server. The script needs strace.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.11.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# A database with three erasures that have not been sent to its replica. The notes for the replica
# are in locks/.forgotten, and MANIFEST lists the erased versions. The secret's key is in identity.
kvsh origin.kv mset card card-first pin pin-first token token-first other other-first
kvsh origin.kv config history.keep forever
kvsh origin.kv mset card card-second pin pin-second token token-second other other-second
kvsh origin.kv send lagging.kv
kvsh origin.kv forget -y card
kvsh origin.kv forget -y --keep-current pin
printf token-second | KVSH_IDENTITY=identity kvsh origin.kv set --secret token

# kill_when NAME CONDITION ARG... runs a command on a new NAME.kv, and kills it just before one of
# its renames. It tries each rename in turn, until the kill leaves files that meet CONDITION. strace
# counts the calls of each thread separately, so that can take several rounds. It also makes the
# atomic exchange fail, as on a file system that lacks it.
kill_when() {
	name=$1 condition=$2
	shift 2
	for _ in $(seq 20); do
		for n in $(seq 12); do
			rm -rf "$name".kv* "$name"-old-*
			kvsh "$name.kv" -c 'mset card 4111 n 1; config history.keep forever; set n 2'
			strace -f -o /dev/null -e inject=renameat2:error=EINVAL \
				-e "inject=?rename,renameat:error=EIO:signal=KILL:when=$n" \
				"$program" -q "$name.kv" "$@" >/dev/null 2>&1 || true
			if eval "$condition"; then return; fi
		done
	done
	return 1
}

# A forget that was killed before its exchange. Once its notes are in place, the next rename
# begins the exchange, so stalled.kv.new is complete.
kill_when stalled '[ -e stalled.kv ] && [ -e stalled.kv.new/locks/.forgotten ]' forget -y card

# A restore that was killed between the two renames of its exchange. Only halfway.kv.new is kept.
kill_when halfway '[ ! -e halfway.kv ]' restore -y --replace plans.kvs
rm -r halfway-old-*
