# The binary interfaces of MPI for which the front is compiled (docs/internals/mpi-interfaces.md).
#
#   cairn_mpi_family     of Cairn's own MPI: openmpi or mpich; cairn_other_family is the other one
#   cairn_fronts         those that are built: Cairn's own, the other if its mpi.h is found, and `standard`,
#                        the standard ABI of MPI 5, whose mpi.h Cairn has itself
#   cairn_fronts_text    the same in words
#   cairn_ABI_include    the directories with the mpi.h of each
#   cairn_ABI_files      the subdirectory of mpi/front and transparent/remote that each uses
#   cairn_openmpi_library  Open MPI's library, which its front links
#   cairn_openmpi_major  the major version of Cairn's own MPI if that is Open MPI; otherwise 0

# The family of the mpi.h in these directories, or nothing.
function(cairn_family_of result)
  set(${result} "" PARENT_SCOPE)
  foreach(directory ${ARGN})
    if(EXISTS ${directory}/mpi.h)
      file(STRINGS ${directory}/mpi.h marks REGEX "^#[ \t]*define[ \t]+(OPEN_MPI|MPICH_NUMVERSION)[ \t]")
      if(marks MATCHES OPEN_MPI)
        set(${result} openmpi PARENT_SCOPE)
      elseif(marks)
        set(${result} mpich PARENT_SCOPE)
      endif()
      return()
    endif()
  endforeach()
endfunction()

# Where the mpi.h of a family may be: by pkg-config, by its compiler wrappers, and in the places of
# Debian and Red Hat.
function(cairn_places_of result family module show)
  execute_process(COMMAND ${PKG_CONFIG_EXECUTABLE} --cflags-only-I ${module} OUTPUT_VARIABLE flags ERROR_QUIET)
  foreach(wrapper mpicc.${family} mpicc)
    execute_process(COMMAND ${wrapper} ${show} OUTPUT_VARIABLE more ERROR_QUIET)
    string(APPEND flags " ${more}")
  endforeach()
  string(REGEX MATCHALL " -I[^ \n]+" places " ${flags}")
  list(TRANSFORM places REPLACE "^ -I" "")
  set(${result} ${places} /usr/include/${CMAKE_LIBRARY_ARCHITECTURE}/${family}
      /usr/include/${family}-${CMAKE_SYSTEM_PROCESSOR} PARENT_SCOPE)
endfunction()

# If the compiler is MPI's wrapper, it knows the directories itself.
cairn_family_of(cairn_mpi_family ${MPI_C_INCLUDE_DIRS} ${MPI_C_HEADER_DIR} ${CMAKE_C_IMPLICIT_INCLUDE_DIRECTORIES})
if(cairn_mpi_family STREQUAL openmpi)
  set(cairn_other_family mpich)
  set(cairn_openmpi_library MPI::MPI_C)
elseif(cairn_mpi_family STREQUAL mpich)
  set(cairn_other_family openmpi)
else()
  message(FATAL_ERROR "Cairn needs Open MPI or an MPI of MPICH's family; the mpi.h of ${MPI_C_COMPILER} is neither")
endif()
set(cairn_${cairn_mpi_family}_include ${MPI_C_INCLUDE_DIRS})
set(cairn_fronts ${cairn_mpi_family})
find_file(cairn_mpi_header mpi.h PATHS ${MPI_C_INCLUDE_DIRS} ${MPI_C_HEADER_DIR} ${CMAKE_C_IMPLICIT_INCLUDE_DIRECTORIES}
          NO_DEFAULT_PATH NO_CACHE)
file(STRINGS ${cairn_mpi_header} cairn_openmpi_major REGEX "^#define OMPI_MAJOR_VERSION ")
string(REGEX MATCH "[0-9]+$" cairn_openmpi_major "0${cairn_openmpi_major}")

string(TOUPPER CAIRN_${cairn_other_family}_INCLUDE option)
set(${option} AUTO CACHE STRING "for --transparent: the directory with the mpi.h of ${cairn_other_family}, AUTO or OFF")
set(places)
if(NOT CAIRN_TRANSPARENT OR NOT ${option})
elseif(NOT ${option} STREQUAL AUTO)
  set(places ${${option}})
elseif(cairn_other_family STREQUAL mpich)
  cairn_places_of(places mpich mpich -show)
else()
  cairn_places_of(places openmpi ompi-c --showme:compile)
endif()
foreach(place ${places})
  cairn_family_of(family ${place})
  if(family STREQUAL openmpi AND cairn_other_family STREQUAL openmpi)
    find_library(cairn_openmpi_library mpi PATHS ${place}/../lib ${place}/../lib64 ${place}/../../lib64/openmpi/lib
                 NO_DEFAULT_PATH NO_CACHE)
  endif()
  if(family STREQUAL cairn_other_family AND cairn_openmpi_library)
    set(cairn_${family}_include ${place})
    list(APPEND cairn_fronts ${family})
    # CPATH and the wrappers of MPI and Spack put Cairn's own mpi.h before all system directories.
    set(cairn_${family}_first ${PROJECT_BINARY_DIR}/${family}-header)
    file(CONFIGURE OUTPUT ${cairn_${family}_first}/mpi.h
         CONTENT "#pragma GCC system_header\n#include \"${place}/mpi.h\"\n")
    break()
  endif()
endforeach()

if(CAIRN_TRANSPARENT)
  list(APPEND cairn_fronts standard)
endif()
set(cairn_standard_include ${PROJECT_SOURCE_DIR}/src/mpi/handles/standard)
set(cairn_openmpi_files openmpi)
set(cairn_mpich_files mpich)
set(cairn_standard_files mpich)

set(openmpi_name "Open MPI")
set(mpich_name "the MPICH family")
set(cairn_fronts_text "${${cairn_mpi_family}_name} and the MPI 5 ABI")
set(origin "-D${option}=DIRECTORY adds ${${cairn_other_family}_name}")
if(cairn_other_family IN_LIST cairn_fronts)
  set(cairn_fronts_text "${${cairn_mpi_family}_name}, ${${cairn_other_family}_name} and the MPI 5 ABI")
  set(origin "${${cairn_other_family}_name} by ${cairn_${cairn_other_family}_include}/mpi.h")
elseif(places AND NOT ${option} STREQUAL AUTO)
  message(FATAL_ERROR "${option}: ${places} has no mpi.h of ${${cairn_other_family}_name}, or no library beside it")
endif()
message(STATUS "Cairn is built on ${${cairn_mpi_family}_name}")
if(CAIRN_TRANSPARENT)
  message(STATUS "Fronts for --transparent: ${cairn_fronts_text} (${origin})")
endif()
