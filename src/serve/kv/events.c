/* Changes of keys as they happen: server-sent events. The id of an event is its revision, so that a
 * client that was cut off goes on behind the last one that it has (`Last-Event-ID`). A revision may
 * change several keys. Then all its events but the last one have their number behind it: "17.1".
 *
 * Another job may come into production, and has a store of its own. So the ids of a service have the
 * name of the job before the revision, and the stream ends soon after a swap. */
#include "serve/deploy/services.h"
#include "serve/http/stream.h"
#include "serve/jobs/folder.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Where a client goes on. */
typedef struct resumed {
    cairn_question watch;
    uint64_t had; /* events of the watch's first revision */
} resumed;

static void put(serve_stream *s, const char *text)
{
    cairn_pack_bytes(&s->out, text, strlen(text));
}

/* nth: of its revision; 0: it is the last one. */
static void put_change(serve_stream *s, const cairn_change *change, size_t nth)
{
    json_t *value = change->deleted ? json_object() : serve_json_kv(&change->kv);
    char head[100];
    char part[24] = "";
    char *text;

    if (change->deleted && value != NULL) {
        serve_json_bytes(value, "key", change->kv.key, strlen(change->kv.key));
        (void)json_object_set_new(value, "modified", serve_json_number(change->kv.modified));
    }
    text = value == NULL ? NULL : json_dumps(value, JSON_COMPACT);
    json_decref(value);
    if (text == NULL) {
        s->ended = true;
        return;
    }
    if (nth != 0) {
        (void)snprintf(part, sizeof part, ".%zu", nth);
    }
    (void)snprintf(head, sizeof head, "id: %s%" PRIu64 "%s\nevent: %s\ndata: ", s->job, change->kv.modified, part,
                   change->deleted ? "delete" : "put");
    put(s, head);
    put(s, text);
    put(s, "\n\n");
    free(text);
}

/* An answer has whole revisions, and every process has their changes in the same order. */
static void put_changes(serve_request *r, const cairn_response *response)
{
    const resumed *from = r->own;
    size_t nth = 0;

    for (size_t i = 0; i < response->change_count; i++) {
        const cairn_change *change = &response->changes[i];
        bool last = i + 1 == response->change_count || change[1].kv.modified != change->kv.modified;

        nth++;
        if (change->kv.modified != from->watch.number || nth > from->had) {
            put_change(r->stream, change, last ? 0 : nth);
        }
        nth = last ? 0 : nth;
    }
}

/* In the thread of link.c. A client that does not read is cut off, and goes on when it comes back. */
static void told(serve_request *r, const cairn_response *response)
{
    serve_stream *s = r->stream;
    bool moved = response == NULL && s->job[0] != '\0' && !serve_live_still(r);

    (void)pthread_mutex_lock(&s->mutex);
    if (response == NULL) {
        put(s, ": still here\n\n");
    }
    s->ended = s->ended || moved || (response != NULL && response->status != CAIRN_OK);
    if (response != NULL) {
        put_changes(r, response);
    }
    s->ended = s->ended || s->out.failed || s->out.bytes - s->sent > SERVE_STREAM_MAX;
    bool wake = s->waits && (s->ended || s->out.bytes > s->sent);
    s->waits = s->waits && !wake;
    (void)pthread_mutex_unlock(&s->mutex);
    if (wake) {
        r->resume(r);
    }
}

/* A client that is cut off before the first event resumes from this id, and misses nothing. An id
 * without data is no event. */
static void put_start(serve_request *r, const cairn_response *response)
{
    const resumed *from = r->own;
    uint64_t first = from->watch.number != 0      ? from->watch.number
                     : response->change_count > 0 ? response->changes[0].kv.modified
                                                  : response->number;
    char id[100];

    if (from->had > 0) {
        (void)snprintf(id, sizeof id, "id: %s%" PRIu64 ".%" PRIu64 "\n\n", r->stream->job, first, from->had);
    } else {
        (void)snprintf(id, sizeof id, "id: %s%" PRIu64 "\n\n", r->stream->job, first - 1);
    }
    put(r->stream, ": changes follow\n");
    put(r->stream, id);
}

static void begun(serve_request *r, const cairn_response *response);

/* The revision is ahead of the process that was asked. Is it ahead of the store, too? */
static void compared(serve_request *r, const cairn_response *response)
{
    const cairn_question *watch = &((const resumed *)r->own)->watch;

    if (response->status != CAIRN_OK && response->status != CAIRN_E_NOT_FOUND) {
        serve_refused(r, response);
    } else if (watch->number > response->revision + 1) {
        serve_refuse(r, "too-far-behind", NULL,
                     "this store is at revision %" PRIu64 ", so %" PRIu64 " is another one's: read the keys, and go on "
                     "from their revision",
                     response->revision, watch->number - 1);
    } else {
        serve_ask(r, watch, begun);
    }
}

static void begun(serve_request *r, const cairn_response *response)
{
    if (response->status == CAIRN_E_RANGE) {
        serve_refuse(r, "too-far-behind", NULL, "%s", response->text);
        return;
    }
    if (response->status != CAIRN_OK) {
        serve_refused(r, response);
        return;
    }
    if (r->question.number > response->revision + 1) {
        serve_ask(r, &(cairn_question){.op = CAIRN_OP_READ, .key = "-"}, compared);
        return;
    }
    serve_header_add(r, "Cache-Control", "no-store");
    serve_header_add(r, "X-Accel-Buffering", "no"); /* a proxy is to hand them on at once */
    serve_bytes(r, 200, "text/event-stream", NULL, 0);
    if (!serve_conditions_hold(r) || r->head) {
        r->reply.unsized = r->reply.status != 412;
        return;
    }
    r->stream = serve_stream_new();
    if (r->stream == NULL) {
        serve_refuse(r, "too-many", NULL, "%d clients listen already", SERVE_STREAMS_MAX);
        return;
    }
    if (serve_route_is_live(r->route)) {
        (void)snprintf(r->stream->job, sizeof r->stream->job, "%s-", serve_folder_name(r->folder));
        (void)serve_live_still(r); /* from now on it is known */
    }
    cairn_question next = r->question;
    next.number = response->number;
    put_start(r, response);
    told(r, response);
    r->told = told;
    serve_ask(r, &next, begun);
}

/* "17" or "17.2" */
static bool read_id(const char *id, resumed *from)
{
    size_t digits = strcspn(id, ".");

    if (!serve_number(id, digits, &from->watch.number) || from->watch.number == UINT64_MAX) {
        return false;
    }
    if (id[digits] == '\0') {
        from->watch.number++;
        return true;
    }
    return serve_number(id + digits + 1, strlen(id + digits + 1), &from->had);
}

void serve_events(serve_request *r)
{
    const serve_text *prefix = serve_query(r, "prefix");
    const serve_text *from = serve_query(r, "from");
    const char *last = serve_asked(r, "Last-Event-ID");
    resumed *at = r->own = serve_room(r, sizeof *at);

    if (at == NULL) {
        return;
    }
    at->watch = (cairn_question){
        .op = CAIRN_OP_WATCH, .flags = CAIRN_REQUEST_PREFIX, .key = prefix == NULL ? "" : prefix->text};
    if (last != NULL && serve_route_is_live(r->route) && strchr(last, '-') != NULL) {
        const char *job = serve_folder_name(r->folder);

        if (strncmp(last, job, strlen(job)) != 0 || last[strlen(job)] != '-') {
            serve_refuse(r, "too-far-behind", NULL,
                         "another job is in production: read its keys, and go on from their revision");
            return;
        }
        last += strlen(job) + 1;
    }
    if (last != NULL ? !read_id(last, at) : from != NULL && !serve_number(from->text, from->bytes, &at->watch.number)) {
        serve_refuse(r, "bad-request", NULL, "`from` is a revision, and `Last-Event-ID` the id of an event");
        return;
    }
    serve_ask(r, &at->watch, begun);
}
