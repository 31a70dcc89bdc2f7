/* Collective operations. They use the channels, but never match the job's own messages. Every rank
 * must call them in the same order, with the same root, count, type and op. A collective must not
 * span a safe point. */
#ifndef CAIRN_COLLECTIVE_H
#define CAIRN_COLLECTIVE_H

#include <cairn/api.h>
#include <cairn/channel.h>

CAIRN_API_BEGIN

typedef enum cairn_type { CAIRN_U8, CAIRN_I32, CAIRN_U32, CAIRN_I64, CAIRN_U64, CAIRN_F32, CAIRN_F64 } cairn_type;

typedef enum cairn_op { CAIRN_SUM, CAIRN_MIN, CAIRN_MAX } cairn_op;

/* Bytes of one element. */
size_t cairn_type_bytes(cairn_type type);
/* "u8" "i32" "u32" "i64" "u64" "f32" "f64" */
const char *cairn_type_text(cairn_type type);

/* No rank returns before all have called it. */
CAIRN_MUST_CHECK cairn_status cairn_barrier(cairn_process *process);

/* data is read at the root, and written on the other ranks. */
CAIRN_MUST_CHECK cairn_status cairn_broadcast(cairn_process *process, uint32_t root, void *data, size_t bytes);

/* Reduce `count` elements; integers wrap around. Values are combined in rank order, ((0 op 1) op 2)
 * ..., so the result is bitwise reproducible on the same number of ranks. in and out may be the
 * same array. */
CAIRN_MUST_CHECK cairn_status cairn_reduce(cairn_process *process, uint32_t root, const void *in, void *out,
                                           size_t count, cairn_type type, cairn_op op);
CAIRN_MUST_CHECK cairn_status cairn_allreduce(cairn_process *process, const void *in, void *out, size_t count,
                                              cairn_type type, cairn_op op);

/* Gather `bytes` bytes from each rank at the root; the sizes may differ. At the root, *out receives
 * the data in rank order and must be freed, and the caller's array sizes[cairn_count] receives the
 * size from each rank. On other ranks, out and sizes may be NULL. */
CAIRN_MUST_CHECK cairn_status cairn_gather(cairn_process *process, uint32_t root, const void *data, size_t bytes,
                                           void **out, uint64_t *sizes);

CAIRN_API_END

#endif
