/* Flow control (protocols/flow) for libcairnmpi. Jobs that use Cairn's channels directly have none.
 *
 * Only runtimes take part in it, so neither program has to be in a call. No frame is ever held
 * back, so markers and heartbeats pass a full window. */
#ifndef CAIRN_PROCESS_FLOW_H
#define CAIRN_PROCESS_FLOW_H

#include "rank/runtime/messages/channels.h"

/* ---------------------------------------------------------------- calls that take the gate */

/* Switches flow control on, in every process of the job or in none. */
void cairn_flow_begin(cairn_process *p);
/* cairn_isend for a message whose window is full. */
cairn_status cairn_flow_defer(cairn_process *p, uint32_t to, uint32_t tag, const void *data, size_t bytes,
                              cairn_request **request);
/* Waits for the payload of a detached message, copies it to data, and releases the reference. */
cairn_status cairn_flow_fetch(cairn_process *p, node *n, void *data);
/* The caller begins, or ceases, to buffer a message that it has received. */
void cairn_flow_buffers(cairn_process *p, uint32_t from, uint64_t bytes, bool begins);
/* The program has looked for a message of `from`, or CAIRN_ANY, and found none. */
void cairn_flow_polls(cairn_process *p, uint32_t from);

/* Waits until `from` sends no more, and all its messages are received (last.c). This rank must have
 * sent its own last one. CAIRN_E_AGAIN: a message of any rank has come first. */
cairn_status cairn_await_last(cairn_process *p, uint32_t from);

/* ---------------------------------------------------------------- with the gate held */

/* The program sends no more, which those that wait in cairn_await_last are told. */
void cairn_last_is_sent(cairn_process *p);
/* A receive returns CAIRN_E_TRUNCATED for a deferred message of any length. This consumes it without
 * its payload, and gives the caller a reference. NULL: the next message of `from` is no such one. */
node *cairn_flow_detach(cairn_process *p, uint32_t from);
/* Before a safe point of a snapshot: waits for the payloads of all detached messages, which are part
 * of the program's state. After an error some may be missing. */
void cairn_flow_settle(cairn_process *p);

#endif
