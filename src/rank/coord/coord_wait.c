/* What waits for others: locks, elections, semaphores, monitors, barriers, watches. */
#include "rank/coord/coord_handle.h"

#include "rank/runtime/standstill.h"

#include <stdlib.h>
#include <string.h>

#define LOCAL_SECONDS 1.0 /* for what this process answers itself */

/* ---------------------------------------------------------------- locks, elections, semaphores */

cairn_status coord_place_key(cairn_coord *c, char key[CAIRN_KEY_MAX + 1], const char *room, const char *name)
{
    if (name == NULL || name[0] == '\0' ||
        snprintf(key, CAIRN_KEY_MAX + 1, "cairn/%s/%s", room, name) > CAIRN_KEY_MAX) {
        return coord_fail(c, CAIRN_E_INVALID, "%s: a name has 1 to %d bytes", room,
                          CAIRN_KEY_MAX - (int)(sizeof "cairn//" - 1 + strlen(room)));
    }
    return CAIRN_OK;
}

/* No longer wait, and hold nothing that was granted too late. Asked on if there is no answer
 * now. */
static void give_up(cairn_coord *c, uint8_t op, const char *key, cairn_status *of_it)
{
    cairn_question request = {.op = op, .key = key};
    cairn_error why = c->error;
    coord_question *q = NULL;

    *of_it = coord_call(c, &request, c->deadline, key, &q);
    c->error = why;
}

/* Ask for a lock or for a permit of a semaphore; request has all but the key. */
static cairn_status acquire(cairn_coord *c, const char *room, const char *name, cairn_question request, double seconds,
                            uint64_t *token)
{
    char key[CAIRN_KEY_MAX + 1];
    coord_question *q = NULL;
    cairn_status status = coord_enter(c), late;

    if (status == CAIRN_OK) {
        status = coord_place_key(c, key, room, name);
    }
    if (status == CAIRN_OK && request.bytes > CAIRN_VALUE_MAX) {
        status = coord_fail(c, CAIRN_E_INVALID, "%s %s: a value has at most %d bytes, not %zu", room, name,
                            CAIRN_VALUE_MAX, request.bytes);
    }
    if (status != CAIRN_OK) {
        return coord_leave(c, status);
    }
    request.key = key;
    status = coord_call(c, &request, seconds == 0.0 ? c->deadline : coord_seconds(c, seconds), name, &q);
    if (status == CAIRN_OK) {
        *token = q->number;
        cairn_standstill_holds(c->process, key, true);
    } else if (status == CAIRN_E_BUSY && seconds == 0.0) {
        c->error.status = status = CAIRN_E_TIMEOUT;
    } else if (status == CAIRN_E_TIMEOUT || status == CAIRN_E_STOPPED) {
        if (status == CAIRN_E_TIMEOUT) {
            (void)coord_fail(c, status, "%s %s: not granted within %.3g s", room, name, coord_seconds(c, seconds));
        }
        give_up(c, CAIRN_OP_UNLOCK, key, &late);
    }
    return coord_leave(c, status);
}

static cairn_status acquire_lock(cairn_coord *c, const char *room, const char *name, const void *value, size_t bytes,
                                 double seconds, uint64_t *token)
{
    const cairn_question request = {
        .op = CAIRN_OP_LOCK, .value = value, .bytes = bytes, .number = seconds == 0.0 ? 1 : 0};

    return acquire(c, room, name, request, seconds, token);
}

static cairn_status release(cairn_coord *c, const char *room, const char *name, uint64_t token)
{
    char key[CAIRN_KEY_MAX + 1];
    cairn_question request = {.op = CAIRN_OP_UNLOCK, .key = key, .number = token};
    coord_question *q = NULL;
    cairn_status status = coord_enter(c);

    if (status == CAIRN_OK && token == 0) {
        status = coord_fail(c, CAIRN_E_INVALID, "%s %s: 0 is not a fencing token", room, name);
    }
    if (status == CAIRN_OK) {
        status = coord_place_key(c, key, room, name);
    }
    if (status == CAIRN_OK) {
        cairn_standstill_holds(c->process, key, false);
    }
    return coord_leave(c, status == CAIRN_OK ? coord_call(c, &request, c->deadline, name, &q) : status);
}

cairn_status cairn_coord_lock(cairn_coord *c, const char *name, double seconds, uint64_t *token)
{
    return acquire_lock(c, "lock", name, NULL, 0, seconds, token);
}

cairn_status cairn_coord_unlock(cairn_coord *c, const char *name, uint64_t token)
{
    return release(c, "lock", name, token);
}

cairn_status cairn_coord_campaign(cairn_coord *c, const char *name, const void *value, size_t bytes, double seconds,
                                  uint64_t *token)
{
    return acquire_lock(c, "election", name, value, bytes, seconds, token);
}

cairn_status cairn_coord_resign(cairn_coord *c, const char *name, uint64_t token)
{
    return release(c, "election", name, token);
}

cairn_status cairn_coord_acquire(cairn_coord *c, const char *name, uint32_t permits, double seconds, uint64_t *token)
{
    const cairn_question request = {
        .op = CAIRN_OP_SEMAPHORE, .number = permits, .flags = seconds == 0.0 ? CAIRN_REQUEST_TRY : 0};

    if (permits == 0 || permits > CAIRN_PERMITS_MAX) {
        return coord_fail(c, CAIRN_E_INVALID, "semaphore %s: the number of permits is %u, but must be from 1 to %d",
                          name == NULL ? "" : name, permits, CAIRN_PERMITS_MAX);
    }
    return acquire(c, "semaphore", name, request, seconds, token);
}

cairn_status cairn_coord_release(cairn_coord *c, const char *name, uint64_t token)
{
    return release(c, "semaphore", name, token);
}

/* ---------------------------------------------------------------- monitors */

/* The request of a monitor's lock; key: with room. */
static cairn_status monitor_begin(cairn_coord *c, cairn_question *request, char key[CAIRN_KEY_MAX + 1],
                                  const char *name, const char *condition)
{
    cairn_status status = coord_enter(c);

    if (status == CAIRN_OK) {
        status = coord_place_key(c, key, "lock", name);
    }
    if (status == CAIRN_OK && !coord_key_is_good(c, condition, false)) {
        status = CAIRN_E_INVALID;
    }
    if (status == CAIRN_OK) {
        request->key = key;
        request->value = condition;
        request->bytes = strlen(condition);
    }
    return status;
}

cairn_status cairn_coord_await(cairn_coord *c, const char *name, const char *condition, double seconds, uint64_t *token)
{
    char key[CAIRN_KEY_MAX + 1];
    cairn_question request = {.op = CAIRN_OP_AWAIT, .number = *token};
    coord_question *q = NULL;
    cairn_status status = monitor_begin(c, &request, key, name, condition), late;

    if (status != CAIRN_OK) {
        return coord_leave(c, status);
    }
    cairn_standstill_holds(c->process, key, false);
    status = coord_call(c, &request, coord_seconds(c, seconds), name, &q);
    if (status == CAIRN_OK) {
        *token = q->number;
        cairn_standstill_holds(c->process, key, true);
    } else if (status == CAIRN_E_TIMEOUT || status == CAIRN_E_STOPPED) {
        if (status == CAIRN_E_TIMEOUT) {
            (void)coord_fail(c, status, "monitor %s: no session has notified `%s` and left the monitor within %.3g s",
                             name, condition, coord_seconds(c, seconds));
        }
        give_up(c, CAIRN_OP_UNLOCK, key, &late);
    }
    return coord_leave(c, status);
}

cairn_status cairn_coord_notify(cairn_coord *c, const char *name, const char *condition, uint32_t count)
{
    char key[CAIRN_KEY_MAX + 1];
    cairn_question request = {.op = CAIRN_OP_NOTIFY, .number = count};
    coord_question *q = NULL;
    cairn_status status = monitor_begin(c, &request, key, name, condition);

    return coord_leave(c, status == CAIRN_OK ? coord_call(c, &request, c->deadline, name, &q) : status);
}

/* ---------------------------------------------------------------- barriers */

cairn_status cairn_coord_barrier(cairn_coord *c, const char *name, uint32_t count, double seconds)
{
    cairn_question request = {.op = CAIRN_OP_BARRIER, .key = name, .number = count};
    coord_question *q = NULL;
    cairn_status status = coord_enter(c), late = CAIRN_OK;

    if (status == CAIRN_OK && !coord_key_is_good(c, name, false)) {
        status = CAIRN_E_INVALID;
    }
    if (status == CAIRN_OK && count == 0) {
        status = coord_fail(c, CAIRN_E_INVALID, "barrier %s: the number of sessions must be at least 1", name);
    }
    if (status != CAIRN_OK) {
        return coord_leave(c, status);
    }
    status = coord_call(c, &request, coord_seconds(c, seconds), name, &q);
    if (status == CAIRN_E_TIMEOUT || status == CAIRN_E_STOPPED) {
        if (status == CAIRN_E_TIMEOUT) {
            (void)coord_fail(c, status, "barrier %s: fewer than %u sessions arrived within %.3g s", name, count,
                             coord_seconds(c, seconds));
        }
        give_up(c, CAIRN_OP_BARRIER, name, &late);
        /* It was full in the last moment, and the others went on. */
        status = late == CAIRN_E_NOT_FOUND && status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
    }
    if (status == CAIRN_OK && count == cairn_count(c->process)) {
        cairn_standstill_met(c->process);
    }
    return coord_leave(c, status);
}

/* ---------------------------------------------------------------- watches */

cairn_status cairn_coord_watch(cairn_coord *c, const char *prefix, bool exact, uint64_t from, cairn_watch **out)
{
    /* From which revision on "now" is: what ended before this call is not told. */
    cairn_question request = {.op = CAIRN_OP_READ, .flags = CAIRN_REQUEST_PREFIX, .key = prefix, .number = 1};
    cairn_status status = coord_enter(c);
    coord_question *q = NULL;
    cairn_watch *w;

    if (status == CAIRN_OK && !coord_key_is_good(c, prefix, !exact)) {
        status = CAIRN_E_INVALID;
    }
    if (status == CAIRN_OK && from == 0) {
        status = coord_call(c, &request, c->deadline, prefix, &q);
        from = q != NULL ? q->revision + 1 : 0;
    }
    if (status != CAIRN_OK) {
        return coord_leave(c, status);
    }
    w = calloc(1, sizeof *w);
    if (w != NULL) {
        w->key = strdup(prefix);
    }
    if (w == NULL || w->key == NULL) {
        free(w);
        return coord_leave(c, coord_fail(c, CAIRN_E_NOMEM, "%s: a watch", prefix));
    }
    w->coord = c;
    w->prefix = !exact;
    w->from = from;
    *out = w;
    return coord_leave(c, CAIRN_OK);
}

/* Fetch what this process knows from w->from on. */
static cairn_status fetch(cairn_watch *w)
{
    cairn_coord *c = w->coord;
    cairn_question request = {.op = CAIRN_OP_WATCH, .key = w->key, .number = w->from};
    coord_question *q = NULL;
    cairn_status status;

    request.flags = w->prefix ? CAIRN_REQUEST_PREFIX : 0;
    status = coord_call(c, &request, LOCAL_SECONDS, w->key, &q);
    if (status == CAIRN_OK) {
        w->from = q->number;
        c->current = q->next; /* it is the watch's now */
        coord_question_free(w->told);
        w->told = q;
        w->given = 0;
    }
    return status;
}

cairn_status cairn_watch_next(cairn_watch *w, double seconds, cairn_change *change)
{
    cairn_coord *c = w->coord;
    waiting pause = {
        .since = cairn_monotonic(), .by = BLOCKED_BY_KEY, .lock = w->key, .seen = w->from - 1, .patient = true};
    cairn_status status = coord_enter(c);

    pause.deadline = pause.since + coord_seconds(c, seconds);
    while (status == CAIRN_OK && (w->told == NULL || w->given == w->told->change_count)) {
        if (cairn_consensus_revision(c->process) >= w->from) {
            if (c->process->stands_still) {
                cairn_standstill_end(c->process);
            }
            status = fetch(w);
            pause.seen = w->from - 1;
        } else if (cairn_consensus_over(c->process)) {
            status = coord_fail(c, CAIRN_E_FULL, "%s: " CAIRN_CONSENSUS_OVER_TEXT, w->key);
        } else if (cairn_monotonic() >= pause.deadline) {
            status = CAIRN_E_TIMEOUT;
        } else {
            status = cairn_pause(c->process, &pause);
        }
    }
    if (status == CAIRN_E_TIMEOUT) {
        (void)coord_fail(c, status, "%s: no change within %.3g s", w->key, coord_seconds(c, seconds));
    } else if (status != CAIRN_OK && c->error.text[0] == '\0') {
        (void)coord_fail(c, status, "%s: %s", w->key,
                         status == c->process->fatal ? c->process->error.text : cairn_status_text(status));
    }
    if (status == CAIRN_OK) {
        *change = w->told->changes[w->given++];
    }
    return coord_leave(c, status);
}

void cairn_watch_close(cairn_watch *w)
{
    if (w != NULL) {
        cairn_process *p = w->coord->process;

        cairn_enter(p);
        coord_question_free(w->told);
        free(w->key);
        free(w);
        cairn_exit_call(p);
    }
}
