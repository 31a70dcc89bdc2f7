# shellcheck shell=bash disable=SC2154
# Read by the tests of this folder, after tests/mpi/common.sh: a cluster on this machine, with a real Slurm.
#
# Each host has a network, a host name, processes (their ids too), mounts and a /dev/shm of its own; "head" holds the bridge that
# joins them, slurmctld, and is where jobs are handed in. All see the same files, as of a shared file system, but for
# $room/local. The hosts die with this shell, even if it is killed with SIGKILL, and their networks and mounts with them.

# The folder goes away even when this shell is killed: nobody writes into this pipe, and its end is the shell's.
exec {leash}> >(trap '' INT TERM HUP && cat >/dev/null && rm -rf "$room")

# shellcheck source=tests/cluster/hosts/cgroups.sh
. "$top/tests/cluster/hosts/cgroups.sh"
# shellcheck source=tests/cluster/hosts/hardware.sh
. "$top/tests/cluster/hosts/hardware.sh"
# shellcheck source=tests/cluster/hosts/debian13_slurm.sh
. "$top/tests/cluster/hosts/debian13_slurm.sh"

unset TMPDIR # each host has a /tmp of its own
declare -A host_of # the first process of each host by name, as seen from here

# No cluster can be made here: say so, and end as skipped.
require_cluster() {
    local missing=() program
    if [ "$(id -u)" -ne 0 ] || ! unshare --net --uts --mount --pid --fork --mount-proc true 2>/dev/null; then
        echo "SKIPPED: only root, where namespaces are allowed, can make hosts"
        exit 77
    fi
    for program in slurmctld slurmd sbatch munged iptables ip setpriv; do
        command -v "$program" >/dev/null || missing+=("$program")
    done
    if [ ${#missing[@]} -gt 0 ]; then
        echo "SKIPPED: there is no ${missing[*]} here (./dev test wide installs them)"
        exit 77
    fi
    if ! unshare --net iptables -A INPUT -i data -j DROP 2>/dev/null; then
        echo "SKIPPED: no iptables in a network of its own"
        exit 77
    fi
}

# on HOST COMMAND...
on() {
    local host=$1
    shift
    nsenter --net --uts --mount --pid --target "${host_of[$host]}" --wd="$room" -- "$@"
}

# The first process of a host. Arguments: its name, then the folders that all hosts share, even those below /tmp.
# shellcheck disable=SC2016
first_process='
    shared=() name=$1 room=$2
    hostname "$name" && mount -t tmpfs tmpfs /dev/shm && mount -t tmpfs tmpfs "$room/local" && mount --bind "$room/hosts" /etc/hosts || exit
    [ ! -f "$room/passwd" ] || mount --bind "$room/passwd" /etc/passwd || exit
    shift
    for folder; do
        exec {fd}<"$folder"
        shared+=("$fd")
    done
    mount -t tmpfs -o mode=1777 tmpfs /tmp || exit
    for folder; do
        mkdir -p "$folder" && mount --no-canonicalize --rbind "/proc/self/fd/${shared[0]}" "$folder" || exit
        shared=("${shared[@]:1}")
    done
    cd / && ip link set lo up && : >"$room/up-$name"
    # Not exec: the first process has to take in orphans.
    while :; do
        sleep infinity &
        wait
    done'

# Make a host. Its number is the last of its address.
make_host() {
    local name=$1 number=$2 outer
    # The outer process waits for the host's first one, and takes it along when it dies.
    setpriv --pdeathsig KILL unshare --net --uts --mount --pid --fork --kill-child --mount-proc bash -c "$first_process" \
        host "$name" "$room" "$top" "$build" >"$room/host-$name.log" 2>&1 &
    outer=$!
    disown "$outer"
    outers+=("$outer")
    until_true 10 test -f "$room/up-$name" || { cat "$room/host-$name.log"; fail "no host $name"; return 1; }
    host_of[$name]=$(pgrep -P "$outer")
    local net=(nsenter --net --target) # from here, since process ids are the host's own inside
    if [ "$name" = head ]; then
        on head ip link add bridge type bridge && on head ip address add "10.78.1.$number/24" dev bridge &&
            on head ip link set bridge up
    else
        "${net[@]}" "${host_of[head]}" ip link add "to-$name" type veth peer name net netns "${host_of[$name]}" &&
            on head ip link set "to-$name" master bridge up &&
            on "$name" ip address add "10.78.1.$number/24" dev net && on "$name" ip link set net up
    fi || fail "no network for $name"
}

# hosts_with_ssh NAME...: "head" and these hosts, which mpirun reaches without a batch system. In the
# place of sshd, each runs the scripts that are named in its pipe, behind the words of $remote_user.
remote_user=()
hosts_with_ssh() {
    local name number=1
    mkdir -p "$room/local" "$room/remote"
    printf '127.0.0.1 localhost\n10.78.1.1 head\n' >"$room/hosts"
    make_host head 1
    for name; do
        echo "10.78.1.$((number += 1)) $name" >>"$room/hosts"
        make_host "$name" "$number"
        mkfifo -m 666 "$room/remote/$name"
        # shellcheck disable=SC2016 # for the shell on the host
        on "$name" setsid --fork bash -c 'while read -r script; do "$@" sh "$script" </dev/null & done' \
            remote "${remote_user[@]}" <>"$room/remote/$name" >"$room/remote-$name.log" 2>&1
    done
    cat >"$room/agent" <<AGENT
#!/bin/sh
while [ "\${1#-}" != "\$1" ]; do shift; done
host=\$1 script=\$(mktemp -p '$room/remote')
shift
printf '%s\n' "\$*" >"\$script" && echo "\$script" >"$room/remote/\$host"
AGENT
    chmod 755 "$room/agent"
    export OMPI_MCA_plm_rsh_agent=$room/agent PRTE_MCA_plm_ssh_agent=$room/agent
}

outers=()
end_hosts() {
    local outer
    for outer in "${outers[@]}"; do
        kill -KILL "$outer" 2>/dev/null
    done
    for outer in "${outers[@]}"; do
        until_true 10 is_dead "$outer" || echo "a host outlives the test: $outer"
    done
    remove_cgroups "${cgroup_of[@]}"
}

# --- Slurm ---

# The hosts of most jobs, and those for jobs that lose some of them. Each kind is a partition of its own.
names=(stone cairn moss)
rough=(fern reed slate)
# These hosts have an older processor, and the feature "old" in place of "new". A cluster that has
# them also has three partitions of these and the hosts in $names: "kinds"; "grace", whose jobs get
# $grace_time seconds when they are preempted; and "owner", whose jobs preempt all others.
older=(flint chalk)
grace_time=30
# A test may choose another epilog, and add lines to slurm.conf.
epilog=$top/slurm/epilog.sh
site_settings=()

# cluster HOST...: the hosts, and Slurm's daemons on them. Its commands are then to be used as `on head sbatch ...`.
# It is the installed Slurm, or the one that unpack_debian13_slurm has put into $TEST_SLURM_ROOT.
cluster() {
    local name number=1
    mkdir -p "$room/local" "$room/state" "$room/slurm-log" "$room/dev"
    make_cgroups
    echo "Name=gpu File=$room/dev/gpu[0-1]" >"$room/gres.conf"
    {
        echo "127.0.0.1 localhost"
        echo "10.78.1.1 head"
        for name in "$@"; do
            echo "10.78.1.$((number += 1)) $name"
        done
    } >"$room/hosts"
    (umask 077 && head -c 128 /dev/urandom >"$room/munge.key")
    cat >"$room/slurm.conf" <<CONF
ClusterName=cairns
SlurmctldHost=head
SlurmUser=root
AuthType=auth/munge
# A job that was requeued begins again when its old credentials have expired.
AuthInfo=socket=$room/local/munge,cred_expire=5
$(configure_cgroups)
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=1024
GresTypes=gpu
SchedulerType=sched/builtin
SchedulerParameters=sched_interval=1,batch_sched_delay=0,sched_min_interval=100000
ReturnToService=2
SlurmctldTimeout=10
SlurmdTimeout=6
InactiveLimit=0
KillWait=30
MinJobAge=600
UnkillableStepTimeout=180
JobRequeue=1
Epilog=$epilog
$(printf '%s\n' "${site_settings[@]}")
# More jobs beside each other than there are cores: they mostly wait.
SlurmdParameters=config_overrides
MpiDefault=none
SwitchType=switch/none
StateSaveLocation=$room/state
SlurmdSpoolDir=$room/local/slurmd
SlurmctldPidFile=$room/local/slurmctld.pid
SlurmdPidFile=$room/local/slurmd.pid
SlurmctldLogFile=$room/slurm-log/slurmctld
SlurmdLogFile=$room/slurm-log/slurmd-%n
SlurmctldDebug=info
SlurmdDebug=info
NodeName=DEFAULT CPUs=12 RealMemory=16384 Gres=gpu:2 State=UNKNOWN
$(for name; do echo "NodeName=$name Features=$(kind_of "$name")"; done)
PreemptType=preempt/partition_prio
PreemptMode=REQUEUE
PartitionName=main Nodes=$(IFS=, && echo "${names[*]}") Default=YES PriorityTier=1 MaxTime=INFINITE State=UP
PartitionName=urgent Nodes=$(IFS=, && echo "${names[*]}") PriorityTier=2 PreemptMode=OFF MaxTime=INFINITE State=UP
PartitionName=spare Nodes=${names[0]} PriorityTier=1 PreemptMode=CANCEL MaxTime=INFINITE State=UP
PartitionName=rough Nodes=$(IFS=, && echo "${rough[*]}") PriorityTier=1 MaxTime=INFINITE State=UP
CONF
    [[ " $* " != *" ${older[0]} "* ]] || partitions_of_both_kinds >>"$room/slurm.conf"
    export SLURM_CONF=$room/slurm.conf XDG_STATE_HOME=$room/index
    mkdir -m 1777 "$XDG_STATE_HOME"
    add_user
    number=1
    make_host head 1
    for name in "$@"; do
        make_host "$name" $((number += 1))
        give_cgroups "$name"
        give_gpus "$name"
        [ "$(kind_of "$name")" = new ] || give_older_processor "$name"
    done
    for name in head "$@"; do
        [ -z "${TEST_SLURM_ROOT-}" ] || give_slurm "$name" "$TEST_SLURM_ROOT"
        start_munge "$name"
    done
    start_controller
    for name in "$@"; do
        start_daemon "$name"
    done
    until_true 30 all_idle || { on head sinfo; fail "the cluster is not ready"; return 1; }
}

kind_of() {
    if [[ " ${older[*]} " == *" $1 "* ]]; then echo old; else echo new; fi
}

partitions_of_both_kinds() {
    local IFS=,
    echo "PartitionName=DEFAULT Nodes=${names[*]},${older[*]} PriorityTier=1 MaxTime=INFINITE State=UP"
    echo "PartitionName=kinds"
    echo "PartitionName=grace GraceTime=$grace_time"
    echo "PartitionName=owner PriorityTier=2 PreemptMode=OFF"
}

# The hosts know the user "ada", who has the ids of nobody, a login shell and the home $room/home.
add_user() {
    { grep -v '^[^:]*:[^:]*:65534:' /etc/passwd && echo "ada:*:65534:65534::$room/home:/bin/bash"; } >"$room/passwd"
    chmod 755 "$room" && chmod 644 "$room/passwd"
    [ ! -f "$room/slurm.conf" ] || chmod 644 "$room/slurm.conf"
    user_directory "$room/home"
    user_cairn=$cairn
    if ! setpriv --reuid=65534 --regid=65534 --clear-groups test -x "$cairn"; then
        mkdir -p "$room/user-tree/bin" && cp "$cairn" "$room/user-tree/bin/"
        cp -R "$build/libexec" "$room/user-tree/" && chmod -R a+rX "$room/user-tree"
        user_cairn=$room/user-tree/bin/cairn
    fi
}

# user_directory PATH: creates it if necessary, and gives it to the user with all that it holds.
user_directory() {
    mkdir -p "$1" && chown -R 65534:65534 "$1"
}

# as_cluster_user DIRECTORY COMMAND...: the user types it there on the login node, with `cairn` in
# PATH.
as_cluster_user() {
    on head setpriv --reuid=65534 --regid=65534 --clear-groups env -C "$1" -u XDG_STATE_HOME HOME="$room/home" \
        USER=ada LOGNAME=ada PATH="${user_cairn%/*}:$PATH" "${@:2}"
}

start_controller() {
    on head slurmctld || fail "no slurmctld"
    until_true 30 on head scontrol ping || fail "slurmctld does not answer"
}

# In order: killed right after a job was handed in it may forget it.
end_controller() {
    on head pkill -TERM -x slurmctld
    until_true 10 no_controller || fail "slurmctld lives"
}

no_controller() {
    ! on head pgrep -x slurmctld >/dev/null
}

# cut_off HOST, heal HOST: nothing comes to it over its network or goes out
cut_off() {
    on "$1" iptables -A INPUT -i net -j DROP && on "$1" iptables -A OUTPUT -o net -j DROP || fail "$1 is not cut off"
}

heal() {
    on "$1" iptables -F
}

start_munge() {
    on "$1" munged --force --socket="$room/local/munge" --key-file="$room/munge.key" \
        --pid-file="$room/local/munged.pid" --log-file="$room/local/munged.log" --seed-file="$room/local/munge.seed" ||
        fail "no munged on $1"
}

# power_off HOST: all of its processes end, and no other host hears of it.
power_off() {
    local all
    cut_off "$1"
    mapfile -t all < <(ps -eo pid=,ppid= | awk -v root="${host_of[$1]}" '{ parent[$1] = $2 } END {
        for (pid in parent) { depth = 0
            for (p = parent[pid]; p in parent && ++depth; p = parent[p]) if (p == root) print depth, pid } }' |
        sort -n | cut -d ' ' -f 2) # parents first, so that none reports the death of its child
    kill -KILL "${all[@]}" 2>/dev/null
}

# power_on HOST: it comes back with empty local disks.
power_on() {
    on "$1" find "$room/local" /dev/shm -mindepth 1 -delete
    clear_cgroups "$1"
    heal "$1"
    start_munge "$1"
    start_daemon "$1"
}

# start_daemon HOST: its slurmd
start_daemon() {
    in_cgroups "$1" slurmd -N "$1" || fail "no slurmd on $1"
}

# One line a node; every one of them is idle.
all_idle() {
    local states
    states=$(on head sinfo --noheader --Node --format=%T) && [ -n "$states" ] && ! grep -qv '^idle$' <<<"$states"
}

node_is() {
    [ "$(on head sinfo --noheader --nodes="$1" --format=%T | sort -u)" = "$2" ]
}

# state_of JOB: as squeue has it, also when it is over
state_of() {
    on head scontrol show job "$1" | sed -n 's/.*JobState=\([A-Z_]*\).*/\1/p'
}
