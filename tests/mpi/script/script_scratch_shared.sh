#!/bin/bash
# A program, a script and a step each share a temporary directory and two logs with other jobs. They
# are resumed on their host, on one where the others were first, and on the first one again.
# usage: script_scratch_shared.sh [program | script | step | together]...
# shellcheck disable=SC2016 # the commands are for inner shells
# shellcheck source=tests/mpi/script/scratch.bash
. "$(dirname "$0")/scratch.bash"

unshare --uts true 2>/dev/null || skip "only root can make hosts"
# Another file system than DIR's is a host's own. The disks of the other hosts are in $shm/NAME.
shm=$(mktemp -d /dev/shm/cairn-test-XXXXXX) && give "$shm"
common=$shm/disk/user
here=("${as_user[@]}")
clean_up_more() {
    left_over | grep -vx "$$" | xargs -r kill -KILL 2>/dev/null
    rm -rf "$shm"
}

cat >"$room/shares" <<'EOF'
set -e
gates=$1 common=$2
. "$gates/../pause"
mkdir -p "$common"
exec 3>>"$common/open" 4>>"$common/late" 9>"$common/lock"
for phase in 1 2 3 4 5 6; do
    echo "mine $phase" >>"$common/log" && echo "mine $phase" >&3
    echo "$phase" >"$common/state"
    [ "$phase" != 2 ] || { mkdir -p "$common/new" && echo "mine 2" >>"$common/new/log" && echo >"$common/new/own"; }
    pause "$phase"
    [ "$(<"$common/state")" = "$phase" ]
done
echo "mine 6" >&4
EOF
chmod a+r "$room/shares"
write_job <<<'mpirun -n 1 bash "$@"'

go_to() {
    [ -z "$host" ] || mv "$shm/disk" "$shm/$host"
    host=$1
    mkdir -p "$shm/$host" && give "$shm/$host" && mv "$shm/$host" "$shm/disk"
    as_user=(unshare --uts sh -c 'hostname "$0" && exec "$@"' "$host" "${here[@]}")
}

neighbour() {
    "${here[@]}" sh -c "mkdir -p $common && cd $common && $1" || fail "$what: the other job cannot run: $1"
}

# expect_warnings PATTERN...: each is in one, and there are no others.
expect_warnings() {
    local pattern rest
    rest=$(grep warning "$err")
    for pattern; do
        expect_text "$err" "warning: .*$pattern" "$what"
        rest=$(grep -Ev "$pattern" <<<"$rest")
    done
    [ -z "$rest" ] || fail "$what: other warnings: $rest"
}

save() {
    if [ "$mode" = step ]; then save_step 1; else take_snapshot; fi
}

share() {
    local mode=$1 host='' command=(--interval off) aside file holder
    case $mode in
    program) command+=(-n 1 -- bash) ;;
    script) command+=(--script -- bash) ;;
    step) command+=(--script -- "$job") ;;
    esac
    command+=("$room/shares" "$gates" "$common")
    rm -rf "${shm:?}"/*

    afresh "a $mode leaves the files of others alone"
    go_to first
    begin_transparent "${command[@]}"
    reach 1
    neighbour 'echo first 1 | tee -a log open >/dev/null; mkdir gone
        echo not-for-DIR >gone/file; echo not-for-DIR >removed'
    save
    reach 2
    lose_job
    ! grep -rq not-for-DIR "$dir" || fail "$what: DIR has a copy of another job's file"
    neighbour 'echo first 2 | tee -a log new/log >/dev/null; rm -r gone removed; mkdir directory; : >empty; chmod 700 .'
    "${here[@]}" sleep 1000 >"$common/lock" &
    holder=$! && started+=("$holder")
    begin_transparent "${command[@]}"
    reach 3 && stop_job
    [ "/proc/$holder/fd/1" -ef "$common/lock" ] || fail "$what: a lock file was replaced under its holder"
    kill "$holder" && wait "$holder"
    expect_warnings
    expect_lines "$common/log" "$what" 'first '{1,2} 'mine '{1..3}
    expect_lines "$common/new/log" "$what: a log that is newer than the snapshot" 'first 2' 'mine 2'
    [ "$(cd "$common" && stat -c %a . && echo *)" = $'700\ndirectory empty late lock log new open state' ] ||
        fail "$what: the common directory has changed: $(ls -al "$common")"

    what="a $mode joins the files of another host"
    go_to second
    neighbour 'echo second 1 | tee log open late >/dev/null; : >lock; chmod 750 .'
    begin_transparent "${command[@]}"
    reach 4 && save
    reach 5 && lose_job
    expect_warnings
    expect_lines "$common/log" "$what" 'first '{1,2} 'second 1' 'mine '{1..5}
    expect_lines "$common/new/log" "$what: a log whose last line was not written again" 'first 2' 'mine 2'
    [ "$(stat -c %a "$common")" = 750 ] || fail "$what: the mode of the common directory was reset"

    what="a $mode returns to a host where others have written"
    go_to first
    neighbour 'echo first 3 | tee -a log open >/dev/null; echo theirs >state; chmod 600 state'
    touch "$gates"/{1..6}
    run_transparent "${command[@]}"
    expect_code 88 "$what"
    expect_text "$err" 'NOT EXACT: .*/log on second is used by other jobs .* 5 lines' "$what"
    expect_text "$err" 'NOT EXACT: .*/open on second is used by' "$what"
    expect_no_text "$err" 'a resume could not give' "$what: the job has not looked for the other jobs' files"
    expect_lines "$common/log" "$what: the log" 'first '{1..3} 'second 1' 'mine '{1..6}
    expect_lines "$common/open" "$what: the open log" 'first '{1,3} 'second 1' 'mine '{1..6}
    expect_text "$common/late" 'mine 6' "$what"
    aside=$(sed -n 's/.*state on first may have data .* is kept in //p' "$err")
    file=$aside/user/state
    [ "$(stat -c %a "$aside" "$file" | xargs) $(<"$file")" = "700 600 theirs" ] || fail "$what: the file was not kept"
    [ -e "$common/empty" ] && [ -d "$common/directory" ] || fail "$what: files of another job are gone"
}

# Each has a copy of the other's lines too.
move_together() {
    local host='' task tasks=() top=$dir dir
    afresh "a program and a script move to another host together"
    rm -rf "${shm:?}"/*
    go_to first
    for task in 1 2; do
        dir=$top.$task
        begin_transparent --interval off "$([ $task = 1 ] && echo -n1 || echo --script)" -- bash -c '
            gates=$1; . "$gates/../pause"; mkdir -p "$2"
            echo "$0 before" >>"$2/log"; pause 1; echo "$0 after" >>"$2/log"
            ' "$task" "$gates" "$common"
        reach 1 && stop_job
    done
    go_to second
    touch "$gates/1"
    for task in 1 2; do
        "${as_user[@]}" "$cairn" resume "$top.$task" >"$room/log.$task" 2>&1 </dev/null &
        tasks+=($!) started+=($!)
    done
    for pid in "${tasks[@]}"; do
        finish
        [ "$code" = 88 ] || expect_code 0 "$what" # the second to arrive cannot tell whose lines it finds
    done
    expect_lines "$common/log" "$what" {1,2}' '{before,after}
}

[ $# -gt 0 ] || set -- program script step together
for kind; do
    if [ "$kind" = together ]; then move_together; else share "$kind"; fi
done
report
