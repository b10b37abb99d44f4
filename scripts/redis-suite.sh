#!/usr/bin/env bash
# Runs the tests of Redis 7.0 against "kvsh serve". It needs tclsh, and gets the source of Redis from Debian.
#
#	scripts/redis-suite.sh [UNIT...]                          such as type/string
#	REDIS_SOURCE=/path/to/redis-7.0.15 scripts/redis-suite.sh
set -euo pipefail
[ $# -gt 0 ] || set -- type/string type/incr expire keyspace protocol multi
cd "$(dirname "$0")/.."
work=$(mktemp -d "${TMPDIR:-/tmp}/kvsh-suite.XXXXXX")
trap 'kill %1 2>/dev/null || true; wait; rm -rf "$work"' EXIT

source=${REDIS_SOURCE:-$work/source}
if [ -z "${REDIS_SOURCE:-}" ]; then
	mkdir -p "$source" "$work/lists/partial"
	echo 'deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main' >"$work/apt.list"
	options=(-qq -o "Dir::Etc::sourcelist=$work/apt.list" -o Dir::Etc::sourceparts=- -o "Dir::State::lists=$work/lists" -o APT::Sandbox::User=)
	if ! (cd "$work" && apt-get "${options[@]}" update && apt-get "${options[@]}" source --download-only redis) >"$work/apt.log" 2>&1; then
		echo "skipped: the tests of Redis: no source: $(tail -1 "$work/apt.log")"
		exit 0
	fi
	tar -xf "$work"/redis_*.orig.tar.gz -C "$source" --strip-components 1
fi
cp -r "$source/tests" "$work/tests"
# The tests begin with FUNCTION FLUSH, which kvsh does not know.
sed -i '/^ *r function flush$/d' "$work/tests/support/server.tcl"

CGO_ENABLED=0 go build -o "$work/kvsh" .
cd "$work"
# These tests need other types, bits, scripts or the settings of a Redis server. A name after / is a regular expression.
cat >skip <<'END'
/(BIT|LCS|SORT|script timeout|Blocking|blocking)
/(key holding a list|non-string key|with wrong type|incorrect type)
/COPY basic usage for .*(list|set|hash|stream)
/raw protocol response
/MULTI (/ EXEC basics|where|with (SAVE|SHUTDOWN|config))
DISCARD
EXPIRE - write on expire should work
END
: >ready # or the loop may look before the file exists
./kvsh t.kv serve --listen 127.0.0.1:0 --no-password 2>ready &
until port=$(sed -n 's/^ready: .* -p //p' ready) && [ -n "$port" ]; do sleep 0.1; done
for unit; do
	tclsh tests/test_helper.tcl --host 127.0.0.1 --port "$port" --singledb --ignore-encoding --ignore-digest --durable \
		--clients 1 --tags "-needs:debug -needs:repl -needs:pfdebug -needs:config-maxmemory -slow" \
		--skipfile skip --single "unit/$unit"
done
