#include "foundation/base/json.h"
#include "command/diagnosis/parts.h"

#define BRIEF_BYTES 300

static json_t *number_or_null(uint32_t number)
{
    return number == BLOCKED_ANY ? json_null() : json_integer(number);
}

static json_t *text_or_null(const char *text)
{
    return text == NULL || text[0] == '\0' ? json_null() : cairn_json_text(text);
}

static json_t *communicator_to_json(const cairn_blocked *blocked, uint32_t index)
{
    const cairn_blocked_communicator *const c = communicator_at(blocked, index);

    return c == NULL ? json_null()
                     : json_pack("{s:I, s:o, s:b}", "number", (json_int_t)c->context, "name", text_or_null(c->name),
                                 "window", c->is_window != 0);
}

static json_t *near_miss_to_json(const cairn_diagnosis *d, near_miss miss)
{
    static const char *const differences[] = {[MISS_TAG] = "tag",
                                              [MISS_COMMUNICATOR] = "communicator",
                                              [MISS_SOURCE] = "source",
                                              [MISS_DESTINATION] = "destination"};

    if (miss.kind == MISS_NONE) {
        return json_null();
    }
    return json_pack("{s:s, s:I, s:I, s:I, s:o}", "differs_in", differences[miss.kind], "from",
                     (json_int_t)miss.message->from, "to", (json_int_t)miss.receiver, "tag",
                     (json_int_t)miss.message->tag, "communicator",
                     communicator_to_json(&d->blocked[miss.receiver], miss.message->communicator));
}

static json_t *term_to_json(const cairn_diagnosis *d, uint32_t rank, const cairn_blocked_term *term)
{
    static const char *const kinds[] = {[BLOCKED_RECEIVE] = "receive",
                                        [BLOCKED_PROBE] = "probe",
                                        [BLOCKED_COLLECTIVE] = "collective",
                                        [BLOCKED_SYNCHRONOUS] = "send",
                                        [BLOCKED_TRANSFER] = "send",
                                        [BLOCKED_REPLY] = "one-sided",
                                        [BLOCKED_POST] = "post",
                                        [BLOCKED_COMPLETE] = "complete",
                                        [BLOCKED_LOCK_SHARED] = "shared lock",
                                        [BLOCKED_LOCK_EXCLUSIVE] = "exclusive lock",
                                        [BLOCKED_GENERALIZED] = "generalized"};
    const bool has_tag = term->need == BLOCKED_RECEIVE || term->need == BLOCKED_PROBE ||
                         term->need == BLOCKED_SYNCHRONOUS || term->need == BLOCKED_TRANSFER;
    const bool has_peer = term->need != BLOCKED_GENERALIZED && term->peer != BLOCKED_ANY;

    return json_pack("{s:s?, s:o, s:o, s:o, s:o, s:o}", "kind",
                     term->need < sizeof kinds / sizeof kinds[0] ? kinds[term->need] : NULL, "peer",
                     number_or_null(has_peer ? term->peer : BLOCKED_ANY), "local_peer",
                     number_or_null(has_peer ? term->local_peer : BLOCKED_ANY), "tag",
                     number_or_null(has_tag ? term->tag : BLOCKED_ANY), "communicator",
                     communicator_to_json(&d->blocked[rank], term->communicator), "near_miss",
                     near_miss_to_json(d, cause_near_miss(d, rank, term)));
}

static json_t *calls_to_json(const cairn_diagnosis *d, uint32_t rank, cairn_symbols *symbols)
{
    const cairn_blocked *const blocked = &d->blocked[rank];
    json_t *const calls = json_array();

    for (uint32_t i = 0; i < blocked->waits.count; i++) {
        const cairn_blocked_wait *const wait = &blocked->waits.items[i];
        const json_t *const place = cairn_symbols_resolve(symbols, wait->site);
        json_t *const terms = json_array();

        for (uint32_t k = 0; k < wait->terms.count; k++) {
            (void)json_array_append_new(terms, term_to_json(d, rank, &blocked->terms.items[wait->terms.first + k]));
        }
        (void)json_array_append_new(
            calls, json_pack("{s:o, s:I, s:s, s:o, s:O?}", "call", text_or_null(summary_call(wait->call, place)),
                             "thread", (json_int_t)wait->thread, "needs", wait->needs_one != 0 ? "one" : "all",
                             "operations", terms, "frames", json_object_get(place, "frames")));
    }
    return calls;
}

static json_t *unreceived_to_json(const cairn_blocked *blocked)
{
    json_t *const messages = json_array();

    for (uint32_t i = 0; i < blocked->unmatched.count; i++) {
        const cairn_blocked_message *const m = &blocked->unmatched.items[i];

        if (m->is_collective == 0) {
            (void)json_array_append_new(messages, json_pack("{s:I, s:I, s:o, s:I}", "from", (json_int_t)m->from, "tag",
                                                            (json_int_t)m->tag, "communicator",
                                                            communicator_to_json(blocked, m->communicator), "count",
                                                            (json_int_t)m->count));
        }
    }
    return messages;
}

/* A held lock is recorded only as a hash. Its name is known if some rank waits for it. */
static json_t *name_of_lock(const cairn_diagnosis *d, uint64_t lock)
{
    for (uint32_t i = 0; i < d->count; i++) {
        if (d->blocked[i].serial != 0 && d->blocked[i].by == BLOCKED_BY_LOCK && d->blocked[i].lock == lock) {
            return cairn_json_text(d->blocked[i].key);
        }
    }
    return json_null();
}

static json_t *waiting_to_json(const cairn_diagnosis *d, uint32_t rank, cairn_symbols *symbols)
{
    const cairn_blocked *const blocked = &d->blocked[rank];
    json_t *const holds = json_array();
    char brief[BRIEF_BYTES] = "";

    for (uint32_t i = 0; i < blocked->held_count && i < BLOCKED_HELD_MAX; i++) {
        (void)json_array_append_new(holds, name_of_lock(d, blocked->held[i]));
    }
    summary_brief(d, rank, brief, sizeof brief);
    return json_pack("{s:I, s:o, s:b, s:b, s:o, s:s, s:o, s:o}", "process", (json_int_t)rank, "waits",
                     cairn_json_text(brief), "for_ever", d->stuck[rank] != STUCK_NOT, "safe_point", blocked->safe != 0,
                     "holds", holds, "activity", "waits", "calls", calls_to_json(d, rank, symbols), "unreceived",
                     unreceived_to_json(blocked));
}

static json_t *rank_to_json(const cairn_diagnosis *d, uint32_t rank, cairn_symbols *symbols)
{
    static const char *const activities[] = {
        [ACTIVITY_SILENT] = "silent", [ACTIVITY_CALLS] = "calls",     [ACTIVITY_COMPUTES] = "computes",
        [ACTIVITY_SLEEPS] = "sleeps", [ACTIVITY_STOPPED] = "stopped", [ACTIVITY_ENDED] = "ended"};

    if (d->blocked[rank].serial != 0) {
        return waiting_to_json(d, rank, symbols);
    }
    if (d->replies == NULL) {
        return json_pack("{s:I, s:n}", "process", (json_int_t)rank, "waits");
    }
    const json_t *const place = cairn_symbols_resolve(symbols, d->replies[rank].site);
    const char *const function = summary_function(&d->replies[rank], place);

    return json_pack("{s:I, s:n, s:s, s:o, s:O?}", "process", (json_int_t)rank, "waits", "activity",
                     activities[d->replies[rank].activity], "function", text_or_null(function), "frames",
                     json_object_get(place, "frames"));
}

/* The counts of a rank that is not waiting are unknown. */
static void add_channels(json_t *channels, const cairn_diagnosis *d, uint32_t from)
{
    for (uint32_t i = 0; i < d->blocked[from].channels.count; i++) {
        const cairn_blocked_channel *const out = &d->blocked[from].channels.items[i];
        const cairn_blocked_channel *const in = cairn_deadlock_channel(&d->blocked[out->peer], from);

        for (uint32_t stream = 0; stream < BLOCKED_STREAMS; stream++) {
            if (d->blocked[out->peer].serial != 0 && out->sent[stream] > 0) {
                (void)json_array_append_new(channels, json_pack("{s:I, s:I, s:b, s:I, s:I}", "from", (json_int_t)from,
                                                                "to", (json_int_t)out->peer, "collective", stream == 1,
                                                                "sent", (json_int_t)out->sent[stream], "received",
                                                                (json_int_t)in->consumed[stream]));
            }
        }
    }
}

json_t *cairn_diagnosis_json(const cairn_diagnosis *d)
{
    cairn_symbols *const symbols = cairn_symbols_new();

    if (symbols == NULL) {
        return NULL;
    }
    json_t *const cycle = json_array();
    json_t *const ranks = json_array();
    json_t *const channels = json_array();

    for (uint32_t i = 0; i < d->cycle_length; i++) {
        (void)json_array_append_new(cycle, json_integer(d->cycle[i]));
    }
    for (uint32_t rank = 0; rank < d->count; rank++) {
        (void)json_array_append_new(ranks, rank_to_json(d, rank, symbols));
        add_channels(channels, d, rank);
    }
    json_t *const all = json_pack("{s:o, s:o, s:o, s:o}", "cycle", cycle, "summary", summary_json(d, symbols),
                                  "processes", ranks, "channels", channels);
    cairn_symbols_free(symbols);
    return all;
}
