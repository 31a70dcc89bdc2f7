# sim.snapshot     the snapshot core over many seeds
# sim.lost         the same, when a process dies in the middle
# sim.determinism  a seed is all there is to a run
# sim.mutants      bugs put into the core on purpose, each of which the simulator must find
# sim.paxos        consensus: replicas over fake disks, over many seeds; sim.paxos_core: the bare core
# sim.paxos_determinism, sim.paxos_core_determinism  a seed is all there is to a run
# sim.paxos_mutants  bugs put into core, log, replica and state machine, each of which these must find
# sim.explore_single, sim.explore_single_refusals  every state of single-decree Paxos, within bounds; sim.mutants_single
# sim.explore_multi*  every state of the Multi-Paxos core, within several bounds; sim.mutants_multi
# sim.recovery     recovery in place: the core in every rank, over many histories; sim.recovery_determinism
# sim.recovery_mutants  bugs put into that core, each of which these must find
# sim.partner      copies in memory: the core in every rank, over many histories; sim.partner_determinism, sim.partner_mutants
# sim.match        matching of an MPI program's messages beside a slow model; sim.match_determinism, sim.match_mutants
# sim.deadlock     the search for deadlocks while the job goes on; sim.deadlock_determinism, sim.deadlock_mutants
# sim.exclusion    both algorithms of mutual exclusion; sim.exclusion_determinism, sim.exclusion_mutants
# sim.commit       transactions over tables, with everybody killed; sim.commit_determinism, sim.commit_mutants
# sim.commit_unlocked  sums come out wrong when nobody looks at locks
# sim.tables_MODE  replicated tables in one of their modes; sim.tables_MODE_determinism, sim.tables_MODE_mutants
# sim.tables_MODE_small  the same with such limits (replicate/limits.h) that these tables reach them
# sim.detector     the failure detector over many seeds; sim.detector_determinism, sim.detector_mutants as above
# lint.core_symbols  the cores call nothing but mem* and str*
# lint.loops       no files of these folders call each other in a circle
# lint.owners      what runtime/ owns of a process no other room of src/process writes to
# lint.recipes     packaging/ says the same as CMake and docs/install.md
# lint.rooms       no room of src/ calls or includes one above it; lint.rooms_upwards: in src/process that would be found
#
# What several simulators have is compiled once. An archive gives each what it calls.
add_library(sim_common OBJECT agenda.c seeds.c)
target_link_libraries(sim_common PRIVATE cairn_flags)
target_compile_options(sim_common PRIVATE -O2)
set(common $<TARGET_OBJECTS:sim_common>)
file(CONFIGURE OUTPUT empty.c CONTENT "typedef int cairn_empty;\n") # as it was, if it is there

# A library, since the mutants are linked with it as well.
cairn_objects(snapshot_check core /chandy_lamport_check)
add_library(sim_world STATIC simulator.c world.c shell.c jobs.c test_snapshot.c ${common} ${snapshot_check} $<TARGET_OBJECTS:cairn_clock>)
target_link_libraries(sim_world PRIVATE cairn_flags)
add_executable(sim_snapshot $<TARGET_OBJECTS:cairn_core>)
set_target_properties(sim_snapshot PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME test_snapshot)
target_link_libraries(sim_snapshot PRIVATE sim_world cairn_flags)

# The limits of time are long: ./dev test gives these what others leave of the cores.
set(seeds 10000)
set(twice --seeds 200 --first 20001 --twice)
if(CAIRN_SANITIZE)
  set(seeds 1000) # sanitizers make it some ten times slower
  set(twice --seeds 50 --first 20001 --twice)
endif()
add_test(NAME sim.snapshot COMMAND sim_snapshot --seeds ${seeds})
add_test(NAME sim.lost COMMAND sim_snapshot --lose --seeds ${seeds} --first 30001)
add_test(NAME sim.determinism COMMAND sim_snapshot ${twice})
set_tests_properties(sim.snapshot sim.lost sim.determinism PROPERTIES TIMEOUT 3600 LABELS sim)

if(NOT CAIRN_SANITIZE) # they add calls and time of their own
  find_program(CAIRN_NM nm REQUIRED)
  add_test(NAME lint.core_symbols
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/core_symbols.sh ${CAIRN_NM} $<TARGET_OBJECTS:cairn_core>
                   $<TARGET_OBJECTS:cairn_schedule> $<TARGET_OBJECTS:cairn_replicate> $<TARGET_OBJECTS:cairn_commit>
           COMMAND_EXPAND_LISTS)
  set(rooms ${CAIRN_NM} ${PROJECT_BINARY_DIR}/rooms.txt ${PROJECT_SOURCE_DIR}/src)
  add_test(NAME lint.rooms COMMAND sh ${PROJECT_SOURCE_DIR}/tests/rooms.sh ${rooms})
  set_tests_properties(lint.core_symbols lint.rooms PROPERTIES TIMEOUT 3600 LABELS lint)
  if(CAIRN_MPI)
    add_test(NAME lint.files
             COMMAND sh ${PROJECT_SOURCE_DIR}/tests/files.sh ${CAIRN_NM} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
    add_test(NAME lint.loops COMMAND sh ${PROJECT_SOURCE_DIR}/tests/loops.sh ${CAIRN_NM} ${PROJECT_BINARY_DIR}
                                     base usage sealed dataset coord process serve cli scan)
    set(includes ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/src ${MPI_C_INCLUDE_DIRS})
    list(TRANSFORM includes PREPEND -I)
    add_test(NAME lint.owners
             COMMAND sh ${PROJECT_SOURCE_DIR}/tests/owners.sh ${PROJECT_SOURCE_DIR}/src ${CMAKE_C_COMPILER} ${includes})
    add_test(NAME lint.recipes COMMAND sh ${PROJECT_SOURCE_DIR}/tests/recipes.sh ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
    set_tests_properties(lint.files lint.loops lint.owners lint.recipes PROPERTIES TIMEOUT 3600 LABELS lint)
    add_test(NAME lint.rooms_upwards
             COMMAND sh ${PROJECT_SOURCE_DIR}/tests/rooms_upwards.sh ${CMAKE_C_COMPILER} ${rooms})
    set_tests_properties(lint.rooms_upwards PROPERTIES TIMEOUT 3600 LABELS lint)
  endif()

  add_test(NAME sim.mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants 10000
                   snapshot=$<TARGET_FILE:sim_world>)
  set_tests_properties(sim.mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Consensus: libraries with everything, since bugs are put into files of them: a changed file is linked before.
add_library(sim_paxos_frame OBJECT paxos_world.c paxos_weather.c paxos_watch.c paxos_main.c)
target_link_libraries(sim_paxos_frame PRIVATE cairn_flags)
add_library(sim_paxos_world STATIC core_member.c core_clients.c sim_paxos_core.c ${common} $<TARGET_OBJECTS:sim_paxos_frame>
            $<TARGET_OBJECTS:cairn_core>)
target_link_libraries(sim_paxos_world PRIVATE cairn_flags)
cairn_objects(linear_support test_support /linear)
cairn_objects(linear history /linear)
add_library(sim_paxos_replicas STATIC replica_member.c replica_clients.c replica_history.c replica_linear.c sim_paxos.c
            ${linear_support} ${linear} ${common} $<TARGET_OBJECTS:sim_paxos_frame> $<TARGET_OBJECTS:cairn_core>
            $<TARGET_OBJECTS:cairn_paxos>
            $<FILTER:$<TARGET_OBJECTS:cairn_base>,EXCLUDE,/invariant> # seeds.c has its own
            $<FILTER:$<TARGET_OBJECTS:cairn_coord>,EXCLUDE,/image>) # images here are in memory
target_include_directories(sim_paxos_replicas PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(sim_paxos_replicas PRIVATE cairn_flags PUBLIC PkgConfig::CAIRN_XXHASH)
add_executable(sim_paxos_core ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
target_link_libraries(sim_paxos_core PRIVATE cairn_flags sim_paxos_world)
add_executable(sim_paxos ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
target_link_libraries(sim_paxos PRIVATE cairn_flags sim_paxos_replicas)
set(seeds 10000)
if(CAIRN_SANITIZE)
  set(seeds 250)
endif()
add_test(NAME sim.paxos_core COMMAND sim_paxos_core --seeds ${seeds})
add_test(NAME sim.paxos COMMAND sim_paxos --seeds ${seeds})
add_test(NAME sim.paxos_core_determinism COMMAND sim_paxos_core ${twice})
add_test(NAME sim.paxos_determinism COMMAND sim_paxos ${twice})
set_tests_properties(sim.paxos_core sim.paxos sim.paxos_core_determinism sim.paxos_determinism
                     PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.paxos_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_paxos.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_paxos 3000
                   core=$<TARGET_FILE:sim_paxos_world> replicas=$<TARGET_FILE:sim_paxos_replicas>,-lxxhash)
  set_tests_properties(sim.paxos_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# The failure detector.
add_library(sim_detector_world STATIC test_detector.c ${common})
target_link_libraries(sim_detector_world PRIVATE cairn_flags)
target_compile_options(sim_detector_world PRIVATE -O2)
add_executable(sim_detector $<TARGET_OBJECTS:cairn_core>)
set_target_properties(sim_detector PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME test_detector)
target_link_libraries(sim_detector PRIVATE sim_detector_world cairn_flags)
set(seeds 10000)
if(CAIRN_SANITIZE)
  set(seeds 250) # these take all branches of the core that 1000 take
endif()
add_test(NAME sim.detector COMMAND sim_detector --seeds ${seeds})
add_test(NAME sim.detector_determinism COMMAND sim_detector ${twice})
set_tests_properties(sim.detector sim.detector_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.detector_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_detector.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_detector 1000
                   detector=$<TARGET_FILE:sim_detector_world>)
  set_tests_properties(sim.detector_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Exploration: every state that there is, within bounds. A library, since the mutants are linked with it as well.
add_library(sim_explore_single STATIC explore.c explore_learner.c explore_single.c)
target_link_libraries(sim_explore_single PRIVATE cairn_flags)
target_compile_options(sim_explore_single PRIVATE -O2)
add_executable(explore_single $<TARGET_OBJECTS:cairn_core>)
set_target_properties(explore_single PROPERTIES LINKER_LANGUAGE C)
target_link_libraries(explore_single PRIVATE sim_explore_single cairn_flags)
# With the core in it: all of its files but the one with the bug come from here.
add_library(sim_explore_multi STATIC explore.c explore_multi.c explore_multi_main.c $<TARGET_OBJECTS:cairn_core>)
target_link_libraries(sim_explore_multi PRIVATE cairn_flags)
target_compile_options(sim_explore_multi PRIVATE -O2)
add_executable(explore_multi ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
target_link_libraries(explore_multi PRIVATE sim_explore_multi cairn_flags)
set(paxos_reign --reign --proposals 1,0,0)
if(CAIRN_SANITIZE)
  add_test(NAME sim.explore_single COMMAND explore_single --fused --no-refusals)
  add_test(NAME sim.explore_multi COMMAND explore_multi ${paxos_reign} --fused --lose refused)
  set_tests_properties(sim.explore_multi PROPERTIES TIMEOUT 3600 LABELS sim)
  set_tests_properties(sim.explore_single PROPERTIES TIMEOUT 3600 LABELS sim)
else()
  add_test(NAME sim.explore_single COMMAND explore_single --no-refusals)
  add_test(NAME sim.explore_single_refusals COMMAND explore_single --fused)
  add_test(NAME sim.mutants_single
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants_explored.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   $<TARGET_FILE:sim_explore_single> ${CMAKE_CURRENT_BINARY_DIR}/mutants_single
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_single.txt)
  set_tests_properties(sim.explore_single sim.explore_single_refusals PROPERTIES TIMEOUT 3600 LABELS sim)
  add_test(NAME sim.explore_multi COMMAND explore_multi ${paxos_reign} --fused)
  add_test(NAME sim.explore_multi_writing COMMAND explore_multi ${paxos_reign} --lose refused)
  add_test(NAME sim.explore_multi_leader_crash
           COMMAND explore_multi ${paxos_reign} --fused --lose refused --crashes 1,0,0)
  add_test(NAME sim.explore_multi_election COMMAND explore_multi --fused --lose refused --crashes 0,0,1)
  add_test(NAME sim.explore_multi_disk_lost COMMAND explore_multi ${paxos_reign} --fused --lose refused --losses 0,0,1)
  add_test(NAME sim.explore_multi_admitted
           COMMAND explore_multi --reign --heartbeats 1,0,0 --fused --lose refused --losses 0,0,1)
  add_test(NAME sim.mutants_multi
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants_explored.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   $<TARGET_FILE:sim_explore_multi> ${CMAKE_CURRENT_BINARY_DIR}/mutants_multi
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_multi.txt)
  set_tests_properties(sim.explore_multi sim.explore_multi_writing sim.explore_multi_leader_crash
                       sim.explore_multi_election sim.explore_multi_disk_lost sim.explore_multi_admitted
                       PROPERTIES TIMEOUT 3600 LABELS sim)
  set_tests_properties(sim.mutants_multi PROPERTIES TIMEOUT 3600 LABELS sim)
  set_tests_properties(sim.mutants_single PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Recovery: a library without the core, since the mutants are linked with it as well.
add_library(sim_recovery_world STATIC recovery_world.c recovery_shell.c recovery_check.c test_recovery.c ${common})
target_link_libraries(sim_recovery_world PRIVATE cairn_flags)
target_compile_options(sim_recovery_world PRIVATE -O2)
cairn_objects(core core /recovery/)
add_executable(sim_recovery ${core})
set_target_properties(sim_recovery PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME test_recovery)
target_link_libraries(sim_recovery PRIVATE sim_recovery_world cairn_flags)
set(seeds 10000)
if(CAIRN_SANITIZE)
  set(seeds 1000)
endif()
add_test(NAME sim.recovery COMMAND sim_recovery --seeds ${seeds})
add_test(NAME sim.recovery_determinism COMMAND sim_recovery ${twice})
set_tests_properties(sim.recovery sim.recovery_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.recovery_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_recovery.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_recovery 10000
                   recovery=$<TARGET_FILE:sim_recovery_world>)
  set_tests_properties(sim.recovery_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Copies in memory: mutants are linked with it as well, and a changed file comes before the true one.
cairn_objects(cores core /partner/)
add_library(sim_partner_world STATIC test_partner.c ${common} ${cores})
target_link_libraries(sim_partner_world PRIVATE cairn_flags)
target_compile_options(sim_partner_world PRIVATE -O2)
add_executable(sim_partner ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
set_target_properties(sim_partner PROPERTIES OUTPUT_NAME test_partner)
target_link_libraries(sim_partner PRIVATE sim_partner_world cairn_flags)
add_test(NAME sim.partner COMMAND sim_partner --seeds ${seeds})
add_test(NAME sim.partner_determinism COMMAND sim_partner --seeds 200 --first 20001 --twice)
set_tests_properties(sim.partner sim.partner_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.partner_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_partner.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_partner 10000
                   partner=$<TARGET_FILE:sim_partner_world>)
  set_tests_properties(sim.partner_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Which message is for which receive of an MPI program.
add_library(sim_match_world STATIC test_match.c ${common})
target_link_libraries(sim_match_world PRIVATE cairn_flags)
target_compile_options(sim_match_world PRIVATE -O2)
cairn_objects(core core /match)
add_executable(sim_match ${core})
set_target_properties(sim_match PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME test_match)
target_link_libraries(sim_match PRIVATE sim_match_world cairn_flags)
add_test(NAME sim.match COMMAND sim_match --seeds ${seeds})
add_test(NAME sim.match_determinism COMMAND sim_match --seeds 200 --first 20001 --twice)
set_tests_properties(sim.match sim.match_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.match_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_match.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_match 3000
                   match=$<TARGET_FILE:sim_match_world>)
  set_tests_properties(sim.match_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Who waits for whom for ever.
add_library(sim_deadlock_world STATIC test_deadlock.c ${common})
target_link_libraries(sim_deadlock_world PRIVATE cairn_flags)
target_compile_options(sim_deadlock_world PRIVATE -O2)
cairn_objects(core core /deadlock)
add_executable(sim_deadlock ${core})
set_target_properties(sim_deadlock PROPERTIES LINKER_LANGUAGE C OUTPUT_NAME test_deadlock)
target_link_libraries(sim_deadlock PRIVATE sim_deadlock_world cairn_flags)
add_test(NAME sim.deadlock COMMAND sim_deadlock --seeds ${seeds})
add_test(NAME sim.deadlock_determinism COMMAND sim_deadlock --seeds 200 --first 20001 --twice)
set_tests_properties(sim.deadlock sim.deadlock_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.deadlock_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_deadlock.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_deadlock 3000
                   deadlock=$<TARGET_FILE:sim_deadlock_world>)
  set_tests_properties(sim.deadlock_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Who may enter, one at a time.
cairn_objects(cores core /exclusion/)
add_library(sim_exclusion_world STATIC test_exclusion.c ${common} ${cores})
target_link_libraries(sim_exclusion_world PRIVATE cairn_flags)
target_compile_options(sim_exclusion_world PRIVATE -O2)
add_executable(sim_exclusion ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
set_target_properties(sim_exclusion PROPERTIES OUTPUT_NAME test_exclusion)
target_link_libraries(sim_exclusion PRIVATE sim_exclusion_world cairn_flags)
add_test(NAME sim.exclusion COMMAND sim_exclusion --seeds ${seeds})
add_test(NAME sim.exclusion_determinism COMMAND sim_exclusion --seeds 200 --first 20001 --twice)
set_tests_properties(sim.exclusion sim.exclusion_determinism PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.exclusion_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_exclusion.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_exclusion 3000
                   exclusion=$<TARGET_FILE:sim_exclusion_world>)
  set_tests_properties(sim.exclusion_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Transactions over several tables: two-phase commit, Paxos Commit. With the cores and the world in a library, since
# bugs are put into the cores: a changed file is linked before.
add_library(sim_commit_world STATIC commit_world.c commit_leaders.c commit_counts.c test_commit.c ${common}
            $<TARGET_OBJECTS:cairn_core> $<TARGET_OBJECTS:cairn_commit>)
target_link_libraries(sim_commit_world PRIVATE cairn_flags)
target_compile_options(sim_commit_world PRIVATE -O2)
add_executable(sim_commit ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
set_target_properties(sim_commit PROPERTIES OUTPUT_NAME test_commit)
target_link_libraries(sim_commit PRIVATE sim_commit_world cairn_flags)
add_test(NAME sim.commit COMMAND sim_commit --seeds ${seeds})
add_test(NAME sim.commit_determinism COMMAND sim_commit --seeds 200 --first 20001 --twice)
# The judge of sums must find something when nobody looks at locks.
add_test(NAME sim.commit_unlocked COMMAND sim_commit --seeds 200 --unlocked)
set_tests_properties(sim.commit_unlocked PROPERTIES PASS_REGULAR_EXPRESSION "FAILED seed [0-9]+ .*: sum: ")
set_tests_properties(sim.commit sim.commit_determinism sim.commit_unlocked PROPERTIES TIMEOUT 3600 LABELS sim)
if(NOT CAIRN_SANITIZE)
  add_test(NAME sim.commit_mutants
           COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
                   ${CMAKE_CURRENT_SOURCE_DIR}/mutants_commit.txt ${CMAKE_CURRENT_BINARY_DIR}/mutants_commit 1000
                   commit=$<TARGET_FILE:sim_commit_world>)
  set_tests_properties(sim.commit_mutants PROPERTIES TIMEOUT 3600 LABELS sim)
endif()

# Replicated tables: one simulator for all modes. With all cores in it: a changed file is linked before.
cairn_objects(status base /status)
add_library(sim_tables_parts OBJECT tables_world.c tables_weather.c tables_ambush.c tables_clients.c tables_merged.c
            tables_judges.c test_tables.c)
target_link_libraries(sim_tables_parts PRIVATE cairn_flags)
target_compile_options(sim_tables_parts PRIVATE -O2)
set(parts $<TARGET_OBJECTS:sim_tables_parts> ${common} ${linear} ${status})
add_library(sim_tables_world STATIC ${parts} $<TARGET_OBJECTS:cairn_replicate>)
# Tables so small never reach the limits of replicate/limits.h. So the files that include it are compiled again, with
# smaller ones.
file(GLOB cores CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/replicate/*.c)
set(limited)
set(names)
foreach(core IN LISTS cores)
  file(STRINGS ${core} includes REGEX "replicate/limits.h")
  if(includes)
    get_filename_component(name ${core} NAME_WE)
    list(APPEND limited ${core})
    list(APPEND names ${name})
  endif()
endforeach()
list(JOIN names "|" names)
add_library(sim_tables_small_world STATIC ${limited} ${parts}
            $<FILTER:$<TARGET_OBJECTS:cairn_replicate>,EXCLUDE,/\(${names}\)[.]c>)
target_compile_definitions(sim_tables_small_world PRIVATE TB_SMALL)
target_compile_options(sim_tables_small_world PRIVATE -O2)
foreach(size "" _small)
  target_link_libraries(sim_tables${size}_world PRIVATE cairn_flags)
  add_executable(sim_tables${size} ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
  set_target_properties(sim_tables${size} PROPERTIES OUTPUT_NAME test_tables${size})
  target_link_libraries(sim_tables${size} PRIVATE sim_tables${size}_world cairn_flags)
endforeach()
set(seeds 10000)
set(few 1000)
if(CAIRN_SANITIZE)
  set(seeds 300)
  set(few 100)
endif()
# A seed that failed once: a write was lost, asked for again, and taken for older than it was.
add_test(NAME sim.tables_primary_lazy_found COMMAND sim_tables --mode primary_lazy --seed 5010832)
set_tests_properties(sim.tables_primary_lazy_found PROPERTIES TIMEOUT 600 LABELS sim)
set(table_modes primary_eager primary_lazy any_eager any_lazy)
foreach(mode IN LISTS table_modes)
  add_test(NAME sim.tables_${mode} COMMAND sim_tables --mode ${mode} --seeds ${seeds})
  add_test(NAME sim.tables_${mode}_determinism COMMAND sim_tables --mode ${mode} --seeds 50 --first 20001 --twice)
  add_test(NAME sim.tables_${mode}_small COMMAND sim_tables_small --mode ${mode} --seeds ${few})
  set_tests_properties(sim.tables_${mode} sim.tables_${mode}_determinism sim.tables_${mode}_small
                       PROPERTIES TIMEOUT 3600 LABELS sim)
  set(bugs ${CMAKE_CURRENT_SOURCE_DIR}/mutants_${mode}.txt)
  if(NOT CAIRN_SANITIZE AND EXISTS ${bugs})
    add_test(NAME sim.tables_${mode}_mutants
             COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR} ${bugs}
                     ${CMAKE_CURRENT_BINARY_DIR}/mutants_${mode} 3000 ${mode}=$<TARGET_FILE:sim_tables_small_world>
                     -- -DTB_SMALL)
    set_tests_properties(sim.tables_${mode}_mutants PROPERTIES TIMEOUT 3600 LABELS sim ENVIRONMENT TABLES_MODE=${mode})
  endif()
endforeach()

# These run in `./dev test wide` only: the mutants, which test the simulators and not Cairn, and the
# longest runs of seeds and states. Their shorter twins (_determinism, _small) check the same properties.
get_directory_property(wide_tests TESTS)
list(FILTER wide_tests INCLUDE REGEX
     "mutants|^sim[.](paxos|paxos_core|detector|explore_single_refusals|tables_[a-z]+_(eager|lazy))$")
set_property(TEST ${wide_tests} APPEND PROPERTY LABELS wide)
