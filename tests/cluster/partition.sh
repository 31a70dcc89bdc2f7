#!/usr/bin/env bash
# covers: src/extras/tables
# A network that is cut: `cairn lab partition` on hosts that it makes, and on a job that runs already.
# Each mode keeps its word, and nothing is left, also when the drill is killed.
. "$(dirname "$0")/../mpi/common.sh"

if [ "$(id -u)" -ne 0 ] || ! unshare --net iptables -A INPUT -i data -j DROP 2>/dev/null; then
    echo "SKIPPED: only root, where namespaces are allowed, can make hosts"
    exit 77
fi
export TMPDIR=$room/drills
mkdir "$TMPDIR"

nothing_is_left() {
    [ -z "$(ls "$TMPDIR")" ]
}

# Whoever is not with the majority cannot write to the store, however slow this machine is.
# This is the command of docs/extras/concepts.md.
grep -qF "lab partition '3|2' --for 4 --keys 2000" "$top/docs/extras/concepts.md" ||
    fail "the manual has another command"
"$cairn" lab partition '3|2' --for 4 --keys 2000 >"$room/cut" 2>"$room/why" || show=$room/why fail "a mode did not keep its word"
[ "$(grep -c 'equal after' "$room/cut")" -eq 4 ] || show=$room/cut fail "copies were not compared"
grep -Eq '^lazy, any +[1-9][0-9]{2,} +0 ' "$room/cut" || show=$room/cut fail "keys of both sides are not there"
grep -A 1 '^store of the job  0 1 2' "$room/cut" | grep -q '^  *3 4  *no  *no ' ||
    show=$room/cut fail "a minority wrote to the store, or read what may be old"
until_true 10 nothing_is_left || fail "the drill left $(ls "$TMPDIR")"

# The primary is on the small side. The cut is shorter than its lease, and lasts until the others
# write.
"$cairn" lab partition '1|2' --for 1 >"$room/cut" 2>"$room/why" || show=$room/why fail "a drill with a failover"
for mode in 'eager, primary' 'lazy, primary' 'eager, any'; do
    grep -A 1 "^$mode  *0 " "$room/cut" | grep -Eq '^ +1 2 +(yes|from|until|[0-9]+ of)' ||
        show=$room/cut fail "$mode: the majority does not write"
done
until_true 10 nothing_is_left || fail "the drill left $(ls "$TMPDIR")"

# A job that runs already. Its cut stops process 0, and ends before the others can leave that one
# out.
begin "$cairn" run --quiet -n 3 --dir "$room/D" -- "$jobs/coord" --quiet
until_true 30 "$cairn" kv --dir "$room/D" --timeout 1 put ready 1 || give_up "no job"
for rank in $(ranks_of "$pid"); do
    ! grep -qzx OMPI_COMM_WORLD_RANK=0 "/proc/$rank/environ" || first=$rank
done
status=0
"$cairn" lab partition '1|2' --for 1.5 --dir "$room/D" --cut "kill -STOP $first && touch '$room/was-cut'" \
    --heal "kill -CONT $first" >"$room/cut" 2>"$room/why" || status=$?
# A busy machine may not answer the store's clients either, or may stretch the cut.
if grep -A 1 '^store of the job  0 ' "$room/cut" | grep -Eq '^ +1 2 +(yes|from|until|[0-9]+ of)' &&
    grep -A 1 '^eager, primary  *0 ' "$room/cut" | grep -Eq '^ +1 2 +(no|-) '; then
    [ "$status" -eq 75 ] && grep -q 'majority did not get to write' "$room/why" ||
        show=$room/why fail "status $status, although the majority never wrote"
else
    [ "$status" -eq 0 ] || [ "$status" -eq 75 ] || show=$room/why fail "status $status of a drill on a job"
fi
[ -e "$room/was-cut" ] || fail "--cut was not run"
[ "$(grep -c 'equal after' "$room/cut")" -eq 4 ] || show=$room/cut fail "copies were not compared after --heal"
[ -z "$("$cairn" kv --dir "$room/D" table list)" ] || fail "the drill left tables in the job"
"$cairn" kv --dir "$room/D" put coord/stop now >"$room/number"
finish
rm -rf "${TMPDIR:?}"/*

# Killed in the middle: the kernel ends its hosts, and its folder goes.
: >"$room/why" # the drill before has printed the same
"$cairn" lab partition '1|1' --for 60 2>"$room/why" &
drill=$!
until_true 60 grep -q 'partitioned for' "$room/why" || show=$room/why fail "no cut"
kill -KILL "$drill"
until_true 20 nothing_is_left || fail "a killed drill left $(ls "$TMPDIR")"

# Only root makes hosts.
status=0
setpriv --reuid 65534 --regid 65534 --clear-groups env TMPDIR=/tmp "$cairn" lab partition '1|1' 2>"$room/why" || status=$?
[ "$status" -eq 73 ] && grep -q 'only root' "$room/why" || show=$room/why fail "status $status for who is not root"
report
