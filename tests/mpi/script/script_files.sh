#!/bin/bash
# Files that a job script and its steps share, while either side is killed or the run is stopped.
# With an argument, only the cases whose names contain it are run.
# timeout: 300
# wide
# covers: src/command/supervisor/steps src/transparent/task src/transparent/journal
# shellcheck disable=SC2016 # for the job scripts
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

gates=$room/gates
only=${1-}
wrapper=()

# afresh WHAT <<EOF: the job script. `step FUNCTION ARG...` runs one of its functions as a step.
# `gate NAME` waits until the test opens it, and shows that by the name of its process.
afresh() {
    what=$1
    [[ $what == *"$only"* ]] || return 1
    fresh
    rm -rf "$gates" && mkdir "$gates"
    : >"$room/all.err"
    {
        echo "gates=$gates"
        cat <<'EOF'
gate() { bash -c 'exec {never}<> <(:); until [ -e "$0" ]; do read -rt 0.05 -u $never; done; exit 0' "$gates/$1"; }
step() { mpirun -n "${ranks:-1}" bash -c "gates=$gates; $(declare -f); $*"; }
EOF
        cat
    } | write_job
}

# start OPTION...: starts or resumes the run. Snapshots are taken only on demand.
start() {
    out=$room/out err=$room/all.err
    compose --script --grace "$patience" --interval off "$@" -- "$job"
    "${as_user[@]}" "${wrapper[@]}" "${cairn_line[@]}" >"$out" 2>>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    show=$err
}

await_gate() {
    await "gate $1" waits_at "$1"
}

# The pattern must not find grep itself.
waits_at() {
    grep -qszx "$gates/[${1:0:1}]${1:1}" /proc/[0-9]*/cmdline
}

open_gates() {
    (cd "$gates" && touch "$@")
}

# `cairn snapshot` would save the steps too.
save_script() {
    local before
    before=$(newest_snapshot)
    : >"$dir/snapshot-requests/request-1"
    await "a snapshot of the script" has_snapshot_above "$before"
}

# expect_file NAME WORD...
expect_file() {
    [ "$(xargs <"$work/$1")" = "${*:2}" ] || fail "$what: $1 has '$(xargs <"$work/$1")' instead of '${*:2}'"
}

expect_end() {
    finish
    expect_code 0 "$what"
    expect_none_left "$what"
}

expect_silence() {
    ! grep -qv 'resuming the unfinished run' "$err" || fail "$what: there are warnings"
}

# await_claim PART MODE: that part has such a claim, or waits for it if MODE is in upper case.
await_claim() {
    await "the claim $2 of part $1" compgen -G "$dir/steps/claims/*/*.$2.$1.*"
}

if afresh "open files: a step appends, renames, replaces and removes" <<'EOF'; then
change() {
    echo step >>appended
    mv renamed renamed.1 && echo step >renamed
    echo step >new && mv new replaced
    rm removed made && rmdir empty
    gate changed
}
exec 3>>appended 4>>renamed 5>>replaced 6>>removed
mkdir empty && echo first | tee made /dev/fd/{3,4,5,6} >/dev/null
step change
for fd in 3 4 5 6; do echo second >&$fd; done
mkdir empty && echo second >made
gate written
echo third >&3
EOF
    start
    await_gate changed && kill_step 1 && await_gate changed && kill_step 0
    open_gates changed && await_gate written && kill_step 0 && await_gate written
    stop_by TERM && start
    open_gates written && expect_end
    expect_file appended first step second third
    expect_file renamed.1 first second
    expect_file renamed step
    expect_file replaced step
    expect_file made second
    [ ! -e "$work/removed" ] || fail "$what: the removed file is back"
    expect_silence
fi

if afresh "open files: the other part moves them into other directories" <<'EOF'; then
write() {
    exec 4>running/deep/result 5>running/single
    echo one >&4 && echo one >&5
    mkdir logs && mv log logs/script
    gate written
    echo two >&4 && echo two >&5
    gate again
}
mkdir -p running/deep done box
exec 3>log && echo one >&3
step write 3>&- &
gate move
mv running case1 && mv case1 done && mv done/case1/single box && mv box done
mkdir -p running/deep && echo next >running/deep/result
gate moved
wait
echo two >&3
EOF
    start
    await_gate written && kill_step 0 && open_gates move && await_gate moved
    kill_step 1 && open_gates written && await_gate again && kill_step 1
    open_gates again moved && expect_end
    expect_file done/case1/deep/result one two
    expect_file done/box/single one two
    expect_file logs/script one two
    expect_file running/deep/result next
fi

if afresh "foreign changes are still refused" <<'EOF'; then
change() { echo step >>shared; gate changed; }
exec 3<>shared 4>own
step change
gate later
echo script >&3
EOF
    start
    await_gate changed && kill_job
    echo user >>"$work/own"
    start && finish
    expect_code 66 "$what: beside a step's change"
    expect_text "$err" 'own has another size' "$what"
    : >"$work/own" && start
    open_gates changed && await_gate later && stop_by TERM
    echo user >>"$work/shared"
    start && finish
    expect_code 66 "$what: after a step's change"
    expect_text "$err" 'shared has another size' "$what"
fi

if afresh "the hard links of other journals are not counted" <<'EOF'; then
use() { gzip second && rm scratch && gate removed; }
ln first second && rm first
exec 3>>scratch
step use
EOF
    seq 9 >"$work/first" && give "$work/first"
    start
    await_gate removed && save_script && open_gates removed && expect_end
    [ -e "$work/second.gz" ] || fail "$what: gzip has seen another link"
    expect_silence
fi

turns() {
    afresh "$1" <<'EOF' || return 0
add() {
    for i in 1 2; do gate $1$i; echo $1$i >>results; done
    gate $1
}
step add a &
gate second
step add b &
gate script
echo script >>results
gate end
wait
EOF
    start
    await_gate a1 && open_gates second && await_gate b1
    open_gates a1 && await_gate a2
    open_gates b1 && await_gate b2
    in_step 1 has_snapshot_above 0 || fail "$what: the first step has taken no snapshot"
    kill_step 1 && kill_step 2 && await_gate b2
    open_gates a2 && await_gate a && open_gates script && await_gate end
    kill_job && start
    open_gates b2 && await_gate b && stop_by TERM && start
    open_gates a b end && expect_end
    expect_file results a1 b1 a2 script b2
    expect_silence
}
turns "steps and script append to one file"

# Each holds a file that the other one waits for, so both are saved within a waiting call.
crosswise() {
    afresh "$1" <<'EOF' || return 0
cross() { echo $1 >>$1; gate $1; echo $1 >>$2; gate end$1; }
step cross a b &
step cross b a &
wait
EOF
    start
    await_gate a && await_gate b && open_gates a b && await_gate enda && await_gate endb
    kill_step 1 && kill_step 2
    open_gates enda endb && expect_end
    expect_file a a b
    expect_file b b a
}
crosswise "steps wait for each other"
wrapper=("$(reachable "$tools/plain_no_listener")")
crosswise "steps wait for each other, with ptrace"
wrapper=()

if afresh "the script overwrites a step's input" <<'EOF'; then
compute() { gate before$1; read -r value <input; gate after$1; echo $value >out.$1; }
echo one >input
step compute 1 &
gate next
echo two >input
step compute 2
wait
EOF
    start
    open_gates before1 && await_gate after1
    rm "$gates/before1" && kill_step 1 && await_gate before1
    open_gates next && await_claim 0 W
    "${as_user[@]}" "$cairn" snapshot "$(step_dir 1)" >/dev/null || fail "$what: cairn snapshot"
    open_gates before1 && await_gate before2 && kill_step 1
    open_gates after1 before2 after2 && expect_end
    expect_file out.1 one
    expect_file out.2 two
    expect_silence
fi

# There are fewer claims than a tenth of the files that were read.
expect_few_claims() {
    local count
    count=$(find "$dir/steps/claims" -mindepth 2 -type f | wc -l)
    [ "$count" -lt 300 ] || fail "$what: there are $count claims"
}

if afresh "many files: a step reads them, and the script overwrites one" <<'EOF'; then
train() {
    for epoch in 1 2; do
        cat *.in data/*/* >/dev/null && read -r value <data/9/99 && echo "epoch $epoch: $value"
        gate epoch$epoch
    done
}
step train >log &
gate note
echo script >note.txt
gate overwrite
echo new >data/9/99
gate overwritten
wait
EOF
    mkdir -p "$work/data/"{0..9} && touch "$work/data/"{0..9}/{0..199} "$work/"{1..1000}.in
    echo old >"$work/data/9/99" && give "$work/data/9/99"
    start
    await_gate epoch1 && open_gates note && await_gate overwrite
    expect_few_claims
    ! in_step 1 has_snapshot_above 0 || fail "$what: a file beside the input has cost the step a snapshot"
    "${as_user[@]}" "$cairn" snapshot "$(step_dir 1)" >/dev/null || fail "$what: cairn snapshot"
    open_gates epoch1 && await_gate epoch2
    expect_few_claims
    open_gates overwrite && await_gate overwritten && kill_step 1
    open_gates epoch2 overwritten && expect_end
    expect_file log epoch 1: old epoch 2: old
    expect_silence
fi

# A run that release 67d0f18d has begun lacks the file `extensions`.
if afresh "many files: a step reads them again after its rollback" <<'EOF'; then
train() { gate before; cat data/* >/dev/null; read -r value <data/99; gate after; echo $value >out; }
step train &
gate overwrite
echo new >data/99
wait
EOF
    mkdir "$work/data" && touch "$work/data/"{0..999} && echo old >"$work/data/99" && give "$work/data/99"
    start
    open_gates before && await_gate after && kill_job
    rm "$gates/before" "$dir/steps/claims/extensions" && start && await_gate before
    open_gates before && await_gate after && expect_few_claims
    [ ! -e "$dir/steps/claims/extensions" ] || fail "$what: a resume has made the mark"
    rm "$gates/before" && kill_step 1 && await_gate before
    "${as_user[@]}" "$cairn" snapshot "$(step_dir 1)" >/dev/null || fail "$what: cairn snapshot"
    open_gates overwrite && await_claim 0 P
    open_gates before && await_gate after && expect_silence
    for claim in "$dir"/steps/claims/*/*.y.1.33.*; do mv -f "$claim" "${claim%.*}.1"; done # they expire
    await_text "$work/data/99" new
    open_gates after && finish
    expect_code 88 "$what"
    expect_text "$err" 'NOT EXACT: the job script changes .*/data/99, among many files that step 1 had read' "$what"
    expect_file out old
    expect_file data/99 new
fi

if afresh "a step consumes what another has made" <<'EOF'; then
produce() { gate start; mkdir box && echo $(date +%s%N) >box/value; gate made; }
consume() { gate consume; cp box/value copy; gate consumed; }
step produce &
gate second
step consume
wait
EOF
    start
    open_gates start && await_gate made && open_gates second consume && await_gate consumed
    kill_step 1
    open_gates made consumed && expect_end
    cmp -s "$work/box/value" "$work/copy" || fail "$what: the copy is of a value that was undone"
fi

if afresh "the script watches a step's log" <<'EOF'; then
work() { echo one >log; gate one; echo two >>log; gate two; }
step work &
until grep -qs one log; do sleep 0.05; done
exec 3<log
gate watching
until grep -q two log; do sleep 0.05; done
gate watched
wait
cat <&3 >seen
EOF
    start
    await_gate one && await_gate watching && save_script && open_gates watching one && await_gate watched
    kill_step 0
    ! in_step 1 has_snapshot_above 0 || fail "$what: the step had to take a snapshot"
    expect_silence
    open_gates two watched && expect_end
    expect_file seen one two
fi

if afresh "a rollback of what the script has read is harmless if the same bytes come again" <<'EOF'; then
work() { echo one >log; gate one; }
step work &
until grep -qs one log; do sleep 0.05; done
gate read
wait
EOF
    start
    await_gate one && await_gate read && kill_step 1
    open_gates one read && expect_end
    expect_silence
fi

if afresh "a holder that cannot be saved" <<'EOF'; then
hold() { exec 3</proc/1/stat; echo step >>results; gate held; }
step hold &
gate append
echo script >>results
gate appended
wait
EOF
    start
    await_gate held && open_gates append && await_gate appended
    await_text "$err" 'the job script uses .*/results after step 1, which cannot be saved'
    in_step 1 kill_program 0 && finish
    expect_code 66 "$what"
    expect_file results step script
fi

# The kills meet the parts at any moment of a handover. SEED repeats the choice of the victims.
RANDOM=${SEED:=$$}
if afresh "random kills, SEED=$SEED" <<'EOF'; then
add() {
    for i in {1..8}; do
        echo $1.${OMPI_COMM_WORLD_RANK-0}.$i >>results && echo $i >$1.new.$$ && mv $1.new.$$ latest
        sleep 0.2
    done
}
ranks=2 step add a &
step add b &
add script
wait
EOF
    start --interval 1 --restarts 100 --unless-done 0
    for lines in 3 7 11 15 19 23; do
        await "$lines results" has_lines "$work/results" . $lines
        victim=$((RANDOM % 3))
        if [ $victim = 0 ]; then victim=$(program_of 0); else victim=$(in_step $victim program_of 0); fi
        [ -z "$victim" ] || kill -KILL "$victim" 2>/dev/null
    done
    expect_end
    printf '%s\n' {a.0,a.1,b.0,script.0}.{1..8} | diff - <(sort "$work/results") || fail "$what: the results differ"
    [ "$(cd "$work" && echo *)" = "latest results" ] || fail "$what: files are left"
fi

report
