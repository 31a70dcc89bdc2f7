# shellcheck shell=bash disable=SC2034,SC2154 # the variables are shared with common.sh and the tests
# Mocks of network cards (cards/mock.h, cards/provider.c). Read after tests/mpi/common.sh.

[ -f "$tools/mock_rdma.so" ] || skip "this build lacks the headers of libfabric or of rdma-core"
fabric=$build/libexec/cairn/cairn-fabric
unset FI_PROVIDER
mkdir "$room/providers" "$room/sys"
cp "$tools/mock_provider.so" "$room/providers/libopx-fi.so"
cp "$tools/mock_provider.so" "$room/providers/libcxi-fi.so"

# cards HOST [CARD...]: makes $room/sys/HOST the sysfs of a host with these cards. A card is
# NAME[,IP-ADDRESS|,down][@PROCESSORS], and its name tells its kind.
cards() {
    local root=$room/sys/$1 card name detail driver place device number=0
    rm -rf "$root"
    mkdir -p "$root"/class/{infiniband,infiniband_verbs,cxi}
    echo 6 >"$root/class/infiniband_verbs/abi_version"
    for card in "${@:2}"; do
        IFS=, read -r name detail <<<"${card%@*}"
        driver=${name%%[_0-9]*}
        place=$root/class/infiniband/$name device=$root/devices/0000:0$((++number)):00.0
        [ "$driver" != cxi ] || place=$root/class/cxi/$name
        mkdir -p "$place/ports/1" "$device/net/hsn0" "$root/drivers/$driver"
        ln -s "$device" "$place/device" && ln -s "$root/drivers/$driver" "$device/driver"
        [[ $card != *@* ]] || echo "${card#*@}" >"$device/local_cpulist"
        if [ "$detail" = down ]; then
            echo '1: DOWN' >"$place/ports/1/state" && echo down >"$device/net/hsn0/operstate"
        else
            echo '4: ACTIVE' >"$place/ports/1/state" && echo up >"$device/net/hsn0/operstate"
            [[ $driver != efa && $driver != mlx ]] || echo "${detail:-$driver}" >"$place/mock"
        fi
    done
}

# on_cards [NAME=VALUE...] COMMAND...: runs it on the host `here`.
on_cards() {
    run env "SYSFS_PATH=$room/sys/here" "LD_PRELOAD=$tools/mock_rdma.so" "FI_PROVIDER_PATH=$room/providers" \
        FI_TCP_IFACE=lo ${libraries:+"LD_LIBRARY_PATH=$libraries"} "$@"
    cat "$err" >>"$out"
    show=$out
}

# expect_device PATTERN [NAME=VALUE...]
expect_device() {
    on_cards "${@:2}" "$fabric"
    expect_code 0 "$what"
    expect_text "$out" "^$1\$" "$what"
}

# pinned KIND: the sum in the log, in KiB.
pinned() {
    awk -v kind="^($1)\$" '$1 == "pin" && $2 ~ kind { sum += $3 } END { print int(sum / 1024) }' "$out"
}

# expect_pinned MOST-MIB RANKS [exchange]: with a connection to every rank, if there are any.
expect_pinned() {
    local fixed all
    on_cards MOCK_CARDS_LOG=1 "$tools/program_connector" "${@:2}"
    expect_code 0 "$what"
    fixed=$(pinned 'memory|completions|receives')
    all=$(((fixed + $2 * $(pinned connection)) / 1024))
    echo "  $2 ranks: $(pinned completions) KiB of completions, $fixed KiB in all," \
        "and $(pinned connection) KiB for each connection"
    ((fixed > 0 && all <= $1)) || fail "$what: $2 ranks pin $all MiB each"
}

# Tries the libfabric in $libraries, or else the system's.
open_all_providers() {
    what="the real efa opens, and carries frames and bulks"
    echo "- $what"
    cards here efa_0 efa_1
    expect_device 'efa on efa_0-rdm'
    expect_device 'efa on efa_1-rdm' CAIRN_FABRIC_TURN=3 FI_PROVIDER=psm3
    expect_pinned 160 16384 exchange

    what="the real verbs opens, and pins a bounded amount"
    echo "- $what"
    cards here mlx5_0,10.0.0.1 mlx5_1,10.0.1.1 mlx5_2,10.0.0.2 mlx5_3,10.0.0.3
    expect_pinned 40 2
    expect_pinned 128 16384
    (($(pinned connection) > 0)) || fail "$what: no connection was made"

    what="ranks take turns among the near cards of one subnet"
    echo "- $what"
    expect_device 'verbs;ofi_rxm on mlx5_2' CAIRN_FABRIC_TURN=1
    expect_device 'verbs;ofi_rxm on mlx5_3' CAIRN_FABRIC_TURN=1 CAIRN_FABRIC_NEAR=mlx5_1,mlx5_2,mlx5_3
    expect_device 'verbs;ofi_rxm on mlx5_0' CAIRN_FABRIC_NEAR=mlx5_1
    expect_device 'verbs;ofi_rxm on mlx5_1' CAIRN_FABRIC_TURN=1 CAIRN_FABRIC_ADDRESS=10.0.1.1

    what="the mocks of opx and cxi open"
    echo "- $what"
    cards here hfi1_0
    expect_device 'opx on hfi1_0'
    cards here cxi0 cxi1
    expect_device 'cxi on cxi1' SLINGSHOT_VNIS=7 CAIRN_FABRIC_TURN=1
}
