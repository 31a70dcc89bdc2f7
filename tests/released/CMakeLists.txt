# What commit 8245fe9 stored and offered: every NAME.sh is the test released.NAME, and the programs are built into build/tests/.
if(NOT CAIRN_MPI)
  return()
endif()

add_executable(program_released program.c)
add_executable(program_released_collectives collectives.c)
foreach(name program_released program_released_collectives)
  target_link_libraries(${name} PRIVATE cairn cairn_flags MPI::MPI_C)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()

file(GLOB scripts CONFIGURE_DEPENDS *.sh)
foreach(file ${scripts})
  cairn_script_tests(${file} mpi PROCESSORS 3)
endforeach()
