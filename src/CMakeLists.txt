# One object library a room, so that what a room may include and call shows in what it links:
#   base -> libc, xxhash     clock -> base     core (the protocols) -> nothing     store -> HDF5, jansson
#   detector -> libc     paxos -> core, base      coord -> paxos, store
#   sealed -> base, HDF5     trace -> core, sealed     the rooms of dataset -> base, sealed, xxhash, zlib, zstd, liburing, HDF5, jansson
#   history -> base, jansson     record -> sealed, jansson
#   channel -> MPI     the rooms of process -> channel and all before it     cli -> no MPI
# lint.rooms: no room calls one that stands behind it in the list `rooms` below.
# Names are seen outside of a shared library when a header of include/cairn declares them (cairn/api.h).
function(cairn_room name)
  add_library(cairn_${name} OBJECT ${ARGN})
  target_link_libraries(cairn_${name} PRIVATE cairn_flags)
  # Code that is still to be compiled when a program is linked has names that package/HideNames.cmake cannot change.
  target_compile_options(cairn_${name} PRIVATE -fno-lto)
  set_target_properties(cairn_${name} PROPERTIES C_VISIBILITY_PRESET hidden INTERPROCEDURAL_OPTIMIZATION OFF)
endfunction()

file(GLOB base_files CONFIGURE_DEPENDS base/*.c)
file(GLOB clock_files CONFIGURE_DEPENDS clock/*.c)
file(GLOB sealed_files CONFIGURE_DEPENDS sealed/*.c)
file(GLOB store_files CONFIGURE_DEPENDS snapshot/*.c)
file(GLOB paxos_files CONFIGURE_DEPENDS paxos/*.c)
file(GLOB coord_files CONFIGURE_DEPENDS coord/*.c)
file(GLOB core_files CONFIGURE_DEPENDS snapshot/chandy_lamport*.c)
list(REMOVE_ITEM store_files ${core_files})
list(APPEND core_files ${CMAKE_CURRENT_SOURCE_DIR}/recovery/recovery.c)
list(APPEND core_files ${CMAKE_CURRENT_SOURCE_DIR}/detector/accrual.c ${CMAKE_CURRENT_SOURCE_DIR}/detector/deadlock.c)
file(GLOB partner_cores CONFIGURE_DEPENDS partner/*.c)
list(APPEND core_files ${partner_cores})
file(GLOB exclusion_cores CONFIGURE_DEPENDS exclusion/*.c)
list(APPEND core_files ${exclusion_cores} ${CMAKE_CURRENT_SOURCE_DIR}/mpi/match.c)
# What is computed from a trace; the rest of that room writes and reads it.
file(GLOB trace_files CONFIGURE_DEPENDS trace/*.c)
set(trace_cores ${CMAKE_CURRENT_SOURCE_DIR}/trace/past.c ${CMAKE_CURRENT_SOURCE_DIR}/trace/path.c ${CMAKE_CURRENT_SOURCE_DIR}/trace/check.c
    ${CMAKE_CURRENT_SOURCE_DIR}/trace/races.c ${CMAKE_CURRENT_SOURCE_DIR}/trace/races_judge.c
    ${CMAKE_CURRENT_SOURCE_DIR}/trace/races_matches.c ${CMAKE_CURRENT_SOURCE_DIR}/trace/gaps.c
    ${CMAKE_CURRENT_SOURCE_DIR}/trace/limits.c ${CMAKE_CURRENT_SOURCE_DIR}/trace/slots.c)
list(REMOVE_ITEM trace_files ${trace_cores})
list(APPEND core_files ${trace_cores})
# The pure cores of consensus.
file(GLOB paxos_cores CONFIGURE_DEPENDS paxos/single.c paxos/multi*.c)
if(paxos_cores)
  list(REMOVE_ITEM paxos_files ${paxos_cores})
  list(APPEND core_files ${paxos_cores})
endif()

file(GLOB replicate_files CONFIGURE_DEPENDS replicate/*.c)
file(GLOB commit_files CONFIGURE_DEPENDS commit/*.c)

cairn_room(base ${base_files})
target_link_libraries(cairn_base PRIVATE PkgConfig::CAIRN_XXHASH)
cairn_room(clock ${clock_files})
cairn_room(core ${core_files})
cairn_room(replicate ${replicate_files}) # cores too, which ask for memory
cairn_room(commit ${commit_files})       # the same
# Its check of all samples is most of what the simulator of the detector does.
set_source_files_properties(detector/accrual.c PROPERTIES COMPILE_OPTIONS "-ftree-vectorize;$<$<C_COMPILER_ID:GNU>:-fvect-cost-model=dynamic>")
cairn_room(detector detector/watch.c detector/tether.c)
cairn_room(store ${store_files})
target_include_directories(cairn_store SYSTEM PRIVATE ${HDF5_C_INCLUDE_DIRS})
target_link_libraries(cairn_store PRIVATE PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH)
cairn_room(sealed ${sealed_files})
target_include_directories(cairn_sealed SYSTEM PRIVATE ${HDF5_C_INCLUDE_DIRS})
target_link_libraries(cairn_sealed PRIVATE PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH)
# The page that `cairn trace draw` writes is a text within the command.
file(GLOB page_files CONFIGURE_DEPENDS trace/page/*)
set(page ${CMAKE_CURRENT_BINARY_DIR}/trace_page.c)
add_custom_command(OUTPUT ${page} DEPENDS ${page_files} VERBATIM
  COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_CURRENT_SOURCE_DIR}/trace/page -DTO=${page} -P ${CMAKE_CURRENT_SOURCE_DIR}/trace/page/Page.cmake)
cairn_room(trace ${trace_files} ${page})
target_include_directories(cairn_trace SYSTEM PRIVATE ${HDF5_C_INCLUDE_DIRS})
target_link_libraries(cairn_trace PRIVATE PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH PkgConfig::CAIRN_ZLIB)
# The rooms of the data set, the lowest first.
set(dataset_rooms number table function query aggregate schedule plan read answer import)
foreach(room ${dataset_rooms})
  file(GLOB files CONFIGURE_DEPENDS dataset/${room}/*.c)
  cairn_room(${room} ${files})
  target_include_directories(cairn_${room} SYSTEM PRIVATE ${HDF5_C_INCLUDE_DIRS})
  target_link_libraries(cairn_${room} PRIVATE PkgConfig::CAIRN_XXHASH PkgConfig::CAIRN_ZLIB PkgConfig::CAIRN_ZSTD
                        PkgConfig::CAIRN_JANSSON ${uring})
endforeach()
# Two words that are next to each other become a vector, which is taken apart again at once.
set_source_files_properties(dataset/read/filter.c dataset/read/group.c dataset/read/accumulate.c dataset/read/front.c dataset/read/batch_plain.c dataset/read/batch_columns.c PROPERTIES COMPILE_OPTIONS -fno-tree-slp-vectorize)
if(uring)
  target_compile_definitions(cairn_read PRIVATE CAIRN_HAVE_URING)
endif()
set(consensus_rooms)
if(paxos_files)
  cairn_room(paxos ${paxos_files})
  target_link_libraries(cairn_paxos PRIVATE PkgConfig::CAIRN_XXHASH)
  list(APPEND consensus_rooms paxos)
endif()
if(coord_files)
  cairn_room(coord ${coord_files})
  target_include_directories(cairn_coord SYSTEM PRIVATE ${HDF5_C_INCLUDE_DIRS})
  target_link_libraries(cairn_coord PRIVATE PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH)
  file(GLOB record_files CONFIGURE_DEPENDS record/*.c)
  cairn_room(record ${record_files})
  target_link_libraries(cairn_record PRIVATE PkgConfig::CAIRN_JANSSON)
  list(APPEND consensus_rooms coord record)
endif()

if(paxos_files)
  file(GLOB redo_files CONFIGURE_DEPENDS redo/*.c)
  cairn_room(redo ${redo_files})
  target_link_libraries(cairn_redo PRIVATE PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_ZSTD)
  list(APPEND consensus_rooms redo)
endif()

set(rooms base clock core replicate commit detector sealed trace store ${dataset_rooms} ${consensus_rooms})
if(CAIRN_MPI)
  # The rooms of the runtime, the lowest first. `process` joins and leaves with all of them, and has their table of hooks.
  set(process_rooms runtime service tables membership checkpoint recover)
  file(GLOB channel_files CONFIGURE_DEPENDS channel/*.c)
  cairn_room(channel ${channel_files})
  foreach(room ${process_rooms})
    file(GLOB files CONFIGURE_DEPENDS process/${room}/*.c)
    cairn_room(${room} ${files})
  endforeach()
  file(GLOB process_files CONFIGURE_DEPENDS process/*.c)
  cairn_room(process ${process_files})
  set(mpi_rooms channel ${process_rooms} process)
  foreach(room ${mpi_rooms})
    target_include_directories(cairn_${room} SYSTEM PRIVATE ${MPI_C_INCLUDE_DIRS})
  endforeach()
endif()
# Everything that needs no MPI, for the command and the tests. An archive, so that each of these links only what it calls.
add_library(cairn_serial STATIC EXCLUDE_FROM_ALL)
foreach(room ${rooms})
  target_sources(cairn_serial PRIVATE $<TARGET_OBJECTS:cairn_${room}>)
endforeach()
set_target_properties(cairn_serial PROPERTIES LINKER_LANGUAGE C)
target_link_libraries(cairn_serial PUBLIC cairn_flags ${cairn_hdf5} PkgConfig::CAIRN_JANSSON
                      PkgConfig::CAIRN_XXHASH PkgConfig::CAIRN_ZLIB PkgConfig::CAIRN_ZSTD ${uring} Threads::Threads m ${CMAKE_DL_LIBS})

# What the command and the jobs take, and all that is made of that; for no program outside.
file(GLOB usage_files CONFIGURE_DEPENDS usage/*.c)
add_library(cairn_usage STATIC ${usage_files})
target_link_libraries(cairn_usage PRIVATE cairn_flags)
# Histories of the replicated store, and the models that they keep; for the command and for tests.
file(GLOB history_files CONFIGURE_DEPENDS history/*.c)
add_library(cairn_history STATIC ${history_files})
target_link_libraries(cairn_history PRIVATE cairn_flags cairn_serial)

# HTTP, for `cairn serve`.
file(GLOB cli_files CONFIGURE_DEPENDS cli/*.c)
if(CAIRN_MICROHTTPD_FOUND)
  file(GLOB serve_files CONFIGURE_DEPENDS serve/*.c)
  file(GLOB serve_page_files CONFIGURE_DEPENDS serve/page/*)
  set(page ${CMAKE_CURRENT_BINARY_DIR}/serve_page.c)
  add_custom_command(OUTPUT ${page} DEPENDS ${serve_page_files} VERBATIM
    COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_CURRENT_SOURCE_DIR}/serve/page -DTO=${page}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/serve/page/Embed.cmake)
  # In a library of its own: files beside a made one are compiled only after all libraries that they link.
  add_library(cairn_serve_page OBJECT ${page})
  target_include_directories(cairn_serve_page PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  add_library(cairn_serve STATIC ${serve_files} $<TARGET_OBJECTS:cairn_serve_page>)
  target_link_libraries(cairn_serve PRIVATE cairn_flags cairn_serial PkgConfig::CAIRN_MICROHTTPD)
else()
  list(REMOVE_ITEM cli_files ${CMAKE_CURRENT_SOURCE_DIR}/cli/serve.c)
endif()
add_executable(cairn_command ${cli_files})
set_target_properties(cairn_command PROPERTIES OUTPUT_NAME cairn)
# Where the jobs are installed, as seen from the command.
file(RELATIVE_PATH libexec ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBEXECDIR}/cairn)
# And where libcairnmpi is, which `cairn run --mpi` puts before a program.
file(RELATIVE_PATH libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
target_compile_definitions(cairn_command PRIVATE CAIRN_LIBEXEC="${libexec}" CAIRN_LIBRARIES="${libraries}"
                           CAIRN_LIBRARY_VERSION="${PROJECT_VERSION_MAJOR}")
target_link_libraries(cairn_command PRIVATE cairn_usage cairn_history cairn_serial)
if(CAIRN_MICROHTTPD_FOUND)
  target_compile_definitions(cairn_command PRIVATE CAIRN_HAVE_SERVE)
  target_link_libraries(cairn_command PRIVATE cairn_serve)
endif()
if(CAIRN_OTF2_FOUND)
  target_compile_definitions(cairn_command PRIVATE CAIRN_HAVE_OTF2)
  target_link_libraries(cairn_command PRIVATE PkgConfig::CAIRN_OTF2)
endif()

if(CAIRN_MPI)
  # cairn is what programs outside link: libcairn, shared if BUILD_SHARED_LIBS says so. cairn_inside is a static library of the same objects,
  # for the jobs and tests of this tree, which use what is in no header of include/ as well.
  add_library(cairn)
  add_library(Cairn::cairn ALIAS cairn)
  add_library(cairn_inside STATIC EXCLUDE_FROM_ALL)
  set(needed ${cairn_hdf5} PkgConfig::CAIRN_JANSSON PkgConfig::CAIRN_XXHASH PkgConfig::CAIRN_ZLIB PkgConfig::CAIRN_ZSTD ${uring}
      Threads::Threads m ${CMAKE_DL_LIBS})
  foreach(library cairn cairn_inside)
    foreach(room ${rooms} ${mpi_rooms})
      target_sources(${library} PRIVATE $<TARGET_OBJECTS:cairn_${room}>)
    endforeach()
    set_target_properties(${library} PROPERTIES LINKER_LANGUAGE C)
    target_include_directories(${library} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>
                               $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
    # For those who find it installed, package/CairnConfig.cmake.in names these.
    target_link_libraries(${library} PUBLIC $<BUILD_INTERFACE:MPI::MPI_C> PRIVATE "$<BUILD_INTERFACE:${needed}>")
  endforeach()
  set_target_properties(cairn PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${PROJECT_VERSION_MAJOR})

  # cairnmpi has MPI's functions, for programs that keep their MPI calls, and all of libcairn. Under it the links call MPI as PMPI_*,
  # or they would get the layer's own. Always shared: a program then needs no more than -lcairnmpi before MPI.
  file(GLOB layer_files CONFIGURE_DEPENDS mpi/*.c)
  list(REMOVE_ITEM layer_files ${core_files})
  cairn_room(mpi ${layer_files})
  target_include_directories(cairn_mpi SYSTEM PRIVATE ${MPI_C_INCLUDE_DIRS})
  # A program in C++ may leave an MPI call, or a safe point, by an exception.
  target_compile_options(cairn_mpi PRIVATE -fexceptions)
  set_source_files_properties(process/checkpoint/safepoint.c PROPERTIES COMPILE_OPTIONS -fexceptions)
  file(GLOB link_files CONFIGURE_DEPENDS channel/link*.c)
  cairn_room(link_under ${link_files})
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
  set(parts mpi link_under ${rooms} ${process_rooms} process)
  list(TRANSFORM parts PREPEND cairn_)
  list(TRANSFORM parts REPLACE ".+" "$<TARGET_OBJECTS:\\0>" OUTPUT_VARIABLE objects)
  set(shared_hdf5 ${cairn_hdf5})
  if(NOT "${cairn_hdf5}" MATCHES "hdf5[^;/]*\\.so") # a static HDF5 calls its own dependencies directly
    set(shared_hdf5)
    target_link_libraries(cairnmpi PRIVATE "$<BUILD_INTERFACE:${cairn_hdf5}>")
  endif()
  include(package/PrivateLibraries.cmake)
  cairn_link_privately(cairnmpi LOADER mpi/back_libraries.c DEPENDS ${parts} cairn_channel
    OBJECTS ${objects} "$<FILTER:$<TARGET_OBJECTS:cairn_channel>,EXCLUDE,/channel/link[^/]*$>"
    LIBRARIES ${CAIRN_ZLIB_LINK_LIBRARIES} ${CAIRN_ZSTD_LINK_LIBRARIES} ${CAIRN_XXHASH_LINK_LIBRARIES}
              ${CAIRN_JANSSON_LINK_LIBRARIES} ${uring_libraries} ${shared_hdf5})
  set_target_properties(cairn_mpi cairn_link_under PROPERTIES EXCLUDE_FROM_ALL ON)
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
endif()

# For tests/rooms.sh: a room a line, the lowest first, with its object files.
set(order ${rooms} ${mpi_rooms})
list(INSERT order 1 usage history)
if(CAIRN_MICROHTTPD_FOUND)
  list(APPEND order serve)
endif()
if(CAIRN_MPI)
  list(APPEND order mpi)
endif()
set(lines)
foreach(room ${order} command)
  string(APPEND lines "${room} $<JOIN:$<TARGET_OBJECTS:cairn_${room}>, >\n")
endforeach()
file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/rooms.txt CONTENT "${lines}")
set_property(GLOBAL PROPERTY CAIRN_ROOMS ${rooms})
