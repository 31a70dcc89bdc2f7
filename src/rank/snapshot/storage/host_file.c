/* The ranks of a host write one file together (snapshot/part/part_file.h). The lowest one leads:
 *
 *   each rank                          the leader
 *   describes its part  -DESCRIPTION->  lays the file out when it has all descriptions
 *   fills its place     <-PLACE-
 *                       -RECEIPT->      finishes the file when it has all receipts
 *   reports its part    <-SEAL-
 *
 * Each step is a task of the writer's thread, and a rank has at most one at a time. A rank whose step
 * fails reports that to the snapshot protocol, which abandons the attempt on all ranks. So does the
 * loss of a rank. That ends every wait here, which therefore needs no timeout. The groups follow from
 * cairn_host_of, and so are the same on all ranks of one incarnation.
 *
 * A wait can outlast the launch. So the leader checks that the launch is not superseded before each
 * of its steps, and before it lets the ranks write. A later launch uses other numbers in DIR
 * (space.c), but may use the same name on a local disk, where each rank therefore checks too. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/array.h"
#include "foundation/os/path.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first byte of CONTROL_HOST_FILE. NO_FILE replaces a receipt, and has a cairn_error. */
typedef enum message_kind { DESCRIPTION, PLACE, RECEIPT, NO_FILE, SEAL } message_kind;

typedef struct host_writing {
    part_writing writing;
    bool has_task;
    cairn_part_draft *draft;
    cairn_part_description description;
    cairn_part_place place;
    cairn_part_receipt receipt;
    /* The leader's; the arrays have an element for each member. */
    size_t member_count, receipt_count;
    cairn_part_description *descriptions;
    cairn_part_place *places;
    cairn_part_receipt *receipts;
    cairn_part_file *file;
    cairn_error missing; /* from NO_FILE */
} host_writing;

typedef struct host_group {
    uint32_t incarnation;
    uint32_t *members; /* ascending, with this rank */
    size_t count, capacity;
    host_writing *current; /* NULL: none, or only an abandoned one that the writer still has */
    /* The leader's. A description may come before its own cut is complete. */
    uint64_t described_attempt;
    cairn_part_description *descriptions; /* [count], owned; NULL: none */
    size_t described;
} host_group;

typedef struct step_task {
    cairn_task base; /* first */
    host_writing *host;
    void (*then)(cairn_process *p, host_writing *h);
} step_task;

static void free_descriptions(cairn_part_description *descriptions, size_t count)
{
    for (size_t i = 0; descriptions != NULL && i < count; i++) {
        free((void *)(uintptr_t)descriptions[i].data);
    }
    free(descriptions);
}

static void forget_descriptions(host_group *g)
{
    free_descriptions(g->descriptions, g->count);
    g->descriptions = NULL;
    g->described = 0;
}

/* NULL: no memory. */
static host_group *group_of(cairn_process *p)
{
    storage *own = p->checkpoint->storage;

    if (own->group == NULL) {
        own->group = calloc(1, sizeof *own->group);
    }
    host_group *g = own->group;

    if (g == NULL || (g->count > 0 && g->incarnation == p->incarnation)) {
        return g;
    }
    forget_descriptions(g);
    g->described_attempt = 0;
    g->incarnation = p->incarnation;
    g->count = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        if (cairn_host_of(p, i) != cairn_host_of(p, p->self)) {
            continue;
        }
        if (!CAIRN_RESERVE(g->members, g->capacity, g->count + 1)) {
            g->count = 0;
            return NULL;
        }
        g->members[g->count++] = i;
    }
    return g;
}

bool cairn_host_file_leads(const cairn_process *p)
{
    const host_group *g = p->checkpoint->storage->group;

    return g != NULL && g->count > 0 && g->members[0] == p->self;
}

/* ---------------------------------------------------------------- the end */

typedef struct abandon_task {
    cairn_task base; /* first */
    cairn_part_file *file;
    char directory[CAIRN_PATH_BYTES];
} abandon_task;

static void abandon_file(cairn_process *p, cairn_task *base)
{
    const abandon_task *t = (const abandon_task *)base;

    cairn_part_abandon(t->file, &p->checkpoint->unfreed);
    (void)rmdir(t->directory); /* succeeds for the last host */
}

static void abandon(cairn_process *p, const host_writing *h)
{
    abandon_task task = {.base = {.work = abandon_file}, .file = h->file};
    abandon_task *posted = p->writer.started ? malloc(sizeof *posted) : NULL;

    (void)cairn_path_parent(task.directory, h->writing.path);
    if (posted != NULL) {
        *posted = task;
        cairn_writer_post(&p->writer, &posted->base);
    } else {
        abandon_file(p, &task.base);
    }
}

/* The writer has no task of it. */
static void end(cairn_process *p, host_writing *h, cairn_status status, const cairn_error *error)
{
    host_group *g = p->checkpoint->storage->group;

    g->current = g->current == h ? NULL : g->current;
    if (h->file != NULL) {
        abandon(p, h);
    }
    cairn_part_draft_free(h->draft);
    cairn_writing_end(p, &h->writing, status, error);
    free_descriptions(h->descriptions, h->member_count);
    free(h->places);
    free(h->receipts);
    free(h);
}

static void end_without_memory(cairn_process *p, host_writing *h)
{
    cairn_error error;

    end(p, h, cairn_fail(&error, CAIRN_E_NOMEM, "%s: no memory", h->writing.path), &error);
}

void cairn_host_file_drive(cairn_process *p)
{
    host_group *g = p->checkpoint->storage->group;
    host_writing *h = g->current;

    if (h == NULL || cairn_writing_is_wanted(p, &h->writing)) {
        return;
    }
    g->current = NULL;
    if (!h->has_task) {
        end(p, h, CAIRN_E_STOPPED, NULL);
    }
}

void cairn_host_file_free(cairn_process *p)
{
    host_group *g = p->checkpoint->storage->group;

    if (g != NULL) {
        cairn_host_file_drive(p);
        forget_descriptions(g);
        free(g->members);
        free(g);
        p->checkpoint->storage->group = NULL;
    }
}

/* ---------------------------------------------------------------- tasks and messages */

/* A lost message would leave the other rank waiting. */
static void send(cairn_process *p, uint32_t to, const host_writing *h, message_kind kind, const void *data,
                 size_t bytes)
{
    cairn_pack message = {0};

    cairn_pack_u8(&message, (uint8_t)kind);
    cairn_pack_bytes(&message, data, bytes);
    const cairn_outgoing frame = {.kind = CAIRN_KIND_CONTROL,
                                  .tag = CONTROL_HOST_FILE,
                                  .number = h->writing.part.number,
                                  .payload = message.data,
                                  .bytes = message.bytes};
    const cairn_status status = cairn_pack_ok(&message) ? cairn_send_frame(p, to, &frame) : CAIRN_E_NOMEM;

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "sending a message about %s to rank %" PRIu32, h->writing.path, to);
    }
    free(message.data);
}

static uint32_t leader_of(const host_writing *h)
{
    return h->writing.part.location.host;
}

/* The leader removes the file as soon as it fails. A member that misses the file leaves the report to
 * the leader, so that the first cause reaches the coordinator, which may be a full disk. */
static void step_done(cairn_process *p, cairn_task *base)
{
    const step_task *t = (const step_task *)base;
    host_writing *h = t->host;

    h->has_task = false;
    const bool is_wanted = cairn_writing_is_wanted(p, &h->writing);

    if (is_wanted && base->status == CAIRN_OK) {
        t->then(p, h);
    } else if (is_wanted && base->status == CAIRN_E_NOT_FOUND && h->draft != NULL && leader_of(h) != p->self) {
        send(p, leader_of(h), h, NO_FILE, &base->error, sizeof base->error);
    } else {
        end(p, h, base->status, &base->error);
    }
}

static void post(cairn_process *p, host_writing *h, void (*work)(cairn_process *p, cairn_task *base),
                 void (*then)(cairn_process *p, host_writing *h))
{
    step_task *t = p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t == NULL) {
        end_without_memory(p, h);
        return;
    }
    *t = (step_task){.base = {.work = work, .done = step_done}, .host = h, .then = then};
    h->has_task = true;
    cairn_writer_post(&p->writer, &t->base);
}

/* ---------------------------------------------------------------- finishing */

static void finish(cairn_process *p, cairn_task *base)
{
    host_writing *h = ((step_task *)base)->host;

    cairn_end_if_superseded(p);
    base->status = h->missing.status;
    base->error = h->missing;
    if (base->status == CAIRN_OK && !atomic_load(&h->writing.cut->unwanted)) {
        base->status = cairn_part_finish(h->file, h->receipts, &h->writing.outcome, &base->error);
        h->file = NULL;
    }
}

static void end_with_seal(cairn_process *p, host_writing *h)
{
    h->writing.outcome.written_bytes = h->receipt.bytes;
    end(p, h, CAIRN_OK, NULL);
}

static void finished(cairn_process *p, host_writing *h)
{
    const host_group *g = p->checkpoint->storage->group;

    for (size_t i = 1; i < g->count; i++) {
        send(p, g->members[i], h, SEAL, &h->writing.outcome.seal, sizeof h->writing.outcome.seal);
    }
    end_with_seal(p, h);
}

/* The leader's own receipt is among them, so the writer has no other task of this file. */
static void count_receipt(cairn_process *p, host_writing *h)
{
    if (++h->receipt_count == h->member_count) {
        post(p, h, finish, finished);
    }
}

/* ---------------------------------------------------------------- filling */

static void fill(cairn_process *p, cairn_task *base)
{
    host_writing *h = ((step_task *)base)->host;

    if (h->writing.part.level == CAIRN_LEVEL_LOCAL) {
        cairn_writing_check_launch(p);
    }
    cairn_reserve_guard(&h->writing.reserve);
    base->status = cairn_part_fill(h->draft, h->writing.path, &h->place, &h->receipt, &base->error);
    cairn_reserve_guard(NULL);
}

static void filled(cairn_process *p, host_writing *h)
{
    if (leader_of(h) == p->self) {
        h->receipts[0] = h->receipt;
        count_receipt(p, h);
    } else {
        send(p, leader_of(h), h, RECEIPT, &h->receipt, sizeof h->receipt);
    }
}

/* ---------------------------------------------------------------- laying out */

static void lay_out(cairn_process *p, cairn_task *base)
{
    host_writing *h = ((step_task *)base)->host;

    cairn_end_if_superseded(p);
    base->status =
        cairn_part_lay_out(&h->file, h->writing.path, h->descriptions, h->member_count, h->places, &base->error);
    cairn_writing_check_launch(p);
}

static void laid_out(cairn_process *p, host_writing *h)
{
    const host_group *g = p->checkpoint->storage->group;

    for (size_t i = 1; i < g->count; i++) {
        send(p, g->members[i], h, PLACE, &h->places[i], sizeof h->places[i]);
    }
    h->place = h->places[0];
    post(p, h, fill, filled);
}

/* The leader's own description is among them, so its cut is the current one unless it was abandoned. */
static void all_described(cairn_process *p, host_group *g)
{
    host_writing *h = g->current;

    if (h == NULL || h->writing.part.number != g->described_attempt || !cairn_writing_is_wanted(p, &h->writing)) {
        forget_descriptions(g);
        return;
    }
    h->member_count = g->count;
    h->descriptions = g->descriptions;
    g->descriptions = NULL;
    g->described = 0;
    h->places = calloc(g->count, sizeof *h->places);
    h->receipts = calloc(g->count, sizeof *h->receipts);
    if (h->places == NULL || h->receipts == NULL) {
        end_without_memory(p, h);
    } else {
        post(p, h, lay_out, laid_out);
    }
}

static void take_description(cairn_process *p, host_group *g, size_t member, uint64_t attempt, const void *data,
                             size_t bytes)
{
    if (attempt < g->described_attempt) {
        return;
    }
    if (attempt > g->described_attempt) {
        forget_descriptions(g);
        g->described_attempt = attempt;
    }
    g->descriptions = g->descriptions != NULL ? g->descriptions : calloc(g->count, sizeof *g->descriptions);
    void *copy = g->descriptions != NULL ? malloc(bytes + 1) : NULL;

    if (copy == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the descriptions of this host's parts of snapshot %" PRIu64, attempt);
        return;
    }
    g->descriptions[member] = (cairn_part_description){memcpy(copy, data, bytes), bytes};
    if (++g->described == g->count) {
        all_described(p, g);
    }
}

/* ---------------------------------------------------------------- describing */

static void describe(cairn_process *p, cairn_task *base)
{
    host_writing *h = ((step_task *)base)->host;

    if (h->writing.part.level == CAIRN_LEVEL_LOCAL) { /* it claims the directory */
        cairn_end_if_superseded(p);
    }
    base->status = cairn_writing_prepare(p, &h->writing, &base->error);
    if (base->status == CAIRN_OK) {
        base->status = cairn_part_describe(&h->draft, &h->writing.contents, &h->description, &base->error);
    }
}

static void described(cairn_process *p, host_writing *h)
{
    if (leader_of(h) == p->self) {
        take_description(p, p->checkpoint->storage->group, 0, h->writing.part.number, h->description.data,
                         h->description.bytes);
    } else {
        send(p, leader_of(h), h, DESCRIPTION, h->description.data, h->description.bytes);
    }
}

bool cairn_host_file_begin(cairn_process *p, cut *c)
{
    host_group *g = group_of(p);
    host_writing *h = g != NULL ? calloc(1, sizeof *h) : NULL;

    if (h == NULL) {
        return false;
    }
    cairn_writing_begin(p, &h->writing, c, g->members[0]);
    g->current = h;
    post(p, h, describe, described);
    return true;
}

/* ---------------------------------------------------------------- receiving */

static int by_rank(const void *left, const void *right)
{
    const uint32_t a = *(const uint32_t *)left;
    const uint32_t b = *(const uint32_t *)right;

    return (a > b) - (a < b);
}

static bool take(cairn_unpack *message, void *to, size_t bytes)
{
    const bool fits = cairn_unpack_left(message) == bytes;

    if (fits) {
        memcpy(to, cairn_unpack_bytes(message, bytes), bytes);
    }
    return fits;
}

static void take_step(cairn_process *p, host_writing *h, size_t member, message_kind kind, cairn_unpack *message)
{
    const bool is_filling = h->receipts != NULL;

    if (kind == PLACE && take(message, &h->place, sizeof h->place)) {
        post(p, h, fill, filled);
    } else if (kind == SEAL && take(message, &h->writing.outcome.seal, sizeof h->writing.outcome.seal)) {
        end_with_seal(p, h);
    } else if (is_filling && (kind == RECEIPT ? take(message, &h->receipts[member], sizeof h->receipts[member])
                                              : kind == NO_FILE && take(message, &h->missing, sizeof h->missing))) {
        count_receipt(p, h);
    }
}

void cairn_host_file_frame(cairn_process *p, const cairn_frame *frame)
{
    cairn_unpack message = {.data = frame->payload, .bytes = (size_t)frame->envelope->bytes};
    const message_kind kind = (message_kind)cairn_unpack_u8(&message);
    const uint64_t attempt = frame->envelope->sequence;
    host_group *g = group_of(p);

    if (g == NULL || g->members == NULL) {
        cairn_set_fatal(p, CAIRN_E_NOMEM, "the list of this host's ranks");
        return;
    }
    const uint32_t *sender = bsearch(&frame->from, g->members, g->count, sizeof *g->members, by_rank);
    host_writing *h = g->current;

    if (sender == NULL || message.bad) {
        return;
    }
    if (kind == DESCRIPTION) {
        take_description(p, g, (size_t)(sender - g->members), attempt, message.data + message.at,
                         cairn_unpack_left(&message));
    } else if (h != NULL && h->writing.part.number == attempt && cairn_writing_is_wanted(p, &h->writing)) {
        take_step(p, h, (size_t)(sender - g->members), kind, &message);
    }
}
