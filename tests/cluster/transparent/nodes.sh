# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# An ordinary user's transparent runs on the hosts in $nodes, without a batch system. Read after
# tests/mpi/transparent/common.sh.
# shellcheck source-path=SCRIPTDIR source=../hosts.sh
. "$(dirname "${BASH_SOURCE[0]}")/../hosts.sh"
require_cluster
clean_up_more() {
    end_hosts
}

make_hosts() {
    mkdir "$room/remote" && give "$room/remote"
    remote_user=("${ordinary[@]}" env "HOME=$room/home")
    hosts_with_ssh "${nodes[@]}"
    as_user=(nsenter --net --uts --mount --pid --target "${host_of[head]}" -- "${as_user[@]}")
}

# The user's processes on these hosts, by their ids outside.
processes_on() {
    local name id
    for name; do
        for id in $(below "${host_of[$name]}"); do
            ! grep -qs '^Uid:.65534' "/proc/$id/status" || is_dead "$id" || echo "$id"
        done
    done
}

is_empty() {
    [ -z "$(processes_on "$@")" ]
}

# signal_hosts SIGNAL HOST...
signal_hosts() {
    processes_on "${@:2}" | xargs -r kill "-$1" 2>/dev/null
}

# begin_on_hosts 'HOST:SLOTS...' OPTION... -- PROGRAM ARG...: three ranks.
begin_on_hosts() {
    tr ' ' '\n' <<<"$1" | sed 's/:/ slots=/' >"$room/hostfile"
    begin_transparent -n 3 --hostfile "$room/hostfile" "${@:2}"
}

expect_hosts() {
    [ "$(rank_hosts)" = "$1" ] || fail "$what: the ranks are on $(rank_hosts) instead of $1"
}

# A process may have forked after it was listed.
kill_rest() {
    signal_hosts KILL head "${nodes[@]}"
    is_empty head "${nodes[@]}"
}

fail_all() {
    local all
    mapfile -t all < <(job_processes && processes_on head "${nodes[@]}")
    kill -KILL "${all[@]}" 2>/dev/null
    wait "$pid" 2>/dev/null
    until_true 10 kill_rest || give_up "$what: processes have survived"
    cp "$out" "$room/shown"
}

snapshot_on_hosts() {
    local before
    before=$(newest_snapshot)
    kill -USR1 "$(pgrep -P "$pid")"
    await "a snapshot" has_snapshot_above "$before"
}
