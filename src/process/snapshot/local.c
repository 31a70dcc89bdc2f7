/* Parts in a folder on the host of their process: LOCAL/cairn-RUN/000007/process-000003.h5, a file
 * as in DIR (image.h), without a record beside it: what binds the parts is the value in the log
 * (levels.c). A process keeps at most three, the committed one, the one that is being written and
 * one that is on its way to DIR (flush.c); when the job is done they go. */
#include "base/parse.h"
#include "os/dir.h"
#include "os/durable.h"
#include "os/path.h"
#include "process/snapshot/checkpoint_parts.h"
#include "rundir/paths.h"
#include "sealed/seal.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

void cairn_local_part(const cairn_process *p, uint64_t number, char path[CAIRN_PATH_BYTES])
{
    cairn_store_local_part(path, p->checkpoint->local, p->run, number, p->self);
}

void cairn_local_sweep(const cairn_process *p, uint64_t below, uint64_t but, uint64_t and_but)
{
    checkpoint *own = p->checkpoint;
    char root[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    uint64_t number;

    if (own->local[0] == '\0') {
        return;
    }
    CAIRN_DIR_EACH(entry, cairn_store_local_root(root, own->local, p->run)) {
        if (!cairn_rundir_match(entry.name, RUNDIR_SNAPSHOT, &number) || number >= below || number == but ||
            number == and_but) {
            continue;
        }
        cairn_local_part(p, number, path);
        if (cairn_seal_is_newer(path, CAIRN_SEALED_PART, NULL)) {
            continue;
        }
        (void)unlink(path);
        (void)cairn_path_format(path, NULL, "%s.tmp", path); /* of a rank that was killed while writing */
        (void)unlink(path);
        (void)unlinkat(entry.fd, entry.name, AT_REMOVEDIR); /* succeeds for the last rank of this host */
    }
    (void)rmdir(root);
}

/* Parses "7 STEP TIME COUNT CHECK CHECK ...". *check is that of this process. */
static bool read_value(const cairn_process *p, const char *at, cairn_local_record *record, uint64_t *check)
{
    enum { CHECK_BYTES = 17 };

    if (!cairn_take_u64(&at, &record->number) || !cairn_take_text(&at, " ") || !cairn_take_u64(&at, &record->step) ||
        !cairn_take_text(&at, " ")) {
        return false;
    }
    const size_t length = strcspn(at, " ");
    (void)snprintf(record->time, sizeof record->time, "%.*s", (int)length, at);
    at += length;
    if (!cairn_take_text(&at, " ") || !cairn_take_u32(&at, &record->count) ||
        strlen(at) != (size_t)record->count * CHECK_BYTES) {
        return false;
    }
    if (record->count != p->count) {
        return true;
    }
    at += (size_t)p->self * CHECK_BYTES;
    return cairn_take_text(&at, " ") && cairn_take_hex(&at, check);
}

cairn_status cairn_local_open(cairn_process *p, const char *value, cairn_local_record *record, cairn_part **part)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part_seal seal;
    uint64_t check = 0;
    int fd;
    cairn_status status;

    *part = NULL;
    if (!read_value(p, value, record, &check)) {
        return cairn_fail(&p->error, CAIRN_E_CORRUPT, "the consensus log's entry for the local snapshot is invalid");
    }
    if (record->count != p->count) {
        return cairn_fail(&p->error, CAIRN_E_MISMATCH,
                          "it is node-local, and needs the same %" PRIu32 " processes that wrote it", record->count);
    }
    cairn_local_part(p, record->number, path);
    status = cairn_seal_open(&fd, path, &p->error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_seal_read(fd, path, CAIRN_SEALED_PART, &seal, &p->error);
    (void)close(fd);
    if (status == CAIRN_OK && seal.digest.low != check) {
        status = cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is not the file that was committed", path);
    }
    if (status == CAIRN_OK) {
        status = cairn_part_open(part, path, &seal, &p->error);
    }
    if (status == CAIRN_OK &&
        (cairn_part_get_head(*part)->process != p->self || cairn_part_get_head(*part)->count != p->count ||
         cairn_part_get_head(*part)->number != record->number)) {
        status = cairn_fail(&p->error, CAIRN_E_CORRUPT, "%s: is the part of another process", path);
    }
    return status;
}
