#!/usr/bin/env bash
# shellcheck disable=SC2016 # the mocks expand their variables
# The sbatch for PATH and users' wrappers, before a mock of Slurm's. cluster.workflows and the topic
# stand_in of cluster.slurm have the real one.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/run/queue.bash
. "$top/tests/mpi/run/queue.bash"
cd "$room" || exit
export XDG_STATE_HOME=$room/state JOB=7 calls=$room/calls cairn
stand_in=$("$cairn" sbatch --print-path) || give_up "there is no directory for PATH"

# write_sbatch DIRECTORY LINE...: it counts its calls, so that a loop ends.
write_sbatch() {
    mkdir -p "$1"
    printf '%s\n' '#!/bin/bash' "echo >>$calls.all; [ \$(wc -l <$calls.all) -lt 9 ] || exit 9" "${@:2}" >"$1/sbatch"
    chmod 755 "$1/sbatch"
}

# submit WHAT DIRECTORIES COMMAND...
submit() {
    what=$1
    echo "- $what"
    rm -rf "$calls" "$calls.all" "$queue/7" .cairn
    run env "PATH=$2:$room/filter:$PATH" "${@:3}"
}

# expect_one_job PATTERN: of the arguments that Slurm has accepted.
expect_one_job() {
    expect_code 0 "$what"
    [ "$(cat "$out")" = "Submitted batch job 7" ] || fail "$what: it has printed $(cat "$out")"
    [ "$(wc -l <"$calls")" = 1 ] || fail "$what: not one job"
    show=$calls expect_text "$calls" "$1" "$what"
    expect_text "$queue/7" '^#cairn script=echo ran$' "$what"
}

write_sbatch filter '[ -z "$STRICT" ] || [[ $* == *--no-requeue* ]] || { echo "sbatch: error: policy" >&2; exit 1; }' \
    '[[ $* != *--test-only* ]] || exit 0' '[ "$1" != --help ] || exec echo "Usage: sbatch"' 'echo "$*" >>"$calls"' \
    '[ -z "$TIMES_OUT" ] || exit 5' "exec $room/slurm/sbatch"
printf '%s\n' '#!/bin/sh' '#SBATCH --no-requeue --signal B:USR2@30' 'echo ran' 'true || ssh secret' >job.sh

submit "it keeps one id, and prints only what sbatch prints" "$stand_in:$stand_in" sbatch --no-requeue job.sh
expect_one_job ' --requeue$'
[ ! -s "$err" ] || fail "$what: it has printed more"
run env SLURM_JOB_ID=7 bash "$queue/7"
expect_text .cairn/7/log/slurm.log 'warning: --signal is not sent' "$what"
expect_text .cairn/7/log/slurm.log 'warning: line 4 .*secret' "$what"
run "$cairn" report --output report.txt .cairn/7
show=report.txt expect_text report.txt 'warning: line ' "its report"
show=report.txt expect_no_text report.txt 'ssh secret' "its report"
submit "its help is that of sbatch" "$stand_in" sbatch -h
expect_text "$out" '^Usage: sbatch$' "$what"
submit "cairn sbatch still obeys --no-requeue" "$stand_in" "$cairn" sbatch --no-requeue job.sh
expect_one_job ' --no-requeue$'
submit "there is no other sbatch" "$stand_in" env "PATH=$stand_in" sbatch job.sh
expect_code 1 "$what"
expect_text "$err" "Slurm's sbatch was not found" "$what"

write_sbatch own 'exec "$cairn" sbatch --cairn-interval=7m --hold "$@"'
write_sbatch other '"$cairn" sbatch "$@"'
submit "two wrappers of the user" "own:$stand_in:$room/other" sbatch --comment "it's  so" job.sh
expect_one_job "^--open-mode=append --signal=[^ ]* --comment it's  so --hold$"
write_sbatch site 'PATH=${PATH/:site:/:} exec sbatch --account=site "$@"'
submit "a site's wrapper that calls sbatch by its name" "$stand_in:site" sbatch job.sh
expect_one_job '^--account=site .* --requeue$'
write_sbatch own 'exec env -i PATH="$PATH" cairn="$cairn" "$cairn" sbatch "$@"'
submit "a wrapper that clears the environment" own sbatch job.sh
expect_code 1 "$what"
expect_text "$err" 'remove its own directory from PATH' "$what"

STRICT=yes submit "a site that rejects --requeue" "$stand_in" sbatch job.sh
expect_one_job ' --no-requeue$'
expect_text "$err" 'this site rejects --requeue.*workflow tool' "$what"
STRICT=yes submit "the same for cairn sbatch" "$stand_in" "$cairn" sbatch --wrap 'echo ran'
expect_one_job ' --no-requeue$'
STRICT=yes submit "the user's own --requeue stays" "$stand_in" "$cairn" sbatch --requeue job.sh
expect_code 1 "$what"
TIMES_OUT=yes submit "no other failure is repeated" "$stand_in" sbatch job.sh
expect_code 5 "$what"
[ "$(wc -l <"$calls")" = 1 ] || fail "$what: it was submitted again"

submit "cairn list knows an array" "$stand_in" sbatch --array=1-2 job.sh
run "$cairn" list 7
expect_code 1 "$what"
expect_text "$err" 'this is an array: name one task' "$what"
report
