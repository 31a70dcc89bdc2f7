#include "foundation/rundir/debug.h"
#include "foundation/rundir/spool.h"

#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <string.h>

#define FILE_BYTES (UINT64_C(4) << 20)

static cairn_status read_topics(unsigned *topics, cairn_error *error)
{
    const char *const list = cairn_config_text(CONFIG_LOG);
    cairn_error cause;

    if (cairn_debug_parse(list != NULL ? list : "", topics, &cause) != CAIRN_OK) {
        return cairn_fail(error, cause.status, "%s: %.400s", cairn_config_name(CONFIG_LOG), cause.text);
    }
    return CAIRN_OK;
}

/* The host's name as one word, which can also name a file. */
static const char *host_word(char name[static CAIRN_HOST_NAME_BYTES])
{
    if (cairn_host_name(name)[0] == '\0') {
        return "unknown";
    }
    for (char *at = name; (at = strpbrk(at, "/ \t\n")) != NULL;) {
        *at = '_';
    }
    return name;
}

cairn_status cairn_rundir_debug_check(cairn_error *error)
{
    return read_topics(&(unsigned){0}, error);
}

cairn_status cairn_rundir_debug_start(const char *name, cairn_error *error)
{
    char host[CAIRN_HOST_NAME_BYTES];
    unsigned topics = 0;
    const cairn_status status = read_topics(&topics, error);

    if (topics != 0) {
        cairn_debug_start(topics, host_word(host), name);
    }
    return status;
}

void cairn_rundir_debug_open(const char *dir, bool is_step)
{
    char top[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    if (cairn_debug_topics == 0 || cairn_debug_is_open()) {
        return;
    }
    if (is_step && !cairn_step_locate(dir, top, &(uint64_t){0})) {
        return;
    }
    (void)cairn_rundir_path(path, is_step ? top : dir, RUNDIR_DEBUG_LOG, NULL);
    (void)cairn_make_directories_unsynced(path, &(unsigned){0}, NULL);
    (void)cairn_path_format(path, NULL, "%s/%s.%08x.log", path, host_word(host), (unsigned)cairn_place_host());
    (void)cairn_path_absolute(top, path, NULL); /* a program may change its working directory */
    cairn_debug_open(top, cairn_log_limit(top, FILE_BYTES));
}
