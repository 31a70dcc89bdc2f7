/* A step that has joined its script (docs/internals/connected-parts.md). The stand-in is its launcher:
 * the ranks are its children, so the script's snapshots and journal have them like any other command.
 *
 *     ports.c    the memory through which the ranks exchange messages
 *     streams.c  their input and output
 *     start.c    starts them
 *     launch.c   waits for them, and finds the launcher's exit status */
#ifndef CAIRN_STANDIN_JOINED_JOINED_H
#define CAIRN_STANDIN_JOINED_JOINED_H

#include "foundation/rundir/steps/task.h"
#include "transparent/port/port.h"
#include "transparent/standin/standin.h"

#define JOINED_STREAMS 3

typedef struct joined_rank {
    cairn_step_task task;
    pid_t pid; /* 0: it has ended */
    int port_fd;
    port port;
    int streams[JOINED_STREAMS]; /* this process's ends of its standard streams, or -1 */
    size_t fed;                  /* bytes of the pending input */
} joined_rank;

typedef struct joined_step {
    /* The caller of joined_run sets these. */
    uint64_t number;
    cairn_launcher_family family;
    bool merges_errors;
    input *input;
    output *outputs;
    int (*take_signal)(void); /* the next one that the script has sent, or 0 */

    joined_rank *ranks;
    uint32_t count;
    pid_t group;        /* of all ranks */
    cairn_pack pending; /* input that some rank has yet to get */
    uint32_t turns[2];  /* the rank whose output is read first */
    bool is_ending;
    double kill_at; /* 0: no kill is due */
    int status;
    char failure[120];
} joined_step;

/* ports.c */
cairn_status joined_make_ports(joined_step *step, cairn_error *error);

/* streams.c */
/* Sets the rank's ends of its streams. The caller closes them. */
cairn_status joined_open_streams(const joined_step *step, joined_rank *rank, int ends[JOINED_STREAMS],
                                 cairn_error *error);
/* Passes on what can move without a wait. Returns whether all output has ended and is written. */
bool joined_move_bytes(joined_step *step);
/* Sets JOINED_STREAMS events for this process and for each rank. */
void joined_watch_streams(const joined_step *step, struct pollfd *events);

/* start.c: a failure ends the run. */
void joined_start(joined_step *step);

/* launch.c: returns the launcher's exit status. */
int joined_run(joined_step *step);

#endif
