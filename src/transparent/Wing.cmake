# The modules and tools of --transparent and --undo-files; src/CMakeLists.txt includes this file.
cairn_module(transparent/image WITHOUT agent bare/agent bare/inject keeper loader USES ${xxhash})
cairn_module(transparent/port PURE "(stamped|pool|kept)")
cairn_module(transparent/journal LIBCAIRN PURE core/ WITHOUT tracer supplier USES ${xxhash})
cairn_module(transparent/undo_files LIBCAIRN MPI)
list(APPEND rank_modules undo_files)
cairn_module(transparent/remote MPI EXCEPTIONS WITHOUT openmpi mpich)
foreach(abi ${cairn_fronts})
  cairn_module(transparent/remote/${cairn_${abi}_files} NAME cairn_transparent_remote_${abi} MPI ABI ${abi}
               PART_OF cairn_transparent_remote)
endforeach()
cairn_module(transparent/fabric/network)
cairn_module(transparent/companion/relay MPI)
cairn_module(transparent/companion MPI WITHOUT relay)

# What runs inside a process tree.
add_executable(cairn_keeper transparent/image/keeper/main.c transparent/image/keeper/broker.c
               transparent/image/keeper/namespace.c transparent/image/keeper/trace.c
               transparent/image/keeper/unstopped.c)
target_link_libraries(cairn_keeper PRIVATE cairn_serial)
target_link_options(cairn_keeper PRIVATE LINKER:--as-needed) # it starts without LD_LIBRARY_PATH
cairn_tool(cairn_keeper cairn-keeper)

file(GLOB_RECURSE agent_files CONFIGURE_DEPENDS transparent/image/agent/*.c ${arch}/agent/*.c)
add_library(cairn_agent SHARED ${agent_files} transparent/image/shield.c transparent/image/addresses.c
            foundation/os/rank/symbols.c ${arch}/sigreturn.c)
cairn_without_sanitizers(cairn_agent)
target_include_directories(cairn_agent SYSTEM PRIVATE $<TARGET_PROPERTY:${xxhash},INTERFACE_INCLUDE_DIRECTORIES>)
# A signal handler can resolve no symbol and allocate no thread-local storage.
target_compile_options(cairn_agent PRIVATE -ftls-model=initial-exec -fasynchronous-unwind-tables)
set_source_files_properties(transparent/image/agent/writes/grant.c PROPERTIES COMPILE_OPTIONS -O3) # its hash
target_sources(cairn_agent PRIVATE ${system_files} ${CMAKE_CURRENT_BINARY_DIR}/cairn_schedulers.c)
target_link_options(cairn_agent PRIVATE LINKER:-z,now LINKER:-z,defs
                    LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/${arch}/agent/versions.map)
target_link_libraries(cairn_agent PRIVATE -Wl,--no-as-needed Threads::Threads rt ${CMAKE_DL_LIBS})
cairn_tool(cairn_agent cairn-agent)

add_executable(cairn_loader transparent/image/loader/main.c transparent/image/descriptors/receive.c ${arch}/loader.c)
cairn_without_sanitizers(cairn_loader)
set_target_properties(cairn_loader PROPERTIES POSITION_INDEPENDENT_CODE OFF)
target_compile_options(cairn_loader PRIVATE -ffreestanding -fPIE -fvisibility=hidden -fno-stack-protector)
include(CheckCCompilerFlag)
check_c_compiler_flag(-mbranch-protection=none CAIRN_HAVE_BRANCH_PROTECTION)
if(CAIRN_HAVE_BRANCH_PROTECTION) # its keys change while it runs
  target_compile_options(cairn_loader PRIVATE -mbranch-protection=none)
endif()
include(CheckLinkerFlag)
check_linker_flag(C "-no-pie;LINKER:-Ttext-segment=0x100000" CAIRN_HAVE_TEXT_SEGMENT)
target_link_options(cairn_loader PRIVATE -static -nostdlib
  "LINKER:$<IF:$<BOOL:${CAIRN_HAVE_TEXT_SEGMENT}>,-Ttext-segment,--image-base>=0x100000")
cairn_tool(cairn_loader cairn-loader)

# The two sides of a guest (transparent/guest/guest.h). The host's code also runs with the guest's
# thread pointer, with which the program's loader cannot bind a symbol.
file(GLOB guest_host_files CONFIGURE_DEPENDS transparent/guest/host/*.c)
add_library(cairn_guest_host STATIC EXCLUDE_FROM_ALL ${guest_host_files} ${arch}/guest_host.c ${arch}/sigreturn.c)
cairn_without_sanitizers(cairn_guest_host)
target_compile_options(cairn_guest_host PRIVATE -fPIC -fno-plt -fno-stack-protector)
target_link_libraries(cairn_guest_host INTERFACE cairn_agent)
add_library(cairn_guest STATIC EXCLUDE_FROM_ALL transparent/guest/guest.c ${arch}/guest.c)
cairn_without_sanitizers(cairn_guest)
target_compile_options(cairn_guest PUBLIC -fPIE)
target_link_options(cairn_guest INTERFACE -pie)
target_link_libraries(cairn_guest INTERFACE ${CMAKE_DL_LIBS})

# The guest with the endpoint of libfabric, which it loads by dlopen.
if(CAIRN_FABRIC_FOUND)
  add_library(cairn_endpoint STATIC EXCLUDE_FROM_ALL transparent/fabric/endpoint.c transparent/fabric/provider.c)
  target_sources(cairn_endpoint PRIVATE transparent/fabric/device.c transparent/fabric/pool.c)
  target_include_directories(cairn_endpoint SYSTEM PRIVATE ${CAIRN_FABRIC_INCLUDE_DIRS})
else()
  add_library(cairn_endpoint STATIC EXCLUDE_FROM_ALL transparent/fabric/absent.c)
endif()
target_link_libraries(cairn_endpoint PUBLIC cairn_serial)
add_executable(cairn_fabric transparent/fabric/main.c)
target_link_libraries(cairn_fabric PRIVATE cairn_guest cairn_endpoint)
target_link_options(cairn_fabric PRIVATE LINKER:--as-needed)
cairn_tool(cairn_fabric cairn-fabric)

set(recognising_mpi foundation/os/rank/mpi_family.c foundation/os/rank/symbols.c)

# It is preloaded into scripts and interpreters, which were built without sanitizers.
add_library(cairn_guard MODULE transparent/guard/guard.c ${recognising_mpi})
cairn_without_sanitizers(cairn_guard)
target_link_libraries(cairn_guard PRIVATE ${CMAKE_DL_LIBS})
cairn_tool(cairn_guard cairn-guard)

# It is preloaded into the ranks of named state, so it needs no library but the C library's.
add_library(cairn_opens MODULE transparent/opens/wrappers.c transparent/opens/record.c transparent/opens/outputs.c
            foundation/rundir/input_files/places.c foundation/os/path.c foundation/base/fail.c foundation/base/status.c)
cairn_without_sanitizers(cairn_opens)
target_include_directories(cairn_opens SYSTEM PRIVATE $<TARGET_PROPERTY:${xxhash},INTERFACE_INCLUDE_DIRECTORIES>)
target_link_options(cairn_opens PRIVATE LINKER:-z,defs LINKER:-z,now) # binding a symbol needs a large stack
target_link_libraries(cairn_opens PRIVATE ${CMAKE_DL_LIBS})
cairn_tool(cairn_opens cairn-opens)

# `cairn sbatch` preloads it into sbatch.
add_library(cairn_submit MODULE transparent/submit/submit.c)
cairn_without_sanitizers(cairn_submit)
set_target_properties(cairn_submit PROPERTIES PREFIX "")
target_link_libraries(cairn_submit PRIVATE ${CMAKE_DL_LIBS})
cairn_tool(cairn_submit cairn-submit)

# The agent preloads itself into it.
file(GLOB_RECURSE standin_files CONFIGURE_DEPENDS transparent/standin/*.c)
add_executable(cairn_standin ${standin_files} transparent/port/port.c transparent/port/stamped.c
               transparent/companion/relay/environment.c transparent/companion/streams/connection.c)
target_link_libraries(cairn_standin PRIVATE cairn_agent cairn_serial)
target_link_options(cairn_standin PRIVATE LINKER:--as-needed)
cairn_tool(cairn_standin cairn-standin)

# It runs within images, so it must need no library that the agent does not need.
file(GLOB container_files CONFIGURE_DEPENDS transparent/container/*.c)
add_executable(cairn_container ${container_files})
target_link_libraries(cairn_container PRIVATE cairn_agent cairn_serial)
target_link_options(cairn_container PRIVATE LINKER:--as-needed)
set_property(TARGET cairn_container APPEND PROPERTY BUILD_RPATH $ORIGIN)
set_property(TARGET cairn_container APPEND PROPERTY INSTALL_RPATH $ORIGIN)
cairn_tool(cairn_container cairn-container)

add_executable(cairn_task transparent/task/main.c transparent/task/holder.c)
target_link_libraries(cairn_task PRIVATE cairn_serial)
target_link_options(cairn_task PRIVATE LINKER:--as-needed)
cairn_tool(cairn_task cairn-task)

file(GLOB view_files CONFIGURE_DEPENDS transparent/view/*.c)
add_executable(cairn_view ${view_files})
target_link_libraries(cairn_view PRIVATE cairn_serial)
target_link_options(cairn_view PRIVATE LINKER:--as-needed)
cairn_tool(cairn_view cairn-view)

add_executable(cairn_supplier transparent/journal/supplier/main.c)
target_link_libraries(cairn_supplier PRIVATE cairn_serial)
target_link_options(cairn_supplier PRIVATE LINKER:--as-needed)
cairn_tool(cairn_supplier cairn-supplier)

add_executable(cairn_tracer transparent/journal/tracer/main.c)
target_link_libraries(cairn_tracer PRIVATE cairn_serial)
target_link_options(cairn_tracer PRIVATE LINKER:--as-needed)
cairn_tool(cairn_tracer cairn-tracer)

# The agent for static programs (transparent/image/bare/bare.h), if the port has one. The linker
# keeps only what a stop and a restore reach of the agent's files.
set(bare_layout ${CMAKE_CURRENT_SOURCE_DIR}/${arch}/bare/layout.ld)
if(EXISTS ${bare_layout})
  set(shared_files attach clocks continue cut guest handlers lend remainder settings state timers waits ids/clone
                   ids/ids ids/paths ids/tether)
  list(TRANSFORM shared_files REPLACE ".+" "transparent/image/agent/\\0.c")
  file(GLOB bare_files CONFIGURE_DEPENDS transparent/image/bare/agent/*.c ${arch}/agent/*.c)
  add_executable(cairn_bare ${bare_files} ${shared_files} ${arch}/bare/agent.c ${arch}/sigreturn.c)
  cairn_without_sanitizers(cairn_bare)
  set_target_properties(cairn_bare PROPERTIES POSITION_INDEPENDENT_CODE OFF LINK_DEPENDS ${bare_layout})
  target_compile_definitions(cairn_bare PRIVATE CAIRN_IS_BARE=1 constructor=unused) # none is run
  target_compile_options(cairn_bare PRIVATE -ffreestanding -fPIE -fno-stack-protector -ftls-model=local-exec
                         -mgeneral-regs-only -ffunction-sections -fdata-sections)
  target_link_options(cairn_bare PRIVATE -static -nostdlib
                      LINKER:--gc-sections,--no-relax,--build-id=none,-T,${bare_layout})
  cairn_tool(cairn_bare cairn-bare)

  file(GLOB inject_files CONFIGURE_DEPENDS transparent/image/bare/inject/*.c)
  add_library(cairn_inject STATIC EXCLUDE_FROM_ALL ${inject_files} ${arch}/bare/traced.c)
  target_link_libraries(cairn_inject PUBLIC cairn_serial)
  foreach(tracer cairn_keeper cairn_tracer)
    target_link_libraries(${tracer} PRIVATE cairn_inject)
    add_dependencies(${tracer} cairn_bare)
  endforeach()
endif()

if(CAIRN_MPI)
  # The chooser is preloaded into every process of a tree, and loads the front for its MPI.
  file(GLOB chooser_files CONFIGURE_DEPENDS transparent/chooser/*.c)
  add_library(cairn_remote MODULE ${chooser_files} ${arch}/chooser.c ${recognising_mpi}
              foundation/os/rank/linker_heap.c foundation/os/rank/relocations.c)
  cairn_without_sanitizers(cairn_remote)
  target_link_libraries(cairn_remote PRIVATE cairn_agent ${CMAKE_DL_LIBS})
  target_link_options(cairn_remote PRIVATE LINKER:-z,now LINKER:-z,defs)
  cairn_tool(cairn_remote cairn-remote)
  # The same front over the back of a transparent run. Of cairn_serial it takes only base, os and the port.
  foreach(abi ${cairn_fronts})
    add_library(cairn_front_${abi} MODULE $<TARGET_OBJECTS:${cairn_front_${abi}}>
                $<TARGET_OBJECTS:cairn_transparent_remote> $<TARGET_OBJECTS:cairn_transparent_remote_${abi}>)
    target_link_libraries(cairn_front_${abi} PRIVATE cairn_guest_host cairn_serial cairn_agent rt)
    target_link_options(cairn_front_${abi} PRIVATE LINKER:--as-needed LINKER:--exclude-libs,ALL
                        LINKER:-Bsymbolic-functions LINKER:-z,defs)
    if(cairn_local_${abi})
      target_sources(cairn_front_${abi} PRIVATE $<TARGET_OBJECTS:${cairn_local_${abi}}>)
    endif()
    cairn_tool(cairn_front_${abi} cairn-front-${abi})
  endforeach()
  if(TARGET cairn_front_openmpi)
    target_link_libraries(cairn_front_openmpi PRIVATE ${cairn_openmpi_library})
    target_link_options(cairn_front_openmpi PRIVATE LINKER:-z,lazy) # an older release lacks some
  endif()
  target_link_options(cairn_front_standard PRIVATE LINKER:--version-script=${cairn_standard_include}/exports.map)
  set_property(TARGET cairn_front_standard APPEND PROPERTY LINK_DEPENDS ${cairn_standard_include}/exports.map)
  add_executable(cairn_companion_tool $<TARGET_OBJECTS:cairn_transparent_companion>
                 $<TARGET_OBJECTS:cairn_transparent_companion_relay>)
  target_link_libraries(cairn_companion_tool PRIVATE cairn_inside cairn_flags MPI::MPI_C m)
  cairn_tool(cairn_companion_tool cairn-companion)
  configure_file(${CMAKE_CURRENT_LIST_DIR}/companion/cuda-hook.sh ${CAIRN_TOOLS_DIRECTORY}/cairn-cuda-hook COPYONLY)
  if(CAIRN_INSTALL)
    install(PROGRAMS ${CAIRN_TOOLS_DIRECTORY}/cairn-cuda-hook DESTINATION ${CMAKE_INSTALL_LIBEXECDIR}/cairn/transparent
            COMPONENT runtime)
  endif()
endif()
