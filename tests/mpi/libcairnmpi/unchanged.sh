#!/usr/bin/env bash
# timeout: 120
# Unmodified programs that `cairn run` does not save: they keep their own MPI with --resume-with, and
# have the back of libcairnmpi if that is preloaded.
in_memory=yes
. "$(dirname "$0")/../common.sh"
ring=$tools/plain_ring
dir=$room/dir

# launch STATUS ARGUMENTS: `cairn run ARGUMENTS` with two processes ends with this status.
launch() {
    local status=$1
    shift
    what="$*"
    echo "- $what"
    run "$cairn" run --dir "$dir" --start-over -n 2 "$@"
    expect_code "$status" "$what"
}

# Whether the processes were Cairn's: only these leave a trace.
traced() {
    run "$cairn" trace check "$dir"
    expect_code "$1" "trace of $what"
}

announced() {
    expect_text "$err" "^cairn: run: plain_ring runs unmodified: Cairn takes no snapshots of it, and $1 after" "$what"
    [ "$(grep -cv '^cairn: run: done' "$err")" -eq 1 ] || fail "$what: there is more than one message"
}
launch 0 --resume-with 20 -- "$ring" 20 . plugin
announced 'restarts it with the arguments of --resume-with'
launch 0 --resume-with 20 --survive --restarts 0 -- "$ring" 20
announced 'does not restart it'
launch 0 --resume-with '' --quiet -- "$tools/plain_lacks"
[ ! -s "$err" ] || fail "$what: it is not quiet"
for option in --spares=1 --trace --kill=1@3600 --hang-timeout=3600; do
    launch 2 --resume-with 20 "$option" -- "$ring" 20
    expect_text "$err" "${option%=*} does not work with plain_ring" "$what"
done
launch 2 --named-state --spares 1 -- sh -c "exec $ring 20 $room/never"
expect_text "$err" 'sh uses MPI without Cairn, and would use the spares as ranks: .*; not restarted' "$what"
# A job of Cairn's own is not taken for such a program, however long it takes to load.
: >"$room/gate"
(sleep 5 && open_gate) & # `cairn run` looks three times, once a second
launch 0 --spares 1 -- env "LD_PRELOAD=$tools/preload_gate.so" "GATE=$room/gate" GATE_AT=loading "$jobs/heat" --steps 10

launch 0 --named-state --trace -- "${on_libcairnmpi[@]}" "$ring" 20
expect_text "$out" '^\[20\] 2 processes: 400$' "$what"
traced 0
# A profiler sees the calls, and does not take the library's place.
mpicc -D_GNU_SOURCE -DLOADED='"/dev/null"' -shared -fPIC "$top/tests/cluster/environment/tool.c" -o "$room/tool.so"
launch 0 --named-state --spares 1 -- env "LD_PRELOAD=$room/tool.so:$build/src/libcairnmpi.so" "$ring" 20
expect_text "$out" '^tool in rank 1' "$what"
expect_no_text "$out" '^tool in rank 2' "$what"
launch 3 --named-state -- "${on_libcairnmpi[@]}" "$tools/plain_lacks" join
expect_text "$err" '^cairn: rank [01]: Cairn does not have the function MPI_Comm_join\. Start both programs' "$what"
expect_text "$err" ', since Cairn does not have MPI_Comm_join; not restarted$' "$what"
expect_no_text "$err" 'own failure' "$what"
launch 3 --named-state -- "${on_libcairnmpi[@]}" "$tools/plain_lacks" type
expect_text "$err" '^cairn: rank [01]: MPI_Type_size: MPI_ERR_TYPE: invalid datatype$' "$what"
expect_no_text "$err" '; restart ' "$what"
launch 7 --named-state -- "${on_libcairnmpi[@]}" "$ring" 20 . exit

echo "- killed, and launched again; then told to stop"
dir=$room/another
begin "$cairn" run --dir "$dir" -n 2 --resume-with "30 $room/never" -- "$ring" 20 "$room/never"
has_ranks_with() { [ "$(ranks_of "$pid" | xargs -r ps -o args= -p | grep -c "plain_ring $1 ")" = 2 ]; }
await "the ranks" has_ranks_with 20
must_kill "$(ranks_of "$pid" | tail -n 1)"
await "the second launch" has_ranks_with 30
expect_deaths 1 "a program that knows nothing of Cairn"
expect_text "$err" 'restart 1 of 10; with the arguments of --resume-with$' "a program that knows nothing of Cairn"
kill -TERM "$pid"
finish
expect_code 85 "SIGTERM"
expect_text "$err" 'without a snapshot, since the program protects no state' "SIGTERM"
touch "$room/now"
run "$cairn" run --dir "$dir" -n 2 --resume-with "10 '$room/now' \"a  \\\"b\" c\ d" -- "$ring" 20 "$room/never"
expect_code 0 "gone on with other arguments"
expect_text "$out" "^\[10\] \[$room/now\] \[a  \"b\] \[c d\] 2 processes: 100\$" "gone on with other arguments"
run "$cairn" run --resume-with "it's" -- "$ring"
expect_code 2 "a quote that is not closed"
report
