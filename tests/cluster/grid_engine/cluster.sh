# shellcheck shell=bash disable=SC2034,SC2154
# Read after hosts.sh: a real Grid Engine on its hosts, from the packages that .ci/install has
# unpacked. "head" runs sge_qmaster. Jobs belong to the cluster's user, as Grid Engine refuses root.
#
# The queue all.q has $grid_slots slots on each host, and sends the signal of `qsub -notify`
# $grid_notify seconds before SIGKILL. The parallel environment "mpi" deals slots to the hosts in
# turn, and "smp" takes them from one host. In both, mpirun starts its daemons by qrsh.
grid_slots=${grid_slots:-8} grid_notify=${grid_notify:-60}
grid_packages=$build/gridengine

require_grid_engine() {
    require_cluster
    [ -d "$grid_packages" ] || skip "there is no Grid Engine here (./dev test wide unpacks it)"
    grep -qw overlay /proc/filesystems || skip "Grid Engine needs an overlay file system"
}

# grid_engine HOST...: makes the hosts and starts the daemons. Afterwards Grid Engine's commands are
# in PATH, for `on head qconf ...` and `as_cluster_user DIRECTORY qsub ...`.
grid_engine() {
    local name number=1
    export SGE_ROOT=$room/sge SGE_CELL=default SGE_QMASTER_PORT=6444 SGE_EXECD_PORT=6445
    mkdir -p "$room/local"
    grid_install
    add_user
    echo "PATH=${user_cairn%/*}:\$PATH:$grid_commands" >"$room/home/.profile" # a job has a login shell
    printf '127.0.0.1 localhost\n10.78.1.1 head\n' >"$room/hosts"
    make_host head 1
    for name; do
        echo "10.78.1.$((number += 1)) $name" >>"$room/hosts"
        make_host "$name" "$number"
    done
    if ! { grid_start_master && grid_configure "$@"; } >"$room/grid-engine.log" 2>&1; then
        show=$room/grid-engine.log give_up "Grid Engine does not start"
    fi
    for name; do
        grid_start_daemon "$name"
    done
    until_true 30 grid_is_ready $# || give_up "Grid Engine is not ready: $(on head qstat -f)"
}

# Fills SGE_ROOT, which the user can read wherever the build is.
grid_install() {
    local shared=$grid_packages/usr/share/gridengine common=$SGE_ROOT/default/common arch part
    arch=$("$shared/util/arch")
    mkdir -p "$common" "$SGE_ROOT"/{bin,lib,utilbin,spool/{database,qmaster,execd}}
    cp -R "$grid_packages/usr/lib/gridengine" "$shared/util" "$SGE_ROOT/"
    for part in bin lib utilbin; do
        ln -s ../gridengine "$SGE_ROOT/$part/$arch"
    done
    grid_commands=$SGE_ROOT/bin/$arch
    PATH=$PATH:$grid_commands
    echo head >"$common/act_qmaster"
    with_settings admin_user=none binary_path="$SGE_ROOT/bin" qmaster_spool_dir="$SGE_ROOT/spool/qmaster" \
        spooling_params="$SGE_ROOT/spool/database" <"$shared/default-bootstrap" >"$common/bootstrap"
    with_settings execd_spool_dir="$SGE_ROOT/spool/execd" mailer=/bin/true load_report_time=00:00:05 \
        loglevel=log_info reporting_params='accounting=true reporting=false flush_time=00:00:01' \
        <"$shared/default-configuration" >"$SGE_ROOT/configuration"
    chmod -R a+rX "$SGE_ROOT"
}

# with_settings NAME=VALUE...: copies a configuration with these values.
with_settings() {
    local setting script=
    for setting; do
        script+="s|^${setting%%=*}[[:space:]].*|${setting%%=*} ${setting#*=}|;"
    done
    sed "$script"
}

# Runs a program that loads a library from /usr/lib/gridengine, a path that is compiled in.
with_spooling() {
    # shellcheck disable=SC2016 # for the shell on the host
    on head unshare --mount sh -c 'mount -t overlay -o "lowerdir=$0/usr/lib:/usr/lib" overlay /usr/lib &&
        LD_LIBRARY_PATH=/usr/lib/gridengine exec "$@"' "$grid_packages" "$@"
}

grid_start_master() {
    with_spooling spoolinit berkeleydb libspoolb "$SGE_ROOT/spool/database" init &&
        with_spooling spooldefaults.bin configuration "$SGE_ROOT/configuration" &&
        with_spooling spooldefaults.bin complexes "$SGE_ROOT/util/resources/centry" &&
        with_spooling spooldefaults.bin usersets "$SGE_ROOT/util/resources/usersets" &&
        with_spooling spooldefaults.bin managers root &&
        with_spooling sge_qmaster && until_true 30 on head qconf -sh
}

# grid_load OPTION NAME=VALUE...: gives qconf the configuration on standard input, with these
# values.
grid_load() {
    with_settings "${@:2}" >"$SGE_ROOT/object" && on head qconf "$1" "$SGE_ROOT/object"
}

# grid_add_environment NAME RULE
grid_add_environment() {
    printf '%s\n' "pe_name $1" 'slots 999' 'user_lists NONE' 'xuser_lists NONE' 'start_proc_args NONE' \
        'stop_proc_args NONE' "allocation_rule $2" 'control_slaves TRUE' 'job_is_first_task FALSE' \
        'urgency_slots min' 'accounting_summary FALSE' 'qsort_args NONE' | grid_load -Ap
}

# shellcheck disable=SC2016 # the rules are Grid Engine's words
grid_configure() {
    local name
    for name in head "$@"; do
        on head qconf -as "$name" || return
        [ "$name" = head ] || on head qconf -ah "$name" || return
    done
    grid_add_environment mpi '$round_robin' && grid_add_environment smp '$pe_slots' &&
        on head qconf -sq | grid_load -Aq qname=all.q hostlist="$*" slots="$grid_slots" pe_list='mpi smp' \
            load_thresholds=NONE rerun=TRUE shell=/bin/bash notify="$grid_notify" &&
        on head qconf -ssconf | grid_load -Msconf schedule_interval=0:0:1 job_load_adjustments=NONE
}

# Jobs inherit the environment of sge_execd, so it has only Grid Engine's own variables.
grid_start_daemon() {
    on "$1" env -i SGE_ROOT="$SGE_ROOT" SGE_QMASTER_PORT="$SGE_QMASTER_PORT" SGE_EXECD_PORT="$SGE_EXECD_PORT" \
        PATH="$PATH" sge_execd </dev/null >>"$room/grid-engine.log" 2>&1 || fail "no sge_execd on $1"
}

# grid_is_ready COUNT: the queue has no state, such as "unknown", on so many hosts.
grid_is_ready() {
    [ "$(on head qstat -f | awk '/^all.q@/ && NF == 5' | wc -l)" -eq "$1" ]
}

# grid_state JOB: such as "qw" or "r"; nothing once the job is over.
grid_state() {
    on head qstat -u '*' | awk -v job="$1" '$1 == job { print $5 }'
}

grid_is_over() {
    on head qstat -j "$1" 2>&1 | grep -q 'do not exist'
}
