# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with generate.bash
# The files that a generated script has at its current line, so that its commands are valid. Paths
# begin with "." for the directory in which the script starts.

files=(./input ./table)
directories=(.)
cwd=.
# Names of one file have the same number.
declare -A identity=([./input]=1 [./table]=2)
identities=2

# add_file PATH [IDENTITY]: by default a new file, which replaces one of that name.
add_file() {
    [ -n "${identity[$1]-}" ] || files+=("$1")
    identity[$1]=${2:-$((++identities))}
}

# The file is opened for writing, which creates it if necessary.
open_file() {
    [ -n "${identity[$1]-}" ] || add_file "$1"
}

is_within() {
    [[ $1/ == "$2"/* ]]
}

# remove_tree PATH: a file, or a directory with its contents.
remove_tree() {
    local path kept=()
    for path in "${files[@]}"; do
        if is_within "$path" "$1"; then unset 'identity[$path]'; else kept+=("$path"); fi
    done
    files=("${kept[@]}") kept=()
    for path in "${directories[@]}"; do
        is_within "$path" "$1" || kept+=("$path")
    done
    directories=("${kept[@]}")
}

# copy_tree FROM TO [linked]: the copies are new files, or further names of the same ones.
copy_tree() {
    local path
    for path in "${files[@]}"; do
        ! is_within "$path" "$1" || add_file "$2${path#"$1"}" "${3:+${identity[$path]}}"
    done
    for path in "${directories[@]}"; do
        ! is_within "$path" "$1" || directories+=("$2${path#"$1"}")
    done
}

# spell VARIABLE PATH: one of the ways in which the script can write that path.
spell() {
    local base=$cwd up=
    while ! is_within "$2" "$base"; do
        base=${base%/*} up+=../
    done
    local relative=$up.${2#"$base"}
    relative=${relative/#"$up./"/$up}
    choose "$1" "$relative" "$relative" "\"\$PWD/$relative\"" "\"\$top${2#.}\""
}

# Sets $source_path to a file that exists, and $source to its spelling.
pick_source() {
    choose source_path "${files[@]}"
    spell source "$source_path"
}

# pick_target [PATH]: sets $target_path and $target to a name that may exist. There are few names,
# so that they are reused. The file is neither the source nor PATH.
pick_target() {
    local directory name taken=" ${identity[$source_path]-} ${identity[${1:-none}]-} "
    choose directory "${directories[@]}"
    choose name a b c d input
    target_path=$directory/$name
    while [[ $taken == *" ${identity[$target_path]-new} "* ]]; do
        target_path+=x
    done
    spell target "$target_path"
}

# Sets $target_path and $target to a name for a directory, outside of the directory $1.
pick_new_directory() {
    local parent name
    choose parent "${directories[@]}"
    ! is_within "$parent" "$1" || parent=.
    choose name one two three
    target_path=$parent/$name
    while [[ " ${directories[*]} " == *" $target_path "* ]]; do
        target_path+=x
    done
    spell target "$target_path"
}

# Sets $source_path and $source to a directory that the script is not in. Fails if there is none.
pick_directory() {
    local path others=()
    for path in "${directories[@]}"; do
        is_within "$cwd" "$path" || others+=("$path")
    done
    [ ${#others[@]} -gt 0 ] || return
    choose source_path "${others[@]}"
    spell source "$source_path"
}
