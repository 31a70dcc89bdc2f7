#!/usr/bin/env bash
# covers: src/transparent src/foundation/os tests/sites/preload
# All modes recover where a seccomp filter gives the answers of Linux 4.18. A host that forbids ptrace
# too is named. Open MPI's daemons are shielded from SIGTERM with the env of coreutils 8.30 too.
# shellcheck source=tests/sites/confined_common.sh
. "$(dirname "$0")/confined_common.sh"
outer=(env "LD_PRELOAD=$(reachable "$tools/preload_linux_4_18.so")")

survives "--undo-files" undo-files 'rank child orphan'
survives "--transparent" transparent 'rank spawned orphan'

afresh "only the ranks' host is old"
run_transparent -n 2 --container "${outer[*]} CAIRN_HOST_LACKS=0" -- "$plain" "$gates" 0
expect_code 0 "$what"
expect_no_text "$err" 'warning' "$what"

afresh "and it forbids ptrace"
run_transparent -n 2 --container "${outer[*]}:$(reachable "$tools/preload_yama.so") MOCK_YAMA=2 CAIRN_HOST_LACKS=0" -- \
    "$plain" "$gates" 0
expect_count "$err" "on $(uname -n) there is no seccomp listener and ptrace is forbidden.*use Linux 5.5" 1

afresh "an env without --block-signal"
mkdir "$room/old"
# shellcheck disable=SC2016 # for that script
printf '%s\n' '#!/bin/sh' 'case $1 in --*-signal*) exit 125 ;; esac' 'exec /usr/bin/env "$@"' >"$room/old/env"
# shellcheck disable=SC2016
printf '%s\n' '#!/bin/sh' "[ \"\$1\" != --version ] || exec $(command -v mpirun) --version" \
    'exec ${OMPI_MCA_orte_launch_agent% *} ${PRTE_MCA_prte_launch_agent% *} grep SigBlk /proc/self/status' \
    >"$room/old/mpirun"
chmod +x "$room"/old/*
run env "PATH=$room/old:$PATH" SLURM_JOB_ID=1 "SLURM_JOB_NODELIST=$(uname -n)" SLURM_TASKS_PER_NODE=1 SLURM_NTASKS=1 \
    "$cairn" run --named-state -n 1 --dir "$room/slurm" --restarts 0 -- true
expect_text "$out" '^SigBlk:.0*4000$' "$what"
report
