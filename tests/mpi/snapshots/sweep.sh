#!/usr/bin/env bash
# timeout: 500
# Deletes, truncates and flips each kind of file that the DIR of a stopped or a killed run has.
# `cairn verify` must say what the resume then does: it gives the right result, or it refuses, naming
# a file and a cure. Nothing hangs.
#
#   sweep.sh [all] [script] [transparent] [state] [killed_script] [killed_transparent] [killed_state]
#
# Without `all`, SEED chooses a few of the cases. It also chooses the files, sizes and bits. After
# a refusal the file is restored, and the same run serves the next case. Damage that `cairn verify`
# accepts stays, and the run is resumed after TOGETHER such cases; 1 shows which of them has failed.
in_memory=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../script/common.sh"

seed=${SEED:-1}
together=${TOGETHER:-10}
every=
[ "${1-}" != all ] || { every=yes && shift; }
out=$room/out said=$room/said
temporary=$TMPDIR/of-the-job
gate="until [ -e $room/open ]; do sleep 0.2; done"
heat=("$(reachable "$jobs/heat")" --size 64 --steps 200 --work 500)
input=$room/input
seq 3000 >"$input"

# --- the runs ---

# shellcheck disable=SC2016 # the ranks expand it
ranks='r=$OMPI_COMM_WORLD_RANK; exec 3>log.$r; echo early >&3; echo kept >'$temporary'/rank.$r
    if [ $r = 0 ]; then read -r line; seq 100; echo "$line" >&2; fi; : >waits.$r; '$gate'
    cat '$temporary'/rank.$r >&3; if [ $r = 0 ]; then cksum; seq 101 300; fi'
# At the stop, step 1 is over, step 2 has ended with output that is yet to be read, and step 3 runs.
write_job <<EOF
read -r first && echo "script \$first" >$temporary/script && exec 4>journal && echo early >&4
mpirun -n 1 sh -c 'echo one >$temporary/one; echo step 1' </dev/null
{ mpirun -n 1 sh -c 'seq 90000; : >two; exit 3' </dev/null 2>/dev/null; echo \$? >status; } |
    { $gate; cksum >piped; } &
until [ -e two ]; do sleep 0.1; done
{ until [ -e $room/saved ] || [ -e $room/open ]; do sleep 0.1; done; echo late >$temporary/late; : >late; } &
seq 20000 | mpirun -n 2 sh -c '$ranks' >result 2>errors
wait && cat $temporary/{script,one,late} >&4 && cksum
EOF

reset() {
    fresh
    rm -rf "$room/open" "$room/saved" "$temporary"
    mkdir "$temporary" && give "$temporary"
}

results() {
    (cd "$work" && find . -type f -exec cksum {} + | sort -k 3) && cat "$out"
}

run_plainly() {
    local words=(mpirun -n 3 "${heat[@]}")
    [ "$subject" != script ] || words=("$job")
    [ "$subject" != transparent ] || words=(mpirun -n 2 sh -c "$ranks")
    reset && open_ranks
    "${as_user[@]}" "${words[@]}" <"$input" >"$out" 2>"$said" || show=$said give_up "$subject: the plain run"
    results >"$room/expected"
}

# Leaves a stopped or killed run with two snapshots, whose temporary files are gone, as on another host.
stop_a_run() {
    reset
    case $subject in
    script) begin_transparent --script --interval off -- "$job" && await "step 2" step_has_ended 2 ;;
    transparent) begin_transparent -n 2 --interval off -- sh -c "$ranks" ;;
    state)
        begin "${as_user[@]}" LINGER=500 LINGER_TIMES=1000 "LD_PRELOAD=$(reachable "$tools/preload_linger.so")" \
            "$cairn" run -n 3 --dir "$dir" --interval off --grace "$patience" -- "${heat[@]}"
        await_step 0
        ;;
    esac
    [ "$subject" = state ] || await "the ranks" test -e "$work/waits.0" -a -e "$work/waits.1"
    [ "$subject" != script ] || await "the output of step 3" grep -qx 100 "$work/result"
    "${as_user[@]}" "$cairn" snapshot "$dir" >"$said" 2>&1 || show=$said give_up "$subject: no snapshot"
    : >"$room/saved"
    [ "$subject" != script ] || await "a temporary file that only the last snapshot has" test -e "$work/late"
    if [ -n "$is_killed" ]; then
        "${as_user[@]}" "$cairn" snapshot "$dir" >"$said" 2>&1 || show=$said give_up "$subject: no second snapshot"
        kill_job
    else
        kill -TERM "$pid"
        finish
        [ "$code" = 85 ] || give_up "$subject: the stop has status $code"
    fi
    give "$out"
    find "$temporary" -mindepth 1 -delete
    open_ranks
    accepted=()
    has_run=yes
}

resume() {
    "${as_user[@]}" "$cairn" resume "$dir" --quiet >>"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    show=$err
    finish
}

listing() {
    find "$dir" "$work" "$temporary" -printf '%p %s %m %T@\n' 2>/dev/null
}

# verify [OPTION]: sets $verified to the exit status.
verify() {
    local before
    before=$(listing)
    "${as_user[@]}" timeout "$patience" "$cairn" verify "$dir" "$@" >"$said" 2>&1
    verified=$?
    [[ $verified =~ ^(0|1|65|66)$ ]] || show=$said fail "$what: cairn verify has status $verified"
    [ "$before" = "$(listing)" ] || fail "$what: cairn verify has changed a file"
}

is_refused() {
    grep -q '^a resume is refused' "$said"
}

# Resumes the run to its end.
expect_right() {
    local name="$subject: ${accepted[*]}" from
    verify
    from=$(sed -n 's/^the run resumes from snapshot \([0-9]*\)$/\1/p' "$said")
    resume
    has_run=
    if [ "$code" != 0 ]; then
        cat "$said" >>"$err"
        fail "$name: cairn verify has accepted that, but the resume has status $code"
    elif ! results | diff "$room/expected" - >"$room/differences"; then
        show=$room/differences fail "$name: the result is wrong"
    else
        right=$((right + ${#accepted[@]}))
        [ "$subject" = script ] || [ -z "$from" ] || expect_text "$err" "restarted from snapshot $from " "$name"
    fi
    expect_none_left "$name"
}

expect_refusal() {
    local text cure='--start-over|--force|run --dir|consensus|newer Cairn|restore it|< FILE'
    [ "$verified" != 0 ] || show=$said fail "$what: cairn verify reports a refusal with status 0"
    resume
    if [ "$code" = 0 ]; then
        has_run=
        show=$said fail "$what: cairn verify expects a refusal, but the run was resumed"
        return
    fi
    [[ $code =~ ^(2|66)$ ]] || fail "$what: the refusal has status $code"
    for text in "$said" "$err"; do
        grep -qF "$room" "$text" && grep -Eq -- "$cure" "$text" ||
            show=$text fail "$what: the refusal lacks a file or a cure"
    done
    loud=$((loud + 1))
}

# --- the damage ---

# Prints "KIND PATH" for all in DIR. Steps keep their numbers, since each is in another state.
list_files() {
    (cd "$dir" && find . -mindepth 1 -printf '%P\n' | sort) >"$room/paths"
    sed -E 's,^steps/0*([0-9]+),steps/<\1>,; s/[0-9a-f]{8,}/N/g; s/([-./])[0-9a-f]+\b/\1N/g; s/N([-.]N)+/N/g' \
        "$room/paths" | paste -d ' ' - "$room/paths"
}

# Prints "DAMAGE KIND" for each case.
list_cases() {
    local kind path
    list_files | while read -r kind path; do
        echo "delete $kind"
        if [ -s "$dir/$path" ] && [ -f "$dir/$path" ] && [ ! -L "$dir/$path" ]; then
            printf '%s\n' "truncate $kind" "flip $kind"
        fi
    done | sort -u
}

# damage delete|truncate|flip PATH [OFFSET]. Consensus logs are zeros after their first bytes.
damage() {
    local size at value
    file=$dir/$2
    rm -rf "$room/intact"
    if [ "$1" = delete ]; then
        mv "$file" "$room/intact"
        what="delete $2"
        return
    fi
    cp -p "$file" "$room/intact"
    size=$(stat -c %s "$file")
    [[ $2 != *consensus/*/log-* ]] || size=2048
    at=${3:-$(((RANDOM << 15 | RANDOM) % size))}
    what="$1 $2 at $at"
    if [ "$1" = truncate ]; then
        truncate -s "$at" "$file"
    else
        value=$(od -An -tu1 -j "$at" -N 1 "$file")
        printf -v value %x $((value ^ 1 << RANDOM % 8))
        printf %b "\\x$value" | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
    fi
}

# Restores the file from its copy, as a refusal advises.
restore() {
    if [[ $what = delete* ]]; then
        rm -rf "$file" && mv "$room/intact" "$file"
    else
        cat "$room/intact" >"$file" && touch -r "$room/intact" "$file" && give "$file"
    fi
}

# one_case DAMAGE PATH [OFFSET]
one_case() {
    damage "$@"
    verify
    if ! is_refused; then
        [ -z "$every" ] || echo "  accepted with status $verified: $what"
        accepted+=("$what;")
        [ "${#accepted[@]}" -lt "$together" ] || expect_right
        return
    fi
    [ -z "$every" ] || echo "  refused: $what"
    expect_refusal
    [ -n "$has_run" ] || return
    # The ranks set a damaged consensus log aside, so that only the printed cure helps.
    if [[ $what = *consensus/* ]]; then
        eval "$(sed -n 's/^a resume is refused: .*key-value store: //p' "$said")"
    else
        restore
    fi
    verify
    if is_refused; then
        show=$said fail "$what: the cure does not help"
        has_run=
    fi
}

# refused DAMAGE PATH [OFFSET]
refused() {
    local before=$loud
    [ -n "$has_run" ] || stop_a_run
    one_case "$@"
    [ "$loud" -gt "$before" ] || fail "$what: it is not refused"
}

# one_kind DAMAGE KIND: takes a random file of that kind, and of snapshots the newest.
one_kind() {
    local paths path=
    [ -n "$has_run" ] || stop_a_run
    mapfile -t paths < <(list_files | awk -v kind="$2" '$1 == kind { print $2 }')
    [ "${#paths[@]}" -eq 0 ] || path=${paths[RANDOM % ${#paths[@]}]}
    [ -z "$path" ] || [[ $2 != *snapshots/N* ]] || path=${paths[-1]}
    if [ -n "$path" ] && { [ "$1" = delete ] || [ -s "$dir/$path" ]; }; then
        one_case "$1" "$path"
    elif [ "${3-}" != again ]; then # an earlier case has taken it away
        expect_right
        one_kind "$1" "$2" again
    fi
}

# --- cases that every seed has ---

fixed_script() {
    what="no damage"
    verify
    [ "$verified" = 0 ] && grep -q '^step 3 resumes from snapshot' "$said" || show=$said fail "$what: cairn verify"
    refused flip run.json "$(grep -bo job.sh "$dir/run.json" | cut -d: -f1)"
    refused truncate invocation.json 50
    refused delete steps/000003
    refused delete steps/000003/request.json
    refused delete "$(cd "$dir" && echo steps/000003/transparent/*/errors)"
    refused truncate steps/000003/run.json 50
    refused flip steps/000003/tasks/table 1000
    refused flip steps/000002/result 22
    refused flip steps/000002/stdout 500000
    refused truncate steps/000002/stdout 500000
    refused delete "$(cd "$dir" && echo transparent/*/journal/scratch)"
    one_case delete steps/000001
    one_case truncate steps/000003/stdout 0
    [ "${#accepted[@]}" = 2 ] || fail "the loss of what the script has no more use for costs the run"
    one_case flip "$(cd "$dir" && echo steps/000003/transparent/*/output/shown)" 33
}

# No supervisor has written an inventory.
fixed_killed_script() {
    local place
    what="no damage"
    verify
    [ "$verified" = 0 ] || show=$said fail "$what: cairn verify"
    place=$(cd "$dir" && echo transparent/*/journal/scratch/0*1)
    refused truncate steps/000003/stdout 0
    refused delete steps/000002/result
    refused truncate steps/000002/stdout 500000
    refused delete "$(cd "$dir" && printf '%s\n' "$place"/list-* | tail -n 1)"
    refused delete "$place/base"
    refused flip "${place%/*}/origin" 3
    damage flip steps/000002/stdout 500000
    for _ in 1 2; do # A refused resume must not list the damaged file as the right one.
        verify
        expect_refusal
        expect_text "$err" 'steps/000002/stdout has changed' "$what"
    done
    restore
    one_case flip steps/000002/stdout.sums 120
    [ "${#accepted[@]}" = 1 ] || fail "damage to checksums alone costs the run"
}

verify_moved() {
    local as_user=("${ordinary[@]}")
    mv "$work" "$work.moved" && verify
    mv "$work.moved" "$work"
}

fixed_transparent() {
    what="a file of the job that the user has changed"
    file=$work/log.0
    rm -rf "$room/intact" # An earlier case may have left a directory there.
    cp -p "$file" "$room/intact" && echo mine >>"$file"
    verify --json
    grep -q 'log.0' "$said" && ! grep -q '"resume": true' "$said" || show=$said fail "$what: cairn verify --json"
    verify
    expect_refusal
    verify_moved
    grep -q "^a resume is refused: .*$work.moved/log.0" "$said" || show=$said fail "$what: it is not seen after a move"
    restore
    verify_moved
    [ "$verified" = 0 ] || show=$said fail "$what: a move is taken for a change"
    local newest
    newest=snapshots/$(committed "$dir")
    one_case flip "$newest/process-000000.h5" 520 # in HDF5's metadata, which no rank reads
    [ "$verified" = 65 ] && grep -q '^the run resumes from snapshot 2' "$said" || show=$said fail "$what: cairn verify"
    one_case flip "$newest/process-000001.h5" $(($(stat -c %s "$dir/$newest/process-000001.h5") / 2))
    grep -q '^warning: the run falls back from snapshot 2 to 1' "$said" || show=$said fail "$what: no fallback"
}

fixed_state() {
    one_case delete consensus/group-000001/acceptor-000001
    refused delete consensus/group-000001/acceptor-000002
}

sweep() {
    local cases count one other
    subject=${1#killed_} is_killed='' right=0 loud=0 RANDOM=$seed
    [ "$subject" = "$1" ] || is_killed=yes
    echo "- $1, SEED=$seed"
    run_plainly
    stop_a_run
    mapfile -t cases < <(list_cases)
    count=${#cases[@]}
    [ -n "$every" ] || count=4
    if [ -z "$every" ] && declare -F "fixed_$1" >/dev/null; then
        "fixed_$1"
    fi
    while [ $((count -= 1)) -ge 0 ]; do
        other=$((RANDOM % ${#cases[@]}))
        one=${cases[other]}
        cases=("${cases[@]:0:other}" "${cases[@]:other+1}")
        one_kind "${one%% *}" "${one#* }"
    done
    [ -z "$has_run" ] || expect_right
    echo "  $right right, $loud refused"
}

[ $# -gt 0 ] || set -- script transparent state killed_script killed_transparent
for name in "$@"; do
    sweep "$name"
done
report
