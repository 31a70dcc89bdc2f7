# The real runs of `./dev test`: every NAME.sh is the test basic.NAME. They compile their programs
# themselves, as a user does.
if(NOT CAIRN_MPI)
  return()
endif()

# They need all that is installed, and no other test's program.
foreach(target cairn cairnmpi cairn_fortran cairn_manual cairn_check_programs transparent)
  if(TARGET ${target})
    add_dependencies(basic_tests ${target})
  endif()
endforeach()

# This target only gives the linters a compile command.
add_library(solver_source OBJECT EXCLUDE_FROM_ALL solver.c)
target_compile_definitions(solver_source PRIVATE NAMED)
target_link_libraries(solver_source PRIVATE cairn_flags MPI::MPI_C)

file(GLOB scripts CONFIGURE_DEPENDS *.sh)
list(FILTER scripts EXCLUDE REGEX "/common[.]sh$")
foreach(file ${scripts})
  cairn_script_tests(${file} "mpi;basic" PROCESSORS 2)
endforeach()
