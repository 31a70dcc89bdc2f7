# Whole clusters, made on this machine. Every NAME.sh but hosts.sh is the test cluster.NAME. They
# mostly wait, so they begin first and run one after the other, beside the other real runs.
if(NOT CAIRN_MPI)
  return()
endif()

file(GLOB scripts CONFIGURE_DEPENDS *.sh)
list(FILTER scripts EXCLUDE REGEX "/(hosts|common)[.]sh$")
foreach(file ${scripts})
  cairn_script_tests(${file} "cluster;wide" RESOURCE_LOCK cluster COST 10000)
endforeach()
set_tests_properties(cluster.openmpi5 PROPERTIES COST 9000) # the last: its Debian may still be under way
