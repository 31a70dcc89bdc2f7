/* A companion is a rank on behalf of a program in another process. Its heartbeat, its record of waits
 * and its trace must describe that program, and not the companion's own messages. */
#ifndef CAIRN_PROCESS_RUNTIME_PROXY_H
#define CAIRN_PROCESS_RUNTIME_PROXY_H

#include "protocols/trace/trace.h"

/* It is used under the runtime's gate. */
typedef struct cairn_proxy_state {
    bool is_on;               /* set before cairn_init */
    bool is_never_saved;      /* any earlier snapshots of the run have been removed on purpose */
    bool is_stalled;          /* the program seems to have been waiting in MPI for a while */
    uint64_t messages, bytes; /* that it has sent in this launch */
    uint64_t lamport;         /* of its last event in the trace */
    /* Puts the program's newest events into the trace. NULL: no program is traced now. */
    void (*collect)(void *context);
    void *context;
} cairn_proxy_state;

extern cairn_proxy_state cairn_proxy;

/* Puts an event of the companion behind all that the program has done, unless it is about the
 * companion's own messages. */
void cairn_proxy_note(cairn_trace *trace, cairn_trace_kind kind, uint32_t peer, uint32_t stream, uint64_t number);

#endif
