#!/usr/bin/env bash
# Runs a deterministic simulator, unless it has passed with the same inputs before. A pass is an
# empty file in ~/.cache/cairn/sim, whose name is the checksum of the inputs. These are the
# command's words, the files that they name, the program's shared libraries and a few variables. For
# mutants they are also the compiler, and the sources that the list alters, with their headers.
#
#   cached.sh NAME [--mutants COMPILER SOURCE_DIR LIST] COMMAND...
#
# If the verdict comes from the cache, NAME is appended to the file $CAIRN_CACHED, for tests/run.
set -uo pipefail
cache=${XDG_CACHE_HOME:-${HOME-}/.cache}/cairn/sim
name=$1 compiler=
shift
if [ "$1" = --mutants ]; then
    compiler=$2 source=$3 list=$4
    shift 4
fi
command=("$@")

# Prints the sources that the list alters, and the headers that they include.
mutated_files() {
    local word file flags=()
    for word in "${command[@]}"; do
        [[ $word != -D* ]] || flags+=("$word")
    done
    sed -nE 's/^(file|core) +//p' "$list" | sort -u | while read -r file; do
        "$compiler" -M -MT '' -O1 -std=c23 -D_GNU_SOURCE "${flags[@]}" -I"$source/include" -I"$source/src" \
            "$source/$file" | tr -s ' ' '\n' | grep -vx '[:\\]\?' || exit
    done
}

# Prints the files that the verdict depends on. A word may name several, as in NAME=FILE,-lLIBRARY.
input_files() {
    local program part
    program=$(command -v "${command[0]}") || return
    printf '%s\n' "$0" "$program"
    ldd "$program" 2>/dev/null | grep -o '/[^ ]*'
    while read -r part; do
        [[ -z $compiler || $part != -l* ]] || part=$("$compiler" "-print-file-name=lib${part#-l}.so")
        [ ! -f "$part" ] || echo "$part"
    done < <(printf '%s\n' "${command[@]}" && printf '%s\n' "${command[@]}" | tr '=,' '\n')
    [ -z "$compiler" ] || { command -v "$compiler" && echo "$list" && mutated_files; }
}

# Fails if an input cannot be read. The command then runs, and its verdict is not kept.
checksum() {
    {
        printf '%s\0' "${command[@]}"
        env | grep -E '^(TABLES_MODE|[A-Z]+SAN_OPTIONS|LD_PRELOAD)=' | sort
        [ -z "$compiler" ] || "$compiler" --version || exit
        input_files | sort -u | xargs -d '\n' sha256sum
    } 2>/dev/null | sha256sum | cut -d' ' -f1
}

key=$(checksum) || key=
if [ -n "$key" ] && [ -e "$cache/$key" ]; then
    echo "CACHED: $name has passed with the same inputs before ($cache/$key)"
    [ -z "${CAIRN_CACHED-}" ] || echo "$name" >>"$CAIRN_CACHED"
    exit
fi
"${command[@]}" || exit
# A build may have replaced an input meanwhile. A cache that cannot be written fails no test.
if [ -n "$key" ] && [ "$(checksum)" = "$key" ]; then
    { mkdir -p "$cache" && : >"$cache/$key" && find "$cache" -type f -mtime +30 -delete; } 2>/dev/null
fi
exit 0
