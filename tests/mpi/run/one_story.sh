#!/usr/bin/env bash
# Every command is applied to a running, a stopped and a killed run of each form of `cairn COMMAND`.
# All of them, and the server behind the web page, must tell the same story.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"
# shellcheck source=tests/mpi/serve/serve_common.bash
. "$(dirname "$0")/../serve/serve_common.bash"
said=$room/said

# says PATTERN WORD...: `cairn WORD...` succeeds and prints this, and speaks of no script.
says() {
    "${as_user[@]}" "$cairn" "${@:2}" >"$said" 2>&1 </dev/null || show=$said fail "$what: cairn ${*:2} has failed"
    show=$said expect_text "$said" "$1" "$what: cairn ${*:2}"
    show=$said expect_no_text "$said" '\<script\>|step [-0-9]|/steps/' "$what: cairn ${*:2}"
}

# has_values 'EXPRESSION OF j' VALUES: of the JSON in $said.
has_values() {
    local found
    found=$(python3 -c "import json, sys; j = json.load(sys.stdin); print($1)" <"$said")
    [ "$found" = "$2" ] || show=$said fail "$what: $1 is '$found' instead of '$2'"
}

get() {
    curl -sS -H "Authorization: Bearer $key" "$root/v1/jobs/current/$1" >"$said"
}

# The server looks at DIR from time to time.
serves_state() {
    get summary && grep -q "^{[^{]*\"state\": *\"$1\"" "$said"
}

# all_agree STATE FAILURES: also on $ranks, on the snapshot $newest, and that $kept is kept.
all_agree() {
    local summary='j["state"], j["ranks"], j["snapshot"]["number"], len(j["failures"]), j["steps"]["total"]' numbers
    what="cairn ${line[*]}, $1"
    says "^  snapshot +$newest, " status
    says . status --json
    has_values "$summary" "$1 $ranks $newest $2 0"
    says "^\\* 0*$newest .* $ranks .* yes" list
    numbers=$(grep -Eo '^. [0-9]{6}' "$said" | sed 's/^. 0*//' | sort -n | xargs)
    says . list --json
    has_values '*[s["number"] for s in j if s["kept"]]' "$kept"
    says '^command ' show
    local command
    command=$(sed -n 's/^command //p' "$said")
    says . show --json
    has_values 'j["number"], len(j["parts"])' "$newest $ranks"
    says . verify --json
    has_values '*sorted(s["number"] for s in j if s["whole"])' "$numbers"
    says "^0*$newest  whole" verify "$newest"
    [ "$1" = running ] || says "resumes from snapshot $newest\$" verify
    says . ls --json
    has_values 'len(j), j[0]["state"], j[0]["snapshot"]' "1 $1 $newest"
    has_values '*j[0]["command"]' "$command"
    says '^passed' tail --no-follow --lines 100
    grep '^passed' "$said" | cmp -s - "$out" || show=$said fail "$what: cairn tail has other output"
    ! "${as_user[@]}" "$cairn" rm "$dir" >"$said" 2>&1 </dev/null || show=$said fail "$what: cairn rm has not asked"
    has_serve || return 0
    await "the server ($what)" serves_state "$1"
    has_values "$summary" "$1 $ranks $newest $2 0"
    get snapshots
    has_values '*sorted(s["number"] for s in j["snapshots"])' "$numbers"
    get processes
    has_values 'len(j["processes"])' "$ranks"
}

# start WORD...: the output is appended to that of the earlier starts.
start() {
    out=$room/out err=$room/err show=$room/err
    "${as_user[@]}" "$cairn" "$@" >>"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# pass_gate NUMBER: and saves the run behind it.
pass_gate() {
    : >"$room/state/$1"
    await_text "$out" "^passed $1" "$ranks"
    says '^[0-9]+$' snapshot
    newest=$(tail -n 1 "$said") # A slow snapshot first says what it waits for.
    await_text "$dir/log/output" "^passed $1" "$ranks" # the copy for `cairn tail` is saved once a second
}

# tells_one_story RANKS WORD...: the words come before the program.
tells_one_story() {
    ranks=$1 line=(--interval off --grace "$patience" "${@:2}" sh gates.sh) dir=$work/cairn-gates.sh
    what="cairn ${line[*]}"
    echo "- $what"
    fresh
    rm -f "$room/out" "$room/err"
    cat >"$work/gates.sh" <<END
for gate in 1 2 3 4; do
    until [ -e "$room/state/\$gate" ]; do sleep 0.1; done
    echo \$gate >>file-\$\$
    echo passed \$gate
done
END
    start "${line[@]}"
    pass_gate 1
    kept=$newest
    says "^kept 0*$kept\$" keep
    kill_step 0 $((ranks - 1))
    pass_gate 2
    if has_serve; then serve_for_browser "$dir"; fi
    all_agree running 1

    newest=$((newest + 1))
    says "snapshot (is )?$newest\\>" stop
    finish
    expect_code 85 "$what"
    all_agree stopped 1

    start "${line[@]}"
    pass_gate 3
    kill_job
    all_agree failed 2
    if has_serve; then end_server "$server"; fi

    what="cairn ${line[*]}, pruned and damaged"
    says . prune --keep 1
    says . list --json
    has_values '*sorted(s["number"] for s in j)' "$kept $newest"
    find "$dir/snapshots/$(printf %06d "$newest")" -name '*-000000.h5' -exec truncate -s 100 {} +
    ! "${as_user[@]}" "$cairn" verify "$newest" >"$said" 2>&1 || show=$said fail "$what: it is called whole"
    says "^\\* 0*$kept " list

    what="cairn ${line[*]}, back at its kept snapshot"
    rm "$room"/state/{2,3}
    life=$(next_life)
    start resume --from "$kept"
    await_step 0 "$life"
    await "the restored program" program_of 0 # The files go back after that event, and before this one.
    [ "$(sort -u "$work"/file-*)" = 1 ] || fail "$what: its files have not gone back"
    kill_step 0
    touch "$room"/state/{2,3,4}
    finish
    expect_code 0 "$what"
    expect_text "$dir/log/output" 'done in .* 1 restart\>' "$what"
    [ "$(sort "$out" | uniq -c | xargs)" = "$(echo "$ranks passed "{1..4})" ] || show=$out fail "$what: its output"
    [ "$(sort "$work"/file-* | uniq -c | xargs)" = "$(echo "$ranks "{1..4})" ] || fail "$what: its files"
    says ': finished' status
    says . rm --force "$dir"
    [ ! -e "$dir" ] || fail "$what: cairn rm has left $(ls -A "$dir")"
}

tells_one_story 2 mpirun -n 2
tells_one_story 2 -n 2
tells_one_story 1
expect_none_left "the end"
report
