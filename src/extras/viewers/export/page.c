/* Events are written by columns, one behind the other, each of them for all events in order;
 * history.js reads them:
 *
 *   the kind
 *   the stream; of a local event, 1 if it repeats the one before it
 *   the peer
 *   the clock, as the difference to the event before it in the line
 *   of all but messages, the number
 *   of receives and of messages in a channel, where the send is: 0 if that is not known; else 1
 *   and the difference to the one before it in the channel
 *   of messages, the number: the difference to what is due, which is 0 for most
 *   the time in steps of TIME_NS, as the difference to the event before; it never goes back
 *   three numbers for each edge (analysis/edges.h) that is no message and no recovery: the event that
 *   it leads to, as the difference to that of the edge before; the event that it comes from, as the
 *   difference to that; its kind
 *
 * A number has a byte, as nearly all of them fit into one. So the browser uses the first columns as
 * they are, and adds up the others without a look at what a byte means. A larger number has the
 * byte 255, and stands behind its column, with seven bits a byte, the low ones first. Those that
 * may be negative are doubled, and turned over if they are. All is deflated, and put into the page
 * as Base64, in pieces. */
#include "extras/viewers/export/page.h"
#include "foundation/base/array.h"
#include "foundation/base/base64.h"
#include "protocols/trace/packed.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#define PIECE       (3 << 20) /* bytes of an element: a multiple of 3 */
#define SLICE       (3 << 10) /* bytes that are encoded at a time */
#define BUFFER      65536
#define NUMBER_MOST 10 /* bytes */
#define STREAMS     2
#define COLUMNS     9
#define MORE        255 /* in a column: the number is behind it */
#define TIME_NS     10  /* as exact as the times of a trace are */

extern const unsigned char cairn_trace_page[]; /* made of page/ by Page.cmake */

typedef struct packing {
    const cairn_past *h;
    FILE *out;
    z_stream deflate;
    uint8_t raw[BUFFER];
    size_t raw_count;
    uint64_t bytes;  /* before they are deflated */
    uint8_t *packed; /* [PIECE] */
    size_t packed_count;
    uint64_t *last; /* [processes][STREAMS][2] of a line */
    uint8_t *large; /* numbers that are to stand behind this column */
    size_t large_count, large_room;
    uint64_t edge_to; /* of the last edge */
    uint64_t count;   /* numbers of this column */
    struct {
        uint64_t count, bytes;
    } columns[COLUMNS];
    bool no_memory;
} packing;

/* ---------------------------------------------------------------- bytes */

static void put_piece(packing *p)
{
    char text[CAIRN_BASE64_LENGTH(SLICE)];

    if (p->packed_count == 0) {
        return;
    }
    (void)fputs("<script type=\"text/plain\" class=\"data\">", p->out);
    for (size_t i = 0; i < p->packed_count; i += SLICE) {
        const size_t left = p->packed_count - i;

        (void)fwrite(text, 1, cairn_base64_encode(text, p->packed + i, left < SLICE ? left : SLICE), p->out);
    }
    (void)fputs("</script>\n", p->out);
    p->packed_count = 0;
}

static void deflate_raw(packing *p, int flush)
{
    int result;

    p->deflate.next_in = p->raw;
    p->deflate.avail_in = (uInt)p->raw_count;
    p->bytes += p->raw_count;
    p->raw_count = 0;
    do {
        p->deflate.next_out = p->packed + p->packed_count;
        p->deflate.avail_out = (uInt)(PIECE - p->packed_count);
        result = deflate(&p->deflate, flush);
        p->packed_count = PIECE - p->deflate.avail_out;
        if (p->packed_count == PIECE) {
            put_piece(p);
        }
    } while (p->deflate.avail_in > 0 || (flush == Z_FINISH && result == Z_OK));
}

static void put_byte(packing *p, uint8_t byte)
{
    if (p->raw_count == BUFFER) {
        deflate_raw(p, Z_NO_FLUSH);
    }
    p->raw[p->raw_count++] = byte;
}

static void put_large(packing *p, uint64_t number)
{
    if (!CAIRN_RESERVE(p->large, p->large_room, p->large_count + NUMBER_MOST)) {
        p->no_memory = true;
        return;
    }
    p->large_count = (size_t)(cairn_trace_pack_number(p->large + p->large_count, number) - p->large);
}

static void put_number(packing *p, uint64_t number)
{
    p->count++;
    put_byte(p, number < MORE ? (uint8_t)number : MORE);
    if (number >= MORE) {
        put_large(p, number);
    }
}

static void end_column(packing *p)
{
    for (size_t i = 0; i < p->large_count; i++) {
        put_byte(p, p->large[i]);
    }
    p->large_count = 0;
}

/* ---------------------------------------------------------------- columns */

typedef void column(packing *p, const cairn_trace_line *l, uint64_t first);

static void put_kinds(packing *p, const cairn_trace_line *l, uint64_t first)
{
    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        put_number(p, l->events[i].kind);
    }
}

static void put_streams(packing *p, const cairn_trace_line *l, uint64_t first)
{
    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];
        bool repeated = i > 0 && e->kind == TRACE_LOCAL && e[-1].kind == TRACE_LOCAL && e->number == e[-1].number;

        put_number(p, e->kind == TRACE_LOCAL ? repeated : e->stream);
    }
}

static void put_peers(packing *p, const cairn_trace_line *l, uint64_t first)
{
    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        put_number(p, l->events[i].peer);
    }
}

static void put_clocks(packing *p, const cairn_trace_line *l, uint64_t first)
{
    uint64_t last = 0;

    for (uint64_t id = first; id < first + l->event_count; id++) {
        put_number(p, cairn_trace_folded((int64_t)(p->h->clocks[id] - last)));
        last = p->h->clocks[id];
    }
}

static void put_times(packing *p, const cairn_trace_line *l, uint64_t first)
{
    uint64_t last = 0;

    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        uint64_t ns = l->events[i].time > p->h->began ? l->events[i].time - p->h->began : 0;
        uint64_t time = ns / TIME_NS > last ? ns / TIME_NS : last;

        put_number(p, time - last);
        last = time;
    }
}

static bool is_message(const cairn_trace_event *e)
{
    return e->kind == TRACE_SEND || e->kind == TRACE_RECEIVE;
}

static void put_numbers(packing *p, const cairn_trace_line *l, uint64_t first)
{
    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        if (!is_message(&l->events[i])) {
            put_number(p, l->events[i].number);
        }
    }
}

static void put_message_numbers(packing *p, const cairn_trace_line *l, uint64_t first)
{
    (void)first;
    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];

        if (is_message(e)) {
            uint64_t *last = &p->last[((size_t)e->peer * STREAMS + e->stream) * 2 + (e->kind == TRACE_SEND)];

            put_number(p, cairn_trace_folded((int32_t)(e->number - (uint32_t)*last - 1)));
            *last = e->number;
        }
    }
}

static void put_sends(packing *p, const cairn_trace_line *l, uint64_t first)
{
    for (uint64_t i = 0; i < l->event_count; i++) {
        const cairn_trace_event *e = &l->events[i];
        uint64_t send = p->h->sender[first + i];
        uint64_t *last;

        if (e->kind != TRACE_RECEIVE && e->kind != TRACE_STATE) {
            continue;
        }
        last = &p->last[((size_t)e->peer * STREAMS + e->stream) * 2];
        put_number(p, send == TRACE_NOWHERE ? 0 : cairn_trace_folded((int64_t)(send - *last)) + 1);
        *last = send == TRACE_NOWHERE ? *last : send;
    }
}

static void put_edges(packing *p, const cairn_trace_line *l, uint64_t first)
{
    const uint32_t line = (uint32_t)(l - p->h->lines);

    for (uint64_t id = first; id < first + l->event_count; id++) {
        for (cairn_causes c = cairn_causes_of(p->h, line, id); cairn_causes_next(&c);) {
            if (c.kind < EDGE_MESSAGE) {
                put_number(p, id - p->edge_to);
                put_number(p, cairn_trace_folded((int64_t)(c.from - id)));
                put_number(p, c.kind);
                p->edge_to = id;
            }
        }
    }
}

static void put_columns(packing *p)
{
    static column *const columns[COLUMNS] = {put_kinds, put_streams,         put_peers, put_clocks, put_numbers,
                                             put_sends, put_message_numbers, put_times, put_edges};

    for (size_t i = 0; i < COLUMNS; i++) {
        uint64_t before = p->bytes + p->raw_count;

        p->count = 0;
        for (uint32_t line = 0; line < p->h->line_count; line++) {
            memset(p->last, 0, (size_t)p->h->count * STREAMS * 2 * sizeof *p->last);
            columns[i](p, &p->h->lines[line], p->h->first[line]);
        }
        p->columns[i].count = p->count;
        end_column(p);
        p->columns[i].bytes = p->bytes + p->raw_count - before;
    }
    deflate_raw(p, Z_FINISH);
    put_piece(p);
}

/* ---------------------------------------------------------------- the rest, as JSON */

/* Whatever a text holds, it cannot end the element that it is in. */
static void put_text(FILE *out, const char *text)
{
    (void)fputc('"', out);
    while (*text != '\0') {
        size_t bytes = cairn_trace_character(text);

        if (bytes == 0 || strchr("\"\\<>&", *text) != NULL) {
            (void)fprintf(out, "\\u%04x", bytes == 0 ? '?' : *text);
        } else {
            (void)fwrite(text, 1, bytes, out);
        }
        text += bytes == 0 ? 1 : bytes;
    }
    (void)fputc('"', out);
}

static void put_line(const packing *p, const cairn_trace_set *set, uint32_t line)
{
    const cairn_past *h = p->h;
    const cairn_trace_line *l = &h->lines[line];
    int labels = l->role == ROLE_CONSENSUS ? 0 : TRACE_LABELS;

    (void)fprintf(p->out,
                  "{\"role\":%d,\"process\":%" PRIu32 ",\"incarnation\":%" PRIu32 ",\"count\":%" PRIu64
                  ",\"dropped\":%" PRIu64 ",\"origin\":%" PRId64 ",\"alive\":%" PRIu64 ",\"killed\":%s,\"labels\":[",
                  (int)l->role, l->process, l->incarnation, l->event_count, l->dropped,
                  h->origin[line] == TRACE_NOWHERE ? -1 : (int64_t)h->origin[line], h->alive[line],
                  cairn_past_killed(h, line) ? "true" : "false");
    while (labels > 0 && set->labels[line][labels - 1][0] == '\0') {
        labels--;
    }
    for (int i = 0; i < labels; i++) {
        (void)fputs(i > 0 ? "," : "", p->out);
        put_text(p->out, set->labels[line][i]);
    }
    (void)fputs("]}", p->out);
}

static void put_about(const packing *p, const cairn_trace_set *set, const char *title, const cairn_trace_window *window)
{
    const cairn_trace_window all = cairn_trace_window_all(p->h);

    (void)fputs("<script type=\"application/json\" id=\"about\">{\"title\":", p->out);
    put_text(p->out, title);
    (void)fputs(",\"kinds\":[", p->out);
    for (int kind = 0; kind < TRACE_KINDS; kind++) {
        (void)fprintf(p->out, "%s\"%s\"", kind > 0 ? "," : "", cairn_trace_kind_name((cairn_trace_kind)kind));
    }
    (void)fputs("],\"columns\":[", p->out);
    for (int i = 0; i < COLUMNS; i++) {
        (void)fprintf(p->out, "%s[%" PRIu64 ",%" PRIu64 "]", i > 0 ? "," : "", p->columns[i].count,
                      p->columns[i].bytes);
    }
    (void)fprintf(p->out, "],\"processes\":%" PRIu32 ",\"clockFrom\":%" PRId64, p->h->count,
                  window == NULL ? -1 : (int64_t)window->from);
    (void)fprintf(p->out, ",\"failure\":%" PRId64, (int64_t)cairn_past_last_failure(p->h));
    (void)fprintf(p->out, ",\"clockTo\":%" PRId64 ",\"clockLeast\":%" PRIu64 ",\"clockMost\":%" PRIu64 ",\"lines\":[",
                  window == NULL ? -1 : (int64_t)window->to, all.from, all.to);
    for (uint32_t line = 0; line < p->h->line_count; line++) {
        (void)fputs(line > 0 ? ",\n" : "\n", p->out);
        put_line(p, set, line);
    }
    (void)fputs("]}</script>\n", p->out);
}

static void put_deadlock(FILE *out, const char *json)
{
    (void)fputs("<script type=\"application/json\" id=\"deadlock-data\">", out);
    for (const char *at = json; *at != '\0'; at++) {
        (void)(*at == '<' ? fputs("\\u003c", out) : fputc(*at, out));
    }
    (void)fputs("</script>\n", out);
}

static cairn_status draw(const cairn_trace_set *set, const cairn_past *h, const char *title,
                         const cairn_trace_window *window, const char *deadlock, FILE *out, cairn_error *error)
{
    const char *page = (const char *)cairn_trace_page;
    const char *data = strstr(page, "<!-- data -->");
    packing *p;
    cairn_status status = CAIRN_OK;

    if (h->events > TRACE_PAGE_EVENTS) {
        return cairn_fail(error, CAIRN_E_INVALID, "%" PRIu64 " events are too many for a browser; it takes %d",
                          h->events, TRACE_PAGE_EVENTS);
    }
    p = calloc(1, sizeof *p);
    if (p == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "a page of %" PRIu64 " events", h->events);
    }
    p->h = h;
    p->out = out;
    p->packed = malloc(PIECE);
    p->last = malloc(((size_t)h->count * STREAMS * 2 + 1) * sizeof *p->last);
    if (p->packed == NULL || p->last == NULL || deflateInit(&p->deflate, Z_BEST_SPEED) != Z_OK) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "a page of %" PRIu64 " events", h->events);
    } else {
        (void)fwrite(page, 1, (size_t)(data - page), out);
        put_columns(p);
        put_about(p, set, title, window);
        if (deadlock != NULL) {
            put_deadlock(out, deadlock);
        }
        (void)fputs(data, out);
        (void)deflateEnd(&p->deflate);
        status = p->no_memory ? cairn_fail(error, CAIRN_E_NOMEM, "a page of %" PRIu64 " events", h->events) : CAIRN_OK;
    }
    free(p->large);
    free(p->packed);
    free(p->last);
    free(p);
    return status;
}

cairn_status cairn_trace_draw_page(const cairn_trace_set *set, const cairn_past *h, const char *title,
                                   const cairn_trace_window *window, FILE *out, cairn_error *error)
{
    return draw(set, h, title, window, NULL, out, error);
}

cairn_status cairn_trace_draw_deadlock(const cairn_trace_set *set, const cairn_past *h, const char *title,
                                       const char *deadlock, FILE *out, cairn_error *error)
{
    return draw(set, h, title, NULL, deadlock, out, error);
}
