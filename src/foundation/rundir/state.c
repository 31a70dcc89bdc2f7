#include "foundation/rundir/state.h"

#include "foundation/base/parse.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/leases.h"
#include "foundation/rundir/paths.h"

#include <stdio.h>
#include <string.h>

cairn_rundir_holder cairn_rundir_holder_of(const char *text)
{
    cairn_rundir_holder holder = {0};
    char here[CAIRN_HOST_NAME_BYTES];
    uint32_t pid;

    (void)snprintf(holder.text, sizeof holder.text, "%.*s", (int)strcspn(text, "\n"), text);
    if (cairn_take_text(&text, "process ") && cairn_take_u32(&text, &pid) && pid > 0 && pid <= INT32_MAX &&
        cairn_take_text(&text, " on ")) {
        (void)snprintf(holder.host, sizeof holder.host, "%.*s", (int)strcspn(text, " \n"), text);
        holder.pid = (pid_t)pid;
        holder.is_local = strcmp(holder.host, cairn_host_name(here)) == 0;
    }
    return holder;
}

bool cairn_rundir_is_held(const char *dir, bool wait, cairn_rundir_holder *holder)
{
    const double began = cairn_monotonic();
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_LOCK_TEXT_BYTES];
    cairn_status status;

    (void)cairn_rundir_path(path, dir, RUNDIR_LOCK, NULL);
    while ((status = cairn_lock_probe(path, CAIRN_LOCK_DIR_TIMEOUT, text, sizeof text)) == CAIRN_E_AGAIN && wait) {
        cairn_leases_watch(dir);
        cairn_leases_explain(dir, text, cairn_monotonic() - began);
        cairn_sleep(0.1);
    }
    if (holder != NULL) {
        *holder = cairn_rundir_holder_of(text);
    }
    return status != CAIRN_OK;
}
