#include "mpi/front/finding.h"

#include "foundation/base/text.h"
#include "foundation/os/notify.h"
#include "foundation/os/rank/site.h"

#include <stdio.h>

#define TEXT_BYTES 600

back_watch finding_watch;

finding_call finding_this_call(const char *function)
{
    return (finding_call){.rank = back_rank(), .function = function, .site = cairn_site_pack(cairn_site_caller(NULL))};
}

static uint64_t mix_text(uint64_t hash, const char *text)
{
    for (; *text != '\0'; text++) {
        hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
    }
    return hash;
}

/* A mistake in a loop must not fill the disk. */
static bool is_new(const char *kind, const finding_call *const calls[2])
{
    static uint64_t *reported;
    static size_t count;
    static size_t capacity;
    uint64_t hash = mix_text(0, kind);

    for (int i = 0; i < 2 && calls[i] != NULL; i++) {
        hash = mix_text(hash + calls[i]->site, calls[i]->function);
    }
    for (size_t i = 0; i < count; i++) {
        if (reported[i] == hash) {
            return false;
        }
    }
    memory_require(CAIRN_RESERVE(reported, capacity, count + 1));
    reported[count++] = hash;
    return true;
}

/* Only the exit status can show a mistake that is not recorded, so it ends the job. */
static void print(const back_finding *finding)
{
    char line[TEXT_BYTES + (3 * CAIRN_SITE_BYTES)];

    (void)snprintf(line, sizeof line, "%s (%s): %s", finding->is_warning ? "warning" : "mistake", finding->kind,
                   finding->text);
    for (int i = 0; i < 2 && finding->calls[i].function[0] != '\0'; i++) {
        (void)cairn_text_append(line, sizeof line, "\n  rank %u: %s%s%s", finding->calls[i].rank,
                                finding->calls[i].function, finding->calls[i].site[0] != '\0' ? " at " : "",
                                finding->calls[i].site);
    }
    cairn_notify(CAIRN_NOTE, "rank %u: %s", back_rank(), line);
    if (!finding->is_warning) {
        finding_end();
    }
}

CAIRN_PRINTF(4, 0)
static void report(bool is_warning, const char *kind, const finding_call *const calls[2], const char *format,
                   va_list arguments)
{
    char text[TEXT_BYTES];
    char sites[2][CAIRN_SITE_BYTES];
    back_finding finding = {.is_warning = is_warning, .kind = kind, .text = text};

    if (!is_new(kind, calls)) {
        return;
    }
    (void)vsnprintf(text, sizeof text, format, arguments);
    for (int i = 0; i < 2; i++) {
        const finding_call call = calls[i] != NULL ? *calls[i] : (finding_call){.function = ""};

        cairn_site_text(cairn_site_unpack(call.site), sites[i], sizeof sites[i]);
        finding.calls[i].rank = call.rank;
        finding.calls[i].function = call.function;
        finding.calls[i].site = sites[i];
    }
    if (!back_record_finding(&finding)) {
        print(&finding);
    }
}

void finding_report(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report(false, kind, (const finding_call *[]){call, other}, format, arguments);
    va_end(arguments);
}

void finding_warn(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report(true, kind, (const finding_call *[]){call, other}, format, arguments);
    va_end(arguments);
}

void finding_end(void)
{
    back_abort(CAIRN_EXIT_MPI_MISTAKE, NULL);
}

const char *finding_communicator(const communicator *c, char name[MPI_MAX_OBJECT_NAME])
{
    int length = 0;

    if (c->own == MPI_COMM_NULL || PMPI_Comm_get_name(c->own, name, &length) != MPI_SUCCESS || length == 0) {
        (void)snprintf(name, MPI_MAX_OBJECT_NAME, "%s of %d rank%s",
                       c->local != NULL ? "an intercommunicator" : "a communicator",
                       c->local != NULL ? c->size + c->peers : c->size, c->local == NULL && c->size == 1 ? "" : "s");
    }
    return name;
}
