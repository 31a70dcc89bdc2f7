#!/usr/bin/env bash
# Every wait serves all that is pending: 5,000 of the generator's programs over each back, and parts
# of them on the other ways, with threads, with snapshots and through kills.
#
#   progress_wide.sh [SECTION...]      default: all
#
# The ranks yield to each other all the time, so beside other tests it takes five times as long.
# wide
# alone
# timeout: 900
# covers: src/mpi/front src/mpi/back src/mpi/match src/transparent/remote src/protocols/flow
# covers: src/rank/runtime/messages tests/mpi/progress
# shellcheck source=tests/mpi/progress/common.sh
. "$(dirname "$0")/common.sh"
limit=300

backs() {
    agrees lanes 0 5000
    agrees library 0 5000
}

other_ways() {
    agrees fabric 0 1200
    agrees companions 1200 1200
    agrees library_over_mpi 2400 1200
}

threads() {
    agrees lanes 0 1200 --threads
    agrees fabric 1200 400 --threads
    agrees library 1600 1200 --threads
    agrees library_over_mpi 2800 400 --threads
}

snapshots() {
    interval=0.1 agrees lanes 3200 400
    interval=0.1 agrees fabric 3600 400
    interval=0.1 agrees library 4000 400
}

kills() {
    outlives lanes 0 4 2
    outlives lanes 100 3 0 --threads
    outlives fabric 200 3 1
    outlives companions 300 3 1
    outlives library 400 3 0
    outlives library_over_mpi 500 2 0 --threads
}

ask_open_mpi 5000
[ $# -gt 0 ] || set -- backs other_ways threads snapshots kills
for section; do
    "$section"
done
report
