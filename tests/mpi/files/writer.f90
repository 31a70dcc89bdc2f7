! Writes units of every kind, for undo_languages.sh. All but 20 to 23 are opened before cairn_restore.
program writer
    use, intrinsic :: iso_c_binding
    use mpi
    implicit none
    interface
        type(c_ptr) function cairn_mpi_process() bind(c)
            import
        end function
        integer(c_int) function protect_step(process, step) bind(c)
            import
            type(c_ptr), value :: process
            integer(c_int64_t) :: step
        end function
        integer(c_int) function pass_step(process, step, steps) bind(c)
            import
            type(c_ptr), value :: process
            integer(c_int64_t), value :: step, steps
        end function
    end interface
    integer(c_int64_t), parameter :: steps = 100
    integer(c_int64_t), target, save :: step = 0
    integer :: rank, error, replaced, appended, records, stream, text, direct, renewed, position, i
    integer :: block(40000)
    character(8) :: suffix
    character(20) :: word

    call MPI_Init(error)
    call MPI_Comm_rank(MPI_COMM_WORLD, rank, error)
    write (suffix, "('.', i0)") rank
    open (10, file="input")
    read (10, "(a)") word
    if (rank == 0) print *, "banner for ", word

    open (11, file="series"//suffix) ! no header, so its first write truncates
    open (newunit=replaced, file="replaced"//suffix, status="replace")
    write (replaced, *) "# header"
    open (newunit=appended, file="appended"//suffix, position="append")
    write (appended, *) "# header"
    open (newunit=records, file="records"//suffix, form="unformatted", status="replace")
    write (records) rank
    open (newunit=stream, file="stream"//suffix, access="stream", status="replace")
    write (stream) rank
    open (newunit=text, file="text"//suffix, access="stream", form="formatted", status="replace")
    write (text, "(a)") "# header"
    open (newunit=direct, file="direct"//suffix, access="direct", recl=8, status="replace")
    open (newunit=renewed, file="renewed"//suffix)
    close (renewed, status="delete")
    open (newunit=renewed, file="renewed"//suffix, status="new")
    write (renewed, *) "# header"

    if (protect_step(cairn_mpi_process(), step) /= 0) error stop 9
    do while (step < steps)
        if (pass_step(cairn_mpi_process(), step, steps) /= 0) error stop 9
        write (11, *) step
        write (replaced, *) step
        write (appended, *) step
        block = [(i + int(step), i=1, size(block))]
        write (records) block(1:merge(size(block), 3, mod(step, 7_c_int64_t) == 0))
        inquire (stream, pos=position)
        write (stream) step, position
        write (text, "(i0)") step
        write (direct, rec=mod(int(step), 9) + 1) step
        write (renewed, *) step
        write (20 + rank, *) step
        write (22 + rank) step, block(1:3)
        if (rank == 0) print *, "step", step
        call MPI_Barrier(MPI_COMM_WORLD, error)
        step = step + 1
    end do
    call MPI_Finalize(error)
end program
