! A program for the bindings of cairn/cairn.f90, which must keep working as it is.
include "cairn/cairn.f90" ! the module cairn

program mine
    use mpi_f08
    use cairn
    implicit none
    integer, parameter :: cells = 1000, steps = 1000
    integer(c_int64_t), parameter :: length(1) = cells, scalar(0) = 0
    integer(c_int64_t), target :: step = 0
    real(c_double), target :: rod(cells)
    real(c_double) :: heat
    integer :: rank, status
    type(c_ptr) :: process

    call MPI_Init()
    call MPI_Comm_rank(MPI_COMM_WORLD, rank)
    rod = rank

    process = cairn_mpi_process()
    status = cairn_protect_array(process, "rod" // c_null_char, CAIRN_F64, 1, length, &
                                 c_loc(rod), c_null_ptr)
    if (status == CAIRN_OK) &
        status = cairn_protect_replicated(process, "step" // c_null_char, CAIRN_I64, 0, scalar, &
                                          c_loc(step), c_null_ptr)
    if (status == CAIRN_OK) status = cairn_restore(process, c_null_ptr)

    do while (step < steps)
        if (status == CAIRN_OK) status = cairn_safepoint(process, step)
        if (status /= CAIRN_OK) stop cairn_leave(process, status, "computing" // c_null_char)
        call cairn_progress(process, step, int(steps, c_int64_t))
        heat = sum(rod)
        call MPI_Allreduce(MPI_IN_PLACE, heat, 1, MPI_DOUBLE_PRECISION, MPI_SUM, MPI_COMM_WORLD)
        rod = rod / 2 + heat / cells / 4
        step = step + 1
    end do
    if (rank == 0) print "(a, i0)", "result ", nint(heat)
    call MPI_Finalize()
end program
