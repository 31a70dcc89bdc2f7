# shellcheck shell=bash disable=SC2034,SC2154
# What touches all jobs of the cluster: the others are over.

together

echo "- slurmctld is restarted; while it is away a process is killed"
snapshot_of bank -- "${slow[@]}"
victim=$(batch_host) # it takes no Slurm to find who is on it
number=$(process_of "$victim")
end_controller
on "$victim" kill -KILL "$number"
await_slurm 30 "slurmctld" says 'was killed'
start_controller
await_slurm 60 "slurmctld" says 'restart 1 of'
ends_well "slurmctld"
expect_text "$log" 'restarted from snapshot' "slurmctld"

echo "- preempted"
without_snapshots bank -- "${slow[@]}"
first=$id
submit bank --partition=urgent --exclusive -- "${quick[@]}"
ends_well "the urgent one"
use bank "$first"
ends_well "preempted"
expect_text "$log" 'restarted from snapshot' "preempted"
