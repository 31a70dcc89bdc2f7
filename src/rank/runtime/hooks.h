/* What a module tells those above it, which it does not call. hooks.c beside process.c has the one
 * table. The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_HOOKS_H
#define CAIRN_PROCESS_HOOKS_H

#include "rank/runtime/control.h"

#include <cairn/process.h>
#include <stdbool.h>

struct cairn_frame;
struct cut;
struct node;

typedef struct cairn_hooks {
    /* --- from runtime/ --- */
    /* Frames were taken in: each module does what is due. As often as anything is driven. */
    void (*drive)(cairn_process *p);
    /* Every few milliseconds. */
    void (*timers)(cairn_process *p);
    /* A frame that is no message of the job. false: nobody knows its kind. */
    bool (*frame)(cairn_process *p, const struct cairn_frame *frame);
    /* A CAIRN_KIND_COPY of an older incarnation: its payload comes all the same. */
    void (*drop)(cairn_process *p, const struct cairn_frame *frame);
    /* A message comes while a snapshot is under way. hold: it must wait. in_cut: it belongs to the
     * snapshot. */
    void (*arrives)(cairn_process *p, uint32_t from, bool *hold, bool *in_cut);
    void (*add_to_cut)(cairn_process *p, struct node *n);
    /* The job is about to send on a channel that it has not used since it last recorded. */
    void (*first_send)(cairn_process *p, uint32_t to);
    /* The job waits for a message that is held. */
    void (*waits_for_held)(cairn_process *p);
    /* Whether a wait for `from` or CAIRN_ANY, which began at `since`, is for a rank that sends
     * nothing until this one has recorded. That is as if the message were held. */
    bool (*others_stand_still)(cairn_process *p, uint32_t from, double since);
    /* Whether a wait that has timed out may be for a rank that was stopped for a snapshot. */
    bool (*excuses_wait)(const cairn_process *p);

    /* --- from membership/ --- */
    /* Seconds that a process may be silent for, since it records. */
    double (*patience)(const cairn_process *p);
    /* A process is lost for good. */
    void (*lost)(cairn_process *p);

    /* --- from snapshot/ --- */
    /* This process's part is whole. Its memory stays as it is until `released`. false: nobody can
     * copy it. */
    bool (*recorded)(cairn_process *p, const struct cut *c);
    void (*released)(cairn_process *p, const struct cut *c);
    void (*committed)(cairn_process *p, uint64_t number);
} cairn_hooks;

struct cairn_blocked;

/* What a layer between the job and its channels is told (libcairnmpi). By the job's thread, which
 * is in no call of Cairn's then, or in its first lines. */
typedef struct cairn_layer {
    /* cairn_restore is called, so the job's start is over. Does not return if this process cannot
     * go on. */
    void (*started)(void);
    /* cairn_restore has loaded a snapshot in a new launch. What the start had sent is dropped. */
    void (*restarted)(void);
    /* The job is left, and MPI is about to end. No message can be sent or received after that. */
    void (*left)(void);
    /* All go back: what is open is void. Perhaps said more than once. */
    void (*undone)(void);
    /* A safe point is to return CAIRN_E_ROLLBACK. Does not return if there is another way back. */
    void (*go_back)(void);
    void (*alone)(bool begins); /* at a safe point no other thread of the program is in a call */
    /* These two are called within a wait, with the gate held. mpi/back.h describes them. */
    bool (*describe)(struct cairn_blocked *record, bool waits_in_cairn);
    void (*describe_queued)(struct cairn_blocked *record, uint32_t from, uint32_t word, const void *data, size_t bytes);
} cairn_layer;

#endif
