/* Sets up a part of a job script for the temporary files that all parts share (scratch.h). It
 * answers two questions.
 *
 * Which logical host is this? The script's host is number 1, and the allocation's others follow in
 * their order. If the script runs on n5 of the hosts n4, n5 and n6, then n4 is number 2 and n6 is
 * number 3. In the next allocation, other hosts get these numbers, and with them the files.
 *
 * Which paths are temporary? That depends on the working directory and on TMPDIR (track.c), which a
 * step may have changed. So the script stores them in the file `origin` at its first start, and all
 * parts read them from there. That file also names the *site's directories*, which the cluster has
 * made for the first job, such as /scratch/JOBID. A resumed script still uses those names, so
 * rebuild.c creates them again. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/session.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/sums.h"
#include "foundation/scheduler/scheduler.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define BUDGET_MIB 4096 /* for each host */
#define WARNINGS   "warnings-"

/* Sets `is_on` in a job script or a step. `part` stays 0 in the script, and is a step's number. */
void jn_scratch_open(cairn_journal *journal)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    const char *dir = cairn_config_text(CONFIG_DIR);

    if (!journal->options.saves_temporary || dir == NULL) {
        return;
    }
    if (cairn_config_flag(CONFIG_SCRIPT)) {
        scratch->is_on = cairn_path_absolute(scratch->dir, dir, NULL) == CAIRN_OK;
    } else if (cairn_config_flag(CONFIG_STEP)) {
        scratch->is_on = cairn_step_locate(dir, scratch->dir, &scratch->part);
    }
    scratch->budget = (uint64_t)(cairn_config_number(CONFIG_TEMPORARY_SIZE, BUDGET_MIB) * (1 << 20));
    scratch->first_live = 1;
}

/* Ranks are placed by the order of the hosts, so their files are too. A host that is in no
 * allocation is identified by its name, since the script then names its hosts itself. */
static cairn_status find_logical_host(jn_scratch *scratch, const cairn_script_session *session, const jn_files *files,
                                      cairn_error *error)
{
    const uint32_t count = cairn_allocations_count(scratch->dir);
    const char *node = cairn_scheduler_getenv(SCHEDULER_THIS_HOST);
    char name[CAIRN_HOST_NAME_BYTES];
    cairn_strings allocation = {0};
    cairn_strings hosts = {0};
    const cairn_status status =
        count > 0 ? cairn_allocations_read(scratch->dir, count - 1, &allocation, error) : CAIRN_OK;

    cairn_task_list(&allocation, TASK_NODE, &hosts);
    /* This is hosts.count if the script's host is not in the allocation. */
    const size_t of_script = cairn_host_index(&hosts, session->host);
    size_t index = cairn_host_index(&hosts, cairn_host_name(name));

    if (index == hosts.count && node != NULL) { /* the batch system may have another name for it */
        index = cairn_host_index(&hosts, node);
    }
    scratch->last_logical_host = JN_SCRIPT_HOST + hosts.count - (of_script < hosts.count);
    if (strcmp(name, session->host) == 0) {
        scratch->logical_host = JN_SCRIPT_HOST;
    } else if (index < hosts.count) { /* the script's host is moved to the front */
        scratch->logical_host = JN_SCRIPT_HOST + index + (index < of_script);
    } else {
        scratch->logical_host = files->host | JN_NAMED_HOST;
    }
    cairn_strings_free(&allocation);
    cairn_strings_free(&hosts);
    return status;
}

/* Returns a host that has had another position in an earlier allocation, or NULL. `present` gets
 * the hosts of the newest allocation, and owns the result. */
static const char *find_shifted(const jn_scratch *scratch, cairn_strings *present)
{
    const char *shifted = NULL;

    for (uint32_t number = cairn_allocations_count(scratch->dir); number-- > 0;) {
        cairn_strings allocation = {0};
        cairn_strings earlier = {0};

        (void)cairn_allocations_read(scratch->dir, number, &allocation, NULL);
        cairn_task_list(&allocation, TASK_NODE, present->count == 0 ? present : &earlier);
        for (size_t i = 0; i < earlier.count; i++) {
            const size_t index = cairn_host_index(present, earlier.items[i]);

            shifted = index != i && index < present->count ? present->items[index] : shifted;
        }
        cairn_strings_free(&allocation);
        cairn_strings_free(&earlier);
    }
    return shifted;
}

/* Whether the step's launcher was told its hosts by name, by an option or a variable. */
static bool names_hosts(const cairn_step_request *request)
{
    static const char *const options[] = {"w", "nodelist", "F", "nodefile", "H", "host", "machinefile", "rankfile"};
    bool names = cairn_strings_find(&request->environment, cairn_scheduler_variable_name(SCHEDULER_PLACEMENT)) != NULL;

    for (size_t i = 1; i < request->arguments.count; i++) {
        const char *word = request->arguments.items[i];

        for (size_t k = 0; word[0] == '-' && k < CAIRN_COUNT_OF(options); k++) {
            names |= cairn_starts_with(word + strspn(word, "-"), options[k]) && strstr(word, "-wd") == NULL;
        }
    }
    return names;
}

/* A host's name that the script has stored keeps its meaning if that host is still present
 * (allocations.h). But the temporary files follow the position, so the two may part. */
static void check_names(const cairn_journal *journal)
{
    const jn_scratch *scratch = &journal->temporary.scratch;
    cairn_step_request request = {0};
    cairn_strings present = {0};
    const char *shifted = jn_log_exists(scratch, JN_SCRIPT_HOST + 1) ? find_shifted(scratch, &present) : NULL;
    char text[400];

    if (shifted != NULL && cairn_step_request_read(cairn_config_text(CONFIG_DIR), &request, NULL) == CAIRN_OK &&
        names_hosts(&request)) {
        (void)snprintf(text, sizeof text,
                       "step %" PRIu64 " selects hosts by name, and %s had another position in an earlier "
                       "allocation. Temporary files follow the position, so the step may find those of another host",
                       scratch->part, shifted);
        jn_record_inexact(&journal->options, NULL, text);
    }
    cairn_step_request_free(&request);
    cairn_strings_free(&present);
}

static bool is_own_directory(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 && S_ISDIR(about.st_mode) && about.st_uid == geteuid();
}

static void add_if_local(cairn_journal *journal, cairn_pack *origin, const char *path)
{
    if (path[0] != '/' || strlen(path) >= CAIRN_PATH_BYTES || !is_own_directory(path)) {
        return;
    }
    if (cairn_fs_kind_of(cairn_fs_type_at(path)) == CAIRN_FS_LOCAL && jn_is_temporary(journal, path)) {
        cairn_pack_bytes(origin, path, strlen(path) + 1);
    }
}

/* Adds the values of the variables whose last component contains the job's id. */
static void add_if_named(cairn_journal *journal, cairn_pack *origin, char *const *variables, const char *job)
{
    for (; *variables != NULL; variables++) {
        const char *value = strchr(*variables, '=');

        if (value != NULL && strstr(cairn_path_base(value), job) != NULL) {
            add_if_local(journal, origin, value + 1);
        }
    }
}

/* A site's prolog makes a directory for the job, and names it in a variable or in its manual. */
static void add_site_directories(cairn_journal *journal, cairn_pack *origin)
{
    const char *const *usual = cairn_scheduler_current()->temporary_parents;
    char path[CAIRN_PATH_BYTES];
    cairn_strings first = {0};

    (void)cairn_allocations_read(journal->temporary.scratch.dir, 0, &first, NULL);
    const char *job = cairn_task_getenv(&first, cairn_scheduler_variable_name(SCHEDULER_JOB_ID));

    add_if_local(journal, origin, journal->temporary.variable);
    if (job != NULL) {
        add_if_named(journal, origin, environ, job);
        add_if_named(journal, origin, first.items, job);
    }
    for (; job != NULL && *usual != NULL; usual++) {
        add_if_local(journal, origin, cairn_path_join(path, *usual, job));
    }
    cairn_strings_free(&first);
}

/* `origin` has paths, each with a NUL: the working directory, TMPDIR, and those of the site. */
static cairn_status write_origin(cairn_journal *journal, const char *path, cairn_error *error)
{
    const jn_temporary *temporary = &journal->temporary;
    cairn_pack origin = {0};
    cairn_status status = cairn_make_directories(temporary->scratch.root, error);

    if (status != CAIRN_OK) {
        return status;
    }
    /* The lists have names from directories that may be private. */
    if (chmod(temporary->scratch.root, S_IRWXU) != 0 && errno != EPERM && errno != ENOTSUP) {
        return cairn_fail_errno(error, errno, temporary->scratch.root, "set the mode");
    }
    cairn_pack_bytes(&origin, temporary->work, strlen(temporary->work) + 1);
    cairn_pack_bytes(&origin, temporary->variable, strlen(temporary->variable) + 1);
    add_site_directories(journal, &origin);
    status = cairn_pack_ok(&origin) ? cairn_sums_replace(path, origin.data, origin.bytes, error)
                                    : jn_scratch_no_memory(error);
    free(origin.data);
    return status;
}

cairn_status jn_scratch_read_origin(cairn_journal *journal, cairn_error *error)
{
    jn_temporary *temporary = &journal->temporary;
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t bytes = 0;
    size_t index = 0;

    cairn_path_join(path, temporary->scratch.root, "origin");
    const bool is_first = temporary->scratch.part == 0 && !temporary->is_dry && access(path, F_OK) != 0;
    cairn_status status = is_first ? write_origin(journal, path, error) : CAIRN_OK;

    if (status == CAIRN_OK) {
        status = cairn_file_read(path, SIZE_MAX, &data, &bytes, error);
    }
    for (const char *at = data; status == CAIRN_OK && at < data + bytes; at += strlen(at) + 1, index++) {
        if (index < 2) {
            (void)snprintf(index == 0 ? temporary->work : temporary->variable, CAIRN_PATH_BYTES, "%s", at);
        } else {
            cairn_strings_add(&temporary->scratch.site_directories, "%s", at);
        }
    }
    free(data);
    jn_use_present_path(journal, temporary->work);
    jn_use_present_path(journal, temporary->variable);
    return status;
}

/* Finds the id by which a directory can be told to be this job's alone. One task of an array has
 * the id of the whole array, by which all tasks may name a directory, so that task has none. */
static void find_job(jn_scratch *scratch)
{
    cairn_strings first = {0};

    (void)cairn_allocations_read(scratch->dir, 0, &first, NULL);
    const char *job = cairn_task_getenv(&first, cairn_scheduler_variable_name(SCHEDULER_JOB_ID));
    const char *array = cairn_task_getenv(&first, cairn_scheduler_variable_name(SCHEDULER_ARRAY_ID));

    if (job != NULL && (array == NULL || strcmp(job, array) != 0)) {
        (void)snprintf(scratch->job, sizeof scratch->job, "%s", job);
    }
    cairn_strings_free(&first);
}

const char *jn_scratch_warnings_path(char path[static CAIRN_PATH_BYTES], const jn_scratch *scratch)
{
    (void)cairn_path_format(path, NULL, "%s/" WARNINGS "%016" PRIx64, scratch->root, scratch->logical_host);
    return path;
}

void jn_scratch_pass_on_warnings(const cairn_journal *journal)
{
    const char *root = journal->temporary.scratch.root;
    char path[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, root);
    CAIRN_DIR_EACH(entry, root) {
        char *data = NULL;
        size_t bytes = 0;

        if (cairn_starts_with(entry.name, WARNINGS) &&
            cairn_file_read(cairn_path_join(path, root, entry.name), SIZE_MAX, &data, &bytes, NULL) == CAIRN_OK) {
            for (const char *at = data; at < data + bytes; at += strlen(at) + 1) {
                journal->options.warn(journal->options.context, at);
            }
            (void)unlink(path);
            free(data);
        }
    }
}

/* Finds the session, the directory `scratch` and the logical host, once for each process. */
cairn_status jn_scratch_locate(cairn_journal *journal, cairn_error *error)
{
    jn_scratch *scratch = &journal->temporary.scratch;
    cairn_script_session session;

    if (scratch->session != 0) {
        return CAIRN_OK; /* an earlier call has done it */
    }
    cairn_status status = cairn_session_read(scratch->dir, &session, error);

    if (status != CAIRN_OK) {
        return status;
    }
    (void)cairn_rundir_of_run(journal->disk.run_journal, scratch->dir, session.run, RUNDIR_JOURNAL, NULL);
    (void)cairn_path_join(scratch->root, journal->disk.run_journal, "scratch");
    find_job(scratch);
    status = jn_scratch_read_origin(journal, error);
    if (status != CAIRN_OK) {
        return status;
    }
    status = find_logical_host(scratch, &session, &journal->disk.files, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (scratch->part != 0 && journal->options.rank == 0) {
        check_names(journal);
        jn_scratch_announce_outputs(journal);
    }
    scratch->session = session.id;
    return CAIRN_OK;
}
