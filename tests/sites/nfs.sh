#!/usr/bin/env bash
# Faults on hosts that share the kernel's NFS; nfs_common.sh explains the words.
#
#   nfs.sh             the short selection
#   nfs.sh MODE        every fault in that mode, on versions 3 and 4.2
#   nfs.sh WORD...     for example: nfs.sh vers=3 hosts=3 busy seed=7 undo:host,server
#
# timeout: 1800
# alone
# long: named
# long: undo
# long: transparent
# long: races
# long: store
# long: io
# long: array
# covers: src/transparent/journal src/transparent/view src/foundation/os/lock src/foundation/os/host
# covers: src/mpi/front/io tests/sites/vm tests/sites/mpi_io
# main: ranks=2 vers=4.2,actimeo=600 transparent:kill
# shellcheck source=tests/sites/nfs_common.sh
. "$(dirname "$0")/nfs_common.sh"

case ${1-} in
'')
    # A client caches names that a rollback removes, by default for less time than an emulated
    # relaunch may take. NFS 3 keeps a lost host's locks: here those of DIR and of an acceptor.
    # Between two snapshots, a client's pages of the file that all ranks write become stale.
    scenarios ranks=2 vers=3 stale vers=4.2,actimeo=600 transparent:kill io-short: vers=3 undo:none,head
    ;;
named | undo | transparent | races | store)
    cases=("$1:kill,swap,server,host,head")
    [ "$1" = undo ] || cases+=("$1+:kill,kill") # --undo-files excludes spares
    scenarios vers=3 "${cases[@]}" vers=4.2 "${cases[@]}"
    ;;
io)
    scenarios ranks=2 vers=4.2,actimeo=600 io-mpich:kill io-openmpi:swap io-linked: \
        vers=3,actimeo=600 io-mpich:swap io-openmpi:kill io-linked: \
        vers=3,nolock,actimeo=600 io-mpich: io-openmpi:
    ;;
array) scenarios vers=3 seed="${SEED:-$RANDOM}" array:3 ;;
*) scenarios "$@" ;;
esac
