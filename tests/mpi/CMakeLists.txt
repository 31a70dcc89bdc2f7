# Real runs. Every SUBJECT/NAME.sh and transparent/SUBJECT/NAME.sh is the test mpi.NAME. Each takes
# two of the places of tests/run, whose odd number leaves one for a cluster or a unit.
# programs/NAME.c becomes build/tests/program_NAME, and preload/NAME.c the library
# build/tests/preload_NAME.so, to be preloaded into a job.
if(NOT CAIRN_MPI)
  return()
endif()

file(GLOB programs CONFIGURE_DEPENDS programs/*.c)
foreach(file ${programs})
  get_filename_component(name ${file} NAME_WE)
  string(PREPEND name program_)
  add_executable(${name} ${file})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE cairn_inside cairn_flags cairn_test_support MPI::MPI_C m)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()
target_link_options(program_overtaken PRIVATE LINKER:--wrap=ask_on_request)

# Programs for layer.sh, with MPI's functions from libcairnmpi; layer_calls, whose parts are in calls/, as it is, too.
file(GLOB calls CONFIGURE_DEPENDS libcairnmpi/calls/*.c)
file(GLOB programs CONFIGURE_DEPENDS libcairnmpi/layer_*.c)
foreach(file ${programs})
  get_filename_component(name ${file} NAME_WE)
  add_executable(${name} ${file})
  target_link_libraries(${name} PRIVATE cairn_flags cairnmpi m)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()
add_library(calls OBJECT ${calls})
target_link_libraries(calls PRIVATE cairn_flags MPI::MPI_C)
target_sources(layer_calls PRIVATE $<TARGET_OBJECTS:calls>)
# Programs that know nothing of Cairn. The first are the plain builds that backs.bash starts.
set(twins audit beginner calls flood long pending placement requests semantics threads waits window)
foreach(name ${twins})
  add_executable(plain_${name} libcairnmpi/layer_${name}.c)
  target_compile_definitions(plain_${name} PRIVATE PLAIN)
endforeach()
target_sources(plain_calls PRIVATE $<TARGET_OBJECTS:calls>)
add_executable(plain_lacks libcairnmpi/plain_lacks.c)
add_executable(plain_mismatch libcairnmpi/plain_mismatch.c)
add_executable(plain_ring libcairnmpi/plain_ring.c)
add_executable(plain_sums libcairnmpi/plain_sums.c)
foreach(name ${twins} lacks mismatch ring sums)
  target_link_libraries(plain_${name} PRIVATE cairn_flags MPI::MPI_C Threads::Threads)
  set_target_properties(plain_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()

add_subdirectory(progress)

add_executable(witness run/calls/witness.c)
target_link_libraries(witness PRIVATE cairn_flags)
set_target_properties(witness PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

# stacks.sh compiles these itself, with its own flags. The target gives the linters a compile command.
add_library(hang_sources OBJECT EXCLUDE_FROM_ALL trace/hang/main.c trace/hang/exchange.c)
target_link_libraries(hang_sources PRIVATE cairn_flags MPI::MPI_C)
add_library(environment_sources OBJECT EXCLUDE_FROM_ALL mpis/components/job.c mpis/components/mock.c
            ../cluster/environment/job.c ../cluster/environment/tool.c)
target_compile_definitions(environment_sources PRIVATE LOADED="")
target_link_libraries(environment_sources PRIVATE cairn_flags MPI::MPI_C)
# The same for the programs that are built with MPICH.
if(cairn_mpich_include)
  add_library(count_sources OBJECT EXCLUDE_FROM_ALL mpis/large_counts.c mpis/huge_counts.c mpis/local_objects.c
              mpis/misuse.c mpis/standard_abi.c)
  target_include_directories(count_sources SYSTEM PRIVATE ${cairn_mpich_include})
  target_link_libraries(count_sources PRIVATE cairn_flags)
endif()

# Those for --transparent: each plain_NAME.c below transparent/ becomes build/tests/plain_NAME.
file(GLOB programs CONFIGURE_DEPENDS transparent/plain_*.c transparent/*/plain_*.c)
if(NOT CAIRN_TRANSPARENT)
  list(FILTER programs EXCLUDE REGEX plain_clock)
endif()
foreach(file ${programs})
  get_filename_component(name ${file} NAME_WE)
  add_executable(${name} ${file})
  target_link_libraries(${name} PRIVATE cairn_flags MPI::MPI_C Threads::Threads m ${CMAKE_DL_LIBS})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()
target_compile_options(plain_mistakes PRIVATE -g -Og) # each call keeps its own line
find_package(OpenMP QUIET COMPONENTS C)
target_link_libraries(plain_mistakes PRIVATE $<TARGET_NAME_IF_EXISTS:OpenMP::OpenMP_C>)

if(CAIRN_TRANSPARENT AND CAIRN_FABRIC_FOUND) # for cluster.transparent_direct
  add_executable(program_stranger transparent/stranger.c)
  target_link_libraries(program_stranger PRIVATE cairn_endpoint cairn_flags ${CMAKE_DL_LIBS})
  set_target_properties(program_stranger PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endif()

# Mocks of network cards, for transparent/cards.bash.
find_file(CAIRN_TEST_EFA_HEADER infiniband/efadv.h)
find_file(CAIRN_TEST_RDMA_HEADER rdma/rdma_cma.h)
if(TARGET program_stranger AND CAIRN_TEST_EFA_HEADER AND CAIRN_TEST_RDMA_HEADER AND NOT CAIRN_SANITIZE)
  add_library(mock_rdma MODULE transparent/cards/device.c transparent/cards/efa.c transparent/cards/connect.c)
  add_library(mock_provider MODULE transparent/cards/provider.c)
  add_executable(program_connector transparent/cards/connector.c)
  target_link_libraries(mock_rdma PRIVATE cairn_flags)
  target_link_libraries(mock_provider PRIVATE cairn_flags ${CAIRN_FABRIC_LINK_LIBRARIES} ${CMAKE_DL_LIBS})
  target_include_directories(mock_provider SYSTEM PRIVATE ${CAIRN_FABRIC_INCLUDE_DIRS})
  target_link_libraries(program_connector PRIVATE cairn_endpoint cairn_flags ${CMAKE_DL_LIBS})
  set_target_properties(mock_rdma mock_provider program_connector PROPERTIES PREFIX ""
                        LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests
                        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endif()

# The front of libcairnmpi over another back, for front.sh. It must link without the rest of Cairn.
add_library(ground_floor STATIC $<TARGET_OBJECTS:cairn_foundation_base> $<TARGET_OBJECTS:cairn_foundation_os>)
set_target_properties(ground_floor PROPERTIES LINKER_LANGUAGE C)
add_library(loopback_mpi MODULE libcairnmpi/loopback.c $<TARGET_OBJECTS:cairn_mpi_front>
            $<TARGET_OBJECTS:cairn_mpi_match> $<TARGET_OBJECTS:cairn_mpi_handles> $<TARGET_OBJECTS:cairn_mpi_attribute>)
target_link_libraries(loopback_mpi PRIVATE ground_floor cairn_flags MPI::MPI_C Threads::Threads m rt ${CMAKE_DL_LIBS})
if(NOT CAIRN_SANITIZE) # clang leaves the sanitizers' functions to the program
  target_link_options(loopback_mpi PRIVATE LINKER:--no-undefined)
endif()
set_target_properties(loopback_mpi PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

# The local half without a front, for mpis_types.sh. It loads the MPI that it is compared with.
if(TARGET cairn_front_mpich)
  file(GLOB sources CONFIGURE_DEPENDS mpis/types/*.c)
  add_executable(local_types ${sources} $<TARGET_OBJECTS:cairn_mpi_local> $<TARGET_OBJECTS:cairn_mpi_handles>
                 $<TARGET_OBJECTS:cairn_mpi_attribute>)
  target_include_directories(local_types SYSTEM PRIVATE ${cairn_mpich_include})
  target_link_libraries(local_types PRIVATE ground_floor cairn_flags Threads::Threads m ${CMAKE_DL_LIBS})
  set_target_properties(local_types PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endif()

# The job bank with a bug in the snapshot core, for guard.sh.
set(core ${PROJECT_SOURCE_DIR}/src/protocols/snapshot/chandy_lamport.c)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${core})
file(READ ${core} text)
string(REPLACE "return core->phase == RECORDED && channel->" "return false && channel->" mutant "${text}")
if(mutant STREQUAL text)
  message(FATAL_ERROR "guard.sh: its bug does not fit ${core} any more")
endif()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/mutant_core.c CONTENT "${mutant}")
add_executable(mutant_bank ${PROJECT_SOURCE_DIR}/jobs/bank.c ${CMAKE_CURRENT_BINARY_DIR}/mutant_core.c)
target_link_libraries(mutant_bank PRIVATE cairn_inside cairn_flags MPI::MPI_C m)
set_target_properties(mutant_bank PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

# The companion of a release with another layout, for transparent_interrupted.sh.
if(CAIRN_TRANSPARENT)
  add_executable(mutant_companion ${PROJECT_SOURCE_DIR}/src/transparent/companion/capture.c $<TARGET_OBJECTS:cairn_transparent_companion_relay>
                 "$<FILTER:$<TARGET_OBJECTS:cairn_transparent_companion>,EXCLUDE,/capture[.]c[.]o$>")
  target_compile_definitions(mutant_companion PRIVATE LAYOUT_VERSION=0)
  target_include_directories(mutant_companion PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(mutant_companion PRIVATE cairn_inside cairn_flags MPI::MPI_C m)
  set_target_properties(mutant_companion PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endif()

# The cairn command with transactions that take no locks, for txn_bank.sh.
get_target_property(libraries cairn_command LINK_LIBRARIES)
add_executable(mutant_unlocked coord/mutant_unlocked.c $<TARGET_OBJECTS:cairn_command>)
target_link_libraries(mutant_unlocked PRIVATE ${libraries} cairn_flags)
target_link_options(mutant_unlocked PRIVATE LINKER:--wrap=cm_participant_writes)
set_target_properties(mutant_unlocked PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

file(GLOB preloads CONFIGURE_DEPENDS preload/*.c)
if(NOT CAIRN_TRANSPARENT)
  list(FILTER preloads EXCLUDE REGEX "strange_libc|/later[.]c$")
endif()
foreach(file ${preloads})
  get_filename_component(name ${file} NAME_WE)
  string(PREPEND name preload_)
  add_library(${name} MODULE ${file})
  target_include_directories(${name} SYSTEM PRIVATE ${MPI_C_INCLUDE_DIRS})
  target_link_libraries(${name} PRIVATE cairn_flags)
  set_target_properties(${name} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()

file(GLOB scripts CONFIGURE_DEPENDS */*.sh transparent/*/*.sh)
list(FILTER scripts EXCLUDE REGEX "/common[.]sh$")
foreach(file ${scripts})
  cairn_script_tests(${file} mpi PROCESSORS 2)
endforeach()
