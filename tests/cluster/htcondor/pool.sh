# shellcheck shell=bash disable=SC2034,SC2154
# Read after hosts.sh: a real HTCondor on its hosts. "head" is the manager and the access point.
#
# Debian 12 has no HTCondor, and conda-forge only its clients. So the packages of Debian 13 are
# unpacked, and their programs run with its libraries. Jobs use those of this machine.
condor_packages=$build/htcondor
condor_root=/tmp/htcondor # where each host has them

unpack_htcondor() {
    local all=$room/debian13 new=$condor_packages.$$ file
    mkdir "$all" && apt_of_suite "$all" trixie update &&
        apt_of_suite "$all" trixie install -d --no-install-recommends condor || return
    for file in "$all"/archives/*.deb; do
        dpkg-deb --extract "$file" "$all" || return
    done
    mkdir -p "$new"/{bin,sbin} && mv "$all"/usr/lib/*-linux-gnu "$new/lib" && mv "$all"/usr/lib/*.so* "$new/lib" &&
        cp "$all"/usr/bin/condor_{submit,q,qedit,status,vacate_job,release} "$new/bin" &&
        cp "$all"/usr/sbin/condor_{master,collector,negotiator,procd,schedd,shadow,startd,starter} "$new/sbin" || return
    file=$(echo "$new"/lib/ld-linux*)
    patchelf --remove-rpath "$new"/lib/lib{condor_utils,classad}* &&
        patchelf --set-interpreter "$condor_root/lib/${file##*/}" --force-rpath --set-rpath "$condor_root/lib" \
            "$new"/{bin,sbin}/* && mv -T "$new" "$condor_packages" && rm -r "$all"
}

require_htcondor() {
    require_cluster
    [ -d "$condor_packages" ] || unpack_htcondor >"$room/unpack.log" 2>&1 ||
        skip "the HTCondor of Debian 13 cannot be unpacked: $(tail -n 1 "$room/unpack.log")"
}

# The hosts have a network of their own, so they trust each other.
condor_configure() {
    cat <<END
RELEASE_DIR = $condor_root
LOCAL_DIR = $room/condor-\$(HOSTNAME)
LOCAL_CONFIG_DIR =
CONDOR_HOST = head
CONDOR_IDS = 1.1
UID_DOMAIN = pool
TRUST_UID_DOMAIN = true
SEC_DEFAULT_AUTHENTICATION_METHODS = FS, CLAIMTOBE
$(printf 'ALLOW_%s = *\n' READ WRITE DAEMON NEGOTIATOR ADMINISTRATOR)
ENABLE_IPV6 = false
USE_SHARED_PORT = false
ENABLE_KERNEL_TUNING = false
ENABLE_URL_TRANSFERS = false
DISCARD_SESSION_KEYRING_ON_STARTUP = false
BASE_CGROUP =
DOCKER =
SINGULARITY =
JAVA =
MAIL = /bin/true
RunBenchmarks = false
STARTD_DETECT_GPUS =
NUM_CPUS = 4
MEMORY = 8192
NEGOTIATOR_INTERVAL = 2
NEGOTIATOR_MIN_INTERVAL = 1
NEGOTIATOR_CYCLE_DELAY = 1
SCHEDD_INTERVAL = 2
SCHEDD_MIN_INTERVAL = 1
UPDATE_INTERVAL = 2
END
}

# condor_host NAME NUMBER SETTING...
condor_host() {
    local settings=("${@:3}")
    echo "10.78.1.$2 $1" >>"$room/hosts"
    make_host "$1" "$2"
    install -d -o 1 -g 1 "$room/condor-$1"/{,log,spool,execute}
    on "$1" mount --mkdir --bind "$condor_packages" "$condor_root"
    on "$1" env -i CONDOR_CONFIG="$CONDOR_CONFIG" PATH=/usr/bin:/bin "${settings[@]/#/_CONDOR_}" \
        "$condor_root/sbin/condor_master" </dev/null || give_up "no HTCondor on $1"
}

condor_is_ready() {
    on head condor_status -schedd -af Name 2>/dev/null | grep head >/dev/null
}

# Jobs run as their owner on "stone", and as nobody on "moss". Afterwards the commands are in PATH.
condor_pool() {
    export CONDOR_CONFIG=$room/condor_config
    PATH=$PATH:$condor_root/bin
    mkdir -p "$room/local"
    add_user
    echo "nobody:*:65533:65533::/nonexistent:/bin/false" >>"$room/passwd"
    condor_configure >"$CONDOR_CONFIG"
    echo '127.0.0.1 localhost' >"$room/hosts"
    condor_host head 1 DAEMON_LIST=MASTER,COLLECTOR,NEGOTIATOR,SCHEDD
    condor_host stone 2 DAEMON_LIST=MASTER,STARTD
    condor_host moss 3 DAEMON_LIST=MASTER,STARTD STARTER_ALLOW_RUNAS_OWNER=false
    until_true "$limit" condor_is_ready || show=$room/condor-head/log/MasterLog give_up "HTCondor is not ready"
}
