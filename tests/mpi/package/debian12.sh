#!/usr/bin/env bash
# timeout: 240
# wide
# covers: CMakeLists.txt src/CMakeLists.txt src/package tests/mpi/package/debian
# What cpack makes, on a bare Debian 12: its .deb is installed there by dpkg, and runs the job
# of the demo. That Debian has the packages that the .deb
# depends on, and nothing else of this machine: they are copied from where they are installed here,
# in some seconds and without a network. The script runs again in it (--root).
if [ "${1-}" = --root ]; then
    set -u
    query=(--group-by origin --agg 'count,mean(delay),max(delay)')
    dpkg -i /cairn.deb >/dev/null || exit 1
    cd /usr/share/cairn || exit 1
    CAIRN_KILL_WAITS=1 cairn run -n 4 --interval 0.3 --kill 2@50% --dir /tmp/scan -- \
        scan --read-rate 300K "${query[@]}" data/flights || exit 1
    [[ $(uname -m) != @(x86_64|aarch64) ]] ||
        [ "$(cairn run --transparent -n 1 --dir /tmp/cat -- cat <<<input)" = input ]
    exit
fi
. "$(dirname "$0")/../common.sh"

[ "$(. /etc/os-release && echo "$ID$VERSION_ID")" = debian12 ] || skip "this is no Debian 12"
command -v dpkg-shlibdeps >/dev/null || skip "there is no dpkg-shlibdeps (Debian's dpkg-dev)"
[ "$(id -u)" -eq 0 ] || skip "only root can make a system of its own"
unshare --mount --pid --ipc --fork --mount-proc true 2>/dev/null || skip "namespaces and mounts are not allowed"

limit=120
run cpack --config "$build/CPackConfig.cmake" -B "$room/packages"
expect_code 0 "cpack"
show=$out
deb=$(echo "$room"/packages/cairn_*.deb)
archive=$(echo "$room"/packages/cairn-*-files-*.tar.gz)
[ -f "$deb" ] && [ -f "$archive" ] && [ -f "$(echo "$room"/packages/libcairn-dev_*.deb)" ] || give_up "cpack made no packages"

echo "- nothing in them names a folder of this machine"
mkdir "$room/unpacked"
tar -xf "$archive" -C "$room/unpacked"
grep -rlF -e "$top" -e "$build" -e "$room" "$room/unpacked" >"$room/named"
[ ! -s "$room/named" ] || show=$room/named fail "files in $(basename "$archive") name $top or $build"

echo "- a Debian with what $(basename "$deb") depends on"
root=$room/root
state=var/lib/dpkg
mkdir -p "$root"/{usr/{bin,sbin,lib,lib64},proc,dev,tmp,$state/{info,updates,triggers}}
depends=$(dpkg-deb -f "$deb" Depends)
awk -v wanted="$depends" -f "$top/tests/mpi/package/debian/closure.awk" /$state/status >"$room/packages.txt"
while read -r package; do
    for list in /$state/info/"$package"{,:*}.list; do
        [ ! -f "$list" ] || { cp "$list" "$root/$state/info" && cat "$list"; }
    done
done <"$room/packages.txt" | grep -Ev '^/(\.|usr/share/(doc|man|locale|info)/.*)$' | sort -u >"$room/files.txt"
# Links of update-alternatives are in no package: mpirun is one.
find /usr/bin /etc/alternatives -type l -lname '/*' >>"$room/files.txt"
tar --no-recursion --ignore-failed-read -C / -cf - -T <(sed 's|^/||' "$room/files.txt") 2>/dev/null | tar -C "$root" -xf -
awk 'BEGIN { RS = ""; ORS = "\n\n" } NR == FNR { split($0, names, "\n"); for (i in names) chosen[names[i]]; next } $2 in chosen' \
    "$room/packages.txt" /$state/status >"$root/$state/status"
cp /etc/{passwd,group} "$root/etc"
cp "$deb" "$root/cairn.deb"
cp "$0" "$root/test.sh"
[ ! -e "$root/usr/bin/gcc" ] && [ ! -e "$root$top" ] || fail "that Debian is not bare"

# All mounts and processes go with the namespaces, and these with unshare.
# shellcheck disable=SC2016
run setpriv --pdeathsig KILL unshare --mount --pid --ipc --fork --kill-child bash -c '
    mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" && mount -t tmpfs shm "$1/dev/shm" && mount -t tmpfs tmp "$1/tmp" &&
        exec chroot "$1" /usr/bin/env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8 FI_PROVIDER=tcp bash /test.sh --root' \
    space "$root"
expect_code 0 "the demo's job in that Debian"
[ "$(grep -c 'restarted from snapshot' "$err")" -eq 1 ] || fail "it was not restarted from a snapshot"
cp "$out" "$room/answers"
run "$cairn" run -n 2 --dir "$room/dir" -- "$jobs/scan" --group-by origin --agg 'count,mean(delay),max(delay)' "$top/data/flights"
cmp -s "$out" "$room/answers" || fail "its answer is another than here"
report
