#!/usr/bin/env bash
# Options of `cairn run` in real runs: the progress bar on a terminal, --interval auto with --mtbf,
# --clock vector, --wait-timeout; and numbers in a locale with a decimal comma.
in_memory=yes
. "$(dirname "$0")/../common.sh"
dir=$room/dir
job=("$jobs/bank" --accounts 10 --transfers 1000 --work 1000)

echo "- a bar on a terminal, no wider than that, and none in a log"
if command -v script >/dev/null; then
    for columns in 30 100; do
        cat >"$room/on_terminal" <<SCRIPT
stty cols $columns
$cairn run --dir $dir -n 2 --interval 0.3 -- ${job[*]} >$room/answer
SCRIPT
        run script --quiet --return --command "bash $room/on_terminal" "$room/typescript"
        expect_code 0 "a bar"
        tr '\r' '\n' <"$room/typescript" | sed -n 's/^\([^\x1b]*[0-9]%.*\)\x1b\[K.*$/\1/p' >"$room/bars"
        show=$room/bars
        expect_text "$room/bars" "^$([ "$columns" -eq 30 ] || echo '\[#*\.*\] ')[0-9]+%" "a bar of $columns"
        [ "$(wc -L <"$room/bars")" -lt "$columns" ] || fail "a bar: wider than the terminal of $columns"
        # It is drawn anew, or taken away, before anything else is written.
        ! tr -d '\n' <"$room/typescript" | grep -Pq '%[^\x1b]*\x1b\[K[^\r]' || fail "a bar of $columns: it is left behind"
        rm -rf "$dir"
    done
else
    echo "SKIPPED: the progress bar, without script (util-linux)"
fi
rm -rf "$dir"

echo "- no bar in a log; a locale with a decimal comma does not change what a number is"
if ! localedef -i de_DE -f UTF-8 "$room/de_DE.UTF-8" 2>/dev/null; then
    echo "SKIPPED: the locale, without localedef and its sources (Debian's locales)"
fi
run env LOCPATH="$room" LC_ALL=de_DE.UTF-8 "$cairn" run --dir "$dir" -n 2 --interval 0.25 --hang-timeout 99.5 --grace 2.5 -- "${job[@]}"
expect_code 0 "a locale with a decimal comma"
expect_no_text "$err" '\[#' "a log"
[ ! -f "$room/answer" ] || cmp -s "$out" "$room/answer" || fail "a terminal changes the answer"

echo "- quiet"
run "$cairn" run --quiet --start-over --dir "$dir" -n 2 -- "${job[@]}"
expect_code 0 "--quiet"
expect_no_text "$err" '^cairn' "--quiet"

echo "- the interval follows from the mean time between failures"
snapshots() {
    rm -rf "$dir"
    run "$cairn" run --dir "$dir" -n 2 --interval auto --mtbf "$1" -- "${job[@]}" --transfers "$2"
    expect_code 0 "--mtbf $1"
    count=$(sed -n 's/^cairn: snapshots: .* \([0-9]*\) committed.*/\1/p' "$err")
}
snapshots 0.001 4000
[ "${count:-0}" -ge 2 ] || fail "--mtbf 0.001: ${count:-no} snapshots"
snapshots 1e12 4000
[ "${count:-9}" -le 1 ] || fail "--mtbf 1e12: $count snapshots"

echo "- vector clocks"
rm -rf "$dir"
run "$cairn" run --dir "$dir" -n 2 --interval 0.2 --clock vector -- "${job[@]}"
expect_code 0 "--clock vector"
run "$cairn" show "$dir"
[ "$(grep -Ec '^  vector clock [0-9]+ [0-9]+$' "$out")" -eq 2 ] || show=$out fail "--clock vector: two clocks of two numbers"

echo "- a wait that is too long"
rm -rf "$dir"
run "$cairn" run --dir "$dir" -n 2 --interval off --wait-timeout "$slowness" --restarts 0 -- "$tools/program_wait"
expect_code 69 "--wait-timeout"
expect_text "$err" "no message from rank 1 within $slowness s" "--wait-timeout"
expect_text "$err" 'rank 0 gave up \(exit status 75' "--wait-timeout"
report
