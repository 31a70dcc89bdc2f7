#include "command/supervisor/output/check.h"

#include "command/supervisor/output/file.h"
#include "foundation/os/file.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/rundir/steps/streams.h"

#include <unistd.h>

cairn_status cairn_output_check(const char *dir, cairn_error *warning, cairn_error *error)
{
    char output[CAIRN_PATH_BYTES];
    char errors[CAIRN_PATH_BYTES];
    cairn_run_record *record = NULL;
    cairn_stream_layout layout;

    warning->status = CAIRN_OK;
    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return CAIRN_OK; /* whoever needs the record reports that */
    }
    (void)cairn_rundir_of_run(output, dir, record->run, RUNDIR_OUTPUT, NULL);
    (void)cairn_rundir_of_run(errors, dir, record->run, RUNDIR_ERRORS, NULL);
    cairn_run_record_free(record);

    cairn_status status = cairn_format_check_directory(output, CAIRN_OUTPUT_FORMAT, error);

    status = status == CAIRN_OK ? cairn_stream_layout_read(output, &layout, error) : status;
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    if (cairn_output_check_ranks(output, warning) == CAIRN_OK) {
        (void)cairn_output_check_ranks(errors, warning);
    }
    return CAIRN_OK;
}

/* Others may have moved the text in a file that they append to. */
static bool has_lost(int fd, const cairn_output_extent *first)
{
    int file = cairn_output_fd_reopen(fd);
    const bool is_lost = cairn_output_fd_size(fd) < first->offset + first->bytes ||
                         (!cairn_output_fd_appends(fd) && !cairn_output_extent_is_in(first, file));

    cairn_close(&file);
    return is_lost;
}

void cairn_output_check_passed(const char *dir, bool is_new_run, cairn_console *console)
{
    char path[CAIRN_PATH_BYTES];
    char copy[CAIRN_PATH_BYTES];
    cairn_output_file_record record;

    (void)cairn_rundir_path(path, dir, RUNDIR_PASSED_FILE, NULL);
    if (is_new_run) {
        (void)unlink(path);
    }
    cairn_output_file_recall(path, &record);

    const bool is_recorded = cairn_output_file_is_recorded(&record, console->out);

    console->notes_first_output = cairn_output_fd_is_file(console->out);
    if (is_recorded && !has_lost(console->out, &record.first)) {
        console->notes_first_output = false;
    } else if (is_recorded) {
        (void)cairn_rundir_path(copy, dir, RUNDIR_OUTPUT_COPY, NULL);
        cairn_console_print(console, CAIRN_WARNING,
                            "%s was emptied, and will lack what the run has printed so far; the end of that is in %s. "
                            "To keep it, resume with >>, or start a run with --undo-files",
                            record.path, copy);
    }
}
