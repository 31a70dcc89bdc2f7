/* A script may read or copy the file that its output goes to, and must then find there all that it
 * has printed. The supervisor is on the same host. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <unistd.h>

#define POLL_SECONDS 0.005
/* The script gets no snapshot meanwhile. */
#define TIMEOUT_SECONDS 10.0

void log_find(char path[static CAIRN_PATH_BYTES], int fd)
{
    const char *const log = cairn_config_text(fd == STDOUT_FILENO ? CONFIG_SCRIPT_OUTPUT : CONFIG_SCRIPT_ERRORS);

    (void)cairn_path_format(path, NULL, "%s", log != NULL ? log : "");
}

void log_follow(char path[static CAIRN_PATH_BYTES], int fd)
{
    if (access(path, F_OK) != 0) {
        (void)cairn_proc_fd_path(fd, path);
    }
}

bool log_await(const cairn_output_file *file, uint64_t lines)
{
    const double deadline = cairn_attended() + TIMEOUT_SECONDS;

    for (;;) {
        const cairn_output_reader reader = cairn_output_read_shown(file->directory, file->rank);

        if (cairn_output_lines(&reader.shown) >= lines) {
            return true;
        }
        if (cairn_attended() > deadline) {
            return false;
        }
        cairn_sleep(POLL_SECONDS);
    }
}
