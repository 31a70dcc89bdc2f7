#!/usr/bin/env bash
# long
# timeout: 3600
# covers: src/transparent/fabric src/transparent/guest
# The lane between hosts under 200 kills, and with the faults that only a timeout reveals.
KILLS=${KILLS:-200} exec bash "$(dirname "$0")/../cluster/transparent_direct.sh" \
    kills frames_vanish ports_drop ports_reject
