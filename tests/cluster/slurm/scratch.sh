# shellcheck shell=bash disable=SC2034,SC2154
# A script works on its hosts' own disks, and each of its jobs gets other hosts or cleaned ones.

# scratch_job NODES COMMAND: as the user, in $work.
scratch_job() {
    id=$(user sbatch --parsable --output=log --open-mode=append --nodelist="$1" --ntasks-per-node="${per_node:-1}" \
        --wrap "$2") || fail "$what: sbatch"
}

# scratch_case WHAT <<EOF: job.sh. `pause N` waits until the test opens that gate.
scratch_case() {
    begin_case "$1"
    dir=$work/run log=$work/log show=$work/log scratch=/tmp/scratch-${work##*-}
    cat >"$work/pause" <<EOF
scratch=$scratch results=$work
pause() {
    [ "\${SLURM_PROCID:-0}" != 0 ] || echo "phase \$1"
    until [ -L "$work.gate-\$1" ]; do sleep 0.3; done
}
EOF
    { printf '#!/bin/bash\nset -e\n. ./pause\n' && cat; } >"$work/job.sh" && chmod +x "$work/job.sh"
}

# stop_in PHASE
stop_in() {
    await_slurm 90 "$what" says "^phase $1" || return
    user cairn stop run >/dev/null || fail "$what: cairn stop"
    await_slurm 60 "$what" is_over
    ln -s open "$work.gate-$1"
}

# scratch_results PATTERN: of further lines in the log. The right results are in $work/plain.
scratch_results() {
    expect_end "${2:-COMPLETED}"
    diff "$work/plain" "$work/result" || fail "$what: the results differ"
    ! grep -Ev "^phase|^cairn: resume:|resuming the unfinished run|$1" "$log" || fail "$what: the log has other lines"
    took "$what"
}

# plain_scratch_job NODES GATE...
plain_scratch_job() {
    local gate
    for gate in "${@:2}"; do ln -s open "$work.gate-$gate"; done
    scratch_job "$1" ./job.sh
    expect_end COMPLETED
    mv "$work/result" "$work/plain" && rm "$work".gate-* "$log"
}
start_job="cairn run --transparent --script --dir run --interval off --grace $patience -- ./job.sh"

scratch_on_other_hosts() {
    scratch_case "scratch files on other hosts" <<'EOF'
seq 5 >input && printf '#!/bin/sh\necho "tool $1"\n' >tool && chmod +x tool
mkdir "$scratch" && cp input tool "$scratch" && cd "$scratch" && echo old >doomed
exec 3>>log && echo begun >&3
pause 1
srun --chdir / bash -c "mkdir -p $scratch && cd $scratch && echo \$SLURM_PROCID >count && rm -f doomed"
sbcast -p tool "$scratch/everywhere"
pause 2
srun bash -ec '. "$0/pause"; exec 4>>log; for phase in 3 4; do
    read -r value <count; echo $((value * 7 + phase)) >count; echo "$phase" >&4; mkdir "at-$phase"
    [ "$phase" = 4 ] || pause "$phase"; done' "$results"
pause 4
echo ended >&3
srun bash -c 'echo "$SLURM_PROCID:" $(./everywhere $(cat count)) $(cat log) $(ls)' | sort >"$results/result"
cd / && srun rm -r "$scratch"
EOF
    plain_scratch_job cairn,moss 1 2 3 4
    scratch_job cairn,moss "$start_job" && stop_in 1
    scratch_job moss,stone "cairn resume run" && stop_in 2
    scratch_job cairn,moss "cairn resume run" && stop_in 3 # each has older files, and one another host's
    on cairn rm -r "$scratch" && on moss rm -r "$scratch" || fail "$what: a host has no directory"
    scratch_job cairn,moss "cairn resume run" && stop_in 4
    per_node=2 scratch_job stone "cairn resume run"
    expect_end FAILED
    expect_text "$log" "a step has left $scratch/.* no successor" "$what"
    on stone sh -c "rm -r $scratch && : >$scratch" # in the place of the next step's working directory
    scratch_job cairn,stone "cairn resume run"
    expect_end FAILED
    expect_text "$log" "step 4: $scratch on stone is not the job's" "$what"
    on stone rm "$scratch"
    scratch_job cairn,stone "cairn resume run"
    scratch_results 'no successor|is not the job|attempts|status 66|cannot continue'
}

scratch_follows_ranks() {
    scratch_case "scratch files follow the ranks of a step" <<'EOF'
srun -n 2 bash -ec '. ./pause; mkdir -p "$scratch"; cd "$scratch"; exec 4>>"log.$SLURM_PROCID"
    for phase in 1 2; do echo "$phase" >&4; pause "$phase"; done
    echo "$SLURM_PROCID:" $(cat log.*); rm -r "$scratch"' | grep --line-buffered . | tee output
grep : output | sort >result
EOF
    plain_scratch_job cairn,moss 1 2
    scratch_job cairn,moss "$start_job" && stop_in 1
    per_node=2 scratch_job stone "cairn resume run" && stop_in 2
    scratch_job moss,stone "cairn resume run"
    scratch_results 'NOT EXACT: .*(has left the script|a resume could not give)|status is 88|^[01]: ' FAILED
}

beside scratch_on_other_hosts
beside scratch_follows_ranks
