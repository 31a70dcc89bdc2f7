# shellcheck shell=bash disable=SC2154 # the variables are shared with ../hosts.sh
# Control groups for the nodes of the test cluster. Each node gets one group per controller, below
# the group of the test itself, and sees that group as its /sys/fs/cgroup/CONTROLLER. So Slurm
# touches no other group of this machine, and several clusters can run at once.
#
# This needs version 1 of the controllers. Without it, Slurm follows processes by their parents and
# enforces no limits; a case that needs limits begins with `has_cgroups || return 0`.

controllers=(freezer memory devices cpuacct)
declare -A cgroup_of=() # the cluster's group, by controller

has_cgroups() {
    [ "${#cgroup_of[@]}" -gt 0 ]
}

# remove_cgroups DIRECTORY...: waits for their processes, which must have been killed, to be gone.
remove_cgroups() {
    local group tries
    for group; do
        for ((tries = 0; tries < 600; tries++)); do
            [ -d "$group" ] || break
            # A frozen process does not die.
            find "$group" -name freezer.state -exec sh -c 'echo THAWED >"$1"' thaw {} ';'
            find "$group" -depth -type d -delete || sleep 0.1
        done 2>/dev/null
        [ ! -d "$group" ] || echo "a control group outlives the test: $group"
    done
}

make_cgroups() {
    local controller own groups=()
    for controller in "${controllers[@]}"; do
        own=$(sed -En "s/^[0-9]+:([^:]*,)?$controller(,[^:]*)?://p" /proc/self/cgroup)
        if [ -z "$own" ] || [ ! -w "/sys/fs/cgroup/$controller$own/tasks" ]; then
            left_out "Slurm runs without control groups: version 1 of the $controller controller is not writable"
            cgroup_of=()
            return
        fi
        cgroup_of[$controller]=/sys/fs/cgroup/$controller${own%/}/${room##*/}
    done
    groups=("${cgroup_of[@]}")
    # The groups go away even if the test is killed with all its children: this process is none of
    # them, and the pipe ends with the last process of the test.
    # shellcheck disable=SC2034 # it only stays open
    exec {cgroup_leash}> >(exec setsid --fork bash -c "$(declare -f remove_cgroups)"'
        cat; remove_cgroups "$@"' remove-cgroups "${groups[@]}" >/dev/null 2>&1 {leash}>&-)
    mkdir "${groups[@]}" || fail "no control groups"
}

# give_cgroups HOST
give_cgroups() {
    local controller
    for controller in "${!cgroup_of[@]}"; do
        mkdir "${cgroup_of[$controller]}/$1" &&
            on "$1" mount --bind "${cgroup_of[$controller]}/$1" "/sys/fs/cgroup/$controller" ||
            fail "no $controller group for $1"
    done
}

# clear_cgroups HOST: removes the groups of the jobs that it ran when it lost its power.
clear_cgroups() {
    local group
    for group in "${cgroup_of[@]}"; do
        remove_cgroups "$group/$1"/slurm*
    done
}

# in_cgroups HOST COMMAND...: runs it there, with the host's groups as the root of all groups.
in_cgroups() {
    has_cgroups || { on "$@"; return; }
    # shellcheck disable=SC2016 # for the shell on the host
    on "$1" sh -ec 'for name in $0; do echo $$ >"/sys/fs/cgroup/$name/cgroup.procs"; done
        exec unshare --cgroup "$@"' "${controllers[*]}" "${@:2}"
}

# Prints the lines of slurm.conf that depend on control groups, and writes cgroup.conf.
configure_cgroups() {
    # Even if it is unused, Slurm's plugin for version 2 would want to talk to systemd.
    echo CgroupPlugin=cgroup/v1 >"$room/cgroup.conf"
    if ! has_cgroups; then
        printf '%s\n' ProctrackType=proctrack/linuxproc TaskPlugin=task/none JobAcctGatherType=jobacct_gather/linux
        return
    fi
    printf '%s\n' ProctrackType=proctrack/cgroup TaskPlugin=task/cgroup JobAcctGatherType=jobacct_gather/cgroup
    # Cores are not constrained, because the nodes claim more of them than this machine has.
    printf '%s\n' ConstrainRAMSpace=yes ConstrainSwapSpace=yes ConstrainDevices=yes >>"$room/cgroup.conf"
}
