#!/usr/bin/env bash
# The installed cairn/transfer.h.
. "$(dirname "$0")/common.sh"

compile cairnmpi mpicc -std=c11 -O1 -Wall -Wextra -Wpedantic -Wconversion -Werror "$here/growing.c" -o growing
[ "$code" -eq 0 ] || give_up "growing.c does not compile"
undisturbed ./growing
killed 'recovered in place' --spares 1 -- ./growing

echo "- a program that transfers something else"
for mode in more less; do
    run "$cairn" run --quiet -n 2 --dir $mode --restarts 0 --from dir/snapshots/000001 -- ./growing $mode
    expect_text "$err" 'state lists: .*cannot load' $mode
    [ "$code" -ne 0 ] || fail "$mode was accepted"
done

echo "- a pointer is not taken for its array, nor an array for a pointer"
for mistake in 'CAIRN_TRANSFER(s, pointer):a pointer' 'CAIRN_TRANSFER_ALLOCATED(s, 2, 2, array):not a pointer' \
    'CAIRN_PROTECT_SCALARS(0, pointer):_Generic|generic'; do
    printf '#include <cairn/transfer.h>\nint *pointer, array[2];\nvoid f(cairn_stream *s) { %s; }\n' \
        "${mistake%:*}" >mistake.c
    compile cairnmpi mpicc -fsyntax-only mistake.c
    expect_text "$err" "error: .*(${mistake#*:})" "${mistake%:*}"
done
report
