/* Inotify instances keep their watches and unread events, and learn of changes since the capture.
 * This process is the owner, so it notes the watches as the journal would. */
#include "foundation/base/limits.h"
#include "foundation/base/text.h"
#include "released/watcher.h"
#include "support/open_files.h"

#include <sys/inotify.h>
#include <sys/ioctl.h>

#define WATCHER 10
#define CHANGES (IN_ALL_EVENTS & ~(uint32_t)(IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE))

static void enter(const char *directory)
{
    MUST(chdir(bed_directory) == 0 && mkdir(directory, 0700) == 0 && chdir(directory) == 0);
}

static void note(const char *name, uint32_t mask)
{
    char path[CAIRN_PATH_BYTES];

    MUST(realpath(name, path) != NULL);
    cairn_descriptors_note_watch(path, mask);
}

static void append(const char *path)
{
    const int fd = open(path, O_WRONLY | O_APPEND);

    MUST(fd >= 0 && takes(fd, "more") && close(fd) == 0);
}

/* Each event is "WATCH:MASK:NAME ", with "=" in front if it has the cookie of the one before it. */
static void expect_events(const char *expected)
{
    _Alignas(struct inotify_event) char buffer[4096];
    const ssize_t bytes = read(WATCHER, buffer, sizeof buffer);
    cairn_pack found = {0};
    uint32_t cookie = 0;

    for (ssize_t at = 0; at < bytes;) {
        const struct inotify_event *const event = (const void *)(buffer + at);

        cairn_pack_printf(&found, "%s%d:%x:%s ", cookie != 0 && event->cookie == cookie ? "=" : "", event->wd,
                          event->mask, event->len > 0 ? event->name : "");
        cookie = event->cookie;
        at += (ssize_t)(sizeof *event + event->len);
    }
    if (strcmp(cairn_pack_string(&found), expected) != 0) {
        fprintf(stderr, "expected the events \"%s\"; got \"%s\"\n", expected, cairn_pack_string(&found));
    }
    MUST(strcmp(cairn_pack_string(&found), expected) == 0);
    free(found.data);
}

/* The watches are 2 for the directory and 3 for the file. */
static void open_watches(void)
{
    put(inotify_init1(IN_NONBLOCK), WATCHER);
    MUST(inotify_add_watch(WATCHER, "/", IN_DELETE_SELF) == 1 && inotify_rm_watch(WATCHER, 1) == 0);
    expect_events("1:8000: ");
    MUST(inotify_add_watch(WATCHER, "dir", CHANGES) == 2 && inotify_add_watch(WATCHER, "file", CHANGES) == 3);
}

static void prepare_files(const char *directory)
{
    enter(directory);
    MUST(mkdir("dir", 0700) == 0);
    for (const char *const *name = (const char *[]){"file", "dir/gone", "dir/grown", "dir/kept", NULL}; *name != NULL;
         name++) {
        make_file(*name, "text");
    }
    note("dir", CHANGES);
    note("file", CHANGES);
}

static void leave_events(void)
{
    open_watches();
    append("file");
    expect_events("3:2: 3:8: ");
    MUST(mkdir("dir/a directory with a long name", 0700) == 0 && rename("dir/grown", "dir/moved") == 0);
    append("file");
    MUST(unlink("dir/gone") == 0 && chmod("dir", 0750) == 0 && rename("dir/kept", "out") == 0);
    MUST(rename("file", "renamed") == 0);
}

static void check_unread(void)
{
    expect_events("2:40000100:a directory with a long name 2:40:grown =2:80:moved 3:2: 3:8: 2:200:gone 2:40000004: "
                  "2:40:kept 3:800: ");
    MUST(inotify_add_watch(WATCHER, "renamed", IN_MODIFY) == 3 && inotify_add_watch(WATCHER, ".", IN_MOVE_SELF) == 4);
}

static void unread_events(void)
{
    bed b = {.prepare = leave_events, .check = check_unread};

    prepare_files("unread");
    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void check_quiet(void)
{
    expect_events("");
    append("dir/grown");
    append("file");
    expect_events("2:2:grown 2:8:grown 3:2: 3:8: ");
}

static void check_changes(void)
{
    expect_events("3:4: 3:400: 3:8000: 2:200:gone 2:2:grown 2:8:grown 2:100:new 2:2:new 2:8:new ");
    MUST(inotify_rm_watch(WATCHER, 3) != 0 && inotify_rm_watch(WATCHER, 2) == 0);
}

static void later_changes(void)
{
    bed b = {.prepare = open_watches, .check = check_quiet};

    prepare_files("later");
    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    make_file("dir/new", "text");
    MUST(unlink("dir/gone") == 0 && unlink("file") == 0);
    b.check = check_changes;
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void watch_removed_file(void)
{
    put(open("file", O_RDWR), 11);
    open_watches();
    MUST(unlink("file") == 0);
}

static void check_removed_file(void)
{
    expect_events("3:4: 3:8: "); /* the owner has closed the file that it has filled */
    MUST(takes(11, "more"));
    expect_events("3:2: ");
}

static void removed_file(void)
{
    bed b = {.prepare = watch_removed_file, .check = check_removed_file};

    prepare_files("removed");
    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void leave_end_of_watch(void)
{
    open_watches();
    MUST(unlink("file") == 0);
}

static void unknown_events(void)
{
    prepare_files("unknown");
    bed b = {.prepare = leave_end_of_watch};

    bed_expect(&b, bed_save(&b, false), CAIRN_E_AGAIN, "is an inotify instance with unread events");
}

static void check_released(void)
{
    expect_events("7:800: ");
    MUST(inotify_add_watch(WATCHER, "/dev", IN_ATTRIB) == 7);
}

static void released(void)
{
    bed b = {.check = check_released, .section = (uint8_t *)released_watcher, .bytes = sizeof released_watcher - 1};

    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
}

static void begin(void)
{
    bed_enter();
}

UNIT_MAIN("descriptors inotify", {"begin", begin}, {"unread events", unread_events}, {"later changes", later_changes},
          {"a removed file", removed_file}, {"unknown events", unknown_events}, {"released", released})
