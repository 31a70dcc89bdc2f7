#!/usr/bin/env bash
# shellcheck disable=SC2034,SC2154 # the variables are shared with the files that it reads
# timeout: 300
# covers: src/command/cli/sbatch src/command/scheduler/grid_engine.c tests/cluster/grid_engine
# `cairn qsub` on a real Grid Engine.
plain_environment=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=tests/cluster/hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=tests/cluster/grid_engine/cluster.sh
. "$(dirname "$0")/grid_engine/cluster.sh"
require_grid_engine
clean_up_more() {
    end_hosts
}
grid_engine stone moss

begin_case() {
    what=$1 work=$room/$2
    user_directory "$work"
}
typed() {
    as_cluster_user "$work" "$@"
}
describe_hang() {
    tail "$work"/*.[oe][0-9]* "$work"/.cairn/*/log/slurm.log
}
has_started() {
    grep -q ": start $2 on" "$work/.cairn/$1/log/slurm.log"
}
# expect_job_lines FILE LINE...: Cairn's own lines do not count.
expect_job_lines() {
    grep -v 'cairn: ' "$work/$1" | cmp -s - <(printf '%s\n' "${@:2}") || show=$work/$1 fail "$what: $1 has other lines"
}
# The gate is a link, which no rollback of the script's files touches.
# shellcheck disable=SC2016 # for the job
waiting='echo "$RANDOM" | tee -a "first$SGE_TASK_ID"; until [ -L gate ]; do sleep 0.5; done; echo "last $SGE_TASK_ID"'

begin_case "a job outlasts h_rt, while another one and -sync y wait" limit
echo 'greet() { echo "hello $1"; }; echo profile' >"$room/home/.bash_profile"
cat >"$work/job.sh" <<'EOF'
#$ -cwd -S /bin/bash -sync y -l h_rt=9000 -v "WORDS=two words"
#$ -pe mpi 2
greet "$1" && echo "$WORDS" >&2
#$ -l h_rt=30
mpirun sh -c 'echo step; until [ -L gate ]; do sleep 0.5; done'
echo done >result
exit 3
EOF
typed timeout "$patience" cairn qsub -terse --cairn-interval=1h job.sh 'an argument' >"$work/id" &
submitter=$!
await_within 60 "the job's id" test -s "$work/id"
id=$(cat "$work/id")
dependent=$(typed qsub -terse -cwd -hold_jid "$id" -o /dev/null -j y -b y cp result seen)
await_within 60 "the restart" has_started "$id" 1
ln -s open "$work/gate"
wait "$submitter"
[ $? -eq 3 ] || fail "$what: -sync y has not returned the script's status"
await_within 60 "the end of the dependent job" grid_is_over "$dependent"
expect_job_lines seen 'done'
expect_job_lines "job.sh.o$id" profile 'hello an argument' step step
expect_job_lines "job.sh.e$id" 'two words'
as_cluster_user / cairn status "$id" >/dev/null || fail "$what: the job's id does not name the run"
rm "$room/home/.bash_profile"

begin_case "one task of an array is deleted and resumed, and the other is rerun" array
id=$(echo "$waiting" | typed cairn qsub -terse -cwd -j y -t 2-4:2) && id=${id%%.*}
await_within 60 "both tasks" test -s "$work/first2" -a -s "$work/first4"
typed qdel "$id.4" >/dev/null
await_within 60 "the advice" grep -q "cancelled. To resume the run: cairn qsub --resume ${id}_4" "$work/STDIN.o$id.4"
typed cairn snapshot "$id.2" >/dev/null && typed qmod -rj "$id.2" >/dev/null
await_within 60 "the restart of task 2" has_started "$id/2" 1
ln -s open "$work/gate"
await_within 60 "the job's end" grid_is_over "$id"
first=$(cat "$work/first4")
typed timeout "$patience" cairn qsub -sync y --resume "$id.4" >/dev/null || fail "$what: --resume"
expect_job_lines "STDIN.o$id.4" "$first" 'last 4'
expect_job_lines "STDIN.o$id.2" "$(cat "$work/first2")" 'last 2'

begin_case "a script that exits with status 99 begins again" again
# shellcheck disable=SC2016 # for the job
typed timeout "$patience" cairn qsub -cwd -j y -o log -sync y -N again -b y 'echo "run $RESTARTED";' \
    'test -e mark || { touch mark; exit 99; }' >/dev/null || fail "$what: the job has failed"
expect_job_lines log 'run 0' 'run 1'

begin_case "a job outlasts s_rt although the site forbids status 99" forbidden
on head qconf -sconf | sed '/^#/d; s/^qmaster_params .*/qmaster_params FORBID_RESCHEDULE=true/' >"$room/global"
on head qconf -Mconf "$room/global" >/dev/null 2>&1 || give_up "$what: qconf"
echo "$waiting" >"$work/job.sh"
typed cairn qsub -r n job.sh 2>&1 | grep -q '^cairn: qsub: -r n: ' || fail "$what: -r n is not refused"
id=$(typed cairn qsub -terse -cwd -j y -l s_rt=24,h_rt=600 job.sh)
await_within 60 "the restart" has_started "$id" 1
ln -s open "$work/gate"
await_within 60 "the job's end" grid_is_over "$id"
expect_job_lines "job.sh.o$id" "$(cat "$work/firstundefined")" 'last undefined'
report
