# shellcheck shell=bash disable=SC2154 # the variables are shared with ../hosts.sh
# The mock hardware of the test cluster's nodes: GPUs, and an older kind of processor.

# give_gpus HOST: $room/dev/gpu0 and gpu1 are devices without a driver. So opening one fails with
# "No such device or address" if Slurm allows it, and with "Operation not permitted" if not.
give_gpus() {
    # shellcheck disable=SC2016 # for the shell on the host
    on "$1" sh -ec 'mount -t tmpfs -o mode=755 tmpfs "$0"; for n in 0 1; do mknod -m 666 "$0/gpu$n" c 60 $n; done' \
        "$room/dev" || fail "no GPUs on $1"
}

can_mock_processors() {
    [ "$(uname -m)" != x86_64 ] || return 0
    left_out "two kinds of processor: the mock is only for x86-64"
    return 1
}

# give_older_processor HOST: to Cairn, its processor lacks the feature rdtscp and is otherwise the
# same. CPUID cannot be changed for one host, so the host sees copies of Cairn's programs whose
# table of features has the name of a commoner one in that place. Its /proc/cpuinfo agrees.
give_older_processor() {
    local file copy
    mkdir -p "$room/older"
    while read -r file; do
        copy=$room/older/${file##*/}
        [ -e "$copy" ] || { LC_ALL=C sed 's/\x00rdtscp\x00/\x00sse4_1\x00/' "$file" >"$copy" && chmod 755 "$copy"; }
        on "$1" mount --bind "$copy" "$file" || fail "no older processor for $1"
    done < <(LC_ALL=C grep -rlsaP '\x00rdtscp\x00' "$cairn" "${cairn%/*}/../libexec" "$room/user-tree")
    sed 's/ rdtscp//' /proc/cpuinfo >"$room/older/cpuinfo"
    on "$1" mount --bind "$room/older/cpuinfo" /proc/cpuinfo || fail "no older processor for $1"
}
