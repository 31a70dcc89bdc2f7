/* A roll call over the spanning tree, as a pure core: a barrier that also tells every rank which
 * processes have reached it so far, and that tolerates failures. The runtime holds one for "has its
 * state" and one for "is in cairn_finalize".
 *
 *  - Each rank has two sets that only grow: the processes that have answered, and those that are
 *    absent. Tree neighbours exchange them in blocks of ROLL_BLOCK processes. A process's own answer
 *    and a complete subtree are sent at once. Other news is paced: one block each way in `pause`.
 *  - The tree routes around absent processes. A rank whose neighbours change repeats what it knows.
 *  - The call is complete when every process has answered or is absent. COMPLETE floods the tree.
 *  - A listener (a spare) answers nothing. It gets the news from one process.
 *
 * Where processes exit after the call and failures are tolerated, none may exit before all know that
 * the call is complete: its exit would look like a failure, and could cut off its subtree. So with
 * `confirms`, CONFIRM goes up the tree and RELEASE comes down. A process that still waits `timeout`
 * after completion (more if it is deeper in the tree) assumes a failure, and sends COMPLETE and then
 * RELEASE to every rank directly.
 *
 * Invariants (roll_check):
 *   C1 The counts of missing processes agree with the sets.
 *   C2 The call is complete if no process is missing. */
#ifndef CAIRN_RECOVERY_ROLL_CALL_H
#define CAIRN_RECOVERY_ROLL_CALL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifndef ROLL_BLOCK /* a multiple of 64; the simulator makes it small */
#define ROLL_BLOCK 4096U
#endif
#define ROLL_NONE UINT32_MAX

typedef enum roll_kind { ROLL_NEWS = 1, ROLL_COMPLETE, ROLL_CONFIRM, ROLL_RELEASE } roll_kind;

typedef struct roll_message {
    uint32_t kind; /* roll_kind */
    uint32_t from;
    uint32_t block, word_count; /* of NEWS */
    struct {
        uint64_t answered, absent;
    } words[ROLL_BLOCK / 64];
} roll_message;

typedef struct roll_options {
    uint32_t count; /* of processes */
    uint32_t ranks; /* those from `count` on are listeners */
    uint32_t self;
    bool confirms;
    uint64_t pause, timeout; /* in the unit of `now` */
    /* Delivers the first `bytes` of the message, in order. It must not call the core. */
    void (*send)(void *context, uint32_t to, const roll_message *message, size_t bytes);
    void *context;
} roll_options;

typedef struct roll_call roll_call;

/* Three bits a process. The memory is aligned for max_align_t. */
size_t roll_bytes(uint32_t count);
roll_call *roll_init(void *memory, const roll_options *options);

/* Events. They send nothing: call roll_send_due after them, and every few milliseconds. */
void roll_answer(roll_call *call);
/* This process is not waited for: all agree that it is lost, or it has answered and is suspected. */
void roll_set_absent(roll_call *call, uint32_t process);
void roll_receive(roll_call *call, const roll_message *message, size_t bytes);

void roll_send_due(roll_call *call, uint64_t now);
bool roll_is_idle(const roll_call *call); /* roll_send_due has nothing to do before the next event */

bool roll_has_answered(const roll_call *call, uint32_t process); /* true for all once it is complete */
bool roll_is_complete(const roll_call *call);
bool roll_is_over(const roll_call *call);       /* this rank has sent its last message, and may exit */
bool roll_has_timed_out(const roll_call *call); /* those messages went to every rank */
/* Before completion. They take O(count) steps. */
uint32_t roll_answer_count(const roll_call *call);
uint32_t roll_first_missing(const roll_call *call);

/* Sets *broken, if given, to the first invariant that does not hold, or NULL. */
bool roll_check(const roll_call *call, const char **broken);

#endif
