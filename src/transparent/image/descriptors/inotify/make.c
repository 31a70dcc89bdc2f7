#include "transparent/image/descriptors/inotify/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/sharing.h"

#include <errno.h>
#include <unistd.h>

#define TRIES 4 /* to make an instance while no watched file changes */

static void read_events(cairn_unpack *in, watch_events *events)
{
    char name[NAME_MAX + 1];

    for (uint32_t left = cairn_unpack_u32(in); left > 0 && !in->bad; left--) {
        const uint32_t number = cairn_unpack_u32(in);
        const uint32_t mask = cairn_unpack_u32(in);
        const uint32_t cookie = cairn_unpack_u32(in);

        watch_unpack_name(in, name, sizeof name);
        in->bad = in->bad || strchr(name, '/') != NULL;
        watch_add_event(events, (int)number, mask, cookie, name);
    }
}

/* Returns false without memory. */
static bool read_watches(cairn_unpack *in, watch_list *watches)
{
    char path[CAIRN_PATH_BYTES];

    while (!in->bad && cairn_unpack_left(in) > 0) {
        watch *const w = CAIRN_APPEND(watches->items, watches->count, watches->capacity);

        if (w == NULL) {
            return false;
        }
        *w = (watch){.number = (int)cairn_unpack_u32(in), .mirrored = -1};
        w->mask = cairn_unpack_u32(in);
        watch_unpack_node(in, path, sizeof path, &w->node);
        w->entries.data = cairn_unpack_text(in, &w->entries.bytes);
        in->bad = in->bad || w->number <= 0 || w->number == INT_MAX;
        w->path = strdup(path);
        if (w->path == NULL) {
            return false;
        }
    }
    return true;
}

/* Returns its descriptor in this process, or -1. */
static int find_unnamed(const cairn_descriptors *model, const watch *w)
{
    for (const fd_object *file = model->objects; file < model->objects + model->object_count; file++) {
        if (file->kind == FD_UNNAMED && file->unnamed.inode == w->node.inode) {
            return file->fd;
        }
    }
    return -1;
}

static bool add_watch(const cairn_descriptors *model, int fd, const watch *w)
{
    char path[CAIRN_PATH_BYTES];

    if (w->path[0] != '\0') {
        return watch_add_as(fd, w->number, w->path, w->mask | NO_EVENTS | IN_DONT_FOLLOW);
    }
    return watch_add_as(fd, w->number, cairn_proc_path(path, getpid(), "fd/%d", find_unnamed(model, w)),
                        w->mask | NO_EVENTS);
}

static cairn_status build(const cairn_descriptors *model, fd_object *object, const watch_list *watches,
                          const watch_events *events, cairn_error *error)
{
    int highest = 0;

    cairn_close(&object->fd);
    object->fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (object->fd < 0 || !watch_fill_queue(object->fd, watches, events)) {
        return cairn_fail_errno(error, errno, "an inotify instance of the program", "restore");
    }
    for (const watch *w = watches->items; w < watches->items + watches->count; w++) {
        if (w->path != NULL && !add_watch(model, object->fd, w)) {
            return cairn_fail_errno(error, errno, w->path, "watch it for the program");
        }
        highest = w->number > highest ? w->number : highest;
    }
    (void)watch_set_next_number(object->fd, highest + 1);
    return CAIRN_OK;
}

/* A watch with IN_ONESHOT ends with its first event. */
static void end_single_watch(watch *w, size_t first, watch_events *events)
{
    if ((w->mask & IN_ONESHOT) != 0 && events->count > first) {
        events->count = first + 1;
        watch_add_event(events, w->number, IN_IGNORED, 0, "");
        free(w->path);
        w->path = NULL;
    }
}

static void add_changes(const cairn_descriptors *model, watch_list *watches, watch_events *events)
{
    for (watch *w = watches->items; w < watches->items + watches->count; w++) {
        const size_t first = events->count;

        if (w->path[0] != '\0') {
            watch_follow(w, events);
        } else if (find_unnamed(model, w) < 0) {
            watch_end(w, events);
        }
        if (w->path != NULL && w->path[0] != '\0') {
            w->mirrored = watch_mirror_add(w->path, w->mask);
            watch_compare(w, events);
        }
        end_single_watch(w, first, events);
    }
}

/* Appends what the mirror has seen while the instance had no watches, unless an equal event is
 * waiting anyway. Returns whether there is any. */
static bool add_missed(const watch_list *watches, watch_events *events)
{
    const size_t known = events->count;
    watch_events seen = {0};

    watch_mirror_read(watches, &seen);
    for (size_t i = 0; i < seen.count; i++) {
        const watch_event *const event = &seen.items[i];
        bool is_news = (event->mask & (IN_OPEN | IN_ACCESS | IN_CLOSE_NOWRITE)) == 0;

        for (size_t k = 0; k < events->count && is_news; k++) {
            is_news = !watch_is_same_event(event, &events->items[k]);
        }
        if (is_news) {
            watch_add_event(events, event->watch, event->mask, event->cookie, event->name);
        }
    }
    free(seen.items);
    return events->count > known;
}

static cairn_status restore(const cairn_descriptors *model, fd_object *object, watch_list *watches,
                            watch_events *events, cairn_error *error)
{
    const size_t unread = events->count;
    cairn_status status = CAIRN_OK;

    watch_mirror_reset(watches, &(watch_events){0});
    add_changes(model, watches, events);
    for (int i = 0; i < TRIES && status == CAIRN_OK; i++) {
        status = events->has_failed ? cairn_fd_no_memory(error) : build(model, object, watches, events, error);
        if (i + 1 == TRIES || !add_missed(watches, events)) {
            break;
        }
    }
    watch_mirror_reset(watches, events);
    CAIRN_DEBUG(DEBUG_RESTORE, "an inotify instance has %zu watches, %zu unread events, and %zu for later changes",
                watches->count, unread, events->count - unread);
    return status;
}

/* The rollback of another part closes the files that it has open, and goes on writing them. A
 * watcher that does not ask for writes takes the close for the end of the file. */
static void warn_of_closes(cairn_descriptors *model, const watch_list *watches)
{
    for (const watch *w = watches->items; cairn_sharing_is_on() && w < watches->items + watches->count; w++) {
        if ((w->mask & (IN_CLOSE_WRITE | IN_MODIFY)) == IN_CLOSE_WRITE) {
            (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_EARLY_CLOSE], CAIRN_E_MISMATCH,
                             "a program watches %.300s for the close of a written file (inotify). A resumed step "
                             "closes its unfinished files too, so results may be wrong",
                             w->path);
        }
    }
}

cairn_status cairn_fd_make_watcher(cairn_descriptors *model, fd_object *object, cairn_error *error)
{
    cairn_unpack in = {.data = object->content.data, .bytes = object->content.bytes};
    watch_list watches = {0};
    watch_events events = {0};

    read_events(&in, &events);
    cairn_status status = read_watches(&in, &watches) ? CAIRN_OK : cairn_fd_no_memory(error);

    if (status == CAIRN_OK && (in.bad || watches.count == 0)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "the image's list of inotify watches is damaged");
    }
    if (status == CAIRN_OK) {
        warn_of_closes(model, &watches);
        status = restore(model, object, &watches, &events, error);
    }
    watch_list_free(&watches);
    free(events.items);
    return status;
}
