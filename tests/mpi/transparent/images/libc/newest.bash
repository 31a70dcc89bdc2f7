# shellcheck shell=bash disable=SC2154 # the variables are shared with tests/mpi/common.sh
# The C library, its headers, the shells and the basic commands of Debian's newest suite. The
# packages are unpacked, not installed, and stay in build/debian-newest until the suite changes.
# shellcheck source=tests/cluster/hosts/debian.sh
. "$top/tests/cluster/hosts/debian.sh"

# Sets $newest to the directory that has their usr, and $release to the version of glibc.
unpack_newest_debian() {
    local packages=(libc6 libc6-dev libc-bin bash dash coreutils) apt=$room/apt cache=$build/debian-newest
    local file versions
    mkdir -p "$apt" "$cache" || exit 1
    apt_of_suite "$apt" sid update &&
        versions=$(apt_of_suite "$apt" sid install --no-install-recommends --print-uris "${packages[@]}") ||
        skip "the packages of Debian's newest suite cannot be listed, see above"
    newest=$cache/$(cut -d' ' -f2 <<<"$versions" | sort | sha256sum | cut -c1-16)
    release=$(sed -n 's/.* libc6_\([0-9.]*\)-.*/\1/p' <<<"$versions")
    exec {unpacking}>"$cache/lock" && flock "$unpacking"
    if [ ! -d "$newest" ]; then
        rm -rf "${cache:?}"/*/
        apt_of_suite "$apt" sid install --no-install-recommends --download-only "${packages[@]}" ||
            skip "the packages of Debian's newest suite cannot be fetched, see above"
        for file in "$apt"/archives/*.deb; do
            dpkg-deb --extract "$file" "$cache/new" || give_up "cannot unpack ${file##*/}"
        done
        dpkg-deb --contents "$apt"/archives/libc6-dev_*.deb | awk '$6 ~ /\.h$/ { print $6 }' >"$cache/new/headers"
        mv "$cache/new" "$newest"
    fi
    exec {unpacking}>&-
    rm -r "$apt"
    echo "- glibc $release"
}
