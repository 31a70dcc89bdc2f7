#!/usr/bin/env bash
# The datatypes and operations of the local half give the results of Debian's MPICH: for random
# nested datatypes, and for every pair of a named datatype and an operation. SEED=n picks others.
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"

[ -x "$tools/local_types" ] || skip "this build has no front for MPICH"
command -v mpicc.mpich >/dev/null || skip "Debian's MPICH is not installed"
run env UCX_TLS=self "$tools/local_types" libmpich.so.12 10000 "${SEED:-1}"
expect_code 0 "the comparison with MPICH"
grep -qx '10000 datatypes' "$out" || fail "no random datatypes were compared"
report
