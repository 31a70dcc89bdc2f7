/* cairn trace draw and export. */
#include "command/cli/common.h"
#include "extras/viewers/cli/trace/parts.h"
#include "extras/viewers/export/chrome.h"
#include "extras/viewers/export/page.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <strings.h>

/* The part of the trace that was asked for, or all of it. */
static cairn_trace_window window_of(const cairn_past *h, const trace_options *o)
{
    cairn_trace_window window = cairn_trace_window_all(h);

    window.from = o->has_from ? o->window.from : window.from;
    window.to = o->has_to ? o->window.to : window.to;
    return window;
}

/* Standard output, if no file is named. */
static cairn_status open_output(const trace_options *o, FILE **out, cairn_error *error)
{
    *out = o->output == NULL ? stdout : fopen(o->output, "we");
    return *out == NULL ? cairn_fail_errno(error, errno, o->output, "cannot be written") : CAIRN_OK;
}

/* What was written is there, or it says why not; status is how it went so far. */
static int close_output(const trace_options *o, FILE *out, cairn_status status, cairn_error *error)
{
    bool bad = ferror(out) != 0;

    bad = (out == stdout ? fflush(out) : fclose(out)) != 0 || bad;
    if (status == CAIRN_OK && bad) {
        status = cairn_fail_errno(error, errno, o->output == NULL ? "standard output" : o->output, "write");
    }
    return status == CAIRN_OK ? CAIRN_EXIT_OK : cairn_cli_fail("trace", error);
}

static bool ends_with_one_of(const char *path, const char *const *ends)
{
    const char *dot = path == NULL ? NULL : strrchr(path, '.');

    while (dot != NULL && *ends != NULL && strcasecmp(dot, *ends) != 0) {
        ends++;
    }
    return dot != NULL && *ends != NULL;
}

int cairn_trace_cli_draw(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o)
{
    static const char *const pages[] = {".html", ".htm", NULL};
    static const char *const others[] = {".png", ".pdf", ".jpg", ".jpeg", ".gif", ".webp", ".eps", ".ps", NULL};
    bool whole = true;
    bool page = ends_with_one_of(o->output, pages);
    bool part = o->has_from || o->has_to;
    cairn_trace_window all = window_of(h, o);
    cairn_trace_window window = part ? all : cairn_trace_window_default(h, CLOCKS_DRAWN, &whole);
    FILE *out;
    cairn_error error;

    if (ends_with_one_of(o->output, others)) {
        return cairn_cli_usage_error("trace", "draw: %s: only SVG and HTML can be written", o->output);
    }
    /* What the file has already stays, if there is nothing to draw. */
    if ((!page && cairn_trace_find_drawn(h, window, &error) != CAIRN_OK) || open_output(o, &out, &error) != CAIRN_OK) {
        return cairn_cli_fail("trace", &error);
    }
    if (!whole && !page) {
        fprintf(stderr,
                "cairn: trace: %s: clocks %" PRIu64 " to %" PRIu64 " of %" PRIu64 " to %" PRIu64
                " are drawn; --from and --to choose others\n",
                dir, window.from, window.to, all.from, all.to);
    }
    cairn_status status = page ? cairn_trace_draw_page(set, h, dir, part ? &window : NULL, out, &error)
                               : cairn_trace_draw(set, h, window, out, &error);
    return close_output(o, out, status, &error);
}

static cairn_status export_page(const trace_export *e, cairn_error *error)
{
    return cairn_trace_draw_page(e->set, e->h, e->title, &e->window, e->out, error);
}

static const struct format {
    const char *name;
    export_format *write;
    bool folder;
} formats[] = {
    {"chrome", cairn_export_chrome, false}, {"dot", cairn_export_dot, false},
    {"html", export_page, false}, /* as draw makes it */
    {"otf2", cairn_export_otf2, true},      {"shiviz", cairn_export_shiviz, false},
};

/* An empty file would look as if nothing had happened. */
static cairn_status find_exported(const trace_export *e, cairn_error *error)
{
    for (uint64_t id = 0; id < e->h->events; id++) {
        if (cairn_export_has(e, id)) {
            return CAIRN_OK;
        }
    }
    return cairn_fail(error, CAIRN_E_NOT_FOUND, "no event has a clock from %" PRIu64 " to %" PRIu64, e->window.from,
                      e->window.to);
}

int cairn_trace_cli_export(const char *dir, const cairn_trace_set *set, const cairn_past *h, const trace_options *o)
{
    trace_export e = {.set = set, .h = h, .window = window_of(h, o), .path = o->output};
    const struct format *format = NULL;
    cairn_status status;
    cairn_error error;

    e.title = strrchr(dir, '/') != NULL && strrchr(dir, '/')[1] != '\0' ? strrchr(dir, '/') + 1 : dir;
    for (size_t i = 0; i < sizeof formats / sizeof formats[0] && o->format != NULL; i++) {
        format = strcmp(formats[i].name, o->format) == 0 ? &formats[i] : format;
    }
    if (format == NULL) {
        return cairn_cli_usage_error("trace", "export: --format chrome, dot, html, otf2 or shiviz is needed%s%s",
                                     o->format == NULL ? "" : ", not ", o->format == NULL ? "" : o->format);
    }
    if (format->folder && o->output == NULL) {
        return cairn_cli_usage_error("trace", "export: %s writes a directory; name it with --output", format->name);
    }
    if (find_exported(&e, &error) != CAIRN_OK) {
        return cairn_cli_fail("trace", &error);
    }
    if (format->folder) {
        status = format->write(&e, &error);
        return status == CAIRN_OK ? CAIRN_EXIT_OK : cairn_cli_fail("trace", &error);
    }
    if (open_output(o, &e.out, &error) != CAIRN_OK) {
        return cairn_cli_fail("trace", &error);
    }
    status = format->write(&e, &error);
    return close_output(o, e.out, status, &error);
}
