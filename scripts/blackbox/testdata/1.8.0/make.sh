#!/bin/sh
# This script made the files in db.zip, using kvsh 1.8.0. Those files never change.
#
#	sh make.sh KVSH DIR URL
#
# URL is an unused name on a Redis server.
set -eu
kvsh() { "$program" -q "$@" >/dev/null; }
program=$1
sh "$(dirname "$0")/../1.7.0/make.sh" "$program" "$2" "$3"
cd "$2"
export HOME="$PWD" KVSH_AUTHOR=jo LC_ALL=C TZ=UTC

# An undo of a range that kept a changed key. After the forget, MANIFEST has the setting gapless.
kvsh shop.kv -c 'mset user:1 Ada user:2 Grace user:3 Linus card 4111; config history.keep forever'
kvsh shop.kv -c 'del user:1; incr orders; del user:2 user:3; set user:3 new'
kvsh shop.kv undo -y --rev 2..4 --prefix user: --on-conflict keep
kvsh shop.kv forget -y card
