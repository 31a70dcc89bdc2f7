/* What the files of this directory share.
 *
 * The content of FD_WATCHER is a u32 count of events, each with a u32 watch number, mask and cookie
 * and a text; and then the watches, each with a u32 number and mask, a node, and a text of further
 * nodes. Those are the entries of a directory, in the order of strcmp. A node is a text and the
 * five u64 of watch_node. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_INOTIFY_PARTS_H
#define CAIRN_IMAGE_DESCRIPTORS_INOTIFY_PARTS_H

#include "foundation/base/limits.h"
#include "transparent/image/descriptors/inotify/inotify.h"

#include <limits.h>
#include <sys/inotify.h>

#define NO_EVENTS IN_UNMOUNT /* a mask must not be empty, and every watch has this event */

typedef struct watch_event {
    int watch;
    uint32_t mask, cookie;
    char name[NAME_MAX + 1];
} watch_event;

/* All zeros is an empty list. The owner frees `items`. */
typedef struct watch_events {
    watch_event *items;
    size_t count, capacity;
    bool has_failed;
} watch_events;

/* The state of a file. */
typedef struct watch_node {
    uint64_t mode, size, modified_ns, inode;
    uint64_t born_ns; /* 0: the file system does not tell it */
} watch_node;

typedef struct watch {
    int number;
    uint32_t mask;
    int mirrored; /* its number in the mirror, or -1 */
    char *path;   /* "": the file has no name; NULL at a restore: the watch has ended */
    watch_node node;
    cairn_unpack entries; /* only at a restore */
} watch;

typedef struct watch_list {
    watch *items;
    size_t count, capacity;
} watch_list;

/* --- queue.c --- */
/* Like the kernel, this merges an event with an equal one before it. */
void watch_add_event(watch_events *events, int number, uint32_t mask, uint32_t cookie, const char *name);
bool watch_is_same_event(const watch_event *a, const watch_event *b);
/* Its size in a queue. */
size_t watch_event_bytes(const watch_event *event);
/* As inotify_add_watch, but the watch gets this number. Returns false with errno set. */
bool watch_add_as(int fd, int number, const char *path, uint32_t mask);
/* The next watch gets the first free number from this one on. */
bool watch_set_next_number(int fd, int number);
/* For a new instance, which does not block, and has no watches afterwards either. Returns false
 * with errno set. */
bool watch_fill_queue(int fd, const watch_list *watches, const watch_events *events);
/* One of the kernel's limits in /proc/sys/fs/inotify. */
uint64_t watch_limit(const char *name, uint64_t fallback);

/* --- mirror.c --- */
/* Returns the number of the path's watch in the mirror, or -1. */
int watch_mirror_add(const char *path, uint32_t mask);
/* The same for a file that has lost its name. */
int watch_mirror_find(uint64_t inode);
/* The newest path under which the program has watched this inode, on this device if there is
 * one. */
bool watch_mirror_recall(dev_t device, uint64_t inode, char path[static CAIRN_PATH_BYTES]);
/* Appends the events of these watches since the last moment at which the mirror may have missed
 * one. */
void watch_mirror_read(const watch_list *watches, watch_events *events);
/* The mirror forgets its events, and has these instead. */
void watch_mirror_reset(const watch_list *watches, const watch_events *events);

/* --- changes.c --- */
/* Does not follow a link at the end of the path. */
bool watch_read_node(const char *path, watch_node *node);
void watch_pack_node(cairn_pack *pack, const char *name, const watch_node *node);
void watch_unpack_name(cairn_unpack *in, char *name, size_t capacity);
void watch_unpack_node(cairn_unpack *in, char *name, size_t capacity, watch_node *node);
/* Appends the nodes of a directory's entries. Returns false with errno set. */
bool watch_pack_entries(cairn_pack *pack, const char *directory);
/* Sets w->path to where the file is, and appends the events of its move or removal. */
void watch_follow(watch *w, watch_events *events);
/* Appends the events of the file's removal, and frees w->path. */
void watch_end(watch *w, watch_events *events);
/* Appends the events of other changes, also those of a directory's entries. */
void watch_compare(const watch *w, watch_events *events);
void watch_list_free(watch_list *watches);

#endif
