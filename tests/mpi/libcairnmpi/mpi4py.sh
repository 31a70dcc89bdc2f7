#!/usr/bin/env bash
# timeout: 900
# wide
# covers: src/mpi src/transparent/remote
# mpi4py's own tests over each back: what passes with Open MPI alone passes there as well. Debian's
# package does not have them, so pip takes the source of the version that is installed, and keeps it
# beside the build.
#
#   mpi4py.sh                  a selection, on 2 processes
#   mpi4py.sh all              all files, each for itself: more than half an hour
#   mpi4py.sh test_NAME...
#
# PROCESSES="1 2 3 4" has the numbers of processes. KEEP=DIR keeps the output of what differs.
# Without an index, PIP_FIND_LINKS=DIR may have the archive mpi4py-VERSION.tar.gz.
in_memory=yes
# shellcheck source-path=SCRIPTDIR source=../common.sh
. "$(dirname "$0")/../common.sh"
# shellcheck source=tests/mpi/backs.bash
. "$(dirname "$0")/../backs.bash"
for python in python3 /usr/bin/python3 none; do
    [ $python != none ] || skip "no Python here has mpi4py"
    ! version=$(cd / && $python -c 'import mpi4py; print(mpi4py.__version__)' 2>/dev/null) || break
done
source=$build/mpi4py/mpi4py-$version
tests=$source/test

if [ ! -f "$tests/runtests.py" ]; then
    mkdir -p "$build/mpi4py"
    { (cd / && timeout 120 "$python" -m pip download --no-deps --no-binary :all: --no-build-isolation --retries 0 \
        --timeout 20 --dest "$build/mpi4py" "mpi4py==$version") &&
        tar -xzf "$source.tar.gz" -C "$build/mpi4py" "mpi4py-$version/test"; } >"$build/mpi4py/pip.log" 2>&1 ||
        skip "pip finds no source of mpi4py $version, which has its tests ($(grep -m 1 -i error "$build/mpi4py/pip.log"))"
fi

# Most kinds of calls, each once, in 20 s of processor time: test_cco_buf has the blocking twins of
# test_cco_nb_buf, and test_p2p_obj the calls of test_p2p_buf. test_cco_vec takes longest.
selection=(attributes cco_{nb_buf,ngh_obj,obj,obj_inter} comm comm_{inter,topo} datatype errhandler exceptions file
    grequest group info io op p2p_{obj,obj_matched} pack request status win)
limit=300 # there are thousands of messages in some files
read -ra numbers <<<"${PROCESSES:-2}"
names=("$@")
if [ $# -eq 0 ]; then
    names=("test_($(IFS='|' && echo "${selection[*]}"))")
elif [ "$*" = all ]; then
    names=()
    for file in "$tests"/test_*.py; do
        case $file in
        */test_spawn.py | */test_dynproc.py) left_out "$(basename "$file"): Cairn has no MPI_Comm_spawn and its kin" ;;
        *) names+=("$(basename "$file" .py)") ;;
        esac
    done
fi

# over HOW NAME PROCESSES: HOW is a back, or `alone` for Open MPI alone. The output of each process
# is in HOW/RANK, and what came of it in HOW.results: how many tests it ran, which of them failed,
# and a line for each that was skipped, so that more of them are more lines.
over() {
    local how=$1 rank skipped job
    rm -rf "${room:?}/$how" "$room/dir" && mkdir "$room/$how"
    # shellcheck disable=SC2016
    job=(sh -c 'exec "$1" "$2/runtests.py" --no-builddir --include "^$3\$" >"$4/$OMPI_COMM_WORLD_RANK" 2>&1'
        sh "$python" "$tests" "$2" "$room/$how")
    if [ "$how" = alone ]; then
        run "$cairn" run --quiet --named-state --restarts 0 --dir "$dir" -n "$3" -- "${job[@]}"
    else
        run_on_back "$3" --restarts 0 -- "${job[@]}"
    fi
    for ((rank = 0; rank < $3; rank++)); do
        touch "$room/$how/$rank"
        sed -nE "s/^(Ran [0-9]+ tests?) in .*/process $rank: \1/p; s/^(ERROR|FAIL): /process $rank: failed: /p" "$room/$how/$rank"
        skipped=$(sed -nE 's/^(OK|FAILED) \(.*skipped=([0-9]+).*/\2/p' "$room/$how/$rank")
        seq -f "process $rank: skipped: %g" "${skipped:-0}"
    done >"$room/$how.results"
    [ "$code" -eq 0 ] || echo "exit status $code" >>"$room/$how.results" # also of a crash behind the last test
}

# What the processes together ran and skipped of it.
count() {
    local ran skipped
    ran=$(sed -nE 's/^process [0-9]+: Ran ([0-9]+) tests?$/\1/p' "$room/$back.results" | paste -sd+)
    skipped=$(grep -c ': skipped: ' "$room/$back.results")
    ran=$((${ran:-0}))
    echo "  $ran tests, $skipped skipped"
    all_ran=$((all_ran + ran)) all_skipped=$((all_skipped + skipped))
}

is_whole() {
    [ "$(grep -c ': Ran ' "$room/$1.results")" -eq "$processes" ]
}

# Runs the tests $name on $processes processes over $back, and with Open MPI alone if one fails.
compare() {
    local what="$back: $name, $processes processes"
    echo "- $what"
    over "$back" "$name" "$processes"
    count
    if is_whole "$back" && ! grep -qv ': Ran ' "$room/$back.results"; then
        same=$((same + 1)) # nothing has failed, and nothing was skipped
        return
    fi
    cp "$err" "$room/$back.err"
    [ -e "$room/alone.results" ] || over alone "$name" "$processes"
    if ! is_whole alone; then
        left_out "$what: Open MPI alone does not get to the end"
        return
    fi
    if is_whole "$back" && ! grep -Fvxf "$room/alone.results" "$room/$back.results" >"$room/more"; then
        same=$((same + 1))
        return
    fi
    cat "$room/$back"/* "$room/$back.err" >>"$room/more"
    show=$room/more fail "$what: other results than with Open MPI alone"
    [ -z "${KEEP-}" ] || { mkdir -p "$KEEP" && cp "$room/more" "$KEEP/$back-$name-$processes"; }
}

same=0 all_ran=0 all_skipped=0
for name in "${names[@]}"; do
    for processes in "${numbers[@]}"; do
        rm -f "$room/alone.results"
        for back in "${backs[@]}"; do
            compare
        done
    done
done
[ $same -gt 0 ] || fail "nothing was compared"
echo "$same runs have no failure that Open MPI alone has not, and no more skipped tests"
echo "$all_ran tests, $all_skipped skipped, counted in each process"
report
