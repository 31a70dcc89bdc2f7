# The libraries, made of the modules of src/CMakeLists.txt, which includes this file.
#
#   cairn          libcairn: the modules marked LIBCAIRN. Static, unless BUILD_SHARED_LIBS is set
#   cairn_inside   the same objects for the jobs and tests of this tree, which also call internal functions
#   cairnmpi       libcairnmpi: libcairn and MPI's functions. Always shared
include(package/PrivateLibraries.cmake)
get_property(libcairn_modules GLOBAL PROPERTY CAIRN_LIBCAIRN_MODULES)
list(TRANSFORM libcairn_modules REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE libcairn_objects)
set(prefix_script ${CMAKE_CURRENT_SOURCE_DIR}/package/PrefixSymbols.cmake)
set(prefix_symbols ${CMAKE_COMMAND} -DNM=${CMAKE_NM} -DOBJCOPY=${CMAKE_OBJCOPY})

# For an installed Cairn, package/CairnConfig.cmake.in adds the libraries that are named here for the build.
function(cairn_library name type)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "OBJECTS;USES")
  add_library(${name} ${type} ${arg_OBJECTS})
  set_target_properties(${name} PROPERTIES LINKER_LANGUAGE C VERSION ${PROJECT_VERSION}
                        SOVERSION ${PROJECT_VERSION_MAJOR})
  target_include_directories(${name} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_link_libraries(${name} PUBLIC $<BUILD_INTERFACE:MPI::MPI_C>
                        PRIVATE "$<BUILD_INTERFACE:${arg_USES};Threads::Threads;m;${CMAKE_DL_LIBS}>")
  # In a program's stack, the section tells Cairn's frames from the program's own (os/rank/site.c).
  get_target_property(kind ${name} TYPE)
  if(kind STREQUAL "STATIC_LIBRARY")
    add_custom_command(TARGET ${name} POST_BUILD VERBATIM COMMAND ${CMAKE_OBJCOPY} --rename-section .text=cairn_text
                       --rename-section .text.unlikely=cairn_text $<TARGET_FILE:${name}>)
  endif()
endfunction()

cairn_library(cairn "" OBJECTS ${libcairn_objects} USES ${cairn_hdf5} ${jansson} ${xxhash} ${zstd})
add_library(Cairn::cairn ALIAS cairn)
# An archive shows its internal names, and a program's function of the same name would replace Cairn's.
if(NOT BUILD_SHARED_LIBS)
  add_custom_command(TARGET cairn POST_BUILD VERBATIM
    COMMAND ${prefix_symbols} -DFILE=$<TARGET_FILE:cairn> -DKIND=defined -DEXCEPT=^cairn_ -DPREFIX=cairn__
            -P ${prefix_script})
endif()

cairn_library(cairn_inside "STATIC;EXCLUDE_FROM_ALL" OBJECTS ${libcairn_objects})
target_link_libraries(cairn_inside PUBLIC cairn_serial)

# Before glibc 2.34 shm_open is in librt.
cairn_library(cairnmpi SHARED USES rt
  OBJECTS $<TARGET_OBJECTS:cairn_mpi_front> $<TARGET_OBJECTS:cairn_mpi_match> $<TARGET_OBJECTS:cairn_mpi_handles>
          $<TARGET_OBJECTS:cairn_mpi_attribute>)
add_library(Cairn::cairnmpi ALIAS cairnmpi)
if(NOT CAIRN_INSTALL AND NOT PROJECT_IS_TOP_LEVEL) # built if the parent links it
  set_target_properties(cairnmpi PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

set(private_libraries ${CAIRN_ZSTD_LINK_LIBRARIES} ${CAIRN_XXHASH_LINK_LIBRARIES} ${CAIRN_JANSSON_LINK_LIBRARIES})
if("${cairn_hdf5}" MATCHES "hdf5[^;/]*\\.so")
  list(APPEND private_libraries ${cairn_hdf5})
else() # a static HDF5 calls its own dependencies directly
  target_link_libraries(cairnmpi PRIVATE "$<BUILD_INTERFACE:${cairn_hdf5}>")
endif()
cairn_private_libraries(cairnmpi LOADER mpi/back/libraries.c RENAMES renames LIBRARIES ${private_libraries})

# All that lies below the front becomes one object, whose references are then redirected. Those to the private
# libraries are left for the loader. Those to MPI_* go to PMPI_*, because they would reach the front. libcairn itself
# keeps calling MPI_*, so a profiler sees MPI_Init, MPI_Finalize and Cairn's messages.
set(below ${CMAKE_CURRENT_BINARY_DIR}/cairnmpi_below.o)
set(below_objects ${libcairn_objects} $<TARGET_OBJECTS:cairn_mpi_back>)
add_custom_command(OUTPUT ${below} VERBATIM COMMAND_EXPAND_LISTS
  COMMAND ${CMAKE_LINKER} -r -o ${below} ${below_objects}
  COMMAND ${CMAKE_OBJCOPY} --redefine-syms=${renames} --wildcard --weaken-symbol=cairn_private_* ${below}
  COMMAND ${prefix_symbols} -DFILE=${below} -DKIND=undefined -DONLY=^MPI_ -DPREFIX=P -P ${prefix_script}
  DEPENDS ${libcairn_modules} cairn_mpi_back ${below_objects} ${renames} ${prefix_script}
  COMMENT "Combining libcairn and the back of libcairnmpi")
target_sources(cairnmpi PRIVATE ${below})
