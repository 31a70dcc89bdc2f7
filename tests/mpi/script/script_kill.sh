#!/usr/bin/env bash
# timeout: 180
# Signals of the script to a launcher reach its step once. Those from outside do not.
plain_environment=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

export open=$room/open
write_job <<'EOF'
wait_for_text() { until grep -qs "$1" "$2"; do sleep 0.2; done; }
rank='trap "echo usr1" USR1; echo ready; while :; do sleep 0.2; done'

# A job's own wrapper, which forwards a signal.
(
    mpirun -n 1 sh -c "$rank" >first 2>/dev/null &
    trap 'kill -USR1 $!' USR2
    trap 'kill $!' TERM
    while kill -0 $! 2>/dev/null; do wait $!; status=$?; done
    echo "forwarded $status"
) &
wrapper=$!
wait_for_text ready first
echo started
wait_for_text "" "$open"
kill -USR2 $wrapper
wait_for_text usr1 first
echo signalled
wait_for_text again "$open"
kill $wrapper
wait

timeout 900 mpirun -n 1 sh -c "$rank" >second 2>/dev/null &
wait_for_text ready second
kill -ALRM $!
wait $!
echo "timeout $?"

mpirun -n 1 sh -c "$rank" >third &
wait_for_text ready third
pkill -KILL -P $$ -x mpirun
wait $! 2>/dev/null
echo "killed $?"
wait_for_text end "$open"
EOF
begin_transparent --script --interval off -- "$job"
await_text "$out" started
standin=$(program_of 0 mpirun) || give_up "no stand-in"
kill -TERM "$standin" && kill -USR1 "$standin"
echo first >"$open"
await_text "$out" signalled
kill_script
stop_and_resume
echo again >>"$open"
await_text "$out" killed
await "the end of the step whose launcher was killed" step_has_ended 3
echo end >>"$open"
finish
expect_code 0 "the script"
expect_lines "$out" "the statuses" started signalled "forwarded 1" "timeout 124" "killed 137"
expect_lines "$work/first" "the signals that the rank got" ready usr1
expect_none_left "the script"
report
