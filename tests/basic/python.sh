#!/usr/bin/env bash
# `cairn python3 train.py` survives a killed process, a killed job and a stop.
# shellcheck source=tests/basic/common.sh
. "$(dirname "$0")/common.sh"

command -v python3 >/dev/null || skip "there is no python3"
dir=$work/cairn-train.py
cp "$top/tests/basic/train.py" "$work"
survives_everything 0 0 python3 train.py
report
