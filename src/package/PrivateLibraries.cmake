# libcairnmpi loads the libraries that it needs for itself at run time, hidden from the program;
# src/mpi/back/libraries.c says why and how.
#
# cairn_private_libraries(TARGET LOADER file RENAMES variable LIBRARIES ...)
#   The source file LOADER gets the paths of the shared LIBRARIES. RENAMES is set to a file for
#   `objcopy --redefine-syms`, which gives their symbols the prefix cairn_private_. Static LIBRARIES
#   are linked into TARGET, with their symbols hidden.
function(cairn_private_libraries target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "LOADER;RENAMES" LIBRARIES)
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

  set(file ${CMAKE_CURRENT_BINARY_DIR}/${target}_private.names)
  list(REMOVE_DUPLICATES renames)
  list(JOIN renames "\n" renames)
  file(CONFIGURE OUTPUT ${file} CONTENT "${renames}\n")
  set(${arg_RENAMES} ${file} PARENT_SCOPE)
  target_link_options(${target} PRIVATE LINKER:--exclude-libs,ALL)
endfunction()
