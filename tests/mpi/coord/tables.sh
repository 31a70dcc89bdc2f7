#!/usr/bin/env bash
# Tables with a mode, in real jobs: what `cairn kv` shows of them; who is killed is left out; and
# what was acknowledged is there after all processes were killed in the middle of writes. A lazy
# table has lost what it says, and no more.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/coord/tables.bash
. "$(dirname "$0")/tables.bash"

export CAIRN_DIR=$room/D
# is TEXT COMMAND...: it prints that.
is() {
    local want=$1 got
    shift
    got=$("$@" 2>"$room/why") || true
    [ "$got" = "$want" ] || show=$room/why fail "$*: '$got' instead of '$want'"
}
# refuses CODE TEXT COMMAND...
refuses() {
    local want=$1 text=$2
    shift 2
    run "$cairn" "$@"
    expect_code "$want" "$*"
    expect_text "$err" "$text" "$*"
}
# The members and the primary of a table: "1 2 primary 1".
view() {
    kv table list --json | sed -n "s/.*\"table\":\"$1\".*\"primary\":\([0-9]*\),\"processes\":\[\([0-9,]*\)\].*/\2 primary \1/p"
}
# Process 0 is left out, and another one is the primary: which one, a busy machine may change.
has_left_out() {
    [[ $(view "$1") == '1,2 primary '[12] ]]
}
# Keys of the store that say who has a copy.
signs() {
    kv list cairn/table-sign/ | wc -l
}
# All copies of a table are equal, and there are so many.
agrees() {
    [ "$(kv table status "$1" | awk -F '\t' 'NR > 2 { print $4 }' | sort | uniq -c | awk '{ print $1 }')" = "$2" ]
}

# --- from a shell ---

export CAIRN_SHIP=2 # so that a weak read can miss what was just written, however slow a command is
begin "$cairn" run --survive --quiet -n 3 --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
until_true 20 "$cairn" kv --timeout 1 table create accounts --eager --primary || give_up "no table can be created"
kv table create accounts --eager --primary || fail "the same table again is no error"
refuses 1 'there is a table of that name: eager primary' kv table create accounts --lazy --primary
refuses 1 'there is no such table' kv --table nobody get x
# Numbers rise. Some are left out: a busy machine may have a write sent twice.
first=$(kv --table accounts put x one --session "$room/seen")
second=$(kv --table accounts put x two --record "$room/history")
[ "${first:-0}" -gt 0 ] && [ "${second:-0}" -gt "$first" ] || fail "put printed '$first' and then '$second'"
is two kv --table accounts get x --record "$room/history"
third=$(kv --table accounts cas x three --modified "$second" --record "$room/history")
[ "${third:-0}" -gt "$second" ] || fail "cas printed '$third' after '$second'"
refuses 1 'x: was changed since' kv --table accounts cas x four --modified "$second" --record "$room/history"
kv --table accounts put y 1 --record "$room/history" >"$room/number"
kv --table accounts del y --record "$room/history" >"$room/number"
refuses 1 'y: no such key' kv --table accounts get y --record "$room/history"
is $'x\tthree' kv --table accounts list
is "{\"key\":\"x\",\"value\":\"three\",\"modified\":$third,\"found\":true,\"level\":\"session\"}" \
    kv --table accounts get x --level session --session "$room/seen" --json
for model in linearizable session prefix; do
    "$cairn" kv check "$room/history" --model $model >"$room/verdict" 2>&1 || show=$room/verdict fail "not $model"
done
kv table create metrics --lazy --primary || fail "a lazy table"
kv --table metrics put load 0.7 --session "$room/seen" >"$room/number"
is 0.7 kv --table metrics get load --level session --session "$room/seen"
kv table create hits --lazy --any --merge counter || fail "a table that any process writes to"
for number in 1 -2 7; do
    kv --table hits add page "$number" --session "$room/seen" || fail "add $number"
done
is 6 kv --table hits get page --level session --session "$room/seen"
refuses 1 '--merge counter: a history has values' kv --table hits get page --level weak --record "$room/hits"
is 0.7 kv --table metrics get load
refuses 1 'a lazy table has no strong reads' kv --table metrics get load --level strong

# --- siblings that a program merges ---

# Two values of a key: who wrote them had read the same.
split() {
    local context
    kv --table "$1" put both old
    context=$(kv --table "$1" get both --json | sed 's/.*"context":"\([^"]*\)".*/\1/')
    printf 'b\n' | kv --table "$1" put both - --context "$context"
    printf 'a\nb\n' | kv --table "$1" put both - --context "$context"
}
has_merged() {
    [ "$(kv --table tags get both)" = $'a\nb' ]
}
has_failed() {
    kv table status broken 2>&1 >"$room/status" | grep -q 'cannot merge siblings: exit status 3: no way'
}
refuses 2 'siblings, last, counter, set, or a command' kv table create tags --lazy --any --merge siblinks
kv table create tags --lazy --any --merge 'sort -u' || fail "a table with a program that merges"
refuses 1 'lazy any, merged by sort -u' kv table create tags --lazy --any
split tags
until_true 10 has_merged || fail "siblings are not merged: $(kv --table tags get both)"
split tags # and once more
until_true 10 has_merged || fail "siblings are not merged again: $(kv --table tags get both)"
kv table create broken --lazy --any --merge 'echo no way >&2; exit 3;' || fail "a table with a bad program"
split broken
until_true 10 has_failed || fail "nobody says that a program fails"
is $'a\nb\n\nb' kv --table broken get both
run "$cairn" kv table check-merge --table broken 'sort -u'
expect_code 0 "a good program"
run "$cairn" kv table check-merge --table broken cat
expect_code 65 "a bad program"
expect_text "$out" '^not commutative: "' "a bad program"
# A delete with a context leaves the value that was written after that read.
kv --table broken put later old
context=$(kv --table broken get later --json | sed 's/.*"context":"\([^"]*\)".*/\1/')
kv --table broken put later new --context "$context"
kv --table broken del later --context "$context"
is new kv --table broken get later
is 15 signs
for table in tags broken; do
    kv table drop $table || fail "drop $table"
done
is 9 signs
until_true 10 agrees accounts 3 || fail "the copies differ"

# --- what a mode permits shows in a record, and only that ---

# expect_models RECORD LINEARIZABLE SESSION PREFIX SERIALIZABLE: the statuses of `kv check`, which
# are 0 for kept, 65 for broken and 1 for unknown.
expect_models() {
    local record=$1 model got=
    shift
    for model in linearizable session prefix serializable; do
        "$cairn" kv check "$room/$record" --model $model >>"$room/verdict" 2>&1
        got+="$? "
    done
    [ "$got" = "$* " ] || show=$room/verdict fail "$record: $got instead of $*"
}
recorded() { # TABLE COMMAND...
    kv --table "$@" --session "$room/seen" --record "$room/$1" 2>"$room/why"
}
# misses TABLE MODEL: a write, and a read that does not wait for it, break the model. Commands of one shell
# session ask the same process, so the read has a session of its own. Its pid chooses the process,
# and must not rise by the same multiple of 3 with each try.
misses() {
    kv --table "$1" put key "$((++count))" --record "$room/weak-$1" >"$room/number"
    [ $((count % 2)) -eq 0 ] || env true
    setsid -w "$cairn" kv --table "$1" get key --level weak --record "$room/weak-$1" >"$room/number" 2>&1
    "$cairn" kv check "$room/weak-$1" --model "$2" >"$room/verdict" 2>&1
    [ $? -eq 65 ]
}
kv table create registers --eager --any || fail "a table that every copy writes to"
version=$(recorded registers put x 1)
recorded registers cas x 2 --modified "$version" >"$room/number" || show=$room/why fail "cas to what put printed"
recorded registers get x >"$room/number"
recorded registers del x >"$room/number"
recorded registers get x >"$room/number" && fail "x is deleted, and there"
recorded registers put y 3 >"$room/number"
expect_models registers 0 0 1 0
kv table create prices --lazy --any || fail "a table with siblings"
recorded prices put EUR 1
context=$(kv --table prices get EUR --level session --session "$room/seen" --json | sed 's/.*"context":"\([^"]*\)".*/\1/')
recorded prices put EUR 2 --context "$context"
recorded prices put EUR 3 --context "$context"
recorded prices get EUR --level session >"$room/number"
expect_models prices 65 0 1 65
kv table create latest --lazy --any --merge last || fail "a table where the last one wins"
count=0
for table in metrics latest; do
    until_true 10 misses $table session || show=$room/weak-$table fail "a lazy table looks strong: $table"
done
echo "  $count weak reads until two of them missed what was just written"

# --- one that is killed ---

mapfile -t ranks < <(ranks_of "$pid")
must_kill "${ranks[0]}"
is three kv --table accounts get x
kv --table accounts put x four >"$room/number" || fail "no write after the primary was killed"
until_true 20 has_left_out accounts || fail "the one that was killed is not left out: $(view accounts)"
until_true 20 has_left_out metrics || fail "the same of a lazy table: $(view metrics)"
kv put coord/stop now >"$room/number"
finish
[ "$(grep -c 'table broken: siblings are not merged' "$err")" -le 3 ] ||
    fail "a process says again and again that a program fails"

# --- dropped, and created again ---

unset CAIRN_SHIP
for count in 1 3; do
    run "$cairn" run --quiet --restarts 0 -n $count --dir "$room/again-$count" -- "$tools/program_dropped"
    expect_code 0 "handles of a dropped table, on $count"
done

# --- all of them, in the middle of writes ---

export CAIRN_DIR=$room/E CAIRN_IMAGE_AFTER=30000
mkdir "$room/notes"
has_written() { # so many keys of each process to each table; without the one that is killed if $2 is 001
    local process table size
    for process in ${2:-000} 001 002; do
        for table in eager lazy; do
            size=$(stat -c %s "$room/notes/acknowledged-$table-$process" 2>/dev/null) || return 1
            [ "$size" -ge $((8 * $1)) ] || return 1
        done
    done
}
begin "$cairn" run --survive --restarts 0 --quiet -n 3 --dir "$CAIRN_DIR" -- "$tools/program_tables" "$room/notes" write
until_true 30 has_written 100 || give_up "nothing is written"
mapfile -t ranks < <(ranks_of "$pid")
must_kill "${ranks[0]}"
until_true 20 has_left_out lazy || fail "the lazy table: $(view lazy)"
before=$(stat -c %s "$room/notes/acknowledged-eager-001" "$room/notes/acknowledged-lazy-001" | sort -n | tail -n 1)
until_true 20 has_written $((before / 8 + 100)) 001 || fail "the others do not go on"
must_kill "${ranks[1]}" "${ranks[2]}"
finish
run "$cairn" kv table redo eager
expect_text "$out" 'image    [0-9]+ keys?' "what a restart finds"
run "$cairn" run --quiet -n 3 --dir "$CAIRN_DIR" -- "$tools/program_tables" "$room/notes" verify
expect_code 0 "what was written is looked at"
sed 's/^/  /' "$out"
for table in eager eager-any lazy-any; do
    [ "$(grep -c "^$table [0-9]*: .* 0 missing$" "$out")" -eq 3 ] || show=$out fail "table $table has lost something"
done
"$cairn" kv lost lazy 2>"$room/why" | cut -f 3 | sort >"$room/lost"
sort "$room"/notes/missing-lazy-* | comm -23 - "$room/lost" >"$room/unsaid"
[ ! -s "$room/unsaid" ] || show=$room/unsaid fail "$(wc -l <"$room/unsaid") writes were lost, and nobody says so"
echo "  $(cat "$room/why")"

# --- a full disk ---

# A busy process may answer too late for this.
says_full() {
    "$cairn" kv --timeout 1 --table full get 0 2>"$room/why"
    [ $? -eq 73 ] && grep -q 'the disks of its replicas are full' "$room/why"
}
if small_disk 6M; then
    export CAIRN_DIR=$room/F
    unset CAIRN_IMAGE_AFTER
    mkdir "$CAIRN_DIR" && ln -s "$room/small" "$CAIRN_DIR/tables"
    begin "$cairn" run --quiet -n 1 --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
    until_true 20 "$cairn" kv --timeout 1 table create full --eager --primary || give_up "no table on a small disk"
    head -c 24576 /dev/urandom | base64 -w 0 >"$room/value" # the log compresses what it can
    count=0
    while [ $count -lt 200 ] && "$cairn" kv --timeout 3 --table full put "$count" - <"$room/value" >"$room/number" 2>"$room/why"; do
        count=$((count + 1))
    done
    [ $count -lt 200 ] || fail "6 MB hold $count values of 32 KiB"
    expect_text "$err" 'no longer holds replicas of tables: .*No space left on device' "a full disk"
    until_true 10 says_full || show=$room/why fail "nobody says that the disk is full"
    kv put coord/stop now >"$room/number"
    finish
    mount -o remount,size=60M "$room/small"
    begin "$cairn" run --quiet -n 1 --dir "$CAIRN_DIR" -- "$jobs/coord" --quiet
    until_true 20 "$cairn" kv --timeout 1 --table full get 0 || give_up "no table after there was more room"
    there=$(kv --table full list | wc -l)
    # The one that met the full disk may be there, too.
    [ "$there" -eq "$count" ] || [ "$there" -eq $((count + 1)) ] || fail "$there of $count keys are there"
    kv put coord/stop now >"$room/number"
    finish
fi
report
