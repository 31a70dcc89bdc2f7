#include "command/supervisor/output/passed.h"

#include "command/supervisor/output/file.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <unistd.h>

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
                            "To keep it, resume with >>",
                            record.path, copy);
    }
}
