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

what="the guide's example under plain mpirun"
# shellcheck disable=SC2016 # these are the fences of Markdown
sed -n '/^```c file=walk.c/,/^```$/{/^```/!p}' "$top/docs/guide/own-source.md" |
    sed -e '/"step"/i cairn_mpi_check(cairn_protect_array(process, "seed", CAIRN_U64, 0, NULL, &seed, 0));' \
        -e '/MPI_Barrier/i if (argc == 2 && step == 500) cairn_mpi_check(cairn_request_stop(process));' \
        -e '/MPI_Barrier/i if (argc == 2 && step == 1500 && fflush(NULL) == 0) raise(SIGKILL);' >"$room/walk.c"
must mpicc -include signal.h "$room/walk.c" -o walk "${flags[@]}"
must "${mpirun[@]}" -n 2 ./walk
cat "$said" "$work/path.txt" >"$room/undisturbed"
for lines in 501 1501; do
    "${as_user[@]}" CAIRN_DIR=walk.dir "${mpirun[@]}" -n 2 ./walk disturbed >"$said" 2>&1
    [ "$(wc -l <"$work/path.txt")" = "$lines" ] || fail "$what: not interrupted after $lines lines: $(cat "$said")"
done
"${as_user[@]}" CAIRN_DIR=walk.dir "${mpirun[@]}" -n 2 ./walk >"$said" 2>"$err"
cat "$said" "$work/path.txt" | cmp - "$room/undisturbed" || fail "$what: its output differs"
report
