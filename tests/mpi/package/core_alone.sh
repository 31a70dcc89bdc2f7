#!/usr/bin/env bash
# timeout: 900
# wide
# The core builds from a source tree without src/extras, installs, and recovers a killed rank: with
# named state and with --transparent. What was left out says so.
. "$(dirname "$0")/../common.sh"
cd "$room" || exit

echo "- building"
mkdir source
cp -R "$top"/{CMakeLists.txt,LICENSE,include,src,jobs,docs,slurm,data} "$top"/*.md source
rm -r source/src/extras
run cmake -S source -B core -G Ninja -DCMAKE_BUILD_TYPE=None -DCAIRN_WERROR=ON -DCAIRN_WITH_FORTRAN=OFF \
    -DCAIRN_{SCAN,TABLES,VIEWERS,SERVE}=OFF -DCMAKE_INSTALL_PREFIX="$room/installed"
expect_code 0 "cmake"
cmake --build core --parallel 2 --target install >"$err" 2>&1 || give_up "the core does not build"
core=$room/installed/bin/cairn

echo "- named state"
heat=(heat --size 64 --steps 400 --work 1000)
run "$cairn" run --quiet -n 3 --dir expected.cairn -- "${heat[@]}"
grep checksum "$out" >expected || give_up "heat prints no checksum"
for spares in '' --spares=1; do
    CAIRN_KILL_WAITS=1 run "$core" run -n 3 ${spares:+"$spares"} --interval 0.1 --kill 1@50% --dir "heat$spares" -- "${heat[@]}"
    expect_code 0 "heat $spares"
    expect_text "$err" 'restarted from snapshot|rank 1 recovered in place' "heat $spares"
    grep checksum "$out" | cmp -s - expected || fail "heat $spares: another answer"
done

if [ -d core/libexec/cairn ]; then
    echo "- --transparent"
    ln -s "$tools" core/tests
    CAIRN_BUILD=$room/core bash "$top/tests/mpi/transparent/transparent_recover.sh" || fail "--transparent"
fi

echo "- what was left out"
for pair in scan:SCAN data:SCAN kv:TABLES lab:TABLES trace:VIEWERS scale:VIEWERS serve:SERVE; do
    name=${pair%:*}
    run "$core" "$name" --help
    expect_code 2 "cairn $name"
    expect_text "$err" "^cairn: $name: this command was left out of the build; it needs cmake -DCAIRN_${pair#*:}=ON" "cairn $name"
    "$core" --help >"$out"
    expect_no_text "$out" "^  $name " "cairn --help"
done
nm "$room"/installed/lib*/libcairnmpi.so >"$out"
expect_text "$out" ' cairn_coord_open$' "the store"
expect_no_text "$out" ' (cairn_tables?|tb)_' "libcairnmpi"
report
