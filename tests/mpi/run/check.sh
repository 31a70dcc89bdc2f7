#!/usr/bin/env bash
# timeout: 300
# `cairn check` on one host: each line for a real or a mocked cause, the advice, the JSON, and what
# `cairn run` makes of the same probes.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/run/check.bash
. "$(dirname "$0")/check.bash"
dir=$room/dir
mkdir "$dir"
small=(--mode named --memory 2M)
prefix=() # precedes `cairn check`, once

# check WHAT ARGUMENT...
check() {
    what=$1
    echo "- $what"
    run "${prefix[@]}" "$cairn" check --timeout "$patience" "${@:2}"
    prefix=()
    read_report "$out"
    expect_no_scratch "$dir" "$TMPDIR"
}

with_fault() {
    prefix=(env "LD_PRELOAD=$tools/preload_faulty_dir.so" "FAULTY_DIR=$dir" "FAULT=$1")
}

# limited OPTIONS: of ulimit. A limit of the file size also keeps the test of the speed short.
limited() {
    prefix=(bash -c "ulimit $1 && exec \"\$@\"" bash)
}

begin_lasting 100 "$cairn" run -n 1 --dir "$dir" --interval 0.5 -- "$jobs/heat" --size 16 --steps 2000 --work 100
until_true 30 has_committed "$dir" || give_up "the job takes no snapshot"
mv "$err" "$room/job.err" && mv "$out" "$room/job.out" # only now has the job opened them for certain
prefix=(env "CAIRN_DIR=$dir")
check "all is ok, in a DIR that holds a run" --memory 2M
for topic in launcher mpi memory processors software ports visibility lock space speed; do
    expect_line ok $topic
done
expect_trials 1
[ ! -d "$build/libexec/cairn" ] || expect_line ok fabric "stay on one host"
[ ! -d "$build/libexec/cairn" ] || expect_line ok threads "keep their ids"
expect_verdicts
expect_text "$lines" "^In $dir, on 1 host:" "$what"
[ ! -s "$err" ] || show=$err fail "$what: it writes to standard error"
let_go && finish
show=$room/job.err
expect_code 0 "$what: the run"
expect_text "$room/job.err" '0 restarts' "$what: the run"
expect_no_text "$room/job.err" 'warning' "$what: the run"
for text in '"topic": "memory"' '"topic": "space"' '"type": '; do
    expect_text "$dir/log/site.json" "$text" "the log of the probes"
done

what="cairn run warns of a small memory limit"
run env SLURM_MEM_PER_NODE=100 "$cairn" run --named-state --quiet -n 1 --dir "$room/other" -- true
expect_code 0 "$what"
expect_text "$err" "warning: check of the memory: 100.0 MiB \(Slurm's limit\).*; cure: .*--mem" "$what"
expect_text "$room/other/log/site.json" '"verdict": "weaker"' "$what"

limited '-f 65536 && export SLURM_MEM_PER_NODE=300'
check "--json, the advice for the memory limit, and a DIR that does not exist" \
    --json --mode named --mtbf 2h "$dir/new/run"
[ ! -e "$dir/new" ] || fail "$what: DIR was created"
sed 's/^ *//; s/": /":/' "$out" | tr -d '\n' >"$room/json"
for text in '^\{"format":1,.*\}$' '"modes":\{"named":"(ok|weaker)"\}' '"untried":\[\]' '"pidfd":(true|false)' \
    '\{"topic":"kernel","verdict":"ok","text":"[^"]+","cure":null,' '"mount":\{"path":"/' \
    '"advice":\{"memory":314572800,"memory_is_limit":true,.*"mtbf":7200'; do
    expect_text "$room/json" "$text" "$what"
done

# expect_advice MEMORY MTBF: it follows from the speed in the report, by docs/internals/check.md.
expect_advice() {
    awk -F '[":, ]+' -v memory="$1" -v mtbf="$2" '
        function up(x, unit) { unit = x > 300 ? 60 : 10; return int((x + unit - 1e-9) / unit) * unit }
        function max(x, y) { return x > y ? x : y }
        { got[$2] = $3 }
        END {
            cost = memory * got["written_seconds"] / got["written_bytes"]
            daly = sqrt(2 * cost * mtbf) * (1 + sqrt(cost / 2 / mtbf) / 3 + cost / 18 / mtbf) - cost
            grace = up(3 * cost + 30)
            exit !(cost > 0 && (got["snapshot_seconds"] / cost - 1) ^ 2 < 1e-12 && got["grace"] == grace &&
                got["interval"] == up(max(max(cost < 2 * mtbf ? daly : mtbf, 9 * cost), 30)) &&
                got["signal"] == (grace + 30 > 65535 ? 65535 : grace + 30))
        }' "$out" || fail "$what: the advice does not follow from the speed"
}
expect_advice 314572800 7200

limited '-f 65536'
check "a job that is too large, and fails too often" --json --mode named --memory 1000T --mtbf 10m "$dir"
expect_code 1 "$what"
expect_advice $((1000 << 40)) 600
tr -d ' \n' <"$out" >"$room/json"
for pair in memory:impossible space:impossible space:weaker speed:weaker named:ok; do
    expect_text "$room/json" "\"topic\":\"${pair%:*}\",\"verdict\":\"${pair#*:}\"" "$what"
done

prefix=(env SLURM_MEM_PER_CPU=100 SLURM_CPUS_ON_NODE=2 CAIRN_LIVENESS_INTERFACE=absent0
    "LD_PRELOAD=$tools/preload_faulty_dir.so" "FAULTY_DIR=$dir" FAULT=write)
check "little memory, no interface, and a hidden quota" --mode named --memory 150M "$dir"
expect_line weaker memory "200.0 MiB \(Slurm's limit\) does not hold the job's 150.0 MiB"
expect_line weaker ports 'no port for failure detection can be opened'
expect_line impossible speed 'quota'
expect_text "$lines" '^not tried named$' "$what"
expect_code 1 "$what"

with_fault stale
prefix+=(CAIRN_LIVENESS_PORTS=some)
check "a removed file stays visible, and the range of ports is none" "${small[@]}" --timeout 60 "$dir"
expect_line weaker visibility '\(removed\) are still stale'
expect_line impossible ports 'some is not a range'
expect_verdicts 'weaker visibility|impossible ports|not tried named'

with_fault rename
check "rename is not atomic" "${small[@]}" "$dir"
expect_line impossible lock 'renamed twice'
expect_verdicts 'impossible lock|not tried named'

if [ -w /dev/shm ]; then
    memory=$(mktemp -d -p /dev/shm)
    prefix=(env "LD_PRELOAD=$tools/preload_cluster.so")
    check "DIR is in memory, and flock excludes nobody" "${small[@]}" "$memory"
    expect_line ok lock 'excludes'
    expect_line weaker directory 'in memory'
    expect_line ok named
    expect_text "$lines" '^ programs that name their state: weaker$' "$what"
    expect_text "$lines" '^ --interval [0-9]+ if the job fails' "$what"
    expect_code 4 "$what"
    rmdir "$memory" || fail "$what: something is left"
fi

if small_disk 20M; then
    check "space for two snapshots" --mode named --memory 8M "$room/small"
    expect_line weaker space 'not enough for 3 snapshots of 8.0 MiB'
    head -c 20M /dev/zero >"$room/small/full" 2>/dev/null
    check "a full disk" --mode named "$room/small"
    expect_line impossible directory 'No space left'
    expect_code 1 "$what"
    expect_no_scratch "$room/small"
fi

check "DIR cannot be written" "${small[@]}" "$dir/run.json"
expect_line impossible directory 'Not a directory'
expect_line ok ports
expect_verdicts 'impossible directory|not tried visibility, lock, space, speed, named$'

if [ -d "$build/libexec/cairn" ]; then
    prefix=(env "LD_PRELOAD=$tools/preload_linux_4_18.so")
    check "an old kernel, and a container that fails" --mode transparent --memory 2M --container false "$dir"
    expect_line weaker kernel 'for transparent: there is no seccomp listener'
    expect_line impossible transparent 'the job ended with exit status'
    expect_verdicts 'impossible transparent'

    prefix=(env "LD_PRELOAD=$tools/preload_linux_4_18.so:$tools/preload_yama.so" MOCK_YAMA=2)
    check "an old kernel that forbids ptrace" --memory 2M "$dir"
    expect_line impossible kernel 'for named[+]files, transparent: .*ptrace_scope is 2'
    expect_line ok named
    expect_text "$lines" '^ unchanged programs and job scripts: impossible$' "$what"
    expect_text "$lines" '^ programs that name their state: (ok|weaker)$' "$what"
    expect_text "$lines" '^ named state with a rollback of files: impossible$' "$what"
    expect_code 1 "$what"
fi

what="the trial notices files that do not roll back"
echo "- $what"
run "$cairn" run --no-undo-files -n 1 --dir "$room/trial" --interval 0.2 -- \
    "$build/libexec/check/cairn-trial" "$room/trial" "$room/file"
expect_code 3 "$what"
expect_text "$err" 'has not rolled back' "$what"

echo "- wrong usage"
for arguments in '--memory 64' '--memory 0K' '--mode all' 'one two' '--hostfile absent' '--srun-args -v'; do
    # shellcheck disable=SC2086 # they are words
    run "$cairn" check $arguments
    expect_code 2 "$arguments"
done
report
