#include "protocols/coord/replica/group.h"

#include "foundation/base/format.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FORMAT       1
#define ACCEPTOR_IDS (1U << PX_PROCESS_BITS) /* a ballot names its acceptor */

void cairn_group_folder(char path[CAIRN_PATH_BYTES], const char *dir, const cairn_group *group, uint32_t acceptor)
{
    (void)cairn_rundir_numbered(path, dir, RUNDIR_GROUP, group->epoch, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_ACCEPTOR, acceptor, NULL);
}

/* ---------------------------------------------------------------- the record */

static bool take_number(const json_t *object, const char *name, uint32_t least, uint32_t most, uint32_t *out)
{
    const json_t *value = json_object_get(object, name);
    json_int_t number = json_integer_value(value);

    *out = (uint32_t)number;
    return json_is_integer(value) && number >= least && number <= most;
}

static bool take_group(const json_t *root, cairn_group *group)
{
    const json_t *acceptors = json_object_get(root, "acceptors");
    uint32_t format;

    if (!take_number(root, "format", FORMAT, FORMAT, &format) ||
        !take_number(root, "epoch", 1, UINT32_MAX, &group->epoch) ||
        !take_number(root, "processes", 1, INT32_MAX, &group->count) || !json_is_array(acceptors) ||
        json_array_size(acceptors) < 1 || json_array_size(acceptors) > MP_ACCEPTORS_MAX ||
        !json_is_boolean(json_object_get(root, "formed"))) {
        return false;
    }
    group->formed = json_is_true(json_object_get(root, "formed"));
    group->acceptor_count = (uint32_t)json_array_size(acceptors);
    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        json_int_t id = json_integer_value(json_array_get(acceptors, i));

        if (!json_is_integer(json_array_get(acceptors, i)) || id < 0 || id >= (json_int_t)group->count ||
            id >= ACCEPTOR_IDS || (i > 0 && id <= (json_int_t)group->acceptors[i - 1])) {
            return false;
        }
        group->acceptors[i] = (uint32_t)id;
    }
    return true;
}

cairn_status cairn_group_read(const char *dir, cairn_group *group, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    json_error_t why;
    FILE *file;
    json_t *root;
    bool good;

    *group = (cairn_group){0};
    (void)cairn_rundir_path(path, dir, RUNDIR_GROUP_RECORD, NULL);
    file = fopen(path, "re");
    if (file == NULL) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    root = json_loadf(file, 0, &why);
    (void)fclose(file);
    json_int_t format = json_integer_value(json_object_get(root, "format"));
    good = root != NULL && take_group(root, group);
    json_decref(root);
    if (format > FORMAT) {
        return cairn_format_check(path, (uint64_t)format, FORMAT, error);
    }
    return good ? CAIRN_OK
                : cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s", path,
                             root == NULL ? why.text : "not the record of a group of acceptors");
}

bool cairn_group_has_logs(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_CONSENSUS, NULL);
    CAIRN_DIR_EACH(entry, path) {
        if (cairn_rundir_match(entry.name, RUNDIR_GROUP, NULL)) {
            return true;
        }
    }
    return false;
}

static const char *draft_of(char draft[CAIRN_PATH_BYTES], const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_GROUP_RECORD, NULL);
    (void)cairn_path_format(draft, NULL, "%s.tmp", path);
    return draft;
}

void cairn_group_fence(const char *dir)
{
    char draft[CAIRN_PATH_BYTES];

    (void)unlink(draft_of(draft, dir));
}

cairn_status cairn_group_write(const char *dir, const cairn_group *group, void (*check)(const void *context),
                               const void *context, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char draft[CAIRN_PATH_BYTES];
    char folder[CAIRN_PATH_BYTES];
    json_t *acceptors = json_array();
    json_t *root;
    char *text;
    cairn_status status;

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        (void)json_array_append_new(acceptors, json_integer((json_int_t)group->acceptors[i]));
    }
    root = json_pack("{s:i,s:I,s:I,s:o,s:b}", "format", FORMAT, "epoch", (json_int_t)group->epoch, "processes",
                     (json_int_t)group->count, "acceptors", acceptors, "formed", group->formed ? 1 : 0);
    text = root == NULL ? NULL : json_dumps(root, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
    json_decref(root);
    if (text == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for the record of the acceptors", dir);
    }
    (void)cairn_rundir_path(path, dir, RUNDIR_GROUP_RECORD, NULL);
    status = cairn_make_directories(cairn_path_parent(folder, path), error);
    if (status == CAIRN_OK) {
        const int fd = open(draft_of(draft, dir), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);

        status = fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, draft, "create");
        if (check != NULL) {
            check(context);
        }
        if (fd >= 0) {
            status =
                cairn_publish_file(fd, draft, path, cairn_write_at(fd, text, strlen(text), 0, draft, error), error);
        }
    }
    free(text);
    return status == CAIRN_OK ? cairn_sync_directory(folder, error) : status;
}

void cairn_group_remove_older(const char *dir, const cairn_group *group)
{
    for (uint32_t epoch = group->epoch; epoch > 1; epoch--) {
        char path[CAIRN_PATH_BYTES];

        (void)cairn_rundir_numbered(path, dir, RUNDIR_GROUP, epoch - 1, NULL);
        if (access(path, F_OK) != 0) {
            return; /* the ones before were removed with it */
        }
        (void)cairn_remove_tree(path, NULL);
    }
}

/* ---------------------------------------------------------------- choosing */

/* How many of the group's acceptors are on the host of this process. */
static uint32_t acceptors_beside(const cairn_group *group, const uint32_t *hosts, uint32_t process)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        count += hosts[group->acceptors[i]] == hosts[process] ? 1 : 0;
    }
    return count;
}

static bool is_acceptor(const cairn_group *group, uint32_t process)
{
    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (group->acceptors[i] == process) {
            return true;
        }
    }
    return false;
}

/* Adds the lowest process of those whose host has the fewest acceptors, and returns that number. */
static uint32_t add_acceptor(cairn_group *group, const uint32_t *hosts)
{
    uint32_t fewest = UINT32_MAX;

    for (uint32_t i = 0; i < group->count && i < ACCEPTOR_IDS && fewest > 0; i++) {
        const uint32_t beside = acceptors_beside(group, hosts, i);

        if (beside < fewest && !is_acceptor(group, i)) {
            fewest = beside;
            group->acceptors[group->acceptor_count] = i;
        }
    }
    group->acceptor_count++;
    return fewest;
}

static int by_id(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a;
    uint32_t y = *(const uint32_t *)b;

    return x < y ? -1 : x > y ? 1 : 0;
}

void cairn_group_choose(cairn_group *group, const uint32_t *hosts, uint32_t count, uint32_t wanted)
{
    const uint32_t usual = count < 3 ? 1 : 5;
    uint32_t want = wanted != 0 ? wanted : usual;
    bool shares_host = false;

    while (want > count || want > MP_ACCEPTORS_MAX) {
        want -= want > 2 ? 2 : 1;
    }
    group->count = count;
    group->acceptor_count = 0;
    while (group->acceptor_count < want) {
        shares_host = add_acceptor(group, hosts) > 0;
    }
    if (wanted == 0 && want == 5 && shares_host) {
        group->acceptor_count = 3;
    }
    qsort(group->acceptors, group->acceptor_count, sizeof group->acceptors[0], by_id);
}

bool cairn_group_outlives_host(const cairn_group *group, const uint32_t *hosts)
{
    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        if (group->acceptor_count - acceptors_beside(group, hosts, group->acceptors[i]) <
            px_majority(group->acceptor_count)) {
            return false;
        }
    }
    return true;
}
