/* The filter of the launcher's output survives any input, and neither what it passes on nor what it
 * reports depends on how the input is cut into chunks. Slurm's parsers get the same input. The first
 * byte holds flags. */
#include "command/scheduler/slurm.h"
#include "command/supervisor/launcher/filter.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define TEXT_MAX 16384 /* less than what can be held back: from there on pieces matter */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

typedef struct outcome {
    cairn_report report;
    char text[TEXT_MAX + 1];
    ssize_t bytes;
} outcome;

static void run(outcome *o, const char *text, size_t bytes, bool srun, unsigned piece)
{
    int out = memfd_create("passed", MFD_CLOEXEC);

    if (out < 0) {
        abort();
    }
    cairn_console console = {.err = out};
    cairn_filter filter = {.console = &console, .report = &o->report};
    if (!cairn_report_init(&o->report, 16, srun)) {
        abort();
    }
    for (size_t at = 0, next; at < bytes; at = next) {
        next = piece == 0 ? bytes : at + 1 + (at * 7 + piece) % piece;
        next = next < bytes ? next : bytes;
        cairn_filter_feed(&filter, text + at, next - at, 1);
    }
    cairn_filter_finish(&filter);
    cairn_report_free(&o->report);
    o->bytes = pread(out, o->text, sizeof o->text, 0);
    (void)close(out);
    if (filter.pending_bytes != 0 || o->bytes < 0 || o->bytes > (ssize_t)bytes ||
        memchr(o->report.lost_host, '\0', sizeof o->report.lost_host) == NULL ||
        memchr(o->report.last_message, '\0', sizeof o->report.last_message) == NULL || o->report.failed_rank < -1) {
        abort();
    }
}

static bool same(const outcome *a, const outcome *b)
{
    const cairn_report *f = &a->report, *g = &b->report;

    return a->bytes == b->bytes && memcmp(a->text, b->text, (size_t)a->bytes) == 0 &&
           f->failed_rank == g->failed_rank && f->signal == g->signal && f->exit_status == g->exit_status &&
           f->start_failed == g->start_failed && f->host_lost == g->host_lost &&
           strcmp(f->lost_host, g->lost_host) == 0 && strcmp(f->last_message, g->last_message) == 0;
}

/* The filter hides two messages in the middle of a line too, unless it has already passed on the
 * line's start, which may be a prompt. So here the chunks do matter. */
static bool has_late_message(const char *text, size_t bytes)
{
    static const char of_transport[] = " mca_btl_tcp_frag_";
    static const char of_loader[] = "ERROR: ld.so: object '";

    for (size_t at = 1; at + strlen(of_loader) <= bytes; at++) {
        if (text[at - 1] != '\n' && memcmp(text + at, of_loader, strlen(of_loader)) == 0) {
            return true;
        }
    }
    return memmem(text, bytes, of_transport, strlen(of_transport)) != NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static outcome whole, pieces;
    char name[CAIRN_HOST_NAME_BYTES], state[64];
    char line[256];

    if (size == 0 || size > TEXT_MAX) {
        return 0;
    }
    const char *text = (const char *)data + 1;
    size_t bytes = size - 1;
    bool srun = (data[0] & 1) != 0;

    run(&whole, text, bytes, srun, 0);
    for (unsigned piece = 1; piece < 40; piece += 1 + data[0] / 16) {
        run(&pieces, text, bytes, srun, piece);
        if (!same(&whole, &pieces) && !has_late_message(text, bytes)) {
            abort();
        }
    }
    for (size_t at = 0; at < bytes; at += sizeof line - 1) {
        size_t part = bytes - at < sizeof line - 1 ? bytes - at : sizeof line - 1;

        memcpy(line, text + at, part);
        line[part] = '\0';
        if (cairn_slurm_parse_failed_node(line, name, state) && (strlen(name) == 0 || strlen(state) == 0)) {
            abort();
        }
        (void)cairn_slurm_lists_plugin(line, "pmix");
    }
    return 0;
}
