#!/usr/bin/env bash
# timeout: 240
# wide
# The manual is true: README.md and the pages under docs/. Its examples run and print what the page
# shows, its links work once it is installed, what it names of the code is there, and it has the same
# options as the help texts, which are at most 80 columns wide. api.md covers the public headers, and
# the messages in troubleshooting.md exist.
#
#   manual.sh PAGE...   only the examples of these pages, as docs/reference/running.md or running
#   manual.sh --fast    only links, anchors, line lengths and sizes: docs/site/check, which needs no
#                       build and runs nothing
#
# Marks are words behind the language of a fenced block, which no reader sees:
#   ```sh example            runs from the top of a checkout; the blocks of a page share one shell
#   ```sh example installed  runs in an empty directory, with Cairn installed
#   ```c file=pi.c           is that file, where the next example runs
#   ```text output           is all that the example before it prints; a line "..." stands for any
#                            lines, and "..." at the end of a line for the rest of that line
#   ```text output varies    is compared likewise, except for its numbers
[ "${1-}" != --fast ] || exec "$(dirname "$0")/../../../docs/site/check"
in_memory=yes
. "$(dirname "$0")/../common.sh"

export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 # readers are ordinary users
cd "$top" || exit 1
mapfile -t docs < <(find docs -name '*.md' | sort)
pages=(README.md ARCHITECTURE.md CONTRIBUTING.md CHANGELOG.md slurm/README.md data/README.md "${docs[@]}")
mapfile -t for_users < <(find docs/guide docs/reference docs/extras -name "*.md" | sort)

# ------------------------------------------------------------------------------------------------
# examples

# A page becomes a script, page.sh, which notes in page.at the block that it is at, and the outputs
# that are expected: page.N.expected.
script_of() {
    awk -v base="$2" -v checkout="$3" -v empty="$4" '
        function quoted(text) { gsub(/\047/, "\047\\\047\047", text); return "\047" text "\047" }
        /^ *```/ && !inside {
            inside = 1; kind = ""; indent = match($0, /`/) - 1
            if ($0 ~ /^ *```sh example/) {
                kind = "sh"; block = NR; place = / installed/ ? empty : checkout
                print "at " NR " " quoted(place) > (base ".sh")
            } else if (match($0, /file=[^ ]+/)) {
                kind = "file"; file = substr($0, RSTART + 5, RLENGTH - 5)
                print "cat >" quoted(empty "/" file) " <<\047END OF FILE\047" > (base ".sh")
            } else if ($0 ~ /^ *```text output/) {
                kind = "output"; file = base "." block (/ varies/ ? ".varies" : ".exactly")
                printf "" > file
            }
            next
        }
        /^ *```/ { if (kind == "file") print "END OF FILE" > (base ".sh"); inside = 0; next }
        # A busy machine must not come to the kill before there is a snapshot.
        inside && kind == "sh" && /cairn (run |-).*--kill/ && !/--survive/ {
            printf "CAIRN_KILL_WAITS=1 " > (base ".sh")
        }
        inside && kind == "output" { print substr($0, indent + 1) > file; next }
        inside && kind != "" { print substr($0, indent + 1) > (base ".sh") }' "$1"
}

# What a page shows as a pattern of the shell.
pattern_of() {
    awk '{ gsub(/[][\\*?]/, "\\\\&") } $0 == "..." { printf "*"; next } { sub(/\.\.\.$/, "*"); printf "\n%s", $0 }' "$1"
}

# Progress is printed when a run takes long, and a notice when a recovery takes more than a second.
# That a run is protected is said only if it lasts beyond its first snapshot.
seen() {
    sed -E '/^cairn: run: +([0-9]+%|step [0-9])/d; s/[[:space:]]+$//
        /^cairn: run: this run is protected: /d
        /^cairn: run: rank [0-9]+ died; the job is relaunched unless /d' "$1"
}

# A sign, a plural and the unit of a time or a size vary with their number.
without_numbers() {
    sed -E 's/0x[0-9a-f.p+-]+/N/g; s/[0-9]+([.:T-][0-9]+)*Z?/N/g; s/ -N/ N/g; s/ +/ /g; s/N ([a-z]+[^s ])s\b/N \1/g
        s/N (us|ms|min N s|min)\b/N s/g; s/N [KMG]iB/N B/g'
}

compare() {
    local page=$1 base=$2 expected got block
    for expected in "$base".*.exactly "$base".*.varies; do
        [ -f "$expected" ] || continue
        block=${expected#"$base".}
        block=${block%.*}
        seen "$base.$block.got" >"$room/got"
        if [[ $expected == *.varies ]]; then
            without_numbers <"$room/got" >"$room/got.same"
            without_numbers <"$expected" >"$room/expected.same"
        else
            cp "$room/got" "$room/got.same"
            cp "$expected" "$room/expected.same"
        fi
        got=$'\n'$(cat "$room/got.same")
        # shellcheck disable=SC2053
        [[ $got == $(pattern_of "$room/expected.same") ]] || show=$room/got \
            fail "$page:$block: the example prints something else than the page shows"
    done
}

install_once() {
    [ -d "$room/prefix" ] || cmake --install "$build" --prefix "$room/prefix" >"$room/install" 2>&1 ||
        show=$room/install give_up "cmake --install"
}

# link_python DIRECTORY: put a python3 that has h5py there. The first one in PATH may lack it.
link_python() {
    local python
    while IFS= read -r python; do
        if "$python" -c 'import h5py' 2>/dev/null; then
            printf '#!/bin/sh\nexec %q "$@"\n' "$python" >"$1/python3" && chmod +x "$1/python3"
            return
        fi
    done < <(type -aP python3)
    return 1
}

# As `cairn scale` counts them.
has_two_cores() {
    run "$cairn" run --quiet -n 1 --costs --dir "$room/cores" -- true
    ! grep -q '"cores":1[,}]' "$room/cores/costs.json"
}

# The script of a page that has examples, in directories of its own.
prepare() {
    local page=$1 base=$2 item pkgconfig=
    mkdir -p "$base/checkout" "$base/empty" "$base/path" "$base/python"
    script_of "$page" "$base" "$base/checkout" "$base/empty"
    [ -s "$base.sh" ] || return 0
    if grep -q '^import h5py' "$page" && ! link_python "$base/python"; then
        left_out "$page: no python3 has h5py"
        return 0
    fi
    if grep -q '^cairn scale' "$base.sh" && ! has_two_cores; then
        left_out "$page: there is one core only"
        return 0
    fi
    for item in "$top"/* "$top/.ci"; do
        case ${item##*/} in build | cairn-*) continue ;; esac # what runs of the user's own left there
        ln -s "$item" "$base/checkout/"
    done
    ln -s "$build" "$base/checkout/build"
    printf '#!/bin/sh\n' >"$base/path/cmake" && chmod +x "$base/path/cmake" # what ./dev would build is built
    if grep -q '^at .*/empty' "$base.sh"; then
        install_once
        pkgconfig=$(find "$room/prefix" -name cairn.pc -printf '%h' -quit)
    fi
    cat - "$base.sh" >"$base.page" <<TEXT
set -e -o pipefail
export PKG_CONFIG_PATH='$pkgconfig' CMAKE_PREFIX_PATH='$room/prefix'
at() {
    echo "\$1" >'$base.at'
    exec >>'$base'."\$1".got 2>&1
    cd "\$2"
    case \$2 in */empty) PATH='$room/prefix/bin:$base/python:$PATH' ;; *) PATH='$base/path:$build/bin:$PATH' ;; esac
}
TEXT
    echo wait >>"$base.page"
}

# All examples of the pages, those of three pages at a time, since they wait more than they compute.
run_examples() {
    local page base
    for page in "$@"; do
        base=${page%.md}
        prepare "$page" "$room/page-${base//\//-}"
    done
    find "$room" -maxdepth 1 -name 'page-*.page' -print0 |
        xargs -0 -r -P 3 -I '{}' sh -c 'timeout -k 5 "$0" bash "$1" </dev/null 2>"$1.error"; echo $? >"$1.status"' \
            "$((limit * slowness))" '{}'
    for page in "$@"; do
        base=${page%.md}
        base=$room/page-${base//\//-}
        [ -f "$base.page" ] || continue
        [ "$(cat "$base.page.status")" -eq 0 ] || show=$base.$(cat "$base.at").got \
            fail "$page:$(cat "$base.at"): the example ended with status $(cat "$base.page.status")"
        compare "$page" "$base"
    done
}

if [ $# -gt 0 ]; then
    asked=()
    for page in "$@"; do
        [ -f "$page" ] || [ ! -f "docs/extras/$page.md" ] || page=docs/extras/$page.md
        [ -f "$page" ] || page=docs/reference/$page.md
        [ -f "$page" ] || give_up "there is no $page"
        asked+=("$page")
    done
    run_examples "${asked[@]}"
    report
fi

# ------------------------------------------------------------------------------------------------
# links and lines

run docs/site/check
[ "$code" -eq 0 ] || show=$out fail "docs/site/check"
install_once
run docs/site/check "$room/prefix/share/doc/cairn"
[ "$code" -eq 0 ] || show=$out fail "the links of the installed manual"

# ------------------------------------------------------------------------------------------------
# help texts and options

help_of() {
    run "$@" --help
    expect_code 0 "$(basename "$1") ${*:2} --help"
    [ -s "$out" ] || fail "$(basename "$1") ${*:2} --help: no text"
    awk -v name="$(basename "$1") ${*:2}" 'length > 80 { print name " --help: line " FNR " has " length " columns" }' "$out" >>"$room/wide"
    cat "$out" >>"$room/help"
}

options_in() {
    grep -ohE -- '(^|[^[:alnum:]-])--[a-z][a-z-]*[a-z]' "$@" | grep -oE -- '--.*' | sort -u
}

help_of "$cairn"
mapfile -t commands < <(sed -n '/^Commands.*:$/,/^$/s/^  \([a-z]\+\) .*/\1/p' "$out")
for command in "${commands[@]}"; do
    [[ $command =~ ^(help|version)$ ]] || help_of "$cairn" "$command"
done
for job in "$jobs"/*; do
    [ ! -f "$job" ] || [ ! -x "$job" ] || help_of "$job"
done
show=
while IFS= read -r line; do
    fail "$line"
done <"$room/wide"

# What can be run or asked for has its place in the manual.
for command in "${commands[@]}"; do
    [[ $command =~ ^(help|version)$ ]] || grep -q "cairn $command" "${for_users[@]}" || fail "docs/ do not name cairn $command"
done
for job in jobs/*; do
    name=$(basename "$job" .c)
    [ ! -f "$jobs/$name" ] || grep -q "^| \`$name\` |" docs/reference/jobs.md || fail "docs/reference/jobs.md has no row for $name"
done
mapfile -t functions < <(sed -nE 's/.*\.name = "([a-z_]+)".*/\1/p' src/extras/scan/function/function.c)
[ "${#functions[@]}" -ge 12 ] || fail "only ${#functions[@]} aggregate functions"
for function in "${functions[@]}"; do
    grep -q "\`${function}[(\`]" docs/extras/scan.md || fail "docs/extras/scan.md does not name the aggregate $function"
done

# Options of others, which the pages name too.
tr ' ' '\n' >"$room/others" <<'TEXT'
--array
--block-signal --build --cflags --config --cpus-per-task --data --data-binary --data-urlencode --exclusive --export --gpus-per-node --inject-checksums --robot --try-toolchain --install --libs --map-by --mca --mpi --no-kill --nodes --ntasks-per-node --open-mode
--bind-to --constraint --contain --containall --filesetdf --input --ntasks --pid --resume --variable --viscosity --wrap
--chdir --dependency --gres --host --jobid --mem --send-libs --no-requeue --parsable --test-only --wait
--output --oversubscribe --parallel --requeue --runtime-options --signal --time --unix-socket --with-ft
TEXT
options_in "$room/help" >"$room/offered"
options_in "${for_users[@]}" >"$room/documented"
for option in $(comm -23 "$room/offered" "$room/documented"); do
    fail "docs/ do not name $option, which a help text offers"
done
run "$cairn" run --help
for option in $(comm -23 <(options_in "$out") <(options_in docs/reference/running.md)); do
    [ "$option" = --help ] || fail "docs/reference/running.md does not name $option of cairn run"
done
# launchers.md is about the options of mpirun and srun.
mapfile -t of_cairn < <(printf '%s\n' README.md "${for_users[@]}" slurm/README.md | grep -vx docs/reference/launchers.md)
for option in $(options_in "${of_cairn[@]}" | comm -23 - <(sort -u "$room/offered" "$room/others")); do
    fail "no help text offers $option, which $(grep -lE -- "$option" README.md "${for_users[@]}" slurm/README.md | head -n 1) names"
done

# ------------------------------------------------------------------------------------------------
# names of the code

grep -rhoE '(cairn|CAIRN)_[A-Za-z0-9_]+' include src jobs slurm tests packaging CMakeLists.txt | sort -u >"$room/names"
while IFS= read -r name; do
    [[ $name == *_NAME ]] || grep -q "^$name" "$room/names" || fail "$(grep -lF -- "$name" "${pages[@]}" | head -n 1): there is no $name"
done < <(grep -ohE '(cairn|CAIRN)_[A-Za-z][A-Za-z0-9_]*[A-Za-z0-9]' "${pages[@]}" | sort -u)
while IFS= read -r path; do
    [[ $path =~ [A-Z]{3} ]] || compgen -G "$path" >/dev/null || fail "$(grep -lF -- "$path" "${pages[@]}" | head -n 1): there is no $path"
done < <(grep -ohE '`(src|tests|jobs|include|slurm)/[^` ]*`' "${pages[@]}" | tr -d '`' | sort -u)
# A page may leave out the first directories of a source file.
find src tests jobs include -type f -printf '/%p\n' >"$room/files"
while IFS= read -r path; do
    [[ $path != *heatdis* ]] || continue # files of other projects
    grep -q "/$path\$" "$room/files" || fail "$(grep -lF -- "$path" "${docs[@]}" | head -n 1): there is no $path"
done < <(grep -ohE '`[a-z_]+(/[a-z_0-9]+)+\.[ch]`' "${docs[@]}" | tr -d '`' | sort -u)
while IFS= read -r name; do
    grep -q "\`$name\`" docs/reference/environment.md || fail "docs/reference/environment.md does not name $name, which the environment may hold"
done < <(grep -E '^(SETTING|INTERNAL)' src/foundation/rundir/config.def | grep -oE '"CAIRN_[A-Z_]+"' | tr -d '"')
while IFS= read -r status; do
    grep -q "^| $status |" docs/reference/environment.md || fail "docs/reference/environment.md does not name the exit status $status"
done < <(sed -nE 's/^ *CAIRN_EXIT_[A-Z_]+ = ([0-9]+).*/\1/p' include/cairn/status.h)

# The API reference has every public function and status, and every procedure of the Fortran module.
while IFS= read -r name; do
    grep -qw "$name" docs/reference/api.md || fail "docs/reference/api.md does not describe $name"
done < <(grep -ohP '\bcairn_\w+(?=\()' include/cairn/*.h | sort -u && sed -nE 's/^ +X\((\w+),.*/CAIRN_\1/p' \
    include/cairn/status.h)
sed -n '/^## Fortran/,/^## /p' docs/reference/api.md >"$room/fortran"
while IFS= read -r name; do
    grep -qw "$name" "$room/fortran" || fail "docs/reference/api.md does not describe $name in Fortran"
done < <(grep -oP '(function|subroutine) \Kcairn_\w+' include/cairn/cairn.f90)
while IFS= read -r name; do
    grep -qw "$name" docs/reference/fortran.md || fail "docs/reference/fortran.md does not describe $name"
done < <(grep '^ *public ::' src/fortran/cairn.F90 | grep -oE 'cairn_\w+')

# Each heading of troubleshooting.md is part of a string in the source; "..." matches any text.
find src -name '*.[ch]' -exec sed -zE 's/"\s+(PRI\w+\s+)?"//g' {} + >"$room/source"
mapfile -t messages < <(sed -nE 's/^### .(.*).$/\1/p' docs/reference/troubleshooting.md)
[ "${#messages[@]}" -ge 20 ] || fail "docs/reference/troubleshooting.md has only ${#messages[@]} messages"
for message in "${messages[@]}"; do
    grep -qP "\"[^\"]*\\Q${message//.../\\E[^\"]*\\Q}\\E" "$room/source" ||
        fail "docs/reference/troubleshooting.md: the source has no message '$message'"
done

run_examples "${pages[@]}"
report
