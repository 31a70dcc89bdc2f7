#!/usr/bin/env bash
# A program that names its state is built with an installed Cairn. It survives a killed rank, and
# after it is rebuilt it continues from the newest snapshot that is not damaged.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

what="installing" dir=$work/cairn-solver
must cmake --install "$build" --prefix "$room/installed"
PATH=$room/installed/bin:$PATH
must "PKG_CONFIG_PATH=$room/installed/lib/pkgconfig:$room/installed/lib64/pkgconfig:${PKG_CONFIG_PATH-}" \
    pkg-config --cflags --libs cairnmpi
read -ra flags <"$said"
compile_solver -DNAMED -O2 "${flags[@]}"

what="a killed rank"
start cairn run -n 3 -- ./solver results.txt 0
await_progress
save
must_kill "$(rank_pid "$dir" 1)"
await_text "$err" 'restarted from snapshot'
await_progress
stop_run

what="a damaged snapshot"
for part in "$dir/snapshots/$(committed "$dir")"/{process,host}-*.h5; do
    [ ! -e "$part" ] || truncate --size=-100 "$part"
done
"${as_user[@]}" cairn verify >"$said" 2>&1 && fail "$what: cairn verify accepts it"
expect_said damaged
compile_solver -DNAMED -O1 "${flags[@]}"
start cairn resume
let_finish

compile_solver -O2
expect_results_of "${mpirun[@]}" -n 3 ./solver
report
