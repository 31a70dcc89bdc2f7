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
# The limit of a script, from a line "# timeout: SECONDS" of a good machine (default 120): four times that, as tests/mpi/common.sh says.
function(cairn_timeout file result)
  set(timeout 120)
  file(STRINGS ${file} header LIMIT_COUNT 1 REGEX "^# timeout: [0-9]+")
  if(header MATCHES "([0-9]+)")
    set(timeout ${CMAKE_MATCH_1})
  endif()
  math(EXPR timeout "4 * ${timeout}")
  set(${result} ${timeout} PARENT_SCOPE)
endfunction()
# The labels of a script that makes real runs. One with a line "# wide" runs in `./dev test wide` only.
function(cairn_labels file result)
  file(STRINGS ${file} wide LIMIT_COUNT 1 REGEX "^# wide$")
  if(wide)
    set(${result} "mpi;wide" PARENT_SCOPE)
  else()
    set(${result} mpi PARENT_SCOPE)
  endif()
endfunction()
foreach(directory unit lint sim fuzz mpi released cluster sites bench)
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
