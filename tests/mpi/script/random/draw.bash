# shellcheck shell=bash disable=SC2034 # the results are read by the callers
# Random choices that follow from a seed. $RANDOM would differ between versions of bash. These
# functions set variables, because a subshell would not advance the generator.

random_state=0

# draw COUNT: sets $drawn to a number below COUNT. The generator is SplitMix64.
draw() {
    local mixed=$((random_state += 0x9e3779b97f4a7c15))
    mixed=$(((mixed ^ (mixed >> 30 & 0x3ffffffff)) * 0xbf58476d1ce4e5b9))
    mixed=$(((mixed ^ (mixed >> 27 & 0x1fffffffff)) * 0x94d049bb133111eb))
    drawn=$(((mixed >> 33 & 0x7fffffff) % $1))
}

# one_in COUNT: succeeds that rarely.
one_in() {
    draw "$1"
    [ "$drawn" -eq 0 ]
}

# choose VARIABLE WORD...
choose() {
    draw $(($# - 1))
    printf -v "$1" %s "${@:drawn+2:1}"
}
