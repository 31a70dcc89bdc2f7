# shellcheck shell=bash disable=SC2154 # tests/bench/run and measure.sh set the variables
# The two parts about clusters: speed between hosts, and costs that must not grow with the job.

bench_fabric() {
    fabric_link
    fabric_coll
}

bench_scale() {
    scale_link
    scale_snapshot
    scale_quiet
    scale_store
}
