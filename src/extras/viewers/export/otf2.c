/* OTF2, by its own library: an archive that Vampir, ViTE and Scalasca read.
 *
 * A rank has a location for each role, with all that its incarnations did. An event is a region that
 * is entered and left at once; in it is the message, if it is one of the program.
 * Readers pair messages by
 * communicator, tag and order. So the tag is the message's number in its channel, and the
 * communicator stands for the incarnation of the send and the stream: what a recovery sends again
 * is not taken for what it has undone. The trace does not know how long messages are. */
#include "extras/viewers/export/chrome.h"

#ifndef CAIRN_HAVE_OTF2

cairn_status cairn_export_otf2(const trace_export *e, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_INVALID, "%s: this Cairn was built without the library OTF2", e->path);
}

#else

#include <otf2/otf2.h>
#include <stdlib.h>
#include <string.h>

#define ROLES             (ROLE_CLIENTS + 1U)
#define CHUNK_EVENTS      (1 << 20)
#define CHUNK_DEFINITIONS (4 << 20)

typedef struct archive {
    const trace_export *e;
    OTF2_Archive *file;
    OTF2_GlobalDefWriter *all; /* definitions */
    uint32_t strings;
    const char **names; /* of regions: those of kinds, then labels */
    uint32_t regions;
    uint32_t incarnations;
    OTF2_ErrorCode bad; /* the first error */
} archive;

static void must(archive *a, OTF2_ErrorCode code)
{
    a->bad = a->bad == OTF2_SUCCESS ? code : a->bad;
}

static OTF2_FlushType always_flush(void *data, OTF2_FileType type, OTF2_LocationRef location, void *caller, bool final)
{
    (void)data;
    (void)type;
    (void)location;
    (void)caller;
    (void) final;
    return OTF2_FLUSH;
}

/* ---------------------------------------------------------------- events */

static uint32_t region_of(const archive *a, uint32_t line, const cairn_trace_event *event)
{
    const char *label = event->kind == TRACE_LOCAL ? a->e->set->labels[line][event->number] : "";

    for (uint32_t i = TRACE_KINDS; i < a->regions && label[0] != '\0'; i++) {
        if (strcmp(a->names[i], label) == 0) {
            return i;
        }
    }
    return event->kind;
}

/* false: no memory. */
static bool name_regions(archive *a)
{
    const cairn_past *h = a->e->h;

    a->names = calloc(TRACE_KINDS + (size_t)h->line_count * TRACE_LABELS, sizeof *a->names);
    for (; a->names != NULL && a->regions < TRACE_KINDS; a->regions++) {
        a->names[a->regions] = cairn_trace_kind_name((cairn_trace_kind)a->regions);
    }
    for (uint32_t line = 0; line < h->line_count && a->names != NULL; line++) {
        for (uint32_t i = 1; i < TRACE_LABELS && a->e->set->labels[line][i][0] != '\0'; i++) {
            if (region_of(a, line, &(cairn_trace_event){.kind = TRACE_LOCAL, .number = i}) == TRACE_LOCAL) {
                a->names[a->regions++] = a->e->set->labels[line][i];
            }
        }
    }
    return a->names != NULL;
}

static uint32_t communicator_of(const archive *a, uint64_t send, uint32_t line, uint32_t stream)
{
    return a->e->h->lines[send == TRACE_NOWHERE ? line : cairn_past_line(a->e->h, send)].incarnation * 2 + stream;
}

static void put_event(archive *a, OTF2_EvtWriter *to, uint64_t id, uint64_t time)
{
    const cairn_past *h = a->e->h;
    const cairn_trace_event *event = cairn_past_event(h, id);
    uint32_t line = cairn_past_line(h, id);
    uint32_t region = region_of(a, line, event);

    must(a, OTF2_EvtWriter_Enter(to, NULL, time, region));
    if (event->kind == TRACE_SEND) {
        must(a, OTF2_EvtWriter_MpiSend(to, NULL, time, event->peer, communicator_of(a, id, line, event->stream),
                                       event->number, 0));
    } else if (event->kind == TRACE_RECEIVE) {
        must(a, OTF2_EvtWriter_MpiRecv(to, NULL, time, event->peer,
                                       communicator_of(a, h->sender[id], line, event->stream), event->number, 0));
    }
    must(a, OTF2_EvtWriter_Leave(to, NULL, time, region));
}

static uint32_t location_of(const cairn_past *h, uint32_t line)
{
    return ((uint32_t)h->lines[line].role * h->count) + h->lines[line].process;
}

/* Every rank has the location of its program. */
static bool has_location(const cairn_past *h, uint32_t location)
{
    bool is_there = location < h->count;

    for (uint32_t line = h->programs; line < h->line_count && !is_there; line++) {
        is_there = location_of(h, line) == location;
    }
    return is_there;
}

/* Returns how many records it has. */
static uint64_t put_location(archive *a, uint32_t location)
{
    const cairn_past *h = a->e->h;
    OTF2_EvtWriter *to = OTF2_Archive_GetEvtWriter(a->file, location);
    uint64_t last = 0;
    uint64_t records = 0;

    if (to == NULL) {
        must(a, OTF2_ERROR_MEM_ALLOC_FAILED);
        return 0;
    }
    for (uint32_t line = 0; line < h->line_count; line++) {
        for (uint64_t id = h->first[line]; id < h->first[line + 1] && location_of(h, line) == location; id++) {
            if (cairn_export_has(a->e, id)) {
                uint64_t time = cairn_export_time(a->e, id);

                last = time > last ? time : last; /* it must not go back */
                put_event(a, to, id, last);
            }
        }
    }
    must(a, OTF2_EvtWriter_GetNumberOfEvents(to, &records));
    must(a, OTF2_Archive_CloseEvtWriter(a->file, to));
    return records;
}

/* ---------------------------------------------------------------- definitions */

static OTF2_StringRef put_string(archive *a, const char *text)
{
    must(a, OTF2_GlobalDefWriter_WriteString(a->all, a->strings, text));
    return a->strings++;
}

static void put_communicators(archive *a, OTF2_StringRef nothing)
{
    uint32_t count = a->e->h->count;
    uint64_t *members = malloc(((size_t)count + 1) * sizeof *members);

    if (members == NULL) {
        must(a, OTF2_ERROR_MEM_ALLOC_FAILED);
        return;
    }
    for (uint32_t i = 0; i < count; i++) {
        members[i] = i;
    }
    must(a, OTF2_GlobalDefWriter_WriteGroup(a->all, 0, nothing, OTF2_GROUP_TYPE_COMM_LOCATIONS, OTF2_PARADIGM_MPI,
                                            OTF2_GROUP_FLAG_NONE, count, members));
    must(a, OTF2_GlobalDefWriter_WriteGroup(a->all, 1, nothing, OTF2_GROUP_TYPE_COMM_GROUP, OTF2_PARADIGM_MPI,
                                            OTF2_GROUP_FLAG_NONE, count, members));
    free(members);
    for (uint32_t i = 0; i < a->incarnations * 2; i++) {
        char name[64];

        (void)snprintf(name, sizeof name, "%s, incarnation %u", i % 2 == 0 ? "messages" : "collective messages", i / 2);
        must(a, OTF2_GlobalDefWriter_WriteComm(a->all, i, put_string(a, name), 1, OTF2_UNDEFINED_COMM,
                                               OTF2_COMM_FLAG_NONE));
    }
}

static void put_definitions(archive *a, const uint64_t *records, uint64_t length)
{
    const cairn_past *h = a->e->h;
    OTF2_StringRef nothing;

    a->all = OTF2_Archive_GetGlobalDefWriter(a->file);
    must(a, OTF2_GlobalDefWriter_WriteClockProperties(a->all, 1000000000, 0, length + 1, h->began));
    nothing = put_string(a, "");
    for (uint32_t i = 0; i < a->regions; i++) {
        OTF2_StringRef name = put_string(a, a->names[i]);

        must(a, OTF2_GlobalDefWriter_WriteRegion(a->all, i, name, name, nothing, OTF2_REGION_ROLE_UNKNOWN,
                                                 OTF2_PARADIGM_USER, OTF2_REGION_FLAG_NONE, nothing, 0, 0));
    }
    must(a, OTF2_GlobalDefWriter_WriteSystemTreeNode(a->all, 0, put_string(a, "job"), put_string(a, "job"),
                                                     OTF2_UNDEFINED_SYSTEM_TREE_NODE));
    for (uint32_t i = 0; i < ROLES * h->count; i++) {
        char name[32];

        if (!has_location(h, i)) {
            continue;
        }
        (void)snprintf(name, sizeof name, "%s %u", cairn_trace_role_name(i / h->count), i % h->count);
        const OTF2_StringRef string = put_string(a, name);

        if (i < h->count) {
            must(a, OTF2_GlobalDefWriter_WriteLocationGroup(a->all, i, string, OTF2_LOCATION_GROUP_TYPE_PROCESS, 0,
                                                            OTF2_UNDEFINED_LOCATION_GROUP));
        }
        must(a, OTF2_GlobalDefWriter_WriteLocation(a->all, i, string, OTF2_LOCATION_TYPE_CPU_THREAD, records[i],
                                                   i % h->count));
    }
    put_communicators(a, nothing);
}

/* ---------------------------------------------------------------- the archive */

static void put_all(archive *a, uint64_t *records)
{
    static const OTF2_FlushCallbacks flush = {.otf2_pre_flush = always_flush};
    const cairn_past *h = a->e->h;
    uint64_t length = 0;

    must(a, OTF2_Archive_SetFlushCallbacks(a->file, &flush, NULL));
    must(a, OTF2_Archive_SetSerialCollectiveCallbacks(a->file));
    must(a, OTF2_Archive_OpenEvtFiles(a->file));
    for (uint32_t i = 0; i < ROLES * h->count && a->bad == OTF2_SUCCESS; i++) {
        records[i] = has_location(h, i) ? put_location(a, i) : 0;
    }
    must(a, OTF2_Archive_CloseEvtFiles(a->file));
    /* Readers want a file of definitions for each location, also an empty one. */
    must(a, OTF2_Archive_OpenDefFiles(a->file));
    for (uint32_t i = 0; i < ROLES * h->count && a->bad == OTF2_SUCCESS; i++) {
        if (has_location(h, i)) {
            must(a, OTF2_Archive_CloseDefWriter(a->file, OTF2_Archive_GetDefWriter(a->file, i)));
        }
    }
    must(a, OTF2_Archive_CloseDefFiles(a->file));
    for (uint32_t line = 0; line < h->line_count; line++) {
        uint64_t last = h->first[line + 1] > h->first[line] ? cairn_export_time(a->e, h->first[line + 1] - 1) : 0;

        length = last > length ? last : length;
        a->incarnations =
            h->lines[line].incarnation >= a->incarnations ? h->lines[line].incarnation + 1 : a->incarnations;
    }
    if (a->bad == OTF2_SUCCESS) {
        put_definitions(a, records, length);
    }
}

cairn_status cairn_export_otf2(const trace_export *e, cairn_error *error)
{
    archive a = {.e = e, .bad = OTF2_SUCCESS};
    uint64_t *records = calloc(((size_t)ROLES * e->h->count) + 1, sizeof *records);
    cairn_status status = CAIRN_OK;

    if (records == NULL || !name_regions(&a)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "%s", e->path);
    } else {
        a.file = OTF2_Archive_Open(e->path, "traces", OTF2_FILEMODE_WRITE, CHUNK_EVENTS, CHUNK_DEFINITIONS,
                                   OTF2_SUBSTRATE_POSIX, OTF2_COMPRESSION_NONE);
        if (a.file == NULL) {
            status = cairn_fail(error, CAIRN_E_IO, "%s: OTF2 cannot make an archive there", e->path);
        } else {
            put_all(&a, records);
            must(&a, OTF2_Archive_Close(a.file));
        }
    }
    if (status == CAIRN_OK && a.bad != OTF2_SUCCESS) {
        status = cairn_fail(error, CAIRN_E_IO, "%s: %s", e->path, OTF2_Error_GetDescription(a.bad));
    }
    free(a.names);
    free(records);
    return status;
}

#endif
