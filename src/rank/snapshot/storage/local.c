/* Parts in a directory on the host of their process: LOCAL/cairn-RUN/000007/ has the same files as a
 * snapshot in DIR, but no commit record. What binds the parts is the value in the log (levels.c):
 *
 *   7 STEP TIME COUNT CHECK CHECK ...   16 digits of the seal of each part
 *   7 STEP TIME COUNT incarnation 2     above CAIRN_SMALL_JOB_MAX ranks, since each rank stores the log
 *
 * Either tells a part from another one of this number. A process keeps at most three: the committed
 * one, the one that is being written, and one that is on its way to DIR (flush.c). When the job is
 * done they go. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/local_root.h"
#include "protocols/snapshot/store/report.h"
#include "rank/runtime/allowance.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHECK_BYTES 17 /* with the blank before it */

cairn_status cairn_local_claim(const cairn_process *p, bool creates, cairn_error *error)
{
    char root[CAIRN_PATH_BYTES];
    int lock = -1;
    const cairn_status status =
        cairn_local_root_claim(cairn_store_local_root(root, p->checkpoint->local, p->run), creates, &lock, error);

    lock = atomic_exchange(&p->checkpoint->storage->local_lock, lock);
    cairn_close(&lock);
    return status;
}

void cairn_local_leave(const cairn_process *p)
{
    char root[CAIRN_PATH_BYTES];

    if (p->checkpoint->local[0] == '\0') {
        return;
    }
    if (!p->stopped) {
        cairn_local_sweep(p, UINT64_MAX, 0, 0);
    }
    cairn_local_root_remove_if_empty(cairn_store_local_root(root, p->checkpoint->local, p->run));
    cairn_close(&(int){atomic_exchange(&p->checkpoint->storage->local_lock, -1)});
}

/* The host file with the highest number below `end` that has a part of this rank. */
static uint32_t find_host_file(const char *snapshot, uint32_t self, uint32_t end)
{
    uint32_t found = CAIRN_NO_HOST;

    CAIRN_DIR_EACH(entry, snapshot) {
        char path[CAIRN_PATH_BYTES];
        cairn_part_file_info info = {0};
        uint64_t host = 0;
        bool has_self = false;

        if (!cairn_rundir_match(entry.name, RUNDIR_HOST_FILE, &host) || host >= end ||
            (found != CAIRN_NO_HOST && host < found)) {
            continue;
        }
        if (host < self &&
            cairn_part_file_check(cairn_path_join(path, snapshot, entry.name), NULL, &info, NULL) == CAIRN_OK) {
            for (uint32_t i = 0; i < info.process_count; i++) {
                has_self = has_self || info.processes[i] == self;
            }
            free(info.processes);
        }
        if (has_self || host == self) {
            found = (uint32_t)host;
        }
    }
    return found;
}

void cairn_local_sweep(const cairn_process *p, uint64_t below, uint64_t but, uint64_t and_but)
{
    char root[CAIRN_PATH_BYTES];
    char snapshot[CAIRN_PATH_BYTES];
    uint64_t number = 0;

    if (!cairn_dir_is_own(cairn_store_local_root(root, p->checkpoint->local, p->run))) {
        return;
    }
    CAIRN_DIR_EACH(entry, root) {
        if (!cairn_rundir_match(entry.name, RUNDIR_SNAPSHOT, &number) || number >= below || number == but ||
            number == and_but) {
            continue;
        }
        const uint32_t host = find_host_file(cairn_path_join(snapshot, root, entry.name), p->self, p->self);

        cairn_store_remove_file(snapshot, p->self, CAIRN_NO_HOST, NULL);
        cairn_store_remove_file(snapshot, p->self, p->self, NULL);
        if (host < p->self && cairn_host_of(p, host) != cairn_host_of(p, p->self)) {
            cairn_store_remove_file(snapshot, host, host, NULL); /* its first rank was replaced on another host */
        }
        cairn_store_remove_if_unused(snapshot);
    }
}

/* ---------------------------------------------------------------- the value in the log */

/* What the value says of this rank's part. */
typedef struct identity {
    bool is_incarnation; /* otherwise a check */
    uint64_t value;
} identity;

static bool read_value(const cairn_process *p, const char *at, snapshot_summary *summary, identity *own)
{
    if (!cairn_take_u64(&at, &summary->number) || !cairn_take_text(&at, " ") || !cairn_take_u64(&at, &summary->step) ||
        !cairn_take_text(&at, " ")) {
        return false;
    }
    const size_t length = strcspn(at, " ");

    (void)snprintf(summary->committed, sizeof summary->committed, "%.*s", (int)length, at);
    at += length;
    if (!cairn_take_text(&at, " ") || !cairn_take_u32(&at, &summary->count)) {
        return false;
    }
    own->is_incarnation = cairn_take_text(&at, " incarnation ");
    if (own->is_incarnation) {
        return cairn_take_u64(&at, &own->value);
    }
    if (strlen(at) != (size_t)summary->count * CHECK_BYTES) {
        return false;
    }
    if (summary->count != p->count) {
        return true;
    }
    at += (size_t)p->self * CHECK_BYTES;
    return cairn_take_text(&at, " ") && cairn_take_hex(&at, &own->value);
}

static cairn_status open_file(cairn_process *p, const char *path, identity committed, opened *o)
{
    needed_part *own = &o->parts[0];
    cairn_error error;
    cairn_part_file_info info = {0};
    cairn_status status = cairn_part_file_check(path, NULL, &info, &p->error);

    if (status != CAIRN_OK) {
        return status;
    }
    free(info.processes);
    own->location.seal = info.seal;
    if (committed.is_incarnation || info.seal.digest.low == committed.value) {
        cairn_reading_begin(p);
        status = cairn_part_open_to_load(&own->part, path, p->self, &info.seal, cairn_allowance_to_hold, &error);
        status = cairn_reading_end(p, o, status, &error);
        if (status != CAIRN_OK || !committed.is_incarnation ||
            cairn_part_get_head(own->part)->incarnation == committed.value) {
            return status;
        }
    }
    return cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is not the file that was committed", path);
}

/* A launch that was killed may have left an uncommitted file in this directory, under another name if
 * its ranks were placed differently. So every host file that has a part of this rank is tried. */
static cairn_status open_committed(cairn_process *p, const char *snapshot, identity committed, opened *o,
                                   char path[CAIRN_PATH_BYTES])
{
    needed_part *own = &o->parts[0];

    for (;;) {
        const uint32_t host = own->location.host;
        const cairn_status status = open_file(p, cairn_store_located_path(path, snapshot, p->self, host), committed, o);

        if (status != CAIRN_E_CORRUPT || host == CAIRN_NO_HOST) {
            return status;
        }
        own->location.host = find_host_file(snapshot, p->self, host);
        if (own->location.host == CAIRN_NO_HOST &&
            access(cairn_store_located_path(path, snapshot, p->self, CAIRN_NO_HOST), F_OK) != 0) {
            return status;
        }
        cairn_part_close(own->part);
        own->part = NULL;
    }
}

cairn_status cairn_local_open(cairn_process *p, const char *value, opened *o)
{
    snapshot_summary *summary = &o->summary;
    needed_part *own = &o->parts[0];
    char snapshot[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    identity committed = {0};

    if (!read_value(p, value, summary, &committed)) {
        return cairn_fail(&p->error, CAIRN_E_CORRUPT, "the consensus log's entry for the local snapshot is invalid");
    }
    if (summary->count != p->count) {
        return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                          "it is node-local, and needs the same %" PRIu32 " ranks that wrote it", summary->count);
    }
    if (cairn_local_claim(p, false, &p->error) != CAIRN_OK) {
        return p->error.status;
    }
    memcpy(summary->run, p->run, sizeof summary->run);
    (void)cairn_storage_directory(p, CAIRN_LEVEL_LOCAL, summary->number, snapshot);
    own->location.host = find_host_file(snapshot, p->self, p->self + 1);
    if (own->location.host == CAIRN_NO_HOST && p->checkpoint->storage->has_host_files &&
        access(cairn_store_located_path(path, snapshot, p->self, CAIRN_NO_HOST), F_OK) != 0) {
        return cairn_fail(&p->error, CAIRN_E_NOT_FOUND, "%s: no intact file has the part of rank %" PRIu32, snapshot,
                          p->self);
    }
    const cairn_status status = open_committed(p, snapshot, committed, o, path);

    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_part_head *head = cairn_part_get_head(own->part);

    return head->process == p->self && head->count == p->count && head->number == summary->number
               ? CAIRN_OK
               : cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is the part of another rank", path);
}
