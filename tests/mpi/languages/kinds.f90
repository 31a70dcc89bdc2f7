! State of every kind, all of which changes in each step and enters the result. Nothing has the
! target attribute, as in most programs. The argument "loop" makes it recover in place.
module kinds
    use, intrinsic :: iso_fortran_env
    use mpi_f08
    use cairn
    implicit none
    integer, parameter :: steps = 100

    type particle
        real(real64) :: x(3)
        integer(int64) :: id
    end type

    type mesh
        real, allocatable :: cells(:, :)
    end type

    integer :: rank, step = 0, parity(2) = 0, haloed(0:3, 0:4) = 0
    type(particle) :: fixed(2) = particle(0, 0)
    type(particle), allocatable :: particles(:)
    type(mesh) :: grid
    real(real64), allocatable :: u(:), v(:), extra(:)
    complex, allocatable :: sometimes(:, :, :)
    integer(int16), allocatable :: history(:)
    integer(int64) :: total = 0

contains

    subroutine save_particles(sink)
        type(cairn_sink), intent(inout) :: sink

        call cairn_write(sink, size(particles))
        call cairn_write(sink, particles)
        call cairn_write(sink, haloed(1:2, 1:3))
    end subroutine

    subroutine load_particles(source)
        type(cairn_source), intent(inout) :: source
        integer :: count

        call cairn_read(source, count)
        if (source%old_rank /= rank .or. source%old_count /= 2) error stop "the wrong source"
        particles = spread(particle(0, 0), 1, count)
        call cairn_read(source, particles)
        call cairn_read(source, haloed(1:2, 1:3))
    end subroutine

    ! Only snapshots have `extra`: it is added before them, and dropped before the kill.
    subroutine prepare()
        integer :: length(1)

        if (allocated(extra)) then
            call cairn_drop("extra")
            deallocate(extra)
        end if
        if (cairn_is_stored("extra")) then
            call cairn_stored_shape("extra", length)
            allocate(extra(length(1)))
            call cairn_protect("extra", extra)
        end if
    end subroutine

    subroutine advance()
        real(real64), allocatable :: swap(:)
        real, allocatable :: finer(:, :)
        integer :: i

        particles = [particles, particle(step * 0.5d0, step + rank)]
        fixed%id = fixed%id + [step, 1]
        parity(mod(step, 2) + 1) = parity(mod(step, 2) + 1) + step
        haloed(1:2, 1:3) = haloed(1:2, 1:3) + reshape([(i, i = 1, 6)], [2, 3])
        v = u + step
        call move_alloc(u, swap)
        call move_alloc(v, u)
        call move_alloc(swap, v)
        allocate(finer(-step:2, step:step + 1 + rank), source=real(mod(int(sum(grid%cells)), 7) + 1))
        call move_alloc(finer, grid%cells)
        if (step == 60) allocate(sometimes(0:1, 2, -1:1), source=(1.0, 2.0))
        if (step == 5) history = [1_int16]
        if (allocated(history)) history = [history, int(step, int16)]
        if (step == 65) deallocate(history)
        if (step == 3) then
            extra = [1d0]
            call cairn_protect("extra", extra)
        else if (step == 66) then
            call cairn_drop("extra")
            deallocate(extra)
        else if (allocated(extra)) then
            extra = [extra, (real(step, real64), i = 0, rank)]
            call cairn_move("extra", extra)
        end if
    end subroutine

    subroutine tally()
        integer(int64) :: mine, everyone

        mine = sum(particles%id) + int(sum(particles%x(2)) + sum(u) + 3 * sum(v) + sum(grid%cells), int64)
        mine = mine + sum(fixed%id) + parity(1) - parity(2) + sum(lbound(grid%cells) * [3, 5]) + lbound(u, 1)
        mine = mine + sum(haloed) + haloed(2, 3) + int(grid%cells(2, ubound(grid%cells, 2)))
        if (allocated(sometimes)) mine = mine + int(aimag(sum(sometimes))) + 11
        if (allocated(history)) mine = mine + sum(int(history)) + 13
        if (allocated(extra)) mine = mine + int(sum(extra))
        call MPI_Allreduce(mine, everyone, 1, MPI_INTEGER8, MPI_SUM, MPI_COMM_WORLD)
        total = mod(total * 31 + everyone, 1000000007_int64)
    end subroutine

    subroutine protect()
        allocate(u(0:9), v(0:9), source=1d0)
        allocate(grid%cells(2, 2), source=1.0)
        allocate(particles(0))
        call cairn_protect_replicated("step", step)
        call cairn_protect_replicated("total   ", total)
        call cairn_protect("parity", parity)
        call cairn_protect("fixed", fixed)
        call cairn_protect_allocatable("u", u)
        call cairn_protect_allocatable("v", v)
        call cairn_protect_allocatable("cells", grid%cells)
        call cairn_protect_allocatable("sometimes", sometimes)
        call cairn_protect_allocatable("history", history, replicated=.true.)
        call cairn_protect_callbacks("particles", save_particles, load_particles)
        call cairn_on_restore(prepare)
    end subroutine

    subroutine begin_step()
        integer :: stat

        call cairn_safepoint(step)
        call cairn_progress(step, steps)
        if (step == 20 .and. rank == 0) call cairn_snapshot(stat) ! refused under plain mpirun
        call tally()
    end subroutine

    subroutine in_place()
        do while (step < steps)
            call begin_step()
            call advance()
            step = step + 1
        end do
        if (rank == 0) print "(a, i0)", "result ", total
    end subroutine

    ! Local variables and a dummy argument, which an optimizer would like to keep in registers.
    subroutine with_locals(dummy)
        real(real32), intent(inout) :: dummy(2, 3)
        integer(int8) :: byte
        integer(int64) :: deep(2, 1, 2, 1, 2, 1, 2, 1, 2, 2)
        real(real64) :: time
        complex(real64) :: wave(3)
        logical :: flags(3)
        character(5) :: words(2)
        real(real64), allocatable :: local(:)
        integer(int64) :: mine

        byte = 0
        deep = 0
        time = 0
        wave = 0
        flags = .false.
        words = "a"
        local = [0d0]
        call cairn_protect("dummy", dummy(:, 2:3))
        call cairn_protect("byte", byte)
        call cairn_protect("deep", deep)
        call cairn_protect("time", time)
        call cairn_protect("wave", wave)
        call cairn_protect("flags", flags)
        call cairn_protect("words", words)
        call cairn_protect_allocatable("local", local)
        call cairn_restore()
        if (cairn_restored() .neqv. step > 0) error stop "cairn_restored is wrong"
        do while (step < steps)
            call begin_step()
            call advance()
            dummy(:, 2:3) = dummy(:, 2:3) + 1
            byte = byte + 1_int8
            deep = deep + step
            time = time + 0.5d0
            wave = wave + (1, 2)
            if (step == 2) flags(2) = .true.
            if (step == 2) words(2) = "later"
            local = [local, time]
            step = step + 1
        end do
        mine = int(sum(dummy) + time + aimag(sum(wave)) + sum(local), int64) + byte + sum(deep) + count(flags)
        if (rank == 0) print "(a, i0)", "result ", total + mine + len_trim(words(2))
    end subroutine
end module

program main
    use kinds
    implicit none
    real(real32) :: actual(2, 3)
    character(8) :: mode

    call MPI_Init()
    call MPI_Comm_rank(MPI_COMM_WORLD, rank)
    call get_command_argument(1, mode)
    call protect()
    if (mode == "loop") then
        call cairn_loop(in_place)
    else
        actual = 0
        call with_locals(actual)
    end if
    call MPI_Finalize()
end program
