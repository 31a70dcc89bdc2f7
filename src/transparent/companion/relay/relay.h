/* The companion's end of its program's messages. It carries what transparent/remote cannot put into
 * a lane over the channels of libcairn, where the markers are. */
#ifndef CAIRN_COMPANION_RELAY_RELAY_H
#define CAIRN_COMPANION_RELAY_RELAY_H

#include "foundation/base/pack.h"
#include "foundation/rundir/steps/task.h"
#include "transparent/image/tree.h"

#include <cairn/process.h>
#include <poll.h>
#include <stdatomic.h>

typedef struct cairn_relay cairn_relay;

#define CAIRN_RELAY_FIRST_TAG    16 /* lower tags are not the relay's */
#define CAIRN_RELAY_NOTICE_BYTES 384

/* Protects the state "messages". The task must outlast the relay. Not collective. */
cairn_status cairn_relay_open(cairn_relay **out, cairn_process *process, const cairn_step_task *task,
                              cairn_error *error);
void cairn_relay_close(cairn_relay *relay);

/* The environment for the program, made of the one that the companion had before cairn_init: it
 * preloads the MPI library from `tools`, and hides the launcher. One block to free; NULL: no
 * memory. It and the externals are valid from cairn_relay_begin until the next one. */
char **cairn_relay_environment(const cairn_relay *relay, const char *const *original, const char *tools);
cairn_tree_externals cairn_relay_externals(const cairn_relay *relay);
/* The Lamport clock that the program's messages carry. The address never changes. */
_Atomic uint64_t *cairn_relay_clock(cairn_relay *relay);

/* Prepares for a program that is about to start or be restored. Collective, after cairn_restore and
 * each cairn_recover, when this rank's earlier program is gone. */
cairn_status cairn_relay_begin(cairn_relay *relay);
/* Names the program's tree, once it is started or restored, and NULL before it is freed. */
void cairn_relay_watch(cairn_relay *relay, cairn_tree *tree);
/* Lets the program open this file (remote_open_offered). Call it after cairn_relay_begin. */
void cairn_relay_offer(cairn_relay *relay, int fd);
/* The rank records this attempt. Call it for every attempt, after stopping the program. */
void cairn_relay_cut(cairn_relay *relay, uint64_t attempt);

/* Brings the trace and the heartbeat up to date with the program. Call it a few times a second. */
void cairn_relay_observe(cairn_relay *relay);
/* Does so for the last time, when the program is gone. */
void cairn_relay_end(cairn_relay *relay);

/* For cairn_handlers.on_message, with the relay's tags. */
cairn_status cairn_relay_receive(cairn_relay *relay, const cairn_message *message, const void *payload);
/* For cairn_handlers.on_idle, and the only place where a companion waits. It carries messages until
 * the runtime needs the thread, one of these descriptors has an event, or the report changes; and
 * for at most 0.05 s and one pause of the runtime (cairn_next_pause). */
cairn_status cairn_relay_wait(cairn_relay *relay, struct pollfd *others, size_t count);
/* All that the program has sent has left this rank. */
bool cairn_relay_is_drained(const cairn_relay *relay);

/* Takes a warning of the program's back, if one is due. */
bool cairn_relay_take_notice(cairn_relay *relay, char text[CAIRN_RELAY_NOTICE_BYTES]);

/* Asks the program for its stack, or with 0 ceases to. */
void cairn_relay_request_stack(cairn_relay *relay, uint32_t request);
/* The program's reply, or NULL until it is complete. */
const cairn_pack *cairn_relay_stack(const cairn_relay *relay);
/* The present id of the MPI process, or else of the program's first one. The tree must exist. */
pid_t cairn_relay_program(const cairn_relay *relay);

typedef enum cairn_relay_phase {
    CAIRN_RELAY_NO_MPI, /* no process has called MPI_Init */
    CAIRN_RELAY_INITIALIZED,
    CAIRN_RELAY_FINALIZED, /* a script may start another MPI program afterwards */
    CAIRN_RELAY_ABORTED,
    CAIRN_RELAY_EXITED, /* the MPI process has called exit without MPI_Finalize, and is gone */
    CAIRN_RELAY_DIED    /* it is gone without either: killed, or by _exit */
} cairn_relay_phase;

typedef struct cairn_relay_report {
    cairn_relay_phase phase;
    int abort_status; /* also of CAIRN_RELAY_EXITED */
    bool has_erred;   /* an error of MPI has aborted it, or is about to */
} cairn_relay_report;

cairn_relay_report cairn_relay_get_report(const cairn_relay *relay);

#endif
