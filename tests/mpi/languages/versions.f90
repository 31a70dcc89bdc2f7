! A program in two versions, and its mistakes. "first" stops itself; "second" continues
! that on any number of ranks; "wider" has another shape; "mistakes" checks what is refused.
module versions
    use mpi
    use cairn
    implicit none
    integer, parameter :: nx = 4, ny = 6
    integer :: rank, ranks, tokens = 0

contains

    subroutine check(holds, what)
        logical, intent(in) :: holds
        character(*), intent(in) :: what

        if (.not. holds) print "(4a)", "wrong: ", what, ": ", cairn_error_text()
    end subroutine

    subroutine refused(stat, why)
        integer, intent(in) :: stat
        character(*), intent(in) :: why
        character(:), allocatable :: text

        text = cairn_error_text()
        call check(stat /= CAIRN_OK .and. index(text, why) > 0, why)
    end subroutine

    subroutine save_tokens(sink)
        type(cairn_sink), intent(inout) :: sink

        call cairn_write(sink, tokens)
    end subroutine

    subroutine load_tokens(source)
        type(cairn_source), intent(inout) :: source
        integer :: more

        call cairn_read(source, more)
        tokens = tokens + more
    end subroutine

    subroutine protect_copy(copy)
        real :: copy(50000)

        call cairn_protect("copy", copy)
    end subroutine

    subroutine mistakes(assumed)
        real :: assumed(*)
        type point
            real :: x, y
        end type
        type owner
            real, allocatable :: cells(:)
        end type
        type(point), target :: points(3)
        type(point), allocatable :: one(:)
        type(owner) :: grid
        real, pointer :: ys(:)
        real, allocatable :: absent(:), empty(:, :), shifted(:), scalar
        real :: a(nx, ny)
        complex :: z(3)
        character(4) :: words(2)
        integer :: stat, i

        call cairn_protect("row", a(1, :), stat)
        call refused(stat, "cairn_protect: row is not contiguous")
        call cairn_protect("interior", a(2:3, 2:5), stat)
        call refused(stat, "interior is not contiguous")
        call cairn_protect("reversed", a(nx:1:-1, 1), stat)
        call refused(stat, "reversed is not contiguous")
        call cairn_protect("component", points%x, stat)
        call refused(stat, "component is not contiguous")
        allocate(one(1))
        call cairn_protect("single", one%y, stat)
        call refused(stat, "single is not contiguous")
        ys => points%y
        call cairn_protect("pointer", ys, stat)
        call refused(stat, "pointer is not contiguous")
        call cairn_protect("part", z%im, stat)
        call refused(stat, "part is not contiguous")
        call cairn_protect("substring", words(:)(1:2), stat)
        call refused(stat, "substring is not contiguous")
        call cairn_protect("assumed", assumed, stat)
        call refused(stat, "assumed is an assumed-size array")
        allocate(absent(1))
        deallocate(absent)
        call cairn_protect("absent", absent, stat)
        call refused(stat, "absent is not allocated")
        call cairn_protect_allocatable("scalar", scalar, stat=stat)
        call refused(stat, "scalar is not an array of 1 to 7 dimensions")
        call cairn_protect("two words", a, stat)
        call refused(stat, "not a name")
        call cairn_protect(repeat("n", 300), a, stat)
        call refused(stat, "not a name")
        call cairn_protect_slab("slab", a, [nx], [0, 0], stat)
        call refused(stat, "slab needs a global shape and an offset")
        call cairn_protect_slab("slab", a, [nx, ny], [0, 1], stat)
        call refused(stat, "outside the global array")
        call cairn_drop("slab", stat)
        call refused(stat, "slab is not protected")
        call cairn_safepoint(-1, stat)
        call refused(stat, "the step is negative")

        allocate(empty(3, 5:2), grid%cells(100000))
        call cairn_protect("empty", empty, stat)
        call check(stat == CAIRN_OK, "an empty array")
        call cairn_protect("a", a, stat)
        call check(stat == CAIRN_OK, "a whole array")
        call cairn_protect("a", a, stat)
        call refused(stat, "a is protected already")
        call cairn_move("a", z, stat)
        call refused(stat, "a has another type or rank")
        call cairn_protect("grid", grid)
        call protect_copy(grid%cells(::2))
        call cairn_restore(stat)
        call refused(stat, "copy was deallocated or reallocated")
        call cairn_drop("copy")
        shifted = [1, 2]
        i = 1
        call cairn_protect("shifted", shifted)
        shifted = cshift([2.0, 3.0] * i, 1) ! the same size, but gfortran gives it new memory
        call cairn_safepoint(0, stat)
        call refused(stat, "shifted was deallocated or reallocated")
        call cairn_move("shifted", shifted)
        call cairn_restore()
        call check(.not. cairn_restored(), "nothing to restore")
        do i = 1, 2
            call cairn_safepoint(i)
        end do
        print "(a)", "the last mistake"
        flush(6)
        call cairn_protect("last", a(1, :))
        print "(a)", "wrong: the job continues"
    end subroutine
end module

program main
    use versions
    implicit none
    character(8) :: mode
    complex(8), allocatable :: field(:, :)
    integer(8) :: step = 0, stored(2)
    integer :: obsolete = 1, added = 7, first, width, stat, i, j, all_tokens
    real :: any(2)

    call get_command_argument(1, mode)
    call MPI_Init(stat)
    call MPI_Comm_rank(MPI_COMM_WORLD, rank, stat)
    call MPI_Comm_size(MPI_COMM_WORLD, ranks, stat)
    if (mode == "mistakes") call mistakes(any)
    width = merge(nx + 1, nx, mode == "wider")
    first = rank * ny / ranks
    allocate(field(width, first + 1:(rank + 1) * ny / ranks), source=(0d0, 0d0))
    call cairn_protect_replicated("step", step)
    call cairn_protect_slab("field", field, [width, ny], [0, first])
    call cairn_protect_callbacks("tokens", save_tokens, load_tokens, redivide=.true.)
    if (mode == "first") then
        call cairn_protect_replicated("obsolete", obsolete)
        call cairn_restore()
        tokens = 10 + rank
        field(:, :) = reshape([((cmplx(i, j, 8), i = 1, nx), j = first + 1, ubound(field, 2))], shape(field))
        call check(.not. cairn_should_stop(), "no stop yet")
        call check(.not. cairn_should_stop(60d0), "enough time")
        call check(cairn_should_stop(2000000), "too little time")
        call check(abs(cairn_seconds_left() - 1e6) < 1e4, "the time left")
        call cairn_request_stop()
        call check(cairn_stop_requested(), "the stop is known")
        call cairn_safepoint(step, stat)
        call check(stat == CAIRN_E_STOPPED, "the status of a stop")
        if (rank == 0) print "(a)", "stopped"
        call cairn_leave(stat)
    end if

    call cairn_stored_shape("field", stored)
    call check(all(stored == [nx, ny]), "the stored shape")
    call check(cairn_stored_name(1) == "field", "the first name")
    call check(cairn_stored_name(9) == "", "no further name")
    call cairn_stored_shape("added", stored, stat)
    call check(stat == CAIRN_E_NOT_FOUND, "the shape of what is not stored")
    call cairn_ignore_stored("obsolete")
    call cairn_protect_replicated("added", added)
    call cairn_optional("added")
    call cairn_restore()
    call check(cairn_restored("field"), "field was restored")
    call check(.not. cairn_restored("added") .and. added == 7, "optional state")
    do j = first + 1, ubound(field, 2)
        call check(all(abs(field(:, j) - [(cmplx(i, j, 8), i = 1, nx)]) < 1d-9), "the slab")
    end do
    call MPI_Allreduce(tokens, all_tokens, 1, MPI_INTEGER, MPI_SUM, MPI_COMM_WORLD, stat)
    if (rank == 0) print "(a, i0)", "tokens ", all_tokens
    call MPI_Finalize(stat)
end program
