#!/bin/bash
# An srun whose site diverts the tasks' output, or does not keep them. The step runs nevertheless,
# and ranks outside their job step are reported. `cairn sbatch` names an option that a step would
# refuse.
# wide
# covers: src/command/supervisor/translation src/transparent/task
# covers: src/foundation/rundir/steps/outside.c
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "$0")/phases.bash"

for command in squeue sinfo scontrol sbatch; do
    printf '#!/bin/sh\nexit 1\n' | write "$command"
done
write site-srun <<'SCRIPT'
#!/bin/bash
while [[ $1 == -* ]]; do shift; done
[ "$SITE" != diverts ] || exec >/dev/null
[ "$SITE" != drops ] || exec </dev/null
SLURM_PROCID=0 SLURM_NTASKS=1 exec "$@"
SCRIPT
# Cairn knows a launcher by the name of its executable.
echo '#include <unistd.h>
int main(int count, char **words) { return count + execvp("site-srun", words); }' |
    cc -x c -o "$room/bin/srun" - || give_up "no srun can be compiled"
write site <<'SCRIPT'
#!/bin/bash
SITE=diverts srun --of-a-plugin=1 echo one
SITE=drops srun echo two
SITE=drops srun echo three
SITE=drops CUDA_VISIBLE_DEVICES=0 srun echo four
SCRIPT

afresh "steps of such an srun"
as_user+=(env SLURM_JOB_ID=7 "SLURM_JOB_NODELIST=$(uname -n)" SLURM_TASKS_PER_NODE=2)
run_transparent --script -- site
expect_code 0 "$what"
printf '%s\n' one two three four | diff - "$out" || fail "$what: the output differs"
expect_count "$err" 'warning: ranks cannot be started inside the job step' 1
expect_count "$err" 'warning: a rank with CUDA_VISIBLE_DEVICES=0 runs outside' 1

what="a refused option at the submission"
printf '#!/bin/sh\nsrun -n 2 \\\n  --pty bash\n' >"$work/refused.sh"
run "${as_user[@]}" "$cairn" sbatch "$work/refused.sh"
expect_text "$err" 'warning: line 2: --pty is not supported' "$what"
report
