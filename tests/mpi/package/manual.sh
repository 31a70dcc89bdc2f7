#!/usr/bin/env bash
# timeout: 240
# wide
# alone
# covers: README.md docs/guide docs/reference docs/named-state docs/extras jobs/examples src/command/cli
# main: README.md own-source
# The examples of the manual run, and print what their page shows. Its links work, also once it is
# installed. manual_names.sh compares the manual with the code. The guide's readers have the
# archive, so its pages are left to core_alone.sh, which makes one. It also runs own-source and
# the pages with the commands of concepts.md, which work with a build too.
#
#   manual.sh --archive FILE [PAGE...]
#                       the guide, with this archive, as an ordinary user with default settings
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
archive=
if [ "${1-}" = --archive ]; then
    archive=$(realpath -e "${2-}") || exit 2
    shift 2
    plain_environment=yes
else
    in_memory=yes
fi
. "$(dirname "$0")/../common.sh"

export OMPI_ALLOW_RUN_AS_ROOT=1 OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1 # readers are ordinary users
cd "$top" || exit 1
prefix=$room/prefix
reader=() # precedes the commands of a page

is_for_archive() {
    [[ $1 == docs/guide/* && $1 != */own-source.md ]]
}

# Installs the archive by the guide's own two lines, which name that for x86-64.
unpack_archive() {
    local lines name=${archive##*/}
    has_ordinary_user /bin/sh || exit 77
    mkdir -m 777 "$room/home"
    reader=("${ordinary[@]}" env -C "$room/home" "HOME=$room/home")
    install -m 644 "$archive" "$room/home/${name%-*}-x86_64.tar.gz"
    lines=$(grep -A 1 '^tar xf ' docs/guide/install.md)
    run "${reader[@]}" bash -ec "$lines; command -v cairn"
    prefix=$(<"$out")
    prefix=${prefix%/bin/cairn}
    [[ $prefix == "$room"/home/* ]] || give_up "docs/guide/install.md does not install the archive"
}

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
        inside && kind == "sh" && /^[.][/]dev test/ { next } # .ci/run runs it
        # A busy machine must not come to the kill before there is a snapshot.
        inside && kind == "sh" && /cairn (run |scan |-).*--kill/ && !/--survive/ {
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
    sed -E '/^cairn:( run:)? +([0-9]+%|step [0-9])/d; s/[[:space:]]+$//
        /^cairn:( run:)? this run is protected: /d
        /^cairn:( run:)? rank [0-9]+ died; the job is relaunched unless /d' "$1"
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
    [ -d "$prefix" ] || cmake --install "$build" --prefix "$prefix" >"$room/install" 2>&1 ||
        show=$room/install give_up "cmake --install"
}

# The archive gets its library as the guide says, but without optimisation, which saves time.
build_library_once() {
    [ -z "$archive" ] || [ -d "$prefix/lib" ] ||
        "${reader[@]}" "$prefix/bin/cairn-build-library" -DCMAKE_BUILD_TYPE=None >"$room/install" 2>&1 ||
        show=$room/install give_up "cairn-build-library"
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
    run "$cairn" run --named-state --quiet -n 1 --costs --dir "$room/cores" -- true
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
        ! grep -q pkg-config "$base.sh" || build_library_once
        pkgconfig=$(find "$prefix" -name cairn.pc -printf '%h' -quit)
    fi
    cat - "$base.sh" >"$base.page" <<TEXT
set -e -o pipefail
trap 'echo "after \$SECONDS s: \$BASH_COMMAND" >>"$base.commands"' DEBUG
export PKG_CONFIG_PATH='$pkgconfig' CMAKE_PREFIX_PATH='$prefix'
at() {
    echo "\$1" >'$base.at'
    exec >>'$base'."\$1".got 2>&1
    cd "\$2"
    case \$2 in */empty) PATH='$prefix/bin:$base/python:$PATH' ;; *) PATH='$base/path:$build/bin:$PATH' ;; esac
}
TEXT
    echo wait >>"$base.page"
}

# run_pages AT-ONCE GREP-OPTION: the pages that run nbody (-l), or the others (-L).
run_pages() {
    find "$room/pages" -maxdepth 1 -name 'page-*.page' -exec grep -ZE "$2" 'nbody|dev demo' {} + |
        xargs -0 -r -P "$1" -I '{}' "${reader[@]}" \
            sh -c 'timeout -k 5 "$0" bash "$1" </dev/null 2>"$1.error"; echo $? >"$1.status"' \
            "$((limit * slowness))" '{}'
}

# Most pages wait more than they compute. Those with nbody keep two cores busy, so they take turns.
run_examples() {
    local page base others
    for page in "$@"; do
        base=${page%.md}
        prepare "$page" "$room/pages/page-${base//\//-}"
    done
    [ "${#ordinary[@]}" -eq 0 ] || chown -hR 65534:65534 "$room/pages"
    run_pages 2 -L &
    others=$!
    run_pages 1 -l
    wait "$others"
    for page in "$@"; do
        base=${page%.md}
        base=$room/pages/page-${base//\//-}
        [ -f "$base.page" ] || continue
        [ "$(cat "$base.page.status")" -eq 0 ] || show=$base.$(cat "$base.at").got \
            fail "$page:$(cat "$base.at"): the example ended with status $(cat "$base.page.status")"
        [ "$(cat "$base.page.status")" -eq 0 ] || tail -n 3 "$base.commands"
        compare "$page" "$base"
    done
}

[ -z "$archive" ] || unpack_archive
if [ $# -gt 0 ]; then
    asked=()
    for page in "$@"; do
        for file in docs/{reference,guide,named-state,extras}/"$page".md; do
            [ -f "$page" ] || [ ! -f "$file" ] || page=$file
        done
        [ -f "$page" ] || give_up "there is no $page"
        asked+=("$page")
    done
    run_examples "${asked[@]}"
    report
fi

of_archive=(tests/mpi/package/archive/{guide,library}.md docs/guide/own-source.md)
of_archive+=(docs/extras/{concepts,replicated-tables,rest,scan}.md)
of_build=()
while read -r page; do
    if is_for_archive "$page"; then
        of_archive+=("$page")
    else
        of_build+=("$page")
    fi
done < <(grep -rlE --include='*.md' '^ *```sh example' ./*.md slurm data docs | sed 's,^\./,,' | sort)
if [ -n "$archive" ]; then
    run_examples "${of_archive[@]}"
    report
fi

run docs/site/check
[ "$code" -eq 0 ] || show=$out fail "docs/site/check"
install_once
run docs/site/check "$prefix/share/doc/cairn"
[ "$code" -eq 0 ] || show=$out fail "the links of the installed manual"

run_examples "${of_build[@]}"
report
