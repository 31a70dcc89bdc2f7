#include "command/supervisor/site.h"

#include "command/site/local.h"
#include "command/supervisor/waiter.h"
#include "foundation/os/file.h"
#include "foundation/os/host/features.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <cairn/version.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static cairn_probe_mode mode_of(const cairn_run_options *options)
{
    return options->kind.saves_processes      ? SITE_TRANSPARENT
           : options->kind.ranks_keep_journal ? SITE_UNDO_FILES
                                              : SITE_NAMED;
}

/* The probes start seven processes. A step's supervisor is a child of the script's, with the same
 * kernel and restrictions, so it inherits the result. */
static uint32_t find_lacking(const cairn_run_options *options)
{
    if (options->kind.is_step && cairn_config_is_set(CONFIG_HOST_LACKS)) {
        return (uint32_t)cairn_config_number(CONFIG_HOST_LACKS, 0);
    }
    const uint32_t lacking = cairn_features_lacking();

    if (options->kind.is_script) {
        cairn_config_set_number(CONFIG_HOST_LACKS, lacking);
    }
    return lacking;
}

cairn_status cairn_probe_examine(const cairn_run_options *options, cairn_launcher_traits *traits, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (mode_of(options) == SITE_NAMED) { /* it needs none of the features, so its launch need not fork */
        return CAIRN_OK;
    }
    json_t *const results = json_array();

    traits->host_lacks = find_lacking(options);
    cairn_probe_judge_kernel(results, traits->host_lacks, SITE_BIT(mode_of(options)));
    for (size_t i = 0; traits->is_local && status == CAIRN_OK && i < json_array_size(results); i++) {
        const json_t *const result = json_array_get(results, i);

        if (cairn_probe_verdict_of(result) == SITE_IMPOSSIBLE) {
            status = cairn_fail(error, CAIRN_E_INVALID, "--%s: %s; cure: %s", cairn_probe_mode_name(mode_of(options)),
                                cairn_probe_text(result, "text"), cairn_probe_text(result, "cure"));
        }
    }
    json_decref(results);
    return status;
}

/* It is a log, so it is not synced, and a run does not depend on it. */
static void write_log(const cairn_run_options *options, json_t *results)
{
    json_t *const log = cairn_probe_describe_host();
    char path[CAIRN_PATH_BYTES];
    char now[CAIRN_TIMESTAMP_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    (void)json_object_update_new(log, json_pack("{s:s, s:s, s:o, s:s, s:o, s:O}", "cairn", cairn_version(), "time",
                                                cairn_timestamp(now, time(NULL)), "host",
                                                cairn_probe_string(cairn_host_name(host)), "mode",
                                                cairn_probe_mode_name(mode_of(options)), "mount",
                                                cairn_probe_describe_mount(options->dir), "results", results));
    (void)cairn_rundir_path(path, options->dir, RUNDIR_SITE, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    char *const text = json_dumps(log, JSON_INDENT(2));

    if (fd < 0 || text == NULL || !cairn_write_all(fd, text, strlen(text))) {
        (void)unlink(path);
    }
    cairn_close(&fd);
    free(text);
    json_decref(log);
}

static void warn_of(const json_t *results, size_t first, cairn_console *console)
{
    for (size_t i = first; i < json_array_size(results); i++) {
        const json_t *const result = json_array_get(results, i);

        if (cairn_probe_verdict_of(result) != SITE_OK) {
            cairn_console_print(console, CAIRN_WARNING, SITE_CHECK "%s: %s; cure: %s",
                                cairn_probe_text(result, "topic"), cairn_probe_text(result, "text"),
                                cairn_probe_text(result, "cure"));
        }
    }
}

/* Only an entry point is warned, since a container in which somebody works is usually kept. */
static void warn_of_missing_volume(const char *dir, cairn_console *console)
{
    struct stat root;
    struct stat own;

    if ((getpid() != 1 && cairn_proc_parent(cairn_waiter_command()) != 1) ||
        cairn_fs_type_at("/") != CAIRN_FS_OVERLAY) {
        return;
    }
    if (stat("/", &root) == 0 && stat(dir, &own) == 0 && root.st_dev == own.st_dev) {
        cairn_console_print(console, CAIRN_WARNING,
                            "%s is on no volume, so its snapshots end with this container. Another container would "
                            "begin anew, and would not roll this job's files back",
                            dir);
    }
}

void cairn_probe_log(const cairn_run_options *options, const cairn_launcher_traits *traits, cairn_console *console)
{
    /* The limits of a login node say nothing about the ranks. */
    const bool has_ranks_here = traits->is_local || options->allocation.nodes.count > 0;
    const unsigned modes = SITE_BIT(mode_of(options));
    json_t *const results = json_array();
    json_t *const announced = json_array();

    (void)cairn_probe_try_memory(results, 0);
    if (has_ranks_here) {
        (void)json_array_extend(announced, results);
    }
    if (mode_of(options) != SITE_NAMED) {
        cairn_probe_judge_kernel(results, traits->host_lacks, modes);
        cairn_probe_judge_kernel(announced, cairn_features_announced(traits->host_lacks), modes);
    }
    const size_t first_of_space = json_array_size(results);

    (void)cairn_probe_try_space(results, options->dir, 0);
    write_log(options, results);
    if (!options->kind.is_step) { /* since the script has started, only the space can have changed */
        warn_of(announced, 0, console);
        warn_of_missing_volume(options->dir, console);
    }
    warn_of(results, first_of_space, console);
    json_decref(announced);
    json_decref(results);
}
