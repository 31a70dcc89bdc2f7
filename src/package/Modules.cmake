# The functions with which src/CMakeLists.txt and the optional parts declare themselves.

# A shared library exports only what include/cairn declares (cairn/api.h). Link-time optimisation
# would keep package/PrefixSymbols.cmake from hiding the other names in the static one.
function(cairn_library_objects name)
  target_compile_options(${name} PRIVATE -fno-lto)
  if(CMAKE_C_FLAGS MATCHES -ffunction-sections) # conda sets it, but Libraries.cmake renames .text as a whole
    target_compile_options(${name} PRIVATE -fno-function-sections)
  endif()
  set_target_properties(${name} PROPERTIES C_VISIBILITY_PRESET hidden INTERPROCEDURAL_OPTIMIZATION OFF
                        EXCLUDE_FROM_ALL ON)
endfunction()

# cairn_module(DIRECTORY [LIBCAIRN] [MPI] [ABI name] [NAME target] [PART_OF target]
#              [EXCEPTIONS] [PURE regex] [WITHOUT dir...] [USES lib...])
#   LIBCAIRN  it is a part of libcairn and libcairnmpi
#   MPI       it includes mpi.h; the others make up cairn_serial
#   ABI       with MPI: that mpi.h is the one of this binary interface, not of Cairn's own MPI
#   NAME      of its target, if the directory is compiled twice
#   PART_OF   the module in whose place it stands in the order of modules
#   EXCEPTIONS  C++ exceptions may pass through it
#   PURE      its files that are protocol cores: no I/O, clock or thread (lint.core_symbols)
#   WITHOUT   subdirectories that are modules of their own
function(cairn_module directory)
  cmake_parse_arguments(PARSE_ARGV 1 arg "LIBCAIRN;MPI;EXCEPTIONS" "PURE;ABI;NAME;PART_OF" "WITHOUT;USES")
  if(arg_MPI AND NOT CAIRN_MPI)
    return()
  endif()
  string(REPLACE / _ name cairn_${directory})
  if(arg_NAME)
    set(name ${arg_NAME})
  endif()
  if(arg_PART_OF)
    set_property(TARGET ${arg_PART_OF} APPEND PROPERTY CAIRN_PARTS "$<TARGET_OBJECTS:${name}>")
  else()
    set_property(GLOBAL APPEND PROPERTY CAIRN_MODULES ${name})
  endif()
  file(GLOB_RECURSE files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} ${directory}/*.c)
  foreach(subdirectory ${arg_WITHOUT})
    list(FILTER files EXCLUDE REGEX "^${directory}/${subdirectory}/")
  endforeach()
  add_library(${name} OBJECT ${files})
  target_link_libraries(${name} PRIVATE cairn_flags ${arg_USES})
  cairn_library_objects(${name})
  target_compile_options(${name} PRIVATE $<$<BOOL:${arg_EXCEPTIONS}>:-fexceptions>)
  if(arg_ABI STREQUAL standard)
    # That mpi.h lacks the prototypes that would export MPI's functions, so exports.map chooses them.
    target_include_directories(${name} PRIVATE ${cairn_standard_include})
    target_compile_definitions(${name} PRIVATE CAIRN_STANDARD_ABI)
    target_compile_options(${name} PRIVATE -fno-semantic-interposition)
    set_target_properties(${name} PROPERTIES C_VISIBILITY_PRESET default)
  elseif(arg_ABI)
    target_compile_definitions(${name} PRIVATE HAVE_VISIBILITY) # or MPICH's mpi.h exports nothing
    if(MPI_C_INCLUDE_DIRS)
      target_include_directories(${name} SYSTEM PRIVATE ${cairn_${arg_ABI}_include})
    else() # the compiler is MPI's wrapper, whose -I would come before -isystem
      target_include_directories(${name} PRIVATE ${cairn_${arg_ABI}_include})
    endif()
    target_include_directories(${name} PRIVATE ${cairn_${arg_ABI}_first})
  elseif(arg_MPI)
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

# Generates a C file that holds the web page of DIRECTORY. It is compiled in a library of its own, so
# that other files need not wait for it.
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

# cairn_module_table(TYPE RESULT): writes the array cairn_TYPE_modules, of cairn_TYPE_module_NAME for
# each NAME in the list TYPE_modules. RESULT is the C file.
function(cairn_module_table type result)
  set(struct "const struct cairn_${type}_module")
  set(text "struct cairn_${type}_module;\n")
  set(rows)
  foreach(name ${${type}_modules})
    string(APPEND text "extern ${struct} cairn_${type}_module_${name};\n")
    string(APPEND rows "&cairn_${type}_module_${name}, ")
  endforeach()
  set(${result} ${CMAKE_CURRENT_BINARY_DIR}/${type}_modules.c PARENT_SCOPE)
  file(CONFIGURE OUTPUT ${type}_modules.c CONTENT "${text}${struct} *const cairn_${type}_modules[] = {${rows}0};\n")
endfunction()

# cairn_scheduler_table(TYPE TABLE FILE...): writes TABLE.c, an array of pointers to TYPE. Each
# FILE.c defines one, whose name is cairn_FILE and what follows cairn_scheduler in TYPE.
function(cairn_scheduler_table type table)
  string(REPLACE cairn_scheduler "" suffix ${type})
  set(text "struct ${type};\n")
  set(rows)
  foreach(name ${ARGN})
    string(APPEND text "extern const struct ${type} cairn_${name}${suffix};\n")
    string(APPEND rows "&cairn_${name}${suffix}, ")
  endforeach()
  file(CONFIGURE OUTPUT ${table}.c CONTENT "${text}const struct ${type} *const ${table}[] = {${rows}0};\n")
endfunction()

# cairn_extra(NAME IS_ON COMMANDS name... [NEEDS text]): builds the optional part extras/NAME, or
# lets its commands say that it was left out.
macro(cairn_extra name is_on)
  cmake_parse_arguments(extra "" NEEDS COMMANDS ${ARGN})
  string(TOUPPER -DCAIRN_${name}=ON option)
  if("${is_on}")
    include(extras/${name}/Part.cmake)
    cairn_module(extras/${name}/cli USES ${hdf5} ${jansson})
    list(APPEND command_modules ${name})
  else()
    message(STATUS "Cairn is built without its optional part ${name}, which needs ${option}${extra_NEEDS}")
    foreach(command ${extra_COMMANDS})
      string(APPEND left_out "\"${command}\", \"cmake ${option}${extra_NEEDS}\", ")
    endforeach()
  endif()
endmacro()
