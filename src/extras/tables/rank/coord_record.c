/* CAIRN_RECORD: the file of a handle, and what is written of the store. */
#include "extras/tables/rank/coord_record.h"

#include "foundation/os/durable.h"
#include "foundation/rundir/config.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct recorder {
    cairn_process *process;
    int file;
    record_client client;
    uint64_t begun; /* last */
    char path[];
};

cairn_status recorder_open(cairn_process *p, recorder **out, cairn_error *error)
{
    static atomic_uint_fast64_t handles;
    const char *path = cairn_config_text(CONFIG_RECORD);

    if (path == NULL || path[0] == '\0') {
        *out = NULL;
        return CAIRN_OK;
    }
    size_t bytes = strlen(path) + 1;
    recorder *r = calloc(1, sizeof *r + bytes);

    if (r == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: out of memory", path);
    }
    if (record_check_format(path, error) != CAIRN_OK) {
        free(r);
        return CAIRN_E_VERSION;
    }
    int fault = record_open(path, &r->file);

    if (fault != 0) {
        free(r);
        cairn_status status = cairn_fail_errno(error, fault, path, "CAIRN_RECORD cannot be opened");

        /* To a job "not found" is about a key. */
        error->status = status == CAIRN_E_NOT_FOUND ? CAIRN_E_IO : status;
        return error->status;
    }
    r->process = p;
    memcpy(r->path, path, bytes);
    record_name_client(&r->client, getpid(), ++handles);
    *out = r;
    return CAIRN_OK;
}

void recorder_close(recorder *r)
{
    if (r != NULL) {
        (void)close(r->file);
        free(r);
    }
}

uint64_t recorder_begin(recorder *r)
{
    uint64_t now = cairn_monotonic_ns();

    while (now == r->begun) {
        now = cairn_monotonic_ns();
    }
    r->begun = now;
    return now;
}

record_note *recorder_note(recorder *r, const tb_write *write)
{
    record_note *note = calloc(1, sizeof *note + write->key_bytes + 1 + write->bytes);

    if (note == NULL) {
        return NULL;
    }
    char *key = (char *)(note + 1);
    char *value = key + write->key_bytes + 1;

    memcpy(key, write->key, write->key_bytes);
    if (write->bytes > 0) {
        memcpy(value, write->value, write->bytes);
    }
    note->begin = recorder_begin(r);
    note->write = (tb_write){.kind = write->kind,
                             .key = key,
                             .key_bytes = write->key_bytes,
                             .value = value,
                             .bytes = write->bytes,
                             .expected = write->expected};
    return note;
}

struct json_t *recorder_line(const recorder *r, uint64_t begin)
{
    return record_line(&r->client, begin);
}

cairn_status recorder_append(recorder *r, struct json_t *line)
{
    int fault = record_append(r->file, line);
    cairn_error error;

    if (fault == 0) {
        return CAIRN_OK;
    }
    cairn_status status = cairn_fail_errno(&error, fault, r->path, "CAIRN_RECORD cannot be written");

    cairn_set_fatal(r->process, status, "%s", error.text);
    return r->process->fatal;
}

/* --- the store --- */

static bool is_own(const char *key)
{
    return strncmp(key, "cairn/", 6) == 0;
}

static cairn_status recorder_store_begun(recorder *r, uint64_t begin, const cairn_txn *txn)
{
    return is_own(txn->then->key) ? CAIRN_OK : recorder_append(r, record_store_begun(recorder_line(r, begin), txn));
}

static void recorder_store_ended(recorder *r, uint64_t begin, const char *key, const cairn_txn *txn,
                                 const cairn_response *response)
{
    bool told = response->status == CAIRN_OK || (txn == NULL && response->status == CAIRN_E_NOT_FOUND);

    if (told && !is_own(key)) {
        (void)recorder_append(r, record_store_ended(recorder_line(r, begin), key, txn, response));
    }
}

static cairn_status recorder_may_delete(recorder *r, const cairn_do *dos, size_t count, bool leases_only)
{
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        const cairn_do gone = {.kind = CAIRN_DO_DELETE, .key = dos[i].key};

        if (dos[i].kind == CAIRN_DO_PUT ? dos[i].lease != 0 : dos[i].kind == CAIRN_DO_DELETE && !leases_only) {
            status = recorder_store_begun(r, recorder_begin(r), &(cairn_txn){.then = &gone, .then_count = 1});
        }
    }
    return status;
}

static cairn_status store_asked(recorder *r, const cairn_question *request, record_note **note)
{
    const cairn_do *put = request->txn.then;
    tb_write what = {.key = request->key};

    if (put != NULL) {
        what = (tb_write){.kind = TB_PUT, .key = put->key, .value = put->value, .bytes = put->bytes};
    }
    what.key_bytes = strlen(what.key);
    *note = recorder_note(r, &what);
    if (*note == NULL) {
        return CAIRN_E_NOMEM;
    }
    return put == NULL ? CAIRN_OK : recorder_store_begun(r, (*note)->begin, &request->txn);
}

static void store_answered(recorder *r, const record_note *note, cairn_response response)
{
    const tb_write *what = &note->write;
    const cairn_do put = {.kind = CAIRN_DO_PUT, .key = what->key, .value = what->value, .bytes = what->bytes};
    const cairn_txn txn = {.then = &put, .then_count = 1};

    response.held = true; /* nothing is compared */
    recorder_store_ended(r, note->begin, what->key, what->kind == TB_PUT ? &txn : NULL, &response);
}

const cairn_recording cairn_store_recording = {.open = recorder_open,
                                               .close = recorder_close,
                                               .begin = recorder_begin,
                                               .begun = recorder_store_begun,
                                               .ended = recorder_store_ended,
                                               .asked = store_asked,
                                               .answered = store_answered,
                                               .may_delete = recorder_may_delete};
