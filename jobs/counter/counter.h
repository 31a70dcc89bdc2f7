/* The job `counter`: all processes add to one number, which is a key of the coordination service.
 *
 *   main.c       options, the additions, and what is printed
 *   guard.c      what keeps them from adding at the same time; one row a kind
 *   messages.c   the guards that need messages only (src/extras/tables/exclusion) */
#ifndef CAIRN_JOBS_COUNTER_H
#define CAIRN_JOBS_COUNTER_H

#include "extras/tables/exclusion/exclusion.h"

#include <cairn/cairn.h>

typedef struct counter_guard counter_guard;

typedef struct counter {
    cairn_process *process;
    cairn_coord *coord;
    const counter_guard *guard;
    uint64_t token;            /* of the lock */
    cairn_exclusion exclusion; /* of the guards of messages.c */
    cairn_exclusion_message *out;
    uint64_t messages; /* that this process has sent for it */
    uint32_t done;     /* others that will not enter any more */
} counter;

/* Any function may be missing. Those that fail have said why on stderr, or cairn_leave will. */
struct counter_guard {
    const char *name;
    const cairn_exclusion_algorithm *algorithm; /* of messages.c, or NULL */
    cairn_status (*begin)(counter *c);
    cairn_status (*enter)(counter *c);
    cairn_status (*leave)(counter *c);
    cairn_status (*end)(counter *c); /* this process has made all its additions; returns when all have */
};

/* The number; what is no number is said on stderr. */
cairn_status counter_read(counter *c, uint64_t *number);

/* NULL: there is none of this name. */
const counter_guard *counter_guard_named(const char *name);

cairn_status counter_messages_begin(counter *c);
cairn_status counter_messages_enter(counter *c);
cairn_status counter_messages_leave(counter *c);
cairn_status counter_messages_end(counter *c);

#endif
