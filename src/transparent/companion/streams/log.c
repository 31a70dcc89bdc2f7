/* A script may read or copy the file that its output goes to, and must then find there all that it
 * has printed. The supervisor is on the same host. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <sys/stat.h>
#include <unistd.h>

#define POLL_SECONDS 0.005
/* The script gets no snapshot meanwhile. */
#define TIMEOUT_SECONDS 10.0

/* CONFIG_SCRIPT_COMMAND is another of the supervisor's descriptors. */
void log_find(char path[static CAIRN_PATH_BYTES], int fd)
{
    const char *const command = cairn_config_text(CONFIG_SCRIPT_COMMAND);
    char link[CAIRN_PATH_BYTES];
    struct stat file;
    ssize_t length = 0;

    if (command != NULL && cairn_path_format(link, NULL, "%s/%d", cairn_path_parent(link, command), fd) == CAIRN_OK &&
        stat(link, &file) == 0 && S_ISREG(file.st_mode)) {
        length = readlink(link, path, CAIRN_PATH_BYTES - 1);
    }
    path[length > 0 ? length : 0] = '\0';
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
