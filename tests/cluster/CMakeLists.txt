# Whole clusters, made on this machine. Every NAME.sh but hosts.sh and common.sh is the test cluster.NAME; a line "# timeout: SECONDS" in
# its head gives it more than the default. See tests/mpi/CMakeLists.txt for what a script is given and how it ends. They mostly wait: so
# they begin first, one after the other, beside what else there is but for the tests of tests/mpi that are to be alone.
if(NOT CAIRN_MPI)
  return()
endif()

file(GLOB scripts CONFIGURE_DEPENDS *.sh)
foreach(file ${scripts})
  get_filename_component(name ${file} NAME_WE)
  if(name STREQUAL "hosts" OR name STREQUAL "common") # read by the others
    continue()
  endif()
  cairn_timeout(${file} timeout)
  set(cost 10000)
  if(name STREQUAL "openmpi5") # the last: its Debian may still be under way
    set(cost 9000)
  endif()
  set(places 1)
  file(STRINGS ${file} alone LIMIT_COUNT 1 REGEX "^# alone$")
  if(alone) # as in tests/mpi
    set(places 7)
    set(cost 1)
  endif()
  add_test(NAME cluster.${name} COMMAND bash ${file})
  set_tests_properties(cluster.${name} PROPERTIES TIMEOUT ${timeout} LABELS "cluster;wide" RESOURCE_LOCK cluster
    PROCESSORS ${places} COST ${cost} SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BUILD=${PROJECT_BINARY_DIR};CAIRN_SOURCE=${PROJECT_SOURCE_DIR}")
endforeach()
