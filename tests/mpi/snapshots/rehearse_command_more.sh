#!/usr/bin/env bash
# `cairn rehearse COMMAND` on scripts, on jobs that cannot pass, after a crash, and beside real runs.
# wide
# covers: src/command/cli/rehearse src/foundation/rundir/originals.c
# shellcheck disable=SC2016 # for the inner shells
# shellcheck source=tests/mpi/snapshots/rehearse_command.bash
. "$(dirname "$0")/rehearse_command.bash"

echo mine >result
cat >job.sh <<'END'
ls -A
mpirun --oversubscribe -n 2 sh -c 'echo first >>first'
mpirun --oversubscribe -n 2 sh -c '. ../gate.sh; rm -f result; gate; echo "$OMPI_COMM_WORLD_RANK"' | sort >ranks
cat first ranks >result
END
rehearses 0 'a script with two launchers' sh job.sh
says 'equal: standard output, first, ranks, result$'

random='. ../gate.sh; gate; echo done; echo "sum $(date +%N)" | tee result'
rehearses 4 'a random result' --json sh -c "$random"
says '"result": *"not_judged"'
rehearses 0 'an ignored result' --ignore 'x,res*' --ignore-lines '^sum' sh -c "$random"
says 'NOT compared: result'
rehearses 1 'another status' sh -c '. ../gate.sh; gate; ! is_killed_run'
says 'exit status 1 instead of 0'
rehearses 5 'nothing to compare' sh -c '. ../gate.sh; gate'
says 'nothing to compare'
rehearses 5 'a short job' true
rehearses 2 'a wrong pattern' --ignore-lines '(' true
rehearses 2 'an option for named state' --at 3 mpirun true

rehearses 6 'an endless job' --time $((2 * slowness)) sh -c '. ../gate.sh; echo begin; gate; seq 100; sleep 1000'
says 'The job has not ended'
rehearses 5 'an endless job that is silent' --time 1 sh -c 'sleep 1000'

cc -x c -o netlink - <<<'int pause(void), socket(int, int, int);
    int main(void) { return socket(16, 3, 16) < 0 || pause(); }' || give_up 'no program with a netlink socket'
rehearses 1 'a job that cannot be saved' --time $((2 * slowness)) sh -c './netlink; echo end'
says '^the job cannot be saved$'

# A statically linked MPI runs without a journal, so nothing would put its files back.
cc -static -x c -o static - <<'END' || give_up 'the static program does not compile'
#include <stdio.h>
int main(void) { return fputs("MPI_COMM_WORLD", fopen("result", "w")) < 0; }
END
rehearses 5 'a statically linked MPI' ./static
says 'a rehearsal could not put its files back'

mkdir bin
cp "$(type -P touch)" bin/sbatch
PATH=$PWD/bin:$PATH rehearses 5 'a script that submits a job' sh -c 'sbatch submitted; echo end'
says 'calls sbatch'
expect_no_text "$out" 'To resume' 'a script that submits a job'

if [ "${#ordinary[@]}" -gt 0 ]; then
    echo mine >unreadable && chmod 200 unreadable
    rehearses 5 'a file that cannot be copied' sh -c 'echo new >unreadable'
    says 'may not change .*/unreadable'
fi

if command -v mpiexec.hydra >/dev/null; then
    begin_rehearsal "a launcher's own files" mpiexec.hydra -outfile-pattern result -errfile-pattern new/%r -n 1 false
    end_rehearsal 5
    says 'in case another job has appended to result'
    rm -r rehearsal-*
    expect_no_harm
fi

if small_disk 48m; then
    head -c 16M /dev/urandom | tee "$room/large" >"$room/small/large"
    run env -C "$room/small" "$cairn" rehearse sh -c ': >large; cat /dev/zero >new'
    expect_code 5 'a full disk'
    cmp "$room/large" "$room/small/large" && [ "$(ls -A "$room/small")" = large ] || fail 'a full disk: files are lost'
fi

begin_rehearsal 'another job appends' sh -c '. ../gate.sh; echo own >>result; gate'
until_true "$limit" sh -c "[ -d $own/killed ] && grep own result"
echo foreign >>result
touch "$room/go"
finish
expect_text rehearsal-*/killed/files"$PWD"/result '^foreign$' "$what"
rm -r rehearsal-*
expect_no_harm

begin_rehearsal 'a crash' sh -c 'echo new >result; touch ready; sleep 1000'
until_true "$limit" test -e ready || give_up "$what: the job does not begin"
worker=$(pgrep -P "$pid")
supervisor=$(pgrep -P "$worker")
must_kill "$worker"
finish
expect_code 7 "$what"
until_true "$limit" is_dead "$supervisor"
echo later >result
run "$cairn" --dir "$room/real" true
expect_text "$err" 'warning: a rehearsal has not yet put back' 'a run after the crash'
run "${ordinary[@]}" "$cairn" rehearse true
expect_code 7 'the next rehearsal'
cat "$out" "$err" | tr '\n' ' ' >"$room/said"
expect_text "$room/said" 'cairn +rehearse +--restore' 'the advice of the next rehearsal'
run "${ordinary[@]}" "$cairn" rehearse --restore
expect_code 0 --restore
expect_text rehearsal-*/files"$PWD"/result '^later$' --restore
rm -r rehearsal-*
expect_no_harm

cat >real.sh <<END
. ../gate.sh
rm -f result
exec 3>result
echo one >&3
gate
until [ -e $room/end ]; do sleep 0.1; done
echo two >&3
END
begin "${ordinary[@]}" "$cairn" --dir saved sh -c 'echo begun; exec sleep 1000'
until_true "$limit" grep begun "$out" || give_up 'the run with --dir does not begin'
run "${ordinary[@]}" "$cairn" rehearse true
expect_text "$err" 'saved is running' 'beside a run with --dir'
kill -TERM "$pid"
finish
rm -r saved

begin "${ordinary[@]}" "$cairn" sh real.sh
until_true "$limit" grep one result || give_up 'the real run does not begin'
run "${ordinary[@]}" "$cairn" rehearse sh real.sh
expect_code 5 'beside a running run'
expect_text "$err" 'cairn-real.sh is running' 'beside a running run'
kill -TERM "$pid"
finish
expect_code 85 'the real run'
touch "$room/end"
rehearses 0 'beside a stopped run' sh real.sh
run "${ordinary[@]}" "$cairn" resume
expect_code 0 'the stopped run'
[ "$(cat result)" = $'one\ntwo' ] || fail "the stopped run has written: $(cat result)"
report
