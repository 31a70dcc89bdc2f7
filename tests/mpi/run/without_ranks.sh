#!/usr/bin/env bash
# Without -n, `cairn run` and `cairn rehearse --` start ranks only for MPI or named state.
in_memory=yes
. "$(dirname "$0")/../script/common.sh"
export HWLOC_SYNTHETIC='core:2 pu:1' HWLOC_THISSYSTEM=1
heat=$(reachable "$jobs/heat")

# start_case WHAT: unlike start_anew, it leaves the ranks' gate as it is.
start_case() {
    what=$1
    echo "- $what"
    fresh
}

expect_named() {
    expect_code 0 "$what"
    expect_text "$out" '^checksum' "$what"
    expect_no_text "$dir/run.json" '"transparent": ?[1-9]' "$what"
    [ "$(echo "$work"/cairn-*)" = "$dir" ] || fail "$what: it has left $(ls "$work")"
}

start_case "the stopped run of a serial command resumes, also behind the word run"
write_job <<<"echo once >>file; echo \$\$ >>pids; $gated"
dir=$work/cairn-job.sh
begin "${as_user[@]}" "$cairn" --grace "$patience" sh "$job"
await_text "$out" begins
stop_run
first=$(cat "$work/pids")
open_ranks
run_cairn run sh "$job"
expect_code 0 "$what"
expect_lines "$work/file" "$what" once
expect_lines "$work/pids" "$what" "$first"

start_case "a launcher runs once"
run_cairn run mpirun -n 2 echo rank
expect_code 0 "$what"
expect_lines "$out" "$what" rank rank

start_case "a wrapper whose argument has named state"
run_cairn run -- setarch "$(uname -m)" "$heat" --size 16 --steps 5
dir=$work/cairn-setarch expect_named

write_job <<EOF
echo "\${CAIRN_RUN:+rank}:\$(cat)" >>starts
place=${heat%/*}
exec "\$place/heat" --size 16 "\$@"
EOF
start_case "the stopped run of a wrapper that hides its program resumes without options"
dir=$work/given
endless=(--dir "$dir" --grace "$patience" sh "$job" --steps 1000000000 --work 1000)
begin "${as_user[@]}" "$cairn" run --named-state -n 2 "${endless[@]}"
await "its ranks" rank_shows "$dir" 0 'step [1-9][0-9][0-9]'
kill "$pid" && finish
begin "${as_user[@]}" "$cairn" run "${endless[@]}"
await_text "$err" 'restarted from snapshot'
kill "$pid" && finish
expect_code 85 "$what"

start_case "its rehearsal is that of named state"
run_cairn rehearse -- sh "$job" --steps 2
expect_code 0 "$what"
expect_text "$err" 'restart from step 1' "$what"
expect_no_text "$work/starts" '^:' "$what"

start_case "the rehearsal of a serial command puts its files back"
echo precious >"$work/result" && give "$work"
run_cairn rehearse -- sh -c 'echo new >result; exit 3'
expect_code 5 "$what"
expect_lines "$work/result" "$what" precious
expect_none_left "the end"
report
