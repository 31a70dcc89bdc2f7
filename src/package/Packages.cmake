# cpack: cairn-VERSION-files-PROCESSOR.tar.gz with all that is installed but no dependency,
# and for Debian
#   cairn_VERSION_ARCHITECTURE.deb         the command, the jobs, Slurm's scripts, examples, data
#   libcairn-dev_VERSION_ARCHITECTURE.deb  what programs are built with
set(CPACK_PACKAGE_NAME cairn)
set(CPACK_PACKAGE_VENDOR "the Cairn project")
set(CPACK_PACKAGE_CONTACT "the Cairn project")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "${PROJECT_DESCRIPTION}")
set(CPACK_PACKAGE_FILE_NAME cairn-${PROJECT_VERSION}-files-${CMAKE_SYSTEM_PROCESSOR})
set(CPACK_RESOURCE_FILE_LICENSE ${PROJECT_SOURCE_DIR}/LICENSE)
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
set(CPACK_COMPONENTS_ALL runtime development)
set(CPACK_GENERATOR TGZ)
find_program(CAIRN_SHLIBDEPS dpkg-shlibdeps) # in dpkg-dev; it finds out which packages the programs need
mark_as_advanced(CAIRN_SHLIBDEPS)
if(CAIRN_SHLIBDEPS)
  list(APPEND CPACK_GENERATOR DEB)
endif()

# CMake puts PROJECT_DESCRIPTION before it, as the synopsis.
string(CONCAT what_cairn_does "Cairn takes snapshots of a whole MPI job while it runs. When a process, a node or the whole job dies, "
       "the job goes on from the newest snapshot, with the same answer.\n")

set(mpi_runtime openmpi-bin) # mpirun
set(mpi_development libopenmpi-dev)
if(cairn_mpi_family STREQUAL mpich)
  set(mpi_runtime mpich)
  set(mpi_development libmpich-dev)
endif()
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_NAME cairn)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SECTION science)
set(CPACK_DEBIAN_RUNTIME_PACKAGE_DEPENDS ${mpi_runtime})
set(CPACK_DEBIAN_RUNTIME_PACKAGE_RECOMMENDS libfabric1) # cairn-fabric loads it by dlopen
set(CPACK_DEBIAN_RUNTIME_PACKAGE_SUGGESTS "libcairn-dev, slurm-client")
set(CPACK_COMPONENT_RUNTIME_DESCRIPTION "${what_cairn_does}
This package has the command cairn, which runs jobs, and checkpoints unmodified programs; \
the jobs scan (groups, sums and filters over CSV and HDF5 files), heat, bank and coord; \
batch scripts for Slurm, and examples.")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libcairn-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "cairn (= ${PROJECT_VERSION}), ${mpi_development}, \
libhdf5-dev, libjansson-dev, libxxhash-dev, libzstd-dev, pkg-config")
set(CPACK_COMPONENT_DEVELOPMENT_DESCRIPTION "${what_cairn_does}
This package has the library and the headers that jobs of one's own are built with, \
in C, C++ or Fortran, by CMake (find_package) or pkg-config.")
include(CPack)
