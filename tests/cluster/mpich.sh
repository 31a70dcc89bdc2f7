#!/usr/bin/env bash
# timeout: 1500
# covers: src/command/supervisor/launcher src/mpi/front/mpich src/package tests/cluster/mpich
# A Cairn that is built on MPICH: Debian's, or with CARRIER=NAME one of ../mpi/mpis/common.sh. It is
# built without the optional parts in build/carrier-NAME, and installed.
# `bash mpich.sh NAME...` runs only those of the functions at the end.
# shellcheck source-path=SCRIPTDIR source=../mpi/transparent/steps.bash
. "$(dirname "$0")/../mpi/transparent/steps.bash"
# shellcheck source=../mpi/mpis/common.sh
. "$(dirname "$0")/../mpi/mpis/common.sh"
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
# shellcheck source=mpich/one_host.sh
. "$(dirname "$0")/mpich/one_host.sh"
# shellcheck source=mpich/carriers.sh
. "$(dirname "$0")/mpich/carriers.sh"
# shellcheck source=mpich/hosts.sh
. "$(dirname "$0")/mpich/hosts.sh"

# shellcheck source=environment/common.sh
. "$(dirname "$0")/environment/common.sh"

clean_up_more() {
    left_over | grep -vx "$$" | xargs -r kill -KILL 2>/dev/null
    end_hosts
}

export TMPDIR=$room/tmp
carrier=${CARRIER:-mpich}
prefix=$room/on-mpich
open_mpi_cairn=$cairn
plate=(--size 60 --steps 400) # of heat

# compile_commands BUILD: without the directories of MPI's headers.
compile_commands() {
    grep -s '^ *"command":' "$1/compile_commands.json" | sed -E 's/ -isystem [^ ]*(openmpi|mpich)[^ ]*//g'
}

objects_with_mpi() {
    ninja -C "$build" -t deps | awk -F : '/^[^ ]/ { object = $1 } /^ .*(openmpi|mpich|\/mpi[.]h)/ { print object }'
}

# Most sources include no header of MPI, and have the same command in the main build. mpich/reuse
# copies their objects from there.
list_reusable_objects() {
    [ -e "$build/.ninja_deps" ] || return
    grep -xFf <(compile_commands "$build") <(compile_commands "$1") | sed 's/.* -o \([^ ]*\) .*/\1/' |
        grep -vxFf <(objects_with_mpi) >"$1/reusable"
}

install_on_mpich() {
    local folder=$build/carrier-$carrier options=()
    command -v mpicc.mpich >/dev/null || skip "Debian's MPICH is not installed"
    if [ "$carrier" != mpich ]; then
        conda_mpi "$carrier"
        options=("-DMPI_C_COMPILER=$mpi_prefix/bin/mpicc")
        export MPICH_CC=gcc MPICH_CXX=g++ MPICH_FC=gfortran
    fi
    run cmake -S "$top" --preset mpich -B "$folder" -DBUILD_TESTING=OFF -DCAIRN_{SCAN,TABLES,VIEWERS,SERVE}=OFF \
        -DCMAKE_EXPORT_COMPILE_COMMANDS=ON "-DCMAKE_C_COMPILER_LAUNCHER=$top/tests/cluster/mpich/reuse" "${options[@]}"
    list_reusable_objects "$folder"
    [ "$code" -ne 0 ] || CAIRN_BUILD=$build limit=300 run cmake --build "$folder" --parallel "$(nproc)"
    [ "$code" -ne 0 ] || run cmake --install "$folder" --prefix "$prefix"
    [ "$code" -eq 0 ] || show=$out give_up "Cairn cannot be built on $carrier"
    cairn=$prefix/bin/cairn
    export PKG_CONFIG_PATH=$prefix/lib/pkgconfig
}

# The programs are built as a user would, although the mpicc in PATH is Open MPI's.
build_programs() {
    local mpicc flags
    mpicc=$(pkg-config --variable=mpicc cairnmpi)
    read -ra flags < <(pkg-config --cflags --libs cairnmpi)
    mkdir -p "$room/programs"
    "$mpicc" -w "$top/tests/mpi/libcairnmpi/layer_recover.c" -o "$room/programs/linked" "${flags[@]}" &&
        "$mpicc" "$top/tests/mpi/libcairnmpi/plain_ring.c" -o "$room/programs/ring" &&
        "$mpicc" "$top/tests/mpi/transparent/plain_steps.c" -o "$room/programs/steps" &&
        "$mpicc" -w "$top"/tests/mpi/libcairnmpi/{layer_calls.c,calls/*.c} -o "$room/programs/calls" &&
        cp "$tools/preload_linger.so" "$room/programs/" || give_up "the programs cannot be built"
    steps_of_open_mpi=${steps[0]}
    tools=$room/programs
}

make_answers() {
    make_reference 2
    run "$open_mpi_cairn" run --quiet -n 2 --dir "$room/plain" -- "$jobs/heat" "${plate[@]}"
    cp "$out" "$room/heat"
    grep -q '^checksum' "$room/heat" || give_up "heat has no answer"
}

install_on_mpich
build_programs
make_answers
[ $# -gt 0 ] || set -- refusals endings standard_input stopping job_is_killed linked_is_killed all_calls \
    transparent_is_killed job_script users_build check_passes other_carriers two_hosts environments in_slurm
for scenario; do
    began=$SECONDS
    "$scenario"
    echo "  $scenario: $((SECONDS - began)) s"
done
report
