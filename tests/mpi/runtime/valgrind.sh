#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/rank src/foundation src/protocols/snapshot src/protocols/clock
# The runtime under valgrind, which sees what the sanitizers cannot see under MPI: channels, recording, writing, and coming back on another
# number of processes, without a wrong read, write or jump. What libpmix does with its own memory is not our business.
source "$(dirname "$0")/../common.sh"

if ! command -v valgrind >/dev/null; then
    echo "FAILED: no valgrind here; ./dev test wide installs it"
    exit 1
fi
cat >"$room/known.supp" <<'TEXT'
{
   libpmix sends padding
   Memcheck:Param
   writev(vector[...])
   ...
   obj:*libpmix*
}
TEXT
open_mpi=$(find /usr/share/openmpi /etc/openmpi -name openmpi-valgrind.supp 2>/dev/null | head -n 1)
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 CAIRN_DIR=$room/dir CAIRN_INTERVAL=0.2

# Single-copy transfers write into a process behind valgrind's back.
valgrind_on() { # processes, job...: the command, in ${command[@]}
    command=(mpirun --oversubscribe --mca btl_vader_single_copy_mechanism none -n "$1" valgrind --vgdb=no -q
        --suppressions="$room/known.supp" ${open_mpi:+--suppressions="$open_mpi"} --error-exitcode=99
        --log-file="$room/valgrind.%p" "${@:2}")
}

expect_clean() {
    if grep -q '^==[0-9]*== ' "$room"/valgrind.* 2>/dev/null; then
        fail "valgrind on: $*"
        cat "$room"/valgrind.*
    fi
}

under_valgrind() { # processes, job...
    valgrind_on "$@"
    limit=140
    run "${command[@]}"
    expect_clean "${@:2}"
}

under_valgrind 2 "$jobs/bank" --transfers 500
expect_code 0 "bank"
rm -rf "$CAIRN_DIR"

# Killed as soon as there is something to go on from
valgrind_on 2 "$jobs/heat" --size 60 --steps 300 --work 1000
CAIRN_INTERVAL=0 begin_lasting 1000 "${command[@]}"
until_true 100 has_committed "$CAIRN_DIR" || fail "heat committed no snapshot"
must_kill "$(pgrep -P "$pid" | tail -n 1)"
finish
expect_clean heat

CAIRN_INTERVAL=0.2 under_valgrind 1 "$jobs/heat" --size 60 --steps 300
expect_code 0 "heat on another number of processes"
grep -q "of 2 ranks on 1" "$err" || fail "the restart of heat took no snapshot"
[ "$failures" -eq 0 ] && echo "no error of memory in bank and heat"
exit $((failures > 0))
