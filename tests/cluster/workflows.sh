#!/usr/bin/env bash
# timeout: 400
# covers: src/command/sbatch.c src/command/cli/sbatch
# covers: tests/cluster/workflows packaging/recipes/snakemake
# Workflow tools on a real Slurm, with Cairn's sbatch first in PATH. The task of each one lasts
# through three time limits of a minute. Snakemake, submitit and AiiDA are real, and Nextflow is
# imitated. They run side by side.
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=hosts.sh
. "$top/tests/cluster/hosts.sh"
# shellcheck source=slurm/common.sh
. "$top/tests/cluster/slurm/common.sh"
# shellcheck source=../mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
require_cluster
clean_up_more() {
    end_hosts
}

or_ended() {
    "$@" || is_dead "$tool"
}

has_met_three_limits() {
    [ "$(grep -c 'the time limit is near' "$dir/log/slurm.log")" -ge 3 ] && noted "start 3 on"
}

# through_limits NAME COMMAND...: the command runs count.sh as a task, with its output in `result`.
through_limits() {
    local tool word count
    begin_case "$1"
    cp -R "$top"/tests/cluster/workflows/* "$work" && cp -R "$top/packaging/recipes/snakemake" "$work/profile"
    user_directory "$work"
    show=$work.said
    user "CASE=$work" "${@:2}" &>"$show" &
    tool=$!
    await_slurm 90 "$what" or_ended test -s "$work/word" || return
    word=$(cat "$work/word") dir=$(find "$work" -path '*/.cairn/[0-9]*' -prune)
    id=${dir##*/}
    await_slurm 240 "$what" or_ended has_met_three_limits || return
    let_job_pass
    await_slurm 90 "$what" is_dead "$tool" || return
    wait "$tool" || { fail "$what: status $?" && return; }
    count=$(($(wc -l <"$work/result") - 1))
    { seq "$count" && echo "$word after $count"; } | cmp - "$work/result" || fail "$what: another result"
    expect_end COMPLETED
    took "$what"
}

rejected_requeue() {
    begin_case "a site's filter rejects --requeue"
    id=$(user sbatch --parsable --comment=never-requeue --wrap 'echo ran' 2>"$work/said")
    log=$work/slurm-$id.out show=$work/said
    expect_text "$work/said" 'this site rejects --requeue' "$what"
    expect_end COMPLETED
    expect_log ran
    took "$what"
}

site_settings=(JobSubmitPlugins=lua)
cat >"$room/job_submit.lua" <<'FILTER'
function slurm_job_submit(job)
    return job.comment == "never-requeue" and job.requeue == 1 and slurm.ERROR or slurm.SUCCESS
end
function slurm_job_modify()
    return slurm.SUCCESS
end
FILTER
cluster "${names[@]}" "${rough[@]}" || give_up "there is no cluster"
PATH=$("$user_cairn" sbatch --print-path):$PATH

beside rejected_requeue
beside through_limits "an imitation of Nextflow" ./like_nextflow.sh
if command -v snakemake >/dev/null; then
    beside through_limits Snakemake snakemake --profile profile
else
    left_out "Snakemake is not installed"
fi
if ! conda_install workflows; then
    left_out "submitit and AiiDA: $mpi_missing"
elif ! as_cluster_user / test -x "$mpi_prefix/bin/python"; then
    left_out "submitit and AiiDA: only root can read $mpi_prefix"
else
    beside through_limits submitit "$mpi_prefix/bin/python" by_submitit.py
    beside through_limits AiiDA "$mpi_prefix/bin/python" by_aiida.py
fi
together
report
