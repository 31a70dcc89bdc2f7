#!/usr/bin/env bash
# What makes a step start quickly stays with Cairn's own processes.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
unset HWLOC_PLUGINS_PATH HWLOC_COMPONENTS

# settings_of PID
settings_of() {
    inspect grep -zE '^(HWLOC_|PMIX_MCA_gds=|CAIRN_HOST_LACKS=)' "/proc/$1/environ" | tr '\0' '\n' |
        sort | paste -s -d ' '
}

echo "- companions look for no devices, and programs keep their environment"
write_job <<'JOB'
mpirun -n 2 sh -c "$gated" first
HWLOC_COMPONENTS=-gl mpirun -n 1 printenv HWLOC_COMPONENTS
JOB
fresh
# Steps inherit the result of the kernel's probes from the script's supervisor, and not from the user.
CAIRN_HOST_LACKS=255 begin_transparent --script -- "$job"
await_text "$out" 'first begins'
await_step 1
for part in "$dir" "$(step_dir 1)"; do
    settings=$(settings_of "$(dir=$part companion_of 0)")
    wanted='HWLOC_COMPONENTS=-linux:pci,-linux:io,-x86 HWLOC_PLUGINS_PATH= PMIX_MCA_gds=hash'
    [ "$part" != "$dir" ] || wanted= # The script's companion is the only rank, and starts no MPI.
    [ "$settings" = "$wanted" ] || fail "the companion of $part has '$settings'"
    ! inspect grep -E 'mca_(coll_tuned|osc_rdma)' "/proc/$(dir=$part companion_of 0)/maps" ||
        fail "the companion of $part has components that it does not use"
    ! inspect grep -z '^OMPI_MCA_rtc=' "/proc/$(dir=$part program_of 0)/environ" ||
        fail "the program of $part has its companion's choice of components"
    settings=$(settings_of "$(dir=$part program_of 0)")
    [ -z "$settings" ] || fail "the program of $part has $settings"
done
open_ranks
finish
expect_code 0 "the script"
expect_lines "$out" "the script" 'first begins' 'first begins' 'first ends' 'first ends' -gl

echo "- a program without a script inherits from its companion, so that one sees all devices"
fresh
run_transparent -n 1 -- env
expect_code 0 "env"
! grep -E '^(HWLOC_|PMIX_MCA_gds=|UCX_MEM_EVENTS=)' "$out" || fail "the program has settings of its companion"

echo "- MPI_Finalize does not wait for a delayed acknowledgement"
command -v strace >/dev/null || { left_out "MPI_Finalize: there is no strace" && report; }
fresh
run "${as_user[@]}" mpirun -n 1 --mca btl self --mca pml ob1 strace -yy -e trace=setsockopt -o "$work/calls" \
    "$(reachable "$CAIRN_BUILD/jobs/heat")" --steps 1
expect_code 0 "heat under strace"
expect_text "$work/calls" '->127[.]0[.]0[.]1:.*TCP_NODELAY, \[1\]' "the connection to mpirun"

echo "- a step does not ask mpirun for its version, or wait for a tick after the script's snapshot"
write_job <<<'mpirun -n 1 true; mpirun -n 1 true'
fresh
run "${as_user[@]}" strace -f --seccomp-bpf -y -s 200 -e trace=execve,pwrite64,futex,poll,ppoll -o "$work/calls" \
    "$cairn" run --script --dir "$dir" -- "$job"
expect_code 0 "a script under strace"
! grep -F '"mpirun", "--version"' "$work/calls" || fail "the survey's mpirun was asked for its version"
# Counts the replies after which the same thread publishes its summary before it sleeps.
prompt=$(awk '/pwrite64.*status.reply>.*committed/ { has_replied[$1] = 1 }
    /poll[(]|futex[(].*tv_sec/ { has_replied[$1] = 0 }
    /pwrite64.*status.summary>/ { count += has_replied[$1]; has_replied[$1] = 0 }
    END { print count + 0 }' "$work/calls")
[ "$prompt" -ge 2 ] || fail "only $prompt of 2 commits were published at once"
report
