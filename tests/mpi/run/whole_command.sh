#!/usr/bin/env bash
# A run belongs to its arguments, its standard input and the user's variables.
# shellcheck disable=SC2016 # the user's shell expands the lines
# shellcheck source=tests/mpi/run/runs.bash
. "$(dirname "$0")/runs.bash"

# sweep DIFFERENCE LINE: case 2 of a loop is stopped, and the loop is typed again after a new login.
sweep() {
    local loop="for s in 1 2 3; do $2 >res\$s; done"
    section "$2"
    stopped 2 "$loop"
    expect_case 3 "$work/res3" 1
    expect_count "$err" "stopped run in cairn-sim differs in $1.* new run in cairn-sim-" 1
    typed "$loop" SSH_TTY=/dev/pts/9 TMUX=/tmp/tmux,1,0 TERM=screen HOSTNAME=f00
    expect_case 1 "$work/res1" 2
    expect_case 2 "$work/res2" 1
    expect_dirs 1
}
sweep '.SEED' 'SEED=$s cairn ./sim'
sweep "its arguments .it has '2'" 'cairn ./sim $s'
sweep 'its standard input' 'echo $s | cairn ./sim'
sweep 'its standard input' 'echo $s >in$s; cairn mpirun -n 1 ./sim <in$s'

section "input that is empty or late, and a variable with the name of a terminal's"
stopped 1 'echo 1 | cairn ./sim'
typed ': >empty; cairn ./sim <empty; true | cairn ./sim'
expect_count "$out" '^result $' 2
typed '(until grep -qs waiting said; do sleep 0.1; done; echo 2) | cairn ./sim 2>said'
expect_case 2 "$out" 1
stopped 3 'for n in 1 2; do LINES=$n cairn ./sim 3; done'
expect_text "$err" 'differs from this command in .LINES' "$what"

section "a run without a snapshot does not begin again without its variable"
typed 'SEED=1 cairn sh -c "exit \$SEED"; cairn resume'
expect_code 2 "$what"
expect_text "$err" 'would differ in .SEED' "$what"

section "cairn run --dir refuses a changed value, and resumes with what a new login adds or lacks"
line='cairn run --transparent -n 1 --dir cairn-sim -- ./sim'
stopped 1 "$line" SEED=1 OLD=1
typed "$line" SEED=2 OLD=1
expect_code 2 "$what"
expect_text "$err" 'differs from this command in .SEED' "$what"
typed "$line" SEED=1 NEW=1
expect_case 1 "$out" 1

section "a variable of MPI counts, and one with Cairn's prefix unless it is an option"
stopped 1 'cairn ./sim 1'
for name in OMPI_MCA_coll CAIRN_CASE APPTAINER_BIND; do
    typed "$name=basic cairn ./sim 1"
    expect_code 2 "$what: $name"
    expect_text "$err" "differs from this command in .$name" "$what"
done
typed 'CAIRN_KEEP=3 cairn ./sim 1'
expect_case 1 "$out" 1

section "cases that start at once, and resume in another order"
ln -s held "$work/hold-2" && ln -s held "$work/hold-3"
running 1 'seq 3 | xargs -P3 -I@ env SEED=@ cairn ./sim'
until_true 30 test -s "$work/starts-2" -a -s "$work/starts-3" || give_up "$what: not all begin"
typed 'SEED=2 cairn ./sim'
expect_text "$err" 'is in use' "$what: the same command again"
typed 'for d in cairn-*; do cairn stop $d; done'
finish
rm "$work"/hold-*
for seed in 3 1 2; do
    typed "SEED=$seed cairn ./sim" "PATH=$PATH:/of/this/login"
    expect_case "$seed" "$out" 1
done

section "what is refused discards nothing, and shows no value"
stopped 1 'SEED=1 LICENCE=hunter2 cairn ./sim' SITE_TICKET=a
typed 'SEED=1 LICENCE=hunter2 cairn ./sim' SITE_TICKET=b
expect_code 2 "$what: a variable of unknown origin"
expect_text "$err" 'in .SITE_TICKET\..*cairn resume cairn-sim' "$what"
typed 'SEED=1 cairn ./sim' SITE_TICKET=a
expect_code 2 "$what: a variable that was forgotten"
typed "SEED=1 LICENCE=hunter3 cairn --dir cairn-sim ./sim" SITE_TICKET=a
expect_code 2 "$what: --dir"
expect_text "$err" 'in .LICENCE\.' "$what"
! grep hunter "$err" "$work"/cairn-sim/invocation.* || fail "$what: a value is shown"
typed 'SEED=2 cairn --start-over ./sim; cairn --copies 7 ./sim 3; cairn ./missing'
expect_dirs 1
typed 'SEED=1 LICENCE=hunter2 cairn ./sim' SITE_TICKET=b 'CAIRN_IGNORE_VARIABLES=X,SITE_*'
expect_case 1 "$out" 1

section "a password, a locale and a login's variable count if the user changes them"
stopped 1 'DB_PASSWORD=hunter2 LC_ALL=C cairn ./sim 1'
for changed in 'DB_PASSWORD=hunter3 LC_ALL=C' 'DB_PASSWORD=hunter2 LC_ALL=POSIX'; do
    typed "$changed cairn ./sim 1"
    expect_code 2 "$what: $changed"
    expect_text "$err" 'in .(DB_PASSWORD|LC_ALL)\.' "$what: $changed"
    expect_no_text "$err" hunter "$what: $changed"
done
typed 'DB_PASSWORD=hunter2 LC_ALL=C FI_RATE=2 cairn ./sim 1'
expect_text "$err" 'differs from this command in .FI_RATE' "$what"
stopped 2 'cairn ./sim 2; DISPLAY=:7 cairn ./sim 2' LC_TIME=C SITE_SECRET=a
expect_text "$err" 'differs from this command in .DISPLAY' "$what"
typed 'cairn ./sim 2' LC_TIME=POSIX SITE_SECRET=b LANG=POSIX DISPLAY=:8
expect_case 2 "$out" 1

section "a batch system's variable counts if the user changes it outside a job"
stopped 1 'for n in 1 2; do SLURM_PROCID=$n cairn ./sim 1; done'
expect_text "$err" 'differs from this command in .SLURM_PROCID' "$what"
typed 'cairn ./sim 1' SLURM_CONF=/of/this/login
expect_case 1 "$out" 1

section "a run in a DIR that has the name of an option's value"
stopped 1 'cairn --dir cairn-node mpirun --map-by node -n 1 ./sim 1'
typed 'cairn resume cairn-node'
expect_case 1 "$out" 1

section "a repeated line keeps its options, and their hook moves with the directory"
mkdir -m 777 "$work/case" && cp -p "$work/sim" "$work/case" && ln -s ../starts-1 "$work/case/starts-1"
printf '#!/bin/sh\necho "$0" >>%s/calls\n' "$work" >"$work/case/hook" && chmod 755 "$work/case/hook"
ln -s held "$work/case/hold-1"
running 1 'cd case; cairn --hook ./hook --pause-clock ./sim 1'
typed 'cd case; cairn stop' && finish
typed 'rm case/hold-1; mv case moved; cd moved; cairn ./sim 1'
expect_case 1 "$out" 1
expect_text "$work/calls" /moved/ "$what"
expect_text "$work/moved/cairn-sim/invocation.json" '"pause-clock"' "$what"

section "a note and a plot beside a Python script"
printf '%s\n' 'import json, os' 'os.system("./sim " + open("case.txt").read())' >"$work/fit.py"
echo 1 >"$work/case.txt"
stopped 1 'cairn python3 fit.py'
typed 'echo a >notes.txt; echo b >plot.png; echo c >plot.py; cairn python3 fit.py'
expect_case 1 "$out" 1

section "time reports the usage of the command"
typed 'TIMEFORMAT=%3U; time cairn python3 -c "while __import__(\"os\").times().user < 0.5: sum(range(9999))"'
awk 'END { exit !($1 >= 0.5) }' "$err" || fail "$what"

section "a list of variables that is damaged, or is another run's"
stopped 1 'SEED=1 cairn ./sim'
truncate -s 50 "$work/cairn-sim/invocation.variables"
typed 'SEED=1 cairn ./sim'
expect_code 2 "$what"
cat "$top/tests/released/invocation.variables" >"$work/cairn-sim/invocation.variables"
typed 'SEED=1 cairn ./sim'
expect_case 1 "$out" 1

section "a case that was killed before its first snapshot is still undone"
running 1 'cairn --interval off ./sim 1'
kill_job
rm "$work/hold-1"
typed 'cairn ./sim 2; cairn ./sim 1 >res1'
expect_case 1 "$work/res1" 1

section "a stage overwrites a file that the stopped one has written"
echo 'if [ $1 = 1 ]; then echo a >data; else echo b >>data; ./sim 2; echo c >>data; fi' >"$work/stage"
stages='cairn sh stage 1; cairn sh stage 2'
stopped 2 "$stages"
typed 'cairn sh stage 1'
expect_code 73 "$what"
expect_text "$err" 'data belongs to the stopped run in cairn-stage[.]' "$what"
typed 'cairn mpirun -n 1 sh stage 1'
expect_code 73 "$what, under mpirun"
[ "$(xargs <"$work/data")" = "a b" ] || fail "$what: the file is not protected"
typed 'cairn --force sh stage 1; cairn sh stage 2'
expect_code 2 "$what"
expect_text "$err" 'the output file data has changed' "$what"
typed "$stages" SLURM_JOB_ID=4711 SLURM_RESTART_COUNT=1
[ "$(xargs <"$work/data")" = "a b c" ] || fail "$what: the requeued job has left $(xargs <"$work/data")"
has_committed "$work/cairn-stage" || fail "$what: the stopped run is discarded"

section "another spelling of the program and of a file"
: >"$work/in"
for line in 'cairn sh sim 1 --in=in' 'cairn mpirun -n 1 sh sim 1 --in=in' 'cairn --dir cairn-sim sh sim 1 --in=in'; do
    stopped 1 "$line"
    typed "${line% sh *} \$(command -v sh) ../${work##*/}/sim 1 --in=$work/in"
    expect_case 1 "$out" 1
    rm "$work/starts-1"
done
stopped 1 'cairn sh sim 1'
stopped 2 'cairn sh sim 2 in' # its DIR has a hash of these words
typed 'cairn sh ./sim 2 ./in'
expect_case 2 "$out" 1
typed 'mkdir other; ln -s ../sim other/sim; cairn sh other/sim 1'
expect_case 1 "$out" 2

section "another name for the launcher, or for its option"
stopped 1 'cairn mpirun -n 1 sh sim 1'
typed 'cairn mpiexec -np 1 sh sim 1'
expect_case 1 "$out" 1

section "another way to start a script"
ln -s "$(command -v sh)" "$work/dash"
for line in 'cairn ./sim 1' 'cairn ./dash sim 1'; do
    stopped 1 'cairn sh sim 1'
    typed "$line"
    expect_code 2 "$what: $line"
    expect_text "$err" "how it starts the program .it begins with 'sh'.*cairn resume cairn-sim" "$what: $line"
    typed "echo r | script -qec '$line' /dev/null"
    expect_code 0 "$what: $line"
    [ "$(wc -l <"$work/starts-1")" = 1 ] || fail "$what: $line has started again"
    rm "$work/starts-1"
done

section "an environment that is activated in between"
activate='export CONDA_PREFIX=/opt/plot CC=gcc'
stopped 1 'cairn ./sim 1'
typed "$activate; cairn ./sim 1"
expect_code 2 "$what"
expect_text "$err" 'activated environment ..CONDA_PREFIX.*another --dir.*cairn resume cairn-sim' "$what"
for answer in q n; do
    typed "$activate; echo $answer | script -qec 'cairn ./sim 1' /dev/null"
    expect_text "$out" 'Resume it, start a new run beside it, or quit' "$what"
    expect_code "$([ $answer = q ] && echo 2 || echo 0)" "$what, and $answer"
done
expect_count "$work/starts-1" . 2
expect_text "$out" 'appends to starts-1, which the stopped run in cairn-sim has written' "$what, and n"
typed "$activate; echo r | script -qec 'cairn ./sim 1' /dev/null"
expect_text "$out" 'result 1' "$what, and r"
expect_text "$out" 'starts-1 has grown; what another run has written to it stays' "$what, and r"
expect_count "$work/starts-1" . 2

section "a run that is ended for a conflict takes its appends back"
echo 'echo "row $1" >>table; echo "$1" >last; ./sim "$1"' >"$work/job"
stopped 1 'cairn sh job 1'
typed 'cairn sh job 2'
expect_code 73 "$what"
expect_count "$work/table" . 1
typed 'cairn --dir own sh job 2'
expect_code 0 "$what: --dir"
expect_text "$err" 'appends to table, which the stopped run in cairn-job' "$what: --dir"

section "a kept snapshot outlasts the next run"
stopped 1 'cairn ./sim 1'
typed 'cairn keep && cairn ./sim 1 && cairn ./sim 2'
expect_text "$err" 'cairn-sim has a kept snapshot; this is a new run in cairn-sim-' "$what"
typed 'cairn --dir cairn-sim ./sim 2'
expect_code 2 "$what: --dir"
expect_text "$err" 'has a kept snapshot.*--start-over' "$what: --dir"
typed 'cairn resume --from 1 cairn-sim'
expect_code 0 "$what: going back"
expect_count "$work/starts-1" . 1

section "a resume is advised only if it can help"
typed 'cairn mpirun --no-such-option -n 1 ./sim 1'
expect_dirs 0
typed 'cairn false; cairn status cairn-false'
expect_no_text "$out" 'cairn resume' "$what: a failure without a snapshot"
stopped 1 'cairn mpirun --timeout 5 -n 1 ./sim 1'
typed 'cairn status cairn-sim'
expect_text "$out" 'cairn resume' "$what: a stop"
typed 'ln -s held hold-1; cairn resume cairn-sim; cairn status cairn-sim; cairn verify cairn-sim'
expect_text "$out" 'a resume cannot help: .* time limit' "$what"
expect_no_text "$out" 'to resume' "$what: the launcher's timeout"
expect_no_text "$err" 'to resume' "$what: the launcher's timeout"

section "a requeued script whose first stage had finished"
printf '%s\n' 'export SCRATCH=$TMPDIR/x' 'cairn ./sim <in1 >res1' 'cairn ./sim <in2 >res2' exit >"$room/job4711"
echo 1 >"$work/in1" && echo 2 >"$work/in2" && mkdir -m 777 "$room/tmp2"
job=("exec bash $room/job4711" SLURM_JOB_ID=4711 "SLURM_SUBMIT_DIR=$work")
stopped 2 "${job[@]}" SITE_RACK=1
expect_no_text "$err" 'local to this node' "$what"
typed 'cairn stop --withdraw'
typed 'cairn --dir cairn-sim ./sim <in1' "${job[@]:1}" SITE_RACK=1 "SCRATCH=$TMPDIR/x" SLURM_RESTART_COUNT=1
expect_text "$err" 'different standard input' "$what, with --dir"
typed "${job[@]}" SITE_RACK=2 SLURM_RESTART_COUNT=1 "TMPDIR=$room/tmp2"
expect_case 1 "$work/res1" 2
expect_case 2 "$work/res2" 1
expect_text "$err" 'continues, although .* in .SITE_RACK$' "$what"
typed 'cd $TMPDIR && cairn true' "${job[@]:1}"
expect_text "$err" 'warning: .*local to this node.*--dir' "a DIR that ends with the job"
expect_none_left "the end"
report
