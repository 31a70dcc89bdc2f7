# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with the tests
# A user's variables and profiler, and checks of what two ranks have got of them.

# build_job MPICC NAME: the program $room/bin/NAME, and the profiler $room/NAME.so.
build_job() {
    local sources=$top/tests/cluster/environment
    mkdir -p "$room/bin" "$room/loaded" && chmod 777 "$room/loaded"
    "$1" -D_GNU_SOURCE "$sources/job.c" -o "$room/bin/$2" &&
        "$1" -D_GNU_SOURCE "-DLOADED=\"$room/loaded\"" -shared -fPIC "$sources/tool.c" -o "$room/$2.so" ||
        give_up "$2 cannot be built"
}

export_variables() {
    local number
    export MY_PLAIN=1 MY_EMPTY='' MY_SECRET=hunter-two DISPLAY=:7
    export MY_ODD=$'a b\t"c" \'d\' $e `f` \\ ;,:=%s\n\377\303('
    for number in 1 2 3; do
        export "MY_LARGE_$number=$(printf '%0*d' 100000 "$number")"
    done
    export -f MY_function
}

MY_function() {
    echo "$1"
}

# Prints a checksum of each of the user's variables in the ranks of the working directory $1.
variables_in() {
    local rank variable
    for rank in 0 1; do
        [ -s "$1/env.$rank" ] || echo "rank $rank has not run"
        while IFS= read -rd '' variable; do
            echo "$rank ${variable%%=*} $(cksum <<<"$variable")"
        done < <(grep -azE '^((BASH_FUNC_)?MY_|DISPLAY=|CAIRN_HELD)' "$1/env.$rank" | sort -z)
    done
}

# expect_variables WHAT DIRECTORY FILE: they are those that variables_in has written to the file.
expect_variables() {
    variables_in "$2" | diff "$3" - >"$room/difference" || show=$room/difference fail "$1: other variables"
}

# expect_profiled WHAT DIRECTORY OUTPUT: the profiler was in both ranks and their children, and in
# none of Cairn's processes. The command `cairn` itself has it, as a launcher would.
expect_profiled() {
    local rank others
    for rank in 0 1; do
        show=$3 expect_text "$3" "^tool in rank $rank" "$1"
        grep -q "$room/of_[a-z]*\.so" "$2/child.$rank" || fail "$1: the child of rank $rank lacks the profiler"
    done
    others=$(find "$room/loaded" -name 'cairn-*' -printf '%f ')
    [ -z "$others" ] || fail "$1: the profiler was loaded into $others"
    rm -rf "$room"/loaded/*
}

# expect_secret_kept WHAT DIR: no command line has it, and no file that another user can read.
expect_secret_kept() {
    local found
    found=$(grep -sla 'hunter[-]two' /proc/[0-9]*/cmdline
        find "$2" ! -perm -o=r ! -perm -o=x -prune -o -type f -exec grep -sla 'hunter[-]two' {} +)
    [ -z "$found" ] || fail "$1: the secret is in $found"
}
