#!/bin/bash
# After a requeue, steps and serial commands get the variables of the present allocation. Those of
# the user and of the script stay, also if the run is resumed from another shell.
# wide
# covers: src/foundation/rundir/steps/renewal.c src/transparent/image/agent/renewal.c
# covers: src/command/supervisor/translation/present.c
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

for command in squeue sinfo scontrol; do
    printf '#!/bin/sh\nexit 1\n' | write "$command"
done
write show <<'SCRIPT'
#!/bin/bash
echo "$1: gpu=$CUDA_VISIBLE_DEVICES port=$SITE_PORT gone=$SITE_GONE own=$SITE_OWN scratch=$SITE_SCRATCH" \
    "nodes=${SITE_NODES##*/} parameter=$PARAMETER"
SCRIPT
write renewed <<'SCRIPT'
#!/bin/bash
export SITE_OWN=script
for phase in 1 2 3; do
    gate $phase
    show "serial $phase"
    mpirun -n 1 show "step $phase"
done
SCRIPT

# in_job ID SUBMISSION VARIABLE...: starts or resumes the script as `cairn sbatch` does.
in_job() {
    local as_user=("${as_user[@]}" env "SLURM_JOB_ID=$1" "SLURM_JOB_NODELIST=$(uname -n)" SLURM_TASKS_PER_NODE=2
        "CAIRN_SUBMISSION=$2" "${@:3}")
    begin_script renewed
}

expect_both() {
    expect_text "$out" "^serial $1: $2\$" "$what"
    expect_text "$out" "^step $1: $2\$" "$what"
}

afresh "a requeue, and then another submission"
: >"$room/nodes-1" && : >"$room/nodes-2"
in_job 7 a CUDA_VISIBLE_DEVICES=0 SITE_PORT=1 SITE_GONE=1 SITE_OWN=1 SITE_SCRATCH=/scratch/1 \
    "SITE_NODES=$room/nodes-1" PARAMETER=first
reach 2 && stop_script
in_job 7 a CUDA_VISIBLE_DEVICES=2 SITE_PORT=2 SITE_OWN=2 SITE_SCRATCH=/scratch/2 "SITE_NODES=$room/nodes-2" \
    PARAMETER=first
reach 3 && stop_script
in_job 8 b CUDA_VISIBLE_DEVICES=3 SITE_PORT=3 SITE_OWN=3 "SITE_NODES=$room/nodes-2" PARAMETER=other
open_gates && finish
expect_code 0 "$what"
expect_both 1 'gpu=0 port=1 gone=1 own=script scratch=/scratch/1 nodes=nodes-1 parameter=first'
expect_both 2 'gpu=2 port=2 gone= own=script scratch=/scratch/1 nodes=nodes-2 parameter=first'
expect_both 3 'gpu=3 port=3 gone= own=script scratch=/scratch/1 nodes=nodes-2 parameter=first'
[ "$(stat -c %a "$dir/steps/allocation-0")" = 600 ] || fail "$what: others can read the environment"
report
