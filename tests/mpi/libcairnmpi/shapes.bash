# shellcheck shell=bash
# For the tests that run layer_shapes.
in_memory=yes
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"
export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1
dir=$room/dir

# again STATUS WORDS RANKS [OPTION...]: runs the program in the DIR that is there. It reports from its
# setup, which a journal would take back.
again() {
    what="$2, -n ${*:3}"
    SHAPES=$2 run "$cairn" run --no-undo-files --quiet --dir "$dir" --interval 0.02 -n "${@:3}" -- "$tools/layer_shapes"
    expect_code "$1" "$what"
}

# The same in a new DIR.
fresh() {
    rm -rf "$dir"
    again "$@"
}

says() {
    expect_text "$err" "$1" "$what"
}

never_says() {
    expect_no_text "$err" "$1" "$what"
}

# prints COUNT PATTERN: so many ranks do.
prints() {
    [ "$(grep -Ec -- "$2" "$out")" -eq "$1" ] || show=$out fail "$what: not $1 times '$2'"
}

run_sections() {
    local section
    for section; do
        echo "- ${section//_/ }"
        "$section"
    done
    report
}
