# Jobs of one's own, built with an installed Cairn:
#   cmake -B build && cmake --build build && cairn run -n 3 -- build/ring
# -DCMAKE_PREFIX_PATH=PREFIX says where Cairn is, if it is in a folder of its own.
cmake_minimum_required(VERSION 3.22)
project(Examples LANGUAGES C CXX)
find_package(Cairn 0.1 REQUIRED)

add_executable(ring ring.c)
target_link_libraries(ring PRIVATE Cairn::cairn)

add_executable(primes primes.cpp)
target_compile_features(primes PRIVATE cxx_std_17)
target_link_libraries(primes PRIVATE Cairn::cairn)

# A plain MPI program, for `cairn run --transparent`.
find_package(MPI REQUIRED COMPONENTS C)
add_executable(nbody nbody.c)
target_link_libraries(nbody PRIVATE MPI::MPI_C m)
