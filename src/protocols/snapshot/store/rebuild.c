/* Writing a lost commit record again. All that a record says, but for the command line and the
 * time, is also in the parts. */
#include "foundation/os/time.h"
#include "protocols/snapshot/store/cut.h"
#include "protocols/snapshot/store/files.h"
#include "protocols/snapshot/store/report.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

/* A commit record as far as the parts have been read. The part of process 0 says what the others must be. */
typedef struct rebuilt {
    cairn_found_parts found;
    cairn_part_seal *seals;
    cairn_pack reports;
    uint64_t checksum; /* of the cut */
    time_t written;    /* the newest file */
} rebuilt;

/* The bulk of the parts is checked when they are loaded, by all processes at once. */
static cairn_status add_part(const char *snapshot, uint32_t process, rebuilt *record, cairn_error *error)
{
    const cairn_location *location = &record->found.locations[process];
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    struct stat file;
    cairn_status status = cairn_part_open_of(&part, cairn_store_located_path(path, snapshot, process, location->host),
                                             process, &location->seal, CAIRN_PART_SEAL, error);

    if (status == CAIRN_OK) {
        status = cairn_store_match(&record->found.head, process, cairn_part_get_head(part), path, error);
    }
    if (status == CAIRN_OK) {
        record->seals[process] = location->seal;
        record->checksum += cairn_checksum_of_part(part);
        cairn_report_append(&record->reports, part, location);
    }
    if (cairn_is_first_of_file(process, location->host) && stat(path, &file) == 0 && file.st_mtime > record->written) {
        record->written = file.st_mtime;
    }
    cairn_part_close(part);
    return status;
}

static cairn_status read_parts(const char *snapshot, rebuilt *record, cairn_error *error)
{
    cairn_commit *head = &record->found.head;
    cairn_status status = CAIRN_OK;

    head->parts = record->seals = calloc(head->count, sizeof *record->seals);
    for (uint32_t i = 0; record->seals != NULL && status == CAIRN_OK && i < head->count; i++) {
        status = add_part(snapshot, i, record, error);
    }
    if (status == CAIRN_OK && (record->seals == NULL || !cairn_pack_ok(&record->reports))) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %" PRIu32 " ranks", snapshot, head->count);
    }
    return status;
}

static cairn_status check(const char *dir, const rebuilt *record, const cairn_rebuild *request, cairn_error *error)
{
    const cairn_commit *head = &record->found.head;
    char path[CAIRN_PATH_BYTES];

    cairn_store_snapshot_path(path, dir, request->number);
    if (strcmp(head->run, request->run) != 0 && !cairn_store_is_adopted(dir, request->number, request->run)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: of another run (%s)", path, head->run);
    }
    if (request->parts_digest != 0 && request->parts_digest != cairn_store_parts_digest(head)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: these are not the parts that were committed", path);
    }
    if (record->checksum != 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its parts are no consistent cut", path);
    }
    return CAIRN_OK;
}

cairn_status cairn_store_rebuild(const char *dir, cairn_rebuild *request, cairn_error *error)
{
    char snapshot[CAIRN_PATH_BYTES];
    rebuilt record = {0};
    cairn_commit *head = &record.found.head;
    cairn_proposal proposal;
    cairn_status status =
        cairn_store_find_parts(cairn_store_snapshot_path(snapshot, dir, request->number), &record.found, error);

    head->number = request->number;
    head->argument_count = request->argument_count;
    head->arguments = request->arguments;
    status = status == CAIRN_OK ? read_parts(snapshot, &record, error) : status;
    status = status == CAIRN_OK ? check(dir, &record, request, error) : status;
    if (status == CAIRN_OK) {
        (void)cairn_timestamp(head->committed, record.written);
        status = cairn_store_propose(
            dir, head, (cairn_unpack){.data = record.reports.data, .bytes = record.reports.bytes}, &proposal, error);
    }
    if (status == CAIRN_OK) {
        request->seal = proposal.seal;
        request->parts_digest = proposal.parts_digest;
    }
    free(record.found.locations);
    free(record.seals);
    free(record.reports.data);
    return status;
}
