# Each directory is a kind of test, and its CMakeLists.txt says how to add one.
find_library(CUNIT cunit REQUIRED)
# There are more than a hundred programs to link. The default linker takes four times as long for one.
include(CheckLinkerFlag)
foreach(linker lld gold)
  check_linker_flag(C -fuse-ld=${linker} CAIRN_HAVE_LINKER_${linker})
  if(CAIRN_HAVE_LINKER_${linker})
    add_link_options(-fuse-ld=${linker} $<$<STREQUAL:${linker},lld>:-Wl,--threads=1>) # as many run as there are cores
    break()
  endif()
endforeach()
# The object files of a target whose paths fit, for programs that would compile the same sources again.
function(cairn_objects result target pattern)
  set(${result} "$<FILTER:$<TARGET_OBJECTS:cairn_${target}>,INCLUDE,${pattern}>" PARENT_SCOPE)
endfunction()
# support/*.c, for whoever needs it.
add_library(cairn_test_support STATIC support/linear.c support/linear_text.c support/reference_rows.c)
target_include_directories(cairn_test_support PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(cairn_test_support PRIVATE cairn_flags PUBLIC cairn_serial)
# cairn_script_test(NAME SCRIPT LABELS [ARGUMENTS word...] [PROPERTIES name value...])
# A script gets CAIRN_BUILD and CAIRN_SOURCE in its environment, and ends with 77 if this machine
# cannot run it. docs/internals/testing.md explains the marks in its head.
function(cairn_script_test name script labels)
  cmake_parse_arguments(PARSE_ARGV 3 arg "" "" "ARGUMENTS;PROPERTIES")
  file(STRINGS ${script} marks REGEX "^# (timeout: [0-9]+|alone)$")
  set(timeout 120)
  if(marks MATCHES "timeout: ([0-9]+)")
    set(timeout ${CMAKE_MATCH_1})
  endif()
  math(EXPR timeout "4 * ${timeout}") # as `slowness` in mpi/common.sh

  # The longest script begins first, and every script before the units, which fill the gaps.
  file(STRINGS ${PROJECT_SOURCE_DIR}/tests/times recorded REGEX "^${name} ")
  set(cost 1060)
  if(recorded MATCHES " ([0-9]+)$")
    math(EXPR cost "1000 + ${CMAKE_MATCH_1}")
  endif()

  add_test(NAME ${name} COMMAND bash ${script} ${arg_ARGUMENTS})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} LABELS "${labels}" COST ${cost} SKIP_RETURN_CODE 77
    ENVIRONMENT "CAIRN_BUILD=${PROJECT_BINARY_DIR};CAIRN_SOURCE=${PROJECT_SOURCE_DIR}" ${arg_PROPERTIES})
  if(marks MATCHES alone) # It begins when the others have ended.
    set_tests_properties(${name} PROPERTIES RUN_SERIAL ON COST 1)
    set_property(TEST ${name} APPEND PROPERTY LABELS alone)
  endif()
endfunction()

# cairn_script_tests(SCRIPT LABELS [PROPERTY VALUE...]): the test PREFIX.NAME of the script NAME.sh,
# where PREFIX is the name of this directory, and those that its marks "main" and "long:" add.
function(cairn_script_tests script labels)
  get_filename_component(prefix ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  get_filename_component(name ${script} NAME_WE)
  file(STRINGS ${script} marks REGEX "^# (wide|long|main|(long|main): .*)$")
  set(own_labels ${labels})
  foreach(mark ${marks})
    if(mark MATCHES "^# (wide|long)$")
      list(APPEND own_labels ${CMAKE_MATCH_1})
    elseif(mark MATCHES "^# long: (.*)")
      set(word ${CMAKE_MATCH_1})
      cairn_script_test(${prefix}.${name}.${word} ${script} "${labels};long" ARGUMENTS ${word} PROPERTIES ${ARGN})
    else()
      string(REGEX REPLACE "^# main:?" "" words "${mark}")
      separate_arguments(words UNIX_COMMAND "${words}")
      cairn_script_test(main.${name} ${script} "${labels};main" ARGUMENTS ${words} PROPERTIES ${ARGN})
    endif()
  endforeach()
  cairn_script_test(${prefix}.${name} ${script} "${own_labels}" PROPERTIES ${ARGN})
endfunction()

# cairn_without_commit(TARGET): the program names no commit, so that a new one does not link it again.
file(CONFIGURE OUTPUT no_commit.c CONTENT "const char cairn_source_commit[] = \"unknown\";\n")
add_library(cairn_no_commit OBJECT ${CMAKE_CURRENT_BINARY_DIR}/no_commit.c)
function(cairn_without_commit target)
  set_target_properties(${target} PROPERTIES CAIRN_IS_TEST ON)
  target_link_libraries(${target} PRIVATE cairn_no_commit)
endfunction()

# `./dev test` builds this target, and runs the tests that have the label "basic".
add_custom_target(basic_tests)

foreach(directory unit lint sim fuzz basic mpi released cluster sites bench)
  add_subdirectory(${directory})
endforeach()
if(CAIRN_SANITIZE) # what takes longer to optimise than it runs
  foreach(target command_cli extras_tables_cli extras_viewers_cli extras_serve_cli extras_scan_cli
          command_supervisor command_client extras_tables_client extras_serve foundation_usage
          protocols_trace extras_viewers_export foundation_sealed extras_scan_plan)
    if(TARGET cairn_${target})
      target_compile_options(cairn_${target} PRIVATE -O0)
    endif()
  endforeach()
endif()
