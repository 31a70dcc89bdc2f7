#!/usr/bin/env bash
# timeout: 120
# Unmodified programs: `cairn run` preloads libcairnmpi only on request and where that is sound, and
# they end as they do without it.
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

# Without --mpi only an option that needs libcairnmpi preloads it.
preloaded() { expect_text "$dir/log/mpirun.log" 'LD_PRELOAD=.*/libcairnmpi' "$what"; }
not_preloaded() { expect_no_text "$dir/log/mpirun.log" 'libcairnmpi' "$what"; }
announced() {
    expect_text "$err" "^cairn: run: plain_ring runs unmodified: Cairn takes no snapshots of it, and $1 after" "$what"
    [ "$(grep -cv '^cairn: run: done' "$err")" -eq 1 ] || fail "$what: there is more than one message"
}
launch 0 -- "$ring" 20 . plugin
not_preloaded
announced 'restarts it from the beginning'
launch 0 --survive --restarts 0 -- "$ring" 20
not_preloaded
announced 'does not restart it'
launch 0 --quiet -- "$tools/plain_lacks"
[ ! -s "$err" ] || fail "$what: it is not quiet"
for option in --kill=1@3600 --hang-timeout=3600 --wait-timeout=3600; do
    dir=$room/dir$option
    launch 0 "$option" -- "$ring" 20
    preloaded
done
dir=$room/asked
launch 0 --clock vector --interval 0 -- "$ring" 20
preloaded
announced 'restarts it from the beginning'

{ cat "$ring" && printf 'libcuda.so.1\0'; } >"$room/gpu" && chmod +x "$room/gpu"
launch 0 --trace -- "$room/gpu" 20
expect_text "$err" "gpu runs without libcairnmpi: libcairnmpi cannot read a GPU's memory\$" "$what"
launch 3 --mpi=auto -- "$ring" 20 . plugin
echo localhost slots=2 >"$room/hosts"
dir=$room/dir
launch 0 --mpi=auto --hostfile "$room/hosts" -- "$ring" 20
preloaded
launch 0 -- sh -c "exec $ring 20"
expect_no_text "$err" 'without libcairnmpi|unmodified' "$what"

# mpi.h gives all C++ code copies of methods that call MPI_Comm_spawn, MPI_Comm_accept and others.
cat >"$room/cxx.cpp" <<'CXX'
#include <mpi.h>
int main(int argc, char **argv)
{
    MPI_Comm other;
    MPI_Init(&argc, &argv);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    if (argc > 1) {
        MPI_Comm_connect("", MPI_INFO_NULL, -7, MPI_COMM_WORLD, &other); // Open MPI returns an error
    }
    return MPI_Finalize();
}
CXX
mpicxx -fvisibility-inlines-hidden -s "$room/cxx.cpp" -o "$room/cxx" || give_up "mpicxx"
launch 0 --trace -- "$room/cxx"
traced 0
if nm -D "$room/cxx" | grep -q MPI_Comm_spawn; then # Open MPI 5 has no C++ bindings
    launch 0 --trace --restarts 0 -- "$room/cxx" connect
    expect_text "$err" 'has called MPI_Comm_connect, which libcairnmpi does not have; restarting without' "$what"
    launch 3 --spares 1 -- "$room/cxx" connect
fi

launch 0 --trace -- "$ring" 20
expect_text "$out" '^\[20\] 2 processes: 400$' "$what"
traced 0
launch 0 --trace --mpi=no -- "$ring" 20
expect_text "$out" '^\[20\] 2 processes: 400$' "$what"
traced 1
launch 0 --trace --mpi=yes -- sh -c "exec $ring 20"
traced 0
launch 0 --trace --mpi=auto -- "$jobs/heat" --steps 10
expect_no_text "$err" 'libcairnmpi' "a job of Cairn's own"
traced 0

launch 0 --mpi=auto -- "$tools/plain_lacks"
expect_text "$out" '^2 processes$' "$what"
expect_text "$err" "plain_lacks runs without libcairnmpi: libcairnmpi does not have MPI_Comm_join\$" "$what"
launch 2 --spares 1 -- "$tools/plain_lacks"
expect_text "$err" 'would use the spares as ranks, and libcairnmpi does not have MPI_Comm_join\. ' "$what"
launch 2 --spares 1 --mpi=no -- "$ring" 20
expect_text "$err" 'without libcairnmpi .* would use the spares as ranks$' "$what"
launch 2 --spares 1 -- sh -c "exec $ring 20 $room/never"
expect_text "$err" 'sh uses MPI without Cairn, and would use the spares as ranks: add --mpi=yes; not restarted' "$what"
# A job of Cairn's own is not taken for such a program, however long it takes to load.
: >"$room/gate"
(sleep 5 && open_gate) & # `cairn run` looks three times, once a second
launch 0 --spares 1 -- env "LD_PRELOAD=$tools/preload_gate.so" "GATE=$room/gate" GATE_AT=loading "$jobs/heat" --steps 10
# A profiler sees the calls, and does not take the library's place.
mpicc -D_GNU_SOURCE -DLOADED='"/dev/null"' -shared -fPIC "$top/tests/cluster/environment/tool.c" -o "$room/tool.so"
LD_PRELOAD=$room/tool.so launch 0 --mpi=yes -- "$ring" 20
expect_text "$out" '^tool in rank 1' "$what"
launch 0 --spares 1 --mpirun-args "-x LD_PRELOAD=$room/tool.so" -- "$ring" 20
expect_text "$out" '^tool in rank 1' "$what"
expect_no_text "$out" '^tool in rank 2' "$what"
launch 3 --mpi=yes -- "$tools/plain_lacks" join
expect_text "$err" '^cairn: rank [01]: Cairn does not have the function MPI_Comm_join\. Start both programs' "$what"
expect_text "$err" ', since Cairn does not have MPI_Comm_join; not restarted$' "$what"
expect_no_text "$err" 'own failure' "$what"
launch 3 --mpi=yes -- "$tools/plain_lacks" type
expect_text "$err" '^cairn: rank [01]: MPI_Type_size: MPI_ERR_TYPE: invalid datatype$' "$what"
expect_no_text "$err" '; restart ' "$what"
launch 0 --mpi=auto -- sh -c 'echo one'
expect_text "$err" 'sh runs without libcairnmpi: nothing shows that it uses MPI' "$what"

launch 3 --mpi=yes -- sh -c "exec $jobs/heat --steps 10"
expect_text "$err" '^cairn: this job uses Cairn itself, but --mpi has preloaded libcairnmpi' "$what"

launch 7 --mpi=yes -- "$ring" 20 . exit
launch 0 --mpi=auto -- "$ring" 20 . abort
launch 69 --mpi=auto --restarts 0 -- "$ring" 20 . again
expect_text "$err" 'rank 1 gave up \(exit status 75' "$what"
launch 134 --mpi=yes -- "$ring" 20 . crash
expect_text "$err" 'not restarted$' "$what"

echo "- killed, and launched again; then told to stop"
dir=$room/another
begin "$cairn" run --dir "$dir" --mpi=yes -n 2 --resume-with "30 $room/never" -- "$ring" 20 "$room/never"
joined() { ranks_show "$dir" 2 "launch $1 .* phase running "; }
until_true 30 joined 0 || give_up "nobody joined"
must_kill "$(ranks_of "$pid" | tail -n 1)"
until_true 30 joined 1 || give_up "no second launch"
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
