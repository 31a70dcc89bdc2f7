#!/usr/bin/env bash
# Runs user.sh in bare Debians that have only a compiler and their own MPI. It needs root and
# debootstrap, and CI does not run it. Each Debian stays in build/debians/SUITE for the next time.
#
#   debians.sh ARCHIVE MIRROR SUITE[:mpich]...
set -eu
top=$(cd "$(dirname "$0")/../../../.." && pwd)
archive=$(realpath "$1") mirror=$2 status=0

make_root() {
    rm -rf --one-file-system "$root"
    # An older debootstrap does not know the newest suite, and all have the same script.
    debootstrap --variant=minbase "${suite%:*}" "$root" "$mirror" sid &&
        DEBIAN_FRONTEND=noninteractive chroot "$root" \
            apt-get install -y --no-install-recommends gcc libc6-dev "${packages[@]}" &&
        touch "$root.ready"
}

mkdir -p "$top/build/debians"
for suite in "${@:3}"; do
    echo "== $suite"
    root=$top/build/debians/${suite/:/-}
    packages=(openmpi-bin libopenmpi-dev) commands=()
    [[ $suite != *:mpich ]] || packages=(mpich libmpich-dev) commands=(mpicc.mpich mpiexec.mpich)
    [ -e "$root.ready" ] || make_root >"$root.log" 2>&1 || { tail "$root.log" && exit 1; }
    cp "$archive" "$root/cairn.tar.gz"
    cp /etc/hosts "$root/etc"
    mkdir -p "$root/source/tests"
    # All mounts and processes end with the namespaces. pivot_root, unlike chroot, allows user namespaces.
    # shellcheck disable=SC2016
    setpriv --pdeathsig KILL unshare --mount --pid --ipc --fork --kill-child bash -ec '
        mount --bind "$1" "$1" && cd "$1" && mount -t proc proc proc && mount --rbind /dev dev && mount --rbind /sys sys
        mount -t tmpfs shm dev/shm && mount -t tmpfs tmp tmp && mount --bind -o ro "$2/tests" source/tests
        pivot_root . mnt && umount --lazy /mnt
        env -i PATH=/usr/bin:/bin HOME=/root bash /source/tests/mpi/package/archive/user.sh /cairn.tar.gz "${@:3}"' \
        space "$root" "$top" "${commands[@]}" </dev/null || status=1
done
exit $status
