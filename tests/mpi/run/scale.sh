#!/usr/bin/env bash
# timeout: 200
# wide
# covers: src/extras/viewers
# `cairn scale`: a sweep with a table, JSON and an SVG, whose numbers follow from the times; and what
# it says when a run fails or there is nothing to fit. No time is judged. The laws themselves are in
# unit.scale_fit, and what limits a job in unit.trace_limits.
in_memory=yes
. "$(dirname "$0")/../common.sh"
cd "$room" || exit 1
farm=("$jobs/farm" --below 200000 --task 5000)

echo "- a job on one and on two processes; the speed-ups are those of the medians"
run "$cairn" scale -n 1,2 --repeat 2 --dir sweep --json -o curve.svg -- "${farm[@]}"
if grep -q 'no law can be fitted' "$err"; then
    expect_code 1 "one core"
    left_out "there is one core only: no fit"
else
    expect_code 0 "scale"
    grep -q '^<svg ' curve.svg && grep -q 'class="Amdahl"' curve.svg && grep -q 'class="Gustafson"' curve.svg &&
        [ "$(grep -c 'class="measured"><title>' curve.svg)" -eq 2 ] && grep -q '^</svg>$' curve.svg || fail "the SVG is not whole"
fi
expect_text "$err" 'scale: 2 ranks, run 2 of 2: [0-9.]+ s' "a line for each run"
cp "$out" sweep.json
if command -v node >/dev/null; then
    run node -e '
        const sweep = JSON.parse(require("fs").readFileSync("sweep.json"));
        const near = (a, b) => Math.abs(a - b) <= 1e-6 * Math.abs(b) + 1e-9;
        const middle = (p) => (p.seconds[0] + p.seconds[1]) / 2;
        const [one, two] = sweep.points;
        const speedup = middle(one) / middle(two);
        const checks = {
            medians: near(one.median, middle(one)) && near(two.median, middle(two)),
            speedup: near(one.speedup, 1) && near(two.speedup, speedup),
            "Karp and Flatt": near(two.karp_flatt.value, 2 / speedup - 1),
            "one point makes the fit": sweep.serial === null || near(sweep.serial.value, 2 / speedup - 1),
            "an interval": sweep.serial === null || sweep.serial.low <= sweep.serial.value,
            messages: two.messages > one.messages && two.bytes > one.bytes,
            trace: one.alone === 0 && two.waiting > 0 && two.waiting < 1 && sweep.limit.length > 10,
        };
        for (const [name, good] of Object.entries(checks)) if (!good) console.log("wrong:", name);
        process.exit(Object.values(checks).every(Boolean) ? 0 : 1);'
    show=$out expect_code 0 "the numbers of the JSON"
else
    left_out "no node: the numbers of a sweep are not checked"
fi

echo "- weak scaling: each grown problem also runs on one process, unless it fails there"
problem='echo "size $0 on $OMPI_COMM_WORLD_SIZE" >>"$1"; [ "$0/$OMPI_COMM_WORLD_SIZE" != 30/1 ]'
run "$cairn" scale --weak -n 1,2,3 --repeat 2 --no-trace --json --dir weak -- sh -c "$problem" '{10:20:30}' "$room/sizes"
[ "$code" -eq 0 ] || grep -q 'no law can be fitted' "$err" || fail "weak scaling: exit status $code"
expect_text "$err" 'the problem of 3 ranks does not run on one' "weak scaling"
[ "$(sort sizes | uniq -c | tr -s ' \n' ' ')" = " 2 size 10 on 1 2 size 20 on 1 4 size 20 on 2 1 size 30 on 1 6 size 30 on 3 " ] ||
    show=sizes fail "weak scaling: other runs than expected"
[ "$(grep -oE '"sequential": ?(null|[0-9])' "$out" | sed 's/.*[0-9]$/time/; s/.*null/none/' | xargs)" = "time time none" ] ||
    show=$out fail "weak scaling: the times on one process"

echo "- more processes are slower, as a rule here: that is no serial share above 100 %"
run "$cairn" scale -n 1,2 --repeat 1 --no-trace --quiet --dir slower -- sh -c 'sleep "0.${OMPI_COMM_WORLD_SIZE}"'
expect_no_text "$out" '[1-9][0-9][0-9][.][0-9] % .*serial' "more processes are slower"

echo "- an MPI program that knows nothing of Cairn, and more processes than cores"
run "$cairn" scale -n 1,1000 --no-trace --repeat 1 -- /bin/false
[ "$code" -ne 0 ] || fail "a program that fails"
expect_text "$err" 'the run on 1 rank ended with status 1' "a program that fails"
cores=$(sed -n 's/.*"cores":\([0-9]*\).*/\1/p' sweep/1/costs.json)
run "$cairn" scale -n "$((cores + 1)),$((cores + 2))" --repeat 1 --no-trace --quiet -- "$tools/plain_ring"
expect_code 1 "more processes than cores"
expect_text "$out" "^ +$((cores + 1))\* " "more processes than cores"
expect_text "$out" "more processes than cores \($cores\)" "more processes than cores"
expect_text "$err" 'no law can be fitted: two numbers of ranks' "more processes than cores"

echo "- wrong command lines"
refuse() { # refuse PATTERN ARGS...
    local pattern=$1
    shift
    run "$cairn" scale "$@"
    expect_code 2 "scale $*"
    expect_text "$err" "^cairn: scale: $pattern" "scale $*"
}
refuse '-n 4: one number shows no speed-up' -n 4 -- heat
refuse '-n 2,1: must be increasing' -n 2,1 -- heat
refuse '-n is required' -- heat
refuse 'no job given' -n 1,2
refuse '--no-sequential needs --weak' -n 1,2 --no-sequential -- heat
refuse '--repeat 0: ' -n 1,2 --repeat 0 -- heat
refuse '\{1:2:3\}: needs 2 values' -n 1,2 -- heat --steps '{1:2:3}'
report
