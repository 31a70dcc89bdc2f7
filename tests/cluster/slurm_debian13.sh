#!/usr/bin/env bash
# timeout: 600
# covers: src/command/cli/sbatch src/command/scheduler src/command/supervisor/translation
# covers: src/command/supervisor/launcher tests/cluster/slurm tests/cluster/slurm.sh
# The main topics of slurm.sh on the newest Slurm that a Debian release has, which is that of
# Debian 13. Its packages are downloaded once, and stay unpacked in build/debian13-slurm.
#
#   slurm_debian13.sh [TOPIC...]    these topics instead
#   slurm_debian13.sh -- COMMAND... another test of this directory, on that Slurm
# shellcheck source-path=SCRIPTDIR source=../mpi/common.sh
. "$(dirname "$0")/../mpi/common.sh"
# shellcheck source=hosts.sh
. "$(dirname "$0")/hosts.sh"
require_cluster
command -v patchelf >/dev/null || skip "there is no patchelf here (./dev test wide installs it)"
export TEST_SLURM_ROOT=$build/debian13-slurm
unpack_debian13_slurm "$TEST_SLURM_ROOT" || skip "the packages of Debian 13 cannot be fetched, see above"

[ $# -gt 0 ] || set -- sbatch killed chain job_steps launchers
if [ "$1" = -- ]; then shift; else set -- bash "$top/tests/cluster/slurm.sh" "$@"; fi
"$@" &
running=$!
wait "$running"
