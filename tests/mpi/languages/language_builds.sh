#!/usr/bin/env bash
# timeout: 180
# wide
# covers: src/fortran src/package include
# The other ways to build for Fortran and C++ from an installation, and what must not compile.
. "$(dirname "$0")/common.sh"

echo "- a program that includes cairn/cairn.f90 finds its own module, wherever it puts it"
mkdir modules
compile cairnmpi mpif90 -J modules "$here/included.f90" -o included
[ "$code" -eq 0 ] || give_up "included.f90 does not compile"
undisturbed ./included
killed 'restarted from snapshot' --interval 0.05 -- ./included

echo "- a CMake project in Fortran alone builds the module from its source"
find "$prefix" \( -name cairn.mod -o -name libcairn_fortran.a \) -delete
mkdir project
cat >project/CMakeLists.txt <<'TEXT'
cmake_minimum_required(VERSION 3.22)
project(Mine LANGUAGES Fortran)
find_package(Cairn REQUIRED)
add_executable(kinds ${HERE}/kinds.f90)
target_link_libraries(kinds PRIVATE MPI::MPI_Fortran Cairn::fortran) # an order that would hide libcairnmpi
add_executable(included ${HERE}/included.f90)
set_target_properties(included PROPERTIES Fortran_MODULE_DIRECTORY modules)
target_link_libraries(included PRIVATE Cairn::cairnmpi MPI::MPI_Fortran)
TEXT
run cmake -S project -B project/build -DCMAKE_PREFIX_PATH="$prefix" -DHERE="$here" -DCMAKE_Fortran_FLAGS=-fcheck=bounds
expect_code 0 "find_package(Cairn)"
run cmake --build project/build
[ "$code" -eq 0 ] || give_up "the project does not compile"
undisturbed project/build/kinds
killed 'restarted from snapshot' -- project/build/kinds

echo "- C++20 with clang; what cannot be restored does not compile"
cat >refused.cpp <<'TEXT'
#include <cairn/cairn.hpp>
struct owner { std::vector<int> cells; };
void f(cairn::state &state, int *&pointer, owner &object, std::vector<int *> &pointers, const int &constant)
{
    state.protect("a", pointer);
    state.protect("b", object);
    state.protect("c", pointers);
    state.protect("d", constant);
    state.protect("e", std::vector<int>(3));
}
TEXT
compile cairnmpi mpicxx -std=c++11 -fsyntax-only refused.cpp
[ "$(grep -c 'error: static assertion failed: a pointer needs a shape' "$err")" -eq 3 ] || fail "pointers and owners"
expect_text "$err" 'a restore must be able to change' "a constant"
expect_text "$err" 'refused.cpp:9:.* error' "a temporary"
cat >views.cpp <<'TEXT'
#include <cairn/cairn.hpp>
void f(cairn::state &state, std::span<double> &span, std::string_view &view)
{
    state.protect("a", span);
    state.protect("b", view);
}
TEXT
compile cairnmpi mpicxx -std=c++20 -DOMPI_SKIP_MPICXX -fsyntax-only views.cpp
[ "$(grep -c 'error: static assertion failed: a pointer needs a shape' "$err")" -eq 2 ] || fail "views"
if command -v clang++-22 >/dev/null; then
    OMPI_CXX=clang++-22 compile cairnmpi mpicxx -std=c++20 -DOMPI_SKIP_MPICXX -Wall -Wextra -Wconversion -Werror \
        -Wno-unused-command-line-argument -fsyntax-only "$here/kinds.cpp"
    expect_code 0 "clang++"
else
    left_out "there is no clang++"
fi
report
