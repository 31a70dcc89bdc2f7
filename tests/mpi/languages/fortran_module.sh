#!/usr/bin/env bash
# timeout: 120
# The installed Fortran module, with the flags of pkg-config.
. "$(dirname "$0")/common.sh"
pkg-config --exists cairn-fortran || skip "Cairn was built without a Fortran compiler"

echo "- every kind of state, optimized, through a relaunch and a recovery in place"
compile cairn-fortran mpif90 -O3 -flto -std=f2018 "$here/kinds.f90" -o kinds
[ "$code" -eq 0 ] || give_up "kinds.f90 does not compile"
undisturbed ./kinds
killed 'restarted from snapshot' -- ./kinds
undisturbed ./kinds loop
killed 'recovered in place' --spares 1 -- ./kinds loop

echo "- a stop, and a later version of the program on more ranks"
compile cairn-fortran mpif90 -fcheck=bounds "$here/versions.f90" -o versions
[ "$code" -eq 0 ] || give_up "versions.f90 does not compile"
CAIRN_END_TIME=$((EPOCHSECONDS + 1000000)) run "$cairn" run --quiet -n 2 --dir stopped -- ./versions first
expect_code 85 "a stop"
expect_text "$err" '^stopped$' "a stop" # an undisturbed run does not print that
run "$cairn" run --quiet -n 2 --dir wider --restarts 0 --from stopped/snapshots/000001 -- ./versions wider
expect_text "$err" "cairn_restore: .*state field: .*\[6, 4, 2\].*\[6, 5, 2\].*Fortran's order" "another shape"
[ "$code" -ne 0 ] || fail "another shape was accepted"
run "$cairn" run --quiet -n 3 --dir second --from stopped/snapshots/000001 -- ./versions second
expect_code 0 "the second version"
[ "$(cat "$out")" = "tokens 21" ] || show=$out fail "the second version"

echo "- a do statement resets the restored step"
cat >resets.f90 <<'END'
use mpi; use cairn
integer, target :: step
call MPI_Init(i)
call cairn_protect_replicated("step", step)
call cairn_restore()
do step = 1, 100
    if (step == 50) call cairn_request_stop()
    call cairn_safepoint(step)
end do
call MPI_Finalize(i)
end
END
compile cairn-fortran mpif90 resets.f90 -o resets
for status in 85 3; do
    run "$cairn" run --quiet -n 1 --dir reset -- ./resets
    expect_code "$status" "a do statement"
done
expect_text "$err" 'is at step 1, but the restored state is that of step 50' "a do statement"

echo "- mistakes"
run mpirun -n 1 "${raw[@]}" ./versions mistakes
expect_code 1 "an error without stat"
[ "$(cat "$out")" = "the last mistake" ] || show=$out fail "mistakes"
expect_text "$err" '^cairn: rank 0: cairn_protect: last is not contiguous$' "an error without stat"
[ "$(grep -c 'state grid seems to have an allocatable or pointer component' "$err")" -eq 1 ] || fail "no single warning"
for argument in a 'a + 1' '(a)' 'a([1, 3])' 1.0; do
    echo "use cairn; real :: a(3); call cairn_protect('a', $argument); end" >temporary.f90
    compile cairn-fortran mpif90 -fsyntax-only temporary.f90
    if [ "$argument" = a ]; then
        expect_code 0 "a variable"
    else
        expect_text "$err" 'INTENT' "the temporary $argument"
    fi
done

echo "- the statuses of C"
sed -nE 's/^ +X\((\w+),.*/CAIRN_\1/p' "$top/include/cairn/status.h" |
    awk 'BEGIN { print "use cairn" } { print "print *, 1 / merge(1, 0, " $0 " == " NR - 1 ")" } END { print "end" }' \
        >statuses.f90
compile cairn-fortran mpif90 -fsyntax-only statuses.f90
expect_code 0 "the module's statuses"
report
