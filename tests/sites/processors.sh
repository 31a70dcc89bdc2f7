#!/usr/bin/env bash
# Runs move between this host and two emulated processors with other layouts of registers. They keep
# full registers, return from handlers that began elsewhere, and bind functions after each move.
# long
# alone
# timeout: 900
# covers: src/foundation/arch/x86_64
# shellcheck source=tests/sites/common.sh
. "$(dirname "$0")/common.sh"
# shellcheck source=tests/sites/vm/cluster.sh
. "$(dirname "$0")/vm/cluster.sh"
limit=200
place=$room/moves
grep -qw avx2 /proc/cpuinfo || skip "this host lacks AVX2"

# The emulator has no AVX-512. MPX also enlarges what the dynamic linker saves, and PKRU gives a
# frame the size that it has on Cascade Lake.
narrow=Haswell-noTSX,-erms,check=off
wide=$narrow,+mpx,+pku
older='GLIBC_TUNABLES=glibc.cpu.hwcaps=-AVX512F,-AVX512CD,-AVX512BW,-AVX512DQ,-AVX512VL,-XSAVEC,-RTM'

# visit RUN STAGE WORDS...: runs `cairn WORDS` with the gates before STAGE open, and stops it there.
# The run's directory has the same path on every host, and travels through $shared.
cat >"$room/visit" <<'END'
run=$1 stage=$2 && shift 2
mkdir -p "$shared/$run" "$place" && rm -rf "${place:?}/$run" && cp -a "$shared/$run" "$place" || exit
cd "$place/$run" && mkdir -p gates || exit
for ((gate = 1; gate < stage; gate++)); do : >"gates/$gate"; done
: >"$place/said"
cairn "$@" >>"$place/said" </dev/null &
pid=$!
grep -qx "stage $stage" <(tail -n +1 -f --pid=$pid "$place/said") && kill -TERM $pid
wait $pid
code=$?
cat "$place/said"
rm -rf "${shared:?}/$run" && cp -a "$place/$run" "$shared" && exit $code
END
chmod 644 "$room/visit"

boot() {
    ! vm_is_on a || vm_power_off a
    vm_processor=$1 vm_boot a
    cp "$room/visit" "$shared" && vm_root_all "install -d -o $vm_user $place" a
}

# on guest|host STATUS RUN STAGE WORDS...
on() {
    local command="${variables-} place=$place shared=$shared bash $shared/visit ${*:3}"
    echo "$1: ${*:3}"
    if [ "$1" = guest ]; then
        vm_run a "$command"
    else
        run "${vm_spawn[@]}" env -i HOME="$place" PATH="$build/bin:/usr/bin" bash -c "$command"
    fi
    expect_code "$2" "${*:3} on the $1"
    expect_no_text "$out" wrong "${*:3} on the $1"
}

start="--dir run --interval off $tools/site_registers gates"
vm_megabytes=512
boot "$narrow"
install -d -o "$vm_user" "$place"
"${vm_spawn[@]}" test -x "$build/bin/cairn" || skip "an ordinary user cannot reach the build"
on guest 85 round 1 "$start" 4
on guest 85 raw 1 "$start" 1 raw
variables=$older on host 85 older 1 "$start" 2

boot "$wide"
on guest 85 round 2 resume run
on guest 66 raw 2 resume run
expect_text "$err" 'in addition, MPX registers.*raw system calls' "a handler that Cairn does not see"
on guest 85 dropped 1 "$start" 1
on guest 85 older 2 resume run --ignore-cpu-features

on host 85 round 3 resume run
on host 0 dropped 2 resume run --ignore-cpu-features
expect_text "$out" '^1 stages, 0 faults' "the move away from MPX"

boot "$narrow"
on guest 85 round 4 resume run
on guest 0 round 5 resume run
expect_text "$out" '^4 stages, 0 faults' "the way back"
on guest 0 older 3 resume run --ignore-cpu-features
expect_text "$out" '^2 stages, 0 faults' "the move to an older processor"
on guest 0 raw 2 resume run
vm_cost
report
