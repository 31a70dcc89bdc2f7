#!/usr/bin/env bash
# A moved run gets back a file outside its working directory, which it has removed since its snapshot.
# shellcheck source=tests/mpi/script/common.sh
. "$(dirname "$0")/common.sh"

export data=$room/home/data open=$room/open
write_job <<'EOF'
echo kept >"$data"
echo written
until [ -e "$open.1" ]; do sleep 0.05; done
cat "$data" >result && rm "$data"
echo removed
until [ -e "$open.2" ]; do sleep 0.05; done
