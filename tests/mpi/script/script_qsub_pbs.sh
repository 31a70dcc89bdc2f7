#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154 # the variables are shared with the files that it reads
# wide
# timeout: 200
# covers: src/command/cli/sbatch src/command/scheduler/pbs.c tests/mpi/script/pbs
# `cairn qsub` on an imitation of PBS: a run is a chain of jobs with one log.
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
export HOME=$room/home PATH=$room/pbs:${cairn%/*}:$PATH OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
unset XDG_STATE_HOME
mkdir "$HOME" "$room/pbs"
for name in qsub qstat qselect qalter qrls qdel exceed server; do
    ln -s "$top/tests/mpi/script/pbs/imitation" "$room/pbs/$name"
done
"$room/pbs/server" &
started+=($!)

# The user types a command in the directory of the case.
typed() {
    (cd "$work" && "$@")
}
begin_case() {
    what=$1 work=$HOME/$2
    mkdir -p "$work"
}
clean_up_more() {
    local id
    for id in $(qselect -u "$(id -un)" -s HQR); do
        qdel "$id"
    done
}

has_started() {
    grep -q ": start $2 on" "$work/.cairn/$1/log/slurm.log"
}
is_queue_empty() {
    [ -z "$(typed qselect -u "$(id -un)" -s BEHQR)" ]
}
# expect_file_is FILE LINE...
expect_file_is() {
    printf '%s\n' "${@:2}" | cmp -s - "$work/$1" || show=$work/$1 fail "$what: $1 has other lines"
}
# submit_dependent COMMAND... : a job that copies the results, as they are when it runs.
submit_dependent() {
    # shellcheck disable=SC2016 # for the job
    echo 'cd "$PBS_O_WORKDIR" && cat result* >"$(mktemp seen.XXXX)"' | typed "$@" -joe -o /dev/null >/dev/null ||
        fail "$what: $*"
}

# The gate is a link, which no rollback of the script's files touches.
write_script() {
    cat >"$work/job.sh" <<'EOF'
#!/bin/bash
#PBS -l walltime=00:00:20
cd "$PBS_O_WORKDIR"
echo "begin $PBS_ARRAY_INDEX" && echo complaint >&2
until [ -L gate ]; do sleep 0.5; done
mpirun -n 1 sh -c 'echo "step $PBS_ARRAY_ID$PBS_ARRAY_INDEX"'
echo done >"result$PBS_ARRAY_INDEX"
EOF
}

begin_case "a job and its dependents outlast the time limit" chain && write_script
id=$(typed cairn qsub job.sh) || give_up "$what: cairn qsub"
submit_dependent qsub -W "depend=afterok:$id"
submit_dependent qsub -W "depend=afterany:$id"
until_true 30 has_started "${id%.*}" 1 || give_up "$what: no second start"
submit_dependent cairn qsub -W "depend=afterok:$id"
ln -s open "$work/gate"
until_true 30 is_queue_empty || give_up "$what: the jobs do not end"
expect_file_is "job.sh.o${id%.*}" 'begin ' 'step '
expect_file_is "job.sh.e${id%.*}" complaint
[ "$(cat "$work"/seen.* | xargs)" = 'done done done' ] || fail "$what: a dependent job was early, or was deleted"
[ "$(find "$work" -name 'job.sh.*' | wc -l)" -eq 2 ] || fail "$what: there are other logs"
run env -C / "$cairn" status "$id"
expect_code 0 "the first id names the run"

begin_case "the tasks of an array outlast the time limit" array && write_script
sed -i 's/^#PBS/#OWN -J 2-3 -joe -l storage=a+b -l mem=9gb -l place=excl/' "$work/job.sh"
id=$(PBS_DPREFIX='#OWN' typed cairn qsub job.sh) || give_up "$what: cairn qsub"
submit_dependent qsub -W "depend=afterok:$id"
number=${id%%\[*}
for task in 2 3; do
    until_true 30 has_started "$number/$task" 1 || give_up "$what: no second start"
done
ln -s open "$work/gate"
until_true 30 is_queue_empty || give_up "$what: the jobs do not end"
expect_file_is "job.sh.o$number.2" 'begin 2' complaint "step ${id}2"
expect_file_is "job.sh.o$number.3" 'begin 3' complaint "step ${id}3"
[ "$(cat "$work"/seen.* | xargs)" = 'done done' ] || fail "$what: the dependent job was early, or was deleted"
helper=$(grep -l cairn-array "$room"/pbs/ended/*/Job_Name | tail -n 1)
[ "$(cat "${helper%/*}"/Resource_List.* | xargs)" = 'a+b low 30:00' ] || fail "$what: the helper job's resources"

begin_case "a deleted job is resumed" deleted
# shellcheck disable=SC2016 # for the job
id=$(printf '%s\n' '#PBS -j oe -W block=false' 'cd "$PBS_O_WORKDIR"; echo "$RANDOM" | tee -a first' \
    'until [ -L gate ]; do sleep 0.5; done' '[[ bash ]] && echo last; exit 3' | typed cairn qsub --cairn-dir=run)
log=STDIN.o${id%.*}
until_true 30 test -s "$work/first" || give_up "$what: the script does not begin"
first=$(cat "$work/first")
typed qdel "$id"
until_true 30 is_queue_empty || give_up "$what: the job does not end, or has a successor"
expect_text "$work/$log" "cancelled. To resume the run: cairn qsub --resume ${id%.*}" "$what"
held=$(typed cairn qsub -h --resume "$id") || give_up "$what: --resume"
typed cairn stop "$held" >/dev/null && typed qrls "$held"
until_true 30 is_queue_empty || give_up "$what: the stopped job does not end"
[ "$(grep -cx "$first" "$work/$log")" -eq 1 ] ||
    show=$work/$log fail "$what: a job that did not run has changed the log"
ln -s open "$work/gate"
typed timeout "$patience" cairn qsub -W block=true --resume run >/dev/null
[ $? -eq 3 ] || fail "$what: block=true has not returned the script's status"
grep -v 'cairn: ' "$work/$log" >"$work/printed"
expect_file_is printed "$first" last
expect_file_is first "$first"

begin_case "a run outlasts cput, and ends at the limit of its memory" exceeded && write_script
id=$(typed cairn qsub -joe -l walltime=3600 job.sh) || give_up "$what: cairn qsub"
number=${id%.*}
until_true 30 grep -qs complaint "$room/pbs/jobs/$number/OU" || give_up "$what: the script does not begin"
exceed "$id" 'cput 61 exceeded limit 60'
until_true 30 has_started "$number" 1 && until_true 30 typed cairn snapshot "$id" || give_up "$what: no second start"
exceed $((number + 1)) 'mem 2048kb exceeded limit 1024kb' 'node 1 (moss) requested job die, code 1099'
until_true 30 is_queue_empty || give_up "$what: the job does not end, or has a successor"
expect_text "$work/job.sh.o$number" 'cairn: .*mem 2048kb exceeded limit 1024kb.* To resume the run' "$what"
ln -s open "$work/gate"
typed timeout "$patience" cairn qsub -W block=true -l mem=1gb --resume "$id" >/dev/null || fail "$what: --resume"
grep -v 'cairn: ' "$work/job.sh.o$number" >"$work/printed"
expect_file_is printed 'begin ' complaint 'step '

begin_case "the same line resumes a deleted job" again && write_script
id=$(typed cairn qsub -joe -l walltime=3600 job.sh) || give_up "$what: cairn qsub"
until_true 30 grep -qs complaint "$room/pbs/jobs/${id%.*}/OU" || give_up "$what: the script does not begin"
typed qdel "$id"
until_true 30 is_queue_empty || give_up "$what: the job does not end"
ln -s open "$work/gate"
typed timeout "$patience" cairn qsub -W block=true -joe -l walltime=3600 job.sh >/dev/null || fail "$what"
grep -v 'cairn: ' "$work/job.sh.o${id%.*}" >"$work/printed"
expect_file_is printed 'begin ' complaint 'step '

begin_case "an interrupted block=true deletes the job once" interrupted && write_script
env -C "$work" cairn qsub -joe -W block=true -l walltime=3600 -o "head:$work/log" job.sh >"$work/id" &
submitter=$!
until_true 30 test -s "$work/id" && until_true 30 typed cairn snapshot "$(cat "$work/id")" || give_up "$what: no run"
kill -TERM "$submitter" && wait "$submitter"
until_true 30 is_queue_empty || give_up "$what: the job does not end"
expect_text "$work/log" 'cancelled. To resume' "$what"
[ "$(cat "$room/pbs/ended/$(cut -d . -f 1 "$work/id")/deletions")" = once ] || fail "$what: qdel was repeated"

begin_case "what cannot be honoured is refused" refused && write_script
for words in '-I' '-W stagein=a@head:b job.sh' '-Wgroup_list=a,sandbox=PRIVATE job.sh' 'job.sh -q long' \
    '--interval=5 job.sh'; do
    # shellcheck disable=SC2086 # several words
    typed cairn qsub $words </dev/null 2>"$room/refusal"
    [ $? -eq 2 ] && grep -q '^cairn: qsub: ' "$room/refusal" && is_queue_empty || fail "$what: $words"
done
report
