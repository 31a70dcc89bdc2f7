#!/usr/bin/env bash
# wide
# covers: src/rank/channel src/rank/runtime src/transparent/port src/transparent/remote
# covers: src/transparent/companion/relay src/mpi/front/rma src/protocols/trace src/foundation/os/futex.h
# herd7 checks the litmus tests of memory_order/ against C11's model, with the memory orders that
# the source has. Each test must also fail when any order that it needs is weakened by one step.
# docs/internals/memory-order.md explains their form.
. "$(dirname "$0")/../common.sh"
unpacked=$top/build/herd
if command -v herd7 >/dev/null; then
    herd=(herd7)
elif [ -d "$unpacked" ]; then
    herd=("$unpacked"/lib/ld-*.so.* --library-path "$unpacked/lib" "$unpacked/herd7" -set-libdir "$unpacked/models")
else
    skip "herd7 is not installed (.ci/install herd)"
fi

# order_in FILE FUNCTION TEXT: the order of the one atomic operation there whose line has the text.
order_in() {
    awk -v name="$2" -v text="$3" '
        /^[a-zA-Z]/ && $0 ~ "[ *]" name "[(]" { inside = 1 }
        /^[}]/ { inside = 0 }
        inside && /atomic_[a-z_]*[(]/ && index($0, text) { count++; line = tolower($0) }
        END {
            if (count != 1) exit 1
            if (match(line, /(order|atomic)_(relaxed|acquire|release|acq_rel|seq_cst)/)) {
                print substr(line, RSTART + RLENGTH - 7, 7)
            } else if (line ~ /_explicit|__atomic|_fence/) exit 1
            else print "seq_cst"
        }' "$(find "$top/src" -path "*/$1")"
}

# The next weaker order for a line of a litmus test.
weaker() {
    case $1 in
    *load*seq_cst*) echo acquire ;;
    *store*seq_cst*) echo release ;;
    *seq_cst*) echo acq_rel ;;
    *) echo relaxed ;;
    esac
}

# Whether herd7 finds the forbidden outcome or a data race.
is_broken() {
    "${herd[@]}" -model rc11.cat "$1" >"$show" 2>&1
    grep -q '^Observation' "$show" || give_up "herd7 cannot run $1"
    grep -qE '^Observation .* (Sometimes|Always) |^Flag \*undef\*' "$show"
}

show=$room/out
for test in "$top"/tests/mpi/runtime/memory_order/*.litmus; do
    name=${test##*/}
    cp "$test" "$room/real.litmus"
    while IFS=': ' read -r number _ file function text; do
        line=$((number + 1))
        order=$(order_in "$file" "$function" "$text") ||
            show='' fail "$name: $function in $file needs exactly one atomic operation with '$text'"
        sed -i "${line}s/memory_order_[a-z_]*/memory_order_${order:-relaxed}/" "$room/real.litmus"
        order=$(weaker "$(sed -n "${line}p" "$test")")
        sed "${line}s/memory_order_[a-z_]*/memory_order_$order/" "$test" >"$room/weak.litmus"
        is_broken "$room/weak.litmus" || fail "$name: it passes although line $line is only $order"
    done < <(grep -n '^ *// ' "$test")
    ! is_broken "$test" || fail "$name: its own orders do not suffice"
    ! is_broken "$room/real.litmus" || fail "$name: the source's orders do not suffice: $(sed -n 2p "$test")"
done
report
