# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# A job script that works in $scratch on each host, as the examples of computing centres do. It
# prints "phase N:" and waits for the file $gates/N: in phase 1 before its steps, in 2 between them,
# in 3 to 5 within one, and in 6 after it. No phase can be repeated without its undo.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

gates=$room/gates

cat >"$room/pause" <<'EOF'
exec {never}<> <(:)
pause() {
    [ "${rank:-0}" != 0 ] || echo "phase $1:"
    until [ -e "$gates/$1" ]; do read -rt 0.02 -u "$never" || true; done
}
EOF

cat >"$room/task" <<'EOF'
set -e
rank=$OMPI_COMM_WORLD_RANK gates=$1 scratch=$2 results=$3
. "$gates/../pause"
case $4 in
stage)
    mkdir -p "$scratch/of.$rank/at-2/empty" && cd "$scratch/of.$rank"
    cp "$results/input" . && ln input twin && ln -s input pointer
    echo "$rank" >count && echo fixed >at-2/fixed && chmod 440 at-2/fixed && : >old-2
    head -c 5000000 /dev/urandom >large
    [ "$rank" != 0 ] || { rm ../doomed && echo staged >>../input && echo staged >>../log; } ;;
compute)
    cd "$scratch/of.$rank" && rm large && exec 4>>log
    for phase in 3 4 5; do
        read -r value <count && echo $((value * 7 + phase)) >count
        echo "$phase" >&4 && echo "$phase" >>twin
        mv "at-$((phase - 1))" "at-$phase" && mkdir "at-$phase/$phase" "at-$((phase - 1))"
        rm "old-$((phase - 1))" && echo "$phase" >"old-$phase"
        pause "$phase"
    done
    exit 3 ;;
collect)
    cd "$scratch/of.$rank"
    { find . -printf '%p %M\n' | sort && cat pointer count log at-5/fixed && ls ..; } >"$results/result.$rank" ;;
esac
EOF

write_job <<'EOF'
set -e
gates=$1 scratch=$2 results=$PWD
launch=(mpirun -n 2 "${@:3}" bash "$gates/../task" "$gates" "$scratch" "$results")
. "$gates/../pause"
seq 5 >input
mkdir -p "$scratch" && trap 'cd / && rm -r "$scratch"' EXIT
cp input "$scratch" && cd "$scratch" && echo old >doomed
exec 3>>log 5<input
echo begun >&3 && read -r first <&5
pause 1
"${launch[@]}" stage
pause 2
echo between >&3
"${launch[@]}" compute 2>/dev/null || echo "status $?"
pause 6
"${launch[@]}" collect
{ echo "$first" && cat - log <&5 && ls; } >"$results/result"
EOF
chmod a+r "$room/pause" "$room/task"

afresh() {
    what=$1
    echo "- $what"
    fresh
    rm -rf "$gates" && mkdir "$gates"
    : >"$room/shown"
}

stop_job() {
    kill -TERM "$pid"
    finish
    expect_code 85 "$what"
    cp "$out" "$room/shown"
}

lose_job() {
    kill_job
    cp "$out" "$room/shown"
}

step_is_saved() {
    [ "$(in_step "$1" newest_snapshot)" -gt "$2" ]
}

# save_step NUMBER
save_step() {
    local before
    before=$(in_step "$1" newest_snapshot)
    kill -USR1 "$(supervisor_of "$1")"
    await "a snapshot of step $1" step_is_saved "$1" "$before"
}

# The files of the run that has just ended are the right ones.
keep_reference() {
    expect_code 0 "$what"
    rm -rf "$room/reference" && cp -R "$work" "$room/reference" && cp "$out" "$room/reference.out"
}

expect_completion() {
    touch "$gates"/{1..6}
    finish
    cp "$out" "$room/shown"
    expect_code 0 "$what"
    diff "$room/reference.out" "$room/shown" || fail "$what: the output differs"
    diff -r "$room/reference" "$work" || fail "$what: the files differ"
}
