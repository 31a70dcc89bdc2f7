#!/usr/bin/env bash
# Job scripts that call a container's runtime are saved unchanged. The image has a shell and an MPI
# program with their libraries, and nothing of Cairn's. The runtime is bubblewrap, or Apptainer from
# conda-forge with the image as a directory and as a SIF file. The user is an ordinary one.
# long: apptainer
# timeout: 600
# covers: src/transparent/container src/transparent/image src/foundation/os/host/mount_table.c
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
runtime=${1:-bwrap}
# shellcheck source=tests/sites/container_common.sh
. "$(dirname "$0")/container_common.sh"

# shellcheck disable=SC2119 # it needs no further programs
make_image
if [ "${1-}" = apptainer ]; then
    prepare_apptainer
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
