#!/usr/bin/env bash
# wide
# covers: docs include src jobs
# The manual's prose agrees with the code; basic.manual_tables checks its generated tables. The
# options, functions, variables and files that it names exist, and so do the messages of both
# troubleshooting pages. api.md covers the public headers. Help texts are at most 80 columns wide.
in_memory=yes
. "$(dirname "$0")/../common.sh"

cd "$top" || exit 1
mapfile -t docs < <(find docs -name '*.md' | sort)
pages=(README.md ARCHITECTURE.md CONTRIBUTING.md CHANGELOG.md slurm/README.md data/README.md "${docs[@]}")
mapfile -t for_users < <(find docs/guide docs/reference docs/named-state docs/extras -name "*.md" | sort)

# ------------------------------------------------------------------------------------------------
# help texts and options

help_of() {
    run "$@" --help
    expect_code 0 "$(basename "$1") ${*:2} --help"
    [ -s "$out" ] || fail "$(basename "$1") ${*:2} --help: no text"
    ! grep '.\{81\}' "$out" >"$room/wide" || show=$room/wide fail "${1##*/} ${*:2} --help: more than 80 columns"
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

# What can be run or asked for has its place in the manual.
for job in jobs/*; do
    name=$(basename "$job" .c)
    [ ! -f "$jobs/$name" ] || grep -q "^| \`$name\` |" docs/named-state/jobs.md ||
        fail "docs/named-state/jobs.md has no row for $name"
done
mapfile -t functions < <(sed -nE 's/.*\.name = "([a-z_]+)".*/\1/p' src/extras/scan/function/function.c)
[ "${#functions[@]}" -ge 12 ] || fail "only ${#functions[@]} aggregate functions"
for function in "${functions[@]}"; do
    grep -q "\`${function}[(\`]" docs/extras/scan.md || fail "docs/extras/scan.md does not name the aggregate $function"
done

# Options of others, which the pages name too. The last line has a prefix and an alias of Cairn.
tr ' ' '\n' >"$room/others" <<'TEXT'
--array --bind-to --block-signal --build --cflags --chdir --config --constraint --contain
--containall --cpus-per-task --data --data-binary --data-urlencode --dependency --exclusive --export
--filesetdf --gpus-per-node --gres --host --inject-checksums --input --install --jobid --libs
--map-by --mca --mem --mpi --no-kill --no-requeue --nodes --ntasks --ntasks-per-node --open-mode
--output --oversubscribe --parallel --parsable --pid --requeue --resume --robot --runtime-options
--send-libs --signal --test-only --time --try-toolchain --unix-socket --variable --viscosity --wait
--with-ft --wrap
--check-contrib --fetch --foreground --output-dir --override-channels --preserve-status
--app --bind --cleanenv --cwd --die-with-parent --env --env-file --fakeroot --home --mount --net
--no-eval --no-home --no-init --no-mount --no-umask --nv --overlay --pwd --rocm --scratch
--unshare-user --unsquash --userns --writable-tmpfs
--archive --cpus --gpus --leg --nodelist --nproc-per-node --overlap --partition --standalone
--compat --no-env --no-pid --no-privs --now --profile --rm --stop-timeout --tmpdir --underlay
--authfile --cpu-bind --disable-cache --no-https --tag-output
--cairn --np
TEXT
options_in "$room/help" >"$room/offered"
# launchers.md is about the options of mpirun and srun.
mapfile -t of_cairn < <(printf '%s\n' README.md "${for_users[@]}" slurm/README.md | grep -v /launchers.md)
for option in $(options_in "${of_cairn[@]}" | comm -23 - <(sort -u "$room/offered" "$room/others")); do
    fail "no help text offers $option, which $(grep -lF -- "$option" "${of_cairn[@]}" | head -n 1) names"
done

# ------------------------------------------------------------------------------------------------
# names of the code

page_with() {
    grep -lF -- "$1" "${pages[@]}" | head -n 1
}

grep -rhoE '(cairn|CAIRN)_[A-Za-z0-9_]+' include src jobs slurm tests packaging CMakeLists.txt | sort -u >"$room/names"
while IFS= read -r name; do
    [[ $name == *_NAME ]] || grep -q "^$name" "$room/names" || fail "$(page_with "$name"): there is no $name"
done < <(grep -ohE '(cairn|CAIRN)_[A-Za-z][A-Za-z0-9_]*[A-Za-z0-9]' "${pages[@]}" | sort -u)
while IFS= read -r path; do
    [[ $path =~ [A-Z]{3} ]] || compgen -G "$path" >/dev/null || fail "$(page_with "$path"): there is no $path"
done < <(grep -ohE '`(src|tests|jobs|include|slurm)/[^` ]*`' "${pages[@]}" | tr -d '`' | sort -u)
# A page may leave out the first directories of a source file.
find src tests jobs include -type f -printf '/%p\n' >"$room/files"
while IFS= read -r path; do
    [[ $path != *heatdis* ]] || continue # files of other projects
    grep -q "/$path\$" "$room/files" || fail "$(page_with "$path"): there is no $path"
done < <(grep -ohE '`[a-z_]+(/[a-z_0-9]+)+\.[ch]`' "${docs[@]}" | tr -d '`' | sort -u)

# The API reference has every public function and status, and every procedure of the Fortran module.
while IFS= read -r name; do
    grep -qw "$name" docs/named-state/api.md || fail "docs/named-state/api.md does not describe $name"
done < <(grep -ohP '\bcairn_\w+(?=\()' include/cairn/*.h | sort -u && sed -nE 's/^ +X\((\w+),.*/CAIRN_\1/p' \
    include/cairn/status.h)
sed -n '/^## Fortran/,/^## /p' docs/named-state/api.md >"$room/fortran"
while IFS= read -r name; do
    grep -qw "$name" "$room/fortran" || fail "docs/named-state/api.md does not describe $name in Fortran"
done < <(grep -oP '(function|subroutine) \Kcairn_\w+' include/cairn/cairn.f90)
while IFS= read -r name; do
    grep -qw "$name" docs/named-state/fortran.md || fail "docs/named-state/fortran.md does not describe $name"
done < <(grep '^ *public ::' src/fortran/cairn.F90 | grep -oE 'cairn_\w+')

# Each heading of a troubleshooting page is part of a string in the source; "..." matches any text.
find src -name '*.[ch]' -exec sed -zE 's/"\s+(PRI\w+\s+)?"//g' {} + >"$room/source"
for page in docs/{reference,named-state}/troubleshooting.md; do
    mapfile -t messages < <(sed -nE 's/^### .(.*).$/\1/p' "$page")
    [ "${#messages[@]}" -ge 10 ] || fail "$page has only ${#messages[@]} messages"
    for message in "${messages[@]}"; do
        grep -qP "\"[^\"]*\\Q${message//.../\\E[^\"]*\\Q}\\E" "$room/source" ||
            fail "$page: the source has no message '$message'"
    done
done

# The page of recipes shows the files that are installed and tested.
for recipe in packaging/recipes/{Dockerfile,*.yaml,*.service,*.sub,snakemake/*}; do
    [[ $(<docs/reference/recipes.md) == *"$(<"$recipe")"* ]] || fail "docs/reference/recipes.md differs from $recipe"
done
report
