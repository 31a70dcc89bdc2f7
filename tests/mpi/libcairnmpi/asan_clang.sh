#!/usr/bin/env bash
# timeout: 120
# wide
# covers: src/mpi/back src/package
# asan.sh with clang, which links its AddressSanitizer statically.
exec bash "$(dirname "$0")/asan.sh" clang-22
