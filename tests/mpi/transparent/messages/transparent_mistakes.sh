#!/usr/bin/env bash
# timeout: 240
# covers: src/mpi/front src/transparent/remote/findings.c src/command/supervisor/mistakes.c
# A mistake in MPI is named with its call, its line and its values, and keeps its exit status, over
# each back. --watch mpi finds those with buffers, threads and freed datatypes, and none in a correct
# program.
in_memory=yes
# shellcheck source=tests/mpi/transparent/common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../../backs.bash"
program=$(reachable "$tools/plain_mistakes")
mpirun=(mpirun --oversubscribe -n 2)

# ends STATUS CASE OPTION...
ends() {
    what="$back: ${*:2}"
    echo "- $what"
    fresh
    run_on_back 2 "${@:3}" -- "$program" "$2"
    expect_code "$1" "$what"
    expect_no_text "$err" '\[\[|0x[0-9a-f]' "$what"
    [ "$2" = abort ] || expect_no_text "$err" MPI_Abort "$what"
}

# Prints the pattern of the line that has this mark.
line_of() {
    if ldd "$cairn" | grep -q libdw; then
        echo "plain_mistakes\.c:$(grep -n "@$1 " "$top/tests/mpi/transparent/messages/plain_mistakes.c" | cut -d: -f1) "
    else
        echo "an unknown line"
    fi
}

# names KIND TEXT [CALL MARK]...: one entry of the report has the text and these calls.
names() {
    grep -EA2 "(mistake|warning) \($1\): $2" "$err" >"$room/entry" || fail "$what: no mistake $1 with '$2'"
    for ((i = 3; i < $#; i += 2)); do
        expect_text "$room/entry" "${!i} at $(line_of "${*:i+1:1}")" "$what"
    done
}

for back in "${backs[@]}"; do
    # The statuses are Open MPI's error classes, unless Cairn uses that number.
    ends 6 rank
    names mpi-error 'MPI_ERR_RANK: .*the rank is 2, and the last rank of MPI_COMM_WORLD is 1' 'rank 1: MPI_Send' rank
    # Under `cairn run` the last line gives only the status.
    [ "$back" != transparent ] || expect_text "$err" 'rank 1 was ended by an error of MPI with status 6' "$what"
    ends 6 abort
    [ "$back" != transparent ] || expect_text "$err" 'called MPI_Abort with error code 6' "$what"
    ends 2 count --watch mpi
    names mpi-error 'MPI_ERR_COUNT: .*the count is -7' MPI_Bcast count
    ends 2 stale
    names mpi-error 'MPI_ERR_COUNT: [^;]*$' MPI_Type_create_hvector stale
    ends 13 block
    names mpi-error ".*a block's length is -3" MPI_Type_vector block
    ends 10 operation
    names mpi-error '.*MPI_BXOR cannot reduce MPI_FLOAT' MPI_Allreduce operation
    ends 15 short
    names mpi-error '.*the buffer of 2 MPI_INT is too short' MPI_Recv short
    ends 1 range
    names mpi-error '.*8 bytes at displacement 99, in units of 4, leave the 400 bytes of rank 0' MPI_Put range
    ends 1 null --watch mpi
    names mpi-error '.*the buffer of 1 MPI_INT is a null pointer' MPI_Allgather null
    ends 1 alias --watch mpi
    names mpi-error '.*needs MPI_IN_PLACE' MPI_Allreduce alias
    ends 87 mismatch
    names collective-operation '.*MPI_SUM' MPI_Allreduce mismatch

    ends 1 early
    names mpi-error 'called before MPI_Init' 'a rank: MPI_Comm_rank' early
    ends 1 late
    names mpi-error 'called after MPI_Finalize' 'ranks? [01-]+: MPI_Barrier' late

    ends 3 uncommitted
    names mpi-error '.*the datatype is not committed' MPI_Send uncommitted
    ends 3 freed --watch mpi
    names mpi-error '.*the datatype has been freed' MPI_Send freed MPI_Type_free free
    ends 3 twice --watch mpi
    names mpi-error '.*the datatype has been freed' MPI_Type_free twice MPI_Type_free free

    ends 87 buffers --watch mpi
    names buffer-overlap 'MPI_Irecv writes 40 bytes that a pending MPI_Irecv' MPI_Irecv part MPI_Irecv whole
    names buffer-overlap 'MPI_Sendrecv reads 4 bytes' MPI_Sendrecv both
    names buffer-overlap '.* parts overlap: it has 8 bytes within 7' MPI_Sendrecv crowded
    names buffer-changed '.* derived datatype between MPI_Isend' MPI_Isend isend MPI_Wait wait
    names buffer-changed '.* 3 MPI_INT' MPI_Send_init persistent
    names buffer-changed '.* 4 MPI_INT' MPI_Put put
    names buffer-changed '.* 5 MPI_INT' MPI_Get get
    names access-not-completed '.* calls MPI_Win_free' MPI_Put open
    expect_text "$err" ' 8 mistakes in the use of MPI' "$what"
    ends 0 buffers
    ends 0 shared --watch mpi
    names buffer-shared 'MPI_Sendrecv reads 8 bytes' MPI_Sendrecv shared

    ends 87 funneled --watch mpi
    names thread-level '.* has asked for MPI_THREAD_FUNNELED' MPI_Barrier second
    if ldd "$program" | grep -q 'libg\?omp'; then
        ends 0 openmp --watch mpi
        names thread-level '.* in a parallel region of OpenMP' MPI_Barrier openmp
    else
        left_out "a parallel region: the compiler has no OpenMP"
    fi
    ends 87 serialized --watch mpi
    names thread-level 'two threads are in MPI at once' MPI_Barrier first MPI_Barrier second
    ends 87 collectives --watch mpi
    names thread-collective '.* on MPI_COMM_WORLD at once' MPI_Barrier first MPI_Barrier second
    ends 87 finalize --watch mpi
    names thread-finalize '.* has not initialised MPI' MPI_Finalize finalize

    ends 0 right --watch mpi
    expect_no_text "$err" 'mistake|warning' "$what"
done

# The other cases are about images, job scripts and debug information.
back=transparent

what="the report is no file of the program, which a resume would roll back"
echo "- $what"
fresh
slow=("${as_user[@]}" "$cairn" --dir "$dir" "${long_grace[@]}" --interval 0.2 "${mpirun[@]}" "$program" slow)
begin "${slow[@]}"
await_snapshot
touch "$work/go"
finish
expect_code 6 "$what"
[ -z "$(find "$dir"/transparent/*/journal -name 'segment-*' 2>&1)" ] || fail "$what: the journal has a change"
run "${slow[@]}"
expect_code 6 "$what"
names mpi-error '.*the rank is 2' MPI_Send rank

what="a job script continues after an error, which has its line"
echo "- $what"
fresh
printf '#!/bin/sh\n%s %s rank\necho "afterwards $?"\n' "${mpirun[*]}" "$program" >"$work/job.sh"
chmod +x "$work/job.sh"
run "${as_user[@]}" "$cairn" --dir "$dir" "${long_grace[@]}" ./job.sh
expect_code 0 "$what"
expect_text "$out" '^afterwards 6$' "$what"
names mpi-error '.*the rank is 2' MPI_Send rank

objcopy --strip-debug "$program" "$room/no_lines" || give_up "there is no objcopy"
program=$room/no_lines ends 6 rank
expect_text "$err" 'MPI_Send at an unknown line in make_error' "without lines"
expect_none_left "the end"
report
