/* Waiting in one place, for an event-style job that shares its core with another process. It sleeps
 * until a frame of this host arrives, its bell is rung (channel/bell.h), one of its descriptors has
 * an event, or a timeout passes. Frames from other hosts wake nobody, so they are polled for. */
#ifndef CAIRN_PROCESS_RUNTIME_IDLE_H
#define CAIRN_PROCESS_RUNTIME_IDLE_H

#include "rank/runtime/runtime.h"

#include <poll.h>

typedef struct cairn_idling {
    double seconds; /* the longest sleep that the caller allows; 0: it only polls */
    bool has_core;  /* the other process waits, so a long payload is polled for without a pause */
    struct pollfd *fds;
    size_t count;
} cairn_idling;

/* Drives, and sleeps once; for cairn_handlers.on_idle. Returns true if the handler should return:
 * the runtime has work for cairn_serve, or `revents` of a descriptor is set. */
bool cairn_idle(cairn_process *p, const cairn_idling *idling);
/* The caller has brought news for the timers, so cairn_idle runs them before it sleeps again. */
void cairn_idle_make_due(cairn_process *p);

/* The file of the rank's bell, which stays the runtime's. -1: errno says why there is none. */
int cairn_idle_bell(cairn_process *p);
/* Whether the frames of some process do not end a sleep. */
bool cairn_idle_needs_polling(cairn_process *p);

#endif
