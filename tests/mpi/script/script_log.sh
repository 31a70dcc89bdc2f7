#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/command/supervisor src/transparent/companion/streams
# A log that is appended to has each line once, although supervisors are killed at random moments
# and another process appends its own lines. SEED=n repeats the choices, and KILLS=n makes more.
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"
program=$(reachable "$tools/plain_streams")
log=$room/log
kills=${KILLS:-4}
lines=$((kills * 30)) # of each rank in each step
RANDOM=${SEED:=$$}
echo "SEED=$SEED"

write_job <<EOF
set -x
for round in 1 2; do
    mpirun -n 2 $program drip=$lines
    seq 20 >&2
done
EOF

# begin_logged ERRORS OPTION... -- PROGRAM ARG...
begin_logged() {
    out=$log err=$1 show=$1
    compose --unless-done 0 --interval 0.3 "${@:2}"
    "${as_user[@]}" "${cairn_line[@]}" >>"$log" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# The ranks' lines may come in any order, but each rank's own are numbered.
normal_form() {
    sed -E '/^slurmstepd/d; s/ took +[0-9]+ ns$//' |
        awk '/^rank 1 / { later = later $0 "\n"; next } !/^rank / { printf "%s", later; later = "" } 1
             END { printf "%s", later }'
}

# They are not taken from plain mpirun, which mixes the ranks' lines.
undisturbed_lines() {
    seq -f 'rank 0 line %g' "$lines"
    seq -f 'rank 1 line %g' "$lines"
}

# disturb WHAT TOTAL ERRORS OPTION...: spreads the kills over TOTAL lines, and compares with
# $room/expected.
disturb() {
    fresh
    : >"$log" && give "$log"
    for ((i = 0; i < kills; i++)); do
        begin_logged "${@:3}"
        until_true "$limit" holds_or_ended has_lines "$log" . $((i * $2 / kills + RANDOM % ($2 / kills)))
        kill_job
        echo "slurmstepd: error: *** JOB $i CANCELLED ***" >>"$log"
    done
    begin_logged "${@:3}"
    finish
    expect_code 0 "$1"
    diff <(normal_form <"$room/expected") <(normal_form <"$log") >"$room/difference" ||
        show=$room/difference fail "$1: the log differs from that of an undisturbed run"
}

echo "- a job script"
for _ in 1 2; do
    printf '+ %s\n' 'for round in 1 2' "mpirun -n 2 $program drip=$lines"
    undisturbed_lines
    echo '+ seq 20' && seq 20
done >"$room/expected"
disturb "a job script" $((4 * lines)) "$log" --script -- "$job"

echo "- a program"
undisturbed_lines >"$room/expected"
disturb "a program" $((2 * lines)) "$room/errors" -n 2 -- "$program" drip="$lines"

expect_none_left "the end"
report
