# What real sites have: separate kernels, shared file systems, power cuts (`./dev test sites`).
#
# Every NAME.sh but disk.sh and *common.sh is the test sites.NAME.
#
# NAME.c is a plain MPI program, and becomes build/tests/site_NAME. If it has a line
# "#ifdef NAMED", it is also built with that macro over libcairnmpi, as site_NAME_named.
# preload/NAME.c becomes the library build/tests/preload_NAME.so.
if(NOT CAIRN_MPI)
  return()
endif()

function(cairn_site_program target source)
  add_executable(${target} ${source})
  target_link_libraries(${target} PRIVATE cairn_flags ${ARGN} m)
  set_target_properties(${target} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endfunction()

file(GLOB programs CONFIGURE_DEPENDS *.c)
foreach(file ${programs})
  get_filename_component(name ${file} NAME_WE)
  cairn_site_program(site_${name} ${file} MPI::MPI_C Threads::Threads)
  file(STRINGS ${file} named LIMIT_COUNT 1 REGEX "^#ifdef NAMED$")
  if(named)
    cairn_site_program(site_${name}_named ${file} cairnmpi)
    target_compile_definitions(site_${name}_named PRIVATE NAMED)
  endif()
endforeach()

cairn_site_program(vm_switch vm/switch.c)

pkg_check_modules(CAIRN_FUSE QUIET IMPORTED_TARGET fuse3)
if(CAIRN_FUSE_FOUND)
  cairn_site_program(mock_beegfs fuse/beegfs.c PkgConfig::CAIRN_FUSE)
endif()

# mpi_io_common.sh builds these for each MPI. The target only gives the linter their commands.
add_library(mpi_io_sources OBJECT EXCLUDE_FROM_ALL mpi_io/main.c mpi_io/hdf5.c mpi_io/pnetcdf.c)
target_link_libraries(mpi_io_sources PRIVATE cairn_flags cairn_hdf5_headers MPI::MPI_C)

file(GLOB preloads CONFIGURE_DEPENDS preload/*.c)
foreach(file ${preloads})
  get_filename_component(name ${file} NAME_WE)
  add_library(preload_${name} MODULE ${file})
  target_link_libraries(preload_${name} PRIVATE cairn_flags ${CMAKE_DL_LIBS})
  set_target_properties(preload_${name} PROPERTIES PREFIX ""
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)
endforeach()

file(GLOB scripts CONFIGURE_DEPENDS *.sh)
list(FILTER scripts EXCLUDE REGEX "(common|/disk)[.]sh$")
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${scripts})
foreach(file ${scripts})
  cairn_script_tests(${file} sites)
endforeach()
