! As series.c with named state.
program series
    use mpi_f08
    use cairn
    implicit none
    interface
        integer function usleep(microseconds) bind(c)
            integer, value :: microseconds
        end function
    end interface
    integer, target :: step = 0
    integer :: rank, ranks, unused
    logical :: is_open
    character(4096) :: gate

    call MPI_Init()
    call MPI_Comm_rank(MPI_COMM_WORLD, rank)
    call MPI_Comm_size(MPI_COMM_WORLD, ranks)
    call get_command_argument(1, gate)
    if (rank == 0) then
        open (10, file="series.txt")
        write (10, "('# ', i0, ' ranks')") ranks
    end if
    call cairn_protect_replicated("step", step)
    call cairn_restore()
    do while (step < 3000)
        call cairn_safepoint(step)
        call MPI_Barrier(MPI_COMM_WORLD)
        if (rank == 0) then
            write (10, "('step ', i0)") step
            flush (10)
            print "('step ', i0)", step
        end if
        inquire (file=trim(gate), exist=is_open)
        if (.not. is_open) unused = usleep(100000)
        step = step + 1
    end do
    call MPI_Finalize()
end program
