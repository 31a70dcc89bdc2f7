# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with common.sh
# `cairn sbatch` with commands that cannot be saved. The cluster's GPUs cannot be opened, so the
# program holds a netlink socket instead.

# `./unsaved NAME` appends to a file that it leaves unfinished, and waits for the gate $work.NAME.
write_unsaved() {
    cat >"$work/unsaved" <<'EOF'
#!/usr/bin/env python3
import os, socket, sys, time
name = sys.argv[1]
held = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 16)  # NETLINK_GENERIC
print(name, "begins", flush=True)
results = open("results", "a")
print(name, file=results, flush=True)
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
    await_start 0 && await_slurm 60 "$what" has_warned 1 || return
    local stamp
    stamp=$(<"$work/stamp")
    near_time_limit
    await_start 1 && await_slurm 60 "$what" has_warned 2 || return
    ln -s open "$work.step"
    await_slurm 60 "$what" says 'repeats what came after' || return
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
        await_start "$start" && await_slurm 60 "$what" has_warned $((start + 1)) && near_time_limit || return
    done
    await_slurm 60 "$what" says 'step 1: rank 0 cannot be saved: .* has not ended within one allocation'
    took "$what"
}

# GROMACS holds a device that every host has, and that cannot be saved.
continues_by_its_own_files() {
    local start checkpoints=0
    local mdrun=(gmx_mpi mdrun -deffnm water -reprod -pin off -ntomp 1 -cpt 0.005 -cpi)
    begin_case "GROMACS continues from its own files, through three allocations"
    if ! command -v gmx_mpi >/dev/null; then
        left_out "$what: gmx_mpi is not installed"
        return
    fi
    cp "$top/tests/mpi/transparent/inputs/gmx/"* "$work/"
    # mdrun would count the steps of its option -nsteps from the checkpoint.
    user sh -ec 'mkdir plain; cp water.* plain; cd plain; sed -i "/^nsteps/s/=.*/= 12000/" water.mdp
        gmx_mpi solvate -cs spc216 -box 2.6 -o start.gro -p water.top
        gmx_mpi grompp -f water.mdp -c start.gro -p water.top -o water.tpr
        cp water.tpr ..; "$@"' sh "${mdrun[@]}" >"$work/plain.log" 2>&1 || show=$work/plain.log fail "$what: a plain run"
    printf '%s\n' '#!/bin/bash' "srun -n 1 sh -c 'exec ${mdrun[*]} 9</proc/1/stat'" >"$work/job.sh"
    submit_script job.sh
    await_start 0 && await_slurm 90 "$what" has_checkpoints 2 && near_time_limit || return
    expect_end FAILED
    says 'has finished .* No file was touched. Add --own-restart' || show=$log fail "$what: there is no refusal"
    id=$(user cairn sbatch --parsable --resume "$id" --own-restart) || fail "$what: it cannot be resumed"
    for start in 1 2; do
        await_slurm 90 "$what" has_restarted "$start" || return
        checkpoints=$(grep -c '^Writing checkpoint' "$work/water.log")
        await_slurm 90 "$what" has_checkpoints $((checkpoints + 2)) && near_time_limit || return
    done
    await_slurm 90 "$what" has_restarted 3 && await_slurm 180 "$what" test -s "$work/water.gro" || return
    expect_end COMPLETED
    cmp "$work/plain/water.gro" "$work/water.gro" && cmp "$work/plain/water.xtc" "$work/water.xtc" ||
        fail "$what: the results differ from those of a plain run"
    took "$what"
}

has_checkpoints() {
    [ "$(grep -c '^Writing checkpoint' "$work/water.log" 2>/dev/null)" -ge "$1" ] 2>/dev/null
}

has_restarted() {
    [ "$(grep -c '^Restarting from checkpoint' "$work/water.log")" -ge "$1" ]
}

runs_natively() {
    begin_case "steps run natively, and srun's tasks are not repeated in silence"
    write_unsaved
    mpicc -DSPAWNS "$top/tests/mpi/transparent/plain_native.c" -o "$work/spawn" && ln -s open "$work/spawn.open"
    cat >"$work/job.sh" <<'EOF'
#!/bin/bash
#SBATCH -N2 -n2
set -e
srun -N1 -n1 sh -c 'echo outer; echo outer >>results; srun --overlap -N1 -n1 echo inner'
echo spawn | mpirun --oversubscribe -n 2 ./spawn spawn | sort
srun -n2 -o each.%t sh -c 'echo before; srun --overlap --mem=0 -N1 -n1 true; echo after'
CAIRN_NATIVE=1 srun -N1 -n1 sh -c 'touch started; exec sleep 1000' &
until [ -e started ]; do sleep 0.2; done
kill $! && ! wait $!
srun -N1 -n1 --wait=600 ./unsaved far
srun -n2 echo saved
EOF
    submit_script job.sh
    await_start 0 && await_slurm 120 "$what" says 'far begins' || return
    near_time_limit
    await_slurm 120 "$what" says 'srun has started processes.*--force' || return
    expect_end FAILED
    [ "$(xargs <"$work/results")" = "outer spawn far" ] || show=$work/results fail "$what: the results differ"
    [ "$(cat "$work"/each.* | xargs)" = "before after before after" ] ||
        show=$work/each.0 fail "$what: the tasks' files differ"
    ln -s open "$work.far"
    id=$(user cairn sbatch --parsable --resume "$id" --force) || fail "$what: it cannot be resumed"
    expect_end COMPLETED
    [ "$(grep -v 'cairn: \|\*\*\* \|^srun: ' "$log" | xargs)" = \
        "outer inner $(echo "spawn "{0,1}" "{begins,"has 42"}) far begins far ends saved saved" ] ||
        show=$log fail "$what: the log differs"
    show=$log expect_count "$log" 'warning: step . is not saved' 5
    took "$what"
}

# These are the calls of Snakemake 8 for a rule without the resource `mpi`.
launches_below_srun() {
    begin_case "a task of srun calls mpirun"
    printf '%s\n' '#!/bin/bash' "srun -n1 --cpu-bind=q sh -c 'echo rule; mpirun --oversubscribe -n 2 echo rank'" \
        >"$work/job.sh"
    submit_script --nodes=1 --ntasks=2 job.sh
    expect_end COMPLETED
    [ "$(grep -v 'cairn: ' "$log" | xargs)" = "rule rank rank" ] || show=$log fail "$what: the log differs"
    took "$what"
}

# Slurm signals the ranks too, whose failure must not become the step's result.
is_requeued_natively() {
    begin_case "a native step of $1 is requeued"
    write_unsaved
    printf '%s\n' '#!/bin/bash' '#SBATCH -N1' "CAIRN_NATIVE=1 $1 \"\$SLURMD_NODENAME\" -n 1 ./unsaved step" \
        'echo "status $?"' >"$work/job.sh"
    submit_script job.sh
    await_start 0 && await_slurm 60 "$what" test -s "$work/results" || return
    on head scontrol requeue "$id"
    await_slurm 90 "$what" noted "start 1 on" || return
    ln -s open "$work.step"
    expect_end "$2"
    [ "$(grep '^st' "$log" | xargs)" = "$3" ] || show=$log fail "$what: the log differs"
    [ "$(<"$work/results")" = step ] || fail "$what: the results differ"
    took "$what"
}

beside begins_again
beside never_fits
beside continues_by_its_own_files
beside runs_natively
beside launches_below_srun
beside is_requeued_natively "mpirun --host" COMPLETED "step begins step ends status 0"
beside is_requeued_natively "srun -w" FAILED "step begins"
