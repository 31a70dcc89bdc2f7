# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with seed.sh and plan.bash
# The actions of a plan. Each does to a run what a user or a machine might.

old_places=()

# enter DIRECTORY: it is the working directory from now on.
enter() {
    work=$1 dir=$1/cairn-job.sh
    as_user=("${ordinary[@]}" env -C "$work" "HOME=$room/home" "TEST_OWNER=$room")
}

# --- gates ---

await_gate() {
    await "gate $1" test -e "$gates/$1.reached"
}

release() {
    : >"$gates/$1.open"
}

# linger MILLISECONDS
linger() {
    local seconds
    printf -v seconds 0.%03d "$1"
    nap "$seconds"
}

# --- starting ---

# Each of these two opens descriptor 8, the standard output of a command without a redirection.
open_terminal() {
    if [ ! -s "$room/tty" ]; then
        script -qc "tty >'$room/tty'; exec sleep infinity" /dev/null </dev/null >"$room/terminal" 2>&1 &
        started+=($!)
        disown
        until_true 10 test -s "$room/tty" || give_up "there is no terminal"
    fi
    exec 8>"$(<"$room/tty")"
}

open_pipe() {
    exec 8> >(exec cat >>"$room/pipe")
}

# launch REDIRECTION ARGUMENT...: cairn in a process group of its own, as from an interactive shell.
# A request to stop would be lost before it has launched the script.
launch() {
    local launches
    launches=$(step_events 0 launch)
    "${as_user[@]}" setsid env --default-signal=INT bash -c "exec \"\$@\" $1" - "$cairn" "${@:2}" \
        </dev/null >/dev/null 2>>"$err" &
    pid=$!
    started+=("$pid")
    await "the launch" has_step_events 0 launch $((launches + 1))
}

# start OPERATOR: the command of the run, with that redirection of its output.
start() {
    launch "$(redirections "$1")" run "${options[@]}" --grace "$patience" -- ./job.sh
}

# resume WAY [OPTION]: by the repeated command with `>` or `>>`, or by `cairn resume` without a
# redirection.
resume() {
    case $1 in
    overwriting) start '>' ;;
    appending) start '>>' ;;
    terminal | pipe)
        "open_$1"
        launch '>&8 8>&-' resume "${@:2}"
        exec 8>&-
        ;;
    esac
}

# --- stopping ---

# A recovery from an earlier kill may still be under way, and ends the request with status 75.
snapshot() {
    "${as_user[@]}" "$cairn" snapshot --timeout "$patience" >/dev/null 2>>"$err"
    code=$?
    [ "$code" -eq 75 ] || expect_code 0 "cairn snapshot"
}

expect_stopped() {
    finish
    [ "$code" -eq 85 ] || give_up "status $code after a stop"
    expect_none_left "a stop"
}

stop() {
    "${as_user[@]}" "$cairn" stop >/dev/null 2>>"$err" || fail "cairn stop: status $?"
    expect_stopped
}

# As Ctrl-C does.
interrupt() {
    kill -INT -- "-$pid"
    expect_stopped
}

# --- killing ---

# list_roles PID ROLE: adds "ROLE PID NAME" to $processes for each descendant of a process.
list_roles() {
    local file children child name role
    for file in /proc/"$1"/task/*/children; do
        children=()
        read -ra children <"$file"
        for child in "${children[@]}"; do
            read -r name <"/proc/$child/comm" || continue
            case $2:$name in
            *:cairn-keeper) role=keeper ;;
            keeper:*) role=$program_role ;;
            shell:* | command:*) role='command' ;;
            rank:*) role=rank ;;
            *:cairn-companion) role=companion ;;
            *:mpirun | *:orterun | *:prterun) role=mpirun ;;
            supervisor:*) role=step ;;
            *) role=helper ;;
            esac
            processes+=("$role $child $name")
            if [ "$role" = step ]; then
                program_role=rank list_roles "$child" "$role"
            else
                list_roles "$child" "$role"
            fi
        done
    done
} 2>/dev/null

# try_kill ROLE NUMBER: one of the processes that have this role, or of all if none has.
try_kill() {
    local processes=() candidates=() process role id name
    program_role=shell list_roles "$(supervisor_of 0)" supervisor
    for process in "${processes[@]}"; do
        [[ $process != "$1 "* ]] || candidates+=("$process")
    done
    [ ${#candidates[@]} -gt 0 ] || candidates=("${processes[@]}")
    [ ${#candidates[@]} -gt 0 ] || return
    read -r role id name <<<"${candidates[$2 % ${#candidates[@]}]}"
    still_lives "$id" && kill -KILL "$id" && outcome="$role $name"
}

# The victim may have ended by itself, and between two launches there is none.
kill_one() {
    until_true "$limit" holds_or_ended try_kill "$@"
    [ -n "$outcome" ] || give_up "seed $seed: there is no process to kill"
}

# kill_run supervisor|everything
kill_run() {
    if [ "$1" = everything ]; then
        kill_job
    else
        kill -KILL "$pid" && wait "$pid"
        expect_none_left "the job dies with its supervisor"
    fi
} 2>/dev/null

# --- moving ---

# Any write to a file or a directory changes its ctime.
describe_place() {
    [ ! -e "$1" ] || find "$1" -printf '%p %y %m %s %T@ %C@\n' | sort
}

# move TOOL kept|removed|reused: the second says what becomes of the old place. One that is reused
# gets a new case with the same names.
move() {
    local old=$work new=$room/places/${#old_places[@]} tool=$1
    [ "$tool" != rsync ] || command -v rsync >/dev/null || tool='cp' outcome="with cp, as rsync is missing"
    case $tool in
    mv) "${ordinary[@]}" mv "$old" "$new" ;;
    cp) "${ordinary[@]}" cp -a "$old" "$new" ;;
    tar)
        "${ordinary[@]}" mkdir "$new" &&
            "${ordinary[@]}" tar --warning=no-file-ignored -cC "$old" . | "${ordinary[@]}" tar -xpC "$new"
        ;;
    rsync) "${ordinary[@]}" rsync -a ${has_hard_links:+-H} "$old/" "$new" ;;
    esac || give_up "$tool has failed"
    [ "$2" = kept ] || rm -rf "$old"
    if [ "$2" = reused ]; then
        mkdir "$old" && write_case "$old" && echo "another case" | tee -a "$old"/{input,table,a,b} >"$old/job.out"
        give "$old"
    fi
    describe_place "$old" >"$room/place-${#old_places[@]}"
    old_places+=("$old")
    enter "$new"
}

expect_old_places_untouched() {
    local index
    for index in "${!old_places[@]}"; do
        expect_same "the old place $index" "$room/place-$index" <(describe_place "${old_places[index]}")
    done
}
