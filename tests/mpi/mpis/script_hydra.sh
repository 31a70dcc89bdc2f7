#!/bin/bash
# Job scripts with the mpiexec and the programs of Debian's MPICH.
# shellcheck disable=SC2016 # the scripts are for inner shells
in_memory=yes
# shellcheck source=tests/mpi/mpis/hydra.bash
. "$(dirname "$0")/hydra.bash"
command -v mpiexec.mpich >/dev/null || skip "Debian's MPICH is not installed"

write more <<'SCRIPT'
#!/bin/bash
lines mpiexec.mpich
HYDRA_HOST_FILE=hosts try "binding" mpirun.mpich -bind-to hwthread -genvnone "$(command -v view)"
SCRIPT
same_as_plain "the options of Hydra" more
expect_text "$room/reference.out" '^\[2\] rank 2 of 3, .*/other, .* A=a b B= KEPT=kept: two$' "$what, without Cairn"

mpicc.mpich -x c - -o "$room/bin/unflushed" <<<'#include <mpi.h>
    #include <stdio.h>
    #include <unistd.h>
    int main(void) { MPI_Init(0, 0); puts("first"); return write(1, "second\n", 7) != 7 || MPI_Finalize(); }'
same_as_plain "MPI_Init ends the buffering of standard output" sh -c 'mpiexec.mpich -n 1 unflushed'

survives_mixed mpich

afresh "what cannot be honoured is refused, and a time limit ends a step"
run_transparent --no-native -- bash -c 'for option in -disable-auto-cleanup -no-such-option "-prepend-pattern %t"; do
        mpiexec.mpich $option -n 1 touch started; echo $?
    done
    MPIEXEC_TIMEOUT=1 mpiexec.mpich sleep 1000; echo $?'
[ "$(xargs <"$out")" = "2 2 2 255" ] || show=$out fail "$what: other statuses"
for word in -disable-auto-cleanup -no-such-option '-prepend-pattern %t' 'time limit of 1 s'; do
    expect_text "$err" "mpiexec.mpich: .*$word" "$what"
done
[ ! -e "$work/started" ] || fail "$what: a refused command has run"

afresh "a step's program has lost LD_PRELOAD, and its wrapper hides the status"
gcc -x c -static - -o "$room/bin/bare" <<<'#include <stdlib.h>
    #include <unistd.h>
    int main(int n, char **a) { unsetenv("LD_PRELOAD"); return execv(a[1], a + 1); }'
run_transparent --no-native -- bash -c 'mpiexec.mpich -n 2 sh -c "bare $0; true" 2>/dev/null; touch continued' \
    "$room/bin/steps_mpich"
expect_code 2 "$what"
expect_text "$err" "^cairn: .*has bypassed Cairn's MPI library" "$what"
[ ! -e "$work/continued" ] || fail "$what: the script has continued"
report
