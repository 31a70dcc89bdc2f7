! Two ranks both receive first.
module crossing
  use mpi_f08
contains
  subroutine receive_first(peer)
    integer :: peer, word
    call MPI_Recv(word, 1, MPI_INTEGER, peer, 3, MPI_COMM_WORLD, MPI_STATUS_IGNORE) ! line: fortran
  end subroutine
end module

program cross
  use crossing
  integer :: rank
  call MPI_Init()
  call MPI_Comm_rank(MPI_COMM_WORLD, rank)
  call receive_first(1 - rank)
  call MPI_Finalize()
end program
