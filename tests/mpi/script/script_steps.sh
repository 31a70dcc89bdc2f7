#!/bin/bash
# How steps end: statuses, the script's signals, the script's own end, and what stays in DIR.
# timeout: 200
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

gates=$room/gates
mkdir "$gates" && touch "$gates/1"
program=$(reachable "$tools/plain_steps")

what="a launcher as the command"
run_transparent -- mpirun -n 1 "$program" "$gates" 1
expect_code 0 "$what"
expect_text "$out" '^phase 1: ' "$what"
[ ! -s "$err" ] || fail "$what: the log has lines of Cairn's"

what="statuses"
write_job <<EOF
for action in exit=75 finalize=137 raise=11; do
    mkdir \$action && (cd \$action && mpirun -n 2 $program $gates 1 1@1:\$action)
    echo "\$action: \$?"
done
ls $dir/steps/00000[13]/ >left
test -e $gates/success
EOF
run_transparent -- "$job"
expect_code 1 "$what"
for line in 'exit=75: 75' 'finalize=137: 137' 'raise=11: 139'; do
    expect_text "$out" "$line\$" "$what"
done
expect_text "$err" '^mpirun: error: rank 1 ended with exit status 75$' "$what"
[ "$(cat "$work"/*=*/log.0 | wc -l)" = 60 ] || fail "$what: the files are not as the programs left them"
[ "$(count_steps)" = 3 ] || fail "$what: the earlier run's step is still there"
[ "$(grep -cx stdout "$work/left")" = 1 ] || fail "$what: only the last step's output is still needed"

what="a script that has failed"
touch "$gates/success"
run_transparent -- "$job"
expect_code 0 "$what"
expect_text "$err" 'warning: .*Programs that had ended by then are not run again' "$what"
[ "$(cat "$work"/*=*/log.0 | wc -l)" = 60 ] || fail "$what: a step has run twice"
[ "$(du -sk "$dir/steps" | cut -f1)" -lt 300 ] || fail "$what: the steps have left $(du -a "$dir/steps")"

what="signals"
fresh
write_job <<EOF
launch() {
    mpirun -n 2 bash -c 'trap "echo \$0 \\\$OMPI_COMM_WORLD_RANK >>\$0.\\\$OMPI_COMM_WORLD_RANK; \$1" \$0
        : >ready.\$0.\$OMPI_COMM_WORLD_RANK; while :; do sleep 0.1; done 2>/dev/null' "\$@" &
    until [ -e ready.\$1.0 ] && [ -e ready.\$1.1 ]; do sleep 0.05; done
}
launch USR1 'until [ -e $gates/leave ]; do sleep 0.05; done; exit' && kill -USR1 \$! && wait \$!
echo "USR1: \$?"
launch TERM exit && kill \$! && wait \$!
echo "TERM: \$?"
launch INT true
EOF
as_service begin_transparent --interval off -- "$job"
await "SIGUSR1" test -s "$work/USR1.0" -a -s "$work/USR1.1"
in_step 1 kill_program 1 && await_step 1 2 && touch "$gates/leave"
finish
expect_code 0 "$what"
expect_text "$out" '^TERM: 1$' "$what"
[ "$(cat "$work"/{USR1,TERM}.[01])" = $'USR1 0\nUSR1 1\nTERM 0\nTERM 1' ] ||
    fail "$what: not delivered once to each rank: $(cat "$work"/{USR1,TERM}.[01])"
expect_text "$err" 'warning: the script has ended without waiting for step 3' "$what"
expect_none_left "$what"

what="a step that is killed just before its record"
fresh
write_job <<<"mpirun -n 1 sh -c 'until [ -e go ]; do sleep 0.1; done; echo over'"
begin_transparent --interval off -- "$job"
await_step 1
kill_job
rm "$(step_dir 1)/run.json"
run_transparent -- "$job"
expect_text "$err" 'step 1 cannot continue: .*run.json' "$what: a record that is lost later"
find "$(step_dir 1)"/{consensus,log/events.jsonl} -delete
find "$(step_dir 1)"/transparent/*/* -mindepth 1 -delete
touch "$work/go"
run_transparent -- "$job"
expect_code 0 "$what"
expect_lines "$out" "$what" over

what="--kill before the step has started"
fresh
write_job <<<"mpirun -n 2 $program $gates 2"
begin_transparent --kill 1@0.01 -- "$job"
await_step 1 && await "the kill" has_step_events 1 failure 1 && touch "$gates/2" && finish
expect_code 0 "$what"
[ "$(step_events 0 launch)" = 1 ] || fail "$what: the script was killed"
report
