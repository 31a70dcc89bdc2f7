# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# The steps of `cairn sbatch` have the variables that srun and Hydra give them under sbatch. A
# profiler is in their programs, also after a requeue, and in none of Cairn's processes.
# shellcheck source=tests/cluster/environment/common.sh
. "$top/tests/cluster/environment/common.sh"

environments() {
    local step
    begin_case "the environment of steps, and a profiler"
    build_job mpicc.mpich of_mpich
    export_variables
    cat >"$work/job.sh" <<SCRIPT
#!/bin/bash
#SBATCH --nodes=2 --ntasks-per-node=1
PATH=$room/bin:\$PATH
mkdir -p all listed hydra
srun --chdir=all of_mpich "\$@"
srun --chdir=listed --export=MY_ODD,MY_PLAIN=2,PATH,LD_PRELOAD=$room/of_mpich.so of_mpich "\$@"
mpiexec.mpich -wdir hydra of_mpich "\$@"
SCRIPT
    user sbatch --quiet --wait --output=plain job.sh
    for step in all listed hydra; do
        variables_in "$work/$step" >"$work/$step.expected"
        grep -q '^1 MY_ODD' "$work/$step.expected" || show=$work/plain fail "$what: $step has not run under sbatch"
        rm -r "${work:?}/$step"
    done
    LD_PRELOAD=$room/of_mpich.so submit_script job.sh "$work.gate"
    await_start 0
    await_slurm 90 "$what" says '^ready'
    expect_secret_kept "$what" "$dir"
    ! grep -l "$room/of_mpich.so" /proc/[0-9]*/maps 2>/dev/null | cut -d/ -f3 | xargs -r ps -o comm= -p |
        grep -q -e ^cairn -e ^exe || fail "$what: Cairn has the profiler"
    near_time_limit
    await_start 1
    touch "$work.gate"
    expect_end COMPLETED
    for step in all listed hydra; do
        expect_variables "$what, $step" "$work/$step" "$work/$step.expected"
        expect_profiled "$what, $step" "$work/$step" "$log"
    done
    took "$what"
}

beside environments
