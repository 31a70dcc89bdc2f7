#include "protocols/coord/session.h"

#include "foundation/os/host.h"

#define RETRY_SECONDS 0.05

bool cairn_session_poll(cairn_session *s, double now, cairn_question *request)
{
    if (s->pending || now < s->due) {
        return false;
    }
    if (s->id != 0) {
        *request = (cairn_question){.op = CAIRN_OP_KEEPALIVE, .session = s->id};
    } else if (s->nonce != 0 || cairn_random(&s->nonce, sizeof s->nonce, NULL) == CAIRN_OK) {
        *request = (cairn_question){.op = CAIRN_OP_OPEN, .ttl = s->ttl, .nonce = s->nonce};
    } else {
        cairn_session_retry(s, now);
        return false;
    }
    s->pending = true;
    s->sent = now;
    return true;
}

cairn_session_event cairn_session_receive(cairn_session *s, const cairn_response *response, double now)
{
    if (s->id != 0 && response->status == CAIRN_E_NOT_FOUND) {
        cairn_session_reset(s);
        return CAIRN_SESSION_EXPIRED;
    }
    if (response->status != CAIRN_OK) {
        cairn_session_retry(s, now);
        return CAIRN_SESSION_REFUSED;
    }
    s->pending = false;
    s->renewed = s->sent;
    s->due = s->sent + s->interval;
    if (s->id != 0) {
        return CAIRN_SESSION_RENEWED;
    }
    s->id = response->number;
    return CAIRN_SESSION_OPENED;
}

void cairn_session_retry(cairn_session *s, double now)
{
    s->pending = false;
    s->due = now + RETRY_SECONDS;
}

void cairn_session_reset(cairn_session *s)
{
    *s = (cairn_session){.ttl = s->ttl, .interval = s->interval};
}
