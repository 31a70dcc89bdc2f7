#!/usr/bin/env bash
# Open MPI 5 as Debian 13 has it: Cairn is built in a Debian of its own, made with debootstrap, and run
# there, with its unit tests and its demo.
#
#   debian13.sh               the tests
#   debian13.sh COMMAND ...   a command in that Debian, in the folder of the source (to look for oneself)
#
# The Debian stays in build/debian13, or in the folder CAIRN_DEBIAN13_ROOT, for the next time;
# without the folder all is made anew, from the mirror that this machine's apt reads, or from
# CAIRN_DEBIAN_MIRROR.
#
# The script runs three times: as itself; with --space in namespaces of mounts and processes, which
# end with it however it ends, and with them every mount and process of the test; with --root inside
# of the Debian.
set -u
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
top=${CAIRN_SOURCE:-$(cd "$here/../../.." && pwd)}
folder=${CAIRN_DEBIAN13_ROOT:-${CAIRN_BUILD:-$top/build}/debian13}
root=$folder/root
suite=trixie

skip_test() {
    echo
    echo "SKIPPED: OPEN MPI 5 IS NOT TESTED ON THIS MACHINE: $*"
    exit 77
}

# --- as itself ------------------------------------------------------------------------------------------------------

# The mirror of Debian that apt reads, whatever form its lists have.
find_mirror() {
    local codename
    codename=$(. /etc/os-release 2>/dev/null && echo "${VERSION_CODENAME-}")
    # shellcheck disable=SC2016 # apt's own dollars
    apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' 2>/dev/null |
        awk -v name="$codename" '$2 == name && $3 == "main" && $1 ~ /debian\/?$/ { print $1; exit }'
}

outside() {
    local tool mirror
    [ "$(id -u)" -eq 0 ] || skip_test "only root can make another Debian"
    for tool in debootstrap chroot unshare setpriv flock; do
        command -v $tool >/dev/null || skip_test "there is no $tool"
    done
    unshare --mount --pid --ipc --fork --mount-proc true 2>/dev/null ||
        skip_test "namespaces and mounts are not allowed"
    mirror=${CAIRN_DEBIAN_MIRROR:-$(find_mirror)}
    [ -n "$mirror" ] || [ -f "$root/ready" ] ||
        skip_test "apt knows no mirror of Debian here (CAIRN_DEBIAN_MIRROR names one)"
    mkdir -p "$folder" "$top/build" || exit 1
    exec 9>"$folder/lock"
    flock -w 3600 9 || skip_test "another run holds $folder"

    # The first process in the namespaces dies with unshare, unshare with us, and all the others with the first.
    CAIRN_DEBIAN_MIRROR=$mirror setpriv --pdeathsig KILL \
        unshare --mount --pid --ipc --fork --kill-child --mount-proc bash "$here/debian13.sh" --space "$@" </dev/null &
    space=$!
    trap 'kill -KILL "$space" 2>/dev/null; exit 130' INT TERM HUP
    wait "$space"
    exit $?
}

# --- in namespaces --------------------------------------------------------------------------------------------------

# How this machine's apt gets at its mirror: a proxy, or checks that it leaves out.
copy_apt_settings() {
    apt-config dump | grep -E '^Acquire::(http|https|Retries|Check)' >"$1/etc/apt/apt.conf.d/90-as-outside" || true
}

make_root() {
    local new=$folder/new log=$folder/debootstrap.log proxy include=procps
    [ ! -f "$root/ready" ] || return 0
    echo "- a Debian 13 is made in $folder"
    [ ! -d "$root" ] || rm -rf --one-file-system "$root"
    [ ! -d "$new" ] || rm -rf --one-file-system "$new"
    proxy=$(apt-config dump | sed -n 's/^Acquire::http::Proxy "\(.*\)";$/\1/p')
    [ -z "$proxy" ] || export http_proxy=$proxy https_proxy=$proxy
    [ "${CAIRN_DEBIAN_MIRROR#https}" = "$CAIRN_DEBIAN_MIRROR" ] || include+=,ca-certificates
    if ! timeout -k 5 900 debootstrap --variant=minbase --include=$include "$suite" "$new" "$CAIRN_DEBIAN_MIRROR" \
        >"$log" 2>&1; then
        tail -n 5 "$log"
        rm -rf --one-file-system "$new"
        skip_test "debootstrap failed, see above"
    fi
    copy_apt_settings "$new"
    echo force-unsafe-io >"$new/etc/dpkg/dpkg.cfg.d/unsafe-io" # it can be made again
    rm -f "$new"/var/cache/apt/archives/*.deb
    mkdir -p "$new/source" "$new/cairn-build"
    touch "$new/ready"
    mv "$new" "$root"
}

space() {
    make_root
    # Another source with older files would be taken for built.
    if [ "$(cat "$root/cairn-build/source" 2>/dev/null)" != "$top" ]; then
        rm -rf --one-file-system "$root/cairn-build"
        mkdir "$root/cairn-build"
        echo "$top" >"$root/cairn-build/source"
    fi
    cp -L /etc/resolv.conf /etc/hosts "$root/etc/" 2>/dev/null
    # Its root is a mount itself, so that tests in it can make namespaces in turn.
    if ! { mount --bind "$root" "$root" && mount --rbind /dev "$root/dev" && mount -t tmpfs shm "$root/dev/shm" && mount -t proc proc "$root/proc" &&
        mount --rbind /sys "$root/sys" && mount -t tmpfs tmp "$root/tmp" &&
        mount --bind "$top" "$root/source" && mount -o remount,bind,ro "$root/source" &&
        mount --bind "$root/cairn-build" "$root/source/build"; }; then
        skip_test "mounts are not allowed"
    fi
    chroot "$root" /usr/bin/env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 \
        ${http_proxy+http_proxy="$http_proxy"} ${https_proxy+https_proxy="$https_proxy"} \
        bash /source/tests/cluster/openmpi5/debian13.sh --root "$@"
}

# --- in the Debian --------------------------------------------------------------------------------------------------

the_demo() {
    echo "- ./dev demo scan"
    limit=200
    run ./dev demo scan
    expect_code 0 "demo"
    expect_text "$out" '^Both runs gave the same answer, to the last digit' "demo"
    expect_text "$err" 'rank 2 was killed \(signal 9\); restart 1 of' "demo"
    expect_text "$err" 'restarted from snapshot' "demo"
    expect_no_text "$err" "--kill did nothing|prterun|PMIX|PRTE|MPI_ABORT|errno|^-----|^\[[^0-9]|reachable pairing" "demo"
    limit=60
}

units() {
    echo "- the unit tests"
    limit=300
    run ctest --test-dir build -L unit --output-on-failure --parallel "$(nproc)"
    [ "$code" -eq 0 ] || show=$out fail "unit tests"
    grep 'tests passed' "$out"
}

inside() {
    local log=/tmp/build.log
    cd /source || exit 1
    echo "- ./dev build"
    # What is run here.
    if ! timeout -k 5 1200 ./dev build cairn_command cairnmpi job_{bank,coord,heat,scan,stations} units transparent \
        plain_{calls,files,whereabouts,windows} preload_{placement,trip} >$log 2>&1; then
        tail -n 40 $log
        command -v mpicc ninja h5dump >/dev/null || skip_test "the packages could not be installed, see above"
        echo "FAILED: Cairn cannot be built"
        exit 1
    fi
    rm -f /var/cache/apt/archives/*.deb
    echo "  $SECONDS s"
    export CAIRN_SOURCE=/source CAIRN_BUILD=/source/build
    if [ $# -gt 0 ]; then
        "$@"
        exit $?
    fi
    . tests/mpi/common.sh
    . tests/cluster/openmpi5/parts.sh
    unset TMPDIR # it has a /tmp of its own, where the units are another user, too
    run_parts the_demo "${parts[@]}" units
}

case ${1-} in
--space) shift && space "$@" ;;
--root) shift && inside "$@" ;;
*) outside "$@" ;;
esac
