! The job of job.c. As a MODULE it is loaded when MPI has started.
#ifdef MODULE
integer(c_int) function work() bind(c)
  use iso_c_binding
#else
program job
#endif
  implicit none
  include 'mpif.h'
  integer :: rank, ranks, total, error
  character(len=40) :: name = 'fortran-module'
#ifdef MODULE
  work = 0
#else
  name = 'fortran'
  call MPI_Init(error)
#endif
  call MPI_Comm_size(MPI_COMM_WORLD, ranks, error)
  call MPI_Comm_rank(MPI_COMM_WORLD, rank, error)
  total = rank + 1
  call MPI_Allreduce(MPI_IN_PLACE, total, 1, MPI_INTEGER, MPI_SUM, MPI_COMM_WORLD, error)
  print '(a, a, i0, a, i0)', trim(name), ': ', ranks, ' ranks, sum ', total
  call MPI_Finalize(error)
end
