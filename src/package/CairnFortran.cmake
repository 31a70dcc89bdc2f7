# cairn_add_fortran(SOURCES INCLUDES [GLOBAL]) defines Cairn::fortran: the module and libcairnmpi.
#
# A compiled module serves only one compiler, so each project builds it from the directory
# SOURCES, with its own compiler and only if it links the target. C and Fortran must be enabled.
function(cairn_add_fortran sources includes)
  if(NOT TARGET cairn_fortran)
    set(generated ${CMAKE_CURRENT_BINARY_DIR}/cairn-fortran)
    file(GLOB c_files CONFIGURE_DEPENDS ${sources}/*.c)
    add_library(cairn_fortran STATIC EXCLUDE_FROM_ALL ${sources}/cairn.F90 ${c_files})
    set_target_properties(cairn_fortran PROPERTIES Fortran_MODULE_DIRECTORY ${generated}/modules Fortran_FORMAT FREE
                          POSITION_INDEPENDENT_CODE ON INTERPROCEDURAL_OPTIMIZATION OFF C_STANDARD 11)
    file(MAKE_DIRECTORY ${generated}/modules)
    target_include_directories(cairn_fortran PRIVATE ${includes} INTERFACE ${generated}/modules)

    # The C compiler must see the Fortran compiler's descriptors, but not its other headers.
    get_filename_component(compiler ${CMAKE_Fortran_COMPILER} REALPATH)
    get_filename_component(bin ${compiler} DIRECTORY)
    find_file(CAIRN_FORTRAN_BINDING_HEADER ISO_Fortran_binding.h NO_DEFAULT_PATH
              PATHS ${bin}/../include/flang ${CMAKE_Fortran_IMPLICIT_LINK_DIRECTORIES}
                    ${CMAKE_Fortran_IMPLICIT_INCLUDE_DIRECTORIES} ${bin}/.. ${bin}/../opt/compiler
              PATH_SUFFIXES include DOC "ISO_Fortran_binding.h of the Fortran compiler")
    mark_as_advanced(CAIRN_FORTRAN_BINDING_HEADER)
    set(header "#error set CAIRN_FORTRAN_BINDING_HEADER to the ISO_Fortran_binding.h of the Fortran compiler\n")
    if(CAIRN_FORTRAN_BINDING_HEADER)
      set(header "#include \"${CAIRN_FORTRAN_BINDING_HEADER}\"\n")
    endif()
    file(CONFIGURE OUTPUT ${generated}/include/ISO_Fortran_binding.h CONTENT "${header}" @ONLY)
    target_include_directories(cairn_fortran SYSTEM PRIVATE ${generated}/include)
    if(CMAKE_Fortran_COMPILER_ID STREQUAL "LLVMFlang" AND CMAKE_Fortran_COMPILER_VERSION MATCHES "^19[.]")
      target_compile_options(cairn_fortran PRIVATE "$<$<COMPILE_LANGUAGE:Fortran>:SHELL:-mmlir -allow-assumed-rank>")
    endif()
  endif()
  add_library(Cairn::fortran INTERFACE IMPORTED ${ARGN})
  target_link_libraries(Cairn::fortran INTERFACE cairn_fortran Cairn::cairnmpi
                        $<TARGET_NAME_IF_EXISTS:MPI::MPI_Fortran>)
  target_link_options(Cairn::fortran INTERFACE LINKER:--wrap=free,--wrap=realloc) # for watch.c
  # libcairnmpi must precede MPI's library, also where the project names that first.
  target_link_options(Cairn::fortran INTERFACE
                      LINKER:--push-state,--no-as-needed,$<TARGET_LINKER_FILE:Cairn::cairnmpi>,--pop-state)
endfunction()
