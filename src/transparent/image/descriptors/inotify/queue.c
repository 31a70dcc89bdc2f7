/* Only the kernel can add to the queue of an instance. So each watch number is first given to a
 * stand-in in a private directory, and each event is caused there.
 *
 * The end of a stand-in's watch is an event too, unless the queue is full and has reported its
 * overflow already. So the queue is first made to overflow, the wanted events take the last places
 * behind that report, the watches end, and then all before the wanted events is read. */
#include "transparent/image/descriptors/inotify/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define SET_NEXT_NUMBER _IOW('I', 0, int32_t) /* INOTIFY_IOC_SETNEXTWD, which the C library lacks */
#define HEAD_BYTES      sizeof(struct inotify_event)
#define FILLER          INT_MAX /* the number of the watch that fills the queue */

bool watch_is_same_event(const watch_event *a, const watch_event *b)
{
    return a->watch == b->watch && a->mask == b->mask && strcmp(a->name, b->name) == 0;
}

void watch_add_event(watch_events *events, int number, uint32_t mask, uint32_t cookie, const char *name)
{
    watch_event event = {.watch = number, .mask = mask, .cookie = cookie};

    (void)snprintf(event.name, sizeof event.name, "%s", name);
    if (events->count > 0 && watch_is_same_event(&events->items[events->count - 1], &event)) {
        return;
    }
    if (!CAIRN_RESERVE(events->items, events->capacity, events->count + 1)) {
        events->has_failed = true;
        return;
    }
    events->items[events->count++] = event;
}

size_t watch_event_bytes(const watch_event *event)
{
    return event->name[0] == '\0' ? HEAD_BYTES : ((strlen(event->name) / HEAD_BYTES) + 2) * HEAD_BYTES;
}

uint64_t watch_limit(const char *name, uint64_t fallback)
{
    char path[CAIRN_PATH_BYTES];
    char line[32];

    return cairn_file_read_line(cairn_path_join(path, "/proc/sys/fs/inotify", name), line, sizeof line)
               ? cairn_leading_u64(line, fallback)
               : fallback;
}

bool watch_set_next_number(int fd, int number)
{
    return ioctl(fd, SET_NEXT_NUMBER, (unsigned long)number) == 0;
}

/* The number is another one if two watches have become those of one file. */
bool watch_add_as(int fd, int number, const char *path, uint32_t mask)
{
    errno = EEXIST;
    return watch_set_next_number(fd, number) && inotify_add_watch(fd, path, mask) == number;
}

/* ---------------------------------------------------------------- stand-ins */

typedef struct stage {
    int fd;
    char top[32];
} stage;

static const char *path_of(char path[static CAIRN_PATH_BYTES], const stage *s, int number, const char *name)
{
    (void)cairn_path_format(path, NULL, "%s/%d%s%s", s->top, number, name[0] != '\0' ? "/" : "", name);
    return path;
}

static void create(const char *path, bool is_directory)
{
    (void)(is_directory ? mkdir(path, 0700) : mknod(path, S_IFREG | 0600, 0));
}

static void set_mask(const stage *s, const watch_event *event, uint32_t mask)
{
    char path[CAIRN_PATH_BYTES];

    (void)inotify_add_watch(s->fd, path_of(path, s, event->watch, ""), mask);
}

/* The kernel reports a new modification time as a write, and a new access time as a read. */
static void set_time(const char *path, uint32_t kind)
{
    const struct timespec times[] = {{.tv_nsec = kind == IN_ACCESS ? 0 : UTIME_OMIT},
                                     {.tv_nsec = kind == IN_MODIFY ? 0 : UTIME_OMIT}};

    (void)utimensat(AT_FDCWD, path, times, 0);
}

/* `other` is the second name of a move. */
static void perform(const watch_event *event, const char *path, const char *other)
{
    const uint32_t kind = event->mask & IN_ALL_EVENTS;

    if (kind == IN_CREATE) {
        create(path, (event->mask & IN_ISDIR) != 0);
    } else if (kind == IN_DELETE || kind == IN_DELETE_SELF) {
        (void)remove(path);
    } else if (kind == IN_MOVED_FROM || kind == IN_MOVE_SELF) {
        (void)rename(path, other);
    } else if (kind == IN_MOVED_TO) {
        (void)rename(other, path);
    } else if (kind == IN_MODIFY || kind == IN_ACCESS) {
        set_time(path, kind);
    } else if (kind == IN_ATTRIB) {
        (void)chmod(path, 0700);
    } else {
        int fd = open(path, O_CLOEXEC | (kind == IN_CLOSE_WRITE ? O_WRONLY : O_RDONLY));

        cairn_close(&fd);
    }
}

/* `arrival` is the second event of a move, or NULL. */
static void cause(const stage *s, const watch_event *event, const watch_event *arrival)
{
    const uint32_t kind = event->mask & IN_ALL_EVENTS;
    const bool is_named = event->name[0] != '\0';
    char path[CAIRN_PATH_BYTES];
    char other[CAIRN_PATH_BYTES];

    if (kind == 0) { /* IN_IGNORED, which the removal of the stand-in may have caused already */
        (void)inotify_rm_watch(s->fd, event->watch);
        return;
    }
    (void)path_of(path, s, event->watch, event->name);
    (void)path_of(other, s, arrival != NULL ? arrival->watch : 0, arrival != NULL ? arrival->name : "");
    if (is_named && kind != IN_CREATE) {
        create(kind == IN_MOVED_TO ? other : path, (event->mask & IN_ISDIR) != 0);
    }
    set_mask(s, event, arrival != NULL ? IN_MOVE : kind);
    if (arrival != NULL) {
        set_mask(s, arrival, IN_MOVE);
    }
    perform(event, path, other);
    if (kind == IN_MOVE_SELF) {
        (void)inotify_add_watch(s->fd, other, NO_EVENTS);
        (void)rename(other, path);
    }
    set_mask(s, event, NO_EVENTS);
    if (arrival != NULL) {
        set_mask(s, arrival, NO_EVENTS);
    }
    if (is_named) {
        (void)remove(path);
        (void)remove(other);
    }
}

static void cause_all(const stage *s, const watch_events *events)
{
    for (size_t i = 0; i < events->count; i++) {
        const watch_event *const event = &events->items[i];
        const bool is_pair = i + 1 < events->count && (event->mask & IN_MOVED_FROM) != 0 &&
                             (event[1].mask & IN_MOVED_TO) != 0 && event[1].cookie == event->cookie;

        cause(s, event, is_pair ? event + 1 : NULL);
        i += is_pair;
    }
}

/* ---------------------------------------------------------------- the queue */

/* For events without a name. */
static bool discard(int fd, uint64_t count)
{
    char buffer[1024 * HEAD_BYTES];

    for (size_t left = count * HEAD_BYTES; left > 0;) {
        const ssize_t bytes = read(fd, buffer, left < sizeof buffer ? left : sizeof buffer);

        if (bytes <= 0) {
            return false;
        }
        left -= (size_t)bytes;
    }
    return true;
}

static bool overflow(const stage *s, uint64_t capacity)
{
    char path[CAIRN_PATH_BYTES];

    create(path_of(path, s, FILLER, ""), false);
    if (!watch_add_as(s->fd, FILLER, path, IN_ACCESS | IN_MODIFY)) {
        return false;
    }
    for (uint64_t i = 0; i <= capacity; i++) {
        set_time(path, i % 2 == 0 ? IN_ACCESS : IN_MODIFY);
    }
    return true;
}

/* More events than the queue holds make it overflow, as they would have without a restore. */
static bool fill(const stage *s, const watch_list *watches, const watch_events *events)
{
    const uint64_t capacity = watch_limit("max_queued_events", 16384);
    const bool fits = events->count < capacity;
    char path[CAIRN_PATH_BYTES];
    size_t expected = 0;
    int bytes = 0;

    for (size_t i = 0; i < watches->count; i++) {
        create(path_of(path, s, watches->items[i].number, ""), S_ISDIR(watches->items[i].node.mode));
        if (!watch_add_as(s->fd, watches->items[i].number, path, NO_EVENTS)) {
            return false;
        }
    }
    if (fits && !overflow(s, capacity)) {
        return false;
    }
    (void)discard(s->fd, fits ? events->count + 1 : 0);
    cause_all(s, events);
    for (size_t i = 0; i <= watches->count; i++) {
        (void)inotify_rm_watch(s->fd, i < watches->count ? watches->items[i].number : FILLER);
    }
    (void)discard(s->fd, fits ? capacity - events->count : 0);
    for (size_t i = 0; i < events->count; i++) {
        expected += watch_event_bytes(&events->items[i]);
    }
    errno = EPROTO;
    return !fits || (ioctl(s->fd, FIONREAD, &bytes) == 0 && (size_t)bytes == expected);
}

bool watch_fill_queue(int fd, const watch_list *watches, const watch_events *events)
{
    stage s = {.fd = fd};

    if (events->count == 0) {
        return true;
    }
    (void)snprintf(s.top, sizeof s.top, "%s/cairn-events-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    if (mkdtemp(s.top) == NULL) {
        return false;
    }
    const bool is_filled = fill(&s, watches, events);
    const int why = errno;

    (void)cairn_remove_tree(s.top, NULL);
    errno = why;
    return is_filled;
}
