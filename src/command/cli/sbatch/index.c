#include "command/cli/sbatch/index.h"

#include "command/cli/sbatch/submitter.h"
#include "foundation/base/checksum.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/host.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARENT         ".cairn"
#define RUNS           ".runs"
#define RUN_NAME_BYTES (CAIRN_DIGEST_TEXT_BYTES + CAIRN_HOST_NAME_BYTES)

static const char *personal_parent(char parent[CAIRN_PATH_BYTES], const char *workdir)
{
    char user[CAIRN_USER_NAME_BYTES];

    (void)cairn_path_format(parent, NULL, "%s/" PARENT "-%s", workdir, cairn_user_name(user, geteuid()));
    return parent;
}

const char *index_parent(char parent[CAIRN_PATH_BYTES], const char *workdir, bool creates)
{
    char common[CAIRN_PATH_BYTES];
    struct stat about;

    (void)cairn_path_join(common, workdir, PARENT);
    if (access(personal_parent(parent, workdir), F_OK) == 0) {
        return parent;
    }
    (void)(creates && mkdir(common, 0777));
    if (stat(common, &about) != 0 || about.st_uid == geteuid() || access(common, R_OK | W_OK | X_OK) == 0) {
        memcpy(parent, common, sizeof common);
    }
    return parent;
}

bool index_root(char root[CAIRN_PATH_BYTES])
{
    const char *const state = getenv("XDG_STATE_HOME");
    const char *const home = getenv("HOME");

    if (state != NULL && state[0] == '/') {
        return cairn_path_format(root, NULL, "%s/cairn/jobs", state) == CAIRN_OK;
    }
    return home != NULL && home[0] == '/' &&
           cairn_path_format(root, NULL, "%s/.local/state/cairn/jobs", home) == CAIRN_OK;
}

/* Clusters may share a home directory, and each has its own ids. */
static bool index_of_cluster(const cairn_scheduler_submitter *system, const char *root, char path[CAIRN_PATH_BYTES])
{
    char name[CAIRN_JOB_WORD_BYTES];

    return system->read_cluster(name) && cairn_path_format(path, NULL, "%s/%s", root, name) == CAIRN_OK;
}

void index_link(const char *directory, const char *id, const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES] = "";

    (void)cairn_path_join(path, directory, id);
    if (readlink(path, target, sizeof target - 1) > 0 && strcmp(target, dir) != 0) {
        (void)unlink(path);
    }
    if (strcmp(path, dir) != 0 && cairn_make_directories_unsynced(directory, &(unsigned){0}, NULL) == CAIRN_OK) {
        (void)!symlink(dir, path);
    }
}

void index_add(const char *root, const char *id, const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    if (root != NULL && slurm_is_id(id) && index_of_cluster(submitter(), root, path)) {
        index_link(path, id, dir);
    }
}

/* The DIR of a pending task is created here, so that it can hold a request to stop. */
static bool find_in(const char *directory, const char *id, char dir[CAIRN_PATH_BYTES])
{
    const size_t length = strcspn(id, "_");
    char path[CAIRN_PATH_BYTES];
    char array[CAIRN_PATH_BYTES];
    cairn_scheduler_job job;

    if (realpath(cairn_path_join(path, directory, id), dir) != NULL) {
        return true;
    }
    (void)cairn_path_format(path, NULL, "%s/%.*s", directory, (int)length, id);
    if (id[length] == '\0' || realpath(path, array) == NULL) {
        return false;
    }
    (void)cairn_rundir_path(path, cairn_path_join(dir, array, id + length + 1), RUNDIR_SBATCH, NULL);
    return access(dir, F_OK) == 0 ||
           (cairn_rundir_check_owner(array, NULL) == CAIRN_OK && submitter_read_job(array, id, &job) != NULL &&
            job.is_active && cairn_make_directories(path, NULL) == CAIRN_OK);
}

static bool find_in_workdir(const char *workdir, const char *id, char dir[CAIRN_PATH_BYTES])
{
    char parent[CAIRN_PATH_BYTES];

    return find_in(personal_parent(parent, workdir), id, dir) ||
           find_in(cairn_path_join(parent, workdir, PARENT), id, dir);
}

/* cairn_batch calls the DIR of its first call PROGRAM-ID.cairn. */
static bool find_by_name(const char *workdir, const char *id, char dir[CAIRN_PATH_BYTES])
{
    char pattern[CAIRN_JOB_ID_BYTES + 16];

    (void)snprintf(pattern, sizeof pattern, "*[!0-9]-%s.cairn", id);
    CAIRN_DIR_EACH(entry, workdir) {
        if (fnmatch(pattern, entry.name, 0) == 0) {
            (void)cairn_path_join(dir, workdir, entry.name);
            return true;
        }
    }
    return false;
}

/* A host may have the commands of several systems. */
static bool find_by_system(const char *given, const char *id, char dir[CAIRN_PATH_BYTES])
{
    char root[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    const bool has_index = index_root(root) && access(root, F_OK) == 0;

    for (const cairn_scheduler_submitter *const *at = cairn_scheduler_submitters; *at != NULL; at++) {
        if (((*at)->syntax == NULL && !slurm_is_id(given)) || !submitter_may_be(*at)) {
            continue;
        }
        if (find_in_workdir(".", id, dir) ||
            (has_index && index_of_cluster(*at, root, path) && find_in(path, id, dir))) {
            return true;
        }
    }
    return false;
}

bool index_find(const char *given, char dir[CAIRN_PATH_BYTES])
{
    char id[CAIRN_JOB_ID_BYTES];
    cairn_scheduler_job job;

    if (!cairn_scheduler_plain_id(given, id)) {
        return false;
    }
    if (find_by_system(given, id, dir)) {
        return true;
    }
    if (!slurm_is_id(given)) {
        return false;
    }
    if (find_by_name(".", id, dir)) {
        return true;
    }
    return cairn_scheduler_read_job(id, &job) && job.workdir[0] == '/' &&
           (find_in_workdir(job.workdir, id, dir) || find_by_name(job.workdir, id, dir));
}

/* ---------------------------------------------------------------- all runs */

/* A home directory is not created, nor is another user's written to, as it would be under sudo. */
static bool index_of_runs(char path[CAIRN_PATH_BYTES])
{
    const char *const home = getenv("HOME");
    struct stat about;

    if (!index_root(path) ||
        (home != NULL && cairn_path_is_within(path, home) && (stat(home, &about) != 0 || about.st_uid != geteuid()))) {
        return false;
    }
    return cairn_path_format(path, NULL, "%s/" RUNS, path) == CAIRN_OK;
}

/* The name has the host, since only that can tell whether a DIR is gone or just not mounted. */
static const char *name_of_run(char name[RUN_NAME_BYTES], const char *dir)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];

    cairn_digest_print(cairn_digest_of(dir, strlen(dir)), digest);
    (void)snprintf(name, RUN_NAME_BYTES, "%.16s-%s", digest, cairn_host_name(host));
    return name;
}

void index_add_run(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char name[RUN_NAME_BYTES];

    if (index_of_runs(path)) {
        index_link(path, name_of_run(name, dir), dir);
    }
}

void index_remove_run(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char name[RUN_NAME_BYTES];

    if (index_of_runs(path)) {
        (void)unlink(cairn_path_join(path, path, name_of_run(name, dir)));
    }
}

void index_list(cairn_strings *links)
{
    char root[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    if (!index_root(root)) {
        return;
    }
    CAIRN_DIR_EACH(cluster, root) {
        CAIRN_DIR_EACH(link, cairn_path_join(path, root, cluster.name)) {
            char target[CAIRN_PATH_BYTES] = "";

            if (readlinkat(link.fd, link.name, target, sizeof target - 1) <= 0) {
                continue;
            }
            if (access(target, F_OK) == 0) {
                cairn_strings_add(links, "%s/%s", path, link.name);
            } else if (errno == ENOENT) {
                index_remove_run(target);
            }
        }
    }
}
