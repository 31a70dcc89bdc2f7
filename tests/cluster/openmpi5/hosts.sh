# shellcheck shell=bash disable=SC2154
# Open MPI 5 across two hosts, without a batch system. Read after parts.sh.

# Its mpirun is on the host "head", and begins its daemon on "stone" with this instead of ssh.
make_agent() {
    cat >"$room/agent" <<AGENT
#!/bin/sh
while [ "\${1#-}" != "\$1" ]; do shift; done
shift # the host's name
exec nsenter --net --uts --target ${host_of[stone]} -- unshare --mount sh -c "
    \$*"
AGENT
    chmod +x "$room/agent"
    printf 'head slots=1\nstone slots=2\n' >"$room/hostfile"
}

on_hosts() {
    PRTE_MCA_plm_ssh_agent=$room/agent run nsenter --net --uts --target "${host_of[head]}" -- \
        "$cairn" run --named-state --hostfile "$room/hostfile" "$@"
    expect_no_text "$err" "$noise" "across hosts: $*"
}

across_hosts() {
    local host before heat=("$jobs/heat" --size 240 --steps 700 --work 2000)
    echo "- two hosts: a script that fails on the other one counts; a process is killed there"
    if [ "$(id -u)" -ne 0 ] || ! unshare --net --uts --mount --pid --fork --mount-proc true 2>/dev/null; then
        echo "SKIPPED: only root, where namespaces are allowed, can make hosts"
        return
    fi
    . "$top/tests/cluster/hosts.sh"
    mkdir -p "$room/local"
    printf '127.0.0.1 localhost\n10.78.1.1 head\n10.78.1.2 stone\n' >"$room/hosts"
    make_host head 1 && make_host stone 2 && make_agent || return
    # It fails at once; after the time that mpirun is given to end; behind an unfinished line.
    for before in : 'sleep 3' 'printf half >&2'; do
        # shellcheck disable=SC2016
        on_hosts -n 2 --survive --mpirun-args "--map-by node" --dir "$room/script" --start-over -- \
            sh -c '"$0" --size 50 --steps 50 || exit; [ "$(hostname)" = head ] || { '"$before"'; exit 3; }' "$jobs/heat"
        expect_code 3 "a script that fails on the other host, after $before"
    done
    CAIRN_KILL_WAITS=1 on_hosts -n 2 --spares 1 --interval 0.1 --kill 1@60% --dir "$room/killed" -- "${heat[@]}"
    expect_code 0 "two hosts, killed"
    expect_text "$room/killed/log/mpirun.log" '^.stone:.* with signal' "two hosts: the rank was on the other"
    expect_text "$err" 'rank 1 recovered in place' "two hosts, killed"
    expect_text "$err" 'done in .* 0 restarts' "two hosts, killed"
    cmp -s "$out" "$room/heat.txt" || fail "two hosts, killed: another answer than that of heat_killed"
    end_hosts
}
