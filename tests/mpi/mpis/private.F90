! What the Fortran libraries of MPICH's family do through private names of their libmpi, beyond
! ../libcairnmpi/fortran.F90. WAY is 1 (mpif.h) or 3 (use mpi_f08). The main program is private.c,
! so that MPI is initialised from C. Each rank prints lines.
#if WAY == 3
#define HANDLE(kind) type(kind)
#define CALLBACK(kind) procedure(kind)
#else
#define HANDLE(kind) integer
#define CALLBACK(kind) external
#endif

module notes
    use iso_c_binding, only: c_intptr_t
    integer :: seen = 0 ! by callbacks
end module

subroutine copy_sum(handle, key, extra, given, copy, flag, e)
    use notes
    integer :: handle, key, e
    integer(c_intptr_t) :: extra, given, copy
    logical :: flag
    copy = given + extra
    flag = .true.
    e = 0
end subroutine

subroutine note_deleted(handle, key, given, extra, e)
    use notes
    integer :: handle, key, e
    integer(c_intptr_t) :: given, extra
    seen = seen + int(given)
    e = 0
end subroutine

subroutine note_error(handle, code)
    use notes
    integer :: handle, code
    seen = code
end subroutine

subroutine negate(given, kept, count, kind)
#if WAY == 3
    use iso_c_binding, only: c_ptr, c_f_pointer
    type(c_ptr), value :: given, kept
    integer :: count, kind
    integer, pointer :: in(:), out(:)
    call c_f_pointer(given, in, [count])
    call c_f_pointer(kept, out, [count])
    out = out - in
#else
    integer :: count, kind, given(count), kept(count)
    kept = kept - given
#endif
end subroutine

! C has set the attribute `key` of MPI_COMM_WORLD to the pointer 42. It reads what is set here.
subroutine fortran_part(key) bind(C)
#if WAY == 3
    use mpi_f08
#endif
    use notes
    implicit none
#if WAY == 1
    include 'mpif.h'
#endif
    integer :: key, own, rank, ranks, numbers(6), degrees(2), class, e
    integer(MPI_ADDRESS_KIND) :: value, extra
    logical :: flag, truths(2)
    HANDLE(MPI_Comm) :: graph
    HANDLE(MPI_Datatype) :: pair, copy
    HANDLE(MPI_Errhandler) :: handler
    HANDLE(MPI_Op) :: op
    CALLBACK(MPI_Type_copy_attr_function) :: copy_sum
    CALLBACK(MPI_Type_delete_attr_function) :: note_deleted
    CALLBACK(MPI_Comm_errhandler_function) :: note_error
    CALLBACK(MPI_User_function) :: negate

    call MPI_Comm_rank(MPI_COMM_WORLD, rank, e)
    call MPI_Comm_size(MPI_COMM_WORLD, ranks, e)
    numbers = rank + 1
    truths = [.true., rank == 0]
    call MPI_Allreduce(MPI_IN_PLACE, numbers, 6, MPI_INTEGER, MPI_SUM, MPI_COMM_WORLD, e)
    call MPI_Allreduce(MPI_IN_PLACE, truths, 2, MPI_LOGICAL, MPI_LAND, MPI_COMM_WORLD, e)
    print *, rank, 'in place', numbers(1), truths

    call MPI_Comm_get_attr(MPI_COMM_WORLD, key, value, flag, e)
    print *, rank, 'from C', flag, value
    call MPI_Comm_get_attr(MPI_COMM_WORLD, MPI_TAG_UB, value, flag, e)
    print *, rank, 'predefined', flag, value >= 32767
    value = -7
    call MPI_Comm_set_attr(MPI_COMM_WORLD, key, value, e)
#if WAY == 1
    call MPI_Keyval_create(MPI_DUP_FN, MPI_NULL_DELETE_FN, own, 0, e)
    call MPI_Attr_put(MPI_COMM_WORLD, own, -9, e)
    call MPI_Comm_dup(MPI_COMM_WORLD, graph, e)
    call MPI_Attr_get(graph, own, class, flag, e)
    print *, rank, 'MPI-1', flag, class
#endif

    extra = 5
    value = 2_MPI_ADDRESS_KIND**40 + 1
    call MPI_Type_contiguous(2, MPI_INTEGER, pair, e)
    call MPI_Type_create_keyval(copy_sum, note_deleted, own, extra, e)
    call MPI_Type_set_attr(pair, own, value, e)
    call MPI_Type_dup(pair, copy, e)
    call MPI_Type_get_attr(copy, own, value, flag, e)
    call MPI_Type_free(copy, e)
    print *, rank, 'datatype', flag, value, seen

    call MPI_Dist_graph_create_adjacent(MPI_COMM_WORLD, 1, [mod(rank + ranks - 1, ranks)], MPI_UNWEIGHTED, &
                                        1, [mod(rank + 1, ranks)], MPI_UNWEIGHTED, MPI_INFO_NULL, .false., graph, e)
    call MPI_Dist_graph_neighbors_count(graph, degrees(1), degrees(2), flag, e)
    print *, rank, 'unweighted', degrees, flag

    call MPI_Comm_create_errhandler(note_error, handler, e)
    call MPI_Comm_set_errhandler(graph, handler, e)
    call MPI_Send(numbers, 1, MPI_INTEGER, ranks, 0, graph, e)
    call MPI_Error_class(seen, class, e)
    print *, rank, 'handler', class == MPI_ERR_RANK

    numbers = [1, 2, 3, 10, 20, 30]
    call MPI_Op_create(negate, .false., op, e)
    call MPI_Reduce_local(numbers(1:3), numbers(4:6), 3, MPI_INTEGER, op, e)
    call MPI_Op_free(op, e)
    numbers = numbers + 100 * rank
    call MPI_Bcast(numbers(1:5:2), 3, MPI_INTEGER, 0, MPI_COMM_WORLD, e)
    print *, rank, 'section', numbers
    flush (6)
end subroutine
