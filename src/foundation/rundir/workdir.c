#include "foundation/rundir/workdir.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX    "cairn-workdir "
#define FORMAT    1
#define BYTES_MAX (1 << 24)
#define LINKS_MAX 40 /* as in the kernel */
#define NS_PER_S  1000000000

cairn_directory_id cairn_directory_id_of(const char *path)
{
    struct statx about;

    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &about) != 0 || cairn_fs_invents_inodes(path)) {
        return (cairn_directory_id){0};
    }
    const uint64_t born = ((uint64_t)about.stx_btime.tv_sec * NS_PER_S) + about.stx_btime.tv_nsec;

    return (cairn_directory_id){about.stx_ino, (about.stx_mask & STATX_BTIME) != 0 ? born : 0};
}

/* Of two clients of one server, only one may know the time of birth. */
bool cairn_directory_id_equal(cairn_directory_id a, cairn_directory_id b)
{
    return a.inode == b.inode && (a.born_ns == b.born_ns || a.born_ns == 0 || b.born_ns == 0);
}

/* ---------------------------------------------------------------- the file */

/* `end` is where the digest begins. */
static bool parse(const char *text, const char *end, cairn_workdir *workdir)
{
    char *const paths[] = {workdir->place, workdir->dir, workdir->original};
    uint64_t *const numbers[] = {&workdir->id.inode, &workdir->id.born_ns, &workdir->moves, &workdir->copy,
                                 &workdir->twin_launch};
    size_t field = 0;
    bool is_valid = true;

    for (const char *at = text + strlen(text) + 1; is_valid && at < end; at += strlen(at) + 1, field++) {
        if (field < CAIRN_COUNT_OF(paths)) {
            is_valid = cairn_path_format(paths[field], NULL, "%s", at) == CAIRN_OK;
        } else if (field < CAIRN_COUNT_OF(paths) + CAIRN_COUNT_OF(numbers)) {
            is_valid = cairn_parse_u64(at, 0, UINT64_MAX, numbers[field - CAIRN_COUNT_OF(paths)]);
        } else {
            cairn_strings_add(&workdir->names, "%s", at);
        }
    }
    return is_valid && workdir->names.count > 0 && !workdir->names.has_failed;
}

cairn_status cairn_workdir_read(const char *dir, cairn_workdir *workdir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char of_script[CAIRN_PATH_BYTES];
    cairn_digest digest;
    char *text = NULL;
    size_t bytes = 0;

    *workdir = (cairn_workdir){0};
    dir = cairn_step_locate(dir, of_script, &(uint64_t){0}) ? of_script : dir;
    cairn_fs_refresh(AT_FDCWD, dir);
    (void)cairn_rundir_path(path, dir, RUNDIR_WORKDIR, NULL);
    cairn_status status = cairn_file_read(path, BYTES_MAX, &text, &bytes, error);

    if (status != CAIRN_OK) {
        return status;
    }
    const size_t body = bytes > CAIRN_DIGEST_TEXT_BYTES ? bytes - CAIRN_DIGEST_TEXT_BYTES : 0;
    const bool is_whole =
        body > 0 && cairn_digest_parse(text + body, &digest) && cairn_digest_equal(digest, cairn_digest_of(text, body));

    status = is_whole ? cairn_format_check(path, cairn_format_after(text, PREFIX), FORMAT, error) : CAIRN_OK;
    if (status == CAIRN_OK && !(is_whole && parse(text, text + body, workdir))) {
        status =
            cairn_fail(error, CAIRN_E_CORRUPT,
                       "%s is damaged: restore it from a copy, or remove it if the run has never been moved", path);
    }
    free(text);
    return status;
}

cairn_status cairn_workdir_write(const cairn_workdir *workdir, cairn_error *error)
{
    const uint64_t numbers[] = {workdir->id.inode, workdir->id.born_ns, workdir->moves, workdir->copy,
                                workdir->twin_launch};
    char path[CAIRN_PATH_BYTES];
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    cairn_pack pack = {0};

    cairn_pack_printf(&pack, PREFIX "%d%c%s%c%s%c%s%c", FORMAT, 0, workdir->place, 0, workdir->dir, 0,
                      workdir->original, 0);
    for (size_t i = 0; i < CAIRN_COUNT_OF(numbers); i++) {
        cairn_pack_printf(&pack, "%" PRIu64 "%c", numbers[i], 0);
    }
    for (size_t i = 0; i < workdir->names.count; i++) {
        cairn_pack_printf(&pack, "%s%c", workdir->names.items[i], 0);
    }
    cairn_digest_print(cairn_digest_of(pack.data, pack.bytes), digest);
    cairn_pack_bytes(&pack, digest, sizeof digest);
    (void)cairn_rundir_path(path, workdir->dir, RUNDIR_WORKDIR, NULL);
    const cairn_status status = cairn_pack_ok(&pack) && !workdir->names.has_failed
                                    ? cairn_replace_file(path, pack.data, pack.bytes, error)
                                    : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);

    free(pack.data);
    return status;
}

void cairn_workdir_free(cairn_workdir *workdir)
{
    cairn_strings_free(&workdir->names);
}

/* ---------------------------------------------------------------- paths */

const char *cairn_workdir_resolve(char resolved[CAIRN_PATH_BYTES], const char *path)
{
    char rest[CAIRN_PATH_BYTES];
    char next[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    const char *at = rest;
    int links = 0;

    (void)cairn_path_format(rest, NULL, "%s", path);
    resolved[0] = '\0';
    while (*(at += strspn(at, "/")) != '\0') {
        const int length = (int)strcspn(at, "/");

        (void)cairn_path_format(next, NULL, "%s/%.*s", resolved, length, at);
        at += length;
        const ssize_t bytes = links < LINKS_MAX ? readlink(next, target, sizeof target) : -1;

        if (bytes > 0) {
            links++;
            resolved[target[0] == '/' ? 0 : strlen(resolved)] = '\0';
            (void)cairn_path_format(rest, NULL, "%.*s%s", (int)bytes, target, at);
            at = rest;
        } else if (strcmp(cairn_path_base(next), "..") == 0) {
            resolved[resolved[0] != '\0' ? cairn_path_base(resolved) - resolved - 1 : 0] = '\0';
        } else if (strcmp(cairn_path_base(next), ".") != 0) {
            memcpy(resolved, next, strlen(next) + 1);
        }
    }
    if (resolved[0] == '\0') {
        memcpy(resolved, "/", sizeof "/");
    }
    return resolved;
}

const char *cairn_workdir_name(const cairn_workdir *workdir)
{
    return workdir->names.count > 0 ? workdir->names.items[workdir->names.count - 1] : "";
}

bool cairn_workdir_needs_mount(const cairn_workdir *workdir, const char *name)
{
    char resolved[CAIRN_PATH_BYTES];

    return strcmp(name, workdir->place) != 0 && strcmp(cairn_workdir_resolve(resolved, name), name) == 0;
}

bool cairn_workdir_has_view(const cairn_workdir *workdir)
{
    bool has_view = false;

    for (size_t i = 0; i < workdir->names.count && !has_view; i++) {
        has_view = cairn_workdir_needs_mount(workdir, workdir->names.items[i]);
    }
    return has_view;
}

/* One name may lie below another, so the longest one counts. */
static const char *replace(const cairn_workdir *workdir, const char *known, const char *by, const char *path,
                           char buffer[CAIRN_PATH_BYTES])
{
    size_t length = 0;

    for (size_t i = 0; workdir->moves > 0 && i <= workdir->names.count; i++) {
        const char *const name = i < workdir->names.count ? workdir->names.items[i] : known;

        if (name != NULL && strlen(name) > length && cairn_path_is_within(path, name)) {
            length = strlen(name);
        }
    }
    return length > 0 && cairn_path_format(buffer, NULL, "%s%s", by, path + length) == CAIRN_OK ? buffer : path;
}

bool cairn_workdir_is_hidden(const cairn_workdir *workdir)
{
    const char *const name = cairn_workdir_name(workdir);

    return strcmp(name, workdir->place) != 0 && cairn_path_is_within(workdir->place, name);
}

const char *cairn_workdir_inside(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    return replace(workdir, cairn_workdir_is_hidden(workdir) ? NULL : workdir->place, cairn_workdir_name(workdir), path,
                   buffer);
}

const char *cairn_workdir_outside(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    return replace(workdir, NULL, workdir->place, path, buffer);
}

bool cairn_workdir_replace_word(const cairn_workdir *workdir, char **word)
{
    char buffer[CAIRN_PATH_BYTES];
    const char *const equals = (*word)[0] != '/' ? strstr(*word, "=/") : NULL;
    const char *const path = equals != NULL ? equals + 1 : *word;
    char *replaced = NULL;

    if (cairn_workdir_outside(workdir, path, buffer) == path) {
        return true;
    }
    if (asprintf(&replaced, "%.*s%s", (int)(path - *word), *word, buffer) < 0) {
        return false;
    }
    free(*word);
    *word = replaced;
    return true;
}

bool cairn_workdir_replace_words(const cairn_workdir *workdir, const cairn_strings *words)
{
    bool is_done = true;

    for (size_t i = 0; is_done && i < words->count; i++) {
        is_done = cairn_workdir_replace_word(workdir, &words->items[i]);
    }
    return is_done;
}

const char *cairn_workdir_into_view(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES])
{
    const bool is_within = workdir->moves > 0 && cairn_path_is_within(path, workdir->place);

    (void)cairn_path_format(buffer, NULL, "%s%s", is_within ? cairn_workdir_name(workdir) : "",
                            path + (is_within ? strlen(workdir->place) : 0));
    return buffer;
}
