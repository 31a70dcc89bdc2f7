#include "foundation/rundir/stdin/check.h"

#include "foundation/base/checksum.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/stdin/copy.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define START_OVER "start a new run with --start-over"
#define SAME_INPUT "repeat the command that started the run, with the same input, or " START_OVER

static cairn_status with_cure(cairn_status status, const cairn_error *cause, const char *cure, cairn_error *error)
{
    if (status == CAIRN_OK) {
        return CAIRN_OK;
    }
    return status == CAIRN_E_CORRUPT ? cairn_fail(error, status, "%s: %s", cause->text, cure)
                                     : cairn_fail(error, status, "%s", cause->text);
}

static cairn_status check_blocks(const cairn_input_copy *copy, cairn_error *error)
{
    const int64_t dropped = cairn_dropped_get(copy->path);
    char block[CAIRN_INPUT_BLOCK_BYTES];
    cairn_status status = CAIRN_OK;

    for (uint64_t at = dropped > 0 ? (uint64_t)dropped : 0; status == CAIRN_OK && at < copy->bytes;
         at += sizeof block) {
        status = cairn_input_copy_read(copy, at, block, &(size_t){0}, error);
    }
    return status;
}

/* A transparent run keeps a plain copy of a file, unless that is empty. */
static cairn_status check_kept_file(const char *dir, const cairn_run_record *record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_DIGEST_TEXT_BYTES];
    cairn_digest digest = cairn_digest_of("", 0);

    (void)cairn_rundir_of_run(path, dir, record->run, RUNDIR_KEPT_INPUT, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const cairn_status status = fd >= 0 ? cairn_digest_fd(fd, 0, &digest, NULL, path, error) : CAIRN_OK;
    const bool is_unusable = fd >= 0 && (cairn_dropped_get(path) >= 0 || cairn_input_copy_is_stale(path, fd));

    cairn_close(&fd);
    cairn_digest_print(digest, text);
    return status != CAIRN_OK || (strcmp(text, record->input) == 0 && !is_unusable)
               ? status
               : cairn_fail(error, CAIRN_E_CORRUPT,
                            "%s, the copy of the run's standard input, is missing or damaged: " SAME_INPUT, path);
}

cairn_status cairn_input_check_run(const char *dir, const cairn_run_record *record, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_input_copy copy;
    cairn_error cause;

    if (strcmp(record->input, CAIRN_INPUT_IS_COPIED) != 0) {
        return record->transparent > 0 && record->input[0] != '\0' ? check_kept_file(dir, record, error) : CAIRN_OK;
    }
    cairn_input_copy_init(&copy, cairn_input_copy_dir(path, dir, record->run));
    cairn_status status = cairn_input_copy_refresh(&copy, &cause);
    if (status == CAIRN_OK && copy.sums < 0) {
        (void)cairn_rundir_child(path, copy.dir, RUNDIR_STEP_INPUT_SUMS, 0, NULL);
        status = cairn_fail(&cause, CAIRN_E_CORRUPT, "%s, which has the checksums of standard input, is missing", path);
    }
    status = status == CAIRN_OK ? with_cure(check_blocks(&copy, &cause), &cause, SAME_INPUT, error)
                                : with_cure(status, &cause, "restore it, or " START_OVER, error);
    cairn_input_copy_close(&copy);
    return status;
}

/* The stand-in of a step that has ended needs only the header, and can repair the rest. */
cairn_status cairn_input_check_step(const char *step, cairn_error *error)
{
    char result[CAIRN_PATH_BYTES];
    cairn_input_copy copy;
    cairn_error cause;

    (void)cairn_rundir_child(result, step, RUNDIR_STEP_RESULT, 0, NULL);
    cairn_input_copy_init(&copy, step);
    cairn_status status = cairn_input_copy_refresh(&copy, &cause);
    if (status == CAIRN_OK && access(result, F_OK) != 0) {
        status = check_blocks(&copy, &cause);
    }
    cairn_input_copy_close(&copy);
    return with_cure(status, &cause, "restore it, or " START_OVER, error);
}
