# shellcheck shell=bash disable=SC2154 # the variables are shared with ../hosts.sh
# The Slurm of Debian 13 for the hosts of the test cluster. Its packages are unpacked, not
# installed, and its programs run with the C library of Debian 13. Jobs use that of this machine.
# shellcheck source=tests/cluster/hosts/debian.sh
. "$(dirname "${BASH_SOURCE[0]}")/debian.sh"

# The hosts see all of its libraries here, in place of the plugins of the installed Slurm.
slurm_libraries=/usr/lib/$(uname -m)-linux-gnu/slurm-wlm

# unpack_debian13_slurm ROOT: makes ROOT/bin, ROOT/sbin and ROOT/lib, unless ROOT exists.
unpack_debian13_slurm() {
    local all=$room/debian13 libraries new=$1.$$ file
    [ ! -d "$1" ] || return 0
    mkdir "$all" && apt_of_suite "$all" trixie update &&
        apt_of_suite "$all" trixie download slurmctld slurmd slurm-client slurm-wlm-basic-plugins \
            libc6 libhwloc15 libpmix2t64 || return
    for file in "$all"/*.deb; do
        dpkg-deb --extract "$file" "$all/files" || return
    done
    libraries=$all/files${slurm_libraries%/*}
    mkdir -p "$new"/{bin,sbin} && cp -a "$libraries/slurm-wlm" "$new/lib" &&
        cp -L "$libraries"/*.so.[0-9] "$libraries"/libhwloc.so.15 "$new/lib" &&
        cp "$all"/files/usr/bin/s{alloc,batch,bcast,cancel,control,info,queue,run,stat} "$new/bin" &&
        cp "$all"/files/usr/sbin/slurm{ctld,d,stepd}-wlm "$new/sbin" || return
    # Slurm loads PMIx by a fixed path, at which Open MPI must still find the installed version.
    cp -a "$libraries/pmix2/lib/pmix" "$new/lib" &&
        LC_ALL=C sed -i 's,pmix2/lib,slurm-wlm,g' "$new"/lib/{mpi_pmix_v5.so,libpmix.so.2} || return
    file=$(echo "$new"/lib/ld-linux*)
    patchelf --set-interpreter "$slurm_libraries/${file##*/}" --force-rpath --set-rpath "$slurm_libraries" \
        "$new"/{bin,sbin}/* || return
    mv -T "$new" "$1" 2>/dev/null || rm -r "$new" # another test was faster
    rm -r "$all"
}

# give_slurm HOST ROOT
give_slurm() {
    # shellcheck disable=SC2016 # for the shell on the host
    on "$1" sh -ec 'cd "$0"; mount --bind lib "$1"
        for file in bin/* sbin/*; do mount --bind "$file" "/usr/$file"; done' \
        "$2" "$slurm_libraries" || fail "no Slurm of Debian 13 on $1"
}
