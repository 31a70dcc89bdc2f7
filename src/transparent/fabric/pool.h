/* Registered memory, for providers that want each buffer registered (FI_MR_LOCAL), such as verbs
 * and efa. The pool is one mapping of the guest, which is registered once, and messages are copied
 * through it. The program cannot unmap it, and neither a fork nor an image has it.
 *
 * With any other provider the pool is empty, and hands out the caller's own buffers. */
#ifndef CAIRN_FABRIC_POOL_H
#define CAIRN_FABRIC_POOL_H

#include <cairn/status.h>
#include <rdma/fabric.h>
#include <stdbool.h>
#include <stdint.h>

/* Each kind of operation has a part of its own, so that none can take the others' space. */
typedef enum pool_part { POOL_FRAMES, POOL_BULKS, POOL_SENDS } pool_part;

/* What the provider gets for one operation. */
typedef struct pool_buffer {
    void *data;
    void *descriptor;
    struct fid_mr *region; /* if the caller's buffer is registered for this operation alone */
    uint32_t first, units; /* of the pool; 0 units: `data` is the caller's buffer */
} pool_buffer;

/* Call it when the endpoint is enabled. */
cairn_status pool_open(struct fid_domain *domain, struct fid_ep *ep, const struct fi_info *info, cairn_error *error);
bool pool_is_used(void);
/* Whether the registrations belong to the endpoint (FI_MR_ENDPOINT), and must end before it. */
bool pool_is_bound(void);
/* Call it when all buffers have been released. */
void pool_deregister(void);
/* Call it when the endpoint is closed. */
void pool_close(void);

/* Whether a send should wait until the `held` bytes that are open for its receiver have left. That
 * is never so if there are none, so a receiver that computes holds up no other. */
bool pool_delays_send(size_t held, size_t bytes);
/* Takes space for the `bytes` at `data`, or else registers these. It copies nothing. */
cairn_status pool_take(pool_part part, void *data, size_t bytes, pool_buffer *buffer, cairn_error *error);
void pool_release(pool_buffer *buffer);

#endif
