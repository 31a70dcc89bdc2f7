#!/usr/bin/env bash
# covers: src/mpi/front/coll
# Collective calls give the bits that the algorithms of release 0.3.0 gave, on odd numbers of ranks.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 OMPI_MCA_mpi_yield_when_idle=1

for back in "${backs[@]}"; do
    for ranks in 7 21; do
        what="$back: $ranks ranks"
        run_on_back "$ranks" -- "$tools/plain_sums"
        expect_code 0 "$what"
        grep "^$ranks ranks" "$top/tests/released/sums.want" | cmp -s - "$out" || show=$out fail "$what: other bits"
    done
done
report
