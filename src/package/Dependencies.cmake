# What Cairn stands on. Nothing is downloaded: CMAKE_PREFIX_PATH says where things are that lie in folders of their own.
#
# The parent of a build that Cairn is a part of has to see the targets too, since it links them with
# libcairn.a. It may have found the same packages before: so names of variables and targets that are
# ours alone begin with CAIRN_, and only what was found here is made global.
set(parents_own "")
foreach(target Threads::Threads MPI::MPI_C)
  if(TARGET ${target})
    list(APPEND parents_own ${target})
  endif()
endforeach()

find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
set(HDF5_PREFER_PARALLEL OFF)
find_package(HDF5 1.10.5 REQUIRED COMPONENTS C)
if(CAIRN_MPI OR HDF5_IS_PARALLEL)
  find_package(MPI REQUIRED COMPONENTS C)
endif()
if(CAIRN_MPI)
  include(${CMAKE_CURRENT_LIST_DIR}/Interfaces.cmake)
else()
  set(cairn_openmpi_major 0)
endif()
if(HDF5_IS_PARALLEL) # its headers include mpi.h
  list(APPEND HDF5_C_INCLUDE_DIRS ${MPI_C_INCLUDE_DIRS})
endif()
# A shared library knows what it needs itself.
set(cairn_hdf5 ${HDF5_C_LIBRARIES})
if("${cairn_hdf5}" MATCHES "hdf5[^;/]*\\.so")
  list(FILTER cairn_hdf5 INCLUDE REGEX "hdf5[^/]*$")
endif()

pkg_check_modules(CAIRN_XXHASH REQUIRED IMPORTED_TARGET GLOBAL libxxhash)
pkg_check_modules(CAIRN_JANSSON REQUIRED IMPORTED_TARGET GLOBAL jansson)
if(CAIRN_SCAN OR CAIRN_VIEWERS)
  pkg_check_modules(CAIRN_ZLIB REQUIRED IMPORTED_TARGET GLOBAL zlib)
endif()
pkg_check_modules(CAIRN_ZSTD REQUIRED IMPORTED_TARGET GLOBAL libzstd)
pkg_check_modules(CAIRN_HWLOC REQUIRED IMPORTED_TARGET GLOBAL hwloc)

# cairn_optional(NAME WHAT MODULE [GLOBAL]): what CAIRN_WITH_NAME says. AUTO takes what is there; a
# package says ON or OFF, so that it is the same wherever it is built.
macro(cairn_optional name what module)
  set(CAIRN_WITH_${name} AUTO CACHE STRING "${what}: AUTO, ON or OFF")
  set_property(CACHE CAIRN_WITH_${name} PROPERTY STRINGS AUTO ON OFF)
  if(CAIRN_WITH_${name} STREQUAL "AUTO")
    pkg_check_modules(CAIRN_${name} IMPORTED_TARGET ${ARGN} ${module})
  elseif(CAIRN_WITH_${name})
    pkg_check_modules(CAIRN_${name} REQUIRED IMPORTED_TARGET ${ARGN} ${module})
  else()
    unset(CAIRN_${name}_FOUND CACHE) # of an earlier run of cmake
  endif()
endmacro()
cairn_optional(URING "reading ahead by io_uring instead of threads" liburing>=2.2 GLOBAL)
cairn_optional(MICROHTTPD "cairn serve" libmicrohttpd>=0.9.71)
if(NOT (CAIRN_SERVE AND CAIRN_SCAN AND CAIRN_TABLES AND CAIRN_VIEWERS))
  set(CAIRN_MICROHTTPD_FOUND OFF)
endif()
cairn_optional(CURL "--url; the library is loaded at run time" libcurl>=7.61)
cairn_optional(FABRIC "--transparent between hosts; the library is loaded at run time" libfabric>=1.11)
cairn_optional(OTF2 "cairn trace export to OTF2" otf2)
cairn_optional(DW "source lines in the reports of --watch" libdw GLOBAL)
set(dw)
if(CAIRN_DW_FOUND)
  set(dw PkgConfig::CAIRN_DW)
endif()
set(uring)
if(CAIRN_URING_FOUND)
  set(uring PkgConfig::CAIRN_URING)
endif()
set(CMAKE_REQUIRED_LIBRARIES PkgConfig::CAIRN_XXHASH)
check_symbol_exists(XXH3_128bits_dispatch xxh_x86dispatch.h CAIRN_HAVE_XXH_DISPATCH) # base/xxh3.h
unset(CMAKE_REQUIRED_LIBRARIES)

foreach(target Threads::Threads MPI::MPI_C)
  if(TARGET ${target} AND NOT target IN_LIST parents_own)
    set_target_properties(${target} PROPERTIES IMPORTED_GLOBAL TRUE)
  endif()
endforeach()

# Installed programs find what lies in folders of its own, as Spack's and EasyBuild's packages do,
# unless whoever builds says otherwise.
if(NOT DEFINED CMAKE_INSTALL_RPATH AND NOT CMAKE_INSTALL_RPATH_USE_LINK_PATH)
  set(CMAKE_INSTALL_RPATH "")
  foreach(library ${cairn_hdf5} ${MPI_C_LIBRARIES} ${CAIRN_XXHASH_LINK_LIBRARIES} ${CAIRN_JANSSON_LINK_LIBRARIES}
          ${CAIRN_ZLIB_LINK_LIBRARIES} ${CAIRN_ZSTD_LINK_LIBRARIES} ${CAIRN_URING_LINK_LIBRARIES} ${CAIRN_DW_LINK_LIBRARIES}
          ${CAIRN_MICROHTTPD_LINK_LIBRARIES} ${CAIRN_OTF2_LINK_LIBRARIES} ${CAIRN_CURL_LINK_LIBRARIES}
          ${CAIRN_HWLOC_LINK_LIBRARIES}
          ${CAIRN_FABRIC_LINK_LIBRARIES})
    get_filename_component(library ${library} REALPATH)
    get_filename_component(folder ${library} DIRECTORY)
    if(library MATCHES "^/.*\\.so" AND NOT folder IN_LIST CMAKE_C_IMPLICIT_LINK_DIRECTORIES)
      list(APPEND CMAKE_INSTALL_RPATH ${folder})
    endif()
  endforeach()
  list(REMOVE_DUPLICATES CMAKE_INSTALL_RPATH)
endif()
