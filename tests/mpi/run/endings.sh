#!/usr/bin/env bash
# timeout: 200
# What a job that crashes on its way out is called: done only if all processes had said that they
# succeeded. And faults that the next launch would have again are not followed by one.
# shellcheck source-path=SCRIPTDIR source=../common.sh
in_memory=yes
. "$(dirname "$0")/../common.sh"

ends() {
    rm -rf "$room/dir"
    run "$cairn" run --quiet -n 2 --dir "$room/dir" --interval off "${@:2}" -- "$tools/program_endings" "$1"
}

for more in "" --survive; do
    echo "- it has failed, and crashes on its way out ${more}"
    ends failed ${more:+"$more"}
    expect_code 3 "failed and crashed ${more}"
    expect_no_text "$err" '; restart ' "failed and crashed ${more}"

    echo "- it crashes before it has said how it went ${more}"
    ends unsaid ${more:+"$more"}
    [ "$code" -ne 0 ] || fail "a job that has not said that it succeeded is called done ${more}"
    expect_text "$err" 'before the job had reported whether it succeeded' "unsaid ${more}"
    expect_no_text "$err" '; restart ' "unsaid ${more}"

    echo "- it has succeeded, and crashes on its way out ${more}"
    ends said ${more:+"$more"}
    expect_code 0 "succeeded and crashed ${more}"
    [ "$(grep -c '^the answer of process' "$out")" -eq 2 ] || fail "not one answer of each process ${more}"
done

echo "- a process of scan is killed on its way out, when all have succeeded"
scan=("$jobs/scan" --format csv "$top/data/flights")
run "$cairn" run --quiet -n 2 --dir "$room/dir" --start-over -- "${scan[@]}"
cp "$out" "$room/expected"
for more in "" "--spares 1"; do
    # shellcheck disable=SC2086
    run "$cairn" run --quiet -n 2 $more --interval 0 --dir "$room/dir" --start-over -- env LD_PRELOAD="$tools/preload_finishing.so" "${scan[@]}"
    expect_code 0 "scan $more"
    cmp -s "$out" "$room/expected" || fail "scan $more: another answer, or not once"
    expect_text "$err" 'rank 1 is lost|rank 1 was killed|a rank was lost' "scan $more"
done

echo "- the job succeeds, and the script around it fails"
for more in "" "--spares 1" "--survive" "--spares 1 --kill 1@50%"; do
    steps=5
    [[ $more != *--kill* ]] || steps=60
    # shellcheck disable=SC2016,SC2086
    CAIRN_KILL_WAITS=1 run "$cairn" run --quiet -n 2 $more --interval 0 --dir "$room/dir" --start-over -- \
        sh -c '"$0" --size 100 --steps "$1" --work 1000 || exit; exit 3' "$jobs/heat" "$steps"
    [ "$code" -eq 3 ] || [[ $code = 1 && -n $more ]] || fail "a script that fails $more: exit status $code"
    expect_no_text "$err" '; restart ' "a script that fails $more"
done

echo "- the script outlasts the time that mpirun is given to end; it fails, is killed, or succeeds"
# shellcheck disable=SC2016 # for the script
for ending in 'exit 3' 'kill -KILL $$' 'echo finished'; do
    run "$cairn" run --quiet -n 2 --survive --dir "$room/dir" --start-over -- \
        sh -c '"$0" --size 50 --steps 5 || exit; [ "$OMPI_COMM_WORLD_RANK" = 0 ] || { sleep 3; '"$ending"'; }' "$jobs/heat"
    if [ "$ending" = 'echo finished' ]; then
        expect_code 0 "a slow script"
        expect_text "$out" '^finished$' "a slow script"
    else
        [[ $code = [13] ]] || fail "a slow script, $ending: exit status $code"
        expect_text "$err" 'sh failed after rank 1 had ended' "a slow script, $ending"
    fi
done

echo "- a child that it has forked ends with a status of its own"
for more in "" "--spares 1"; do
    # shellcheck disable=SC2086
    ends forks $more
    expect_code 0 "a forked child ends $more"
done

echo "- it has begun MPI itself, without threads"
ends own-mpi
expect_code 1 "MPI_Init before cairn_init"
expect_text "$err" 'MPI_THREAD_MULTIPLE' "MPI_Init before cairn_init"
expect_no_text "$err" '; restart ' "MPI_Init before cairn_init"

echo "- it has begun MPI itself, with threads, and there are spares: a warning at once"
ends own-threads --spares 1
expect_code 0 "its own MPI beside spares"
expect_text "$err" 'MPI_COMM_WORLD includes the spares \(1\)' "its own MPI beside spares"

echo "- cairn run inherits an ignored SIGCHLD"
run bash -c 'trap "" CHLD; exec "$@"' bash "$cairn" run --named-state --start-over -n 1 --dir "$room/dir" \
    -- sh -c 'exit 7'
expect_code 7 "an ignored SIGCHLD"
report
