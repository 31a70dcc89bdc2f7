#!/usr/bin/env bash
# Job scripts that call a container's runtime are saved unchanged. The image has a shell and an MPI
# program with their libraries, and nothing of Cairn's. The runtime is bubblewrap, or Apptainer from
# conda-forge with the image as a directory and as a SIF file. The user is an ordinary one.
# long: apptainer
# timeout: 600
# covers: src/transparent/container src/transparent/image src/foundation/os/host/mount_table.c
# shellcheck disable=SC2016 # the scripts are for inner shells

# An ordinary user mounts a SIF file with FUSE. The test has its own device for that, with the mode
# that a distribution gives it.
if [ "${1-}" = apptainer ] && [ -z "${TEST_HAS_MOUNTS-}" ] && unshare --mount true 2>/dev/null; then
    TEST_HAS_MOUNTS=1 exec unshare --mount bash "$0" "$@"
fi
in_memory=yes
readme_form=yes
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/../mpi/script/common.sh"

as_user=("${as_user[@]/--clear-groups/--groups=100}") # a container shows other groups than the host
gates=$room/gates
image=$room/image

# install_program FILE NAME: into the image, with its libraries.
install_program() {
    cp -L "$1" "$image/usr/bin/$2"
    ldd "$1" | grep -o '/[^ ]*' | sed 's|^/usr/lib|/lib|' | xargs cp -Ln --parents -t "$image/usr"
}

make_image() {
    local name
    mkdir -p "$image"/{usr/{bin,lib,lib64},etc,opt,data,tmp,var/tmp,proc,sys,dev,.singularity.d/env} \
        "$image$room" "$image$(dirname "$cairn")/../libexec/cairn"
    ln -s usr/{bin,lib,lib64} "$image"
    for name in sh bash sleep cat env mv mpirun; do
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
    expect_unsaid 'cannot be (saved|recorded)|without snapshots' "$what"
}

# runs_unsaved WHAT PATTERN
runs_unsaved() {
    run_plainly "$1"
    open_gates
    run_transparent --script --interval off -- "$job"
    expect_reference
    expect_text "$err" "warning: a call of .* runs without snapshots: .*$2" "$what"
}

make_image
if [ "${1-}" = apptainer ]; then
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
    options="--no-home -B $room,results:/data"
    box="apptainer -s exec $options $room/image.sif"
    in_directory="singularity -s exec $options $image"
    with_pid="apptainer -s exec --containall $options $room/image.sif"
    in_memory="apptainer -s exec --scratch /opt/own $options $image"
else
    command -v bwrap >/dev/null || skip "bwrap is not installed (.ci/install sites)"
    box="bwrap --unshare-user --ro-bind $image / --dev-bind /dev /dev --bind /proc /proc --bind /tmp /tmp"
    # The bind covers a tmpfs, as one at /tmp does with Apptainer's --contain.
    box+=" --ro-bind /sys /sys --bind $room $room --tmpfs /data --bind results /data --setenv ORIGIN image"
    in_directory=$box
    with_pid="$box --unshare-pid"
    in_memory="$box --tmpfs /opt --dir /opt/own"
fi
afresh "the runtime"
"${as_user[@]}" sh -c "$box sleep 0" || skip "an ordinary user cannot start ${box%% *}"

write_job <<JOB
printf '%s\n' a b | while read -r word; do $in_directory sh -c 'echo "\$0"' "\$word"; done
echo input | $in_directory cat - <(echo substituted) >results/piped
$in_directory env | grep -Ev '^(LD_PRELOAD|UCX_VFS_ENABLE|_)=' | sort >results/environment
echo 'echo "no interpreter line"' >results/plain && chmod +x results/plain && $in_directory /data/plain
$in_directory missing 2>/dev/null; echo "status \$?"
JOB
run_plainly "streams, variables and statuses are those of the runtime"
run_transparent --script --interval off -- "$job"
expect_reference
[ "$(grep -c warning "$err")" = 1 ] || fail "$what: not only the missing program is reported"

write_job <<JOB
$in_directory phases other >results/other &
$box phases alone | cat
echo "status \${PIPESTATUS[0]}"
wait
JOB
survives "two commands of the script" 0 '^alone'

write_job <<JOB
echo "late 1:"; until [ -e $gates/1 ]; do sleep 0.1; done
$box phases late | grep --line-buffered -v 1:
echo "status \${PIPESTATUS[0]}"
JOB
run_plainly "a container that a resumed script starts"
begin_transparent --script --interval off -- "$job"
await_text "$out" '^late 1:'
stop_and_resume
: >"$gates/1"
await_text "$out" '^late 2:'
stop_and_resume
open_gates && finish
expect_reference
expect_unsaid 'cannot be (saved|recorded)|without snapshots' "$what"

write_job <<JOB
mpirun -n 2 $box sh -c 'phases "rank\$OMPI_COMM_WORLD_RANK" || true'
JOB
survives "serial commands under mpirun" 1 '^rank1'

write_job <<JOB
export OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,tcp
mpirun -n 2 $box sh -c 'cd /data && exec steps $gates 3'
JOB
survives "a program with the image's MPI under mpirun" 1 '^phase'

write_job <<JOB
$box sh -c 'cat /data/input; echo "read 1:"; until [ -e $gates/1 ]; do sleep 0.1; done'
JOB
afresh "an input that was read through a bind is checked at a resume"
echo first >"$work/results/input"
begin_transparent --script --interval off -- "$job"
await_text "$out" '^read 1:'
"${as_user[@]}" "$cairn" stop "$dir" >/dev/null && finish
echo second >"$work/results/input"
open_gates
run_transparent --script --interval off -- "$job"
expect_text "$err" 'results/input' "$what"

# A batch system sends SIGTERM to every process of a job, also to those that serve the image.
write_job <<<"$box phases signalled; echo \$?"
run_plainly "SIGTERM for all processes"
CAIRN_TERM=$patience begin_transparent --script --interval off -- "$job"
await_text "$out" '^signalled 1:'
left_over | xargs ps -o pid=,comm= -p | awk '$2 !~ /^(mpirun|orterun|prterun|mpiexec)/ { print $1 }' |
    xargs kill -TERM 2>/dev/null
finish
expect_code 85 "$what"
expect_unsaid 'no last snapshot' "$what"
open_gates
run_transparent --script --interval off -- "$job"
expect_unsaid 'warning|from the beginning' "$what"
expect_reference

write_job <<JOB
$in_memory sh -c 'echo kept >/opt/own/file; echo "own 1:"; until [ -e $gates/1 ]; do sleep 0.1; done; cat /opt/own/file'
JOB
run_plainly "a container with files of its own is not saved"
begin_transparent --script --interval off -- "$job"
await_text "$out" '^own 1:'
kill -USR1 "$pid"
await_text "$err" 'cannot be saved: .* files of its own in '
open_gates && finish
expect_reference

write_job <<<"$with_pid phases own; echo \$?"
runs_unsaved "a PID namespace" 'the option --(unshare-pid|containall)'

write_job <<<"$in_directory mpirun --no-such-option >/dev/null 2>&1; echo \$?"
runs_unsaved "a launcher within the container" 'within a container'

if [ "${1-}" = apptainer ]; then
    write_job <<<"apptainer -s run --cleanenv --env ORIGIN=option --pwd /opt $options $room/image.sif script; echo \$?"
    survives "apptainer run" 0 '^script'
fi

# Without glibc's loader, the image is like one with musl: neither starts Cairn's libraries.
echo 'int main(void) { return 5; }' | cc -static -x c -o "$image/usr/bin/static" - || give_up "cannot link statically"
rm "$image"/usr/lib64/ld-linux*
write_job <<<"$in_directory static; echo \$?"
runs_unsaved "an image without glibc" 'cannot run in the container'

afresh "the submission names what will not be saved"
mkdir "$room/slurm" && printf '#!/bin/sh\nexit 0\n' | tee "$room/slurm/"{sbatch,scontrol} >/dev/null
chmod +x "$room/slurm/"*
write_job <<JOB
module load apptainer singularity
apptainer exec --nv -eB/data:/data \$image program --pid
srun -n 2 singularity exec --containall \$image program
apptainer exec \$image mpirun program
podman run image program
apptainer exec $image static
apptainer exec --writable-tmpfs \$image program
"\$RUNTIME" exec --compat \$image program
\$CONDA run -n tools program
set +u; env - PATH="\$PATH" apptainer exec --no-home --pid -B /data \$image program
JOB
run "${as_user[@]}" sh -c 'PATH=$0:$PATH exec "$@"' "$room/slurm" "$cairn" sbatch --test-only "$job"
expect_no_text "$err" 'line (2|3|10|11):' "$what"
expect_text "$err" 'line 4: .* the option --containall' "$what"
expect_text "$err" 'line 5: .* put mpirun before apptainer' "$what"
expect_text "$err" 'line 6: .* only those of apptainer' "$what"
[ -z "${1-}" ] || expect_text "$err" 'line 7: .* has no glibc' "$what"
expect_text "$err" 'line 8: .* the option --writable-tmpfs' "$what"
expect_text "$err" 'line 9: .* the option --compat' "$what"
report
