/* Changes of keys as server-sent events. The id of an event is its revision, so a client that was
 * disconnected resumes after the last one that it has (Last-Event-ID). If a revision changes
 * several keys, all its events but the last have their number appended: "17.1".
 *
 * The next job in production has a store of its own. So the ids of a service start with the job's
 * id, and the stream ends soon after a swap. */
#include "extras/serve/deploy/service.h"
#include "extras/serve/http/route.h"
#include "extras/serve/http/stream.h"
#include "extras/serve/kv/handlers.h"
#include "extras/serve/kv/links.h"
#include "foundation/base/parse.h"
#include "foundation/os/path.h"

#include <inttypes.h>
#include <stdio.h>

typedef struct subscription {
    serve_call call; /* must be first */
    serve_stream *stream;
    const char *id_prefix;   /* "JOB-" or "" */
    uint64_t first_revision; /* that the client wants; 0: from now on */
    uint64_t skip;           /* events of that revision that the client has */
} subscription;

static json_t *change_json(const cairn_change *change)
{
    if (!change->deleted) {
        return serve_key_json(&change->kv);
    }
    json_t *value = json_object();

    serve_json_set_bytes(value, "key", change->kv.key, strlen(change->kv.key));
    (void)json_object_set_new(value, "modified", serve_json_number(change->kv.modified));
    return value;
}

/* Formats the end of an id: "" if `part` is 0, and otherwise ".PART". */
static const char *format_part(char text[24], uint64_t part)
{
    (void)snprintf(text, 24, ".%" PRIu64, part);
    return part == 0 ? "" : text;
}

static void write_event(const subscription *s, const cairn_change *change, uint64_t part)
{
    json_t *value = change_json(change);
    char *data = json_dumps(value, JSON_COMPACT);
    char text[24];

    if (data == NULL) {
        serve_stream_end(s->stream);
    } else {
        serve_stream_printf(s->stream, "id: %s%" PRIu64 "%s\nevent: %s\ndata: %s\n\n", s->id_prefix,
                            change->kv.modified, format_part(text, part), change->deleted ? "delete" : "put", data);
    }
    free(data);
    json_decref(value);
}

/* A response has complete revisions, and every rank lists their changes in the same order. */
static void on_changes(serve_call *call, const cairn_response *result)
{
    const subscription *s = (subscription *)call;
    uint64_t part = 0;

    for (size_t i = 0; i < result->change_count; i++) {
        const cairn_change *change = &result->changes[i];
        const bool last = i + 1 == result->change_count || change[1].kv.modified != change->kv.modified;

        if (++part > s->skip || change->kv.modified != s->first_revision) {
            write_event(s, change, last ? 0 : part);
        }
        part = last ? 0 : part;
    }
    if (result->status != CAIRN_OK) {
        serve_stream_end(s->stream);
    }
}

static void on_failure(serve_call *call, serve_call_failure failure)
{
    (void)failure;
    serve_stream_end(((subscription *)call)->stream);
}

static void check_production(serve_request *r, void *state)
{
    const subscription *s = state;

    if (serve_route_is_live(r->route) && serve_service_was_swapped(r)) {
        serve_stream_end(s->stream);
    }
}

static void unsubscribe(void *call)
{
    serve_link_unsubscribe(call);
}

static void open_stream(serve_request *r, subscription *s, const cairn_response *result)
{
    const uint64_t oldest = result->change_count > 0 ? result->changes[0].kv.modified : result->number;
    const uint64_t first = s->first_revision != 0 ? s->first_revision : oldest;
    char text[24];

    s->stream = serve_stream_open(r, check_production, s);
    if (s->stream == NULL || !serve_on_free(r, unsubscribe, &s->call)) {
        return;
    }
    if (serve_route_is_live(r->route)) {
        (void)serve_service_was_swapped(r); /* starts loading the mirror that later checks read */
    }
    /* An id without data is no event, but a client that is disconnected now resumes from it. */
    serve_stream_printf(s->stream, ": changes follow\nid: %s%" PRIu64 "%s\n\n", s->id_prefix,
                        s->skip > 0 ? first : first - 1, format_part(text, s->skip));
    on_changes(&s->call, result);
    s->call.request.number = result->number;
    serve_links_submit(r->server, r->dir, &s->call);
}

static serve_store_callback on_first_changes;

static void on_store_revision(serve_request *r, const cairn_response *result, void *state)
{
    const subscription *s = state;

    if (result->status != CAIRN_E_NOT_FOUND && !serve_store_ok(r, result)) {
        return;
    }
    if (s->first_revision > result->revision + 1) {
        serve_fail(r, SERVE_HISTORY_GONE,
                   "revision %" PRIu64 " is from another store, since this one is at %" PRIu64
                   "; read the keys, and resume from their revision",
                   s->first_revision - 1, result->revision);
    } else {
        serve_submit(r, &s->call.request, on_first_changes, state);
    }
}

/* The watch is tried once before the stream opens, so that its errors can have a status. */
static void on_first_changes(serve_request *r, const cairn_response *result, void *state)
{
    subscription *s = state;

    if (result->status == CAIRN_E_RANGE) {
        serve_fail(r, SERVE_HISTORY_GONE, "%s", result->text);
    } else if (result->status == CAIRN_OK && s->first_revision > result->revision + 1) {
        /* The revision is ahead of this rank. Any read shows whether it is ahead of the leader
         * too. */
        serve_read_key(r, "-", on_store_revision, s);
    } else if (serve_store_ok(r, result)) {
        open_stream(r, s, result);
    }
}

/* "17" or "17.2" */
static bool parse_event_id(const char *id, subscription *s)
{
    if (!cairn_take_u64(&id, &s->first_revision) || s->first_revision == UINT64_MAX) {
        return false;
    }
    s->first_revision += *id == '\0';
    return *id == '\0' || (*id == '.' && serve_parse_number(id + 1, &s->skip));
}

void serve_events_get(serve_request *r)
{
    const char *prefix = serve_query(r, "prefix");
    const char *from = serve_query(r, "from");
    const char *last = serve_header(r, "Last-Event-ID");
    const bool live = serve_route_is_live(r->route);
    subscription *s = serve_alloc(r, sizeof *s);

    if (s == NULL || (s->id_prefix = live ? serve_printf(r, "%s-", cairn_path_base(r->dir)) : "") == NULL) {
        return;
    }
    if (live && last != NULL && strchr(last, '-') != NULL && !cairn_take_text(&last, s->id_prefix)) {
        serve_fail(r, SERVE_HISTORY_GONE,
                   "another job is in production; read its keys, and resume from their revision");
    } else if (last != NULL ? !parse_event_id(last, s)
                            : from != NULL && !serve_parse_number(from, &s->first_revision)) {
        serve_fail(r, SERVE_BAD_REQUEST, "`from` must be a revision, and `Last-Event-ID` the id of an event");
    } else {
        s->call = (serve_call){.request = {.op = CAIRN_OP_WATCH,
                                           .flags = CAIRN_REQUEST_PREFIX,
                                           .key = prefix == NULL ? "" : prefix,
                                           .number = s->first_revision},
                               .subscribes = true,
                               .on_response = on_changes,
                               .on_failure = on_failure};
        serve_submit(r, &s->call.request, on_first_changes, s);
    }
}
