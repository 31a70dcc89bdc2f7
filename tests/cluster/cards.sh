#!/usr/bin/env bash
# timeout: 400
# covers: src/transparent/fabric src/transparent/companion/relay/cards.c src/foundation/os/host/devices.c
# covers: src/command/cli/check/findings.c src/command/probe tests/mpi/transparent/cards
# Jobs and `cairn check` on two hosts with mocked network cards: the fast network is used, or one
# warning says why not. Arguments choose some of the functions at the end.
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=../mpi/transparent/cards.bash
. "$top/tests/mpi/transparent/cards.bash"
# shellcheck source=../mpi/run/check.bash
. "$top/tests/mpi/run/check.bash"
# shellcheck source=../mpi/mpis/common.sh
. "$top/tests/mpi/mpis/common.sh"
use_named_hosts
export OMPI_MCA_pml=ob1 OMPI_MCA_btl=self,tcp OMPI_MCA_osc=^rdma,ucx # the companions leave the cards alone
printf '%s slots=2\n' one two >"$room/hostfile"
unused='a fast network is not used'

# The processes of a host get its sysfs, and what `on_host` has said.
mv "$room/agent" "$room/plain-agent"
cat >"$room/agent" <<AGENT
#!/usr/bin/env bash
[ "\$1" != -x ] || shift
export SYSFS_PATH=$room/sys/\$1 FI_PROVIDER_PATH=$room/providers
. "$room/sys/\$1/profile"
exec "$room/plain-agent" "\$@"
AGENT
chmod +x "$room/agent"

# new_case WHAT CARD...: both hosts have these.
new_case() {
    what=$1
    echo "- $what"
    rm -rf "$room/run"
    cards one "${@:2}" && cards two "${@:2}"
    on_host 'one two' :
}

# on_host 'HOST...' SHELL-COMMAND
on_host() {
    local host
    for host in $1; do
        echo "$2" >>"$room/sys/$host/profile"
    done
}

# expect_job WARNINGS [PATTERN]
expect_job() {
    expect_code 0 "$what"
    [ "$(cat "$out" "$err" | grep -c "$unused")" -eq "$1" ] || fail "$what: not $1 warnings"
    [ "$1" -eq 0 ] || expect_text "$err" "warning: $unused: $2" "$what"
}

# ring WARNINGS [PATTERN]: two ranks on each host.
ring() {
    run "$cairn" run --transparent -n "${ranks:-4}" --hostfile "$room/hostfile" --dir "$room/run" --interval off -- \
        "$tools/plain_ring" 3
    show=$err
    expect_job "$@"
    [[ ${2-} == *companions* ]] || expect_no_text "$err" 'through the companions' "$what"
}

check() {
    run "$cairn" check --mode transparent --hostfile "$room/hostfile" --memory 2M --timeout "$patience" "$@" "$room"
    read_report "$out"
}

warnings() {
    new_case "this libfabric lacks the provider" hfi1_0
    on_host two 'unset FI_PROVIDER_PATH'
    ring 1 'host two has the Omni-Path card hfi1_0, .* go by tcp: .*no suitable provider named opx; cure: .*fi_info'

    new_case "too little memory may be pinned" hfi1_0
    on_host 'one two' 'ulimit -l 64'
    ring 1 'host one .*: opx on hfi1_0: fi_endpoint: .*; cure: set ulimit -l unlimited .* 64.0 KiB'

    new_case "there is no libfabric" mlx5_0
    mkdir -p "$room/broken" && : >"$room/broken/libfabric.so.1"
    on_host 'one two' "export LD_LIBRARY_PATH=$room/broken"
    ring 1 'host one has the InfiniBand card mlx5_0, .* go through the companions: .*libfabric.so.1.*; cure: '

    new_case "a script chooses the libfabric of a program for another MPI" hfi1_0
    mkdir -p "$room/work"
    printf '%s\n' '#!/bin/sh' "export LD_LIBRARY_PATH=$room/broken" \
        "mpiexec.mpich -launcher ssh -launcher-exec $room/agent -hosts one,two true" >"$room/job.sh"
    chmod +x "$room/job.sh"
    run env -C "$room/work" "$cairn" --dir "$room/run" "$room/job.sh"
    show=$err expect_job 1 "host one .* go through the companions: $room/broken/libfabric.so.1"

    new_case "FI_PROVIDER excludes the card" hfi1_0
    FI_PROVIDER='tcp;ofi_rxm' ring 1 '.*FI_PROVIDER=tcp;ofi_rxm excludes opx; cure: set CAIRN_FABRIC to opx'

    new_case "one host has no VNI" cxi0
    on_host two 'export SLINGSHOT_VNIS=7'
    ring 1 'host one has the Slingshot card cxi0, .*fi_domain.*; cure: start the program with srun'

    new_case "the hosts have different VNIs" cxi0
    on_host one 'export SLINGSHOT_VNIS=6,9' && on_host two 'export SLINGSHOT_VNIS=7,9'
    ring 1 '.*host two is in another virtual network.*; cure: start the program with srun'

    new_case "the port of one host is down" hfi1_0
    cards one hfi1_0,down && on_host one :
    ring 1 'host two .* go by tcp: host one has no such card'

    new_case "a script with two steps" mlx5_0
    printf '#!/bin/sh\n' >"$room/job.sh"
    for _ in 1 2; do
        echo "mpirun -n 4 --hostfile $room/hostfile $tools/plain_ring 3 || exit" >>"$room/job.sh"
    done
    chmod +x "$room/job.sh"
    mkdir -p "$room/work"
    run env -C "$room/work" "$cairn" run --script --dir "$room/run" --interval off -- "$room/job.sh"
    show=$err expect_job 1 'host one has the InfiniBand card mlx5_0, .*; cure: .*needs an IP address'

    new_case "a script's log says that the chosen provider does not open" mlx5_0
    CAIRN_FABRIC=nonesuch run env -C "$room/work" "$cairn" run --script --dir "$room/run" --interval off -- \
        "$room/job.sh"
    show=$err expect_job 0
    expect_text "$err" 'warning: messages between hosts go through the companions, .*nonesuch' "$what"
}

silence() {
    new_case "all ports are down" mlx5_0,down cxi0,down
    ring 0
    new_case "a job on one host" mlx5_0
    ranks=2 ring 0
    new_case "the user has chosen TCP" mlx5_0
    CAIRN_FABRIC=tcp ring 0
    new_case "FI_PROVIDER is meant for Intel MPI, and the slower network is left alone" hfi1_0 mlx5_0
    FI_PROVIDER=psm3 ring 0
}

checks() {
    new_case "cairn check: the ranks take turns among the near cards" cxi0@8000-8100 cxi1@0-7999 cxi2@8000,0-7999
    on_host 'one two' 'export SLINGSHOT_VNIS=7; ulimit -l 2048'
    check -n 4
    expect_line ok devices 'cxi0 \(Slingshot\), cxi1'
    expect_line ok software 'glibc 2.*, libfabric [0-9]'
    expect_line ok fabric 'go directly, by cxi on cxi1'
    expect_line ok fabric 'go directly, by cxi on cxi2'
    expect_no_text "$lines" 'by cxi on cxi0' "$what"
    expect_line ok messages '8 B take [0-9.]+ us, .* 4 MiB reach [0-9.]+ [KMG]iB/s'
    expect_line weaker pinned 'pinned 1.0 MiB of memory, and ulimit -l allows 2.0 MiB'
    expect_line ok threads
    expect_line ok environment 'differ: .*SYSFS_PATH'
    expect_verdicts 'weaker pinned'

    new_case "cairn check: an unused card, GPUs, and a setting on one host" mlx5_0
    mkdir -p "$room"/sys/two/bus/pci/drivers/nvidia/{0000:01:00.0,0000:02:00.0,module}
    echo 0x030200 | tee "$room"/sys/two/bus/pci/drivers/nvidia/0000:0{1,2}:00.0/class >/dev/null
    on_host two 'export OMP_NUM_THREADS=3 PASSWORD=sesame'
    check --json
    expect_code 4 "$what"
    sed 's/^ *//; s/": /":/' "$out" | tr -d '\n' >"$room/json"
    for text in "\"fabric\",\"verdict\":\"weaker\",\"text\":\"$unused: [^\"]*mlx5_0[^\"]*\",\"cure\":\"have a libfabric" \
        '"devices","verdict":"ok","text":"2 GPUs of NVIDIA' '"gpus":\{"count":2,"vendor":"NVIDIA"\}' \
        '"environment","verdict":"weaker","text":"[^"]*: OMP_NUM_THREADS"' '"libfabric":"[0-9]+\.[0-9]+"' \
        '"cards":\[\{"name":"mlx5_0","network":"InfiniBand"\}\]' '"endpoints":\{"(net|tcp) on lo":\{"pinned":0,'; do
        expect_text "$room/json" "$text" "$what"
    done
    expect_no_text "$room/json" '"fabric","verdict":"ok"|sesame' "$what"
}

# check_real_efa LIBRARY: a guest gets no LD_PRELOAD. So its libfabric.so.1 is an empty library that
# needs the mock, and then the real one under another name.
check_real_efa() {
    local shim=$room/shim
    new_case "cairn check: a job is restored on the real efa of $1" efa_0 efa_1
    rm -rf "$shim" && mkdir "$shim"
    cc -shared -o "$shim/real.so" -x c /dev/null &&
        cc -shared -o "$shim/libfabric.so.1" -Wl,--no-as-needed "$tools/mock_rdma.so" "$shim/real.so" &&
        ln -sf "$1" "$shim/real.so" || give_up "$what: no library"
    on_host 'one two' "export LD_LIBRARY_PATH=$shim:${1%/*}"
    check -n 4
    expect_line ok fabric 'go directly, by efa on efa_0-rdm'
    expect_line ok fabric 'go directly, by efa on efa_1-rdm'
    expect_verdicts
}

system_efa() {
    check_real_efa "$(ldconfig -p | awk '$1 == "libfabric.so.1" { print $NF; exit }')"
}

libfabric_2() {
    if ! conda_install libfabric2; then
        left_out "libfabric 2: $mpi_missing"
        return
    fi
    libraries=$mpi_prefix/lib open_all_providers
    check_real_efa "$mpi_prefix/lib/libfabric.so.1"
}

[ $# -gt 0 ] || set -- warnings silence checks system_efa libfabric_2
for scenario; do
    "$scenario"
done
report
