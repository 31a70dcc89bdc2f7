# shellcheck shell=bash
# Hosts a and b, which each mount one store at $mnt with a client in user space, and so have caches
# of their own. A third host runs the servers. A host is a set of namespaces with its own boot id.
# They have only a private network, and end with the test.
#
#   start_hosts glusterfs|moosefs|sshfs|beegfs     the last is the mock fuse/beegfs.c
#   on HOST COMMAND...    runs it there, in $cwd
#   "${via[@]}"           after `go_via HOST`: the same as a prefix, for `run` and `begin`
#   crash HOST            its client loses what it had cached
#   power_on HOST
# shellcheck source=common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
mnt=$room/mnt
cwd=$room
ports=0
declare -A outer_pid first_pid
declare -A host_number=([server]=1 [a]=2 [b]=3)

go_via() {
    via=(nsenter --net --uts --mount --pid --target "${first_pid[$1]}" --
        env -C "$cwd" TMPDIR=/dev/shm/tmp)
}

on() {
    local via
    go_via "$1"
    "${via[@]}" "${@:2}"
}

serve_glusterfs() {
    on server sh -c 'mkdir -p /var/log/glusterfs /run/gluster &&
        mount -t tmpfs tmpfs /var/lib/glusterd && glusterd' &&
        until_true 30 on server gluster volume create v "server:$room/store/brick" force &&
        on server gluster volume start v
}

mount_glusterfs() {
    on "$1" mkdir -p /var/log/glusterfs &&
        on "$1" glusterfs --volfile-server=server --volfile-id=v "$mnt" &&
        until_true 20 on "$1" touch "$mnt/."
}

serve_moosefs() {
    local common=(WORKING_USER=root WORKING_GROUP=root NICE_LEVEL=0) store=$room/store
    mkdir "$store"/{master,server,chunks}
    printf 'MFSM NEW' >"$store/master/metadata.mfs"
    echo '10.79.0.0/24 / rw,alldirs,admin,maproot=0:0' >"$store/exports"
    echo "$store/chunks" >"$store/disks"
    printf '%s\n' "${common[@]}" "DATA_PATH=$store/master" "EXPORTS_FILENAME=$store/exports" \
        >"$store/master.cfg"
    printf '%s\n' "${common[@]}" "DATA_PATH=$store/server" "HDD_CONF_FILENAME=$store/disks" \
        MASTER_HOST=10.79.0.1 >"$store/chunks.cfg"
    on server mfsmaster -c "$store/master.cfg" start &&
        on server mfschunkserver -c "$store/chunks.cfg" start
}

mount_moosefs() {
    on "$1" mfsmount "$mnt" -H 10.79.0.1 -o mfsnice=0 &&
        on "$1" mfssetgoal 1 "$mnt" && on "$1" mfssettrashtime 0 "$mnt"
}

# Each client talks to an sftp-server of its own through a pipe, so no sshd is needed.
serve_sshfs() {
    printf '#!/bin/sh\nexec /usr/lib/openssh/sftp-server\n' >"$room/sftp"
    chmod +x "$room/sftp"
}

mount_sshfs() {
    on "$1" sshfs "server:$room/store" "$mnt" -o "ssh_command=$room/sftp"
}

serve_beegfs() {
    : >"$room/store.refused"
}

mount_beegfs() {
    on "$1" "$tools/mock_beegfs" "$room/store" "$mnt"
}

connect() {
    local host=$1 number=${host_number[$1]} port=port$((++ports))
    if [ "$host" = server ]; then
        on server sh -c 'ip link add switch type bridge &&
            ip address add 10.79.0.1/24 dev switch && ip link set switch up' && "serve_$file_system"
        return
    fi
    nsenter --net --target "${first_pid[server]}" ip link add "$port" type veth \
        peer name net address "02:00:00:00:00:0$number" netns "${first_pid[$host]}" &&
        on server ip link set "$port" master switch up &&
        on "$host" sh -c "ip address add 10.79.0.$number/24 dev net && ip link set net up" &&
        "mount_$file_system" "$host"
}

# The first process of a host runs the scripts whose names the agent writes into its FIFO.
power_on() {
    local host=$1 cwd=$room log=$room/host-$1.log
    rm -f "$room/up-$host" "$room/shell-$host"
    mkfifo "$room/shell-$host"
    cat /proc/sys/kernel/random/uuid >"$room/boot-$host"
    # shellcheck disable=SC2016 # the inner shell expands them
    setpriv --pdeathsig KILL unshare --net --uts --pid --fork --kill-child --mount-proc bash -ec '
        cd "$2"
        hostname "$1"
        ip link set lo up
        for directory in /dev/shm /run /var/log; do mount -t tmpfs tmpfs $directory; done
        mkdir /dev/shm/tmp
        mount --bind hosts /etc/hosts
        mount --bind "boot-$1" /proc/sys/kernel/random/boot_id
        exec 3<>"shell-$1"
        : >"up-$1"
        while read -r script <&3; do TMPDIR=/dev/shm/tmp sh "$script" 3<&- </dev/null & done
        ' host "$host" "$room" >>"$log" 2>&1 &
    outer_pid[$host]=$!
    disown $!
    until_true 20 test -e "$room/up-$host" || show=$log give_up "host $host does not start"
    first_pid[$host]=$(pgrep -P "${outer_pid[$host]}")
    connect "$host" >>"$log" 2>&1 || show=$log give_up "$file_system does not start on $host"
}

crash() {
    [ -n "${outer_pid[$1]-}" ] || return 0
    kill -KILL "${first_pid[$1]-}" "${outer_pid[$1]}" 2>/dev/null
    until_true 20 is_dead "${first_pid[$1]-0}"
    unset "outer_pid[$1]"
}

clean_up_more() {
    crash a
    crash b
    crash server
}

start_hosts() {
    file_system=$1
    needs_root "make hosts"
    case $file_system in
    glusterfs) needs_commands ip glusterd glusterfs ;;
    moosefs) needs_commands ip mfsmaster mfschunkserver mfsmount ;;
    sshfs) needs_commands ip sshfs /usr/lib/openssh/sftp-server ;;
    beegfs) needs_commands ip "$tools/mock_beegfs" ;;
    esac
    [ -c /dev/fuse ] || skip "this machine has no /dev/fuse"
    unshare --net --pid --fork true 2>/dev/null || skip "no namespaces can be made here"
    mkdir "$mnt" "$room/store"
    printf '127.0.0.1 localhost\n10.79.0.1 server\n10.79.0.2 a\n10.79.0.3 b\n' >"$room/hosts"
    cat >"$room/agent" <<AGENT
#!/bin/sh
while [ "\${1#-}" != "\$1" ]; do shift; done
script=\$(mktemp -p '$room') host=\$1
shift
printf '%s\n' "\$*" >"\$script" && echo "\$script" 1<>"$room/shell-\$host"
AGENT
    chmod +x "$room/agent"
    export OMPI_MCA_plm_rsh_agent=$room/agent PRTE_MCA_plm_ssh_agent=$room/agent
    power_on server
    power_on a
    power_on b
}
