# shellcheck shell=bash disable=SC2034
# Read by the tests of this folder: where things are, a folder that goes away again, and checks that name what failed.
set -u
build=${CAIRN_BUILD:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)/build}
top=${CAIRN_SOURCE:-$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)}
cairn=$build/bin/cairn
jobs=$build/jobs
tools=$build/tests
on_libcairnmpi=(env "LD_PRELOAD=$build/src/libcairnmpi.so") # before a plain program, with --named-state
# How many times slower than a good machine this one may be: every limit and every deadline of a wait is that much longer. They are
# there to end what hangs, and prove nothing else.
slowness=${CAIRN_TEST_SLOW:-4}
# So many seconds are given to a command, or an option of one, that only ends what hangs.
patience=$((50 * slowness))

# The folder of a test is on the disk; with in_memory=yes, set before this file is read, in memory, if a GiB is free there and programs
# may be run. For tests that would be as slow as the disk is, and prove nothing about it: a process that is killed loses no file.
place_of_room() {
    local probe free=0
    [ -z "${in_memory-}" ] || free=$(df --output=avail --block-size=1M /dev/shm 2>/dev/null | tail -n 1)
    if [ "${free:-0}" -ge 1024 ] && probe=$(mktemp -p /dev/shm 2>/dev/null); then
        echo '#!/bin/sh' >"$probe" && chmod +x "$probe" && "$probe" 2>/dev/null && echo /dev/shm && rm "$probe" && return
        rm "$probe"
    fi
    echo "$outside"
}
outside=${TMPDIR:-/tmp}
room=$(mktemp -d "$(place_of_room)/cairn-test-XXXXXX")
# It goes away even when this shell is killed: nobody writes into this pipe, and its end is the shell's and its children's.
exec {leash}> >(trap '' INT TERM HUP && exec >/dev/null 2>&1 && cat && rm -rf "$room")
# One mpirun that ends takes away the folder that all share in /tmp while another one begins there, which then fails. And what
# is left by those that are killed goes with the rest.
mkdir -m 1777 "$room/tmp" && export TMPDIR=$room/tmp
# The runs of a test are not for the `cairn ls --all` of whoever runs it.
export XDG_STATE_HOME=$room/index-of-runs

# With plain_environment=yes, set before this file is read, a test runs as a user's job does. It has
# no variable that configures Cairn, MPI or their libraries, and gets no option from these files.
is_plain() {
    [ -n "${plain_environment-}" ]
}

# Sets the array $found_settings to the names of such variables in the environment.
find_settings() {
    local name
    found_settings=()
    for name in "${!CAIRN_@}" "${!OMPI_@}" "${!PRTE_@}" "${!PMIX_@}" "${!HWLOC_@}" "${!FI_@}" "${!UCX_@}" \
        "${!MPIR_@}" "${!HYDRA_@}" "${!OMP_@}"; do
        case $name in
        CAIRN_BUILD | CAIRN_SOURCE | CAIRN_TEST_SLOW | OMPI_ALLOW_RUN_AS_ROOT*) ;;
        *) [[ ${!name@a} != *x* ]] || found_settings+=("$name") ;;
        esac
    done
}

# Precedes each command that these files start for a test.
check_environment() {
    is_plain || return 0
    find_settings
    [ "${#found_settings[@]}" -eq 0 ] || give_up "the environment is not plain: ${found_settings[*]}"
}

# test_setting NAME=VALUE...: exports them, unless the test has a plain environment.
test_setting() {
    is_plain || export "${@?}"
}

if is_plain; then
    find_settings
    unset "${found_settings[@]}"
    long_grace=()
else
    long_grace=(--grace "$patience")
fi
# libfabric looks for all kinds of fast networks whenever a program begins, and the tests have none.
test_setting FI_PROVIDER=tcp
# Every rank examines the machine through hwloc, whose plugins load X11 and OpenCL, and which reads
# each PCI device. In a virtual machine that is a third of what an empty job costs.
test_setting HWLOC_PLUGINS_PATH=/nonexistent HWLOC_COMPONENTS=-linux:pci,-linux:io
# The mocks of tests/mpi/preload are for Cairn's own processes too.
test_setting CAIRN_OWN_PRELOAD=/preload_
# Variables switch the mocks on, and a run that one has disturbed resumes without it.
test_setting 'CAIRN_IGNORE_VARIABLES=*'
# Protocol cores are held to their invariants after each step.
test_setting CAIRN_CHECK=1
# Several jobs share few cores, and each rank would spin in MPI until the last one has begun.
test_setting OMPI_MCA_mpi_yield_when_idle=1

# Nobody writes into this pipe, and it does not end: to wait a moment without a process for it.
exec {never}<> <(:)
# An emulated host takes long to start a program, so its tests set $fixed_nap to poll less often.
nap() {
    read -rt "${fixed_nap:-$1}" -u "$never" || true
}
failures=0
raw=() # for a plain mpirun, whose output is looked at: that of Open MPI 5 mixes streams without
case $(mpirun --version 2>/dev/null) in *'(Open MPI) 5.'*) raw=(--output :RAW) ;; esac
started=() # process ids that a test put into the background
running=   # and the one that it waits for
as_user=() # precedes a command that the user of the run types

# Jobs that `cairn serve` has started in DIR $1 go on without it, also when a check has failed.
end_jobs_in() {
    local lock pid
    for lock in "$1"/jobs/*/lock; do
        pid=$(sed -n 's/^process \([0-9]*\) on .*/\1/p' "$lock" 2>/dev/null)
        if [ -n "$pid" ] && ! flock --nonblock "$lock" true; then
            kill -TERM "$pid" && until_true 20 flock --nonblock "$lock" true
        fi
    done
}

clean_up() {
    local pid
    [ "$BASHPID" -eq $$ ] || return # a part of a pipeline that ends by an error in its words comes here, too
    for pid in $running "${started[@]}"; do
        kill -TERM "$pid" 2>/dev/null && sleep 0.2
        kill -KILL "$pid" 2>/dev/null
    done
    if declare -F clean_up_more >/dev/null; then
        clean_up_more
    fi
    umount --lazy "$room/small" 2>/dev/null
    rm -rf "$room"
    exec {leash}>&- # or this shell may wait for the one that waits for it
}
trap clean_up EXIT
trap 'exit 130' INT TERM

fail() {
    failures=$((failures + 1))
    echo "FAILED: $*"
    if [ -n "${show-}" ] && [ -f "$show" ]; then
        sed 's/^/    | /' "$show" | tail -n 25
    fi
}

# What follows would only wait for what will not come.
give_up() {
    fail "$@"
    report
}

# What this machine cannot show. ./dev test ends with these lines.
left_out() {
    echo "SKIPPED: $(basename "$0" .sh): $*"
}

# The whole test.
skip() {
    left_out "$@"
    exit 77
}

# call_number NAME: prints the number of a system call on this processor.
call_number() {
    cc -E -P -include sys/syscall.h -x c - <<<"SYS_$1" | tail -n 1
}

# small_disk SIZE: one at $room/small, or false, where none can be made.
small_disk() {
    mkdir -p "$room/small"
    [ "$(id -u)" -eq 0 ] && mount -t tmpfs -o "size=$1" none "$room/small" 2>/dev/null && return
    left_out "a full disk: no small one can be mounted here"
    return 1
}

# Makes every name in a hostfile a host: this machine with that host name and a /dev/shm of its own.
# Skips the test where that cannot be done.
use_named_hosts() {
    if [ "$(id -u)" -ne 0 ] || ! unshare --uts --mount true 2>/dev/null; then
        skip "only root can make hosts"
    fi
    cat >"$room/agent" <<'AGENT'
#!/usr/bin/env bash
[ "$1" != -x ] || shift # Hydra's
host=$1
shift
exec unshare --uts --mount bash -c 'hostname "$0"; mount -t tmpfs tmpfs /dev/shm; exec bash -c "$*"' "$host" "$@"
AGENT
    chmod +x "$room/agent"
    export OMPI_MCA_plm_rsh_agent=$room/agent PRTE_MCA_plm_ssh_agent=$room/agent HYDRA_LAUNCHER_EXEC=$room/agent
    export OMPI_MCA_reachable=weighted # Open MPI 5 finds no route from an address to itself otherwise
}

# Somebody whom permissions hold back runs a command: this user, or nobody where that is root. False: nobody cannot reach file $1.
ordinary=()
has_ordinary_user() {
    [ "$(id -u)" -ne 0 ] || ordinary=(setpriv --reuid=65534 --regid=65534 --clear-groups)
    chmod 755 "$room"
    "${ordinary[@]}" test -x "$1" && return
    left_out "no permission: nobody but root can reach $1"
    return 1
}

# inspect COMMAND...: it reads private files in /proc of the ordinary user's processes. Root needs
# CAP_SYS_PTRACE for that, and lacks it in a container.
inspect() {
    local name bits
    while read -r name bits && [ "$name" != CapEff: ]; do :; done </proc/self/status
    if ((0x$bits >> 19 & 1)); then "$@"; else "${ordinary[@]}" "$@"; fi
}

# A moved run needs these namespaces.
need_user_namespaces() {
    "${ordinary[@]}" unshare --user --map-current-user --mount true 2>/dev/null || skip "the user can make no namespace"
}

# Run a command: its output goes to $out, its errors to $err, its status to $code. A limit of time, in seconds of a good machine, since
# a hang is a failure.
limit=60
run() {
    check_environment
    out=$room/out err=$room/err
    # Not in the foreground: a signal to this shell would wait for its end.
    timeout --foreground -k 5 "$((limit * slowness))" "$@" >"$out" 2>"$err" </dev/null &
    running=$!
    wait "$running"
    code=$?
    running=
    show=$err
    [ "$code" -ne 124 ] || fail "no end within $((limit * slowness)) s: $*"
}

# must_run COMMAND...: as `run`, for a preparation without which the test cannot go on.
must_run() {
    run "$@"
    [ "$code" -eq 0 ] || give_up "$*"
}

# As `run`, but in the background; its id is $pid. Wait for it with finish. When `cairn run` is told
# to stop its job has time for a last snapshot.
begin() {
    check_environment
    [[ "$1 ${2-}" != *cairn\ run ]] || set -- "$1" run "${long_grace[@]}" "${@:3}"
    out=$room/out err=$room/err
    : >"$out" && : >"$err" # at once: what the run before has said must not be taken for this one's
    "$@" >"$out" 2>"$err" </dev/null &
    pid=$!
    started+=("$pid")
    show=$err
}

# The same for a run that is to be stopped before its job ends by itself: begin_slowly MICROS command..., where the job waits for
# MICROS in each step (--work).
begin_slowly() {
    local work=$1
    shift
    LINGER=$work LD_PRELOAD=$tools/preload_linger.so${LD_PRELOAD:+:$LD_PRELOAD} begin "$@"
}

# The same for a job of few steps that must not be over before the test has done something to it: each step waits 100 times as long until
# let_go. This costs less processor time than many steps do.
begin_lasting() {
    rm -f "$room/let-go"
    LINGER_UNTIL=$room/let-go LINGER_TIMES=${LINGER_TIMES:-100} begin_slowly "$@"
}

# The same for `scan --read-rate`, which waits 10 ms at a time. It reads plain text six times as
# slowly.
begin_lasting_scan() {
    LINGER_TIMES=${LINGER_TIMES:-30} begin_lasting 10000 "$@"
}

let_go() {
    : >"$room/let-go"
}

# begin_gated PATTERN command...: whoever opens a file of such a path waits there until open_gate.
begin_gated() {
    : >"$room/gate"
    GATE=$room/gate GATE_AT=$1 LD_PRELOAD=$tools/preload_gate.so begin "${@:2}"
}

open_gate() {
    rm "$room/gate"
}

# These two are `run` for the many short jobs that a test starts without `cairn run`. They omit the
# search for fast networks, which takes longer than such a job, and the daemon of a singleton.
run_mpirun() {
    OMPI_MCA_pml=ob1 run mpirun --oversubscribe "${raw[@]}" "$@"
}

run_singleton() {
    OMPI_MCA_pml=ob1 OMPI_MCA_ess_singleton_isolated=1 run "$@"
}

# A process lives, and is no zombie. $since is when it began: its id may be given again.
still_lives() {
    local line words
    { read -r line <"/proc/$1/stat"; } 2>/dev/null || return 1
    read -ra words <<<"${line##*) }"
    since=${words[19]}
    [ "${words[0]}" != Z ]
}

finish() {
    local ticks=0 since begun=
    while still_lives "$pid" && [ "${begun:=$since}" = "$since" ]; do
        if [ $((ticks += 1)) -gt $((limit * slowness * 20)) ]; then
            fail "no end within $((limit * slowness)) s: $(ps -o pid,stat,wchan,args -p "$pid")"
            kill -KILL "$pid"
            break
        fi
        nap 0.05
    done
    wait "$pid"
    code=$?
    forget_started "$pid"
}

# forget_started PID: it was reaped, so its number may be another process's by the time of clean_up.
forget_started() {
    local one still_started=()
    for one in "${started[@]}"; do
        [ "$one" = "$1" ] || still_started+=("$one")
    done
    started=("${still_started[@]}")
}

# Wait until a condition (a command) holds: `until_true SECONDS command...`, seconds of a good machine
until_true() {
    local ticks=$(($1 * slowness * 20))
    shift
    while ! "$@" >/dev/null 2>&1; do
        [ $((ticks -= 1)) -gt 0 ] || return 1
        nap 0.05 # a condition is often a program that has to be started
    done
}

# --- waiting: each of these gives the test up if it waits in vain ---

# A test may define describe_hang, which prints what is needed to understand the failure.
give_up_waiting() {
    if declare -F describe_hang >/dev/null; then
        describe_hang
    fi
    give_up "${what:+$what: }waited in vain for $1"
}

# await_within SECONDS WHAT COMMAND...: waits until the command succeeds, also if no run lives.
await_within() {
    until_true "$1" "${@:3}" || give_up_waiting "$2"
}

# Sets $has_held if the condition holds.
holds_or_ended() {
    "$@" && has_held=yes || ! still_lives "$pid"
}

# await WHAT COMMAND...: waits for $limit seconds until the command succeeds, but not beyond the end
# of the run $pid. A condition that has held once is not tested again, since it may pass.
await() {
    local has_held=
    until_true "$limit" holds_or_ended "${@:2}"
    [ -n "$has_held" ] || "${@:2}" >/dev/null 2>&1 || give_up_waiting "$1"
}

# has_lines FILE PATTERN COUNT: at least so many.
has_lines() {
    [ "$(grep -Ec -- "$2" "$1")" -ge "$3" ]
}

# await_text FILE PATTERN [COUNT]
await_text() {
    await "'$2' in ${1##*/}" has_lines "$1" "$2" "${3:-1}"
}

# await_text_midway FILE PATTERN: as await_text, and the run must not have ended by then.
await_text_midway() {
    await_text "$@"
    still_lives "$pid" || give_up "${what:+$what: }the run has ended after '$2'"
}

# await_message PATTERN: waits for a line on standard error that should come soon.
await_message() {
    await_within 30 "the message '$1'" grep -Eq -- "$1" "$err"
}

# reach PHASE: leads a program that prints "phase N:" and then waits for the file $gates/N. It opens
# the gates before that phase, and waits until its line is shown.
reach() {
    local phase
    for ((phase = 1; phase < $1; phase++)); do
        : >"$gates/$phase"
    done
    await_text "$out" "^phase $1:"
}

# --- snapshots and stops of the run $pid ---

# ask_for_snapshot [DIR]: `cairn snapshot` takes one. Sets $snapshot to its number.
# shellcheck disable=SC2120 # DIR is optional
ask_for_snapshot() {
    snapshot=$(timeout "$patience" "$cairn" snapshot "$@" 2>"$room/said") ||
        show=$room/said give_up "${what:+$what: }no snapshot"
}

# ask_to_stop [DIR]: `cairn stop` succeeds. What it has printed is in $room/said.
# shellcheck disable=SC2120 # DIR is optional
ask_to_stop() {
    timeout --foreground -k 5 "$((limit * slowness))" "${as_user[@]}" "$cairn" stop "$@" \
        >"$room/said" 2>&1 </dev/null || show=$room/said give_up "${what:+$what: }cairn stop $*"
}

# finish_stopped [WHAT]: the run ends with the status of one that can be resumed.
finish_stopped() {
    finish
    expect_code 85 "${1:-${what:+$what: }a stop}"
}

# stop_run [DIR]: `cairn stop` saves the run and ends it.
# shellcheck disable=SC2120 # DIR is optional
stop_run() {
    ask_to_stop "$@"
    finish_stopped
}

# stop_by SIGNAL [WHAT]: that signal saves the run and ends it.
stop_by() {
    kill "-$1" "$pid"
    finish_stopped "${2-}"
}

# --- checks ---

expect_code() {
    [ "$code" -eq "$1" ] || fail "$2: exit status $code instead of $1"
}

# expect_text FILE PATTERN WHAT, and its contrary
expect_text() {
    grep -Eq -- "$2" "$1" || fail "$3: '$2' is not in $(basename "$1")"
}

expect_no_text() {
    if grep -Eq -- "$2" "$1"; then
        fail "$3: '$2' is in $(basename "$1")"
    fi
}

# expect_count FILE PATTERN COUNT
expect_count() {
    local lines
    lines=$(grep -Ec -- "$2" "$1")
    [ "$lines" -eq "$3" ] || fail "$what: '$2' is in ${1##*/} $lines times instead of $3"
}

# --- deaths: a test that kills nobody proves nothing ---

# With all of its threads: until the last one has ended, its sockets and locks live on.
is_dead() {
    ! [ -d "/proc/$1" ] || [ "$(grep -cE '^(State:.[XZ]|Threads:.[01]$)' "/proc/$1/status" 2>/dev/null)" = 2 ]
}

is_stopped() {
    grep -qs '^State:.T' "/proc/$1/status"
}

# must_kill PID...: all of them live, are killed at once, and are dead when this returns.
must_kill() {
    local id
    for id in "${@:-}"; do
        [ -n "$id" ] && ! is_dead "$id" || fail "nobody to be killed: process id '$id'"
    done
    kill -KILL "$@" 2>/dev/null
    for id in "$@"; do
        until_true 10 is_dead "$id" || fail "process id $id was killed, and lives on"
    done
}

# How often the job of $err has got over a death: by a new launch, in place, or without the one that died.
got_over() {
    grep -cE '; restart [0-9]+ of |recovered in place|is lost; the others continue' "$err"
}

# expect_deaths COUNT WHAT: `cairn run --kill` has killed, and the job has got over it so often; COUNT+: at least.
expect_deaths() {
    local times
    times=$(got_over)
    [ "$times" -eq "${1%+}" ] || { [ "$1" != "${1%+}" ] && [ "$times" -gt "${1%+}" ]; } ||
        fail "$2: got over a death $times times instead of $1"
}

# The newest snapshot in a folder that has its commit record, or nothing.
# Neither this nor the next starts a program: some tests ask 50 times a second.
committed() {
    local record newest=
    for record in "$1"/snapshots/*/snapshot.h5; do
        [ ! -f "$record" ] || newest=${record%/*}
    done
    [ -z "$newest" ] || echo "${newest##*/}"
}

has_committed() {
    compgen -G "$1/snapshots/*/snapshot.h5" >/dev/null
}

# Processes of the launch that `cairn run` (process id $1) has going: mpirun and its ranks, by parentage, so that nobody else's is met.
mpirun_of() {
    pgrep -P "$1" -x 'mpirun|orterun|prterun|mpiexec.hydra' | head -n 1
}

ranks_of() {
    local mpirun
    mpirun=$(mpirun_of "$1")
    [ -n "$mpirun" ] || return
    if [ "$(<"/proc/$mpirun/comm")" = mpiexec.hydra ]; then # below its proxy, each has a cairn-rank
        mpirun=$(pgrep -P "$mpirun") && mpirun=$(pgrep -d , -P "$mpirun") || return
    fi
    pgrep -P "$mpirun"
}

# --- heartbeats: only these functions know where they are ---

# heartbeats DIR [RANK]: a line for each rank, or for one. Changes of phase and vote show at once.
# A new attempt and the first step show for four ranks every 0.1 s. Later steps show ever more
# seldom: 0.1 s late after 2 s, and 1 s late after 6 s (docs/internals/polling.md).
heartbeats() {
    "$top/tests/heartbeats" "$@"
}

# rank_pid DIR RANK
rank_pid() {
    heartbeats "$1" "$2" | sed -n 's/.* pid \([0-9]*\) .*/\1/p'
}

# pid_of RANK: the same in $dir.
pid_of() {
    rank_pid "$dir" "$1"
}

# Prints the hosts of the ranks of $dir, on one line.
rank_hosts() {
    heartbeats "$dir" | sed -n 's/.* host \([a-z]*\) .*/\1/p' | xargs
}

# rank_shows DIR RANK PATTERN
rank_shows() {
    heartbeats "$1" "$2" | grep -Eq -- "$3"
}

# ranks_show DIR COUNT PATTERN: exactly so many do.
ranks_show() {
    [ "$(heartbeats "$1" | grep -Ec -- "$3")" -eq "$2" ]
}

# --- histories of program_coord_load: its folder is $hist ---

newest_kept() {
    find "$hist" -name 'kept-*'
}

# All that was written down so far is linearizable, and what was acknowledged is there.
judge() {
    local kept since left=$outside/cairn-history-$$
    "$tools/program_coord_load" --join "$hist"/history-* >"$room/history" 2>"$room/verdict" ||
        show=$room/verdict fail "$1: the history cannot be read"
    if ! "$tools/program_linear" "$room/history" >"$room/verdict" 2>&1; then
        cp "$room/history" "$left"
        show=$room/verdict fail "$1: not linearizable; see $left"
    fi
    for kept in $(newest_kept); do
        since=$(sed -n '1s/^begin //p' "$kept")
        awk -v since="$since" '$4 == "put" && $5 ~ /^kept/ && $7 == "ok" && $3 < since { print $5, $6 }' "$room/history" |
            sort >"$room/acknowledged"
        sort "$kept" | comm -23 "$room/acknowledged" - >"$room/missing"
        [ ! -s "$room/missing" ] || show=$room/missing fail "$1: $(wc -l <"$room/missing") acknowledged keys are missing"
    done
    [ -n "$(newest_kept)" ] || fail "$1: nobody listed the keys at the end"
    rm -f "$hist"/kept-*
    echo "  $1: $(cat "$room/verdict")"
}

# Every history of a process that lives, but for those of the processes named, has grown since `mark`.
mark() {
    wc -c "$hist"/history-* >"$room/mark"
}

grown() {
    local size file
    while read -r size file; do
        case " $* " in
        *" $(sed 's/.*history-\([0-9]*\)-.*/\1/' <<<"$file") "*) continue ;;
        esac
        ! is_dead "${file##*-}" || continue
        [ "$(stat -c %s "$file")" -gt $((size + ${enough:-1000})) ] || return 1
    done < <(grep -v ' total$' "$room/mark")
}

report() {
    if [ "$failures" -gt 0 ]; then
        echo "$failures checks failed"
        exit 1
    fi
    echo "all is well"
    exit 0
}
