# shellcheck shell=bash disable=SC2016,SC2034,SC2154 # the variables are shared with the tests
# An image, and the runs of a job script that uses it. A test sets $runtime before it reads this.

# An ordinary user mounts a SIF file with FUSE. The test has its own device for that, with the mode
# that a distribution gives it.
if [ "$runtime" = apptainer ] && [ -z "${TEST_HAS_MOUNTS-}" ] && unshare --mount true 2>/dev/null; then
    TEST_HAS_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/../mpi/script/common.sh"

as_user=("${as_user[@]/--clear-groups/--groups=100}") # a container shows other groups than the host
gates=$room/gates
image=$room/image

# install_program FILE NAME: into the image, with its libraries.
install_program() {
    cp -L "$1" "$image/usr/bin/$2"
    ldd "$1" | grep -o '/[^ ]*' | sed 's|^/usr/lib|/lib|' | xargs cp -Ln --parents -t "$image/usr"
}

# make_image [PROGRAM...]
make_image() {
    local name
    mkdir -p "$image"/{usr/{bin,lib,lib64},etc,opt,data,tmp,var/tmp,proc,sys,dev,.singularity.d/env} \
        "$image$room" "$image$(dirname "$cairn")/../libexec/cairn"
    ln -s usr/{bin,lib,lib64} "$image"
    for name in sh bash sleep cat env mv mpirun "$@"; do
        install_program "$(command -v "$name")" "$name"
    done
    install_program "$tools/plain_steps" steps
    cp -L "$(cc -print-file-name=libgcc_s.so.1)" "$image/usr/lib/"
    # Open MPI loads its components, and they need further libraries.
    for name in $(ompi_info --parsable --path pkglibdir --path pkgdatadir | cut -d: -f3); do
        cp -RL --parents "$name" "$image"
        find -L "$name" -name '*.so' -exec ldd {} + 2>/dev/null | grep -o '=> /[^ ]*' | cut -c4- | sort -u |
            sed 's|^/usr/lib|/lib|' | xargs -r cp -Ln --parents -t "$image/usr"
    done
    : >"$image/etc/passwd" && : >"$image/etc/group"
    seq 300000 >"$image/opt/table" # too large to be copied into a snapshot
    echo 'export ORIGIN=image' >"$image/.singularity.d/env/90-environment.sh"
    printf '#!/bin/sh\nexec phases "$@"\n' >"$image/.singularity.d/runscript"
    # It keeps a file of the image and one of a bind open, and works in that bind.
    cat >"$image/usr/bin/phases" <<PHASES
#!/bin/bash
cd /data && exec 3</opt/table 4>>"log.\$1"
for phase in 1 2 3; do
    read -r line <&3 && echo "\$line \$ORIGIN" >&4
    echo "\$phase" >"new.\$1" && mv "new.\$1" "state.\$1.\$phase"
    echo "\$1 \$phase:"
    until [ -e "$gates/\$phase" ]; do sleep 0.1; done
done
exit 7
PHASES
    chmod +x "$image/usr/bin/phases" "$image/.singularity.d/runscript"
    chmod -R a+rX "$image"
}

afresh() {
    echo "$1"
    what=$1
    fresh
    rm -rf "${gates:?}" && mkdir "$gates" "$work/results" && give "$work/results"
}

open_gates() {
    touch "$gates"/{1,2,3}
}

run_plainly() {
    afresh "$1"
    open_gates
    run "${as_user[@]}" "$job"
    [ "$code" -eq 0 ] || give_up "$what: the script has failed with status $code without Cairn"
    rm -rf "$room/reference" && cp -R "$work" "$room/reference" && sort "$out" >"$room/reference.out"
    afresh "- with Cairn"
    what=$1
}

expect_reference() {
    expect_code 0 "$what"
    sort "$out" | diff "$room/reference.out" - || fail "$what: the output differs"
    diff -r "$room/reference" "$work" || fail "$what: the files differ"
    expect_none_left "$what"
}

# survives WHAT PART PATTERN: $job is stopped in phase 1, and its PART is killed in phase 2, after
# it has changed files. It prints PATTERN with the number of a phase.
survives() {
    run_plainly "$1"
    begin_transparent --script --interval off -- "$job"
    await_text "$out" "$3 1:"
    stop_and_resume
    : >"$gates/1"
    await_text "$out" "$3 2:"
    kill_step "$2"
    open_gates && finish
    expect_reference
    expect_unsaid 'cannot be (saved|recorded)|without snapshots|are emulated' "$what"
}

# runs_unsaved WHAT PATTERN
runs_unsaved() {
    run_plainly "$1"
    open_gates
    run_transparent --script --interval off -- "$job"
    expect_reference
    expect_text "$err" "warning: a call of .* runs without snapshots: .*$2" "$what"
}

# Installs Apptainer, and makes $room/image.sif of the image.
prepare_apptainer() {
    prefix=${CAIRN_APPTAINER:-$build/apptainer}
    [ -x "$prefix/bin/apptainer" ] || micromamba create -qy -p "$prefix" -c conda-forge apptainer ||
        skip "Apptainer cannot be installed from conda-forge"
    as_user+=("PATH=$prefix/bin:$PATH")
    PATH=$prefix/bin:$PATH apptainer -q build --mksquashfs-args '-noI -noD -noF' "$room/image.sif" "$image" ||
        give_up "no SIF file can be built"
    if [ -n "${TEST_HAS_MOUNTS-}" ] && [ -c /dev/fuse ]; then
        mkdir "$room/devices" && mount -t tmpfs devices "$room/devices" &&
            mknod -m 666 "$room/devices/fuse" c 10 229 && mount --bind "$room/devices/fuse" /dev/fuse
        umount -l "$room/devices"
    fi
}
