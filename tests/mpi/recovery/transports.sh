#!/usr/bin/env bash
# timeout: 300
# wide
# covers: src/rank/recovery src/rank/channel src/protocols/flow src/command/supervisor/launcher
# Relaunch and recovery in place between two hosts, over TCP, UCX and libfabric. The last two run over
# their own TCP transports here. Every message between the hosts' ranks crosses the transport.
# shellcheck source=tests/mpi/common.sh
. "$(dirname "$0")/../common.sh"

use_named_hosts
printf 'stone slots=3\ncairn slots=3\n' >"$room/hosts"
dir=$room/dir
heat=("$jobs/heat" --size 240 --steps 300 --work 1000)
export CAIRN_KILL_WAITS=1
# UCX warns of a variable that it does not know, by default on standard output.
export UCX_TLS=tcp,self UCX_NET_DEVICES=lo UCX_NO_SUCH_SETTING=1 FI_PROVIDER=tcp,ofi_rxm FI_TCP_IFACE=lo
declare -A options=(
    [ob1]='--mca pml ob1 --mca btl self,tcp --mca btl_tcp_if_include lo'
    [ucx]='--mca pml ucx --mca pml_ucx_tls any --mca pml_ucx_devices any'
    [cm]="--mca pml cm --mca mtl ofi --mca mtl_ofi_provider_include 'tcp;ofi_rxm'"
)

run "$cairn" run --quiet --dir "$dir" -n 1 --interval off -- "$jobs/heat" --size 240 --steps 300
expect_code 0 "undisturbed"
cp "$out" "$room/heat"
printf '%s\n' '4 processes begin' '4 processes: the right answer' >"$room/layer"

# survives WHAT EXPECTED REPORT ARGUMENT...
survives() {
    local what="$pml: $1"
    echo "- $what"
    rm -rf "$dir"
    run "$cairn" run --dir "$dir" --hostfile "$room/hosts" -n 4 --interval 0.05 \
        --mpirun-args "--map-by node --mca pml_base_verbose 10 ${options[$pml]}" "${@:4}"
    expect_code 0 "$what"
    # A relaunch, which libfabric may need, repeats what the program prints before its restore.
    [ "$pml" != cm ] || sed -i '1!{/ processes begin$/d}' "$out"
    cmp -s "$out" "$room/$2" || show=$out fail "$what: other output"
    expect_text "$err" "done in .* $3" "$what"
    expect_no_text "$err" 'UCX|libfabric|^\[' "$what"
    grep -aq "component $pml selected" "$dir/log/mpirun.log" || fail "$what: another transport"
    [ "$pml" != ucx ] || grep -aq 'UCX  WARN' "$dir/log/mpirun.log" || fail "$what: the log lacks UCX's warning"
}

for pml in ob1 ucx cm; do
    # Over libfabric a send to a dead rank may never return, in any MPI program. The sender is then
    # replaced too, or the job relaunched (docs/internals/links.md).
    in_place='0 restarts' or_more=
    [ "$pml" != cm ] || in_place='[0-2] restarts?' or_more=+
    survives "a relaunch" heat '1 restart' --kill 1@50% -- "${heat[@]}"
    expect_text "$err" 'restarted from snapshot' "$pml: a relaunch"
    survives "in place, twice" heat "$in_place" --spares 2 --kill 0@30%,3@70% -- "${heat[@]}"
    expect_deaths "2$or_more" "$pml: in place, twice"
    survives "in place, during an all-to-all of libcairnmpi" layer "$in_place" --spares 1 -- \
        "$tools/layer_recover" 20 500 3:0:alltoall:5
    expect_deaths "1$or_more" "$pml: libcairnmpi"
done
report
