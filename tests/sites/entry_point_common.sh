# shellcheck shell=bash
# Containers with Cairn as pid 1, and with the volumes /work and /results on disks of their own.
# Buildah builds the recipe's Dockerfile on a base of local files, and gives each container a new
# layer. bubblewrap runs it without a network, and shows it this machine's /usr.
# shellcheck disable=SC2034 # the tests read the variables
plain_environment=yes
# shellcheck source=tests/sites/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

needs_root "make containers"
needs_commands buildah bwrap mkfs.ext4 mkfs.xfs
containers=0 first_process='' options=()

clean_up_more() {
    umount --lazy "$room"/{work,results,store} 2>/dev/null
}

builder() {
    buildah --root "$room/store/root" --runroot "$room/store/run" --storage-driver overlay "$@"
}

# make_disk NAME TYPE
make_disk() {
    mkdir "$room/$1" && truncate -s 4G "$room/$1.img" && "mkfs.$2" -q "$room/$1.img" &&
        mount -o loop "$room/$1.img" "$room/$1"
}

make_disk store ext4 || skip "no loop device can be mounted"
{ make_disk work ext4 && make_disk results xfs; } || skip "no XFS can be mounted"
app=$room/context/app
mkdir -p "$app" "$room/context/cairn/bin" "$room/gates"

make_base() {
    local container root name
    container=$(builder from scratch) && root=$(builder mount "$container") || return
    mkdir -p "$root"/{etc,usr,home} && mkdir -m 1777 "$root/tmp" && mkdir -m 777 "$root/home/job"
    ln -s usr/{bin,sbin,lib,lib64} "$root"
    for name in passwd group ld.so.cache alternatives openmpi; do
        [ ! -e "/etc/$name" ] || cp -a "/etc/$name" "$root/etc"
    done
    for name in early late; do
        echo "of the image" >"$root/home/job/$name" && chmod 666 "$root/home/job/$name"
    done
    builder config --env PATH=/usr/bin "$container" && builder commit -q --rm "$container" localhost/base
}

# Builds the image with what is in $app.
build_image() {
    cp "$cairn" "$room/context/cairn/bin" && cp -a "$build/libexec" "$room/context/cairn"
    chmod -R a+rX "$room/context" "$room/gates"
    make_base >/dev/null || give_up "the base image cannot be made"
    builder build -q --pull-never --network none --build-arg BASE=localhost/base -t localhost/job \
        -f "$top/packaging/recipes/Dockerfile" "$room/context" >/dev/null || give_up "the Dockerfile does not build"
    read -r directory entry_point image_path < <(builder inspect --type image --format \
        '{{with .OCIv1.Config}}{{.WorkingDir}} {{index .Entrypoint 0}} {{index .Env 0}}{{end}}' localhost/job)
}

# afresh WHAT UID: empties the volumes.
afresh() {
    what=$1 user=$2
    echo "$what"
    find "$room"/{work,results,gates} -mindepth 1 -delete
    chown "$user:$user" "$room"/{work,results}
}

# Attaches the volumes anew, and in the other order, so that their device numbers change.
attach_volumes() {
    local name names=(work results)
    ((containers % 2 == 0)) || names=(results work)
    umount "$room"/{work,results}
    for name in "${names[@]}"; do
        mount -o loop "$room/$name.img" "$room/$name" || give_up "$what: $name cannot be attached"
    done
}

# start COMMAND...: in a new container, whose name is $host or else a new one.
start() {
    local name=${host:-pod-$containers} service=CACHE$containers address=192.0.2.$containers
    containers=$((containers + 1))
    attach_volumes
    layer=$(builder mount "$(builder from --pull-never localhost/job)") || give_up "$what: no layer"
    echo "127.0.0.1 localhost $name" >"$layer/etc/hosts"
    inside=(setpriv --reuid "$user" --regid "$user" --clear-groups --pdeathsig KILL --inh-caps -all
        --bounding-set '-all,+chown,+dac_override,+fowner,+kill,+setuid,+setgid'
        env -i -C "$directory" "$image_path" HOME=/home/job "HOSTNAME=$name" "KUBERNETES_SERVICE_HOST=$address"
        "${service}_SERVICE_HOST=$address" "${service}_PORT=udp://$address:53" "${service}_PORT_53_UDP_PORT=53"
        OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1)
    begin bwrap --unshare-{pid,net,ipc,uts} --as-pid-1 --new-session --die-with-parent --hostname "$name" \
        --bind "$layer" / --ro-bind /usr /usr --ro-bind /sys /sys --proc /proc --dev /dev \
        --perms 1777 --tmpfs /dev/shm --ro-bind "$room/gates" /gates --bind "$room/work" /work \
        --bind "$room/results" /results "${options[@]}" "${inside[@]}" "$@"
}

# open_gates N: the job prints "at N" after its phase N, and then waits for /gates/N.
open_gates() {
    local gate
    for ((gate = 0; gate < $1; gate++)); do : >"$room/gates/$gate"; done
}

has_reached_or_ended() {
    grep -qx "at $1" "$out" || is_dead "$pid"
}

# reach_inside N: leads the job to that phase, and finds the first process of its container.
reach_inside() {
    open_gates "$1"
    until_true 60 has_reached_or_ended "$1"
    grep -qx "at $1" "$out" || give_up "$what: the job does not reach phase $1"
    first_process=$(pgrep -P "$pid")
}

snapshot_inside() {
    timeout "$patience" nsenter --target "$first_process" --mount --pid --net --ipc --uts \
        "${inside[@]}" cairn snapshot >/dev/null || give_up "$what: no snapshot"
}

# end_by TERM | KILL
end_by() {
    kill "-$1" "$first_process"
    finish
    if [ "$1" = TERM ]; then expect_code 85 "$what"; else expect_code 137 "$what"; fi
}

# run_to_end COMMAND...
run_to_end() {
    open_gates 20
    start "$@"
    finish
}
