# Checks of the tree's structure. Each script says what it checks.
if(CAIRN_SANITIZE) # sanitizers add calls of their own
  return()
endif()
set(CAIRN_NM ${CMAKE_NM})

function(cairn_lint name)
  add_test(NAME lint.${name} COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/${name}.sh ${ARGN} COMMAND_EXPAND_LISTS)
  set_tests_properties(lint.${name} PROPERTIES TIMEOUT 3600 LABELS lint)
endfunction()

foreach(name cores report dev release suites cached)
  add_test(NAME lint.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.sh)
  set_tests_properties(lint.${name} PROPERTIES LABELS lint)
endforeach()

get_property(pure GLOBAL PROPERTY CAIRN_PURE_OBJECTS)
cairn_lint(core_symbols ${CAIRN_NM} ${pure})
cairn_lint(client_silent ${CAIRN_NM} $<TARGET_OBJECTS:cairn_command_client>
           $<TARGET_OBJECTS:cairn_extras_tables_client>)
cairn_lint(ground ${PROJECT_SOURCE_DIR})
cairn_lint(relaxed ${PROJECT_SOURCE_DIR})
cairn_lint(helpers ${PROJECT_SOURCE_DIR})
cairn_lint(mutants ${PROJECT_SOURCE_DIR})

set(modules ${CAIRN_NM} ${PROJECT_BINARY_DIR}/modules.txt ${PROJECT_SOURCE_DIR}/src)
cairn_lint(layers ${modules})
cairn_lint(wings ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/modules.txt)

if(CAIRN_MPI)
  cairn_lint(plan ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  cairn_lint(layers_upwards ${CMAKE_C_COMPILER} ${modules})
  cairn_lint(files ${CAIRN_NM} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
  cairn_lint(loops ${CAIRN_NM} ${PROJECT_BINARY_DIR}
             foundation protocols/coord rank command extras/scan extras/tables/client extras/tables/rank
             extras/tables/cli extras/viewers/cli extras/serve transparent/undo_files scan)
  set(includes ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/src ${MPI_C_INCLUDE_DIRS})
  list(TRANSFORM includes PREPEND -I)
  cairn_lint(owners ${PROJECT_SOURCE_DIR}/src ${CMAKE_C_COMPILER} ${includes})
  cairn_lint(recipes ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR})
endif()
