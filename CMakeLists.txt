cmake_minimum_required(VERSION 4.4)

# The version has one home: include/cairn/version.h.
file(READ include/cairn/version.h version_header)
foreach(part MAJOR MINOR PATCH)
  string(REGEX MATCH "CAIRN_VERSION_${part} ([0-9]+)" _ "${version_header}")
  set(version_${part} ${CMAKE_MATCH_1})
endforeach()
project(Cairn VERSION ${version_MAJOR}.${version_MINOR}.${version_PATCH} LANGUAGES C
        DESCRIPTION "checkpoint/restart for MPI")

include(GNUInstallDirs)
include(CheckSymbolExists)

# As a part of another build (add_subdirectory, FetchContent) there are the library and the command, and nothing else unless asked for.
option(CAIRN_MPI "build the runtime, the jobs and their tests (needs MPI)" ON)
option(CAIRN_JOBS "build the jobs: heat, scan and others" ${PROJECT_IS_TOP_LEVEL})
option(CAIRN_INSTALL "cmake --install installs Cairn" ${PROJECT_IS_TOP_LEVEL})
include(CMakeDependentOption)
set(cairn_has_port "CMAKE_SYSTEM_PROCESSOR MATCHES \"^(x86_64|aarch64)$\"")
cmake_dependent_option(CAIRN_TRANSPARENT "cairn run --transparent (Linux on x86-64 or aarch64)" ON
  "CMAKE_SYSTEM_NAME STREQUAL Linux;${cairn_has_port};CMAKE_SIZEOF_VOID_P EQUAL 8" OFF)
option(CAIRN_SCAN "optional part: cairn scan and cairn data" ON)
option(CAIRN_TABLES "optional part: replicated tables, transactions, cairn kv and cairn lab" ON)
option(CAIRN_VIEWERS "optional part: cairn trace and cairn scale" ON)
option(CAIRN_SERVE "optional part: cairn serve; it needs the other three and libmicrohttpd" ON)
option(CAIRN_WERROR "warnings are errors" OFF)
set(CAIRN_SANITIZE "" CACHE STRING "for -fsanitize=, such as address,undefined")

set(CAIRN_OLDEST_GCC 16 CACHE STRING "lower it for a toolchain whose older GCC knows C23")
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_LESS CAIRN_OLDEST_GCC)
  message(FATAL_ERROR "Cairn needs GCC ${CAIRN_OLDEST_GCC}, but ${CMAKE_C_COMPILER} is ${CMAKE_C_COMPILER_VERSION}")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
if(PROJECT_IS_TOP_LEVEL)
  include(CTest) # the option BUILD_TESTING
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE RelWithDebInfo)
  endif()
endif()

include(src/package/Dependencies.cmake)

# Only some builds of GCC pass these by default. A report tells a rebuilt file by its build id.
add_link_options(LINKER:--as-needed,--build-id)

# What every file of ours is compiled with.
add_library(cairn_flags INTERFACE)
target_compile_options(cairn_flags INTERFACE
  -Wall -Wextra -Wshadow -Wconversion -Wstrict-prototypes -Wmissing-prototypes -Wvla -Wundef
  $<$<BOOL:${CAIRN_WERROR}>:-Werror> -fno-math-errno -ffp-contract=off
  $<$<COMPILE_LANG_AND_ID:C,Clang>:-Wno-enum-float-conversion>) # enumerators also serve as constants
# Since GCC 15, {0} would clear only the first member of a union.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_C_COMPILER_VERSION VERSION_GREATER_EQUAL 15)
  target_compile_options(cairn_flags INTERFACE $<$<COMPILE_LANGUAGE:C>:-fzero-init-padding-bits=unions>)
endif()
target_compile_definitions(cairn_flags INTERFACE _POSIX_C_SOURCE=200809L _DEFAULT_SOURCE _GNU_SOURCE
  $<$<BOOL:${CAIRN_HAVE_XXH_DISPATCH}>:CAIRN_HAVE_XXH_DISPATCH>)
target_include_directories(cairn_flags INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/src>)
if(CAIRN_SANITIZE)
  target_compile_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE}
    -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(cairn_flags INTERFACE -fsanitize=${CAIRN_SANITIZE})
endif()

add_subdirectory(src)
if(CAIRN_MPI AND CAIRN_JOBS)
  add_subdirectory(jobs)
endif()
if(CAIRN_INSTALL)
  add_subdirectory(src/package)
endif()
if(PROJECT_IS_TOP_LEVEL AND BUILD_TESTING)
  find_library(CUNIT cunit)
  if(NOT (CAIRN_SCAN AND CAIRN_TABLES AND CAIRN_VIEWERS))
    message(STATUS "The tests are not built: they need CAIRN_SCAN, CAIRN_TABLES and CAIRN_VIEWERS")
  elseif(CUNIT AND cairn_mpi_family STREQUAL mpich)
    message(STATUS "The tests are built only as single targets: many of them need Open MPI")
    add_compile_options($<$<C_COMPILER_ID:GNU>:-Wno-stringop-overflow>) # for MPI_STATUSES_IGNORE
    add_subdirectory(tests EXCLUDE_FROM_ALL)
  elseif(CUNIT)
    add_subdirectory(tests)
  else()
    message(WARNING "the tests are not built: they need CUnit (-DBUILD_TESTING=OFF: without tests)")
  endif()
endif()
