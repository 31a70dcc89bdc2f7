#!/usr/bin/env bash
# timeout: 240
# Between snapshots a run makes at most 10 calls a second on DIR, in every mode and while its steps
# print, and still acts on requests. A stopped rank is named without hiding the ranks below it in
# the tree.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
base=$(realpath "$room")
export OMPI_MCA_rmaps_base_oversubscribe=1 PRTE_MCA_rmaps_default_mapping_policy=:oversubscribe
declare -A pids

# begin_traced NAME OPTION...: the runs are watched side by side, since each has to come of age.
begin_traced() {
    "$top/tests/operations" record "$room/$1.trace" "$cairn" run --named-state --quiet --dir "$base/$1" --interval off \
        --restarts 0 --grace "$patience" "${@:2}" >"$room/$1.log" 2>&1 <"${input:-/dev/null}" &
    pids[$1]=$!
    started+=("$!")
}

computes() {
    grep -q '"computing"' "$base/$1/log/events.jsonl"
}

# has_printed STEP LINES
has_printed() {
    (($(grep -cx "step $1" "$room/script.log") >= $2))
}

# Over the last two periods of its lease. A slow machine can only lower the rate. The syncs of
# printed output are left out: they are needed, and it takes 100 s until they are rare.
is_quiet() {
    "$top/tests/operations" count "$room/$1.trace" "$base/$1" 2 >"$room/counts" &&
        awk '$2 == "seconds" { seconds = $1; next }
            $2 !~ /sync/ || $3 !~ /\/(batch|stdout)$/ { calls += $1 }
            END { printf "%.1f\n", calls / seconds; exit calls > 10 * seconds }' "$room/counts" >"$room/rate"
}

await_quiet() {
    local end=$((SECONDS + 40 * slowness))
    until is_quiet "$1"; do
        ((SECONDS < end)) || show=$room/counts give_up "$1: more than 10 calls a second"
        nap 0.5
    done
    echo "- $1: $(cat "$room/rate") calls a second"
}

# end_run NAME STATUS
end_run() {
    pid=${pids[$1]} show=$room/$1.log
    finish
    expect_code "$2" "$1"
}

check_operations() {
    local name step typed far
    # Neither its standard input nor that of its last step ever ends.
    mkfifo "$room/typed"
    exec {typed}<>"$room/typed"
    cat >"$room/job.sh" <<EOF
for step in 1 2 3; do mpirun -n 1 sh -c "while echo step \$step; do sleep 0.5; done" & done
mpirun -n 2 sh -c 'if read -r line; then echo "got \$line"; fi'
kill %1 %2 %3
wait
EOF
    LINGER=100 LINGER_TIMES=1000 LD_PRELOAD=$tools/preload_linger.so \
        begin_traced named -n 12 --spares 2 -- "$jobs/heat" --size 24 --steps 100000 --work 100
    begin_traced transparent --transparent -n 2 -- sleep 1000
    input=$room/typed begin_traced script --script -- bash "$room/job.sh"
    for name in named transparent script/steps/00000{1,2,3,4}; do
        until_true 60 computes "$name" || show=$room/${name%%/*}.log give_up "$name does not run"
    done
    for name in named transparent script; do
        await_quiet "$name"
    done
    for step in 1 2 3; do
        until_true 30 has_printed "$step" 4 || show=$room/script.log give_up "step $step does not print"
    done

    # The steps and the stand-ins look at nothing unasked, so only rings bring these about.
    echo hello >&"$typed"
    end_run script 0
    expect_text "$room/script.log" '^got hello' "a quiet step reads and prints"
    for name in named transparent; do
        timeout "$patience" "$cairn" snapshot "$base/$name" >"$room/out" 2>&1 ||
            show=$room/out fail "$name: no snapshot"
    done
    # As from a released version, which does not ring.
    : >"$base/named/stop"
    end_run named 85
    # As from a login node, whose ring nobody hears.
    far=(unshare --map-current-user --net)
    "${far[@]}" true 2>/dev/null || far=()
    timeout "$patience" "${far[@]}" "$cairn" stop "$base/transparent" >"$room/out" 2>&1 || show=$room/out fail "no stop"
    end_run transparent 85
}

if strace --follow-forks --seccomp-bpf --quiet=all --output=/dev/null --trace=%file true 2>/dev/null; then
    check_operations
else
    left_out "operations on DIR: strace is missing, or may not trace"
fi

# With 8 ranks, ranks 1, 3 and 5 have a child each. The job needs all ranks for every step.
for stopped in 3 0; do
    what="rank $stopped is stopped"
    echo "- $what"
    rm -rf "$dir"
    LINGER_TIMES=200 begin_lasting 100 "$cairn" run --quiet --dir "$dir" --interval off -n 8 --restarts 0 \
        --hang-timeout "$slowness" -- "$jobs/heat" --size 24 --steps 100000 --work 100
    until_true 30 ranks_show "$dir" 8 'phase running .* step [1-9]' || give_up "$what: it does not run"
    kill -STOP "$(rank_pid "$dir" "$stopped")"
    until_true 20 test -s "$dir/status/summary-00000$((stopped + 1))" || fail "$what: its child does not publish"
    finish
    expect_code 69 "$what"
    named="rank $stopped \([^ ]*\)"
    expect_text "$err" "s: $named.* stalled at step [0-9]+; no response from $named;" "$what"
done

report
