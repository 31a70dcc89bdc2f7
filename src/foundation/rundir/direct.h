/* RUNDIR_DIRECT: what the supervisor and the companion know about a stream that a command without a
 * launcher writes itself (docs/internals/direct-output.md). Both are on one host, and append events.
 *
 * The supervisor's messages may go to the same file. An *offset* counts all bytes of the file, and a
 * *place* leaves those messages out. */
#ifndef CAIRN_RUNDIR_DIRECT_H
#define CAIRN_RUNDIR_DIRECT_H

#include "foundation/os/path.h"

#include <inttypes.h>
#include <sys/types.h>

/* These numbers are stored. */
typedef enum cairn_direct_kind {
    CAIRN_DIRECT_DEVICE,        /* the stream is a device or is closed, and has no copy */
    CAIRN_DIRECT_FILE,          /* it is a regular file */
    CAIRN_DIRECT_STARTED,       /* the program gets it, and the copy has all its contents */
    CAIRN_DIRECT_MESSAGE,       /* the supervisor has written to it */
    CAIRN_DIRECT_PATCHED,       /* the program has done more than append, in any launch */
    CAIRN_DIRECT_MIXED,         /* the file has grown by more than the program has written */
    CAIRN_DIRECT_ENDED,         /* the program has ended by itself */
    CAIRN_DIRECT_TAKEN_OVER,    /* the file is the supervisor's, and a program would get a proxy */
    CAIRN_DIRECT_OFFERED,       /* the next launch may roll the file back, and give it to the program */
    CAIRN_DIRECT_SHORTENED,     /* that rollback begins */
    CAIRN_DIRECT_PATCHED_FRONT, /* the program has changed the text that precedes its own */
    CAIRN_DIRECT_RENAMED,       /* it has renamed the file */
    CAIRN_DIRECT_KINDS
} cairn_direct_kind;

typedef struct cairn_direct_file {
    uint64_t base;      /* the program's first position */
    uint64_t old_bytes; /* that the file had beyond it */
} cairn_direct_file;

typedef struct cairn_direct_start {
    uint64_t inode, access_mode;
} cairn_direct_start;

typedef struct cairn_direct_span {
    uint64_t offset, bytes;
} cairn_direct_span;

typedef struct cairn_direct_offer {
    uint64_t size;        /* of the file; only another process can have added to that */
    uint32_t is_empty;    /* it has none of the output, so it need not be the earlier file */
    uint32_t is_appended; /* the user has opened it with `>>`, and others may rely on that */
} cairn_direct_offer;

/* The places from which on a rollback removes the program's text, and the supervisor's messages. */
typedef struct cairn_direct_cut {
    uint64_t text, messages;
} cairn_direct_cut;

typedef struct cairn_direct_event {
    cairn_direct_kind kind;
    union {
        cairn_direct_file file;
        cairn_direct_start start;
        cairn_direct_span message;
        cairn_direct_offer offer;
        cairn_direct_cut cut;
        uint64_t end;       /* the place of the file's end */
        uint64_t name_hash; /* of the path that the file had before */
    };
} cairn_direct_event;

/* RUNDIR_PROGRESS: the places of the file's end before and after the program's newest write. They
 * are stored before that write is made, and are never synced. */
typedef struct cairn_direct_progress {
    uint64_t from, to;
    uint64_t host; /* cairn_place_host if agents note their writes too, and otherwise 0 */
} cairn_direct_progress;

typedef struct cairn_direct {
    char path[CAIRN_PATH_BYTES];
    int fd; /* -1: there is no record, so the program has a pipe or a terminal */
    uint64_t read_bytes;
    bool has[CAIRN_DIRECT_KINDS]; /* an offer resets those that describe one launch */
    cairn_direct_file file;       /* these are those of the newest events */
    cairn_direct_start start;
    cairn_direct_offer offer;
    cairn_direct_cut cut;
    uint64_t end, name_hash;
    cairn_direct_span *messages;
    size_t message_count, message_capacity;
} cairn_direct;

/* Reads the record of a stream's directory, which need not exist. Close it after a failure too. */
cairn_status cairn_direct_open(cairn_direct *record, const char *directory, bool creates, cairn_error *error);
void cairn_direct_close(cairn_direct *record);
/* Reads the events that have been added. */
cairn_status cairn_direct_refresh(cairn_direct *record, cairn_error *error);
/* Adds an event durably. */
cairn_status cairn_direct_add(cairn_direct *record, cairn_direct_event event, cairn_error *error);
/* The supervisor holds this lock from writing a message to adding its event. False: DIR has no locks. */
bool cairn_direct_lock(const cairn_direct *record);
void cairn_direct_unlock(const cairn_direct *record);

/* Whether the program has the user's file itself, or is about to get it. */
bool cairn_direct_is_on(const cairn_direct *record);
/* Whether the program has never had the file, or has it for the first time. */
bool cairn_direct_is_first(const cairn_direct *record);
/* Whether writing to this descriptor needs no rollback: it is a device other than a terminal. */
bool cairn_direct_is_device(int fd);

/* The offset of a place, and the number of bytes from there to the next message. */
cairn_direct_span cairn_direct_locate(const cairn_direct *record, uint64_t place);
uint64_t cairn_direct_place_of(const cairn_direct *record, uint64_t offset);
/* Like cairn_pread_all at a place, but it stops at the next message. */
ssize_t cairn_direct_read(const cairn_direct *record, int fd, void *data, size_t bytes, uint64_t place);

/* Copies the file from this offset on to `kept`, in RUNDIR_UNCLAIMED of `dir`, which Cairn never
 * prunes. The caller warns with CAIRN_DIRECT_KEPT, the stream's name, the offset and that path. */
cairn_status cairn_direct_keep(int fd, uint64_t offset, const char *dir, char kept[static CAIRN_PATH_BYTES],
                               cairn_error *error);

#define CAIRN_DIRECT_KEPT                                                                                              \
    "a rollback may remove text that is not the job's from the file of %s; what it had from byte %" PRIu64             \
    " on is kept in %s"

#endif
