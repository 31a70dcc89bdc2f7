# Each module is a directory and an object library: rank/coord is cairn_rank_coord. Modules are
# declared lowest first, wing by wing. None calls a later one or includes its headers (lint.layers).
include(package/Modules.cmake)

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

# The optional parts that run in a rank and in the command (modules.h of runtime and of supervisor).
set(rank_modules)
set(command_modules)
set(left_out)

# foundation
cairn_module(foundation/base LIBCAIRN USES ${xxhash} ${jansson})
set(commit_file ${CMAKE_CURRENT_BINARY_DIR}/commit.c)
add_custom_target(cairn_find_commit BYPRODUCTS ${commit_file} VERBATIM COMMENT "Checking the commit"
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DTO=${commit_file}
          -P ${CMAKE_CURRENT_SOURCE_DIR}/package/Commit.cmake)
add_library(cairn_commit STATIC ${commit_file})
add_dependencies(cairn_commit cairn_find_commit)
cairn_library_objects(cairn_commit)
set_property(GLOBAL APPEND PROPERTY CAIRN_LIBCAIRN_MODULES cairn_commit)
# A test has a constant in its place, or each commit would link it again.
target_link_libraries(cairn_serial INTERFACE $<$<NOT:$<BOOL:$<TARGET_PROPERTY:CAIRN_IS_TEST>>>:cairn_commit>)
if(CAIRN_TRANSPARENT) # transparent/Wing.cmake puts the other files of the port into its tools
  set(arch foundation/arch/${CMAKE_SYSTEM_PROCESSOR})
  cairn_module(${arch}/outside)
endif()
cairn_module(foundation/os LIBCAIRN WITHOUT cpu USES ${xxhash})
set_source_files_properties(foundation/os/rank/mpi_family.c PROPERTIES COMPILE_DEFINITIONS
  CAIRN_OWN_MPI=CAIRN_MPI_$<IF:$<STREQUAL:${cairn_mpi_family},mpich>,MPICH,OPEN_MPI>)
cairn_module(foundation/os/cpu USES PkgConfig::CAIRN_HWLOC)
cairn_module(foundation/scheduler LIBCAIRN)
file(GLOB system_files CONFIGURE_DEPENDS foundation/scheduler/systems/*.c)
list(TRANSFORM system_files REPLACE ".*/(.*)[.]c$" "\\1" OUTPUT_VARIABLE systems)
list(PREPEND systems slurm) # it is the first, since sites that have it also set others' variables
list(REMOVE_DUPLICATES systems)
cairn_scheduler_table(cairn_scheduler cairn_schedulers ${systems})
target_sources(cairn_foundation_scheduler PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/cairn_schedulers.c)
cairn_module(foundation/rundir LIBCAIRN USES ${jansson})
cairn_module(foundation/usage)
cairn_module(foundation/sealed LIBCAIRN USES ${hdf5} ${jansson} ${xxhash} ${zstd})

# protocols
cairn_module(protocols/clock LIBCAIRN)
cairn_module(protocols/spanning LIBCAIRN PURE .)
cairn_module(protocols/flow LIBCAIRN PURE .)
cairn_module(protocols/heartbeat LIBCAIRN PURE "(summary|beat_relay)")
cairn_module(protocols/detector LIBCAIRN PURE "(accrual|deadlock|suspicion/)")
# The check of all samples is most of what the detector's simulator does.
set_source_files_properties(protocols/detector/accrual.c PROPERTIES COMPILE_OPTIONS
                            "-ftree-vectorize;$<$<C_COMPILER_ID:GNU>:-fvect-cost-model=dynamic>")
cairn_module(protocols/recovery LIBCAIRN PURE .)
cairn_module(protocols/paxos LIBCAIRN PURE . WITHOUT log)
cairn_module(protocols/paxos/log LIBCAIRN USES ${xxhash})
cairn_module(protocols/trace LIBCAIRN USES ${hdf5} ${jansson} ${xxhash})
cairn_module(protocols/snapshot LIBCAIRN PURE chandy_lamport USES ${hdf5} ${jansson} ${xxhash} ${zstd})
cairn_module(protocols/coord LIBCAIRN USES ${hdf5} ${jansson} ${xxhash})

# rank. Its top files join and leave the job with all modules before them, and have their hooks.
set(rank_parts channel runtime coord membership snapshot recovery)
foreach(module ${rank_parts})
  cairn_module(rank/${module} LIBCAIRN MPI)
endforeach()
cairn_module(rank LIBCAIRN MPI WITHOUT ${rank_parts})

# mpi. The front needs only the foundation, mpi/match and some back that implements mpi/back.h.
cairn_module(mpi/match PURE .)
cairn_module(mpi/handles)
cairn_module(mpi/attribute EXCEPTIONS)
# cairn_local_ABI names the local half for each interface that has one. The first is cairn_mpi_local.
foreach(abi ${cairn_fronts})
  if(abi STREQUAL openmpi)
  elseif(TARGET cairn_mpi_local)
    set(cairn_local_${abi} cairn_mpi_local_${abi})
    cairn_module(mpi/local NAME cairn_mpi_local_${abi} MPI ABI ${abi} EXCEPTIONS PART_OF cairn_mpi_local)
  else()
    set(cairn_local_${abi} cairn_mpi_local)
    cairn_module(mpi/local MPI ABI ${abi} EXCEPTIONS)
  endif()
endforeach()
set_source_files_properties(mpi/local/operation/loops.c PROPERTIES COMPILE_OPTIONS "-O3;-funroll-loops") # to vectorise
# A C++ program may leave an MPI call, or a safe point, by an exception.
cairn_module(mpi/back MPI EXCEPTIONS)
# The front for Cairn's own MPI is cairn_mpi_front. cairn_front_ABI names that for each interface.
set(cairn_front_${cairn_mpi_family} cairn_mpi_front)
cairn_module(mpi/front MPI ABI ${cairn_mpi_family} EXCEPTIONS WITHOUT ${cairn_other_family})
foreach(abi ${cairn_fronts})
  if(NOT abi STREQUAL cairn_mpi_family)
    set(cairn_front_${abi} cairn_mpi_front_${abi})
    set(unused openmpi mpich)
    list(REMOVE_ITEM unused ${cairn_${abi}_files})
    cairn_module(mpi/front NAME cairn_mpi_front_${abi} MPI ABI ${abi} EXCEPTIONS PART_OF cairn_mpi_front
                 WITHOUT ${unused})
  endif()
endforeach()
# A short message passes through dozens of small functions in these files, which only link-time
# optimisation can inline. The objects keep their ordinary code too, for a linker without GCC's
# plugin.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  file(GLOB message_path CONFIGURE_DEPENDS mpi/match/*.c mpi/front/threads.c mpi/front/p2p/*.c mpi/front/rma/*.c
       mpi/front/coll/schedule.c mpi/front/comm/communicator.c transparent/port/stamped.c transparent/port/pool.c
       transparent/remote/*.c)
  set(options -flto=auto -ffat-lto-objects -fno-plt --param=max-inline-insns-single=200
              --param=max-inline-insns-auto=150 --param=inline-unit-growth=200
              -Wno-ignored-optimization-argument -Wno-unused-command-line-argument) # these two are for clang-tidy
  set_source_files_properties(${message_path} PROPERTIES COMPILE_OPTIONS "${options}")
endif()
set_source_files_properties(rank/snapshot/safepoint.c rank/snapshot/stop.c PROPERTIES COMPILE_OPTIONS -fexceptions)

# For code that runs in programs which were built without sanitizers, or without any library.
function(cairn_without_sanitizers target)
  target_compile_options(${target} PRIVATE
      "$<FILTER:$<TARGET_PROPERTY:cairn_flags,INTERFACE_COMPILE_OPTIONS>,EXCLUDE,sanitize>"
                         -fno-lto -U_FORTIFY_SOURCE)
  target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:cairn_flags,INTERFACE_COMPILE_DEFINITIONS>)
  target_include_directories(${target} PRIVATE $<TARGET_PROPERTY:cairn_flags,INTERFACE_INCLUDE_DIRECTORIES>)
  target_link_options(${target} PRIVATE LINKER:-z,noexecstack)
  set_target_properties(${target} PROPERTIES C_VISIBILITY_PRESET hidden INTERPROCEDURAL_OPTIMIZATION OFF)
endfunction()

if(CAIRN_TRANSPARENT)
  include(transparent/Wing.cmake)
endif()

# command
cairn_module(command/symbols USES ${jansson} ${dw})
if(dw)
  target_compile_definitions(cairn_command_symbols PRIVATE CAIRN_HAVE_DW)
endif()
cairn_module(command/diagnosis USES ${jansson})
cairn_module(command/start PURE decision USES ${jansson})
cairn_module(command/client USES ${jansson})
if(CAIRN_CURL_FOUND)
  target_compile_definitions(cairn_command_client PRIVATE CAIRN_HAVE_CURL)
  target_include_directories(cairn_command_client SYSTEM PRIVATE ${CAIRN_CURL_INCLUDE_DIRS})
endif()
cairn_module(command/site USES ${jansson})
if(CAIRN_MPI)
  include(command/probe/Programs.cmake)
endif()
cairn_module(command/scheduler)
foreach(system ${systems})
  if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/command/scheduler/${system}.c)
    list(REMOVE_ITEM systems ${system})
  endif()
endforeach()
cairn_scheduler_table(cairn_scheduler_driver cairn_scheduler_drivers ${systems})
target_sources(cairn_command_scheduler PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/cairn_scheduler_drivers.c)
cairn_module(command/supervisor PURE cores/ USES ${jansson})
# Where the jobs and libcairnmpi are installed, relative to the command.
file(RELATIVE_PATH libexec ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBEXECDIR}/cairn)
file(RELATIVE_PATH libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
target_compile_definitions(cairn_command_supervisor PRIVATE CAIRN_LIBEXEC="${libexec}" CAIRN_LIBRARIES="${libraries}"
                           CAIRN_LIBRARY_VERSION="${PROJECT_VERSION_MAJOR}"
                           CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)
set_source_files_properties(command/supervisor/translation/carrier.c PROPERTIES COMPILE_DEFINITIONS
                            CAIRN_OPEN_MPI_MAJOR=${cairn_openmpi_major})
cairn_module(command/cli PURE sbatch/job/course USES ${hdf5} ${jansson})
foreach(system ${systems})
  if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/command/cli/sbatch/submitters/${system}.c)
    list(REMOVE_ITEM systems ${system})
  endif()
endforeach()
cairn_scheduler_table(cairn_scheduler_submitter cairn_scheduler_submitters ${systems})
target_sources(cairn_command_cli PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/cairn_scheduler_submitters.c)
set_source_files_properties(command/cli/check/trials.c PROPERTIES COMPILE_DEFINITIONS
                            CAIRN_FRONTS="${cairn_fronts_text}")
set_source_files_properties(command/cli/snapshots/show_journal.c command/cli/rehearse/watch.c command/cli/run/limits.c
                            PROPERTIES COMPILE_DEFINITIONS CAIRN_HAVE_TRANSPARENT=$<BOOL:${CAIRN_TRANSPARENT}>)
add_executable(cairn_command command/main.c)
set_target_properties(cairn_command PROPERTIES OUTPUT_NAME cairn)
target_link_libraries(cairn_command PRIVATE cairn_serial)
# The sbatch for PATH and the command find each other by relative paths.
add_executable(cairn_sbatch command/sbatch.c)
set_target_properties(cairn_sbatch PROPERTIES OUTPUT_NAME sbatch EXCLUDE_FROM_ALL ON
                      RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/cairn-sbatch)
target_link_libraries(cairn_sbatch PRIVATE cairn_serial)
add_dependencies(cairn_command cairn_sbatch)
configure_file(command/squeue.sh ${PROJECT_BINARY_DIR}/libexec/cairn-sbatch/squeue COPYONLY)
file(RELATIVE_PATH bindir ${CMAKE_INSTALL_FULL_LIBEXECDIR}/cairn-sbatch ${CMAKE_INSTALL_FULL_BINDIR})
file(RELATIVE_PATH libexecdir ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBEXECDIR})
target_compile_definitions(cairn_sbatch PRIVATE CAIRN_BINDIR="${bindir}")
set_source_files_properties(command/cli/sbatch/stand_in.c PROPERTIES COMPILE_DEFINITIONS
                            CAIRN_LIBEXECDIR="${libexecdir}")
include(package/Carrier.cmake)

# extras
cairn_extra(scan "${CAIRN_SCAN}" COMMANDS scan data)
cairn_extra(tables "${CAIRN_TABLES}" COMMANDS kv lab)
cairn_extra(viewers "${CAIRN_VIEWERS}" COMMANDS trace scale)
cairn_extra(serve "${CAIRN_MICROHTTPD_FOUND}" COMMANDS serve NEEDS ", the other optional parts and libmicrohttpd")

cairn_module_table(command table)
file(CONFIGURE OUTPUT left_out.c CONTENT "const char *const cairn_left_out_commands[] = {${left_out}0};\n")
target_sources(cairn_command PRIVATE ${table} ${CMAKE_CURRENT_BINARY_DIR}/left_out.c)

if(CAIRN_MPI)
  cairn_module_table(rank table)
  add_library(cairn_rank_modules OBJECT ${table})
  cairn_library_objects(cairn_rank_modules)
  set_property(GLOBAL APPEND PROPERTY CAIRN_LIBCAIRN_MODULES cairn_rank_modules)
  include(package/Libraries.cmake)
  add_subdirectory(fortran)
endif()

# For tests/lint/layers.sh: one module a line, lowest first, with its object files.
get_property(modules GLOBAL PROPERTY CAIRN_MODULES)
set(lines)
foreach(module ${modules})
  string(REGEX REPLACE "^cairn_" "" name ${module})
  get_property(parts TARGET ${module} PROPERTY CAIRN_PARTS)
  string(APPEND lines "${name} $<JOIN:$<TARGET_OBJECTS:${module}>;${parts}, >\n")
endforeach()
file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/modules.txt CONTENT "${lines}")
