#!/usr/bin/env bash
# A process of eager tables is stopped while clients write and read. It is left out, goes on with
# what it knew, and joins again. What the clients saw is linearizable.
in_memory=yes
. "$(dirname "$0")/../common.sh"

export CAIRN_DIR=$room/D
tables=(primary any)
clean_up_more() {
    [ -z "${paused-}" ] || kill -CONT "$paused" 2>/dev/null
}
# at PROCESS TABLE COMMAND...: a folder with one socket leads to that process.
at() {
    "$cairn" kv --dir "$room/at-$1" --timeout $((10 * slowness)) --record "$room/$2" --table "${@:2}" >/dev/null
}
# client PROCESS TABLE: each answered write is a line of a file.
client() {
    local count=0
    until [ -e "$room/enough" ]; do
        at "$1" "$2" put x "$1-$((++count))" && echo >>"$room/done-$1-$2"
        at "$1" "$2" get x
        nap 0.2
    done 2>/dev/null
}
# all_write PROCESS...: each of their clients is answered once more.
all_write() {
    local process table
    rm -f "$room"/done-*
    for process in "$@"; do
        for table in "${tables[@]}"; do
            until_true 30 test -s "$room/done-$process-$table" || fail "process $process does not write to $table"
        done
    done
}
is_left_out() {
    [ "$("$cairn" kv --dir "$room/at-1" table list | grep -cP '\t1 2$')" -eq 2 ]
}
is_back() {
    [ "$("$cairn" kv table status "$1" | grep -cP '^\d\t(primary|copy)\t')" -eq 3 ]
}

begin "$cairn" run --quiet -n 3 --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
clients=()
for process in 0 1 2; do
    mkdir "$room/at-$process"
    ln -s "$CAIRN_DIR/coord-00000$process.sock" "$room/at-$process"
done
for table in "${tables[@]}"; do
    until_true 30 "$cairn" kv --timeout 1 table create "$table" --eager "--$table" || give_up "no table"
    until_true 30 is_back "$table" || give_up "not all have a copy of $table"
    for process in 0 1; do
        client $process "$table" &
        clients+=("$!")
        started+=("$!")
    done
done
all_write 0 1
for rank in $(ranks_of "$pid"); do
    ! grep -qzx OMPI_COMM_WORLD_RANK=0 "/proc/$rank/environ" || paused=$rank
done
kill -STOP "$paused" || give_up "nobody was stopped"
until_true 30 is_left_out || fail "the stopped process is not left out"
all_write 1
# These reads wait in its socket. It must not answer them from the copy that it has.
for table in "${tables[@]}"; do
    at 0 "$table" get x 2>/dev/null &
    clients+=("$!")
done
all_write 1
kill -CONT "$paused"
all_write 0 1
: >"$room/enough"
wait "${clients[@]}"
for table in "${tables[@]}"; do
    until_true 30 is_back "$table" || fail "the process does not join $table again"
    "$cairn" kv check "$room/$table" --model linearizable >"$room/verdict" 2>&1 ||
        show=$room/verdict fail "--eager --$table"
    echo "  $table: $(head -n 1 "$room/verdict")"
done
"$cairn" kv put coord/stop now >"$room/number"
finish
report
