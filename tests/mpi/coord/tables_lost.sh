#!/usr/bin/env bash
# `cairn kv lost` never says a false 0: not while the old primary is away, not when its disk is
# gone, and not after a loss could not be written down. A clean stop ships the tail of a lazy table.
# A table has nothing of a dropped one of its name.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/coord/tables.bash
. "$(dirname "$0")/tables.bash"

export CAIRN_DIR=$room/D
start() { # PROCESSES
    begin "$cairn" run --survive --quiet -n "$1" --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
    until_true 30 "$cairn" kv --timeout 1 put ready 1 || give_up "the job does not begin"
}
kill_process() {
    local rank
    for rank in $(ranks_of "$pid"); do
        ! grep -qzx "OMPI_COMM_WORLD_RANK=$1" "/proc/$rank/environ" || must_kill "$rank"
    done
}
# whole TABLE OPTION...: all are in its first view. One that joins later would wait for CAIRN_SHIP.
whole() {
    kv table create "$@" && kv --table "$1" get none --level weak
    has_copies "$1" 3 && return
    sleep 1
    has_copies "$1" 3 && return
    kv table drop "$1"
    return 1
}
primary() {
    kv table status tail | awk '$2 == "primary" { print $1 }'
}
# lost TABLE CODE WRITES TEXT WHAT
lost() {
    local got=0
    "$cairn" kv lost "$1" >"$room/lost" 2>"$room/why" || got=$?
    [ "$got $(wc -l <"$room/lost")" = "$2 $3" ] && grep -q "$4" "$room/why" ||
        show=$room/why fail "$5: status $got and $(wc -l <"$room/lost") writes"
}
has_counted() {
    [ "$(kv table status tail | awk -v old="$old" '$1 == old { print $6 }')" = 3 ]
}
has_keys() {
    [ "$(kv --table "$1" list --level weak | wc -l)" -eq "$2" ]
}

# --- a failover, and the old primary stays away ---

CAIRN_SHIP=60 start 3
until_true 5 whole tail --lazy --primary || give_up "no table"
for key in a b c; do # a zero byte must not damage the list
    printf '1\0002' | kv --table tail put $key - >"$room/number" || fail "put $key"
done
lost tail 0 0 '0 acknowledged writes were lost' "before a failover"
lost nosuch 1 0 'no such table' "a table that never was"
old=$(primary)
kill_process "$old"
until_true 20 kv --table tail put after 1 || give_up "no failover"
lost tail 0 3 '3 acknowledged writes were lost' "from the log of a dead primary"
stop
copy=$CAIRN_DIR/tables/copy-00000$old
exec {held}<"$copy/lock" && flock "$held"
lost tail 75 0 'is not accounted for yet' "the old primary has its log open"
exec {held}<&-
mv "$copy" "$room/copy"
lost tail 1 0 'cannot be known' "the disk of the old primary is gone"
"$cairn" kv lost tail --json | grep -q '"complete":false' || fail "--json does not say that it is incomplete"
cp -a "$CAIRN_DIR" "$room/before"
start 3
until_true 20 has_copies tail 3 || fail "the old primary does not join with a new disk"
lost tail 1 0 'cannot be known' "the old primary is back with a new disk"
stop
rm -r "$CAIRN_DIR"
mv "$room/before" "$CAIRN_DIR"
mv "$room/copy" "$copy"

# --- it is back, and cannot write down what it has lost ---

file=$CAIRN_DIR/tables/lost/tail/process-00000$old
ln -s "$room/nowhere/file" "$file"
start 3
until_true 20 grep -q "process-00000$old" "$err" || fail "nobody says that a loss cannot be kept"
stop
rm "$file"
lost tail 0 3 '3 acknowledged' "a loss that could not be written down"
start 3
until_true 20 has_counted || fail "the old primary has not counted its losses"
until_true 20 has_copies tail 3 || fail "the old primary does not join"
stop
rm -r "$copy"
lost tail 0 3 '3 acknowledged' "the losses were told, and then the disk went"

# --- the next launch, and tables of the same name ---

CAIRN_SHIP=60 start 3
until_true 10 has_counted || fail "a restart forgets the count of losses"
for kind in --primary --any; do
    kv table drop tail || fail "drop"
    until_true 5 whole tail --lazy $kind || give_up "no table"
    for key in a b c; do
        kv --table tail put $key 1 --session "$room/seen$kind" >"$room/number" || fail "put $key"
    done
    lost tail 0 0 '0 acknowledged' "a new table of an old name"
    kv table drop tail || fail "drop"
    until_true 5 whole tail --lazy $kind || give_up "no table"
    kv --table tail list --level session --session "$room/seen$kind" 2>"$room/why" ||
        show=$room/why fail "a session of a dropped table, $kind"
done

# --- a clean stop, and fewer processes ---

# Each process takes a write: a folder with its socket alone leads there.
write_everywhere() {
    local process
    for process in 0 1 2; do
        mkdir -p "$room/at-$process"
        ln -sf "$CAIRN_DIR/coord-00000$process.sock" "$room/at-$process"
        kv --dir "$room/at-$process" --table tail put "$1-$process" 1 || fail "put at process $process"
    done
}
write_everywhere clean
SECONDS=0
stop
took=$SECONDS
CAIRN_SHIP=60 start 2
if [ "$took" -ge 5 ]; then # a process waits no longer for the others
    left_out "the tail at a clean stop: this machine was too slow for it"
else
    until_true 5 has_keys tail 3 || fail "a clean stop has not shipped the tail"
fi
until_true 20 has_copies tail 2 || fail "two copies"
mapfile -t ranks < <(ranks_of "$pid")
must_kill "$pid" "$(mpirun_of "$pid")" "${ranks[@]}"
finish
start 1
until_true 5 grep -q 'table tail: the replica of rank 1 is excluded' "$err" ||
    fail "a copy is left out without a word"
stop
report
