! As layer_appending.c, by the manual's recipe for Fortran.
program appending
    use mpi_f08
    use cairn
    implicit none
    interface
        integer function usleep(microseconds) bind(c)
            integer, value :: microseconds
        end function
    end interface
    integer, target :: step = 0, length = 0
    integer :: rank, ranks, unused
    logical :: is_open
    character(4096) :: gate
    character(32) :: line

    call MPI_Init()
    call MPI_Comm_rank(MPI_COMM_WORLD, rank)
    call MPI_Comm_size(MPI_COMM_WORLD, ranks)
    call get_command_argument(1, gate)
    call cairn_protect_replicated("step", step)
    call cairn_protect("length", length)
    call cairn_restore()
    if (rank == 0) then
        open (10, file="series.txt", access="stream")
        write (10, pos=length + 1)
        endfile (10)
    end if
    do while (step < 3000)
        call cairn_safepoint(step)
        call MPI_Barrier(MPI_COMM_WORLD)
        if (rank == 0) then
            write (line, "('# ', i0, ' ranks')") ranks
            if (step == 0) call append_line()
            write (line, "('step ', i0)") step
            call append_line()
        end if
        inquire (file=trim(gate), exist=is_open)
        if (.not. is_open) unused = usleep(100000)
        step = step + 1
    end do
    call MPI_Finalize()
contains
    subroutine append_line()
        write (10) trim(line), new_line(line)
        flush (10)
        length = length + len_trim(line) + 1
    end subroutine
end program
