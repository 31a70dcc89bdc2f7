/* RUNDIR_JOB_FILES has a link for each variable, and a copy for each of its contents. Copies never
 * change, so a script that was saved while it read one continues with the same lines. */
#include "command/supervisor/launcher/job_files.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/scheduler/scheduler.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define FILE_BYTES_MAX ((size_t)256 << 20)

static const char *link_of(char path[CAIRN_PATH_BYTES], const char *dir, const char *name)
{
    char directory[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(directory, dir, RUNDIR_JOB_FILES, NULL);
    return cairn_path_join(path, directory, name);
}

/* The path that the batch system has given a variable, or NULL if that is not redirected. */
static const char *original_of(const cairn_job_files *files, const char *name)
{
    const char *const variable = cairn_strings_find(&files->originals, name);

    return variable != NULL ? variable + strlen(name) + 1 : NULL;
}

static const char *redirect_word(const cairn_job_files *files, const char *dir, const char *word,
                                 char path[CAIRN_PATH_BYTES])
{
    for (const char *const *name = cairn_scheduler_current()->job_files; *name != NULL; name++) {
        const char *const original = original_of(files, *name);

        if (original != NULL && strcmp(word, original) == 0) {
            return link_of(path, dir, *name);
        }
    }
    return word;
}

bool cairn_job_files_redirect(cairn_job_files *files, const char *dir, const char *const *job)
{
    char path[CAIRN_PATH_BYTES];

    for (const char *const *name = cairn_scheduler_current()->job_files; *name != NULL; name++) {
        const char *const original = getenv(*name);

        if (original == NULL || access(original, R_OK) != 0) {
            continue;
        }
        cairn_strings_add(&files->originals, "%s=%s", *name, original);
        if (files->originals.has_failed || setenv(*name, link_of(path, dir, *name), 1) != 0) {
            return false;
        }
    }
    for (; *job != NULL; job++) {
        cairn_strings_add(&files->job, "%s", redirect_word(files, dir, *job, path));
    }
    return !files->job.has_failed;
}

void cairn_job_files_release(cairn_job_files *files)
{
    for (const char *const *name = cairn_scheduler_current()->job_files; *name != NULL; name++) {
        const char *const original = original_of(files, *name);

        if (original != NULL) {
            (void)setenv(*name, original, 1);
        }
    }
    cairn_strings_free(&files->originals);
    cairn_strings_free(&files->job);
}

/* Each start makes the link anew, so it need not be durable. Its target is absolute, since a script
 * may copy the link itself. */
static cairn_status copy_file(const char *original, const char *link, cairn_error *error)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    char copy[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;
    cairn_status status = cairn_file_read(original, FILE_BYTES_MAX, &text, &bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    cairn_digest_print(cairn_digest_of(text, bytes), digest);
    status = cairn_path_format(copy, error, "%s.%s", link, digest);
    if (status == CAIRN_OK && access(copy, F_OK) != 0) {
        status = cairn_replace_file(copy, text, bytes, error);
    }
    free(text);
    if (status != CAIRN_OK) {
        return status;
    }
    (void)unlink(link);
    return symlink(copy, link) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, link, "create");
}

cairn_status cairn_job_files_copy(const cairn_job_files *files, const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (files->originals.count == 0) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_JOB_FILES, NULL);
    cairn_status status = cairn_make_directories(path, error);

    for (const char *const *name = cairn_scheduler_current()->job_files; status == CAIRN_OK && *name != NULL; name++) {
        const char *const original = original_of(files, *name);

        status = original != NULL ? copy_file(original, link_of(path, dir, *name), error) : CAIRN_OK;
    }
    return status;
}
