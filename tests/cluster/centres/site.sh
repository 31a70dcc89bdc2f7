# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with ../centres.sh
# The computing centre at which the scripts of this directory run: six nodes, a $TMPDIR for each job
# on each node's own disk, a grace time at a preemption, and the user's software.

# shellcheck source=tests/mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
conda_packages[apptainer]=apptainer

nodes=("${names[@]}" "${rough[@]}")
first_job=7654001 # no other number in a job's files looks like its id

# $TMPDIR is made before a task starts, and removed when the job leaves the node.
write_site_scripts() {
    cat >"$room/task-prolog" <<'SCRIPT'
#!/bin/sh
mkdir -p "/tmp/job.$SLURM_JOB_ID" && echo "export TMPDIR=/tmp/job.$SLURM_JOB_ID"
SCRIPT
    cat >"$room/epilog" <<SCRIPT
#!/bin/sh
/bin/rm -rf "/tmp/job.\$SLURM_JOB_ID"
exec '$epilog'
SCRIPT
    chmod 755 "$room/task-prolog" "$room/epilog"
    epilog=$room/epilog
    site_settings=("TaskProlog=$room/task-prolog" "FirstJobId=$first_job")
}

install_software() {
    local bin=$room/home/bin
    mkdir -p "$bin" "$room/home/modulefiles/solver"
    gcc -O1 -Wno-unknown-pragmas "$here/solver.c" -o "$bin/solver" &&
        mpicc -O1 -fopenmp -DWITH_MPI "$here/solver.c" -o "$bin/solver-mpi" || give_up "solver.c does not compile"
    printf '%s\n' '#%Module' "prepend-path PATH $bin" 'setenv SLURM_MPI_TYPE pmix' >"$room/home/modulefiles/solver/1.0"
    export PATH=$bin:$PATH OMP_NUM_THREADS=1
}

# Makes the image, which has only the program and its C library, and lets users mount it on the
# nodes, as udev would.
install_apptainer() {
    local host root=$room/image
    conda_install apptainer || return
    PATH=$PATH:$mpi_prefix/bin
    export APPTAINER_QUIET=true # srun would mix its notices with the program's output in any order
    mkdir -p "$root"/{bin,data,etc} "$room/apptainer" && touch "$root"/etc/{passwd,group} &&
        gcc -O1 -Wno-unknown-pragmas "$here/solver.c" -o "$root/bin/solver" &&
        ldd "$root/bin/solver" | grep -o '/[^ ]*' | xargs cp -L --parents -t "$root" &&
        HOME=$room/apptainer apptainer --silent build "$room/home/solver.sif" "$root" ||
        give_up "the image cannot be built"
    for host in "${nodes[@]}"; do
        # shellcheck disable=SC2016 # for the shell on the host
        on "$host" sh -c 'mknod -m 666 "$0" c 10 229 && mount --bind "$0" /dev/fuse' "$room/dev/fuse"
    done
}

open_site() {
    write_site_scripts
    install_software
    cluster "${nodes[@]}" || report
    on head scontrol update PartitionName=main Nodes=ALL GraceTime="$grace_time" &&
        on head scontrol update PartitionName=urgent Nodes=ALL || give_up "the partitions cannot be changed"
}
