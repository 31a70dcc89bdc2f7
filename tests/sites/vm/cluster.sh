# shellcheck shell=bash disable=SC2034,SC2154 # the tests and common.sh read and set these
# A cluster of emulated hosts, each with its own Debian kernel. Read it after ../common.sh.
#
# The guests are server, a, b, c and d. They see this machine's /usr and a copy of the build, both
# read-only and at the same paths; cairn, the jobs and the site_ programs are in PATH. $shared is
# writable here and there, but is no place for DIR: use /nfs, /tmp, or /disk/local, which outlasts
# a power loss. guest/ has the commands that root can run there.
#
# Emulation is all in software, and neither qemu nor a job runs as root. The only network is
# vm_switch.
#
#   CAIRN_VM_KITS      the cache of kits (default: build/vm)
#   CAIRN_VM_KERNEL    Debian's package (default: linux-image-amd64)

vm_sources=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
vm_state=$room/vm
shared=$vm_state/shared
declare -A vm_number=([a]=1 [b]=2 [c]=3 [d]=4 [server]=9) vm_pid=()

# A test may change these before a boot. With ERMS, the kernel would copy byte by byte.
vm_processor=Haswell-noTSX,-erms,check=off
vm_cores=1
vm_megabytes=768
vm_kernel=${CAIRN_VM_KERNEL:-linux-image-amd64}
vm_kernel_options=

# Further files of the build that the guests need, as patterns. Set them before the first boot.
vm_files=()

# --- the cluster ---

vm_write_etc() {
    local name
    for name in ld.so.cache alternatives openmpi libibverbs.d protocols services rpc; do
        [ ! -e "/etc/$name" ] || cp -a "/etc/$name" etc
    done
    printf '%s:/bin/bash\n' root:x:0:0::/ "user:x:$vm_user:$vm_user::/home/user" _rpc:x:101:65534::/ \
        nobody:x:65534:65534::/ >etc/passwd
    printf '%s\n' root:x:0: "user:x:$vm_user:" nogroup:x:65534: >etc/group
    printf '%s: files\n' passwd group hosts services protocols rpc >etc/nsswitch.conf
    echo '127.0.0.1 localhost' >etc/hosts
    for name in "${!vm_number[@]}"; do
        echo "10.77.0.${vm_number[$name]} $name"
    done >>etc/hosts
    printf '%s - -\n' 'udp tpi_clts v inet udp' 'tcp tpi_cots_ord v inet tcp' \
        'local tpi_cots_ord - loopback -' >etc/netconfig
    ln -s /proc/self/mounts etc/mtab
}

# The environment is that of tests/mpi/common.sh. Open MPI's search for other networks would load
# many libraries; a test that wants one overrides the last line.
vm_write_settings() {
    printf '%s=%q\n' build "$build" shared "$shared" user "$vm_user" >vm/settings
    {
        printf 'export PATH=%q\n' \
            "$build/bin:$jobs:$tools:/vm/bin:/usr/bin:/usr/sbin:$(echo /vm/tools{/usr,}/{s,}bin | tr ' ' :)"
        printf 'export shared=%q HOME=/home/user\n' "$shared"
        export -p | grep -E ' (FI_PROVIDER|HWLOC_[A-Z_]*|CAIRN_(CHECK|OWN_PRELOAD)|OMPI_MCA_mpi_yield_when_idle)='
        echo 'export OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,vader,tcp'
    } >vm/environment
}

# The kernel unpacks one archive after the other: this one follows the kit's.
vm_pack_root() (
    umask 022
    mkdir "$vm_state/root" && cd "$vm_state/root" || exit
    mkdir -p vm/{bin,busybox} usr etc proc sys dev mnt tmp run var/{tmp,lib/nfs} disk nfs home/user
    ln -s usr/{bin,sbin,lib,lib64} .
    ln -s ../run var/run
    cp "$1/busybox" vm/busybox
    cp "$vm_sources"/guest/* vm/bin
    mv vm/bin/init .
    vm_write_etc
    vm_write_settings
    find . | "$1/busybox" cpio -o -H newc -R 0:0 >../root.cpio 2>/dev/null
)

# qemu's user may be unable to reach the build itself.
vm_copy_build() (
    local pattern
    mkdir "$vm_state/build" && cd "$build" || exit
    for pattern in bin/cairn 'src/*.so*' 'libexec/cairn/*' jobs/{heat,coord} 'tests/site_*' "${vm_files[@]}"; do
        compgen -G "$pattern" | xargs -d '\n' -r cp -a --parents -t "$vm_state/build" || exit
    done
    chmod -R a+rX "$vm_state/build"
)

vm_create() {
    [ "$(uname -m)" = x86_64 ] || skip "the guests need the /usr of an x86-64 machine"
    needs_commands qemu-system-x86_64 mke2fs apt-get
    vm_user=$(id -u)
    # Whatever ends this shell ends the guests too.
    vm_spawn=(setpriv --pdeathsig KILL)
    if [ "$vm_user" -eq 0 ]; then
        vm_user=65533 # Debian gives it to nobody's account
        vm_spawn+=(--reuid "$vm_user" --regid "$vm_user" --clear-groups)
    fi
    chmod 755 "$room"
    install -d -m 700 -o "$vm_user" "$vm_state" "$shared"
    vm_pack_root "$vm_kit" && vm_copy_build && install "$tools/vm_switch" "$vm_state" ||
        give_up "the files of the guests cannot be prepared"
    env -C "$vm_state" "${vm_spawn[@]}" ./vm_switch &
    vm_switch=$!
    until_true 10 test -S "$vm_state/switch" || give_up "vm_switch does not start"
}

vm_end() {
    local guest
    for guest in "${!vm_pid[@]}"; do
        [ "$failures" -eq 0 ] || head -n 30 "$vm_state/$guest.console" | sed "s/^/    $guest: /"
        vm_power_off "$guest"
    done
    [ -z "${vm_switch-}" ] || kill "$vm_switch"
}

# A test that needs its own must call vm_end in it.
clean_up_more() {
    vm_end
}

# --- guests ---

vm_start() {
    local name=$1 number=${vm_number[$1]} share shares=() options
    rm -f "$shared/$name.up" "$vm_state/$name".{in,out,initrd}
    mkfifo -m 666 "$vm_state/$name".{in,out}
    [ -e "$vm_state/$name.disk" ] || mke2fs -q -t ext4 -E lazy_itable_init=0 "$vm_state/$name.disk" 1G >/dev/null
    cat "$vm_kit/tools.cpio" "$vm_state/root.cpio" >"$vm_state/$name.initrd"
    chown "$vm_user" "$vm_state/$name".{disk,initrd}
    for share in usr,path=/usr,readonly=on build,path=build,readonly=on shared,path=shared; do
        shares+=(-virtfs "local,security_model=none,multidevs=remap,mount_tag=$share")
    done
    # These only save time, or keep the kernel from taking a busy machine for a broken one.
    options='mitigations=off init_on_alloc=0 cryptomgr.notests no_timer_check tsc=reliable nosoftlockup'
    options+=' ipv6.disable=1'
    env -C "$vm_state" "${vm_spawn[@]}" qemu-system-x86_64 -accel tcg,tb-size=256 -nodefaults -display none \
        -no-reboot -cpu "$vm_processor" -smp "$vm_cores" -m "$vm_megabytes" -kernel /dev/fd/3 -initrd "$name.initrd" \
        -append "console=ttyS0 quiet panic=-1 $options name=$name address=10.77.0.$number $vm_kernel_options" \
        -serial "file:$name.console" -serial "pipe:$name" "${shares[@]}" \
        -drive "file=$name.disk,format=raw,if=virtio,cache=unsafe" \
        -netdev stream,id=net,server=off,addr.type=unix,addr.path=switch \
        -device "virtio-net-pci,netdev=net,romfile=,mac=52:54:00:77:00:0$number" \
        3<"$vm_kit/vmlinux" </dev/null >"$vm_state/$name.log" 2>&1 &
    vm_pid[$name]=$!
}

vm_is_on() {
    [ -n "${vm_pid[$1]-}" ] && still_lives "${vm_pid[$1]}"
}

vm_has_booted() {
    [ -e "$shared/$1.up" ] || ! vm_is_on "$1"
}

# vm_boot GUEST...: also after a power loss.
vm_boot() {
    local guest
    vm_kit=$("$vm_sources/kit" "${CAIRN_VM_KITS:-$build/vm}" "$vm_kernel") || give_up "no kit for $vm_kernel"
    [ -d "$vm_state" ] || vm_create
    for guest; do
        vm_start "$guest"
    done
    for guest; do
        until_true 60 vm_has_booted "$guest" && vm_is_on "$guest" ||
            show=$vm_state/$guest.log give_up "$guest does not boot"
    done
}

# vm_power_off GUEST...: all that they have not written to their disks or the server is lost.
vm_power_off() {
    local guest
    for guest; do
        kill -KILL "${vm_pid[$guest]}"
    done
    for guest; do
        wait "${vm_pid[$guest]}"
        unset "vm_pid[$guest]"
    done
} 2>/dev/null

# vm_cut GUEST, vm_heal GUEST: its network drops all frames, and works again.
vm_cut() {
    : >"$vm_state/cut-${vm_number[$1]}"
}

vm_heal() {
    rm "$vm_state/cut-${vm_number[$1]}"
}

# vm_cost: the processor seconds of each guest since its boot.
vm_cost() {
    local guest
    for guest in "${!vm_pid[@]}"; do
        awk -v guest="$guest" '{ printf "%s %.0f s\n", guest, ($14 + $15) / 100 }' "/proc/${vm_pid[$guest]}/stat"
    done | sort | paste -sd' '
}

# --- commands: each is a text for bash ---

# vm_submit GUEST UID COMMAND: sets $vm_job, to which .out, .err and .status belong.
vm_submit() {
    vm_job=$(mktemp -u "$shared/job-XXXXXXXX")
    printf '%s\n' "$3" >"$vm_job.sh"
    : >"$vm_job.out"
    : >"$vm_job.err"
    chown "$vm_user" "$vm_job".*
    echo "$vm_job $2" 1<>"$vm_state/$1.in"
}

# vm_wait GUEST JOB: returns its status, or 255 if the guest goes off.
vm_wait() {
    until [ -s "$2.status" ]; do
        vm_is_on "$1" || return 255
        nap 0.1
    done
    return "$(<"$2.status")"
}

# vm_as GUEST UID COMMAND
vm_as() {
    local vm_job status=124 deadline=$((SECONDS + limit * slowness))
    vm_submit "$@"
    while [ ! -s "$vm_job.status" ] && vm_is_on "$1" && [ $SECONDS -lt $deadline ]; do
        nap 0.1
    done
    if [ $SECONDS -lt $deadline ]; then
        vm_wait "$1" "$vm_job"
        status=$?
    else
        echo "no end within $((limit * slowness)) s on $1: $3" >&2
    fi
    cat "$vm_job.out"
    cat "$vm_job.err" >&2
    return $status
}

# vm_on GUEST COMMAND, vm_root GUEST COMMAND: waits for it, and passes on its output and status.
vm_on() {
    vm_as "$1" "$vm_user" "$2"
}

vm_root() {
    vm_as "$1" 0 "$2"
}

# vm_root_all COMMAND GUEST...: on all of them at once. It must succeed.
vm_root_all() {
    local guest vm_job
    local -A job=()
    for guest in "${@:2}"; do
        vm_submit "$guest" 0 "$1"
        job[$guest]=$vm_job
    done
    for guest in "${@:2}"; do
        until_true "$limit" test -s "${job[$guest]}.status" && vm_wait "$guest" "${job[$guest]}" ||
            show=${job[$guest]}.err give_up "$guest: $1"
    done
}

# vm_begin GUEST COMMAND: like `begin`, it sets $out, $err and $pid, and `finish` waits for it.
vm_begin() {
    local vm_job
    vm_submit "$1" "$vm_user" "$2"
    vm_wait "$1" "$vm_job" &
    pid=$! out=$vm_job.out err=$vm_job.err show=$vm_job.err
    started+=("$pid")
}

# vm_run GUEST COMMAND: like `run`, it sets $out, $err and $code.
vm_run() {
    vm_begin "$@"
    finish
}

# --- NFS ---

# vm_serve: boots the server, for the first time or after its power loss.
vm_serve() {
    vm_is_on server || vm_boot server
    vm_root_all 'start-nfs serve' server
}

# vm_mount OPTIONS GUEST...: mounts /nfs, as in `vm_mount vers=3 a b`. The server itself has the
# files in /disk/export.
vm_mount() {
    vm_root_all "start-nfs $1" "${@:2}"
}
