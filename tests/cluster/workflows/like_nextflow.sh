#!/usr/bin/env bash
# An imitation of Nextflow's Slurm executor, for a process with `scratch true`. Like the original,
# its job forbids a requeue, ends the task at a signal, copies the output through named pipes in
# /dev/shm, and writes its status to a file. A task that has begun must not be pending again. Unlike
# the original, which allows for some minutes, this fails as soon as the job's first id is inactive
# and that file is missing.
set -eu
mkdir -p work/ab/cdef && cd work/ab/cdef
echo './count.sh' >.command.sh
cat >.command.run <<SCRIPT
#!/bin/bash
#SBATCH -J nf-count
#SBATCH -o $PWD/.command.log
#SBATCH --no-requeue
#SBATCH --signal B:USR2@30
#SBATCH -t 00:01:00
set -eu
trap 'printf \$? >$PWD/.exitcode; rm -r "\$pipes" "\$scratch"' EXIT
trap 'kill \$task' TERM INT USR2
trap '' USR1
scratch=\$(mktemp -d) pipes=\$(mktemp -d -p /dev/shm)
touch $PWD/.command.begin
cd "\$scratch"
ln -s $CASE/count.sh .
mkfifo "\$pipes"/{out,err}
tee .command.out <"\$pipes/out" &
tee .command.err <"\$pipes/err" >&2 &
(bash -ue $PWD/.command.sh) >"\$pipes/out" 2>"\$pipes/err" &
task=\$!
wait \$task
wait
cp .command.{out,err} $PWD
SCRIPT
reply=$(sbatch .command.run 2>&1)
[[ $reply =~ ^Submitted\ batch\ job\ ([0-9]+)$ ]] || { echo "sbatch has printed: $reply" && exit 1; }
id=${BASH_REMATCH[1]}
until [ -s .exitcode ]; do
    sleep 1
    active='R|CG|S|ST'
    [ -e .command.begin ] || active+='|PD|CF'
    queue=$(squeue --noheader -o '%i %t' -t all -u "$USER") || continue
    grep -Eqx "$id ($active)" <<<"$queue" || [ -s .exitcode ] || { echo "job $id is over: $queue" && exit 1; }
done
cp .command.out "$CASE/result"
exit "$(cat .exitcode)"
