# What commit 8245fe9 stored and offered: every NAME.sh is the test released.NAME, and the programs are built into build/tests/.
# See tests/mpi/CMakeLists.txt for what a script is given and how it ends.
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
  get_filename_component(name ${file} NAME_WE)
  cairn_timeout(${file} timeout)
  cairn_labels(${file} labels)
  add_test(NAME released.${name} COMMAND bash ${file})
  set_tests_properties(released.${name} PROPERTIES TIMEOUT ${timeout} LABELS "${labels}" PROCESSORS 3 COST ${timeout} SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BUILD=${PROJECT_BINARY_DIR};CAIRN_SOURCE=${PROJECT_SOURCE_DIR}")
endforeach()
