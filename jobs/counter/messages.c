/* Drives a core of src/extras/tables/exclusion over the job's channels. The tag of a message is its
 * word, and the payload its timestamp.
 *
 * A process answers while it waits to enter. In between it does not, and the others wait for that.
 * After its last addition it tells all others so, and answers until all have told it. */
#include "counter.h"
#include "foundation/base/invariant.h"

#include <stdio.h>
#include <stdlib.h>

#define DONE EXCLUSION_WORDS

static cairn_status send_out(counter *c, uint32_t count)
{
    cairn_status status = CAIRN_OK;

    CAIRN_CHECK_CORE(c->guard->algorithm->check, &c->exclusion);
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        const cairn_exclusion_message *m = &c->out[i];

        status = cairn_send(c->process, m->peer, m->word, &m->clock, sizeof m->clock);
        c->messages++;
    }
    return status;
}

static cairn_status hear_one(counter *c)
{
    cairn_exclusion_message heard;
    cairn_message message;
    cairn_status status = cairn_recv(c->process, CAIRN_ANY, &heard.clock, sizeof heard.clock, &message);

    if (status != CAIRN_OK) {
        return status;
    }
    if (message.tag == DONE) {
        c->done++;
        return CAIRN_OK;
    }
    heard.peer = message.from;
    heard.word = message.tag;
    return send_out(c, c->guard->algorithm->hear(&c->exclusion, &heard, c->out));
}

cairn_status counter_messages_begin(counter *c)
{
    uint32_t count = cairn_count(c->process);

    c->exclusion = (cairn_exclusion){.self = cairn_id(c->process),
                                     .count = count,
                                     .waits = calloc(count, sizeof(uint64_t)),
                                     .heard = calloc(count, sizeof(uint64_t))};
    c->out = calloc(count, sizeof *c->out);
    return c->exclusion.waits != NULL && c->exclusion.heard != NULL && c->out != NULL ? CAIRN_OK : CAIRN_E_NOMEM;
}

cairn_status counter_messages_enter(counter *c)
{
    const cairn_exclusion_algorithm *algorithm = c->guard->algorithm;
    cairn_status status = send_out(c, algorithm->ask(&c->exclusion, c->out));

    while (status == CAIRN_OK && !algorithm->may_enter(&c->exclusion)) {
        status = hear_one(c);
    }
    return status;
}

cairn_status counter_messages_leave(counter *c)
{
    return send_out(c, c->guard->algorithm->leave(&c->exclusion, c->out));
}

cairn_status counter_messages_end(counter *c)
{
    cairn_status status = CAIRN_OK;
    uint32_t others = cairn_count(c->process) - 1;

    for (uint32_t i = 0; i <= others && status == CAIRN_OK; i++) {
        if (i != cairn_id(c->process)) {
            status = cairn_send(c->process, i, DONE, NULL, 0);
        }
    }
    while (status == CAIRN_OK && c->done < others) {
        status = hear_one(c);
    }
    return status;
}
