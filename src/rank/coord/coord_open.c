/* Begin and end of a handle and its session. */
#include "rank/coord/coord_handle.h"

#include "foundation/os/host.h"
#include "foundation/rundir/config.h"
#include "rank/runtime/modules.h"

#include <stdlib.h>

#define TTL_SECONDS 5.0

static void free_handle(cairn_coord *c)
{
    for (int i = 0; i < 2; i++) {
        while (c->open[i].first != NULL) {
            coord_abandon(c->open[i].first, false);
        }
    }
    if (c->alive.pending) {
        cairn_consensus_forget(c->process, c->alive_tag);
    }
    for (cairn_coord **at = &c->process->coords; *at != NULL; at = &(*at)->next) {
        if (*at == c) {
            *at = c->next;
            break;
        }
    }
    coord_forget_answers(c);
    free(c->range);
    if (c->recorder != NULL) {
        c->recording->close(c->recorder);
    }
    while (c->free != NULL) {
        coord_question *next = c->free->next;

        free(c->free->copy.memory);
        free(c->free);
        c->free = next;
    }
    free(c);
}

/* An opening that may or may not have been done is asked for again: the nonce makes it the same
 * session. */
static cairn_status open_session(cairn_coord *c)
{
    cairn_question request = {.op = CAIRN_OP_OPEN, .ttl = c->ttl};
    double until = cairn_monotonic() + c->deadline;
    coord_question *q = NULL;
    cairn_status status;

    if (cairn_random(&request.nonce, sizeof request.nonce, NULL) != CAIRN_OK) {
        return coord_fail(c, CAIRN_E_IO, "cairn_coord_open: no random numbers");
    }
    do {
        status = coord_call(c, &request, until - cairn_monotonic(), "cairn_coord_open", &q);
    } while (status == CAIRN_E_PEER && cairn_monotonic() < until);
    if (status == CAIRN_OK) {
        c->session = q->number;
        c->alive = (cairn_session){.id = c->session, .interval = c->ttl / 3.0, .due = cairn_monotonic() + c->ttl / 3.0};
    }
    return status;
}

static cairn_status open_recorder(cairn_coord *c)
{
    CAIRN_FOR_MODULES_WITH(recording) {
        c->recording = module->recording;
        return c->recording->open(c->process, &c->recorder, &c->error);
    }
    return !cairn_config_is_set(CONFIG_RECORD)
               ? CAIRN_OK
               : cairn_fail(&c->error, CAIRN_E_INVALID,
                            "%s: this Cairn was built without tables, which record histories",
                            cairn_config_name(CONFIG_RECORD));
}

cairn_status cairn_coord_open(cairn_process *p, double ttl, cairn_coord **out)
{
    cairn_coord *c;
    cairn_status status;

    cairn_enter(p);
    if (p->fatal != CAIRN_OK) {
        cairn_exit_call(p);
        return p->fatal;
    }
    if (p->dir[0] == '\0') {
        return cairn_say(p, CAIRN_E_STATE, "cairn_coord_open: this run has no DIR");
    }
    if (!(ttl == 0.0 || (ttl >= CAIRN_TTL_MIN && ttl <= CAIRN_TTL_MAX))) {
        return cairn_say(p, CAIRN_E_INVALID, "cairn_coord_open: a time to live of %g s is not in %g..%g", ttl,
                         CAIRN_TTL_MIN, CAIRN_TTL_MAX);
    }
    c = calloc(1, sizeof *c);
    if (c == NULL) {
        return cairn_say(p, CAIRN_E_NOMEM, "cairn_coord_open");
    }
    c->process = p;
    c->ttl = ttl > 0.0 ? ttl : TTL_SECONDS;
    c->deadline = p->deadline;
    c->answered_end = &c->answered;
    c->next = p->coords;
    p->coords = c;
    status = open_recorder(c);
    status = status == CAIRN_OK ? open_session(c) : status;
    if (status != CAIRN_OK) {
        cairn_error error = c->error;

        free_handle(c);
        return cairn_say(p, status, "%s", error.text);
    }
    *out = c;
    cairn_exit_call(p);
    return CAIRN_OK;
}

cairn_status cairn_coord_close(cairn_coord *c)
{
    cairn_question request = {.op = CAIRN_OP_CLOSE};
    coord_question *q = NULL;
    cairn_status status;
    cairn_process *p;

    if (c == NULL) {
        return CAIRN_OK;
    }
    if (c->telling) {
        return coord_fail(c, CAIRN_E_STATE, "cairn_coord_close: must not be called from a callback");
    }
    p = c->process;
    coord_end_pending(c);
    cairn_enter(p);
    c->alive.due = cairn_monotonic() + c->ttl; /* no more of these */
    status =
        c->ended || p->fatal != CAIRN_OK ? p->fatal : coord_call(c, &request, c->deadline, "cairn_coord_close", &q);
    status = status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status; /* was asked twice */
    if (status != CAIRN_OK && status != p->fatal) {
        cairn_error error = c->error;

        free_handle(c);
        return cairn_say(p, status, "%s", error.text);
    }
    free_handle(c);
    cairn_exit_call(p);
    return status;
}
