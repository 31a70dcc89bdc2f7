! Writes a line a step to two files until a snapshot is committed, and then ends without flushing
! them. One file has a fixed unit number, the other one from NEWUNIT. For state.sh.
!
! With an argument, every safe point is inside an output statement to a third file.
program buffered
  use iso_c_binding
  use mpi
  implicit none
  interface
    type(c_ptr) function cairn_mpi_process() bind(c)
      import
    end function
    integer(c_int) function cairn_restore(process, restored) bind(c)
      import
      type(c_ptr), value :: process, restored
    end function
    integer(c_int) function cairn_safepoint(process, step) bind(c)
      import
      type(c_ptr), value :: process
      integer(c_int64_t), value :: step
    end function
    subroutine cairn_snapshot_get_stats(process, stats) bind(c)
      import
      type(c_ptr), value :: process
      integer(c_int64_t) :: stats(9)
    end subroutine
    integer(c_int) function usleep(microseconds) bind(c)
      import
      integer(c_int), value :: microseconds
    end function
    subroutine end_at_once(code) bind(c, name='_exit')
      import
      integer(c_int), value :: code
    end subroutine
  end interface
  integer, parameter :: committed = 2
  integer(c_int64_t) :: step, stats(9)
  integer :: code, series
  character(16) :: name
  type(c_ptr) :: process

  call MPI_Init(code)
  process = cairn_mpi_process()
  open (10, file='busy')
  open (11, file='fixed')
  open (newunit=series, file='new')
  write (name, '(a)') 'internal unit'
  if (cairn_restore(process, c_null_ptr) /= 0) stop 1
  step = 0
  stats = 0
  do while (stats(committed) == 0)
    if (command_argument_count() > 0) then
      write (10, *) cairn_safepoint(process, step)
    else
      code = cairn_safepoint(process, step)
    end if
    write (11, '(i0)') step
    write (series, '(i0)') step
    code = usleep(2000)
    call cairn_snapshot_get_stats(process, stats)
    step = step + 1
  end do
  call end_at_once(9)
end program
