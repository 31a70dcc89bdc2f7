# Simulators: one directory a protocol, whose main file lists the properties that it checks.
#   sim.NAME              many seeds
#   sim.NAME_determinism  two runs of one seed are the same
#   sim.NAME_mutants      bugs put into the cores on purpose (mutants.txt), each of which must be found
#   sim.explore_*         every state of Paxos, within bounds

set(sanitized 0)
if(CAIRN_SANITIZE)
  set(sanitized 1)
endif()

# The time limits are long: ./dev test gives these tests what the others leave of the cores.
function(sim_test_uncached name)
  add_test(NAME sim.${name} COMMAND ${ARGN})
  set_tests_properties(sim.${name} PROPERTIES TIMEOUT 3600 LABELS sim)
endfunction()

# sim_test(NAME COMMAND...): cached.sh remembers a pass, so the command must be deterministic, and
# must name each file that it reads. The tests NAME_determinism check the former, and always run.
function(sim_test name program)
  if(TARGET ${program})
    set(program $<TARGET_FILE:${program}>)
  endif()
  sim_test_uncached(${name} bash ${CMAKE_CURRENT_SOURCE_DIR}/cached.sh sim.${name} ${program} ${ARGN})
endfunction()

add_library(sim_common OBJECT agenda.c seeds.c)
target_link_libraries(sim_common PRIVATE cairn_flags)
target_compile_options(sim_common PRIVATE -O2)
file(CONFIGURE OUTPUT empty.c CONTENT "typedef int cairn_empty;\n")

# sim_program(NAME SOURCE...): the program sim_NAME. All of it is in the archive sim_NAME_world, so
# that a mutant's changed file can be linked before the true one.
function(sim_program name)
  add_library(sim_${name}_world STATIC ${ARGN} $<TARGET_OBJECTS:sim_common>)
  target_include_directories(sim_${name}_world PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(sim_${name}_world PRIVATE cairn_flags)
  target_compile_options(sim_${name}_world PRIVATE -O2)
  add_executable(sim_${name} ${CMAKE_CURRENT_BINARY_DIR}/empty.c)
  target_link_libraries(sim_${name} PRIVATE sim_${name}_world cairn_flags)
endfunction()

# sim_seeds(NAME SEEDS_WITH_SANITIZERS SEEDS_RUN_TWICE COMMAND...). Sanitizers cost a factor of ten.
function(sim_seeds name few twice)
  set(seeds 10000)
  if(CAIRN_SANITIZE)
    set(seeds ${few})
    set(twice 50)
  endif()
  sim_test(${name} ${ARGN} --seeds ${seeds})
  sim_test_uncached(${name}_determinism ${ARGN} --seeds ${twice} --first 20001 --twice)
endfunction()

# sim_mutants(NAME LIST SEEDS ARGUMENT...): see mutants.sh.
function(sim_mutants name list seeds)
  if(NOT CAIRN_SANITIZE)
    set(inputs ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${list})
    sim_test(${name}_mutants --mutants ${inputs} sh ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh ${inputs}
             ${CMAKE_CURRENT_BINARY_DIR}/mutants_${name} ${seeds} ${ARGN})
  endif()
endfunction()

# simulator(NAME SEEDS_WITH_SANITIZERS SEEDS_FOR_A_MUTANT OBJECT...): all of the above for NAME/*.c.
function(simulator name few mutant_seeds)
  file(GLOB sources CONFIGURE_DEPENDS ${name}/*.c)
  sim_program(${name} ${sources} ${ARGN})
  sim_seeds(${name} ${few} 200 sim_${name})
  sim_mutants(${name} ${name}/mutants.txt ${mutant_seeds} ${name}=$<TARGET_FILE:sim_${name}_world>)
endfunction()

cairn_objects(chandy_lamport protocols_snapshot /chandy_lamport)
set(paxos_core $<TARGET_OBJECTS:cairn_protocols_paxos> $<TARGET_OBJECTS:cairn_protocols_spanning>)
cairn_objects(detectors protocols_detector "/(accrual|deadlock)")
simulator(snapshot 1000 10000 ${chandy_lamport} $<TARGET_OBJECTS:cairn_protocols_clock> $<TARGET_OBJECTS:cairn_protocols_spanning>)
simulator(detector 250 1000 ${detectors})
simulator(deadlock 1000 3000 ${detectors})
simulator(waits 1000 3000 ${detectors})
set(recovery $<TARGET_OBJECTS:cairn_protocols_recovery> $<TARGET_OBJECTS:cairn_protocols_spanning>)
simulator(recovery 1000 10000 ${recovery})
simulator(partner 1000 10000 ${recovery})
# With small blocks, a few hundred processes have several of them.
sim_program(roll_call roll_call/main.c ${PROJECT_SOURCE_DIR}/src/protocols/recovery/roll_call.c $<TARGET_OBJECTS:cairn_protocols_spanning>)
target_compile_definitions(sim_roll_call_world PRIVATE ROLL_BLOCK=64U)
sim_seeds(roll_call 1000 200 sim_roll_call)
sim_mutants(roll_call roll_call/mutants.txt 10000 roll_call=$<TARGET_FILE:sim_roll_call_world> -- -DROLL_BLOCK=64U)
simulator(match 1000 3000 $<TARGET_OBJECTS:cairn_mpi_match>)
simulator(flow 500 2000 $<TARGET_OBJECTS:cairn_protocols_flow> $<TARGET_OBJECTS:cairn_protocols_spanning>)
cairn_objects(relay protocols_heartbeat "/(summary|beat_relay)")
sim_program(heartbeat heartbeat/main.c ${relay} $<TARGET_OBJECTS:cairn_protocols_spanning>)
sim_test(heartbeat sim_heartbeat --seeds $<IF:${sanitized},200,2000>)
sim_test_uncached(heartbeat_determinism sim_heartbeat --seeds 50 --first 20001 --twice)
sim_mutants(heartbeat heartbeat/mutants.txt 1000 heartbeat=$<TARGET_FILE:sim_heartbeat_world>)
cairn_objects(supervisor_cores command_supervisor /supervisor/cores/)
cairn_objects(job_course command_cli /job/course)
simulator(supervisor 1000 10000 ${supervisor_cores} ${job_course})
simulator(exclusion 1000 3000 $<TARGET_OBJECTS:cairn_extras_tables_exclusion>)
simulator(commit 1000 1000 ${paxos_core} $<TARGET_OBJECTS:cairn_extras_tables_replication_txn>)
if(CAIRN_TRANSPARENT)
  cairn_objects(stamped transparent_port /stamped)
  simulator(lanes 500 2000 ${stamped})
  cairn_objects(kept transparent_port /kept)
  simulator(kept 500 10000 ${kept})
  cairn_objects(journal_core transparent_journal "/(core/|print)")
  simulator(journal 500 10000 ${journal_core})
  foreach(seed 10665 13668 28739 30160 40519 50349 82342 90690 95495 96102 102394 123675 124215 132389 184358 184397
               184482 204660 217467 240784 283887 286405 286855 292886 297320 308997 398205 404098 430972 432074
               486813 494193 506100 566149 7750617 7780107 7870065)
    sim_test(journal_${seed} sim_journal --seed ${seed})
  endforeach()
  sim_test(journal_page sim_journal --page ${PROJECT_SOURCE_DIR}/docs/internals/journal.md)
  cairn_objects(claims_core transparent_journal "/core/(claims|sets)")
  simulator(claims 500 2000 ${claims_core})
  # This one runs the whole journal on real files, so it is not deterministic.
  # temporary/faults.c has the diverted calls.
  file(GLOB sources CONFIGURE_DEPENDS temporary/*.c)
  add_executable(sim_temporary ${sources} seeds.c)
  target_include_directories(sim_temporary PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_compile_definitions(sim_temporary PRIVATE CAIRN_TOOLS="${CAIRN_TOOLS_DIRECTORY}")
  target_link_libraries(sim_temporary PRIVATE cairn_serial cairn_flags)
  foreach(call write pwrite pwritev ioctl unlinkat fchmodat renameat2 fsync fdatasync syncfs gethostname
               jn_stop_writers jn_is_used_by_others)
    target_link_options(sim_temporary PRIVATE LINKER:--wrap=${call})
  endforeach()
  add_dependencies(sim_temporary cairn_tracer)
  sim_test_uncached(temporary sim_temporary --seeds $<IF:${sanitized},10,70>)
  sim_test_uncached(temporary_undecided sim_temporary --undecided --seeds $<IF:${sanitized},10,30>)
  sim_test_uncached(temporary_crossing sim_temporary --crossing --seeds $<IF:${sanitized},10,40>)
  foreach(seed 46 73 123 190 316 366 539 615 629 1229 1562 1831 2023 2203 2473 2558 2891 2897 31093)
    sim_test_uncached(temporary_crossing_${seed} sim_temporary --crossing --seed ${seed})
  endforeach()
  sim_test_uncached(temporary_crossing_disk_1965 sim_temporary --crossing --disk --seed 1965)
  sim_test_uncached(temporary_links_disk_1357 sim_temporary --crossing --links --disk --seed 1357)
  sim_test_uncached(temporary_undecided_301 sim_temporary --crossing --undecided --seed 301)
  sim_test_uncached(temporary_undecided_2171 sim_temporary --crossing --undecided --links --disk --seed 2171)
  sim_test_uncached(temporary_links_196 sim_temporary --crossing --links --seed 196)
  sim_test_uncached(temporary_links_30925 sim_temporary --crossing --links --seed 30925)
  foreach(seed 198 229 823 1041 1215 1218 1533 20541) # each has found a fault
    sim_test_uncached(temporary_${seed} sim_temporary --seed ${seed})
  endforeach()
endif()

# The failure detector and the relay of Paxos on many ranks. A seed is a whole job, so there are fewer.
cairn_objects(suspicion protocols_detector "/(accrual|suspicion/)")
sim_program(suspicion suspicion/main.c suspicion/world.c ${suspicion} ${paxos_core})
sim_test(suspicion sim_suspicion --seeds $<IF:${sanitized},12,96>)
sim_test_uncached(suspicion_determinism sim_suspicion --seeds $<IF:${sanitized},2,12> --first 20001 --twice)
if(NOT CAIRN_SANITIZE)
  sim_test(suspicion_large sim_suspicion --count 2048 --seed 4) # a host loses power
endif()
sim_mutants(suspicion suspicion/mutants.txt 240 suspicion=$<TARGET_FILE:sim_suspicion_world>)

# All cores together: a job joins, takes snapshots, loses a host, recovers and leaves. It prints what that costs.
file(GLOB sources CONFIGURE_DEPENDS scale/*.c)
sim_program(scale ${sources} ${chandy_lamport} ${suspicion} ${paxos_core} $<TARGET_OBJECTS:cairn_protocols_recovery>)
sim_test(scale sim_scale --seeds 9)
sim_test_uncached(scale_determinism sim_scale --seeds 4 --twice)
if(NOT CAIRN_SANITIZE AND CMAKE_BUILD_TYPE MATCHES "^Rel")
  sim_test(scale_large sim_scale --count 65536 --seed 2) # the leader's host loses power
  set_tests_properties(sim.scale_large PROPERTIES ENVIRONMENT GLIBC_TUNABLES=glibc.malloc.hugetlb=1) # for speed
endif()
sim_mutants(scale scale/mutants.txt 9 scale=$<TARGET_FILE:sim_scale_world>)

# Snapshots during which a process dies.
sim_test(lost sim_snapshot --lose --seeds $<IF:${sanitized},1000,10000> --first 30001)
# Without locks, the check of sums must fail.
sim_test_uncached(commit_unlocked sim_commit --seeds 200 --unlocked)
set_tests_properties(sim.commit_unlocked PROPERTIES PASS_REGULAR_EXPRESSION "FAILED seed [0-9]+ .*: sum: ")

# Consensus: the bare core, and whole replicas over fake disks.
add_library(sim_paxos_frame OBJECT paxos/paxos_world.c paxos/paxos_weather.c paxos/paxos_watch.c paxos/paxos_main.c)
target_link_libraries(sim_paxos_frame PRIVATE cairn_flags)
set(paxos $<TARGET_OBJECTS:sim_paxos_frame> ${paxos_core})
cairn_objects(linear_support test_support /linear)
cairn_objects(linear extras_tables_history /linear)
set(base $<FILTER:$<TARGET_OBJECTS:cairn_foundation_base>,EXCLUDE,/invariant>) # seeds.c has its own
sim_program(paxos_core paxos/core_member.c paxos/core_clients.c paxos/sim_paxos_core.c ${paxos})
sim_program(paxos paxos/replica_member.c paxos/replica_clients.c paxos/replica_history.c paxos/replica_linear.c
            paxos/sim_paxos.c ${paxos} ${linear_support} ${linear} ${base} $<TARGET_OBJECTS:cairn_foundation_os>
            $<TARGET_OBJECTS:cairn_protocols_paxos_log>
            $<FILTER:$<TARGET_OBJECTS:cairn_protocols_coord>,EXCLUDE,/image>) # images are in memory here
target_link_libraries(sim_paxos_world PUBLIC PkgConfig::CAIRN_XXHASH)
sim_seeds(paxos_core 250 200 sim_paxos_core)
sim_seeds(paxos 250 200 sim_paxos)
sim_mutants(paxos paxos/mutants.txt 3000 core=$<TARGET_FILE:sim_paxos_core_world>
            replicas=$<TARGET_FILE:sim_paxos_world>,-lxxhash)

# Replicated tables: one simulator for all modes. Its tables are too small to reach the limits of
# limits.h, so sim_tables_small has the files that include it compiled with smaller ones.
file(GLOB sources CONFIGURE_DEPENDS tables/*.c)
add_library(sim_tables_parts OBJECT ${sources})
target_link_libraries(sim_tables_parts PRIVATE cairn_flags)
target_compile_options(sim_tables_parts PRIVATE -O2)
set(parts $<TARGET_OBJECTS:sim_tables_parts> ${linear} ${base})
get_target_property(cores cairn_extras_tables_replication SOURCES)
set(limited)
foreach(core ${cores})
  file(STRINGS ${PROJECT_SOURCE_DIR}/src/${core} includes REGEX "replication/common/limits.h")
  if(includes)
    list(APPEND limited ${core})
  endif()
endforeach()
list(JOIN limited "|" pattern)
list(TRANSFORM limited PREPEND ${PROJECT_SOURCE_DIR}/src/)
sim_program(tables ${parts} $<TARGET_OBJECTS:cairn_extras_tables_replication>)
sim_program(tables_small ${parts} ${limited} "$<FILTER:$<TARGET_OBJECTS:cairn_extras_tables_replication>,EXCLUDE,${pattern}>")
target_compile_definitions(sim_tables_small_world PRIVATE TB_SMALL)
foreach(mode primary_eager primary_lazy any_eager any_lazy)
  sim_seeds(tables_${mode} 300 50 sim_tables --mode ${mode})
  sim_test(tables_${mode}_small sim_tables_small --mode ${mode} --seeds $<IF:${sanitized},100,1000>)
  sim_mutants(tables_${mode} tables/mutants_${mode}.txt 3000 ${mode}=$<TARGET_FILE:sim_tables_small_world> -- -DTB_SMALL)
  if(NOT CAIRN_SANITIZE)
    set_tests_properties(sim.tables_${mode}_mutants PROPERTIES ENVIRONMENT TABLES_MODE=${mode})
  endif()
endforeach()
# A seed that failed once: a write was lost, requested again, and taken for older than it was.
sim_test(tables_primary_lazy_found sim_tables --mode primary_lazy --seed 5010832)

# Exploration.
sim_program(explore_single explore/explore.c explore/explore_learner.c explore/explore_single.c
            ${paxos_core})
sim_program(explore_multi explore/explore.c explore/explore_multi.c explore/explore_multi_main.c
            ${paxos_core})
set(one_term sim_explore_multi --reign --proposals 1,0,0)
if(CAIRN_SANITIZE)
  sim_test(explore_single sim_explore_single --fused --no-refusals)
  sim_test(explore_multi ${one_term} --fused --lose refused)
else()
  sim_test(explore_single sim_explore_single --no-refusals)
  sim_test(explore_single_refusals sim_explore_single --fused)
  sim_test(explore_multi ${one_term} --fused)
  sim_test(explore_multi_writing ${one_term} --lose refused)
  sim_test(explore_multi_leader_crash ${one_term} --fused --lose refused --crashes 1,0,0)
  sim_test(explore_multi_election sim_explore_multi --fused --lose refused --crashes 0,0,1)
  sim_test(explore_multi_disk_lost ${one_term} --fused --lose refused --losses 0,0,1)
  sim_test(explore_multi_admitted sim_explore_multi --reign --heartbeats 1,0,0 --fused --lose refused --losses 0,0,1)
  foreach(core single multi)
    set(list ${CMAKE_CURRENT_SOURCE_DIR}/explore/mutants_${core}.txt)
    sim_test(mutants_${core} --mutants ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR} ${list}
             sh ${CMAKE_CURRENT_SOURCE_DIR}/explore/mutants_explored.sh ${CMAKE_C_COMPILER} ${PROJECT_SOURCE_DIR}
             $<TARGET_FILE:sim_explore_${core}_world> ${CMAKE_CURRENT_BINARY_DIR}/mutants_${core} ${list})
  endforeach()
endif()

# These are wide: the mutants, which test the simulators and not Cairn, and the
# longest runs of seeds and states. Their shorter twins (_determinism, _small) check the same properties.
get_directory_property(wide_tests TESTS)
set(longest paxos paxos_core detector snapshot recovery match kept journal "(suspicion|scale)_large"
    "tables_[a-z]+_(eager|lazy)" explore_single_refusals "explore_multi_(writing|election|admitted)")
list(JOIN longest "|" longest)
list(FILTER wide_tests INCLUDE REGEX "mutants|^sim[.](${longest})$")
set_property(TEST ${wide_tests} APPEND PROPERTY LABELS wide)

# `./dev test` has the short simulations of the protocols on which a restart depends.
foreach(name snapshot paxos_core recovery supervisor journal commit deadlock)
  if(TARGET sim_${name})
    set_property(TEST sim.${name}_determinism APPEND PROPERTY LABELS basic)
    add_dependencies(basic_tests sim_${name})
  endif()
endforeach()
