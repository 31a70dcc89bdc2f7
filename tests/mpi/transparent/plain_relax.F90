! A plain Fortran program with OpenMP: relaxation of a ring, with Fortran's own files and callbacks.
! WAY is 1 (mpif.h), 2 (use mpi) or 3 (use mpi_f08). The argument is the number of steps.
#if WAY == 3
#define HANDLE(kind) type(kind)
#else
#define HANDLE(kind) integer
#endif

program relax
#if WAY == 3
    use mpi_f08
#elif WAY == 2
    use mpi
#endif
    implicit none
#if WAY == 1
    include 'mpif.h'
#endif
    integer, parameter :: cells = 20000
    HANDLE(MPI_Comm) :: ring
    HANDLE(MPI_Request) :: requests(2)
    double precision :: old(0:cells), new(cells), edge, largest, stored
    integer :: rank, ranks, steps, step, i, level, text, direct, scratch, e
    character(32) :: word

    call MPI_Init_thread(MPI_THREAD_FUNNELED, level, e)
    call MPI_Comm_rank(MPI_COMM_WORLD, rank, e)
    call MPI_Comm_size(MPI_COMM_WORLD, ranks, e)
    call get_command_argument(1, word)
    read (word, *) steps
    write (word, '(i0)') rank
    open (newunit=text, file='text.'//trim(word), status='new')
    open (newunit=direct, file='direct.'//trim(word), access='direct', recl=8, status='new')
    open (newunit=scratch, status='scratch', form='unformatted')
    old = [(dble(mod(i*(rank + 3), 101))/101, i=0, cells)]
    write (direct, rec=1) 0d0
    write (scratch) 0d0

    do step = 1, steps
        call MPI_Comm_dup(MPI_COMM_WORLD, ring, e)
        call MPI_Irecv(edge, 1, MPI_DOUBLE_PRECISION, mod(rank + ranks - 1, ranks), 0, ring, requests(1), e)
        call MPI_Isend(old(cells), 1, MPI_DOUBLE_PRECISION, mod(rank + 1, ranks), 0, ring, requests(2), e)
        call MPI_Waitall(2, requests, MPI_STATUSES_IGNORE, e)
        old(0) = edge
        !$omp parallel do
        do i = 1, cells
            new(i) = sin(old(i - 1) + 2*old(i))
        end do
        old(1:) = new
        largest = sum(new)
        call MPI_Allreduce(MPI_IN_PLACE, largest, 1, MPI_DOUBLE_PRECISION, MPI_MAX, ring, e)
        call MPI_Comm_free(ring, e)
        if (mod(step, 20) /= 0) cycle

        read (direct, rec=1) stored
        write (direct, rec=1) stored + largest
        flush (direct)
        rewind (scratch)
        read (scratch) stored
        rewind (scratch)
        write (scratch) stored + new(1)
        flush (scratch)
        write (text, *) step, stored
        flush (text)
        if (rank == 0) print *, step, largest
    end do
    call MPI_Finalize(e)
end program
