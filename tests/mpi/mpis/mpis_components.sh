#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/transparent/remote/openmpi tests/mpi/mpis/components
# The program's Open MPI, 4.1 or 5, loads none of the components that a site has added, whatever the
# site's files and the user's variables select, and is saved and restored.
in_memory=yes
# shellcheck source=tests/mpi/mpis/ways.bash
. "$(dirname "$0")/ways.bash"

mpirun --version | grep -q 'Open MPI' || skip "Cairn's own MPI is not Open MPI"
gcc -D_GNU_SOURCE -shared -fPIC "$top/tests/mpi/mpis/components/mock.c" -o mock.so || give_up "the mock"
mkdir added added/pmix etc
for framework in accelerator allocator btl coll ess fbtl fcoll fs hook io memory mpool mtl op osc patcher pmix pml \
    rcache schizo sharedfp shmem smsc topo; do
    cp mock.so "added/mca_${framework}_site.so"
done
for name in pmix/pmix_mca_{psec,gds,pcompress,bfrops}_site hwloc_site; do
    cp mock.so "added/$name.so"
done
printf '%s\n' 'btl = tcp,site' 'smsc = site' 'fs = site' >etc/openmpi-mca-params.conf
printf '%s\n' 'pml = site' 'coll = site' >etc/openmpi-mca-params-override.conf

loaded() {
    find "$work" -name '*_site.so' -printf '%f\n' | sort | xargs
}

# check MPI OMPI_INFO IO
check() {
    local site selected framework
    echo "- $1, with $3"
    build_with "$1" job "$top/tests/mpi/mpis/components/job.c"
    site=("OMPI_MCA_mca_base_component_path=$room/added:$("$2" --path pkglibdir --parsable | cut -d: -f3)"
        "PMIX_MCA_mca_base_component_path=$room/added/pmix" "HWLOC_PLUGINS_PATH=$room/added")
    selected=("OPAL_SYSCONFDIR=$room/etc" OMPI_MCA_{osc,ompi_op,mpool,topo}"=site" PMIX_MCA_psec=site
        "OMPI_MCA_io=$3")
    for framework in btl hook io mpool rcache smsc; do
        selected+=("OMPI_MCA_${framework}_base_verbose=10")
    done

    fresh
    run "${as_user[@]}" "${site[@]}" OMPI_MCA_ess_singleton_isolated=1 "$room/job"
    [[ $(loaded) == *mca_btl_site*mca_fs_site* ]] || fail "$1 alone has loaded only: $(loaded)"

    fresh
    rm -f "$room/go"
    begin_transparent -n 2 --interval off -- env "${site[@]}" "${selected[@]}" PMIX_MCA_ptl_base_verbose=2 \
        sh -c 'exec "$0" "$1" 2>"said.$PMI_RANK"' "$room/job" "$room/go"
    await_text "$out" '^ready' 2
    take_snapshot
    kill_program 1
    await_recoveries 1
    touch "$room/go"
    finish
    expect_code 0 "$1"
    has_lines "$out" '^read 2$' 2 || fail "$1: the results"
    [ -z "$(loaded)" ] || fail "$1 has loaded $(loaded)"
    # This covers the components that are linked into Open MPI 5.
    sed -n 's/.*found loaded component //p' "$work/said.0" | sort -u | xargs >found
    [[ $(<found) =~ ^ompio\ romio[0-9]+\ self$ ]] || fail "$1 has found $(<found)"
    expect_text "$work/said.0" "Selected io module $3" "$1"
    [ "$1" = own ] || expect_text "$work/said.0" 'looking for system server at /dev/null/' "$1"

    fresh
    run_transparent --script -- "$2"
    show=$out expect_text "$out" 'MCA btl: tcp' "$1: ompi_info"
}

check own ompi_info ompio
conda_mpi ompi5
check ompi5 "$mpi_prefix/bin/ompi_info" ompio
check ompi5 "$mpi_prefix/bin/ompi_info" romio341
report
