# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with ../common.sh and the tests
# Read by the tests of --transparent, instead of ../common.sh. Their runs are an ordinary user's,
# with $work as the working directory and $dir as DIR. With as_caller=yes, root stays root.
#
# The tests are divided by what they save and restore: images/ has processes and the course of a
# run, and files/, messages/ and streams/ have the rest. This directory has what several share.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../common.sh"

[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build has no --transparent"
[ -n "${as_caller-}" ] || has_ordinary_user /bin/sh || skip "there is no ordinary user"
work=$room/work
dir=$room/state/run
input=/dev/null # of the runs

# reachable FILE: prints its path, or that of a copy if the ordinary user cannot run it.
reachable() {
    if "${ordinary[@]}" test -x "$1"; then
        echo "$1"
    else
        mkdir -p "$room/programs" && cp "$1" "$room/programs/" && echo "$room/programs/${1##*/}"
    fi
}

if ! "${ordinary[@]}" test -x "$cairn"; then
    mkdir -p "$room/tree/bin" && cp "$cairn" "$room/tree/bin/" && cp -R "$build/libexec" "$room/tree/"
    chmod -R a+rX "$room/tree"
    cairn=$room/tree/bin/cairn
fi

# The prefix of a command that the user runs. The variable marks its processes for expect_none_left.
# `input=FILE begin_transparent` exports that variable, and Cairn would see another command.
as_user=("${ordinary[@]}" env -u input -C "$work" -u XDG_STATE_HOME "HOME=$room/home" "TEST_OWNER=$room")

# give PATH...: they become the user's.
give() {
    [ "${#ordinary[@]}" -eq 0 ] || chown -R 65534:65534 "$@"
}

# An empty $work, and no $dir.
fresh() {
    rm -rf "$work" "$room/state"
    mkdir -p "$work" "$room/state" "$room/home" && give "$work" "$room/state" "$room/home"
}
fresh

# --- the form of the command ---

# A test types `cairn run --transparent`, unless it sets readme_form=yes before it reads this file.
# Then it types `cairn mpirun -n N PROGRAM`, or `cairn SCRIPT`. FORM=run overrides that.
# `cairn mpirun` repeats no line of standard error after a rollback, and its companions keep their
# first environment. So a test that counts such lines, or changes a mock's variable, cannot use it.
[ "${FORM-}" != run ] || readme_form=
typed_launcher=(mpirun --oversubscribe)

# The file $notes has Cairn's notes, such as "restarted from snapshot". The README's form writes
# them only to its log. Warnings, errors and the program's own lines are always in $err.
[ -n "${readme_form-}" ] || declare -n notes=err

# compose OPTION... -- PROGRAM ARG...: sets the array $cairn_line to the command in the test's form.
compose() {
    local placement=()
    if [ -z "${readme_form-}" ]; then
        cairn_line=("$cairn" run --transparent --dir "$dir" "$@")
        return
    fi
    notes=$dir/log/mpirun.log
    cairn_line=("$cairn" --dir "$dir")
    while [ "$1" != -- ]; do
        # mpirun would bind a single rank to one core, where its threads never run at once.
        [ "$1 $2" != '-n 1' ] || placement+=(--bind-to none)
        case $1 in
        -n) placement+=("$1" "$2") && shift ;;
        --script) ;;
        *) cairn_line+=("$1") ;;
        esac
        shift
    done
    [ "${#placement[@]}" -eq 0 ] || cairn_line+=("${typed_launcher[@]}" "${placement[@]}")
    cairn_line+=("${@:2}")
}

# The notes of an earlier command must not be taken for those of the next.
forget_notes() {
    [ ! -f "$notes" ] || : >"$notes"
}

# expect_unsaid PATTERN WHAT: no message has it, of whatever level.
expect_unsaid() {
    expect_no_text "$err" "$@"
    [ "$notes" != "$err" ] || return 0
    [ -s "$notes" ] || fail "$2: there is no log"
    show=$notes expect_no_text "$notes" "$@"
}

# begin_transparent OPTION... -- PROGRAM ARG...: as `begin`. $pid is that of `cairn`.
begin_transparent() {
    check_environment
    out=$room/out err=$room/err
    : >"$out" && : >"$err"
    compose "${long_grace[@]}" "$@"
    forget_notes
    "${as_user[@]}" "${cairn_line[@]}" >"$out" 2>"$err" <"$input" &
    pid=$!
    started+=("$pid")
    show=$err
}

# The same to its end: sets $code.
run_transparent() {
    begin_transparent "$@"
    finish
}

# run_cairn ARG...: as `run`, for any command `cairn ARG...` of the user.
run_cairn() {
    run "${as_user[@]}" "$cairn" "$@"
}

# as_service FUNCTION ARG...: its `cairn` is the main process of a service of systemd.
as_service() {
    # shellcheck disable=SC2016 # for the inner shell
    local as_user=("${as_user[@]}" sh -c 'SYSTEMD_EXEC_PID=$$ exec "$@"' sh)
    "$@"
}

# by_way lanes|fabric|companions COMMAND...: the messages of its run take that way, also on one
# host.
by_way() {
    case $1 in
    lanes) "${@:2}" ;;
    fabric) CAIRN_SHARED_MEMORY=0 "${@:2}" ;;
    companions) CAIRN_SHARED_MEMORY=0 CAIRN_FABRIC=off "${@:2}" ;;
    esac
}

# Only a build with libfabric has this program.
has_fabric() {
    [ -x "$tools/program_stranger" ]
}

# Ends the test where no static program can be saved.
needs_bare_agent() {
    [ "$(uname -m)" = x86_64 ] || { left_out "the bare agent exists only for x86-64" && report; }
    "${ordinary[@]}" unshare --map-root-user --pid --time --fork --mount-proc true 2>/dev/null ||
        { left_out "static programs: there are no PID and time namespaces" && report; }
}

# The warning of a run that cannot use the fabric.
fallback='messages between [a-z0-9 ]* go through the companions'

# --- waiting: each of these gives the test up if the run ends first ---

# Prints what is needed to understand a hang that may never happen again.
describe_hang() {
    local events
    echo "The test waits in line ${BASH_LINENO[-2]}. These are the processes and the last events of its run:"
    job_processes | xargs ps --forest -o pid,stat,wchan:16,args -p | cut -c1-160
    while read -r events; do
        tail -n 6 "$events" | sed "s|^|${events#"$dir"/}: |" | cut -c1-240
    done < <(find "$dir" -name events.jsonl 2>/dev/null | sort)
}

# await_arrival GATE: the program creates the file at-GATE when it has come that far.
await_arrival() {
    await "gate $1" test -e "$work/at-$1"
}

# The number of the newest committed snapshot, or 0.
newest_snapshot() {
    local name
    name=$(committed "$dir")
    echo $((10#${name:-0}))
}

has_snapshot_above() {
    [ "$(newest_snapshot)" -gt "$1" ]
}

# Waits until one more snapshot is committed. It may have been recorded before the call.
await_snapshot() {
    await "a new snapshot" has_snapshot_above "$(newest_snapshot)"
}

# Requests a snapshot and waits for it, in a run with `--interval off`.
take_snapshot() {
    local before
    before=$(newest_snapshot)
    kill -USR1 "$pid"
    await "the requested snapshot" has_snapshot_above "$before"
}

# await_recoveries COUNT: so many deaths of this command are over, in place or by a relaunch.
await_recoveries() {
    await_text "$notes" '; restart [0-9]+ of |recovered in place' "$1"
}

# A launch, and a recovery in place, each begin a new life of the ranks. The supervisor records that
# they compute a moment after they do, so a life that a test ends at once may lack that event.
# count_lives prints how many have begun, and the number of the last one that has computed.
count_lives() {
    awk '/"event":"launch"|"recovery":"in_place"/ { begun++ } /"event":"computing"/ { computed = begun }
        END { print begun + 0, computed + 0 }' "$dir/log/events.jsonl"
}

# has_computed LIFE: the ranks have computed in that life, or in a later one.
has_computed() {
    local counts
    counts=$(count_lives) && [ "${counts#* }" -ge "$1" ]
}

next_life() {
    local counts
    counts=$(count_lives) && echo $((${counts% *} + 1))
}

# --- the processes of the run on this host ---

# below PID: its descendants, parents first.
below() {
    local file children child
    for file in /proc/"$1"/task/*/children; do
        children=()
        { read -ra children <"$file"; } 2>/dev/null
        for child in "${children[@]}"; do
            echo "$child"
            below "$child"
        done
    done
}

# Each of the next takes a rank, and fails if there is no such process now.
companion_of() {
    local id
    id=$(rank_pid "$dir" "$1") && [ -n "$id" ] && ! is_dead "$id" && echo "$id"
}

keeper_of() {
    local words
    { read -ra words <"$dir/status/keeper-$(printf %06d "$1")"; } 2>/dev/null && ! is_dead $((10#${words[5]})) &&
        echo $((10#${words[5]}))
}

# All processes of the rank's program. The first is the one that the command names. A restored rank
# has further keepers.
processes_of() {
    local keeper id name
    keeper=$(keeper_of "$1") && for id in $(below "$keeper"); do
        { read -r name <"/proc/$id/comm"; } 2>/dev/null && [ "$name" != cairn-keeper ] && echo "$id"
    done | grep .
}

# program_of RANK [NAME]: the first of them, or the first with this name (of at most 15 characters).
program_of() {
    local id name
    for id in $(processes_of "$1"); do
        { read -r name <"/proc/$id/comm"; } 2>/dev/null || continue
        if [ "$name" = "${2:-$name}" ]; then
            echo "$id"
            return
        fi
    done
    return 1
}

# kill_program RANK [NAME]: waits until it exists.
kill_program() {
    await "the program of rank $1" program_of "$@"
    must_kill "$(program_of "$@")"
}

job_processes() {
    echo "$pid"
    below "$pid"
}

left_over() {
    inspect grep -lzxF "TEST_OWNER=$room" /proc/[0-9]*/environ 2>/dev/null | cut -d/ -f3
    inspect find /proc/[0-9]*/cwd -maxdepth 0 \( -lname "$work" -o -lname "$work/*" \) 2>/dev/null | cut -d/ -f3
}

is_none_left() {
    [ -z "$(left_over)" ]
}

# expect_none_left WHAT: no process of the user's runs is left. The test itself must not be in
# $work.
expect_none_left() {
    until_true 10 is_none_left || fail "$1: processes are left: $(left_over | xargs -r ps -o pid,stat,args -p)"
}

# As a power failure does: `cairn run` and all below it get SIGKILL at once.
kill_job() {
    local all
    mapfile -t all < <(job_processes)
    kill -KILL "${all[@]}" 2>/dev/null
    wait "$pid" 2>/dev/null
    forget_started "$pid"
    expect_none_left "a killed job"
}

# What a failed test has left would keep the machine busy.
clean_up_more() {
    left_over | grep -vx "$$" | xargs -r kill -KILL 2>/dev/null
}
