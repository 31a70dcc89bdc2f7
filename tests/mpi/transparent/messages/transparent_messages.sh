#!/bin/bash
# The message path of --transparent without deaths: flow control, progress, threads, several MPI
# programs in a rank, the environment and the trace. plain_messages.c describes the cases. Those
# that concern the front also run over libcairnmpi.
in_memory=yes
readme_form=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../../backs.bash"

messages=$(reachable "$build/tests/plain_messages")

# expect_cases WHAT CASE...
expect_cases() {
    expect_code 0 "$1"
    [ "$(cat "$out")" = "$(printf '%s: ok\n' "${@:2}")" ] || fail "$1: the output is $(cat "$out")"
}

first=(flood any cycle away test children litter)
for way in lanes fabric companions; do
    fresh
    by_way "$way" run_transparent -n 3 --interval off -- \
        sh -c "$messages ${first[*]} && $messages clean && $messages threads"
    expect_cases "three programs in a row, $way" "${first[@]}" clean threads
    expect_text "$err" "MPI_Init: another process of this rank has called MPI_Init" "a second program at once"
    ! has_fabric || expect_no_text "$err" "$fallback" "$way"
done

back=libcairnmpi
for shared in 1 0; do
    fresh
    CAIRN_SHARED_MEMORY=$shared run_on_back 3 --interval off -- "$messages" flood any cycle away test litter
    expect_cases "libcairnmpi, shared memory $shared" flood any cycle away test litter
    CAIRN_SHARED_MEMORY=$shared run_on_back 3 --interval off -- "$messages" threads
    expect_cases "libcairnmpi with threads, shared memory $shared" threads
done

fresh
by_way companions begin_transparent -n 2 --interval off -- "$messages" buffered
await "the buffered messages" test -e "$work/received"
for rank in 0 1; do
    peak=$(awk '$1 == "VmHWM:" { print int($2 / 1024) }' "/proc/$(companion_of "$rank")/status")
    [ "$peak" -lt 80 ] || fail "the companion of rank $rank has needed $peak MiB for a slow receiver"
done
: >"$work/go"
finish
expect_cases "a slow receiver" buffered

# The spare is no rank.
fresh
# shellcheck disable=SC2016 # the program expands it
readme_form='' MINE='a b' OMPI_MCA_io=ompio SLURM_PROCID=9 LD_PRELOAD=libm.so.6 \
    run_transparent -n 2 --spares 1 --interval off -- \
    sh -c 'env >"env.$OMPI_COMM_WORLD_RANK"'
expect_code 0 "the environment"
for rank in 0 1; do
    for line in "MINE=a b" OMPI_MCA_io=ompio "SLURM_PROCID=$rank" OMPI_COMM_WORLD_SIZE=2 OMPI_COMM_WORLD_LOCAL_SIZE=2 \
        "OMPI_COMM_WORLD_LOCAL_RANK=$rank" "PMI_RANK=$rank" PMI_SIZE=2 "MPI_LOCALRANKID=$rank" MPI_LOCALNRANKS=2 \
        'LD_PRELOAD=.*libm.so.6:.*/libcairn-remote.so.*'; do
        expect_text "$work/env.$rank" "^$line\$" "the environment of rank $rank"
    done
    expect_no_text "$work/env.$rank" '^(PMIX_|OMPI_MCA_orte_|OMPI_MCA_ess=|CAIRN_RUN=|CAIRN_DIR=)' \
        "the launcher is hidden"
done

# A script that replaces LD_PRELOAD must not turn each rank into rank 0 of 1.
fresh
run_transparent -n 2 --interval off -- sh -c "LD_PRELOAD=libm.so.6 exec $messages clean"
if [ "$code" -eq 0 ]; then
    expect_cases "a replaced LD_PRELOAD" clean
else
    expect_text "$err" "has bypassed Cairn's MPI library" "a replaced LD_PRELOAD"
fi

# Commands that have no MPI get none.
fresh
run_transparent -n 2 --interval off -- \
    sh -c "/bin/cat /proc/self/maps >maps && /bin/sh -c '/usr/bin/env >env && /usr/bin/env $messages clean'"
expect_cases "behind plain commands" clean
expect_no_text "$work/maps" 'libmpi' "a plain command"
expect_text "$work/env" '^LD_PRELOAD=/[^:]*/libcairn-remote.so:/[^:]*/libcairn-agent.so$' "a plain command"

# A lookup in libmpi itself must not make lone ranks, before or after a restore.
fresh
lookup=$(reachable "$build/tests/plain_lookup")
begin_transparent -n 2 --spares 1 --interval off -- "$lookup" MPI_Init go
await_text "$out" '^before: ' 2
take_snapshot
kill_program 1
await_recoveries 1
: >"$work/go"
finish
expect_code 0 "lookups in libmpi"
[ "$(grep -c ': 2 ranks$' "$out")" -eq 4 ] || fail "lookups in libmpi: the output is $(cat "$out")"

fresh
run_transparent -n 2 --interval off -- "$lookup" PMPI_Init /
expect_code 0 "a lookup of PMPI_Init"
expect_text "$out" '^after: 2 ranks$' "a lookup of PMPI_Init"

fresh
run_transparent -n 2 --interval off --trace -- "$messages" litter
expect_cases "a traced run" litter
"$cairn" trace check "$dir" >"$room/check" || fail "cairn trace check: $(cat "$room/check")"
"$cairn" trace list --process 0 "$dir" >"$room/events" || fail "cairn trace list"
has_lines "$room/events" send 100 || fail "the trace lacks the program's 100 messages"
expect_text "$room/events" MPI_Barrier "the trace"
report
