/* A deadlock in words, and as a file. */
#include "supervisor/monitor/deadlock.h"

#include "os/durable.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

size_t cairn_run_deadlock_wait(const cairn_blocked *blocked, const bool *stuck, uint32_t count, uint32_t who,
                               char *text, size_t bytes)
{
    const cairn_blocked *b = &blocked[who];
    uint32_t next = cairn_deadlock_next(blocked, stuck, count, who);
    char wait[BLOCKED_KEY_BYTES + 40];

    (void)cairn_blocked_text(b, wait, sizeof wait);
    switch ((cairn_blocked_by)b->by) {
    case BLOCKED_BY_LOCK:
        return (size_t)snprintf(text, bytes, b->permits == 0 ? "%u %s that %u holds" : "%u %s of which %u has a permit",
                                who, wait, next);
    case BLOCKED_BY_BARRIER:
    case BLOCKED_BY_END:
        return (size_t)snprintf(text, bytes, "%u %s for %u", who, wait, next);
    default:
        return (size_t)snprintf(text, bytes, "%u %s", who, wait);
    }
}

/* ---------------------------------------------------------------- the file */

/* Of a lock only a number is known, unless somebody waits for it. */
static json_t *name_of(const cairn_blocked *blocked, uint32_t count, uint64_t lock)
{
    for (uint32_t i = 0; i < count; i++) {
        if (blocked[i].serial != 0 && blocked[i].by == BLOCKED_BY_LOCK && blocked[i].lock == lock) {
            return json_stringn(blocked[i].key, strnlen(blocked[i].key, BLOCKED_KEY_BYTES - 1));
        }
    }
    return json_null();
}

static json_t *describe_process(const cairn_deadlock_look *look, const bool *stuck, uint32_t count, uint32_t who)
{
    const cairn_blocked *b = &look->blocked[who];
    json_t *holds = json_array();
    char text[200];

    if (b->serial == 0) {
        json_decref(holds);
        return json_pack("{s:I, s:n}", "process", (json_int_t)who, "waits");
    }
    for (uint32_t i = 0; i < b->held_count && i < BLOCKED_HELD_MAX; i++) {
        (void)json_array_append_new(holds, name_of(look->blocked, count, b->held[i]));
    }
    (void)cairn_run_deadlock_wait(look->blocked, stuck, count, who, text, sizeof text);
    return json_pack("{s:I, s:s, s:b, s:b, s:o}", "process", (json_int_t)who, "waits", text, "for_ever", stuck[who],
                     "safe_point", b->safe != 0, "holds", holds);
}

/* Only of those that wait: what others have sent meanwhile is not known. */
static void add_channels(json_t *channels, const cairn_deadlock_look *look, uint32_t from, uint32_t to)
{
    for (uint32_t stream = 0; stream < BLOCKED_STREAMS; stream++) {
        const uint64_t sent = look->counts[from].sent[(size_t)to * BLOCKED_STREAMS + stream];
        const uint64_t received = look->counts[to].consumed[(size_t)from * BLOCKED_STREAMS + stream];

        if (look->blocked[from].serial != 0 && look->blocked[to].serial != 0 && sent > 0) {
            (void)json_array_append_new(channels, json_pack("{s:I, s:I, s:b, s:I, s:I}", "from", (json_int_t)from, "to",
                                                            (json_int_t)to, "collective", stream == 1, "sent",
                                                            (json_int_t)sent, "received", (json_int_t)received));
        }
    }
}

bool cairn_run_deadlock_write(const char *path, uint64_t newest, const cairn_deadlock_look *look, const bool *stuck,
                              uint32_t count)
{
    json_t *processes = json_array();
    json_t *channels = json_array();
    json_t *all;
    char *text;
    bool good;

    for (uint32_t i = 0; i < count; i++) {
        (void)json_array_append_new(processes, describe_process(look, stuck, count, i));
        for (uint32_t to = 0; to < count; to++) {
            add_channels(channels, look, i, to);
        }
    }
    all = json_pack("{s:o, s:o, s:o}", "snapshot", newest > 0 ? json_integer((json_int_t)newest) : json_null(),
                    "processes", processes, "channels", channels);
    text = all == NULL ? NULL : json_dumps(all, JSON_INDENT(1));
    good = text != NULL && cairn_replace_file(path, text, strlen(text), NULL) == CAIRN_OK;
    json_decref(all);
    free(text);
    return good;
}
