#!/bin/bash
# A task farm of job steps in the background, in two batches. One task fails, and is counted.
#SBATCH --job-name=farm
#SBATCH --nodes=2
#SBATCH --ntasks-per-node=1
#SBATCH --mem-per-cpu=500M
#SBATCH --time=02:00:00

failed=0
for steps in "0 2" "3 4"; do
    pids=()
    for task in 0 1; do
        name=task-$task-${steps// /-}
        # shellcheck disable=SC2086 # two numbers
        srun --exact --nodes=1 --ntasks=1 solver "$name.dat" $((60 + task)) $steps $((task * ${steps% *})) \
            >"$name.log" 2>/dev/null &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || { echo "a task of the steps $steps has status $?" && failed=$((failed + 1)); }
    done
done
echo "$failed tasks have failed"
