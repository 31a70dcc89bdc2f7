# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# A job script of four steps, of which the second and third run at once, and its expected result.
# Step N works in the directory of the Nth letter, and passes phase P when $gates/LETTER/P exists.
# Steps and script append to their files, so whatever runs twice shows there.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

gates=$room/gates
program=$(reachable "$tools/plain_steps")
write_job <<EOF
step() {
    mkdir -p \$1 && (cd \$1 && mpirun -n 2 $program $gates/\$1 3 \$2)
    echo "\$1: status \$?" | tee -a \$1/status
}
step a
cat a/sum.0 >>sums
step b >b.out &
until grep -qs phase b.out; do sleep 0.05; done
step c 1@3:finalize=85 >c.out 2>&1
wait
cat b.out c.out b/sum.1 >>sums
step d
EOF

# open_gates [LETTER [PHASE]]: by default, all.
# shellcheck disable=SC2120 # the tests give them
open_gates() {
    local letter phase
    for letter in ${1:-a b c d}; do
        for phase in ${2:-1 2 3}; do
            : >"$gates/$letter/$phase"
        done
    done
}

# afresh WHAT: all gates are closed, and nothing has run.
afresh() {
    what=$1
    fresh
    rm -rf "$gates" "$room"/all.* && mkdir -p "$gates"/{a,b,c,d}
    : >"$room/all.out" && : >"$room/all.err"
}

# await_phase LETTER PHASE: that step waits at this gate.
await_phase() {
    await "phase $2 of step $1" grep -qs "^$2 19 " "$work/$1/log.0"
}

# start OPTION...: starts or resumes the script. Its output is appended, as in a batch job.
start() {
    out=$room/all.out err=$room/all.err
    compose --grace "$patience" "$@" -- "$job"
    "${as_user[@]}" "${cairn_line[@]}" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    show=$err
}

# Plain mpirun words its line about a failed rank differently, and may cut the other rank short.
describe_result() {
    (cd "$work" && cat "$room/all.out" && grep -Eo 'phase.*|[a-d]: status.*|^[0-9a-f]{16}$' sums &&
        cksum [abd]/* c/status c/sum.*)
}

# The run ends with the files and the output of the script without Cairn.
expect_result() {
    open_gates && finish
    expect_code 0 "$what"
    describe_result | diff "$room/expected" - || fail "$what: the result differs"
    [ "$(count_steps)" = 4 ] || fail "$what: $(count_steps) steps instead of 4"
    expect_none_left "$what"
}

afresh "without Cairn"
open_gates
"${as_user[@]}" "$job" >"$room/all.out" 2>"$room/all.err" </dev/null
describe_result >"$room/expected"
expect_text "$room/expected" '^c: status 85' "$what"
