/* The descriptors that the caller has given to `cairn`. A command without a launcher gets them under
 * the same numbers, so the supervisor passes them on to the companion, with a text that lists them
 * (docs/internals/descriptors.md). A process has one such list. */
#ifndef CAIRN_OS_GIVEN_H
#define CAIRN_OS_GIVEN_H

#include "foundation/base/pack.h"
#include "foundation/os/child.h"
#include "foundation/os/signal_state.h"

/* What a rollback can do about a descriptor. These numbers are stored. */
typedef enum cairn_given_kind {
    CAIRN_GIVEN_CLOSED,
    CAIRN_GIVEN_FILE,
    CAIRN_GIVEN_STATELESS, /* a directory, or a device such as /dev/null */
    CAIRN_GIVEN_TERMINAL,
    CAIRN_GIVEN_SOURCE,    /* a pipe to read from */
    CAIRN_GIVEN_SINK,      /* a pipe to write to */
    CAIRN_GIVEN_JOBSERVER, /* an end of the pipe that MAKEFLAGS names */
    CAIRN_GIVEN_ALIAS,     /* the same as an earlier descriptor, as after `3>&1` */
    CAIRN_GIVEN_OTHER,     /* it cannot roll back, like a socket */
    CAIRN_GIVEN_KINDS
} cairn_given_kind;

typedef struct cairn_given {
    int number; /* as the caller has given it */
    int fd;     /* in this process, or CAIRN_CHILD_CLOSED */
    cairn_given_kind kind;
    int original;  /* the number that an alias stands for */
    bool is_named; /* an argument of the command is /dev/fd/NUMBER */
} cairn_given;

typedef struct cairn_given_list {
    cairn_given *items; /* by their numbers; the standard streams are always there */
    size_t count, capacity;
    bool is_resume;             /* the command is `cairn resume`, so further descriptors are not meant for the job */
    int bell;                   /* a datagram socket between the supervisor and the companion, or -1 */
    uint32_t unused;            /* the set (given_end.h) that is closed in this launch, and not yet let go of */
    uint32_t ended;             /* the set that the supervisor has let go of, in any launch */
    cairn_signal_state signals; /* of the caller; they travel with the command, and not in the text */
} cairn_given_list;

/* Makes the list. Call it before the process opens anything. Returns false without memory. */
bool cairn_given_note(void);
cairn_given_list *cairn_given_all(void);
/* Returns NULL if the caller has not given that number. */
cairn_given *cairn_given_find(int number);
/* This process's descriptor for that number, or CAIRN_CHILD_CLOSED. */
int cairn_given_fd(int number);

/* Prepares the list for a child, which must get `fds` as its `more_fds`, and the text. Call
 * cairn_given_end_passing after its start, and also after a failure. False sets errno. */
typedef struct cairn_given_passing {
    cairn_child_fd fds[4]; /* the standard streams and the bell; the others are inherited anyway */
    cairn_pack text;
} cairn_given_passing;

bool cairn_given_begin_passing(cairn_given_passing *passing);
void cairn_given_end_passing(cairn_given_passing *passing);
/* Makes the child's list from that text. Returns false if a descriptor has not arrived. */
bool cairn_given_adopt(const char *text);

typedef enum cairn_given_subject {
    CAIRN_GIVEN_NEWS,        /* a copy has grown, or more of it has been read */
    CAIRN_GIVEN_LINE,        /* the program waits for the typed line that follows `value` bytes */
    CAIRN_GIVEN_ALL_KEYS,    /* the program reads a pipe, so it gets all that is typed */
    CAIRN_GIVEN_UNUSED,      /* the program has closed the set `value`, whose data is all in DIR */
    CAIRN_GIVEN_SIGNAL,      /* for the program; `value` has its number, and in the upper half its value */
    CAIRN_GIVEN_GROUP_SIGNAL /* the same for the other processes of the program's group */
} cairn_given_subject;

typedef struct cairn_given_message {
    cairn_given_subject subject;
    uint64_t value;
} cairn_given_message;

/* Neither waits. A message is dropped if many others are unread, and the result is then false. */
bool cairn_given_ring(cairn_given_subject subject, uint64_t value);
bool cairn_given_listen(cairn_given_message *message);

#endif
