# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with phases.bash and the tests
# Job scripts for the launchers and libraries of MPICH's family.
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "${BASH_SOURCE[0]}")/../script/phases.bash"
# shellcheck source=tests/mpi/mpis/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

# Rank 0 reads its input to the end, here and in `lines`. Without Cairn, Hydra dies of SIGPIPE if
# all ranks have ended before it passes that end on.
write view <<'SCRIPT'
#!/bin/sh
[ "$PMI_RANK" != 0 ] || cat >/dev/null
[ ! -t 1 ] || echo "rank $PMI_RANK has a terminal"
echo "rank $PMI_RANK of $PMI_SIZE, local $MPI_LOCALRANKID of $MPI_LOCALNRANKS, ${OMPI_COMM_WORLD_RANK-no Open MPI}," \
    "in $PWD, $(grep Cpus_allowed_list /proc/self/status), A=${A-} B=${B-} KEPT=${KEPT-}: $*"
SCRIPT
# Ranks print in any order, and a launcher has its own words for a failure.
write try <<'SCRIPT'
#!/bin/bash
echo "== $1"
"${@:2}" 2>/dev/null | grep -a 'rank\|line' | sort
echo "status ${PIPESTATUS[0]}"
SCRIPT

# lines LAUNCHER [:]: what all versions of Hydra have in common. That of MVAPICH 4.1 needs a colon
# between the lines of a file of programs, and Intel's refuses one.
write lines <<'SCRIPT'
#!/bin/bash
ulimit -c 0
export KEPT=kept
mkdir other
try "programs" "$1" -l -genv A "a b" -n 1 -env B=first view one : -np 2 -wdir "$PWD/other" view two
echo "$HOSTNAME:3 # slots" >hosts
try "a file of hosts" "$1" -machinefile hosts -genvlist PATH -prepend-pattern '%r on %h %%: ' view
printf -- '-n 1 view "a  b" %s\n# c\n-n 1 -env A a view\n' "$2" >programs
try "a file of programs" "$1" -configfile programs
try "files" "$1" -hosts "$HOSTNAME" -ppn 2 -wdir "$PWD/other" -outfile-pattern 'out.%r' -errfile-pattern errors.%h \
    sh -c 'view; [ $PMI_RANK = 0 ] || echo "line of errors" >&2'
try "input, statuses" "$1" -n 3 sh -c '[ $PMI_RANK != 0 ] || cat; exit $PMI_RANK' <<<line
try "a crash" "$1" -n 1 sh -c 'cat; kill -SEGV $$'
"$1" -n 1 ./missing >/dev/null 2>&1 || echo "a missing program fails"
SCRIPT

# same_as_plain WHAT COMMAND...: its output, status and files are those that it has without Cairn.
same_as_plain() {
    what=$1
    run_plainly "${@:2}"
    begin_script "${@:2}"
    expect_reference
}

# mixed STEPS LAUNCHER...: a step, a command without a launcher, and a step of Cairn's own MPI.
write mixed <<SCRIPT
#!/bin/bash
mkdir step command own
(cd step && "\${@:2}" -n 2 "\$1" "$gates" 2)
(cd command && "\$1" "$gates" 4 | sed -u 1,2d)
(cd own && mpirun -n 2 solver >output)
# Without Cairn, Open MPI 5's own launcher hangs now and then after MPI_Abort.
[ "\${PLAIN_MPI-}" != ompi5 ] || exit 7
"\${@:2}" -n 2 "\$1" "$room/open" 1 1@1:abort=7 >/dev/null 2>&1
status=\$?
rm -f log.[01] sum.[01]
exit \$status
SCRIPT

# survives_mixed MPI: that script, with the launcher and a program of this MPI, loses a rank of the
# step, loses the command, and is stopped.
survives_mixed() {
    local program=$room/bin/steps_$1
    what="$1: a step and a command are killed"
    mpi_compile "$1" "$program" -D_GNU_SOURCE "$CAIRN_SOURCE/tests/mpi/transparent/plain_steps.c"
    mpi_launcher "$1"
    run_plainly env PLAIN_MPI="$1" I_MPI_FABRICS=shm OMPI_MCA_btl=^tcp mixed "$program" "${mpiexec[@]}"
    [ "$reference_code" -eq 7 ] || fail "$what: exit status $reference_code without Cairn"
    begin_script mixed "$program" "${mpiexec[@]}"
    reach 1 && "${as_user[@]}" "$cairn" snapshot "$dir" >/dev/null 2>&1
    await "the step's snapshot" has_committed "$dir/steps/000001"
    reach 2 && dir=$dir/steps/000001 kill_program 1
    reach 3 && take_snapshot
    reach 4 && kill_program 0 "steps_$1"
    await "the script's relaunch" grep -q '"launches": 2,' "$dir/run.json"
    expect_text "$dir/steps/000001/log/mpirun.log" 'rank 1 was killed .*; restart 1 of [0-9]*$' "$what"
    stop_script
    begin_script mixed "$program" "${mpiexec[@]}"
    expect_reference
}
