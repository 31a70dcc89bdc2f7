/* How an optional part takes part in a rank. The core calls it only through this table, which CMake
 * writes from the parts that are built. Any member may be NULL. The caller holds the gate. */
#ifndef CAIRN_RANK_RUNTIME_MODULES_H
#define CAIRN_RANK_RUNTIME_MODULES_H

#include "foundation/base/pack.h"
#include "rank/runtime/runtime.h"

/* A request from a client of the rank's socket. It is answered once unless it is forgotten, perhaps
 * before `ask` returns. */
typedef struct cairn_module_request {
    void (*answered)(struct cairn_module_request *request, const cairn_pack *answer);
    uint64_t tag; /* the module's */
} cairn_module_request;

typedef struct cairn_rank_module {
    /* Before the rank opens its consensus log. A failure keeps the job from starting. */
    cairn_status (*check)(cairn_process *p, cairn_error *error);
    /* Collective, at the end of cairn_init. */
    void (*joined)(cairn_process *p);
    /* Whenever the store has been driven. */
    void (*drive)(cairn_process *p, double now);
    cairn_kind frame_kind;
    void (*frame)(cairn_process *p, const cairn_frame *frame);
    /* The kernel has said that the process of this rank has ended. */
    void (*rank_ended)(cairn_process *p, uint32_t rank);
    /* In cairn_finalize: `leave` may still wait for other ranks; `end` comes before the store's. */
    cairn_status (*leave)(cairn_process *p);
    void (*end)(cairn_process *p);

    /* Socket requests with this operation of coord/command.h. CAIRN_E_INVALID: it is malformed. */
    uint8_t request_op;
    cairn_status (*ask)(cairn_process *p, const void *data, size_t bytes, cairn_module_request *request);
    void (*forget)(cairn_process *p, uint64_t tag);
    /* The prefix of Cairn's own keys that clients of the socket may write without a session. */
    const char *client_keys;
    const struct cairn_recording *recording; /* rank/coord/recording.h */
} cairn_rank_module;

extern const cairn_rank_module *const cairn_rank_modules[]; /* ends with NULL */

/* Runs the following statement for each module that has `member`, as `module`. */
#define CAIRN_FOR_MODULES_WITH(member)                                                                                 \
    for (const cairn_rank_module *const *next_ = cairn_rank_modules, *module; (module = *next_++) != NULL;)            \
        if (module->member != NULL)

#endif
