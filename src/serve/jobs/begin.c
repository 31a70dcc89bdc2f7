/* A job begins with the newest snapshot of another one: another version of a program goes on from
 * where the one in production is. */
#include "serve/jobs/folder.h"
#include "serve/jobs/start.h"
#include "snapshot/store/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

/* The folder of the job that `from` names; NULL: it names none, which was refused. */
static const char *folder_of(serve_request *r, const json_t *from)
{
    const serve_text job = r->job;
    const char *own = r->folder;
    const char *found = NULL;

    if (!json_is_string(from)) {
        serve_refuse(r, "bad-request", NULL, "`from` is the id of a job");
        return NULL;
    }
    r->job = (serve_text){(char *)(uintptr_t)json_string_value(from), json_string_length(from)};
    if (serve_job_find(r)) {
        found = r->folder;
    }
    r->job = job;
    r->folder = own;
    return found;
}

bool serve_begin(serve_request *r, const json_t *from, const char *folder, char **arguments, size_t count)
{
    cairn_run_record record = {.argument_count = (uint32_t)count, .arguments = arguments};
    const char *other = from == NULL ? NULL : folder_of(r, from);
    uint64_t id = 0;
    cairn_error error;
    cairn_status status;

    if (other == NULL) {
        return from == NULL;
    }
    if (getrandom(&id, sizeof id, 0) != (ssize_t)sizeof id) {
        serve_refuse(r, "internal", NULL, "there are no random numbers");
        return false;
    }
    (void)snprintf(record.run, sizeof record.run, "%016" PRIx64, id);
    status = cairn_store_adopt(folder, record.run, other, &error);
    if (status == CAIRN_OK) {
        status = cairn_run_record_write(folder, &record, &error);
    }
    if (status == CAIRN_E_NOT_FOUND) {
        serve_refuse(r, "conflict", NULL, "the job %s has no snapshot to begin with yet", json_string_value(from));
    } else if (status != CAIRN_OK) {
        serve_folder_failed(r, &error);
    }
    return status == CAIRN_OK;
}
