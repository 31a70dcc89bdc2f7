# shellcheck shell=bash disable=SC2154 # the variables are those of make.sh
# Fills $tree with Cairn's files, what they need of conda-forge's packages, and the licences.

glibc='^(ld-linux-(x86-64|aarch64)|lib(c|m|dl|rt|util|pthread|resolv))\.so\.[0-9]+$'
taken=() # the files of $conda that are in the archive

# elf_files DIRECTORY
elf_files() {
    local file magic
    find "$1" -type f \( -perm -u+x -o -name '*.so*' \) | sort | while read -r file; do
        read -rN 4 magic <"$file" && [ "$magic" = $'\177ELF' ] && echo "$file" || true
    done
}

# needed FILE: the libraries that it names, except glibc's.
needed() {
    readelf -d "$1" | sed -n 's/.*(NEEDED).*\[\(.*\)\]$/\1/p' | grep -Ev "$glibc" || true
}

soname() {
    readelf -d "$1" | sed -n 's/.*(SONAME).*\[\(.*\)\]$/\1/p'
}

# take PATH [DESTINATION]: a file of $conda, and the libraries that it needs.
take() {
    local to=$tree/$carrier/${2:-$1}
    [ ! -e "$to" ] || return 0
    install -D -m "$([[ $1 == bin/* ]] && echo 755 || echo 644)" "$conda/$1" "$to"
    taken+=("$(realpath --relative-to="$conda" "$conda/$1")")
    [[ $1 != bin/* && $1 != lib/* ]] || take_needed "$to"
}

take_needed() {
    local library
    for library in $(needed "$1"); do
        if [ -e "$conda/lib/$library" ]; then
            take "lib/$library"
        fi
    done
}

take_carrier() {
    local file soname
    for file in $(elf_files "$tree"); do
        take_needed "$file"
    done
    cd "$conda" || exit
    # These libraries are loaded by dlopen; glibc needs libgcc_s to cancel a thread.
    for file in bin/{mpirun,prte,prted,ompi_info} lib/{libcurl.so.4,libfabric.so.1,libgcc_s.so.1} lib/pmix/*.so \
        lib/ucx/libuct_{cma,ib,ib_mlx5,rdmacm}.so.0 share/{openmpi,prte,pmix}/help-*.txt \
        etc/{openmpi,prte,pmix}-mca-params.conf etc/prte-default-hostfile; do
        take "$file"
    done
    for file in lib/libibverbs/*.so; do
        if [ -L "$file" ]; then # such a driver is also a library, and must not be loaded twice
            soname=$(soname "$file")
            take "lib/$soname"
            ln -s "$soname" "$tree/$carrier/lib/${file##*/}"
        else
            take "$file" "lib/${file##*/}"
        fi
    done
    ln -s prte "$tree/$carrier/bin/prterun"
    mkdir "$tree/$carrier/lib/openmpi"
    # UCC's own modules are left out.
    echo 'coll = ^ucc' >>"$tree/$carrier/etc/openmpi-mca-params.conf"
    # PMIx's store in shared memory may choose an impossible address for itself.
    echo 'gds = hash' >>"$tree/$carrier/etc/pmix-mca-params.conf"
    cd "$OLDPWD" || exit
}

# replace_prefix FILE PREFIX: in the strings of a binary file, which keep their places.
replace_prefix() {
    OLD=$conda NEW=$2 perl -0777 -pi -e 's{\Q$ENV{OLD}\E[^\0]*}{
        my $old = $&;
        (my $new = $old) =~ s/\Q$ENV{OLD}\E/$ENV{NEW}/g;
        $new . "\0" x (length($old) - length($new))}ge' "$1"
}

# Open MPI's parts find their files by location.c. The other libraries read the system's /etc.
relocate() {
    local file library=libcarrier.so # with libcairn in its name, programs would seem to name their state
    for file in $(elf_files "$tree/$carrier"); do
        case ${file##*/} in
        mpirun | prte | prted | ompi_info | libmpi.* | libopen-pal.* | libprrte.* | libpmix.*)
            replace_prefix "$file" /carrier
            echo 'getenv cairn_carrier_getenv' >"$work/renames"
            [[ $file != */libprrte.* && $file != */bin/prte ]] ||
                echo 'PMIx_Argv_free cairn_carrier_argv_free' >>"$work/renames"
            patchelf --clear-symbol-version getenv "$file"
            patchelf --rename-dynamic-symbols "$work/renames" "$file"
            patchelf --add-needed $library "$file"
            ;;
        *) ! grep -qF "$conda" "$file" || replace_prefix "$file" '' ;;
        esac
    done
    "$cc" -std=c23 -D_GNU_SOURCE -O2 -s -Wall -Wextra -shared -fPIC "$here"/{location,late_free}.c -ldl \
        -o "$tree/$carrier/lib/$library"
}

# HDF5 needs libcurl only for its S3 driver, which Cairn never selects. libcurl would bring a
# libstdc++ into the programs that link Cairn's library, where it would conflict with their own.
detach_curl_from_hdf5() {
    local file
    file=$tree/$carrier/lib/$(soname "$conda/lib/libhdf5.so")
    nm -D --undefined-only "$file" | awk '$2 ~ /^curl_/ { print $2, "abort" }' >"$work/renames"
    patchelf --rename-dynamic-symbols "$work/renames" "$file"
    patchelf --remove-needed libcurl.so.4 "$file"
}

# DT_RPATH takes precedence over LD_LIBRARY_PATH, unlike DT_RUNPATH. What runs in the user's program
# gets no path to the carrier: a front uses the program's MPI, and cairn-fabric prefers the site's
# libfabric.
set_paths() {
    local file path
    for file in $(elf_files "$tree"); do
        readelf -d "$file" | grep -q NEEDED || continue
        path=\$ORIGIN/$(realpath --relative-to="${file%/*}" "$tree/$carrier/lib")
        case ${file#"$tree"/libexec/cairn/} in
        transparent/*.so | transparent/cairn-fabric | transparent/cairn-container) path=\$ORIGIN ;;
        transparent/cairn-standin | carrier/lib/ucx/*) path=\$ORIGIN:$path ;;
        esac
        patchelf --force-rpath --set-rpath "$path" "$file"
    done
}

copy_licences() {
    local to=$tree/share/doc/cairn/licenses record package version build licence source count
    mkdir "$to"
    printf '%s\n' "${taken[@]}" | jq -Rn '[inputs | {(.): true}] | add' >"$work/taken.json"
    printf '%-16s %-10s %-24s %s\n' PACKAGE VERSION BUILD LICENSE >"$to/PACKAGES.txt"
    count=$(jq -n --slurpfile taken "$work/taken.json" '$taken[0] | keys - [inputs.files[]] | length' \
        "$conda"/conda-meta/*.json)
    [ "$count" -eq 0 ] || die "$count of the files in $work/taken.json belong to no package"
    record='[.name, .version, .build, .link.source, .license] | @tsv'
    while IFS=$'\t' read -r package version build source licence; do
        printf '%-16s %-10s %-24s %s\n' "$package" "$version" "$build" "$licence" >>"$to/PACKAGES.txt"
        if [ -d "$source/info/licenses" ]; then
            cp -RL "$source/info/licenses" "$to/$package"
        elif [[ $licence == GPL-3.0*GCC-exception* ]]; then # these packages have only the exception
            install -D -m 644 -t "$to/$package" "$source"/share/licenses/*/* \
                "$(jq -r .link.source "$conda"/conda-meta/binutils_impl_*.json)/info/licenses/COPYING3"
        else
            die "$source has no licences; remove $work to fetch the package again"
        fi
    done < <(
        jq -r --slurpfile taken "$work/taken.json" "select(any(.files[]; \$taken[0][.])) | $record" \
            "$conda"/conda-meta/*.json
        jq -r "$record" "$work"/mpich/conda-meta/*.json
    )
}

collect() {
    quietly cmake --install "$work/build" --prefix "$tree" --component runtime --strip
    rm -r "${tree:?}/lib" # cairn-build-library builds these libraries for the site's MPI
    take_carrier
    elf_files "$tree/$carrier" | xargs strip --strip-unneeded
    relocate
    detach_curl_from_hdf5
    set_paths
    copy_licences
}
