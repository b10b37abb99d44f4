#!/usr/bin/env bash
# Does what kvsh is for, in one story, as a user would, and says what each step
# shows. It needs bash, coreutils and Go, and takes less than half a minute.
#
#	scripts/mission.sh                     builds the program
#	KVSH=/path/to/kvsh scripts/mission.sh  takes that one
#
# The first thing that is not as expected is printed with what was expected, and
# the exit status is then 1.
set -euo pipefail
export LC_ALL=C # the order of keys is that of bytes
unset KVSH_DB XDG_DATA_HOME
program=${KVSH:+$(realpath "$KVSH")}
cd "$(dirname "$0")/.."

work=$(mktemp -d "${TMPDIR:-/tmp}/kvsh-mission.XXXXXX")
cleanup() {
	local status=$? job
	for job in $(jobs -p); do kill -KILL "$job" 2>/dev/null || true; done
	rm -rf "$work"
	exit $status
}
trap cleanup EXIT
trap 'exit 1' HUP INT TERM

mkdir "$work/bin" "$work/home"
go build -o "$work/bin/expect" ./scripts/expect
if [ -n "$program" ]; then
	ln -s "$program" "$work/bin/kvsh"
else
	CGO_ENABLED=0 go build -trimpath -o "$work/bin/kvsh" .
fi
cd "$work"
export PATH=$work/bin:$PATH HOME=$work/home

# Abilities whose words differ from their names.
transactions() { kvsh "$1" log; }
restore() { kvsh restore "$1" --to "$2"; }

# state prints every key and value of a database, in a form without a date.
state() { kvsh "$1" export --format tsv; }

fail() {
	printf 'FAILED: %s\nexpected: %s\n     got: %s\n' "$1" "$2" "$3" >&2
	exit 1
}
trap 'fail "a process that is written to" "it reads" "it has ended"' PIPE
trap 'fail "line $LINENO of $0" "exit code 0" "exit code $?"' ERR
set -E

# same WHAT WANT GOT compares two texts.
same() { [ "$2" = "$3" ] || fail "$1" "$2" "$3"; }

# same_file does so with two files, and names the first line that differs.
same_file() {
	local line=0 want got
	[ "$(cksum <"$2")" != "$(cksum <"$3")" ] || return 0
	exec 6<"$2" 7<"$3"
	while
		line=$((line + 1)) want='' got=''
		IFS= read -r want <&6
		IFS= read -r got <&7
		[ "$want" = "$got" ] && [ -n "$want" ]
	do :; done
	fail "$1, line $line" "$(printf %q "$want")" "$(printf %q "$got")"
}

step() { printf '%s\n' "$*"; }

step "A person types in the shell, and Tab completes a key."
expect kvsh shop.kv <<'END'
see shop.kv> 
type set 'customer:Ada Lovelace' ada@example.com\r
see OK
see shop.kv> 
type get cust\t
see get 'customer:Ada Lovelace'
type \r
see ada@example.com
see shop.kv> 
type \x04
END
same "what was typed is stored" ada@example.com "$(kvsh shop.kv get 'customer:Ada Lovelace')"

step "A script of 1,000 commands comes down a pipe."
for ((i = 1; i <= 500; i++)); do
	printf 'set order:%04d:total %d\nset order:%04d:city "Ulm %d"\n' $i $((i * 7)) $i $i
done | kvsh shop.kv
same "the number of keys" 1001 "$(kvsh shop.kv count)"

step "Keys are listed by prefix and by suffix."
same "keys that begin with order:0042:" "order:0042:city order:0042:total" "$(echo $(kvsh shop.kv list --prefix order:0042:))"
printf 'order:%04d:total\n' {1..500} >want
kvsh shop.kv list --suffix :total >got
same_file "keys that end in :total" want got

step "Any bytes go in, and the same bytes come out, also through export and import."
for ((i = 0; i < 256; i++)); do printf "\\x$(printf %02x $i)"; done >bytes
strange=$'caf\xc3\xa9 \xff\x01\t\n"\\\'$HOME'
kvsh shop.kv set --file bytes "$strange"
kvsh shop.kv set empty ''
kvsh shop.kv get "$strange" >got
same_file "the value with every byte" bytes got
state shop.kv >want
for format in jsonl csv tsv kvsh; do
	kvsh shop.kv export -o "shop.$format"
	kvsh "from-$format.kv" import "shop.$format" 2>/dev/null
	state "from-$format.kv" >got
	same_file "the database after export and import as $format" want got
	kvsh "from-$format.kv" get "$strange" >got
	same_file "the value with every byte, as $format" bytes got
done

step "cron makes a backup: without a terminal, in an empty environment, and prints nothing."
mkdir backups
env -i PATH="$PATH" HOME="$HOME" sh -c "kvsh -q '$work/shop.kv' snapshot save '$work/backups' --keep 7d,4w,6m" </dev/null >mail 2>&1
same "what cron would mail" "" "$(cat mail)"
state shop.kv >at-backup

step "Writers are killed with SIGKILL beside a process that goes on writing: nothing acknowledged is lost."
# The survivor is one process that is asked for one write after the other. incr
# prints the new number once it is stored: that acknowledges it and, as a script
# runs in order, the set before it.
mkfifo ask answer victim
kvsh shop.kv <ask >answer &
survivor=$!
exec 3>ask 4<answer
written=0
survivor_writes() {
	local got
	written=$((written + 1))
	printf 'set survivor:%d x\nincr survivors\n' $written >&3
	read -r -t 120 got <&4 || got=nothing
	same "the survivor's answer" $written "$got"
}
survivor_writes
for round in 1 2 3; do
	printf "set victim:$round:%d x\nincr victims:$round\n" {1..50000} >script
	kvsh shop.kv <script >victim 2>/dev/null &
	victim=$!
	exec 5<victim
	for want in 1 2 3 4 5; do
		read -r -t 120 acknowledged <&5 || fail "the answer of a writer beside another" $want nothing
		survivor_writes
	done
	kill -KILL $victim
	wait $victim 2>/dev/null || true
	while read -r more <&5; do acknowledged=$more; done
	exec 5<&-

	# The log is read as the crash has left it.
	transactions shop.kv >log
	[[ $(<log) == *"victim:$round:$acknowledged"* ]] || fail "the log after the crash" "victim:$round:$acknowledged" "$(tail -n 3 log)"

	survivor_writes
	kvsh shop.kv list --prefix "victim:$round:" | cut -d : -f 3 | sort -n >got
	stored=$(wc -l <got)
	[ "$stored" -ge "$acknowledged" ] || fail "writes of the killed process" "at least $acknowledged" "$stored"
	seq "$stored" >want
	same_file "writes of the killed process, without a gap" want got
done
exec 3>&-
wait $survivor
exec 4<&-
same "writes of the survivor" $written "$(kvsh shop.kv count --prefix survivor:)"
kvsh -q shop.kv check >/dev/null

step "A damaged file is noticed, never read as data, and repaired without loss."
state shop.kv >before
kvsh -q shop.kv compact >/dev/null
table=shop.kv/tables/$(ls -S shop.kv/tables | head -n 1)
head -c 500 /dev/zero | dd of="$table" bs=1 seek=$(($(wc -c <"$table") / 3)) conv=notrunc 2>/dev/null
status=0
kvsh shop.kv check >/dev/null 2>&1 || status=$?
same "the exit code of check" 4 $status
status=0
state shop.kv >got 2>/dev/null || status=$?
same "the exit code of export" 4 $status
kvsh -y shop.kv repair --apply >/dev/null 2>&1
kvsh -q shop.kv check >/dev/null
state shop.kv >got
same_file "the database after the repair" before got

step "The backup is restored elsewhere and equals the database of that time."
restore backups elsewhere.kv 2>/dev/null
state elsewhere.kv >got
same_file "the restored database" at-backup got

step "All of it works."
