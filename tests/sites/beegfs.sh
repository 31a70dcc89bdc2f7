#!/usr/bin/env bash
# The rules of BeeGFS, in the mock fuse/beegfs.c. A job moves files that are open elsewhere, and then
# loses its host and is resumed on another.
# timeout: 300
# covers: src/transparent/image/agent/moves.c src/protocols/paxos/log src/foundation/os/lock
# covers: src/transparent/journal/open_moves.c tests/sites/fuse
# shellcheck source=clients_common.sh
. "$(dirname "$0")/clients_common.sh"

cat >"$room/job" <<'JOB'
gate() {
    [ ! -e "$gates/$1" ] || echo "gate $1" >&2
    while [ -e "$gates/$1" ]; do sleep 0.05; done
}
gates=$1
mv near far done/ || exit 1
! mv own done/ 2>/dev/null <own || exit 2
"$gates/static" held done/held || exit 3
gate 1
[ ! -e "$gates/2" ] || mv own done/ # only before the rollback
echo line >>lines
gate 2
JOB
cc -static -x c -o "$room/static" - <<'END' || give_up "cannot link statically"
#include <stdio.h>
int main(int argc, char **argv) { return argc != 3 || rename(argv[1], argv[2]) != 0; }
END
start_hosts beegfs
cwd=$mnt
store=$room/store
job=("$cairn" run -n 1 --dir D --interval off --restarts 0 --transparent -- sh "$room/job" "$room")

# hold HOST FILE: a process with a companion's name has the file open until a move of it is refused.
hold() {
    on "$1" "$room/cairn-companion" -c "exec 3<$2; : >$room/open
        until grep -qx $2 $store.refused; do sleep 0.05; done 3<&-" &
    until_true 20 rm "$room/open" || give_up "$2 is not opened"
}

go_via a
run "${via[@]}" env TMPDIR="$mnt" "$build/bin/unit_paxos_disk"
show=$out expect_code 0 "the files of a consensus log"

ln -s /bin/bash "$room/cairn-companion"
mkdir "$store/done"
touch "$store"/{near,far,own,held} "$room"/{1,2}
hold a near
hold b far
hold a held
begin "${via[@]}" "${job[@]}"
await_gate 1
what="a move of a file that the job itself has open"
expect_count "$store.refused" '^own$' 1
echo held >>"$store.refused" # ends its holder, since a static program's move is not refused

on a timeout "$patience" "$cairn" snapshot D >/dev/null || give_up "no snapshot"
rm "$room/1"
await_gate 2
crash a
finish
rm "$room/2"

# BeeGFS keeps the files of a lost host open for half an hour. The rollback must move one of them.
exec {lost}<"$store/done/own"
flock --shared "$lost"
go_via b
run "${via[@]}" "${job[@]}"
expect_code 0 "the resume on another host"
[ "$(cd "$store" && echo done/* own* "$(<lines)")" = 'done/far done/held done/near own line' ] ||
    fail "the files differ"
report
