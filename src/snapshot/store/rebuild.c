/* Writing a lost commit record again. All that a record says, but for the command line and the
 * time, is also in the parts. */
#include "os/time.h"
#include "snapshot/store/cut.h"
#include "snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

/* A commit record as far as the parts have been read. */
typedef struct rebuilt {
    cairn_commit commit;
    cairn_part_seal *seals;
    uint64_t *lamport, *vector;
    cairn_balance balance;
    time_t written; /* the newest part */
} rebuilt;

uint64_t cairn_store_parts_digest(const cairn_commit *commit)
{
    return cairn_digest_of(commit->parts, commit->count * sizeof *commit->parts).low;
}

/* The part of process 0 says what the others must be. */
static bool begin(rebuilt *record, const cairn_part_head *head)
{
    cairn_commit *commit = &record->commit;

    memcpy(commit->job, head->job, sizeof commit->job);
    memcpy(commit->run, head->run, sizeof commit->run);
    commit->count = head->count;
    commit->incarnation = head->incarnation;
    commit->step = head->step;
    commit->parts = record->seals = calloc(head->count, sizeof *record->seals);
    commit->lamport = record->lamport = calloc(head->count, sizeof *record->lamport);
    if (head->vector != NULL) {
        commit->vector = record->vector = calloc((size_t)head->count * head->count, sizeof *record->vector);
    }
    return record->seals != NULL && record->lamport != NULL && (head->vector == NULL || record->vector != NULL) &&
           cairn_balance_begin(&record->balance, head->count);
}

static cairn_status add_part(rebuilt *record, uint32_t process, const cairn_part *part, const char *path,
                             cairn_error *error)
{
    const cairn_part_head *head = cairn_part_get_head(part);
    struct stat file;
    cairn_status status;

    if (process == 0 && !begin(record, head)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %" PRIu32 " processes", path, head->count);
    }
    record->lamport[process] = head->lamport;
    status = cairn_store_match(&record->commit, process, head, path, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (record->vector != NULL && head->vector != NULL) {
        memcpy(record->vector + (size_t)process * head->count, head->vector, head->count * sizeof *head->vector);
    }
    if (stat(path, &file) == 0 && file.st_mtime > record->written) {
        record->written = file.st_mtime;
    }
    cairn_balance_take(&record->balance, part);
    return cairn_store_file_seal(path, CAIRN_SEALED_PART, &record->seals[process], error);
}

/* The bulk of the parts is checked when they are loaded, by all processes at once. */
static cairn_status read_parts(const char *dir, rebuilt *record, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; status == CAIRN_OK && (i == 0 || i < record->commit.count); i++) {
        char path[CAIRN_PATH_BYTES];
        cairn_part *part = NULL;

        cairn_store_part_path(path, dir, record->commit.number, i);
        status = cairn_part_open_depth(&part, path, NULL, CAIRN_PART_SEAL, error);
        if (status == CAIRN_OK) {
            status = add_part(record, i, part, path, error);
        }
        cairn_part_close(part);
    }
    return status;
}

static cairn_status check(const char *dir, const rebuilt *record, const cairn_rebuild *request, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    cairn_store_snapshot_path(path, dir, request->number);
    if (strcmp(record->commit.run, request->run) != 0 && !cairn_store_is_adopted(dir, request->number, request->run)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: of another run (%s)", path, record->commit.run);
    }
    if (request->parts_digest != 0 && request->parts_digest != cairn_store_parts_digest(&record->commit)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: these are not the parts that were committed", path);
    }
    if (cairn_balance_first_open(&record->balance) < record->commit.count) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its parts are no consistent cut", path);
    }
    return CAIRN_OK;
}

cairn_status cairn_store_rebuild(const char *dir, cairn_rebuild *request, cairn_error *error)
{
    rebuilt record = {.commit = {.number = request->number,
                                 .argument_count = request->argument_count,
                                 .arguments = request->arguments}};
    cairn_status status = read_parts(dir, &record, error);

    if (status == CAIRN_OK) {
        status = check(dir, &record, request, error);
    }
    if (status == CAIRN_OK) {
        (void)cairn_timestamp(record.commit.committed, record.written);
        status = cairn_store_propose(dir, &record.commit, &request->seal, error);
    }
    if (status == CAIRN_OK) {
        request->parts_digest = cairn_store_parts_digest(&record.commit);
    }
    cairn_balance_free(&record.balance);
    free(record.seals);
    free(record.lamport);
    free(record.vector);
    return status;
}
