/* The back's sends. */
#include "mpi/back/parts.h"

#include "rank/runtime/messages/flow.h"
#include "rank/runtime/messages/transmit.h"

#include <cairn/cairn.h>

#define PIECES_BYTES (64U << 10) /* a shorter message is not worth the handshakes of several pieces */

static __attribute__((noinline)) void send_in_setup(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    setup_count_send(to, word, data, bytes);
    if (setup_state != SETUP_REPLAYING) {
        require(cairn_send(back.process, to, word, data, bytes), "sending");
    }
}

static inline void send_now(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    if (is_in_setup()) {
        send_in_setup(to, word, data, bytes);
    } else {
        require(cairn_send(back.process, to, word, data, bytes), "sending");
    }
}

/* It fits a frame, which the link copies. */
void back_post(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    send_now(to, word, data, bytes);
}

bool back_try_send(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    if (bytes > BACK_POST_BYTES || back_is_congested(to, bytes)) {
        return false;
    }
    send_now(to, word, data, bytes);
    return true;
}

/* A replay has no sends to wait for. The recorded setup phase must take the same steps, so there each
 * send is complete when it returns. The receiver's driver thread takes it, whatever its program does. */
back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    cairn_request *request = NULL;

    if (bytes <= BACK_POST_BYTES || is_in_setup()) {
        send_now(to, word, data, bytes);
    } else {
        require(cairn_isend(back.process, to, word, data, bytes, &request), "sending");
    }
    return (back_sending *)(void *)request;
}

/* The receiver's driver thread takes any message. */
back_sending *back_send_local(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    return back_send_begin(to, word, data, bytes);
}

bool back_send_is_complete(back_sending *sending)
{
    cairn_request *request = (cairn_request *)(void *)sending;
    const cairn_status status = cairn_test(back.process, &request, NULL);

    if (status != CAIRN_E_AGAIN) {
        require(status, "sending");
    }
    return status == CAIRN_OK;
}

/* The setup phase is recorded and replayed in the order of its channels. */
bool back_may_defer(void)
{
    return !is_in_setup();
}

/* A replay must also receive at the same places as the record, which a released send would not. */
bool back_needs_buffering(void)
{
    return back.process->is_active || is_in_setup() || back.may_restore;
}

bool back_is_congested(uint32_t to, size_t bytes)
{
    return flow_is_congested(back.process, to, bytes) && back_may_defer();
}

back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes)
{
    cairn_request *request = NULL;

    require(cairn_flow_defer(back.process, to, word, data, bytes, &request), "sending");
    return (back_sending *)(void *)request;
}

/* The record of a setup phase, which a replay is compared with, has heads. */
bool back_is_zero_copy(uint32_t to, size_t bytes)
{
    (void)to;
    (void)bytes;
    return !is_in_setup();
}

/* A setup phase records whole messages. Pieces go through MPI, which would keep their memory for ever if
 * the other rank died. */
bool back_takes_pieces(uint32_t peer, size_t bytes)
{
    return bytes >= PIECES_BYTES && peer != back.process->self && !is_in_setup() && !back.process->survive;
}

back_sending *back_send_pieces(uint32_t to, uint32_t word, cairn_copier *copier, size_t bytes, bool defers)
{
    cairn_request *request = NULL;

    require(cairn_isend_pieces(back.process, defers, to, word, copier, bytes, &request), "sending");
    return (back_sending *)(void *)request;
}
