! Killed at random moments, in Fortran: after a death cairn_mpi_loop calls the loop once more. What it
! does is that of step.h.
include "cairn/cairn.f90" ! the module cairn

! One call: blocking in even steps, and nonblocking in odd ones.
#define CALL(now, later) call moment(rank); if (mod(step, 2) == 0) then; call now; else; call later; call end_it(); end if

module steps
    use mpi_f08
    use iso_c_binding
    implicit none
    integer, parameter :: members = 8, long = 1000, prime = 1000003
    integer, parameter :: number = c_int64_t
    integer :: rank, size
    integer(number), target :: step = 0, value
    integer(number) :: last
    integer(number), asynchronous :: given(0:members * long - 1), got(0:members * long - 1)
    type(MPI_Comm) :: ring
    type(MPI_Request) :: request

    interface
        subroutine moment(process) bind(c)
            import :: c_int
            integer(c_int), value :: process
        end subroutine
        integer(c_int) function launched_as() bind(c)
            import :: c_int
        end function
    end interface

contains
    subroutine end_it()
        call moment(rank)
        call MPI_Wait(request, MPI_STATUS_IGNORE)
    end subroutine

    subroutine mix(more)
        integer(number), intent(in) :: more
        value = mod(value * 31 + more + 7, int(prime, number))
    end subroutine

    subroutine digest(numbers, count)
        integer(number), intent(in) :: numbers(0:)
        integer, intent(in) :: count
        integer :: i
        do i = 0, count - 1
            call mix(numbers(i))
        end do
    end subroutine

    subroutine fill(count)
        integer, intent(in) :: count
        integer :: i
        do i = 0, count - 1
            given(i) = mod(value + i, int(prime, number))
        end do
        got = 0
    end subroutine

    integer function left()
        left = mod(rank + size - 1, size)
    end function

    integer function right()
        right = mod(rank + 1, size)
    end function

    subroutine receive_gift()
        integer(number) :: gift
        call moment(rank)
        call MPI_Recv(gift, 1, MPI_INTEGER8, left(), 9, ring, MPI_STATUS_IGNORE)
        call mix(gift)
    end subroutine

    subroutine neighbours()
        type(MPI_Request) :: requests(6)
        call fill(3 * long)
        call moment(rank)
        call MPI_Irecv(got(0:), long, MPI_INTEGER8, left(), 1, ring, requests(1))
        call MPI_Irecv(got(long:), 1, MPI_INTEGER8, right(), 2, ring, requests(2))
        call MPI_Irecv(got(long + 1:), long, MPI_INTEGER8, left(), 3, ring, requests(3))
        call MPI_Isend(given(0:), long, MPI_INTEGER8, right(), 1, ring, requests(4))
        call MPI_Isend(given(long:), 1, MPI_INTEGER8, left(), 2, ring, requests(5))
        call MPI_Issend(given(2 * long:), long, MPI_INTEGER8, right(), 3, ring, requests(6))
        call moment(rank)
        call MPI_Waitall(6, requests, MPI_STATUSES_IGNORE)
        call digest(got, 2 * long + 1)
    end subroutine

    subroutine reductions(root)
        integer, intent(in) :: root
        integer :: counts(members), i
        call fill(long)
        CALL(MPI_Allreduce(given, got, long, MPI_INTEGER8, MPI_SUM, ring), MPI_Iallreduce(given, got, long, MPI_INTEGER8, MPI_SUM, ring, request))
        call digest(got, long)
        call fill(long)
        CALL(MPI_Reduce(given, got, long, MPI_INTEGER8, MPI_MAX, root, ring), MPI_Ireduce(given, got, long, MPI_INTEGER8, MPI_MAX, root, ring, request))
        call digest(got, merge(long, 0, rank == root))
        call fill(5)
        CALL(MPI_Scan(given, got, 5, MPI_INTEGER8, MPI_SUM, ring), MPI_Iscan(given, got, 5, MPI_INTEGER8, MPI_SUM, ring, request))
        call digest(got, 5)
        call fill(5)
        CALL(MPI_Exscan(given, got, 5, MPI_INTEGER8, MPI_SUM, ring), MPI_Iexscan(given, got, 5, MPI_INTEGER8, MPI_SUM, ring, request))
        call digest(got, merge(0, 5, rank == 0))
        call fill(5 * size)
        CALL(MPI_Reduce_scatter_block(given, got, 5, MPI_INTEGER8, MPI_SUM, ring), MPI_Ireduce_scatter_block(given, got, 5, MPI_INTEGER8, MPI_SUM, ring, request))
        call digest(got, 5)
        counts = [(i, i = 1, members)]
        call fill(members * members)
        CALL(MPI_Reduce_scatter(given, got, counts, MPI_INTEGER8, MPI_MIN, ring), MPI_Ireduce_scatter(given, got, counts, MPI_INTEGER8, MPI_MIN, ring, request))
        call digest(got, rank + 1)
    end subroutine

    subroutine spreads(root)
        integer, intent(in) :: root
        integer :: counts(members), places(members), i
        counts = [(i, i = 1, members)]
        places = [((i - 1) * members, i = 1, members)]
        call fill(long)
        CALL(MPI_Bcast(given, long, MPI_INTEGER8, root, ring), MPI_Ibcast(given, long, MPI_INTEGER8, root, ring, request))
        call digest(given, long)
        call fill(7)
        CALL(MPI_Gather(given, 7, MPI_INTEGER8, got, 7, MPI_INTEGER8, root, ring), MPI_Igather(given, 7, MPI_INTEGER8, got, 7, MPI_INTEGER8, root, ring, request))
        call digest(got, merge(7 * size, 0, rank == root))
        call fill(members)
        CALL(MPI_Gatherv(given, rank + 1, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, root, ring), MPI_Igatherv(given, rank + 1, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, root, ring, request))
        call digest(got, merge(members * size, 0, rank == root))
        call fill(7 * size)
        CALL(MPI_Scatter(given, 7, MPI_INTEGER8, got, 7, MPI_INTEGER8, root, ring), MPI_Iscatter(given, 7, MPI_INTEGER8, got, 7, MPI_INTEGER8, root, ring, request))
        call digest(got, 7)
        call fill(members * size)
        CALL(MPI_Scatterv(given, counts, places, MPI_INTEGER8, got, rank + 1, MPI_INTEGER8, root, ring), MPI_Iscatterv(given, counts, places, MPI_INTEGER8, got, rank + 1, MPI_INTEGER8, root, ring, request))
        call digest(got, rank + 1)
        call fill(long)
        CALL(MPI_Allgather(given, long, MPI_INTEGER8, got, long, MPI_INTEGER8, ring), MPI_Iallgather(given, long, MPI_INTEGER8, got, long, MPI_INTEGER8, ring, request))
        call digest(got, long * size)
        call fill(members)
        CALL(MPI_Allgatherv(given, rank + 1, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, ring), MPI_Iallgatherv(given, rank + 1, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, ring, request))
        call digest(got, members * size)
    end subroutine

    subroutine exchanges()
        integer :: counts(members), places(members), bytes(members), i
        type(MPI_Datatype) :: types(members)
        counts = [(1 + mod(rank + i, 3), i = 0, members - 1)]
        places = [(i * members, i = 0, members - 1)]
        bytes = places * 8
        types = MPI_INTEGER8
        call fill(long * size)
        CALL(MPI_Alltoall(given, long, MPI_INTEGER8, got, long, MPI_INTEGER8, ring), MPI_Ialltoall(given, long, MPI_INTEGER8, got, long, MPI_INTEGER8, ring, request))
        call digest(got, long * size)
        call fill(members * size)
        CALL(MPI_Alltoallv(given, counts, places, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, ring), MPI_Ialltoallv(given, counts, places, MPI_INTEGER8, got, counts, places, MPI_INTEGER8, ring, request))
        call digest(got, members * size)
        call fill(members * size)
        CALL(MPI_Alltoallw(given, counts, bytes, types, got, counts, bytes, types, ring), MPI_Ialltoallw(given, counts, bytes, types, got, counts, bytes, types, ring, request))
        call digest(got, members * size)
        call fill(5)
        CALL(MPI_Neighbor_allgather(given, 5, MPI_INTEGER8, got, 5, MPI_INTEGER8, ring), MPI_Ineighbor_allgather(given, 5, MPI_INTEGER8, got, 5, MPI_INTEGER8, ring, request))
        call digest(got, 10)
        call fill(10)
        CALL(MPI_Neighbor_alltoall(given, 5, MPI_INTEGER8, got, 5, MPI_INTEGER8, ring), MPI_Ineighbor_alltoall(given, 5, MPI_INTEGER8, got, 5, MPI_INTEGER8, ring, request))
        call digest(got, 10)
    end subroutine

    subroutine halves()
        type(MPI_Comm) :: half
        call moment(rank)
        call MPI_Comm_split(ring, mod(rank, 2), -rank * int(mod(step, 2)), half)
        call fill(1)
        CALL(MPI_Allreduce(given, got, 1, MPI_INTEGER8, MPI_SUM, half), MPI_Iallreduce(given, got, 1, MPI_INTEGER8, MPI_SUM, half, request))
        call moment(rank)
        call MPI_Comm_free(half)
        CALL(MPI_Barrier(ring), MPI_Ibarrier(ring, request))
        call mix(got(0))
    end subroutine

    subroutine advance()
        integer :: root
        root = int(mod(step, int(size, number)))
        if (step > 0) call receive_gift()
        call neighbours()
        call reductions(root)
        call spreads(root)
        call exchanges()
        call halves()
        call moment(rank)
        call MPI_Send(value, 1, MPI_INTEGER8, right(), 9, ring)
    end subroutine

    subroutine begin()
        call moment(launched_as())
        call MPI_Init()
        call MPI_Comm_size(MPI_COMM_WORLD, size)
        call MPI_Comm_rank(MPI_COMM_WORLD, rank)
        call moment(rank)
        call MPI_Cart_create(MPI_COMM_WORLD, 1, [size], [.true.], .false., ring)
        call moment(rank)
        value = 5
        call MPI_Bcast(value, 1, MPI_INTEGER8, size - 1, ring)
        value = value + rank
    end subroutine
end module

module loops
    use steps
    use cairn
    implicit none
    type(c_ptr) :: process

contains
    subroutine run() bind(c)
        integer(number) :: answer
        integer :: status
        do while (step < last)
            status = cairn_safepoint(process, step)
            if (status /= CAIRN_OK) stop cairn_leave(process, status, "computing" // c_null_char)
            call advance()
            step = step + 1
        end do
        call receive_gift()
        call MPI_Reduce(value, answer, 1, MPI_INTEGER8, MPI_SUM, 0, ring)
        if (rank == 0) print "(i0, a, i0)", size, " processes: ", answer
    end subroutine
end module

program in_fortran
    use loops
    implicit none
    integer(c_int64_t), parameter :: scalar(0) = 0
    integer :: status
    character(len=20) :: argument

    call get_command_argument(1, argument)
    read (argument, *) last
    call begin()
    process = cairn_mpi_process()
    status = cairn_protect_replicated(process, "step" // c_null_char, CAIRN_I64, 0, scalar, c_loc(step), c_null_ptr)
    if (status == CAIRN_OK) &
        status = cairn_protect_array(process, "value" // c_null_char, CAIRN_I64, 0, scalar, c_loc(value), c_null_ptr)
    if (status == CAIRN_OK) status = cairn_mpi_loop(process, c_funloc(run))
    if (status /= CAIRN_OK) stop cairn_leave(process, status, "restoring" // c_null_char)
    call MPI_Finalize()
end program
