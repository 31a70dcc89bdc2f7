# libcairn and libcairnmpi, made of the modules of src/CMakeLists.txt, which includes this file.
get_property(libcairn_modules GLOBAL PROPERTY CAIRN_LIBCAIRN_MODULES)

# cairn is what programs outside link: libcairn, shared if BUILD_SHARED_LIBS says so. cairn_inside is a static library of the same objects,
# for the jobs and tests of this tree, which use what is in no header of include/ as well.
add_library(cairn)
add_library(Cairn::cairn ALIAS cairn)
add_library(cairn_inside STATIC EXCLUDE_FROM_ALL)
set(needed ${cairn_hdf5} PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH PkgConfig::CAIRN_ZLIB PkgConfig::CAIRN_ZSTD ${uring}
    Threads::Threads m ${CMAKE_DL_LIBS})
foreach(library cairn cairn_inside)
  foreach(module ${libcairn_modules})
    target_sources(${library} PRIVATE $<TARGET_OBJECTS:${module}>)
  endforeach()
  set_target_properties(${library} PROPERTIES LINKER_LANGUAGE C)
  target_include_directories(${library} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                             $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  # For those who find it installed, package/CairnConfig.cmake.in names these.
  target_link_libraries(${library} PUBLIC $<BUILD_INTERFACE:MPI::MPI_C> PRIVATE "$<BUILD_INTERFACE:${needed}>")
endforeach()
target_link_libraries(cairn_inside PUBLIC cairn_serial)
set_target_properties(cairn PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})

# cairnmpi has MPI's functions, for programs that keep their MPI calls, and all of libcairn. Under it the links call MPI as PMPI_*,
# or they would get the layer's own. Always shared: a program then needs no more than -lcairnmpi before MPI.
file(GLOB link_files CONFIGURE_DEPENDS channel/link*.c)
add_library(cairn_link_under OBJECT EXCLUDE_FROM_ALL ${link_files})
target_link_libraries(cairn_link_under PRIVATE cairn_flags)
target_compile_options(cairn_link_under PRIVATE -fno-lto)
set_target_properties(cairn_link_under PROPERTIES C_VISIBILITY_PRESET hidden INTERPROCEDURAL_OPTIMIZATION OFF)
target_include_directories(cairn_link_under SYSTEM PRIVATE ${MPI_C_INCLUDE_DIRS})
foreach(file ${link_files})
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  string(REGEX MATCHALL "MPI_[A-Z][a-z_]+\\(" calls "${text}")
  foreach(call ${calls})
    string(REPLACE "(" "" call ${call})
    target_compile_definitions(cairn_link_under PRIVATE ${call}=P${call})
  endforeach()
endforeach()
add_library(cairnmpi SHARED)
add_library(Cairn::cairnmpi ALIAS cairnmpi)
set(parts cairn_mpi cairn_mpi_front cairn_mpi_back cairn_mpi_match cairn_link_under ${libcairn_modules})
list(REMOVE_ITEM parts cairn_channel)
list(TRANSFORM parts REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
set(shared_hdf5 ${cairn_hdf5})
if(NOT "${cairn_hdf5}" MATCHES "hdf5[^;/]*\\.so") # a static HDF5 calls its own dependencies directly
  set(shared_hdf5)
  target_link_libraries(cairnmpi PRIVATE "$<BUILD_INTERFACE:${cairn_hdf5}>")
endif()
include(package/PrivateLibraries.cmake)
cairn_link_privately(cairnmpi LOADER mpi/back/libraries.c DEPENDS ${parts} cairn_channel
  OBJECTS ${objects} "$<FILTER:$<TARGET_OBJECTS:cairn_channel>,EXCLUDE,/channel/link[^/]*$>"
  LIBRARIES ${CAIRN_ZLIB_LINK_LIBRARIES} ${CAIRN_ZSTD_LINK_LIBRARIES} ${CAIRN_XXHASH_LINK_LIBRARIES}
            ${CAIRN_JANSSON_LINK_LIBRARIES} ${uring_libraries} ${shared_hdf5})
if(NOT CAIRN_INSTALL AND NOT PROJECT_IS_TOP_LEVEL) # built if the parent links it
  set_target_properties(cairnmpi PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
set_target_properties(cairnmpi PROPERTIES LINKER_LANGUAGE C VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})
target_include_directories(cairnmpi PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                           $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
# Before glibc 2.34 dlopen and shm_open are in libraries of their own.
target_link_libraries(cairnmpi PUBLIC $<BUILD_INTERFACE:MPI::MPI_C>
                      PRIVATE "$<BUILD_INTERFACE:Threads::Threads;m;rt;${CMAKE_DL_LIBS}>")
get_target_property(type cairn TYPE)
if(type STREQUAL "STATIC_LIBRARY")
  add_custom_command(TARGET cairn POST_BUILD VERBATIM
    COMMAND ${CMAKE_COMMAND} -DLIBRARY=$<TARGET_FILE:cairn> -DNM=${CMAKE_NM} -DOBJCOPY=${CMAKE_OBJCOPY}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/package/HideNames.cmake)
endif()
