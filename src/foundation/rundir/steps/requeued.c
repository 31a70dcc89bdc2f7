#include "foundation/rundir/steps/requeued.h"

#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define PREFIX     "cairn-requeued "
#define FORMAT     1
#define TEXT_BYTES 128
#define NO_RUN     "0"

static bool is_run_of(const char *dir, const char *word)
{
    cairn_run_record *record = NULL;
    const bool is = cairn_run_record_read(dir, &record, NULL) == CAIRN_OK && cairn_take_text(&word, record->run);

    cairn_run_record_free(record);
    return is;
}

cairn_status cairn_requeued_read(const char *dir, cairn_requeued *requeued, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES];
    const char *at = text;
    uint32_t count = 0;
    uint32_t holds = 0;

    *requeued = (cairn_requeued){0};
    (void)cairn_rundir_path(path, dir, RUNDIR_REQUEUED, NULL);
    if (!cairn_rundir_has(dir, RUNDIR_REQUEUED)) {
        return CAIRN_OK;
    }
    if (cairn_file_read_start(path, text, sizeof text) < 0) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (cairn_format_check(path, cairn_format_after(text, PREFIX), FORMAT, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    const bool has_prefix = cairn_take_text(&at, PREFIX "1 ");
    const char *const run = at;

    if (!has_prefix || !cairn_take_hex(&at, &(uint64_t){0}) || !cairn_take_text(&at, " ") ||
        !cairn_take_u32(&at, &count) || !cairn_take_text(&at, " ") || !cairn_take_u32(&at, &holds) ||
        !cairn_take_text(&at, "\n") || !cairn_checksum_line_holds(text, at)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not the record of a script's requeue", path);
    }
    *requeued = (cairn_requeued){.is_pending = is_run_of(dir, run), .holds = holds != 0, .count = count};
    return CAIRN_OK;
}

bool cairn_requeued_is_pending(const char *dir)
{
    cairn_requeued requeued;

    (void)cairn_requeued_read(dir, &requeued, NULL);
    return requeued.is_pending;
}

cairn_status cairn_requeued_write(const char *dir, cairn_requeued requeued, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    char text[TEXT_BYTES];
    cairn_run_record *record = NULL;
    cairn_status status = cairn_run_record_read(dir, &record, error);

    if (status != CAIRN_OK) {
        return status;
    }
    (void)snprintf(text, sizeof text, PREFIX "%d %s %u %d\n", FORMAT, requeued.is_pending ? record->run : NO_RUN,
                   requeued.count, requeued.holds);
    cairn_run_record_free(record);
    const size_t bytes = strlen(text);

    (void)cairn_rundir_path(path, dir, RUNDIR_REQUEUED, NULL);
    status = cairn_make_directories(cairn_path_parent(parent, path), error);
    return status == CAIRN_OK
               ? cairn_replace_file(path, text, bytes + cairn_checksum_line(text, bytes, text + bytes), error)
               : status;
}
