/* What the program does to its files, and what they look like. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "world.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool write_text(const char *path, int flags, const char *text)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags, 0644);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text, strlen(text));

    cairn_close(&fd);
    return is_written;
}

void put_text(const char *path, const char *text)
{
    if (!write_text(path, O_TRUNC, text)) {
        fail("setup", "%s cannot be written", path);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): the trees are shallow */
static void describe(char picture[static PICTURE_BYTES], const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    cairn_names list = {0};

    (void)cairn_dir_list(directory, NULL, &list, NULL);
    for (size_t i = 0; i < list.count; i++) {
        char text[200] = "";
        struct stat about;

        if (strcmp(list.names[i], THEIRS) == 0 || lstat(cairn_path_join(path, directory, list.names[i]), &about) != 0) {
            continue;
        }
        if (S_ISREG(about.st_mode)) {
            (void)cairn_file_read_start(path, text, sizeof text / 2);
            (void)cairn_text_append(text, sizeof text, " size %ld time %ld", about.st_size, about.st_mtim.tv_nsec);
        } else {
            (void)!readlink(path, text, sizeof text - 1);
        }
        (void)cairn_text_append(picture, PICTURE_BYTES, "%s %o %s\n", path, about.st_mode, text);
        if (S_ISDIR(about.st_mode)) {
            describe(picture, path);
        }
    }
    cairn_names_free(&list);
}

void take_picture(char picture[static PICTURE_BYTES])
{
    picture[0] = '\0';
    describe(picture, world->scratch);
    describe(picture, world->work);
}

void expect_picture(const char *property, const char *picture)
{
    char now[PICTURE_BYTES];

    take_picture(now);
    if (strcmp(now, picture) != 0) {
        fail(property, "expected\n%sfound\n%s", picture, now);
    }
}

/* Few names make the calls meet. Most calls get one with which they can succeed. */
static void choose_path(chance *dice, char path[static CAIRN_PATH_BYTES], const char *top, bool is_directory,
                        bool must_exist)
{
    static const char *const files[] = {"a", "b", "a", "b", "d/a", "d/b", "e/a", "d/e/a"};
    static const char *const directories[] = {"d", "d", "d", "e", "e", "d/e", "d/e", "b"};
    static const char *const inner_files[] = {"a", "d/a", "d/tmp/a", "d/tmp/a", "d/tmp/b", "e/tmp/a", "e/a", "tmp/a"};
    static const char *const inner_directories[] = {"d", "d", "d", "e", "d/tmp", "d/tmp", "e/tmp", "tmp"};
    static const char *const *const names[2][2] = {{files, directories}, {inner_files, inner_directories}};
    const bool is_inner = world->has_inner_tmp && top == world->work;
    char parent[CAIRN_PATH_BYTES];
    struct stat about;

    for (int tries = 0; tries < 6; tries++) {
        (void)cairn_path_join(path, top, names[is_inner][is_directory][chance_below(dice, CAIRN_COUNT_OF(files))]);
        if (lstat(must_exist ? path : cairn_path_parent(parent, path), &about) == 0) {
            return;
        }
    }
}

enum { REWRITE, OVERWRITE, APPEND, CREATE, UNLINK, RENAME, LINK, SYMLINK, CHMOD, MKDIR, RMDIR, MOVE, CALLS };

static uint64_t choose_call(chance *dice)
{
    if (chance_one_in(dice, 8)) {
        return MKDIR;
    }
    if (world->prefers_links && chance_one_in(dice, 6)) {
        return LINK;
    }
    return world->prefers_links && chance_one_in(dice, 8) ? APPEND : chance_below(dice, CALLS);
}

void change_a_file(chance *dice)
{
    static const char *const names[CALLS] = {"rewrite", "overwrite", "append", "create", "unlink", "rename",
                                             "link",    "symlink",   "chmod",  "mkdir",  "rmdir",  "move"};
    static const uint64_t crossings[] = {RENAME, RENAME, MOVE, MOVE, LINK, LINK, LINK};
    const size_t choices = CAIRN_COUNT_OF(crossings) - (world->prefers_links ? 0 : 2);
    const bool crosses = world->has_crossings && chance_one_in(dice, 4);
    const uint64_t any = choose_call(dice);
    const uint64_t call = crosses ? crossings[chance_below(dice, choices)] : any;
    const char *top = chance_one_in(dice, world->has_crossings ? 2 : 6) ? world->work : world->scratch;
    const char *other = top == world->work ? world->scratch : world->work;
    char path[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];
    char text[LARGE_BYTES + 1] = "";
    bool is_done = false;

    choose_path(dice, path, top, call >= MKDIR, call >= UNLINK && call != SYMLINK && call != MKDIR);
    for (int tries = 0; tries < 5; tries++) {
        choose_path(dice, to, crosses ? other : top, call >= MKDIR, false);
        if (!world->prefers_links || (call != LINK && call != MOVE) || access(to, F_OK) != 0) {
            break;
        }
    }
    (void)snprintf(text, sizeof text, "%u;", (unsigned)chance_below(dice, 200));
    note("  %s %s %s", names[call], path, call == RENAME || call == LINK || call == MOVE ? to : text);
    if (world->has_large && call <= APPEND && chance_one_in(dice, 2)) {
        note(" large");
        memset(text + strlen(text), 'x', LARGE_BYTES - strlen(text));
    }
    switch (call) {
    case REWRITE:
    case OVERWRITE:
        is_done = write_text(path, call == REWRITE ? O_TRUNC : 0, text);
        break;
    case APPEND:
        is_done = write_text(path, O_APPEND, text);
        break;
    case CREATE:
        is_done = write_text(path, O_EXCL, "");
        break;
    case UNLINK:
    case RMDIR:
        is_done =
            world->has_inner_tmp || world->has_large ? cairn_remove_tree(path, NULL) == CAIRN_OK : remove(path) == 0;
        break;
    case LINK:
        is_done = link(path, to) == 0;
        break;
    case SYMLINK:
        is_done = symlink(text, path) == 0;
        break;
    case CHMOD:
        is_done = chmod(path, 0700 | (mode_t)chance_below(dice, 0100)) == 0;
        break;
    case MKDIR:
        is_done = mkdir(path, 0755) == 0;
        break;
    default:
        is_done = rename(path, to) == 0;
    }
    note("%s\n", is_done ? "" : " fails");
}
