! MPI from Fortran: what differs from C. Each process prints lines, which must be the same with and
! without libcairnmpi. WAY is 1 (mpif.h), 2 (use mpi) or 3 (use mpi_f08).
#if WAY == 3
#define HANDLE(kind) type(kind)
#define CALLBACK(kind) procedure(kind)
#define STATUS type(MPI_Status)
#define SOURCE_OF(s) s%MPI_SOURCE
#else
#define HANDLE(kind) integer
#define CALLBACK(kind) external
#define STATUS integer, dimension(MPI_STATUS_SIZE)
#define SOURCE_OF(s) s(MPI_SOURCE)
#endif

module user_functions
    use iso_c_binding, only: c_intptr_t
    integer :: seen(4) = 0 ! by callbacks
contains
    subroutine larger(given, kept, count, kind)
#if WAY == 3
        use mpi_f08
        use iso_c_binding, only: c_ptr, c_f_pointer
        type(c_ptr), value :: given, kept
        integer :: count
        type(MPI_Datatype) :: kind
        integer, pointer :: in(:), out(:)
        call c_f_pointer(given, in, [count])
        call c_f_pointer(kept, out, [count])
        out = max(in, out)
        if (kind /= MPI_INTEGER) out = -1
#else
        integer :: count, kind
        integer :: given(count), kept(count)
        kept = max(given, kept)
        if (kind < 0) kept = -1
#endif
    end subroutine
end module

! Callbacks get handles as integers, which is also how `use mpi_f08` stores them.
subroutine copy_plus(comm, key, extra, given, copy, flag, e)
    use user_functions
    integer :: comm, key, e
    integer(c_intptr_t) :: extra, given, copy
    logical :: flag
    seen(1) = comm
    copy = given + extra
    flag = key /= 0
    e = 0
end subroutine

subroutine note_deleted(handle, key, given, extra, e)
    use user_functions
    integer :: handle, key, e
    integer(c_intptr_t) :: given, extra
    seen(2) = seen(2) + int(given)
    e = 0
end subroutine

subroutine window_deleted(window, key, given, extra, e)
    use user_functions
    integer :: window, key, e
    integer(c_intptr_t) :: given, extra
    seen(2) = int(given + extra)
    e = 0
end subroutine

! MPI_Finalize calls this one.
subroutine add_up(comm, key, given, extra, e)
    use user_functions
    use mpi
    integer :: comm, key, e, sum
    integer(c_intptr_t) :: given, extra
    call MPI_Allreduce(int(given), sum, 1, MPI_INTEGER, MPI_SUM, MPI_COMM_WORLD, e)
    print '(i3,a,i3)', given, ' at the end', sum
end subroutine

subroutine query(extra, status, e)
    use user_functions
    use mpi, only: MPI_SOURCE, MPI_STATUS_SIZE
    integer(c_intptr_t) :: extra
    integer :: status(MPI_STATUS_SIZE), e
    status(MPI_SOURCE) = int(extra)
    e = 0
end subroutine

subroutine release(extra, e)
    use user_functions
    integer(c_intptr_t) :: extra
    integer :: e
    seen(3) = int(extra)
    e = 0
end subroutine

subroutine cancel(extra, complete, e)
    use user_functions
    integer(c_intptr_t) :: extra
    logical :: complete
    integer :: e
    seen(4) = merge(1, 2, complete)
    e = 0
end subroutine

program fortran
#if WAY == 3
    use mpi_f08
#elif WAY == 2
    use mpi
#endif
    use user_functions
    implicit none
#if WAY == 1
    include 'mpif.h'
#endif
    integer :: e, rank, size, left, right, i, n, got(4), sent(4), indices(2), position, key
    integer :: numbers(8), lengths(2), more(8), lengths4(4), starts(4)
    integer(MPI_ADDRESS_KIND) :: places(2), value, extra
    logical :: flag, periods(1)
    character(len=MPI_MAX_OBJECT_NAME) :: name
    character(len=80) :: packed
    STATUS :: one
    HANDLE(MPI_Comm) :: grid, half
    HANDLE(MPI_Group) :: everybody, some
    HANDLE(MPI_Datatype) :: pair, kinds(4)
    HANDLE(MPI_Op) :: op
    HANDLE(MPI_Win) :: window
    HANDLE(MPI_Message) :: probed
    HANDLE(MPI_Request) :: requests(2)
    CALLBACK(MPI_Comm_copy_attr_function) :: copy_plus
    CALLBACK(MPI_Comm_delete_attr_function) :: note_deleted, add_up
    CALLBACK(MPI_Win_delete_attr_function) :: window_deleted
    CALLBACK(MPI_Grequest_query_function) :: query
    CALLBACK(MPI_Grequest_free_function) :: release
    CALLBACK(MPI_Grequest_cancel_function) :: cancel

    call MPI_Init(e)
    call MPI_Comm_rank(MPI_COMM_WORLD, rank, e)
    call MPI_Comm_size(MPI_COMM_WORLD, size, e)

    ! LOGICAL arrays, and texts with hidden lengths
    periods = .true.
    call MPI_Cart_create(MPI_COMM_WORLD, 1, [size], periods, .false., grid, e)
    call MPI_Cart_shift(grid, 0, 1, left, right, e)
    call MPI_Comm_set_name(grid, 'ring  ', e)
    call MPI_Comm_get_name(grid, name, n, e)
    print '(2i3,a,2i3,3a,i3)', rank, size, ' grid', left, right, ' <', trim(name), '>', n

    ! requests: used again, and completed one by one
    sent = rank
    call MPI_Send_init(sent, 4, MPI_INTEGER, right, 5, grid, requests(1), e)
    call MPI_Recv_init(got, 4, MPI_INTEGER, left, 5, grid, requests(2), e)
    do i = 1, 5
        call MPI_Startall(2, requests, e)
        if (i == 1) call MPI_Waitall(2, requests, MPI_STATUSES_IGNORE, e)
        if (i == 2) then
            call MPI_Wait(requests(2), one, e)
            n = SOURCE_OF(one)
            print '(i3,a,i3)', rank, ' from', n
            call MPI_Wait(requests(1), MPI_STATUS_IGNORE, e)
        end if
        flag = .false.
        do while (i == 3 .and. .not. flag)
            call MPI_Testall(2, requests, flag, MPI_STATUSES_IGNORE, e)
        end do
        n = 0
        do while (i > 3 .and. n < 2)
            if (i == 4) call MPI_Waitany(2, requests, indices(1), one, e)
            if (i == 4) n = n + 1
            if (i == 5) call MPI_Waitsome(2, requests, position, indices, MPI_STATUSES_IGNORE, e)
            if (i == 5) n = n + position
        end do
        sent = got + i
    end do
    call MPI_Request_free(requests(1), e)
    call MPI_Request_free(requests(2), e)
    print '(i3,a,4i4,l2)', rank, ' again', got, requests(1) == MPI_REQUEST_NULL

    ! messages by a probe, and none from MPI_PROC_NULL
    call MPI_Isend(sent, 2, MPI_INTEGER, right, 6, MPI_COMM_WORLD, requests(1), e)
    call MPI_Mprobe(left, MPI_ANY_TAG, MPI_COMM_WORLD, probed, one, e)
    call MPI_Get_count(one, MPI_INTEGER, n, e)
    call MPI_Mrecv(got, n, MPI_INTEGER, probed, one, e)
    call MPI_Test(requests(1), flag, MPI_STATUS_IGNORE, e)
    if (.not. flag) call MPI_Wait(requests(1), MPI_STATUS_IGNORE, e)
    call MPI_Recv(got, 1, MPI_INTEGER, MPI_PROC_NULL, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE, e)
    print '(i3,a,3i4)', rank, ' probed', n, got(1:2)

    ! MPI_BOTTOM, MPI_IN_PLACE, and a function of the program
    call MPI_Get_address(numbers(1), places(1), e)
    call MPI_Get_address(numbers(5), places(2), e)
    lengths = 2
    call MPI_Type_create_hindexed(2, lengths, places, MPI_INTEGER, pair, e)
    call MPI_Type_commit(pair, e)
    numbers = [(i * (1 - rank), i = 1, 8)]
    call MPI_Bcast(MPI_BOTTOM, 1, pair, 0, MPI_COMM_WORLD, e)
    print '(i3,a,8i4)', rank, ' bottom', numbers
    call MPI_Op_create(larger, .true., op, e)
    got = rank + [1, 2, 3, 4]
    call MPI_Allreduce(MPI_IN_PLACE, got, 4, MPI_INTEGER, op, MPI_COMM_WORLD, e)
    call MPI_Op_free(op, e)
    numbers = 0
    numbers(rank + 1) = rank * rank
    call MPI_Allgather(MPI_IN_PLACE, 0, MPI_DATATYPE_NULL, numbers, 1, MPI_INTEGER, MPI_COMM_WORLD, e)
    print '(i3,a,8i4)', rank, ' place', got, numbers(1:4)

    ! groups, and communicators of a part of the processes
    call MPI_Comm_group(MPI_COMM_WORLD, everybody, e)
    call MPI_Group_excl(everybody, 1, [0], some, e)
    call MPI_Comm_create(MPI_COMM_WORLD, some, half, e)
    call MPI_Group_size(some, n, e)
    call MPI_Group_free(some, e)
    i = -1
    if (rank > 0) call MPI_Comm_rank(half, i, e)
    print '(i3,a,2i3,2l2)', rank, ' group', n, i, half == MPI_COMM_NULL, some == MPI_GROUP_NULL

    ! a datatype for each process, on a communicator of the program's
    kinds = MPI_INTEGER
    lengths4 = 1
    call MPI_Type_contiguous(2, MPI_INTEGER, pair, e)
    call MPI_Type_commit(pair, e)
    kinds(size) = pair
    if (rank == size - 1) kinds = pair
    starts = [(8 * i, i = 0, 3)]
    numbers = [(10 * rank + i, i = 1, 8)]
    more = 0
    call MPI_Alltoallw(numbers, lengths4, starts, kinds, more, lengths4, starts, kinds, grid, e)
#if WAY == 3
    call MPI_Alltoallw(MPI_IN_PLACE, lengths4, starts, kinds, numbers, lengths4, starts, kinds, grid, e)
#endif
    print '(i3,a,16i4)', rank, ' kinds', more, numbers

    ! attributes with callbacks
    extra = 5
    value = 70
    call MPI_Comm_create_keyval(copy_plus, note_deleted, key, extra, e)
    call MPI_Comm_set_attr(MPI_COMM_WORLD, key, value, e)
    call MPI_Comm_dup(MPI_COMM_WORLD, half, e)
    call MPI_Comm_get_attr(half, key, places(1), flag, e)
    call MPI_Comm_get_attr(half, MPI_TAG_UB, places(2), periods(1), e)
    call MPI_Comm_free(half, e)
    call MPI_Comm_delete_attr(MPI_COMM_WORLD, key, e)
    print '(i3,a,3l2,3i4)', rank, ' attributes', flag, periods, places(2) >= 32767, places(1), seen(1:2)
    call MPI_Comm_create_keyval(copy_plus, add_up, key, extra, e)
    value = rank
    call MPI_Comm_set_attr(MPI_COMM_SELF, key, value, e)

    ! attributes of a window
    call MPI_Win_create(more, 8 * extra - 8, 4, MPI_INFO_NULL, MPI_COMM_WORLD, window, e)
    call MPI_Win_create_keyval(MPI_WIN_NULL_COPY_FN, window_deleted, key, extra, e)
    call MPI_Win_set_attr(window, key, extra, e)
    call MPI_Win_get_attr(window, key, value, flag, e)
    call MPI_Win_get_attr(window, MPI_WIN_SIZE, places(1), flag, e)
    call MPI_Win_get_attr(window, MPI_WIN_DISP_UNIT, places(2), flag, e)
    call MPI_Win_free(window, e)
    print '(i3,a,l2,4i4)', rank, ' window', flag, value, places, seen(2)

    ! a generalized request
    call MPI_Grequest_start(query, release, cancel, extra, requests(1), e)
    call MPI_Cancel(requests(1), e)
    call MPI_Grequest_complete(requests(1), e)
    call MPI_Wait(requests(1), one, e)
    print '(i3,a,3i4)', rank, ' generalized', SOURCE_OF(one), seen(3:4)

    ! packing, attributes, errors
    position = 0
    call MPI_Pack(got, 4, MPI_INTEGER, packed, 80, position, MPI_COMM_WORLD, e)
    call MPI_Comm_get_attr(MPI_COMM_WORLD, MPI_TAG_UB, value, flag, e)
    call MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN, e)
    call MPI_Send(got, 1, MPI_INTEGER, size + 7, 0, MPI_COMM_WORLD, e)
    call MPI_Error_class(e, n, e)
    print '(2i3,3l2)', rank, position, flag, value >= 32767, n == MPI_ERR_RANK
    call MPI_Barrier(MPI_COMM_WORLD, e)
    call MPI_Finalize(e)
end program
