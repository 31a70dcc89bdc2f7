#!/usr/bin/env bash
# A table that no copy can serve refuses at once and says why: its copies are gone, they are with
# processes of a larger launch, or their disks are full. `cairn kv lost` knows of the first.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/coord/tables.bash
. "$(dirname "$0")/tables.bash"

declare -A modes=([ep]='--eager --primary' [lp]='--lazy --primary' [ea]='--eager --any' [la]='--lazy --any')
start() { # PROCESSES
    begin "$cairn" run --survive --quiet -n "$1" --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
    until_true 30 "$cairn" kv --timeout 1 put ready 1 || give_up "the job does not begin"
}
make_tables() { # COPIES TABLE...
    local table
    for table in "${@:2}"; do
        # shellcheck disable=SC2086 # two options
        kv table create "$table" ${modes[$table]} || fail "create $table"
    done
    for table in "${@:2}"; do
        kv --table "$table" put a old >"$room/number" || fail "put to $table"
        until_true 20 has_copies "$table" "$1" || give_up "$table has not $1 copies"
    done
}
ends_with() { # CODE TEXT KV-ARGUMENTS...
    local got=0
    kv "${@:3}" >"$room/said" 2>"$room/why" || got=$?
    [ "$got" -eq "$1" ] && grep -q "$2" "$room/why" || show=$room/why fail "${*:3}: status $got, not $1 and '$2'"
}
is_said() { # TABLE
    until_true 10 grep -q "table $1 cannot be used" "$err" || fail "the job says nothing of $1"
}

echo "- all copies are gone"
export CAIRN_DIR=$room/gone
start 2
make_tables 2 "${!modes[@]}"
stop
cp -a "$CAIRN_DIR/tables" "$room/saved"
rm -r "$CAIRN_DIR/tables/copy-000000"
ends_with 0 ' 0 acknowledged' lost ep
truncate -s 2000000 "$CAIRN_DIR"/tables/copy-000001/log-*
ends_with 1 'all intact replicas' lost ep
start 2
for table in "${!modes[@]}"; do
    is_said "$table"
    ends_with 66 'missing or damaged' --table "$table" put a new
    ends_with 66 'missing or damaged' --table "$table" get a --level weak
    ends_with 1 'all intact replicas' lost "$table"
done
kv table drop ep || fail "drop"
make_tables 2 ep
ends_with 0 ' 0 acknowledged' lost ep
stop
ends_with 1 'all intact replicas' lost ea
rm -r "$CAIRN_DIR/tables/copy-000001" && mv "$room/saved/copy-000001" "$CAIRN_DIR/tables"
start 2
until_true 20 has_copies ea 2 || fail "a copy that was put back is not used"
[ "$(kv --table ea get a)" = old ] || fail "a copy that was put back has not its key"
ends_with 1 'were gone' lost ea # it may be an old one
stop

echo "- the newest writes are with processes of a larger launch"
export CAIRN_DIR=$room/fewer
start 3
make_tables 3 ep lp ea
for rank in $(ranks_of "$pid"); do
    ! grep -qzx OMPI_COMM_WORLD_RANK=0 "/proc/$rank/environ" || must_kill "$rank"
done
for table in ep lp ea; do
    until_true 20 kv --table "$table" put a new || fail "no failover of $table"
done
stop
start 1
for table in ep lp ea; do
    is_said "$table"
    ends_with 1 'start at least 2 ranks' --table "$table" get a
    ends_with 1 'start at least 2 ranks' --table "$table" put a newer
done
stop
start 2
for table in ep ea; do
    [ "$(kv --table "$table" get a)" = new ] || fail "$table has not its newest write on 2 processes"
done
stop

echo "- the disks of all copies are full"
if small_disk 40M; then
    export CAIRN_DIR=$room/full
    mkdir "$CAIRN_DIR" && ln -s "$room/small" "$CAIRN_DIR/tables"
    start 3
    make_tables 3 ep
    cat /dev/zero >"$room/small/filling" 2>/dev/null
    head -c 24576 /dev/urandom | base64 -w 0 >"$room/value"
    for ((count = 0; count < 400; count++)); do
        kv --table ep put "$count" - <"$room/value" >"$room/number" 2>"$room/why" || break
    done
    grep -q 'are full or have failed' "$room/why" || show=$room/why fail "the put that met the full disks"
    ends_with 73 'free some space' --table ep get a
    stop
    rm "$room/small/filling"
    start 3
    [ "$(kv --table ep list | wc -l)" -gt "$count" ] || fail "keys are missing after there was room again"
    stop
fi
report
