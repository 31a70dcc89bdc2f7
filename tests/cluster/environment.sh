#!/usr/bin/env bash
# timeout: 400
# covers: src/command/supervisor/launcher/exports.c src/foundation/rundir/preloads.c
# covers: src/transparent/companion/relay/environment.c src/transparent/companion/task.c tests/cluster/environment
# On two hosts, programs have the variables that their own launcher gives them. The user's profiler
# is in the programs and their children, also after a resume, and in none of Cairn's processes.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/common.sh
. "$(dirname "$0")/../mpi/transparent/common.sh"
# shellcheck source=hosts.sh
. "$top/tests/cluster/hosts.sh"
# shellcheck source=environment/common.sh
. "$top/tests/cluster/environment/common.sh"
require_cluster
command -v mpicc.mpich >/dev/null || skip "Debian's MPICH is not installed"
clean_up_more() {
    end_hosts
}
build_job mpicc.mpich of_mpich
build_job mpicc of_openmpi

mkdir "$room/remote" && give "$room/remote"
remote_user=("${ordinary[@]}" env "HOME=$room/home" "TEST_OWNER=$room" MY_PLAIN=of-profile MY_PROFILE=1)
hosts_with_ssh stone
as_user=(nsenter --net --uts --mount --pid --target "${host_of[head]}" -- "${as_user[@]}" "PATH=$room/bin:$PATH")
export_variables
printf 'head slots=1\nstone slots=1\n' >"$room/hostfile"
hydra=(mpiexec.mpich -launcher ssh -launcher-exec "$room/agent" -hosts "head,stone" -n 2)
mpirun=(mpirun --hostfile "$room/hostfile" -n 2)
ranks=(run --dir "$dir" --transparent --hostfile "$room/hostfile" -n 2)

# plainly COMMAND...: sets what the next runs must give.
plainly() {
    fresh
    run "${as_user[@]}" "$@"
    expect_code 0 "$*"
    variables_in "$work" >"$room/expected"
}

# under_cairn WHAT [VARIABLE] -- ARGUMENT...: stops the run, and resumes it without the variable.
under_cairn() {
    local what=$1 variable=()
    echo "- $what"
    [ "$2" = -- ] || { variable=("$2") && shift; }
    fresh
    rm -rf "$room/go" "$room"/loaded/*
    begin "${as_user[@]}" "${variable[@]}" "$cairn" "${@:3}" "$room/go"
    await_text "$out" '^ready' 2
    expect_secret_kept "$what" "$dir"
    # Only the command that the user has started, and its fork, may have the profiler.
    [ "$(below "$pid" | xargs -I{} grep -sl "$room/of_[a-z]*\.so" /proc/{}/maps | cut -d/ -f3 |
        xargs -r ps -o comm=,args= -p | sort -u | grep -c -e ^cairn -e ^exe)" -le 1 ] ||
        fail "$what: Cairn has the profiler"
    "${as_user[@]}" "$cairn" stop "$dir" >/dev/null || give_up "$what: no stop"
    finish
    expect_code 85 "$what, stopped"
    touch "$room/go"
    run "${as_user[@]}" "$cairn" resume "$dir"
    expect_code 0 "$what"
    expect_variables "$what" "$work" "$room/expected"
    expect_profiled "$what" "$work" "$out"
}

plainly "${hydra[@]}" of_mpich
grep -q '^1 MY_ODD' "$room/expected" || fail "Hydra has passed nothing"
under_cairn "MPICH's program, found in PATH" "LD_PRELOAD=$room/of_mpich.so" -- "${ranks[@]}" -- of_mpich
under_cairn "MPICH's program behind a script" "LD_PRELOAD=$room/of_mpich.so" -- "${ranks[@]}" -- \
    bash -c 'exec of_mpich "$0"'
under_cairn "Hydra" "LD_PRELOAD=$room/of_mpich.so" -- --dir "$dir" "${hydra[@]}" of_mpich

plainly "${hydra[@]}" -genv MY_PLAIN 2 of_mpich
under_cairn "MPICH's program, with -x" -- "${ranks[@]}" \
    --mpirun-args "-x MY_PLAIN=2 -x LD_PRELOAD=$room/of_mpich.so" -- of_mpich

listed=(-genvlist "MY_ODD,PATH" -genv ASAN_OPTIONS detect_leaks=0 -genv LD_PRELOAD "$room/of_mpich.so" of_mpich)
plainly "${hydra[@]}" "${listed[@]}"
! grep -q '^1 MY_SECRET' "$room/expected" || fail "Hydra has ignored its list"
under_cairn "Hydra with a list" -- --dir "$dir" "${hydra[@]}" "${listed[@]}"
grep -qaz '^ASAN_OPTIONS=.*detect_leaks=0$' "$work/env.1" || fail "the step's ASAN_OPTIONS are lost"

plainly "${mpirun[@]}" -x MY_ODD "$room/bin/of_openmpi"
under_cairn "Open MPI's program" "LD_PRELOAD=$room/of_openmpi.so" -- "${ranks[@]}" --mpirun-args "-x MY_ODD" -- \
    "$room/bin/of_openmpi"
under_cairn "mpirun in a script" "LD_PRELOAD=$room/of_openmpi.so" -- run --dir "$dir" --script -- \
    bash -c "${mpirun[*]} -x MY_ODD -x LD_PRELOAD $room/bin/of_openmpi \"\$0\"; exit"
report
