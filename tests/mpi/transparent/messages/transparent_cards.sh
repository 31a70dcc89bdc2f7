#!/usr/bin/env bash
# Each preferred provider of the system's libfabric opens on a mocked card. cluster.cards has jobs.
# shellcheck source-path=SCRIPTDIR source=../../common.sh
. "$(dirname "$0")/../../common.sh"
# shellcheck source=../cards.bash
. "$(dirname "$0")/../cards.bash"
open_all_providers
report
