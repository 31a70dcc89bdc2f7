# The Fortran module. Its source is always installed; a compiled copy, for pkg-config, if there is
# a Fortran compiler.
include(../package/CairnFortran.cmake)
if(CAIRN_INSTALL)
  install(DIRECTORY . DESTINATION ${CMAKE_INSTALL_DATADIR}/cairn/fortran COMPONENT development
          PATTERN CMakeLists.txt EXCLUDE)
endif()

if(NOT PROJECT_IS_TOP_LEVEL) # the parent project chooses the languages
  if(CMAKE_Fortran_COMPILER_LOADED)
    cairn_add_fortran(${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include GLOBAL)
  endif()
  return()
endif()

set(CAIRN_WITH_FORTRAN AUTO CACHE STRING "the compiled Fortran module: AUTO, ON or OFF")
set_property(CACHE CAIRN_WITH_FORTRAN PROPERTY STRINGS AUTO ON OFF)
if(NOT CAIRN_WITH_FORTRAN)
  return()
endif()
if(NOT CMAKE_CROSSCOMPILING) # otherwise the search would find the compiler for this machine
  include(CheckLanguage)
  check_language(Fortran)
endif()
if(CMAKE_Fortran_COMPILER)
  enable_language(Fortran)
  include(CheckSourceCompiles)
  check_source_compiles(Fortran [[
    subroutine probe(name, x) bind(c)
      character(*) :: name
      real :: x(..)
      select rank (x)
      end select
    end subroutine
    end]] CAIRN_HAVE_FORTRAN_2018 SRC_EXT F90)
endif()
if(NOT CAIRN_HAVE_FORTRAN_2018
   OR (CMAKE_Fortran_COMPILER_ID STREQUAL "GNU" AND CMAKE_Fortran_COMPILER_VERSION VERSION_LESS 12))
  set(level FATAL_ERROR)
  if(CAIRN_WITH_FORTRAN STREQUAL "AUTO")
    set(level STATUS)
  endif()
  message(${level} "The Fortran module is not compiled: it needs Fortran 2018, such as gfortran 12 (set FC)")
  return()
endif()

cairn_add_fortran(${CMAKE_CURRENT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)
set_target_properties(cairn_fortran PROPERTIES EXCLUDE_FROM_ALL OFF)
target_compile_options(cairn_fortran PRIVATE
  "$<$<COMPILE_LANGUAGE:C>:$<TARGET_PROPERTY:cairn_flags,INTERFACE_COMPILE_OPTIONS>>"
  "$<$<COMPILE_LANG_AND_ID:Fortran,GNU>:-std=f2018;-Wall;-Wextra;-O1;-g0>" $<$<COMPILE_LANGUAGE:C>:-g0>)
if(CAIRN_INSTALL)
  get_target_property(modules cairn_fortran Fortran_MODULE_DIRECTORY)
  install(TARGETS cairn_fortran DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
  install(DIRECTORY ${modules}/ DESTINATION ${CMAKE_INSTALL_LIBDIR}/cairn/fortran COMPONENT development)
endif()
