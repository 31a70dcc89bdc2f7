#!/usr/bin/env bash
# `cairn sbatch job.sh` carries a script through a preemption and a lost node. Slurm needs root, so
# the test stands in for it here. cluster.slurm has the real one.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

# shellcheck source=tests/mpi/run/queue.bash
. "$top/tests/mpi/run/queue.bash"

# allocate RESTARTS
allocate() {
    start SLURM_JOB_ID=7 "SLURM_RESTART_COUNT=$1" bash "$queue/7"
    await_progress
}

what="a preemption" dir=$work/.cairn/7
compile_solver -O2
cat >"$work/job.sh" <<END
#!/bin/bash
#SBATCH --time=1-0
echo prepared >>stages.txt
${mpirun[*]} -n 2 ./solver results.txt 0 >solver.log
cmp results.txt solver.log && echo compared >>stages.txt
END
must JOB=7 cairn sbatch job.sh
expect_said '^Submitted batch job 7$'
allocate 0
kill -TERM "$pid"
finish
expect_code 85 "$what"
expect_saved

what="a lost node"
allocate 1
kill_job
allocate 2
let_finish
expect_results_of "${mpirun[@]}" -n 2 ./solver
expect_lines "$work/stages.txt" "the script's own commands" prepared compared
report
