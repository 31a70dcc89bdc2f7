/* The unread events of an instance are the last ones of its watches, with equal neighbours merged.
 * So their size tells which of the mirror's events they are. */
#include "transparent/image/descriptors/inotify/parts.h"

#include "foundation/base/array.h"

#include <pthread.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define EVENTS_MAX    16384
#define WATCHES_SHARE 4 /* the mirror takes at most a quarter of the user's watches */

typedef struct known_file {
    char *path;
    dev_t device;
    uint64_t inode;
    int number; /* of its watch, or -1 */
    uint32_t mask;
} known_file;

static struct {
    pthread_mutex_t lock;
    int fd;
    uint64_t watches_max;
    known_file *files;
    size_t count, capacity;
    watch_events events;
} mirror = {.lock = PTHREAD_MUTEX_INITIALIZER, .fd = -1};

static known_file *find_number(int number)
{
    for (size_t i = 0; i < mirror.count; i++) {
        if (mirror.files[i].number == number) {
            return &mirror.files[i];
        }
    }
    return NULL;
}

/* The end of a watch is an event that no capture can attribute, since the watch is gone. */
static void take_event(const struct inotify_event *event)
{
    known_file *const file = event->wd >= 0 ? find_number(event->wd) : NULL;

    if (file == NULL || (event->mask & IN_IGNORED) != 0 || (file->mask & IN_ONESHOT) != 0 || mirror.events.has_failed) {
        mirror.events.count = 0;
        mirror.events.has_failed = false;
    } else {
        watch_add_event(&mirror.events, event->wd, event->mask, event->cookie, event->len > 0 ? event->name : "");
    }
    if (file != NULL && (event->mask & IN_IGNORED) != 0) {
        free(file->path);
        *file = mirror.files[--mirror.count];
    }
    if (mirror.events.count >= (size_t)2 * EVENTS_MAX) {
        memmove(mirror.events.items, mirror.events.items + EVENTS_MAX, EVENTS_MAX * sizeof(watch_event));
        mirror.events.count = EVENTS_MAX;
    }
}

/* A read that leaves space for another event has emptied the queue. */
static void take_events(void)
{
    _Alignas(struct inotify_event) char buffer[16384];
    ssize_t bytes = sizeof buffer;

    while (mirror.fd >= 0 && bytes > (ssize_t)(sizeof buffer - (2 * sizeof(watch_event)))) {
        bytes = read(mirror.fd, buffer, sizeof buffer);
        for (ssize_t at = 0; at < bytes;) {
            const struct inotify_event *const event = (const struct inotify_event *)(const void *)(buffer + at);

            take_event(event);
            at += (ssize_t)(sizeof *event + event->len);
        }
    }
}

static void forget_events(void)
{
    take_events();
    mirror.events.count = 0;
}

/* Returns NULL without memory. */
static known_file *enter_file(const char *path, const struct stat *about)
{
    char *const copy = strdup(path);
    known_file *file = NULL;

    for (size_t i = 0; i < mirror.count && file == NULL; i++) {
        if (mirror.files[i].inode == about->st_ino && mirror.files[i].device == about->st_dev) {
            file = &mirror.files[i];
        }
    }
    if (file == NULL && copy != NULL && (file = CAIRN_APPEND(mirror.files, mirror.count, mirror.capacity)) != NULL) {
        *file = (known_file){.device = about->st_dev, .inode = about->st_ino, .number = -1};
    }
    if (file == NULL || copy == NULL) {
        free(copy);
        return NULL;
    }
    free(file->path);
    file->path = copy;
    return file;
}

/* `is_late`: the program may have had the watch for some time. */
static int add(const char *path, uint32_t mask, bool is_late)
{
    const uint32_t wanted = mask & IN_ALL_EVENTS;
    struct stat about;

    if (mirror.fd < 0) {
        mirror.fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
        mirror.watches_max = watch_limit("max_user_watches", 8192) / WATCHES_SHARE;
    }
    take_events(); /* a new file may have the inode of a removed one */
    known_file *const file = lstat(path, &about) == 0 ? enter_file(path, &about) : NULL;

    if (file == NULL) {
        return -1;
    }
    const bool is_new = file->number < 0 || (wanted & ~file->mask) != 0;

    file->mask |= mask;
    if (is_new && (file->number >= 0 || mirror.count <= mirror.watches_max)) {
        file->number =
            inotify_add_watch(mirror.fd, path, (file->mask & (IN_ALL_EVENTS | IN_EXCL_UNLINK)) | IN_DONT_FOLLOW);
    }
    const int number = file->number;

    if (is_new && is_late) {
        forget_events();
    }
    return number;
}

void cairn_descriptors_note_watch(const char *path, uint32_t mask)
{
    (void)pthread_mutex_lock(&mirror.lock);
    if (path != NULL) {
        (void)add(path, mask, false);
    } else {
        forget_events();
    }
    (void)pthread_mutex_unlock(&mirror.lock);
}

int watch_mirror_add(const char *path, uint32_t mask)
{
    (void)pthread_mutex_lock(&mirror.lock);
    const int number = add(path, mask, true);
    (void)pthread_mutex_unlock(&mirror.lock);
    return number;
}

int watch_mirror_find(uint64_t inode)
{
    int number = -1;

    (void)pthread_mutex_lock(&mirror.lock);
    for (size_t i = 0; i < mirror.count; i++) {
        number = mirror.files[i].inode == inode ? mirror.files[i].number : number;
    }
    (void)pthread_mutex_unlock(&mirror.lock);
    return number;
}

/* On btrfs and overlayfs, stat(2) names another device than /proc does. */
bool watch_mirror_recall(dev_t device, uint64_t inode, char path[static CAIRN_PATH_BYTES])
{
    const known_file *best = NULL;

    (void)pthread_mutex_lock(&mirror.lock);
    for (size_t i = 0; i < mirror.count; i++) {
        if (mirror.files[i].inode == inode && (best == NULL || best->device != device)) {
            best = &mirror.files[i];
        }
    }
    (void)snprintf(path, CAIRN_PATH_BYTES, "%s", best != NULL ? best->path : "");
    (void)pthread_mutex_unlock(&mirror.lock);
    return path[0] != '\0';
}

void watch_mirror_read(const watch_list *watches, watch_events *events)
{
    (void)pthread_mutex_lock(&mirror.lock);
    take_events();
    for (size_t i = 0; i < mirror.events.count; i++) {
        const watch_event *const event = &mirror.events.items[i];

        for (size_t k = 0; k < watches->count; k++) {
            const watch *const w = &watches->items[k];

            if (w->mirrored == event->watch && (w->mask & event->mask & IN_ALL_EVENTS) != 0) {
                watch_add_event(events, w->number, event->mask, event->cookie, event->name);
            }
        }
    }
    (void)pthread_mutex_unlock(&mirror.lock);
}

void watch_mirror_reset(const watch_list *watches, const watch_events *events)
{
    (void)pthread_mutex_lock(&mirror.lock);
    forget_events();
    for (size_t i = 0; i < events->count; i++) {
        const watch_event *const event = &events->items[i];
        int number = -1;

        for (size_t k = 0; k < watches->count; k++) {
            number = watches->items[k].number == event->watch ? watches->items[k].mirrored : number;
        }
        if (number >= 0) {
            watch_add_event(&mirror.events, number, event->mask, event->cookie, event->name);
        } else {
            mirror.events.count = 0;
        }
    }
    (void)pthread_mutex_unlock(&mirror.lock);
}
