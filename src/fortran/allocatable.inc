! cairn_protect_allocatable for one element type; cairn.F90 includes this file for each.
!
! Fortran has no pointer to an allocatable variable itself. But compilers pass one as the address of
! its descriptor, so allocatable.c keeps that address, and later passes it to the second subroutine.
    subroutine TRACK(name, x, replicated, stat)
        character(*), intent(in) :: name
        ELEMENT, allocatable, target, intent(inout) :: x(..)
        logical, intent(in), optional :: replicated
        integer(c_int), intent(out), optional :: stat
        procedure(ACCESS), pointer :: capture
        type(allocation) :: captured
        ELEMENT, save :: mold

        call c_f_procpointer(c_funloc(c_capture), capture)
        call capture(x, captured)
        call c_track(name, mold, captured%data, c_funloc(ACCESS), is_set(replicated), stat)
    end subroutine

    ! Describes x in a. If a%replace is set, x is first allocated or deallocated as a describes it.
    subroutine ACCESS(x, a)
        ELEMENT, allocatable, target, intent(inout) :: x(..)
        type(allocation), intent(inout) :: a
        integer(c_int64_t) :: l(7), u(7)
        integer :: failed, i
        logical :: wanted

        if (a%replace /= 0) then
            l = a%lower
            u = a%upper
            wanted = a%is_allocated /= 0
            select rank (x)
            rank (1)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1)), stat=failed)
            rank (2)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2)), stat=failed)
            rank (3)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2), l(3):u(3)), stat=failed)
            rank (4)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2), l(3):u(3), l(4):u(4)), stat=failed)
            rank (5)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2), l(3):u(3), l(4):u(4), l(5):u(5)), stat=failed)
            rank (6)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2), l(3):u(3), l(4):u(4), l(5):u(5), l(6):u(6)), stat=failed)
            rank (7)
                if (allocated(x)) deallocate(x, stat=failed)
                if (wanted) allocate(x(l(1):u(1), l(2):u(2), l(3):u(3), l(4):u(4), l(5):u(5), l(6):u(6), l(7):u(7)), &
                                     stat=failed)
            end select
        end if
        a%rank = int(rank(x), c_int)
        a%is_allocated = merge(1_c_int, 0_c_int, allocated(x))
        a%data = c_null_ptr
        if (allocated(x)) then
            do i = 1, min(rank(x), 7)
                a%lower(i) = lbound(x, i, c_int64_t)
                a%upper(i) = ubound(x, i, c_int64_t)
            end do
            if (size(x, kind=c_int64_t) > 0) a%data = c_loc(x)
        end if
    end subroutine
#undef ELEMENT
#undef TRACK
#undef ACCESS
