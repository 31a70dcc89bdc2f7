#!/usr/bin/env bash
# timeout: 240
# Standard output is that of the execution that survived, or Cairn says where that is.
plain_environment=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
err=$room/err show=$room/err

# start COMMAND: a line of the user's shell, which may redirect `cairn`.
start() {
    : >"$err"
    "${as_user[@]}" "cairn=$cairn" bash -c "exec \"\$cairn\" $1" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# write_program NAME: a script in which `gate NAME` waits for $room/state/NAME, which no rollback
# removes.
write_program() {
    {
        echo '#!/bin/bash'
        echo "gate() { until [ -e $room/state/\$1 ]; do sleep 0.02; done; }"
        cat
    } >"$work/$1"
    chmod 755 "$work/$1"
}

# expect_file NAME WHAT LINE...
expect_file() {
    diff <(printf '%s\n' "${@:3}") "$work/$1" >"$room/difference" || show=$room/difference fail "$2: $1 differs"
}

# Kills the first stage of the pipeline below the run.
kill_stage() {
    local id
    for id in $(below "$pid"); do
        [ "$(cat "/proc/$id/comm" 2>/dev/null)" != records ] || must_kill "$id"
    done
}

echo "- a pipe gets nothing that follows the death of a pipeline's stage"
for mode in '-n 2 -- ./count' '--script -- ./count' '--script -- mpirun -n 1 ./count'; do
    fresh
    write_program records <<EOF
seq 40
echo >>$room/stage.fifo
read -r <>$room/state/fifo
seq 60
EOF
    write_program count <<'EOF'
[ "${OMPI_COMM_WORLD_RANK:-0}" = 1 ] || ./records | wc -l
EOF
    rm -f "$room/stage.fifo"
    mkfifo -m 666 "$room/stage.fifo" "$room/state/fifo"
    exec {stage}<>"$room/stage.fifo" {go}<>"$room/state/fifo"
    start "run --transparent --dir $dir --interval off $mode > >(cat >result; touch done)"
    read -rt "$patience" -u "$stage" || give_up "$mode: the stage does not start"
    kill_stage
    read -rt "$patience" -u "$stage" || give_up "$mode: the stage does not start again"
    echo >&"$go"
    finish
    exec {stage}>&- {go}>&-
    expect_code 0 "$mode"
    until_true "$limit" test -e "$work/done"
    expect_file result "$mode" 100
    expect_no_text "$err" warning "$mode"
done

echo "- a file is whole after >, after > OTHER, after a resume on a terminal, and beside a pipe"
fresh
write_program lines <<'EOF'
for n in 1 2 3 4 5; do echo "line $n"; gate "$n"; done
EOF
command="run --transparent -n 1 --dir $dir --interval off -- ./lines"
start "$command >first"
await_text "$work/first" 'line 1'
stop_by USR2
touch "$room/state/1"
start "$command >first"
await_text "$work/first" 'line 2'
stop_by USR2
expect_file first "the same command" 'line '{1,2}
touch "$room/state/2"
start "resume $dir >second"
await_text "$work/second" 'line 3'
stop_by USR2
expect_text "$err" 'first, where standard output went before, is not continued' "another file"
touch "$room/state/3"
: >"$room/terminal"
"${as_user[@]}" script -qec "$cairn resume $dir" /dev/null >"$room/terminal" </dev/null &
pid=$!
started+=("$pid")
await_text "$work/second" 'line 4'
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null || fail "the run on a terminal does not stop"
finish
show=$room/terminal expect_text "$room/terminal" 'standard output continues in second' "a terminal"
show=$room/terminal expect_no_text "$room/terminal" 'line 4' "a terminal"
touch "$room/state/"{4,5}
# The file has a reader meanwhile, as with `tail -f`.
"${as_user[@]}" "$cairn" resume "$dir" 2>"$err" </dev/null | cat >"$work/rest" 3<"$work/second"
expect_file rest "a pipe" 'line 5'
expect_file second "the remembered file" 'line '{1..5}
expect_file first "the file that was left" 'line '{1,2}

stop_after_one() {
    fresh
    write_program lines <<<'echo zero; echo one; gate go; echo two'
    start "--dir $dir ./lines >log"
    await_text "$work/log" one
    stop_by USR2
    touch "$room/state/go"
}

echo "- a file is left to a reader of the pipe that writes it, and continued beside one that appends"
stop_after_one
start "resume $dir | tee -a log >/dev/null"
finish
expect_file log "tee -a" zero one two
for holder in '>>0' '<>88'; do
    stop_after_one
    "${as_user[@]}" bash -c "exec 3${holder:0:2}log; \"\$0\" resume $dir 3>&- | cat 3>&-; exit \${PIPESTATUS[0]}" \
        "$cairn" >/dev/null 2>"$err" </dev/null
    code=$?
    expect_code "${holder:2}" "a file that is open with ${holder:0:2}"
    [ "$code" -ne 0 ] || expect_file log "a file that another process appends to" zero one two
done

echo "- it is continued after another process's line, unless an unknown reader may have written that"
for reader in 'cat:0' "awk 1:88"; do
    stop_after_one
    rm "$room/state/go"
    start "resume $dir > >(${reader%:*} >rest)"
    await_text "$err" 'The pipe gets only new lines'
    await "the launch" has_lines "$dir/log/events.jsonl" '"launch"' 2
    echo other >>"$work/log"
    touch "$room/state/go"
    finish
    expect_code "${reader#*:}" "$reader"
    [ "$code" -ne 0 ] || expect_file log "another process's line" zero one other two
done

echo "- an edited file is not continued unasked"
stop_after_one
sed -i 1d "$work/log" && give "$work/log"
start "--dir $dir ./lines >>log"
finish
expect_code 66 "an edited file"
expect_file log "an edited file" one
start "--dir $dir ./lines >log"
finish
expect_code 0 "an edited file that is written anew"
expect_file log "an edited file that is written anew" zero one two

# The result says whether $room/state/tries/1 exists, which the test makes.
changing='echo start; echo "result $(ls '$room'/state/tries/1 2>/dev/null | wc -l)"; echo aside >&2; gate go; echo end'

# repeat_differently FILE WHAT [STATUS]: the second execution prints another result.
repeat_differently() {
    await_text "$1" 'result 0'
    touch "$room/state/tries/1"
    for id in $(below "$pid"); do
        [ "$(cat "/proc/$id/comm" 2>/dev/null)" != changing ] || kill -KILL "$id" 2>/dev/null
    done
    touch "$room/state/go"
    finish
    expect_code "${3:-0}" "$2"
}

prepare_changing() {
    fresh
    mkdir "$room/state/tries"
    write_program changing <<<"$changing"
}

echo "- a result that changes is corrected in a file that has standard error too"
prepare_changing
start "run --transparent -n 1 --dir $dir --interval off -- ./changing >log 2>&1"
await_text "$work/log" aside
repeat_differently "$work/log" "2>&1"
grep -v '^cairn: \|^aside$' "$work/log" >"$work/stdout"
expect_file stdout "2>&1" start 'result 1' end
[ "$(grep -c '^aside$\|; restart 1 of' "$work/log")" -eq 3 ] || show=$work/log fail "2>&1: standard error is lost"
show=$work/log expect_no_text "$work/log" warning "2>&1"

echo "- and in the file of a step; with a pipe the run is inexact, and names the exact output"
prepare_changing
write_program job <<<'{ echo header; mpirun -n 1 ./changing 2>/dev/null; echo footer; } >result'
start "run --script --dir $dir --interval off -- ./job >/dev/null"
repeat_differently "$work/result" "a step's file"
expect_file result "a step's file" header start 'result 1' end footer
expect_no_text "$err" warning "a step's file"

prepare_changing
write_program job <<<'mpirun -n 1 ./changing 2>/dev/null | cat >result'
start "run --script --dir $dir --interval off -- ./job >/dev/null"
repeat_differently "$work/result" "a step's pipe" 88
expect_file result "a step's pipe" start 'result 0' end
expect_count "$err" warning 1
cp "$(sed -n 's/.*warning: .*came out differently.*the exact output is in //p' "$err")" "$work/exact"
expect_file exact "a step's pipe" start 'result 1' end

echo "- a step's file that the script has added to is left alone"
prepare_changing
write_program job <<'EOF'
mpirun -n 1 ./changing 2>/dev/null >>result &
until grep -qs 'result 0' result; do sleep 0.02; done
echo mine | tee -a result >added
wait
EOF
start "run --script --dir $dir --interval off -- ./job >/dev/null"
await "the script's line" test -s "$work/added"
repeat_differently "$work/result" "a shared file" 88
expect_file result "a shared file" start 'result 0' mine end
expect_text "$err" "NOT EXACT: standard output of step 1 .* is in $dir/steps/000001/exact-stdout$" "a shared file"

echo "- a program that names its state cannot print again what > has emptied"
fresh
heat=$(reachable "$jobs/heat")
write_program wrapper <<<"echo setup; exec $heat --steps 1000000000 --size 16"
for redirection in '>' '>>' '>'; do
    start "run --named-state -n 1 --dir $dir --interval 0.1 -- ./wrapper $redirection result"
    await_snapshot
    stop_by USR2
    cat "$err" >>"$room/all"
done
[ "$(grep -c 'warning: result was emptied' "$room/all")" -eq 1 ] || fail "named state: not just one warning"
expect_text "$(sed -n 's/.*the end of that is in \(.*\)\. To keep.*/\1/p' "$err")" '^setup' "named state"

echo "- a stop keeps its last snapshot if the reader is gone, and a resume tells a pipe of the rest"
fresh
write_program talk <<<'until [ -e done ]; do echo line; sleep 0.01; done; echo end'
mkfifo -m 666 "$room/pipe"
talk="run --transparent -n 1 --dir $dir --interval off -- ./talk"
start "$talk >$room/pipe"
exec {reader}<"$room/pipe"
read -r -u "$reader"
kill -STOP "$pid" # so that both happen at once, as with Ctrl-C
exec {reader}<&-
await "more output" has_lines "$dir"/transparent/*/output/rank-000000 line 50
kill -TERM "$pid" && kill -CONT "$pid"
finish
expect_code 85 "a stop without a reader"
expect_text "$err" 'stopped at snapshot 1' "a stop without a reader"
start "resume $dir > >(cat >/dev/null)"
await_text "$err" 'restarted from'
stop_by USR2
expect_text "$err" 'The pipe gets only new lines.*/output$' "a resume into a pipe"

# empty_meanwhile FIRST SECOND STATUS: a run with these words meets the shell's line SECOND.
empty_meanwhile() {
    echo "- cairn $1 meets $2"
    fresh
    write_program twice <<<'echo first; gate go; echo second'
    start "--dir $dir $1"
    await_text "$work/result" first
    await "the copy" grep -qrs first "$dir/transparent" --include=rank-000000
    "${as_user[@]}" "cairn=$cairn" "dir=$dir" setsid --wait bash -c "$2" 2>/dev/null </dev/null
    touch "$room/state/go"
    finish
    expect_code "$3" "$1"
}

# shellcheck disable=SC2016 # for the user's shell
{
    again='env -u dir $cairn --dir $dir'
    for form in './twice >result' './twice >result 2>&1' './twice >result 2>errors' \
        'mpirun -n 1 ./twice >result 2>&1'; do
        empty_meanwhile "$form" "$again $form" 0
        grep -av '^cairn: ' "$work/result" >"$work/stdout"
        expect_file stdout "$form" first second
    done
    empty_meanwhile './twice >>result' '$cairn --dir $dir ./twice >result' 88 # $dir is another variable
    expect_text "$err" 'NOT EXACT: .*/result was emptied by the shell of a second start' "a file of >>"
    empty_meanwhile './twice >result' "{ echo a longer line; $again ./twice; } >result" 88
    empty_meanwhile './twice >result' ': >result' 0
    cmp <(printf '\0\0\0\0\0\0second\n') "$work/result" || fail "a file that the user has emptied is changed"
}

echo "- a log that was emptied between two starts gets all lines, although a message precedes them"
fresh
write_program twice <<<'echo first; gate go; echo second'
start "--dir $dir ./twice >>result 2>&1"
await_text "$work/result" first
stop_by USR2
: >"$work/result"
touch "$room/state/go"
start "--dir $dir ./twice >>result 2>&1"
finish
show=$work/result expect_code 0 "an emptied log"
grep -v '^cairn: ' "$work/result" >"$work/stdout"
expect_file stdout "an emptied log" first second

echo "- equal lines do not hide that the file was emptied, and the large copy stays"
fresh
write_program same <<<'echo same; gate go; yes same | head -n 300000'
start "--dir $dir ./same >>result"
await_text "$work/result" same
: >"$work/result"
touch "$room/state/go"
finish
expect_code 0 "equal lines"
expect_text "$err" 'warning: something else has emptied .* the exact output is in' "equal lines"
[ "$(cat "$dir"/transparent/*/output/rank-* | wc -l)" -eq 300001 ] || fail "equal lines: the copy is not whole"

expect_none_left "the end"
report
