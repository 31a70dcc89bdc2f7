#!/usr/bin/env bash
# timeout: 120
# A program that exits without MPI_Finalize fails once, as it does under mpirun: over each back, with
# libcairnmpi linked, and with Open MPI alone. One that calls it from an exit handler succeeds.
in_memory=yes
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
cd "$room" || exit
cat >program.c <<'C'
#include <mpi.h>
#include <stdlib.h>
#include <string.h>
static void finalize(void) { MPI_Finalize(); }
int main(int argc, char **argv)
{
    int rank;
    if (strcmp(argv[1], "handler") == 0) {
        atexit(finalize);
    }
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Barrier(MPI_COMM_WORLD);
    return strcmp(argv[1], "one") == 0 && rank == 0 ? MPI_Finalize() : 0;
}
C
mpicc program.c -o plain || give_up "plain"
mpicc program.c -o linked -L "$build/src" -lcairnmpi "-Wl,-rpath,$build/src" || give_up "linked"

expect_one_failure() {
    expect_code 1 "$what"
    expect_text "$err" '^cairn: (run: )?rank [01] exited without calling MPI_Finalize.* not restarted' "$what"
    # mpirun 4.1 itself may crash before it names the cause. Only that is a reason to restart.
    grep -v '^cairn: run: mpirun was killed (signal 11); restart ' "$err" >"$room/rest"
    expect_no_text "$room/rest" '; restart |: done' "$what"
}

for back in "${backs[@]}"; do
    for ranks in all one; do
        what="$back: $ranks without MPI_Finalize"
        echo "- $what"
        run_on_back 2 -- "$room/plain" "$ranks"
        expect_one_failure
        [ "$back" = transparent ] || expect_text "$err" 'exited without calling "finalize"' "$what"
    done
    run_on_back 2 -- "$room/plain" handler
    expect_code 0 "$back: MPI_Finalize in an exit handler"
done

for way in "--named-state -- ./plain" "-- ./linked" "--spares 1 -- ./plain" "--spares 1 -- ./linked"; do
    read -ra arguments <<<"$way"
    for ranks in all one; do
        what="$way: $ranks without MPI_Finalize"
        echo "- $what"
        run "$cairn" run --dir dir --start-over -n 2 "${arguments[@]}" "$ranks"
        expect_one_failure
        # With spares mpirun outlives every failure, and prints nothing.
        [[ $way = --spares* ]] || expect_text "$err" 'exited without calling "finalize"' "$what"
    done
    run "$cairn" run --dir dir --start-over -n 2 "${arguments[@]}" handler
    expect_code 0 "$way: MPI_Finalize in an exit handler"
done

# With a snapshot to go back to, a spare could take the place of the rank that exits.
cat >protected.c <<'C'
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdlib.h>
#include <unistd.h>
int main(int argc, char **argv)
{
    static uint64_t step;
    cairn_snapshot_stats stats = {0};
    int rank, is_saved = 0;
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    cairn_process *p = cairn_mpi_process();
    if (cairn_protect_replicated(p, "step", CAIRN_U64, 0, NULL, &step, NULL) || cairn_mpi_restore(p, NULL)) {
        return 9;
    }
    for (; !is_saved && cairn_safepoint(p, step) == CAIRN_OK; step++) {
        cairn_snapshot_get_stats(p, &stats);
        is_saved = stats.committed > 0;
        MPI_Bcast(&is_saved, 1, MPI_INT, 0, MPI_COMM_WORLD);
        usleep(1000);
    }
    if (rank == 0 && argc > 2) {
        MPI_Barrier(MPI_COMM_WORLD); /* only the other rank exits */
    }
    return atoi(argv[1]);
}
C
mpicc -I "$top/include" protected.c -o protected -L "$build/src" -lcairnmpi "-Wl,-rpath,$build/src" ||
    give_up "protected"
for case in '1 0' '1 0 alone' '3 3 alone'; do
    read -ra arguments <<<"$case"
    what="--spares 2, with a snapshot: exit ${arguments[*]:1}"
    echo "- $what"
    run "$cairn" run --dir dir --start-over -n 2 --spares 2 --interval 0.05 -- ./protected "${arguments[@]:1}"
    expect_code "${arguments[0]}" "$what"
    expect_text "$err" 'not restarted' "$what"
    expect_no_text "$err" 'recovered in place|; restart ' "$what"
done
report
