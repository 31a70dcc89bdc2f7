# Each module is a directory of src/ and an object library: src/rank/coord is cairn_process_coord.
# Modules are declared lowest first, and none calls a later one or includes its headers (lint.layers).
#
# cairn_module(DIRECTORY [LIBCAIRN] [MPI] [PURE regex] [WITHOUT subdirectory...] [USES library...])
#   LIBCAIRN  it is a part of libcairn and libcairnmpi
#   MPI       it includes mpi.h; the others make up cairn_serial
#   PURE      its files that are protocol cores: no I/O, clock or thread (lint.core_symbols)
#   WITHOUT   subdirectories that are modules of their own
function(cairn_module directory)
  cmake_parse_arguments(PARSE_ARGV 1 arg "LIBCAIRN;MPI" PURE "WITHOUT;USES")
  string(REPLACE / _ name cairn_${directory})
  file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${directory}/*.c)
  foreach(subdirectory ${arg_WITHOUT})
    list(FILTER files EXCLUDE REGEX "^${directory}/${subdirectory}/")
  endforeach()
  add_library(${name} OBJECT ${files})
  target_link_libraries(${name} PRIVATE cairn_flags ${arg_USES})
  # A shared library exports only what include/cairn declares (cairn/api.h). Link-time optimisation
  # would keep package/PrefixSymbols.cmake from hiding the other names in the static one.
  target_compile_options(${name} PRIVATE -fno-lto)
  set_target_properties(${name} PROPERTIES C_VISIBILITY_PRESET hidden INTERPROCEDURAL_OPTIMIZATION OFF
                        EXCLUDE_FROM_ALL ON)
  set_property(GLOBAL APPEND PROPERTY CAIRN_MODULES ${name})
  if(arg_MPI)
    target_include_directories(${name} SYSTEM PRIVATE ${MPI_C_INCLUDE_DIRS})
  else()
    set_property(GLOBAL APPEND PROPERTY CAIRN_SERIAL_MODULES ${name})
    target_sources(cairn_serial PRIVATE $<TARGET_OBJECTS:${name}>)
    target_link_libraries(cairn_serial PUBLIC ${arg_USES})
  endif()
  if(arg_LIBCAIRN)
    set_property(GLOBAL APPEND PROPERTY CAIRN_LIBCAIRN_MODULES ${name})
  endif()
  if(arg_PURE)
    set_property(GLOBAL APPEND PROPERTY CAIRN_PURE_OBJECTS
                 "$<FILTER:$<TARGET_OBJECTS:${name}>,INCLUDE,[.]dir/(./)?${directory}/${arg_PURE}>")
  endif()
endfunction()

# Generates a C file that holds the web page of DIRECTORY, and adds it to MODULE. It is compiled in a
# library of its own, so that the module's other files need not wait for it.
function(cairn_embed_page module directory script)
  file(GLOB files CONFIGURE_DEPENDS ${directory}/*)
  set(page ${CMAKE_CURRENT_BINARY_DIR}/${module}_page.c)
  add_custom_command(OUTPUT ${page} DEPENDS ${files} VERBATIM
    COMMAND ${CMAKE_COMMAND} -DFROM=${CMAKE_CURRENT_SOURCE_DIR}/${directory} -DTO=${page}
            -P ${CMAKE_CURRENT_SOURCE_DIR}/${directory}/${script})
  add_library(cairn_${module}_page OBJECT ${page})
  target_include_directories(cairn_${module}_page PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  target_sources(cairn_serial PRIVATE $<TARGET_OBJECTS:cairn_${module}_page>)
endfunction()

# cairn_tool(TARGET NAME) makes an executable or a preloaded library one of the tools of --transparent. It
# is built as libexec/cairn/NAME (libNAME.so for a library) by the target `transparent`, and is installed in
# a directory below the jobs, so that it cannot be started by name like them.
set(CAIRN_TOOLS_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/cairn CACHE INTERNAL "")
if(CAIRN_TRANSPARENT)
  add_custom_target(transparent)
  add_dependencies(transparent cairn_command)
endif()
function(cairn_tool target name)
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} RUNTIME_OUTPUT_DIRECTORY ${CAIRN_TOOLS_DIRECTORY}
                        LIBRARY_OUTPUT_DIRECTORY ${CAIRN_TOOLS_DIRECTORY})
  add_dependencies(transparent ${target})
  if(CAIRN_INSTALL AND CAIRN_MPI)
    install(TARGETS ${target} DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/cairn/transparent COMPONENT runtime)
  elseif(NOT PROJECT_IS_TOP_LEVEL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endfunction()

# All modules that need no MPI, for the command, the jobs and the tests. It is an archive, so each of
# these links only the files that it calls.
add_library(cairn_serial STATIC EXCLUDE_FROM_ALL)
set_target_properties(cairn_serial PROPERTIES LINKER_LANGUAGE C)
target_link_libraries(cairn_serial PUBLIC cairn_flags ${cairn_hdf5} Threads::Threads m ${CMAKE_DL_LIBS})

add_library(cairn_hdf5_headers INTERFACE)
target_include_directories(cairn_hdf5_headers SYSTEM INTERFACE ${HDF5_C_INCLUDE_DIRS})
set(hdf5 cairn_hdf5_headers)
set(jansson PkgConfig::CAIRN_JANSSON)
set(xxhash PkgConfig::CAIRN_XXHASH)
set(zlib PkgConfig::CAIRN_ZLIB)
set(zstd PkgConfig::CAIRN_ZSTD)

# The ground floor.
cairn_module(foundation/base LIBCAIRN USES ${xxhash} ${jansson})

cairn_module(foundation/os LIBCAIRN WITHOUT cpu USES ${xxhash})
cairn_module(foundation/os/cpu USES PkgConfig::CAIRN_HWLOC)

cairn_module(foundation/rundir LIBCAIRN USES ${jansson})

cairn_module(foundation/usage)

cairn_module(command/symbols USES ${jansson} ${dw})
if(dw)
  target_compile_definitions(cairn_command_symbols PRIVATE CAIRN_HAVE_DW)
endif()

# Protocols and their files.
cairn_module(protocols/clock LIBCAIRN)
cairn_module(protocols/spanning LIBCAIRN PURE .)
cairn_module(protocols/heartbeat LIBCAIRN PURE "(summary|beat_relay)")
cairn_module(protocols/detector LIBCAIRN PURE "(accrual|deadlock|suspicion/)")
cairn_module(command/diagnosis USES ${jansson})
cairn_module(extras/tables/exclusion PURE .)
cairn_module(mpi/match PURE .)
cairn_module(protocols/recovery LIBCAIRN PURE .)
cairn_module(protocols/paxos LIBCAIRN PURE . WITHOUT log)
cairn_module(protocols/paxos/log LIBCAIRN USES ${xxhash})
cairn_module(extras/tables/replication LIBCAIRN PURE . WITHOUT merger redo txn)
cairn_module(extras/tables/replication/txn LIBCAIRN PURE .)
cairn_module(extras/tables/replication/merger LIBCAIRN)
cairn_module(extras/tables/replication/redo LIBCAIRN USES ${jansson} ${zstd})
cairn_module(foundation/sealed LIBCAIRN USES ${hdf5} ${jansson} ${xxhash} ${zstd})
cairn_module(protocols/trace LIBCAIRN USES ${hdf5} ${jansson} ${xxhash})
cairn_module(extras/viewers/analysis PURE .)
cairn_module(extras/viewers/read USES ${hdf5} ${jansson} ${xxhash})
cairn_module(extras/viewers/export USES ${jansson} ${zlib})
cairn_embed_page(trace extras/viewers/page Page.cmake)
cairn_module(protocols/snapshot LIBCAIRN PURE chandy_lamport USES ${hdf5} ${jansson} ${xxhash} ${zstd})
cairn_module(protocols/coord LIBCAIRN USES ${hdf5} ${jansson} ${xxhash})
cairn_module(extras/tables/history/record LIBCAIRN USES ${jansson})
cairn_module(extras/tables/history WITHOUT record USES ${jansson})
# The check of all samples is most of what the detector's simulator does.
set_source_files_properties(protocols/detector/accrual.c PROPERTIES COMPILE_OPTIONS
                            "-ftree-vectorize;$<$<C_COMPILER_ID:GNU>:-fvect-cost-model=dynamic>")
if(CAIRN_OTF2_FOUND)
  target_compile_definitions(cairn_extras_viewers_export PRIVATE CAIRN_HAVE_OTF2)
  target_link_libraries(cairn_extras_viewers_export PRIVATE PkgConfig::CAIRN_OTF2)
endif()

if(CAIRN_TRANSPARENT)
  cairn_module(transparent/port PURE stamped)
  cairn_module(transparent/image WITHOUT agent keeper loader USES ${xxhash})
  include(transparent/image/Tools.cmake)
  # It is preloaded into scripts and interpreters, which were built without sanitizers.
  add_library(cairn_guard MODULE transparent/guard/guard.c)
  cairn_without_sanitizers(cairn_guard)
  target_link_libraries(cairn_guard PRIVATE ${CMAKE_DL_LIBS})
  cairn_tool(cairn_guard cairn-guard)
  cairn_module(transparent/journal LIBCAIRN PURE core/ WITHOUT tracer USES ${xxhash})
  add_executable(cairn_tracer transparent/journal/tracer/main.c)
  target_link_libraries(cairn_tracer PRIVATE cairn_serial)
  target_link_options(cairn_tracer PRIVATE LINKER:--as-needed)
  cairn_tool(cairn_tracer cairn-tracer)
endif()

# The data set engine of scan.
foreach(module number table function query aggregate schedule plan read answer import)
  set(pure)
  if(module STREQUAL "schedule")
    set(pure PURE .)
  endif()
  cairn_module(extras/scan/${module} ${pure} USES ${hdf5} ${jansson} ${xxhash} ${zlib} ${zstd} ${uring})
endforeach()
# Otherwise two adjacent words become a vector, which is taken apart again at once.
set(row_loops filter group accumulate front batch_plain batch_columns)
list(TRANSFORM row_loops REPLACE ".+" "extras/scan/read/\\0.c")
set_source_files_properties(${row_loops} PROPERTIES COMPILE_OPTIONS -fno-tree-slp-vectorize)
if(uring)
  target_compile_definitions(cairn_extras_scan_read PRIVATE CAIRN_HAVE_URING)
endif()

# A job seen from outside. A rank is a client too, when it coordinates a transaction.
cairn_module(extras/tables/client/core LIBCAIRN)
cairn_module(extras/tables/client/txn LIBCAIRN)
cairn_module(command/client USES ${jansson})
cairn_module(extras/tables/client WITHOUT core txn USES ${jansson})
if(CAIRN_CURL_FOUND)
  target_compile_definitions(cairn_command_client PRIVATE CAIRN_HAVE_CURL)
  target_include_directories(cairn_command_client SYSTEM PRIVATE ${CAIRN_CURL_INCLUDE_DIRS})
endif()

cairn_module(command/supervisor USES ${jansson})
# Where the jobs and libcairnmpi are installed, relative to the command.
file(RELATIVE_PATH libexec ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBEXECDIR}/cairn)
file(RELATIVE_PATH libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
target_compile_definitions(cairn_command_supervisor PRIVATE CAIRN_LIBEXEC="${libexec}" CAIRN_LIBRARIES="${libraries}"
                           CAIRN_LIBRARY_VERSION="${PROJECT_VERSION_MAJOR}"
                           CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)

if(CAIRN_MICROHTTPD_FOUND)
  cairn_module(extras/serve WITHOUT cli USES ${jansson})
  target_include_directories(cairn_extras_serve SYSTEM PRIVATE ${CAIRN_MICROHTTPD_INCLUDE_DIRS})
  cairn_embed_page(serve extras/serve/page Embed.cmake)
endif()

# The cairn command.
set(cli_files command extras/scan extras/tables extras/viewers extras/serve)
list(TRANSFORM cli_files APPEND /cli/*.c)
file(GLOB_RECURSE cli_files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${cli_files})
if(NOT CAIRN_MICROHTTPD_FOUND)
  list(REMOVE_ITEM cli_files extras/serve/cli/serve.c)
endif()
add_executable(cairn_command ${cli_files})
set_target_properties(cairn_command PROPERTIES OUTPUT_NAME cairn)
target_link_libraries(cairn_command PRIVATE cairn_serial)
set_source_files_properties(command/cli/snapshots/verify.c PROPERTIES COMPILE_DEFINITIONS
                            CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)
if(CAIRN_MICROHTTPD_FOUND)
  target_compile_definitions(cairn_command PRIVATE CAIRN_HAVE_SERVE)
  target_link_libraries(cairn_command PRIVATE PkgConfig::CAIRN_MICROHTTPD)
endif()
if(CAIRN_OTF2_FOUND)
  target_link_libraries(cairn_command PRIVATE PkgConfig::CAIRN_OTF2)
endif()

if(CAIRN_MPI)
  # What runs in a rank. `process` joins and leaves with all before it, and has their table of hooks.
  foreach(module rank/channel rank/runtime rank/coord extras/tables/rank rank/membership rank/snapshot rank/recovery)
    cairn_module(${module} LIBCAIRN MPI)
  endforeach()
  if(CAIRN_TRANSPARENT)
    cairn_module(transparent/undo_files LIBCAIRN MPI)
  endif()
  cairn_module(rank LIBCAIRN MPI WITHOUT channel runtime coord membership snapshot recovery)
  target_compile_definitions(cairn_rank PRIVATE CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)
  # libcairnmpi. The front needs only base, os, mpi/match and some back that implements mpi/back.h.
  cairn_module(mpi WITHOUT match front back)
  cairn_module(mpi/back MPI)
  cairn_module(mpi/front MPI)
  # A C++ program may leave an MPI call, or a safe point, by an exception.
  target_compile_options(cairn_mpi_back PRIVATE -fexceptions)
  target_compile_options(cairn_mpi_front PRIVATE -fexceptions)
  set_source_files_properties(rank/snapshot/safepoint.c rank/snapshot/stop.c PROPERTIES
                              COMPILE_OPTIONS -fexceptions)
  include(package/Libraries.cmake)
  add_subdirectory(fortran)
  if(CAIRN_TRANSPARENT)
    # The same front over the back of a transparent run. Of cairn_serial it takes only base, os and the port.
    cairn_module(transparent/remote MPI)
    target_compile_options(cairn_transparent_remote PRIVATE -fexceptions)
    add_library(cairn_remote MODULE $<TARGET_OBJECTS:cairn_mpi_front> $<TARGET_OBJECTS:cairn_mpi>
                $<TARGET_OBJECTS:cairn_transparent_remote>)
    target_link_libraries(cairn_remote PRIVATE cairn_serial cairn_agent MPI::MPI_C rt)
    target_link_options(cairn_remote PRIVATE LINKER:--as-needed LINKER:--exclude-libs,ALL LINKER:-z,defs)
    cairn_tool(cairn_remote cairn-remote)
    cairn_module(transparent/companion/relay MPI)
    cairn_module(transparent/companion MPI WITHOUT relay)
    add_executable(cairn_companion_tool $<TARGET_OBJECTS:cairn_transparent_companion>
                   $<TARGET_OBJECTS:cairn_transparent_companion_relay>)
    target_link_libraries(cairn_companion_tool PRIVATE cairn_inside cairn_flags MPI::MPI_C m)
    cairn_tool(cairn_companion_tool cairn-companion)
  endif()
endif()

# For tests/lint/layers.sh: one module a line, lowest first, with its object files.
get_property(modules GLOBAL PROPERTY CAIRN_MODULES)
set(lines)
foreach(module ${modules} cairn_command)
  string(REGEX REPLACE "^cairn_" "" name ${module})
  string(APPEND lines "${name} $<JOIN:$<TARGET_OBJECTS:${module}>, >\n")
endforeach()
file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/modules.txt CONTENT "${lines}")
