#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/mpi/front
# Each function of MPI gets each of its pointers as null, and is called after MPI_Finalize. The
# error's class and its handler are those of Open MPI or MPICH alone.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../transparent/common.sh
. "$(dirname "$0")/../transparent/common.sh"
# shellcheck source-path=SCRIPTDIR source=common.sh
. "$(dirname "$0")/common.sh"

needs_front openmpi
needs_front mpich
command -v mpicc.mpich >/dev/null || skip "Debian's MPICH is not installed"
here=$top/tests/mpi/mpis
ulimit -c 0

# Cairn refuses these too, but with the class or the handler that similar calls have.
irregular='Attr_get|Keyval_.*|Buffer_attach|(Comm|File)_get_errhandler|Comm_(remote_size|create_from_group)'
irregular+='|Testsome|I?[Mm]recv|Dims_create|Get_.*version|Info_set'
irregular+='|File_(open|delete|get_(group|info|type_extent)|read.*|write.*)'
# Cairn accepts these, since it never follows the pointer.
unused='(Cart_map|Graph_get|Startall|.*ack_external.*) .* 0:|xscan.* recvbuf|Grequest_start .*_fn|large_counts'

# The MPI alone needs no launcher and no network.
alone() {
    "${as_user[@]}" OMPI_MCA_ess_singleton_isolated=1 OMPI_MCA_pml=ob1 OMPI_MCA_btl=self UCX_TLS=self \
        "$room/misuse" "$1" 2>/dev/null
}

with_cairn() {
    fresh
    "${as_user[@]}" timeout "$patience" "$cairn" "mpiexec.$mpi" -n 1 "$room/misuse" "$1" 2>"$room/err"
}

# Keeps the calls that the MPI refuses only because of the pointer, and those that it accepts since
# they have no elements. MPICH misses other mistakes in two of the latter.
choose_cases() {
    awk '$2 == "-" { is_valid[$1 $3] = $4 == 0; next }
        is_valid[$1 $3] && ($4 != 0 || ($3 == "0:" && $2 != "datarep" && $1 !~ /subarray|Scatterv/))' |
        grep -Ev "$unused"
}

mask() {
    sed -E "s/: 0 .*/: accepted/; /^MPI_($irregular)(_c)? /s/: [1-9].*/: refused/"
}

for mpi in mpich openmpi; do
    echo '#include <mpi.h>' | "mpicc.$mpi" -E -P -x c - >"$room/$mpi.h" 2>/dev/null
    python3 "$here/misuse.py" "$room/mpich.h" "$room/$mpi.h" >"$room/cases.h"
    "mpicc.$mpi" -w -fpermissive "-DCASES=\"$room/cases.h\"" "$here/misuse.c" -o "$room/misuse" ||
        give_up "$mpi: no program"

    alone survey | choose_cases >"$room/nulls"
    has_lines "$room/nulls" ': [1-9]' 300 || give_up "$mpi alone refuses too few null pointers"
    diff <(mask <"$room/nulls") <(with_cairn repeat <"$room/nulls" | mask) || fail "$mpi: null pointers"

    # The local half, whose functions are weak symbols, keeps working after MPI_Finalize.
    nm -D "$build/libexec/cairn/libcairn-front-$mpi.so" | awk '$2 == "W" { print $3 ":" }' >"$room/local"
    alone late | grep -E ': 1$|ized: 100$' | grep -vFf "$room/local" >"$room/late"
    has_lines "$room/late" . 250 || give_up "$mpi alone refuses too few calls after MPI_Finalize"
    with_cairn late </dev/null >"$room/got"
    ! grep -vxFf "$room/got" "$room/late" || fail "$mpi: these calls end otherwise after MPI_Finalize"
    echo "- $mpi: $(wc -l <"$room/nulls") null pointers, and $(wc -l <"$room/late") calls after MPI_Finalize"
done
report
