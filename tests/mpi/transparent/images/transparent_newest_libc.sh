#!/usr/bin/env bash
# wide
# timeout: 600
# covers: src/transparent/image src/transparent/guest src/foundation/arch/x86_64/agent
# covers: tests/unit/subject tests/unit/trees
# The main tests of --transparent, with the C library, the shells and the basic commands of Debian's
# newest suite. Those packages lie over this machine's /usr, so every process uses that glibc:
# Cairn, MPI, Python and the compiler. Cairn is not built again, just as for a user of the archive.
#
#   transparent_newest_libc.sh [TEST...]       these tests instead, such as unit.tree_ids
#   transparent_newest_libc.sh -- COMMAND...   a command in that root
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../../common.sh"
# shellcheck source=tests/mpi/transparent/images/libc/newest.bash
. "$(dirname "$0")/libc/newest.bash"

[ -x "$build/libexec/cairn/cairn-companion" ] || skip "this build has no --transparent"
[ "$(id -u)" -eq 0 ] || skip "only root can mount another /usr"
unpack_newest_debian

# The tests choose their own settings. The mount ends with the command.
in_root() {
    # shellcheck disable=SC2016 # for the inner shell
    env -i "PATH=$PATH" "HOME=$HOME" "CAIRN_BUILD=$build" "CAIRN_SOURCE=$top" "CAIRN_TEST_SLOW=$slowness" \
        setpriv --pdeathsig TERM unshare --mount \
        sh -c 'mount -t overlay -o "lowerdir=$0/usr:/usr" newest /usr && exec "$@"' "$newest" "$@"
}

in_root true || skip "no overlay can be mounted here"
[ "$(in_root getconf GNU_LIBC_VERSION)" = "glibc $release" ] || give_up "the root does not use glibc $release"
if [ "${1-}" = -- ]; then
    in_root "${@:2}"
    exit
fi

[ $# -gt 0 ] || set -- unit.image_{restore,refusals} unit.tree_{library,ids,kernel,calls,stacks,guest} \
    mpi.transparent_{library,life,files,writes} mpi.script_{serial,kills}
for name; do
    began=$SECONDS
    case $name in
    unit.*) command=("$build/bin/unit_${name#unit.}") ;;
    mpi.transparent_*) command=(env FORM=run bash "$top"/tests/mpi/transparent/*/"${name#mpi.}.sh") ;;
    *) command=(env FORM=run bash "$top"/tests/mpi/*/"${name#mpi.}.sh") ;;
    esac
    show=$room/log
    in_root "${command[@]}" >"$show" 2>&1 </dev/null {leash}>&- || fail "$name"
    grep '^SKIPPED' "$show"
    echo "- $name: $((SECONDS - began)) s"
done
report
