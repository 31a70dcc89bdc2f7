#!/usr/bin/env bash
# Random job scripts are killed, stopped, resumed and moved, and must end with the files, output and
# status of a plain run. A seed decides the script and the disturbances (random/seed.sh).
# Some scripts have a hazard, and may then be refused or inexact (random/hazards.bash). That is counted.
#
#   FIRST=1 COUNT=8   the seeds
#   JOBS=2            how many of them run at once
#   WITHOUT=WORDS     leave out the disturbances that have one of these words, such as "move shell"
#   KEEP=DIRECTORY    copy the files of each seed that fails there
# timeout: 200
# wide
# covers: src/command/supervisor src/transparent tests/mpi/script/random
set -u
first=${FIRST:-1} count=${COUNT:-8}

# A seed's lines are printed together.
run_seed() {
    local lines status
    lines=$(bash "$1" "$2" 2>&1)
    status=$?
    echo "$lines"
    case $status in
    0) ;;
    77) echo "skipped seed $2" ;;
    *) echo "failed seed $2" ;;
    esac
}
export -f run_seed

seq "$first" $((first + count - 1)) |
    xargs -n 1 -P "${JOBS:-2}" bash -c 'run_seed "$@"' - "$(dirname "$0")/random/seed.sh" | {
    passed=0 failed=() skipped=0 refused=0 inexact=0
    while IFS= read -r line; do
        [[ $line != 'seed '*'(refused)'* ]] || refused=$((refused + 1))
        [[ $line != 'seed '*'(not exact)' ]] || inexact=$((inexact + 1))
        case $line in
        'all is well') passed=$((passed + 1)) ;;
        'skipped seed '*) skipped=$((skipped + 1)) ;;
        'failed seed '*) failed+=("${line##* }") ;;
        *) echo "$line" ;;
        esac
    done
    [ "$skipped" -lt "$count" ] || exit 77
    echo "$passed of $count seeds passed in $SECONDS s, $refused refused and $inexact not exact${failed[*]:+; failed: ${failed[*]}}"
    [ "$passed" -eq "$count" ]
}
