# shellcheck shell=bash disable=SC2034,SC2154
# Hosts that are cut off. The last, since it sets how soon Slurm gives up a host.

together

# A host that does not answer is down after two of these or so. Not before: a step that ends while
# slurmctld is away for longer than that is asked for again a minute later.
echo "MessageTimeout=4" >>"$SLURM_CONF"
on head scontrol reconfigure

# The node of a batch script is cut off, and is back while its job waits for its next start. The old
# start is still there.
comes_back() {
    local victim what="the batch script's node comes back"
    echo "- $what: the job goes on elsewhere, and the node is not drained"
    snapshot_of bank --partition=rough --nodes=2 -- "${quick[@]}" --work 4001
    victim=$(batch_host)
    cut_off "$victim"
    await_slurm 90 "$what" grep -q 'the node of the batch script, is lost; requeueing' "$dir.guard"
    heal "$victim"
    await_slurm 120 "$what" says 'start 1 on'
    [ "$(batch_host)" != "$victim" ] || fail "$what: the job is there again"
    ends_well "$what" "$room/bank-2"
    await_slurm 60 "$what" node_is "$victim" idle
}
beside comes_back

echo "- a host is cut off; three jobs are on it: launched by mpirun, by srun, and one whose batch script is there"
snapshot_of bank -- "${slow[@]}"
one=$id
by_srun snapshot_of bank -- "${slow[@]}"
other=$id
submit scan --nodes=2 --exclude="$(batch_host)" -- --read-rate 35K "${flights[@]}"
await_slurm 30 "batch host" has_committed "$dir"
third=$id victim=$(batch_host)
for id in "$one" "$other"; do
    [ "$(batch_host)" != "$victim" ] || fail "the batch script's own host was cut off"
done
cut_off "$victim"
# Its daemon ends the process of the first, and a new one takes its place.
use bank "$one"
await_slurm 60 "a host is cut off, by mpirun" says "host $victim was lost; restart 1 of"
# Here nobody ends it as long as Slurm does not reach it: it sees in DIR that another launch has
# begun, and ends itself. Until then it holds its log, and the next launch waits.
use bank "$other"
await_slurm 60 "a host is cut off, by srun" says "host $victim was lost; restart [0-9]+ of"
await_slurm 30 "the processes on the host that is cut off" no_process_on "$victim"
# Another host of the job hands it in again, while it goes on there as well.
use scan "$third"
await_slurm 60 "batch host" grep -q 'the node of the batch script, is lost; requeueing' "$dir.guard"
# It needs two of the three hosts, and one was excluded when it was handed in. So the lost one must
# not be excluded too: the job could never start.
await_slurm 60 "batch host" grep -q "it may come back to $victim: there are not enough other nodes" "$dir.guard"
await_slurm 60 "batch host" on head scontrol update JobId="$id" ExcNodeList=
await_slurm 120 "batch host" says "start 1 on"
use bank "$one"
ends_well "a host is cut off, by mpirun"
use bank "$other"
ends_well "a host is cut off, by srun"
expect_text "$log" 'restarted from snapshot' "a host is cut off, by srun"
use scan "$third"
ends_well "batch host" "$room/scan"
heal "$victim"
