/* DIR and the run: its id, its record DIR/run.json, and who may be at work there. */
#include "rank/runtime/runtime_parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/lock.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/store.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct run_facts {
    uint64_t status;
    uint64_t latest;
    uint32_t incarnation;
    char run[CAIRN_RUN_BYTES];
    char text[400];
} run_facts;

static cairn_status new_run_id(char run[CAIRN_RUN_BYTES], cairn_error *error)
{
    uint64_t id;

    if (cairn_random(&id, sizeof id, error) != CAIRN_OK) {
        return error->status;
    }
    (void)snprintf(run, CAIRN_RUN_BYTES, "%016llx", (unsigned long long)id);
    return CAIRN_OK;
}

/* One run a folder: the lock that `cairn run` holds for its jobs. It is held until this process
 * ends. */
static cairn_status lock_dir(cairn_process *p, cairn_error *error)
{
    runtime *own = runtime_of(p);
    char path[CAIRN_PATH_BYTES];
    cairn_status status;

    (void)cairn_rundir_path(path, p->dir, RUNDIR_LOCK, NULL);
    while ((status = cairn_lock_take(&own->dir_lock, path, CAIRN_LOCK_DIR_TIMEOUT, error)) == CAIRN_E_AGAIN) {
        cairn_sleep(0.2); /* whether its holder lives is known after a while */
    }
    cairn_run_record_fence(own->dir_lock);
    return status == CAIRN_E_BUSY ? cairn_fail(error, CAIRN_E_STATE, "%s: another run is using this directory", p->dir)
                                  : status;
}

/* Plain mpirun with CAIRN_DIR: process 0 keeps the record that `cairn run` keeps otherwise. */
static cairn_status keep_record(cairn_process *p, cairn_error *error)
{
    runtime *own = runtime_of(p);
    cairn_run_record *old = NULL;
    cairn_run_record record = {.launches = 1, .argument_count = p->argument_count, .arguments = p->arguments};
    cairn_status status = lock_dir(p, error);

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_privacy_close(p->dir);
    cairn_rundir_clear_status(p->dir);
    status = cairn_run_record_read(p->dir, &old, error);
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (status == CAIRN_E_NOT_FOUND && cairn_store_has_committed(p->dir)) {
        return cairn_fail(error, CAIRN_E_CORRUPT,
                          "%s/run.json is missing, but there are committed snapshots: put it back, or move the "
                          "directory `snapshots` away to start a new run",
                          p->dir);
    }
    if (old != NULL && !old->finished) {
        (void)snprintf(record.run, sizeof record.run, "%s", old->run);
        record.launches = old->launches + 1;
        record.previous = old->previous;
        record.from = old->from;
        record.from_snapshot = old->from_snapshot;
        record.back = old->back;
        memcpy(record.input, old->input, sizeof record.input);
        memcpy(record.program, old->program, sizeof record.program);
        p->incarnation = old->launches;
        status = CAIRN_OK;
    } else {
        record.previous = old != NULL ? cairn_run_record_previous(p->dir, old) : 0;
        status = new_run_id(record.run, error);
    }
    if (old != NULL && old->finished) {
        cairn_notify(CAIRN_NOTE, "the run in %s was finished; a new run starts from the beginning", p->dir);
    }
    if (status == CAIRN_OK) {
        (void)snprintf(p->run, sizeof p->run, "%s", record.run);
        own->own_record = true;
        record.local = (char *)(uintptr_t)cairn_config_text(CONFIG_LOCAL);
        status = cairn_run_record_write(p->dir, &record, error);
    }
    cairn_run_record_free(old);
    return status;
}

/* The host's user namespace maps all ids. Privileged runtimes make none of their own, but leave a
 * mark: Apptainer and Singularity the variable, Docker and Podman a file. */
static bool is_in_container(void)
{
    char ids[128];

    return getenv("SINGULARITY_CONTAINER") != NULL || access("/.dockerenv", F_OK) == 0 ||
           access("/run/.containerenv", F_OK) == 0 ||
           (cairn_file_read_start("/proc/self/uid_map", ids, sizeof ids) >= 0 && strstr(ids, "4294967295") == NULL);
}

/* A container that hides DIR may still let a rank create it. Snapshots and output would then vanish
 * with the container. `cairn run` writes the record before each launch, but this host may have
 * cached its absence. */
static bool is_dir_hidden(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_config_is_set(CONFIG_RANKS) || !is_in_container() ||
        cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL) != CAIRN_OK) {
        return false;
    }
    cairn_fs_refresh(AT_FDCWD, dir);
    return access(path, F_OK) != 0 && errno == ENOENT;
}

/* `cairn run` does this for its jobs. */
static cairn_status make_dir(const char *dir, cairn_error *error)
{
    cairn_error why;

    if (cairn_rundir_check_owner(dir, &why) != CAIRN_OK || cairn_rundir_check_unused(dir, &why) != CAIRN_OK) {
        return cairn_fail(error, why.status, "%.400s: use another directory", why.text);
    }
    const cairn_status status = cairn_rundir_make(dir, error);

    return status == CAIRN_OK ? cairn_sync_ancestors(dir, error) : status;
}

static cairn_status find_run(cairn_process *p, uint64_t *latest)
{
    const char *run = cairn_config_text(CONFIG_RUN);
    char path[CAIRN_PATH_BYTES];
    cairn_status status = run == NULL ? make_dir(p->dir, &p->error) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    (void)cairn_rundir_path(path, p->dir, RUNDIR_SNAPSHOTS, NULL);
    status = cairn_make_directories(path, &p->error); /* also ends a cached absence of DIR */
    if (is_dir_hidden(p->dir)) {
        return cairn_fail(&p->error, CAIRN_E_NOT_FOUND, "%s: the rank's container does not see it; bind it there",
                          p->dir);
    }
    if (status == CAIRN_OK) {
        cairn_lustre_stripe(path);
        status = cairn_store_latest(p->dir, latest, &p->error);
    }
    if (status != CAIRN_OK) {
        return status;
    }
    if (run != NULL) {
        (void)snprintf(p->run, sizeof p->run, "%s", run);
        return CAIRN_OK;
    }
    return keep_record(p, &p->error);
}

cairn_status cairn_open_run(cairn_process *p, uint64_t *latest)
{
    run_facts facts = {0};
    cairn_status status;

    *latest = 0;
    p->launch = p->incarnation;
    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    cairn_privacy_choose(false);
    if (p->self == COORDINATOR) {
        facts.status = (uint64_t)find_run(p, &facts.latest);
        facts.incarnation = p->incarnation;
        memcpy(facts.run, p->run, sizeof facts.run);
        (void)snprintf(facts.text, sizeof facts.text, "%.399s", p->error.text);
    }
    status = cairn_link_broadcast(p->link, &facts, sizeof facts, p->deadline, "joining the run", &p->error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (facts.status != (uint64_t)CAIRN_OK) {
        return cairn_fail(&p->error, (cairn_status)facts.status, "%s", facts.text);
    }
    memcpy(p->run, facts.run, sizeof p->run);
    p->incarnation = facts.incarnation;
    p->launch = facts.incarnation;
    *latest = facts.latest;
    return CAIRN_OK;
}

void cairn_close_run(cairn_process *p)
{
    runtime *own = runtime_of(p);
    cairn_run_record *record = NULL;
    cairn_error error;

    if (!own->own_record) {
        return;
    }
    cairn_status status = cairn_run_record_read(p->dir, &record, &error);
    if (status == CAIRN_OK) {
        status = cairn_run_record_finish(p->dir, record, &error);
    }
    if (status != CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "%s", error.text);
    }
    cairn_run_record_free(record);
}

/* ---------------------------------------------------------------- superseded */

/* On a host that was cut off, a launch may live on long after another one has begun in its DIR.
 * DIR/run.json counts the launches. */
static bool has_successor(const cairn_process *p)
{
    cairn_run_record *record = NULL;
    const bool has = p->run[0] != '\0' && cairn_run_record_read(p->dir, &record, NULL) == CAIRN_OK &&
                     (strcmp(record->run, p->run) != 0 || record->launches > p->launch + 1);

    cairn_run_record_free(record);
    return has && !cairn_detour_check(NULL); /* that run may have begun where this one's DIR was */
}

void cairn_end_if_superseded(const cairn_process *p)
{
    if (has_successor(p)) {
        cairn_notify(CAIRN_NOTE, "rank %u: launch %u of %s was superseded by a later one: this process exits", p->self,
                     p->launch, p->dir);
        _exit(CAIRN_EXIT_AGAIN); /* its heartbeat is another rank's by now */
    }
}

bool cairn_is_superseded(cairn_process *p)
{
    runtime *own = runtime_of(p);
    char path[CAIRN_PATH_BYTES];
    struct statx now = {0};

    if (p->dir[0] == '\0' || p->run[0] == '\0') {
        return false;
    }
    /* NFS would answer from its cache for up to a minute, and may still reach a replaced file. */
    (void)cairn_rundir_path(path, p->dir, RUNDIR_RECORD, NULL);
    const bool is_found =
        statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_INO | STATX_MTIME | STATX_CTIME | STATX_NLINK, &now) == 0;
    const uint64_t facts[] = {now.stx_ino, (uint64_t)now.stx_mtime.tv_sec, now.stx_mtime.tv_nsec,
                              (uint64_t)now.stx_ctime.tv_sec, now.stx_ctime.tv_nsec};
    const uint64_t seen = cairn_digest_of(facts, sizeof facts).low;

    if (is_found && now.stx_nlink > 0 && seen == own->record_seen) {
        return false;
    }
    if (has_successor(p)) {
        return true;
    }
    own->record_seen = seen;
    return false;
}

void cairn_unlock_run(cairn_process *p)
{
    runtime *own = runtime_of(p);

    cairn_run_record_fence(NULL);
    cairn_lock_release(own->dir_lock);
    own->dir_lock = NULL;
}
