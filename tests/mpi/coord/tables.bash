# shellcheck shell=bash disable=SC2154 # the variables are those of ../common.sh
# What the tests of replicated tables share. Their store is in $CAIRN_DIR.

kv() {
    "$cairn" kv --timeout $((10 * slowness)) "$@"
}

stop() {
    kv put coord/stop now >"$room/number"
    finish
}

has_copies() { # TABLE COUNT
    [ "$(kv table status "$1" | grep -cP '^\d\t(primary|copy)\t')" -eq "$2" ]
}
