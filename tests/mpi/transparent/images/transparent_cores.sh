#!/usr/bin/env bash
# Spares change no rank's cores: not at the launch, and not when one replaces a rank.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
[ "$(lscpu -p=core | grep -v '^#' | sort -u | wc -l)" -ge 2 ] && [ "$(nproc)" -eq "$(nproc --all)" ] ||
    skip "it needs two cores, and all of the host's"

cores_of() {
    grep Cpus_allowed_list "/proc/$(program_of "$1")/status"
}

OMP_PROC_BIND=true begin_transparent -n 2 --spares 2 --interval off -- sleep 1000
await "rank 0" program_of 0 sleep
await "rank 1" program_of 1 sleep
before=$(cores_of 1)
[ "$before" != "$(cores_of 0)" ] || fail "both ranks have $before"
take_snapshot
for loss in 1 2; do
    kill_program 1 && await_recoveries "$loss"
    await "the replacement" program_of 1 sleep
    [ "$(cores_of 1)" = "$before" ] || fail "loss $loss: rank 1 has $(cores_of 1) instead of $before"
done
kill_job
report
