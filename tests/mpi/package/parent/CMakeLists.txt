# A project in C++ that has Cairn as a part of its own build. CAIRN_TREE: Cairn's source.
cmake_minimum_required(VERSION 4.4)
project(Parent LANGUAGES CXX)

set(watched CMAKE_BUILD_TYPE BUILD_TESTING CMAKE_RUNTIME_OUTPUT_DIRECTORY CMAKE_LIBRARY_OUTPUT_DIRECTORY CMAKE_C_STANDARD
    CMAKE_POSITION_INDEPENDENT_CODE CMAKE_INSTALL_RPATH CPACK_PACKAGE_NAME)
foreach(name ${watched})
  set(before_${name} "${${name}}")
endforeach()
add_subdirectory(${CAIRN_TREE} cairn)
foreach(name ${watched})
  if(NOT "${${name}}" STREQUAL "${before_${name}}")
    message(SEND_ERROR "Cairn changed ${name} from '${before_${name}}' to '${${name}}'")
  endif()
endforeach()

add_executable(primes ${CAIRN_TREE}/jobs/examples/primes.cpp)
target_compile_features(primes PRIVATE cxx_std_17)
target_link_libraries(primes PRIVATE Cairn::cairn)
