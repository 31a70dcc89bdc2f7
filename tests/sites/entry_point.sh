#!/usr/bin/env bash
# A chain of five containers with two volumes, ended by SIGTERM and by SIGKILL, leaves the files of
# one plain run, as root and as a user.
# usage: entry_point.sh [serial | mpirun | script]...
# timeout: 300
# covers: src/transparent/journal src/foundation/rundir/disks.c src/command/cli/runs/variables.c
# covers: packaging/recipes/Dockerfile
# shellcheck source=tests/sites/entry_point_common.sh
. "$(dirname "$0")/entry_point_common.sh"

cat >"$app/phase" <<'END'
set -e
phase=$1 rank=$2
for place in {"$PWD",/results}/{out,tmp} ~/.cache/model /tmp/model; do
    mkdir -p "$place/$rank" && cd "$place/$rank"
    echo "$*" >>log
    echo "$*" >>"new-$phase"
    cksum log >state.new && mv state.new state
    [ "$phase" -lt 3 ] || rm "new-$((phase - 2))"
done
[ "$rank" = 0 ] || exit 0
echo "$(cat ~/early) $phase" >~/early
[ "$phase" -lt 2 ] || echo "$phase" >>~/late
END
cat >"$room/model.c" <<'END'
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static FILE *create(const char *directory, int rank)
{
    char path[100];

    sprintf(path, "%s/open-%d", directory, rank);
    return fopen(path, "w");
}

int main(void)
{
    char text[100];
    int rank = 0, sum = 1;

    PARALLEL(MPI_Init(NULL, NULL); MPI_Comm_rank(MPI_COMM_WORLD, &rank));
    FILE *result = create("/results", rank), *own = create(getenv("HOME"), rank);

    if (access("/gates/1", F_OK) == 0 && access("/gates/plain", F_OK) != 0) {
        return 2; /* it was started over */
    }
    for (int phase = 1; phase <= 9; phase++) {
        sprintf(text, "bash /app/phase %d %d %d\n", phase, rank, sum += phase);
        if (fputs(text, result) < 0 || fputs(text, own) < 0 || fflush(NULL) != 0 || system(text) != 0) {
            return 1;
        }
        PARALLEL(MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD));
        if (rank == 0) {
            dprintf(1, "at %d\n", phase);
        }
        for (sprintf(text, "/gates/%d", phase); access(text, F_OK) != 0;) {
            usleep(20000);
        }
    }
    PARALLEL(MPI_Finalize());
    return 0;
}
END
cat >"$app/script" <<'END'
#!/bin/bash
set -e
bash /app/phase 1 script
mpirun --oversubscribe -n 2 /app/parallel
bash /app/phase 2 script
END
chmod +x "$app/script"
mpicc '-DPARALLEL(calls)=calls' -o "$app/parallel" "$room/model.c" || give_up "the program does not compile"
sed 1d "$room/model.c" | cc '-DPARALLEL(calls)=' -o "$app/serial" -x c - || give_up "the program does not compile"
build_image

list_files() {
    (cd "$room" && find work/{out,tmp} results -printf '%p %m\n' -type f -exec cksum {} + &&
        cd "$layer" && find home/job tmp/model -name .local -prune -o -printf '%p %m\n' -type f -exec cksum {} +) | sort
}

# chain NAME:SIGNAL...: these four containers precede the last, which has the name "last".
chain() {
    local link phase=0
    for link; do
        host=${link%:*} start "$entry_point" "${command[@]}"
        reach_inside $((phase += 1)) && snapshot_inside
        reach_inside $((phase += 1)) && end_by "${link#*:}"
        expect_no_text "$err" 'takes no part' "$what"
    done
    host=last run_to_end "$entry_point" "${command[@]}"
    expect_code 0 "$what"
    list_files | diff "$room/expected" - || fail "$what: the files differ from those of the plain run"
}

[ $# -gt 0 ] || set -- serial mpirun script
for form; do
    command=("/app/$form")
    [ "$form" != mpirun ] || command=(mpirun --oversubscribe -n 2 /app/parallel)
    afresh "$form, without Cairn" 0
    touch "$room/gates/plain"
    run_to_end "${command[@]}"
    expect_code 0 "$what"
    list_files >"$room/expected"

    # A name that is used again comes with a new layer all the same.
    afresh "$form, as root" 0
    chain a:KILL b:TERM c:KILL last:KILL
    afresh "$form, as a user" 65534
    chain a:KILL a:KILL b:KILL last:TERM
done
report
