#!/bin/sh
# Prints a pattern for go test -run that selects the tests which deal with processes, signals, terminals or deadlines.
#
#	scripts/timing-tests.sh DIRECTORY...
#
# It recognizes them by words in their source, so that make stress picks up a new test by itself.
set -eu

in_tests='Process|syscall[.]Kill|Signal|start(Worker|Script|Piped|Serve)|newWorker|forEachStop|survivorsOf|term[.]|synctest[.]Test|Latency|Silence|time[.](Sleep|After|Since)'
in_scripts='sleep|^kill|&$|timeout [0-9]|ttl [0-9]+ms'

tests=$(for dir; do
	awk -v words="$in_tests" '
		/^func / { name = $2; sub(/\(.*/, "", name) }
		name ~ /^Test/ && name != "TestScripts" && $0 ~ words { print name }' "$dir"/*_test.go
done | sort -u | paste -sd '|' -)

scripts=$(for dir; do
	grep -slE "$in_scripts" "$dir"/testdata/script/*.txtar || true
done | sed 's|.*/||; s/\.txtar$//' | paste -sd '|' -)

if [ -z "$tests$scripts" ]; then
	echo "timing-tests: no test in $* depends on timing" >&2
	exit 1
fi
echo "^($tests)\$|^TestScripts\$/^($scripts)\$"
