#!/usr/bin/env bash
# timeout: 200
# MPI programs that keep their calls. Over each back, all that the standard fixes is as with Open MPI
# alone, and what is missing is refused by its name. With libcairnmpi, a program with messages on
# their way at each safe point is killed and stopped, and has the right answer.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
library=$build/src/libcairnmpi.so

echo "- each function of MPI is here, or refused, or one that needs no other process"
names() { nm -D --defined-only "$1" | awk '$2 ~ /[TW]/ && $3 ~ /^MPI_/ { print $3 }' | sort; }
names "$(ldd "$library" | awk '/libmpi\.so/ { print $3 }')" >"$room/all"
names "$library" >"$room/here"
[ "$(comm -12 "$room/all" "$room/here" | wc -l)" -gt 250 ] || fail "the functions of MPI were not found"
left=('T_.*' 'Type_.*' '.*_FN' '.*_F90' CONVERSION_FN_NULL Address Get_address Alloc_mem Free_mem Wtime Wtick Pcontrol Is_thread_main
    'Info_.*' 'Pack.*' 'Unpack.*' 'Op_(create|commutative|c2f|f2c)' Reduce_local Dims_create
    'Errhandler_(create|free|c2f|f2c)' 'Error_.*' 'Add_error_.*' 'Remove_error_.*' Comm_create_errhandler 'Comm_(c2f|f2c)'
    'File_(c2f|f2c|(create|call)_errhandler|delete|seek|get_(byte_offset|info|position|size|type_extent|view)|set_info)' Register_datarep
    'Win_(c2f|f2c|.*errhandler|.*keyval|(set|delete)_attr|[gs]et_(info|name))'
    'Status_.*' Test_cancelled 'Get_(count|elements|elements_x|library_version|processor_name|version)'
    'Abi_.*' 'Aint_.*' '.*_(to|from)int')
comm -23 "$room/all" "$room/here" | grep -Evx "MPI_($(IFS='|' && echo "${left[*]}"))(_c)?" >"$room/forgotten"
[ ! -s "$room/forgotten" ] || show=$room/forgotten fail "libcairnmpi leaves these to MPI, which sees one process"

# With the check above: whatever a program imports is there, unless the manual names its family.
families=('MPI_Comm_(spawn|spawn_multiple|accept|connect|join)' 'MPI_(Open|Close)_port'
    'MPI_(Lookup|Publish|Unpublish)_name'
    'MPI_Session_.*' MPI_Group_from_session_pset 'MPI_P(arrived|ready.*|(send|recv)_init)'
    'MPIX_Comm_.*'
    'MPIX_(Stream|Threadcomm|Async|Grequest|Request|Session)_.*' 'MPIX_.*_(enqueue|notify|progress_thread).*')
objdump -T "$library" | awk '$4 == "cairn_missing" && $NF ~ /^MPI/ { print $NF }' >"$room/refused"
for family in "${families[@]}"; do
    grep -Eqx "$family" "$room/refused" || fail "$family is not refused"
done
grep -Evx "$(IFS='|' && echo "${families[*]}")" "$room/refused" >"$room/unnamed"
[ ! -s "$room/unnamed" ] || show=$room/unnamed fail "libcairnmpi refuses these, and the manual does not say so"

[ "$(grep -c '/\* + \*/' "$top/docs/named-state/mpi-programs.md")" -eq 12 ] ||
    fail "the manual's example does not take 12 lines"

echo "- Open MPI alone"
export CALLS_ROOM=$work
run_mpirun -n 8 "$tools/plain_calls"
expect_code 0 "Open MPI alone"
cp "$out" "$room/expected"
[ "$(wc -l <"$out")" -gt 80 ] || fail "Open MPI alone: the lines are missing"

# calls WHAT STATUS RANKS OPTION... -- PROGRAM ARG...
calls() {
    what="$back: $1"
    echo "- $what"
    run_on_back "${@:3}"
    expect_code "$2" "$what"
}

for back in "${backs[@]}"; do
    calls "the same as with Open MPI alone" 0 8 -- "$tools/layer_calls"
    diff "$room/expected" "$out" >"$room/difference" || show=$room/difference fail "$what: the results differ"

    calls "threads that call MPI at once" 0 3 -- "$tools/layer_threads" 30
    expect_text "$out" '^3 processes, 4 threads: all right$' "$what"

    calls "the requests and buffers of MPI 4.1" 0 2 -- "$tools/layer_requests"
    expect_text "$out" '^ok$' "$what"
    calls "MPI 4.1 under --watch mpi" 0 2 --interval off --watch mpi -- "$tools/layer_requests"
    calls "a request that was never set" 7 1 -- "$tools/layer_requests" unset
    expect_text "$err" '^cairn: rank 0: MPI_Wait: .*[Rr]equest' "$what"

    calls "what is missing stops the program" 3 1 -- "$tools/layer_calls" missing
    expect_text "$err" '^cairn: rank 0: Cairn does not have the function MPI_Comm_spawn\. Start the workers as ranks, as' \
        "$what"

    calls "an error of MPI has Open MPI's exit status" 6 1 -- "$tools/layer_calls" nobody
done

echo "- libcairnmpi needs no supervisor"
run_mpirun -n 2 "$tools/layer_requests"
expect_code 0 "MPI 4.1 under mpirun"
expect_text "$out" '^ok$' "MPI 4.1 under mpirun"
run_mpirun -n 1 "$tools/layer_calls" missing
expect_code 3 "a missing function under mpirun"
for program in plain_calls layer_calls; do
    run_mpirun -n 1 "$tools/$program" nobody
    expect_code 6 "$program: MPI_ERR_RANK"
done

rm -rf "$dir"
job=("$tools/layer_exchange" 60 1000)
exchange() {
    what="$*"
    echo "- $what"
    CAIRN_KILL_WAITS=1 run "$cairn" run --quiet --dir "$room/dir" --interval 0.05 "$@" -- "${job[@]}"
}

right() {
    expect_code 0 "$what"
    expect_text "$out" "^$1 processes: the right answer$" "$what"
    rm -rf "$room/dir"
}

exchange -n 1 --kill 0@60%
right 1
expect_deaths 1 "$what"
job+=(tally)
exchange -n 3 --kill 1@40% --kill 0@80%
right 3
expect_deaths 2 "$what"
unset 'job[3]'
exchange -n 8 --kill 5@70%
right 8
expect_deaths 1 "$what"

echo "- stopped, and gone on"
job=("$tools/layer_exchange" 200 1000)
LINGER_TIMES=80 begin_slowly 1000 "$cairn" run --quiet --dir "$room/dir" --interval 0.05 -n 2 -- "${job[@]}"
until_true 30 has_committed "$room/dir" || fail "no snapshot"
kill -USR2 "$pid"
finish
expect_code 85 "stopped"
run "$cairn" show "$room/dir"
show=$out expect_text "$out" '^  state mpi\.messages: .*, [1-9]' "messages that came before their receives"
exchange -n 2
expect_text "$err" '^cairn: restarted from snapshot' "gone on"
right 2

for count in 1 3; do
    what="messages and receives of the start, $count processes"
    echo "- $what"
    early=("$cairn" run --quiet --dir "$room/early$count" --interval 0.05 -n "$count" -- "$tools/layer_early")
    begin "${early[@]}"
    until_true 30 has_committed "$room/early$count" || fail "$what: no snapshot"
    kill -USR2 "$pid"
    finish
    expect_code 85 "$what: stopped"
    expect_no_text "$out" 'cleaning up' "$what: stopped"
    run "${early[@]}"
    expect_code 0 "$what"
    expect_text "$out" '^each message came once$' "$what"
done

what="a collective call that is open at a safe point"
echo "- $what"
begin "$cairn" run --quiet --dir "$room/open" --interval 0.05 -n 1 -- "$tools/layer_early" "$room/enough"
said_twice() { [ "$(grep -c 'no snapshot: a nonblocking collective call is open' "$err")" -ge 2 ]; }
until_true 30 said_twice || fail "$what: no line says so"
touch "$room/enough"
finish
expect_code 0 "$what"
expect_no_text "$err" 'out of memory' "$what"
report
