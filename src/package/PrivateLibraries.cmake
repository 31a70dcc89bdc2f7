# libcairnmpi loads the libraries that it needs for itself at run time, hidden from the program;
# src/mpi/back/libraries.c says why and how.
#
# cairn_link_privately(TARGET LOADER file OBJECTS ... DEPENDS ... LIBRARIES ...)
#   Makes TARGET of OBJECTS. Their references to the shared LIBRARIES become weak and get the prefix
#   cairn_private_, and the source file LOADER gets the paths. Static LIBRARIES are linked in, with
#   their symbols hidden.
function(cairn_link_privately target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" LOADER "OBJECTS;DEPENDS;LIBRARIES")
  set(paths "")
  set(renames "")
  list(REMOVE_DUPLICATES arg_LIBRARIES)
  foreach(library ${arg_LIBRARIES})
    set(headers "")
    if(library MATCHES "^/.*\\.so" AND NOT library MATCHES "/lib(m|dl|rt|pthread)\\.so")
      execute_process(COMMAND ${CMAKE_OBJDUMP} -p ${library} OUTPUT_VARIABLE headers ERROR_QUIET)
    endif()
    if(NOT headers MATCHES "SONAME +([^ \n]+)")
      target_link_libraries(${target} PRIVATE "$<BUILD_INTERFACE:${library}>")
      continue()
    endif()
    set(soname ${CMAKE_MATCH_1})
    get_filename_component(library ${library} REALPATH)
    get_filename_component(directory ${library} DIRECTORY)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${library})
    string(APPEND paths "{.path=\"${directory}/${soname}\"},")
    execute_process(COMMAND ${CMAKE_NM} -P -D --defined-only ${library} OUTPUT_VARIABLE symbols
                    COMMAND_ERROR_IS_FATAL ANY)
    string(REGEX MATCHALL "[^\n]+" symbols "${symbols}")
    list(FILTER symbols EXCLUDE REGEX "^(_init|_fini|_end|_edata|__bss_start)[@ ]")
    list(TRANSFORM symbols REPLACE "^([^@ ]+).*$" "\\1 cairn_private_\\1")
    list(APPEND renames ${symbols})
  endforeach()
  set_property(SOURCE ${arg_LOADER} APPEND PROPERTY COMPILE_DEFINITIONS "CAIRN_PRIVATE_LIBRARIES=${paths}")

  set(base ${CMAKE_CURRENT_BINARY_DIR}/${target}_private)
  list(REMOVE_DUPLICATES renames)
  list(JOIN renames "\n" renames)
  file(CONFIGURE OUTPUT ${base}.names CONTENT "${renames}\n")
  add_custom_command(OUTPUT ${base}.o VERBATIM COMMAND_EXPAND_LISTS
    COMMAND ${CMAKE_LINKER} -r -o ${base}.o ${arg_OBJECTS}
    COMMAND ${CMAKE_OBJCOPY} --redefine-syms=${base}.names --wildcard --weaken-symbol=cairn_private_* ${base}.o
    DEPENDS ${arg_DEPENDS} ${arg_OBJECTS} ${base}.names
    COMMENT "Combining the objects of ${target}")
  target_sources(${target} PRIVATE ${base}.o)
  target_link_options(${target} PRIVATE LINKER:--exclude-libs,ALL)
endfunction()
