! Diffusion with OpenMP, which appends a line to a file in each step.
program heat
    implicit none
    integer, parameter :: cells = 200000
    real(8), allocatable :: now(:), next(:)
    integer :: step, sweep, i, log

    allocate (now(cells), next(cells))
    do i = 1, cells
        now(i) = mod(i, 977)
    end do
    next = now
    open (newunit=log, file='log', position='append')
    do step = 1, 60
        do sweep = 1, 60
            !$omp parallel do
            do i = 2, cells - 1
                next(i) = (now(i - 1) + now(i) + now(i + 1))/3
            end do
            now = next
        end do
        write (log, *) step, sum(now**2)
        flush (log)
    end do
    print *, now(977)
end program
