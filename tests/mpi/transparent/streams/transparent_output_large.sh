#!/usr/bin/env bash
# timeout: 120
# Large output costs few calls, and its copy in DIR goes only once a finished run's file is exact.
plain_environment=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
err=$room/err show=$room/err
lines=1500000
seq "$lines" >"$room/wanted"

# start WORDS: what follows `cairn` in a line of the user's shell.
start() {
    "${as_user[@]}" "cairn=$cairn" bash -c "exec \"\$cairn\" $1" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
}

# expect_run STATUS WORDS
expect_run() {
    start "$2"
    finish
    expect_code "$1" "$2"
}

is_whole() {
    cmp -s "$room/wanted" "$1"
}

expect_copy() {
    is_whole "$dir"/transparent/*/output/rank-000000 || fail "$1: the copy is gone"
}

expect_only_file() {
    is_whole "$work/big" || fail "$1: the file differs"
    [ -z "$(find "$dir"/transparent/*/output -size +100k)" ] || fail "$1: DIR has a copy"
}

waiting="--dir $dir -- sh -c 'seq $lines; until [ -e $room/state/go ]; do sleep 0.02; done'"

# start_waiting REDIRECTION
start_waiting() {
    fresh
    start "$waiting $1"
    await "the output" is_whole "$work/big"
}

let_finish() {
    touch "$room/state/go"
    finish
    expect_code 0 "$1"
}

echo "- the copy outlasts a stop, and goes at the end"
start_waiting '>big'
kill -USR2 "$pid"
finish
expect_code 85 "a stop"
expect_copy "a stop"
start "$waiting >big"
let_finish "a resume"
expect_only_file "a resume"
expect_run 0 "tail $dir >last"
grep -qx "$lines" "$work/last" || show=$work/last fail "cairn tail lacks the end"

echo "- a command that empties the only copy says so, or writes it again"
expect_run 0 "resume $dir >other"
expect_text "$err" 'its only copy went to big' "another file"
for words in "resume $dir" "--unless-done 0 $waiting"; do
    expect_run 66 "$words >big"
    expect_text "$err" 'big was emptied, and had the only copy' "$words"
done
expect_run 0 "$waiting >big"
expect_only_file "a repeated command"

echo "- the copy stays if it may be needed"
start_waiting '>big'
printf x | dd of="$work/big" bs=1 seek=7000000 conv=notrunc status=none
let_finish "a changed byte"
expect_copy "a changed byte"
start_waiting '>big'
rm "$work/big"
let_finish "a removed file"
expect_copy "a removed file"
fresh
expect_run 0 "--unless-done 0 --dir $dir -- seq $lines >big"
expect_copy "--unless-done"

echo "- a write to a pipe costs one write to DIR"
start_waiting '> >(cat >big)'
writes=$(awk '$1 == "syscw:" { print $2 }' "/proc/$pid/io")
[ "$writes" -lt $(($(wc -c <"$room/wanted") * 28 / 40960)) ] || fail "the supervisor has made $writes writes"
let_finish "a pipe"
expect_copy "a pipe"
report
