#include "foundation/rundir/claim/owner.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/claim/author.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define OVERFLOW_USER 65534 /* stands for all users that a user namespace does not map */
#define OWNER_BYTES   (CAIRN_USER_NAME_BYTES + 16)

const char *cairn_user_name(char name[CAIRN_USER_NAME_BYTES], uid_t user)
{
    char strings[4096];
    struct passwd entry;
    struct passwd *found = NULL;

    if (getpwuid_r(user, &entry, strings, sizeof strings, &found) == 0 && found != NULL) {
        (void)snprintf(name, CAIRN_USER_NAME_BYTES, "%s", found->pw_name);
    } else {
        (void)snprintf(name, CAIRN_USER_NAME_BYTES, "%u", (unsigned)user);
    }
    return name;
}

static bool is_outside_namespace(uid_t user)
{
    char map[128];

    return user == OVERFLOW_USER && cairn_file_read_start("/proc/self/uid_map", map, sizeof map) >= 0 &&
           strstr(map, "4294967295") == NULL;
}

static const char *describe(char text[OWNER_BYTES], uid_t user)
{
    char name[CAIRN_USER_NAME_BYTES];

    if (is_outside_namespace(user)) {
        return "a user outside this user namespace";
    }
    (void)snprintf(text, OWNER_BYTES, "the user %s", cairn_user_name(name, user));
    return text;
}

static bool is_me(const char *dir, uid_t user)
{
    struct stat file;

    if (user == geteuid()) {
        return true;
    }
    if (cairn_author_sample(dir, &file)) {
        return file.st_uid == user;
    }
    /* The owner must be able to prune a full disk. The modes still hold others back. */
    return cairn_errno_status(errno) == CAIRN_E_FULL && stat(dir, &file) == 0 && geteuid() != 0 &&
           file.st_uid == user && (file.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

/* Returns false if DIR has no run, not even one that is starting or queued. A file of root counts
 * only if the others agree, since an administrator may have restored it. */
static bool find_owner(const char *dir, uid_t *owner)
{
    static const cairn_rundir_entry entries[] = {RUNDIR_RECORD, RUNDIR_LOCK, RUNDIR_SBATCH_STATE, RUNDIR_SBATCH_QUEUED,
                                                 RUNDIR_ARRAY_TASK};
    char path[CAIRN_PATH_BYTES];
    struct stat file;
    bool is_found = false;

    for (size_t i = 0; i < CAIRN_COUNT_OF(entries) && (!is_found || *owner == 0); i++) {
        if (cairn_rundir_path(path, dir, entries[i], NULL) == CAIRN_OK && stat(path, &file) == 0) {
            *owner = file.st_uid;
            is_found = true;
        }
    }
    return is_found;
}

cairn_status cairn_rundir_name_owner(const char *path, cairn_error *error)
{
    char nearest[CAIRN_PATH_BYTES];
    char owner[OWNER_BYTES];
    struct stat file = {.st_uid = geteuid()};

    if (error == NULL || error->status != CAIRN_E_ACCESS) {
        return error != NULL ? error->status : CAIRN_E_ACCESS;
    }
    (void)cairn_path_format(nearest, NULL, "%s", path);
    while (stat(nearest, &file) != 0 && strlen(nearest) > 1) {
        (void)cairn_path_parent(nearest, nearest);
    }
    if (file.st_uid != geteuid()) {
        (void)cairn_text_append(error->text, sizeof error->text, "; %.200s belongs to %s", nearest,
                                describe(owner, file.st_uid));
    }
    return CAIRN_E_ACCESS;
}

cairn_status cairn_rundir_check_reader(const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL);
    if (faccessat(AT_FDCWD, path, R_OK, AT_EACCESS) == 0 || errno != EACCES) {
        return CAIRN_OK;
    }
    (void)cairn_fail(error, CAIRN_E_ACCESS, "%.200s: %s", dir, strerror(EACCES));
    return cairn_rundir_name_owner(path, error);
}

cairn_status cairn_rundir_check_owner(const char *dir, cairn_error *error)
{
    char text[OWNER_BYTES];
    uid_t owner = 0;

    if (!find_owner(dir, &owner)) {
        return cairn_rundir_check_reader(dir, error);
    }
    return is_me(dir, owner)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_ACCESS, "%.250s holds a run of %s, and only its owner can change it", dir,
                            describe(text, owner));
}

/* The root of a user namespace, or one that NFS squashes, is not let in. */
cairn_status cairn_rundir_check_requester(const char *dir, cairn_error *error)
{
    uid_t owner = 0;

    if (geteuid() != 0 || !find_owner(dir, &owner) || is_outside_namespace(owner) || access(dir, W_OK) != 0) {
        return cairn_rundir_check_owner(dir, error);
    }
    if (owner != 0) {
        cairn_modes_share(true);
    }
    return CAIRN_OK;
}

bool cairn_rundir_is_same(const char *dir, const char *other)
{
    struct stat a;
    struct stat b;

    return stat(dir, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

cairn_status cairn_rundir_make(const char *dir, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_path_format(parent, NULL, "%s", dir);
    for (size_t length = strlen(parent); length > 1 && parent[length - 1] == '/';) {
        parent[--length] = '\0';
    }
    if (access(cairn_path_parent(parent, parent), F_OK) != 0) {
        (void)cairn_make_user_directories(parent, NULL); /* the next call reports a failure */
    }
    const cairn_status status = cairn_make_directories_unsynced(dir, &(unsigned){0}, error);

    return status == CAIRN_E_ACCESS ? cairn_rundir_name_owner(dir, error) : status;
}
