# shellcheck shell=bash disable=SC2034,SC2154
# A script of one's own with two jobs in it: the first is not started again when the second is
# interrupted.

comment_is_told() {
    on head squeue --noheader --jobs="$id" --format=%k | grep -Eq '^cairn: [0-9]+%, '
}

two_jobs() {
    local what="a script with two jobs"
    echo "- $what, by their paths; the second is interrupted"
    cat >"$room/two.sbatch" <<SCRIPT
#!/usr/bin/env bash
#SBATCH --nodes=3 --requeue --open-mode=append --output=two.log
. "\$CAIRN_HOME/slurm/cairn.sh" || exit 2
CAIRN_RUN_OPTIONS="--interval 0.5 --mpirun-args '--mca btl_base_verbose 0'"
cairn_batch "$jobs/bank" --no-such-option
echo "wrong \$?" >>two.said
cairn_batch "$jobs/bank" ${quick[*]}
echo "first \$?" >>two.said
cairn_batch "$jobs/bank" ${slow[*]}
echo "second \$?" >>two.said
SCRIPT
    hand_in "$room/two.sbatch"
    dir=$room/bank-$id-3.cairn answer=$dir.out log=$room/two.log show=$log
    await_slurm 60 "$what" has_committed "$dir"
    await_slurm 60 "$what" comment_is_told
    on head scancel --batch --signal=TERM "$id"
    await_slurm 60 "$what" says 'start 1 on'
    ends_well "$what"
    cmp -s "$room/bank-$id-2.cairn.out" "$room/bank" || fail "$what: the first has another answer"
    [ "$(grep -c '^first 0$' "$room/two.said")" -eq 2 ] || show=$room/two.said fail "$what: the first"
    [ "$(grep -c '^wrong 3$' "$room/two.said")" -eq 2 ] || show=$room/two.said fail "$what: wrong arguments"
    [ "$(grep -c '^second 0$' "$room/two.said")" -eq 1 ] || show=$room/two.said fail "$what: the second"
    expect_text "$log" 'bank-.*-2.cairn was finished at .*: not started again' "$what"
    expect_text "$dir/log/mpirun.log" '--mca btl_base_verbose 0' "$what: quoted blanks"
    expect_no_text "$log" '^cairn: ' "$what: a line without its time"
}

beside two_jobs
