# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with phases.bash and the tests
# Job scripts for the launchers and libraries of MPICH's family.
# shellcheck source=tests/mpi/script/phases.bash
. "$(dirname "${BASH_SOURCE[0]}")/../script/phases.bash"
# shellcheck source=tests/mpi/mpis/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

write view <<'SCRIPT'
#!/bin/sh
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

# lines LAUNCHER: what all versions of Hydra have in common.
write lines <<'SCRIPT'
#!/bin/bash
ulimit -c 0
export KEPT=kept
mkdir other
try "programs" "$1" -l -genv A "a b" -n 1 -env B=first view one : -np 2 -wdir "$PWD/other" view two
echo "$HOSTNAME:3 # slots" >hosts
try "a file of hosts" "$1" -machinefile hosts -genvlist PATH -prepend-pattern '%r on %h %%: ' view
printf -- '-n 1 view "a  b" # c\n\n-n 1 -env A a view\n' >programs
try "a file of programs" "$1" -configfile programs
try "files" "$1" -hosts "$HOSTNAME" -ppn 2 -wdir "$PWD/other" -outfile-pattern 'out.%r' -errfile-pattern errors.%h \
    sh -c 'view; [ $PMI_RANK = 0 ] || echo "line of errors" >&2'
try "input, statuses" "$1" -n 3 sh -c '[ $PMI_RANK != 0 ] || head -n 1; exit $PMI_RANK' <<<line
try "a crash" "$1" -n 1 sh -c 'kill -SEGV $$'
try "a missing program" "$1" -n 1 ./missing
SCRIPT

# same_as_plain WHAT COMMAND...: its output, status and files are those that it has without Cairn.
same_as_plain() {
    what=$1
    run_plainly "${@:2}"
    begin_script "${@:2}"
    expect_reference
}
