# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` with commands that cannot be saved. The cluster's GPUs cannot be opened, so the
# program holds a netlink socket instead.

# `./unsaved NAME` appends to a file, and waits for the gate $work.NAME.
write_unsaved() {
    cat >"$work/unsaved" <<'EOF'
#!/usr/bin/env python3
import os, socket, sys, time
name = sys.argv[1]
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW)
print(name, "begins", flush=True)
with open("results", "a") as results:
    print(name, file=results)
while not os.path.islink(os.getcwd() + "." + name):
    time.sleep(0.2)
print(name, "ends")
EOF
    chmod a+rx "$work/unsaved"
}

has_warned() {
    [ "$(grep -c 'warning: .*\(this step begins again\|repeats what came after\)' "$log")" -ge "$1" ]
}

begins_again() {
    begin_case "a step and a command that cannot be saved begin again"
    write_unsaved
    printf '%s\n' '#!/bin/bash' 'date +%s%N >stamp' 'srun -n 1 ./unsaved step' './unsaved serial' >"$work/job.sh"
    user cairn sbatch --test-only --gres=gpu:1 job.sh 2>&1 | grep -q 'warning: .* GPU .* it begins again' ||
        fail "$what: no warning at the submission"
    submit_script job.sh
    await_start 0 && await 60 "$what" has_warned 1 || return
    local stamp
    stamp=$(<"$work/stamp")
    near_time_limit
    await_start 1 && await 60 "$what" has_warned 2 || return
    ln -s open "$work.step"
    await 60 "$what" says 'repeats what came after' || return
    rm "$work.step" # the step would hang if it ran again
    on head scontrol requeue "$id"
    await_start 2 || return
    ln -s open "$work.serial"
    expect_end COMPLETED
    [ "$(grep -v 'cairn: \|\*\*\* ' "$log" | xargs)" = "step begins step ends serial begins serial ends" ] ||
        show=$log fail "$what: the log differs"
    [ "$(xargs <"$work/results")" = "step serial" ] || fail "$what: the results differ"
    [ "$(<"$work/stamp")" = "$stamp" ] || fail "$what: the work before them was repeated"
    took "$what"
}

never_fits() {
    begin_case "a step that cannot be saved never fits"
    write_unsaved
    printf '%s\n' '#!/bin/bash' 'srun -n 1 ./unsaved step' >"$work/job.sh"
    submit_script --no-requeue job.sh
    local start
    for start in 0 1 2 3 4; do
        await_start "$start" && await 60 "$what" has_warned $((start + 1)) && near_time_limit || return
    done
    await 60 "$what" says 'step 1: rank 0 cannot be saved: .* has not ended within one allocation'
    took "$what"
}

beside begins_again
beside never_fits
