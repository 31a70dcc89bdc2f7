#include "mpi/front/finding.h"

#include "foundation/base/text.h"
#include "foundation/os/notify.h"
#include "foundation/os/rank/site.h"

#include <stdio.h>

#define TEXT_BYTES 600

back_watch finding_watch;
static uint32_t own_rank = UINT32_MAX; /* the back has none before MPI_Init and after MPI_Finalize */

void finding_begin(void)
{
    finding_watch = back_watched();
    own_rank = back_rank();
}

finding_call finding_this_call(const char *function)
{
    return (finding_call){.rank = own_rank, .function = function, .site = cairn_site_pack(cairn_site_caller(NULL))};
}

finding_call finding_call_at(const char *function, const void *caller)
{
    const bool is_known = cairn_site_is_program((uintptr_t)caller);

    return (finding_call){.rank = own_rank, .function = function, .site = is_known ? cairn_site_pack(caller) : 0};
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

/* Only the exit status can show a mistake that is not recorded, so it ends the job. No rank can
 * look up the line of a site. */
static void print(const back_finding *finding)
{
    char line[2 * TEXT_BYTES];

    (void)snprintf(line, sizeof line, "%s (%s): %s", finding->is_warning ? "warning" : "mistake", finding->kind,
                   finding->text);
    for (int i = 0; i < 2 && finding->calls[i].function[0] != '\0'; i++) {
        (void)cairn_text_append(line, sizeof line, "\n  rank %u: %s", finding->calls[i].rank,
                                finding->calls[i].function);
    }
    cairn_notify(CAIRN_NOTE, "rank %u: %s", own_rank, line);
    if (!finding->is_warning) {
        finding_end();
    }
}

/* Also fills in the finding's calls, without their sites. */
static bool record(back_finding *finding, const finding_call *const calls[2])
{
    char sites[2][CAIRN_SITE_BYTES];
    back_finding placed = *finding;

    for (int i = 0; i < 2; i++) {
        const finding_call call = calls[i] != NULL ? *calls[i] : (finding_call){.function = ""};

        cairn_site_text(cairn_site_unpack(call.site), sites[i], sizeof sites[i]);
        placed.calls[i].rank = finding->calls[i].rank = call.rank;
        placed.calls[i].function = finding->calls[i].function = call.function;
        placed.calls[i].site = sites[i];
    }
    return back_record_finding(&placed);
}

CAIRN_PRINTF(3, 0)
static void report(back_finding finding, const finding_call *const calls[2], const char *format, va_list arguments)
{
    char text[TEXT_BYTES];

    if (!finding.is_last && !is_new(finding.kind, calls)) {
        return;
    }
    (void)vsnprintf(text, sizeof text, format, arguments);
    finding.text = text;
    if (!record(&finding, calls)) {
        print(&finding);
    }
}

void finding_report(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report((back_finding){.kind = kind}, (const finding_call *[]){call, other}, format, arguments);
    va_end(arguments);
}

void finding_warn(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    report((back_finding){.kind = kind, .is_warning = true}, (const finding_call *[]){call, other}, format, arguments);
    va_end(arguments);
}

void finding_fatal(const char *kind, const finding_call *call, const finding_call *other, const char *format, ...)
{
    const back_finding finding = {.kind = kind, .is_last = true, .keeps_status = finding_watch == BACK_WATCH_NOTHING};
    va_list arguments;

    va_start(arguments, format);
    report(finding, (const finding_call *[]){call, other}, format, arguments);
    va_end(arguments);
    finding_end();
}

/* The rank prints a line as well, since the report comes only when the launch has ended. */
void finding_error(int exit_status, const char *function, const char *why, const char *values,
                   const finding_call *other)
{
    const finding_call own = finding_this_call(function);
    char text[TEXT_BYTES];
    back_finding finding = {.kind = "mpi-error", .text = text, .is_last = true, .keeps_status = true};

    (void)snprintf(text, sizeof text, "%s%s%s", why, values[0] != '\0' ? "; " : "", values);
    const bool is_recorded = record(&finding, (const finding_call *[]){&own, other});

    back_abort(exit_status, "%s: %s", function, is_recorded ? why : text);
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
