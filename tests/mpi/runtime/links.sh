#!/usr/bin/env bash
# Links (programs/links.c): their number, receives and memory do not depend on the size of the job, and an
# error of MPI is the failure of the peer.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 CAIRN_SHARED_MEMORY=0

# links RANKS TRANSPORT ARGUMENT...
links() {
    what="${*:3}, $1 ranks over $2"
    echo "- $what"
    run mpirun --oversubscribe -n "$1" --mca pml ob1 --mca btl "self,$2" --mca btl_tcp_if_include lo \
        "$tools/program_links" "${@:3}"
}

for ranks in 3:tcp 7:vader; do
    links "${ranks%:*}" "${ranks#*:}" ring
    expect_code 0 "$what"
    expect_text "$out" '^2 links, 2 channels, .* ([1-9]|[12][0-9]|3[0-2]) receives$' "$what"
done

links 2 vader memory 65536
expect_code 0 "$what"
expect_text "$out" '^27 links, 27 channels, .* ([1-9]|[12][0-9]|3[0-2]) receives$' "$what"
resident=$(sed -n 's/.* resident \([0-9]*\) .*/\1/p' "$out")
if ! grep -qs '\[always\]' /sys/kernel/mm/transparent_hugepage/enabled; then
    [ "${resident:-99999999}" -lt 4000000 ] || fail "$what: $resident bytes are resident"
fi

links 3 vader crowd
expect_code 0 "$what"
expect_text "$out" '^80 links, at most 64 receives$' "$what"

CAIRN_SHARED_MEMORY=1 links 6 vader lanes
expect_code 0 "$what"
[ "$(grep -c '^0 lanes polled$' "$out")" -eq 2 ] || show=$out fail "$what: silent lanes are polled"

links 2 vader error
[ "$code" -ne 0 ] || fail "$what: the job has succeeded"
expect_text "$err" 'MPI cannot reach rank 1' "$what"
expect_no_text "$err" '^links: (the error|a message has)' "$what"
report
