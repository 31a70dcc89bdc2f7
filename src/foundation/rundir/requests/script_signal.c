#include "foundation/rundir/requests/script_signal.h"

#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"

#include <signal.h>
#include <unistd.h>

cairn_status cairn_script_signal_request(const char *dir, int signal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_status status = cairn_rundir_numbered(path, dir, RUNDIR_SCRIPT_SIGNAL, (uint64_t)signal, error);

    status = status == CAIRN_OK ? cairn_replace_file(path, "", 0, error) : status;
    cairn_news_send(dir);
    return status;
}

int cairn_script_signal_take(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t signal = 0;

    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    CAIRN_DIR_EACH(file, path) {
        if (cairn_rundir_match(file.name, RUNDIR_SCRIPT_SIGNAL, &signal) && signal < NSIG &&
            unlinkat(file.fd, file.name, 0) == 0) {
            return (int)signal;
        }
    }
    return 0;
}
