/* No rank writes its part before the whole snapshot is known to fit beside the reserve
 * (os/host/reserve.h):
 *
 *   each rank                                    the coordinator
 *   syncs the files that its part refers to
 *   bounds the size of its part       -NEED->    adds them up, and reads the free space
 *                                     <-VERDICT- write; or measure, and send NEED again
 *
 * A part that is compressed or incremental is usually far below its bound. Measuring costs as much
 * processor time as writing, so it is done only if the bounds do not fit. If the snapshot does not
 * fit, the coordinator abandons the attempt, which ends all waits here. For a local snapshot each
 * rank reads the free space, and the sums are by host. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/base/duration.h"
#include "foundation/base/text.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "rank/membership/launch_history.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

/* Upper bounds of what the formats add. */
#define FILE_BYTES        UINT64_C(16384)
#define HOST_PART_BYTES   UINT64_C(4096)
#define STATE_BYTES       UINT64_C(1024)
#define MESSAGE_BYTES     UINT64_C(64)
#define RECORD_RANK_BYTES UINT64_C(256)
#define BLOCK_SHARES      64 /* for the table of blocks, and for data that compression enlarges */

#define PLENTY_SNAPSHOTS  4 /* with space for fewer, images are compressed whatever that costs */
#define OTHER_FILES       2 /* the snapshot's directory, and its record */
#define RESERVED_FILES    UINT64_C(64)
#define RESERVED_SHARES   50
#define PAUSE_FACTOR      4.0
#define PAUSE_SECONDS_MAX 3600.0

/* The number of a round is that of its attempt, doubled; plus this: the parts are measured. */
#define MEASURED 1

typedef struct need {
    uint64_t bytes, files, writers;
    bool is_bound;          /* measuring may find far less */
    cairn_disk_space space; /* local snapshots only */
} need;

typedef struct verdict {
    bool fits; /* otherwise: measure */
    bool is_short;
    cairn_reserve reserve;
} verdict;

static space_check *check_of(const cairn_process *p)
{
    return &p->checkpoint->storage->space;
}

static bool is_open(const cairn_process *p, uint64_t round)
{
    const cut *c = p->checkpoint->cut;

    return c != NULL && !c->dead && c->head.number == round / 2 && check_of(p)->attempt == round / 2;
}

/* A lost message would leave all ranks waiting. */
static void send(cairn_process *p, uint32_t to, uint32_t control, uint64_t round, const void *data, size_t bytes)
{
    const cairn_outgoing frame = {
        .kind = CAIRN_KIND_CONTROL, .tag = control, .number = round, .payload = data, .bytes = bytes};
    const cairn_status status = data != NULL ? cairn_send_frame(p, to, &frame) : CAIRN_E_NOMEM;

    if (status != CAIRN_OK) {
        cairn_set_fatal(p, status, "sending a message about the size of snapshot %" PRIu64, round / 2);
    }
}

/* ---------------------------------------------------------------- the size of this rank's part */

typedef struct need_task {
    cairn_task base; /* first */
    uint64_t round;
    part_writing writing;
    need need;
} need_task;

static uint64_t metadata_bytes(const cairn_process *p, const need_task *t)
{
    return (t->need.files > 0 ? FILE_BYTES : HOST_PART_BYTES) + RECORD_RANK_BYTES +
           (p->self == COORDINATOR ? 2 * FILE_BYTES : 0);
}

static void count_bytes(need_task *t)
{
    const cut *c = t->writing.cut;

    for (size_t i = 0; i < c->state_count; i++) {
        const cairn_state *state = &c->states[i];
        const bool is_bound = state->kind == CAIRN_STATE_CAPTURED || t->writing.contents.incremental;

        t->need.bytes += STATE_BYTES + state->bytes + (is_bound ? state->bytes / BLOCK_SHARES : 0);
        t->need.is_bound = t->need.is_bound || is_bound;
    }
    for (size_t i = 0; i < c->node_count; i++) {
        t->need.bytes += MESSAGE_BYTES + t->writing.messages[i].bytes +
                         (t->writing.messages[i].vector != NULL ? c->head.count * sizeof(uint64_t) : 0);
    }
}

static void find_need(cairn_process *p, cairn_task *base)
{
    need_task *t = (need_task *)base;
    part_writing *w = &t->writing;
    const bool measures = t->round % 2 == MEASURED;

    cairn_writing_check_launch(p);
    base->status = cairn_writing_prepare(p, w, &base->error);
    if (base->status == CAIRN_OK && !measures) {
        base->status = cairn_writing_sync(p, w, &base->error);
    }
    if (base->status == CAIRN_OK && measures && cairn_writing_is_indexed(p, w)) {
        base->status = cairn_part_measure(&w->contents, &t->need.bytes, &base->error);
    } else if (base->status == CAIRN_OK) {
        count_bytes(t);
    }
    t->need.bytes += metadata_bytes(p, t);
    if (w->part.level == CAIRN_LEVEL_LOCAL) {
        (void)cairn_space_read(p->checkpoint->local, &t->need.space);
    }
}

static void pass_up(cairn_process *p, uint64_t round);

static void need_found(cairn_process *p, cairn_task *base)
{
    need_task *t = (need_task *)base;
    space_check *own = check_of(p);

    if (base->status != CAIRN_OK || !cairn_writing_is_wanted(p, &t->writing)) {
        t->writing.cut->complete = false; /* it is not written */
        cairn_writing_end(p, &t->writing, base->status, &base->error);
        return;
    }
    free(t->writing.messages);
    t->writing.cut->writing = false;
    cairn_gather_own(p, &own->needs, t->round, &t->need, sizeof t->need, (gather_totals){0});
    pass_up(p, t->round);
}

static bool is_first_of_host(const cairn_process *p)
{
    for (uint32_t i = p->self; i-- > 0;) {
        if (cairn_host_of(p, i) == cairn_host_of(p, p->self)) {
            return false;
        }
    }
    return true;
}

static void begin_round(cairn_process *p, uint64_t round)
{
    const storage *own = p->checkpoint->storage;
    cut *c = p->checkpoint->cut;
    need_task *t = p->writer.started ? calloc(1, sizeof *t) : NULL;

    if (t == NULL) {
        c->dead = true;
        return;
    }
    t->base = (cairn_task){.work = find_need, .done = need_found};
    t->round = round;
    t->need.files = !own->has_host_files || is_first_of_host(p);
    t->need.writers = 1;
    cairn_writing_begin(p, &t->writing, c,
                        own->has_host_files ? own->committed[cairn_level_of(p, c->head.number)].location.host
                                            : CAIRN_NO_HOST);
    t->writing.contents.scrub.count = 0;
    cairn_writer_post(&p->writer, &t->base);
}

static void obey(cairn_process *p, uint64_t round, const verdict *v)
{
    check_of(p)->is_short = v->is_short || !v->fits; /* a part is measured as it will be written */
    if (v->fits) {
        check_of(p)->is_admitted = true;
        check_of(p)->reserve = v->reserve;
    } else {
        begin_round(p, round + MEASURED);
    }
}

bool cairn_space_admits(cairn_process *p, const cut *c)
{
    space_check *own = check_of(p);

    if (own->attempt != c->head.number) {
        own->attempt = c->head.number;
        own->is_admitted = false;
        own->reserve = cairn_storage_reserve(p);
        begin_round(p, c->head.number * 2);
    }
    return own->is_admitted;
}

void cairn_space_verdict_told(cairn_process *p, const cairn_frame *frame)
{
    verdict v;

    if (frame->envelope->bytes == sizeof v && is_open(p, frame->envelope->sequence)) {
        memcpy(&v, frame->payload, sizeof v);
        obey(p, frame->envelope->sequence, &v);
    }
}

/* ---------------------------------------------------------------- the coordinator */

/* Returns false, and writes why, unless `sum` fits. The reserve is adapted to it. */
static bool fits(const need *sum, cairn_reserve *reserve, char why[static CAIRN_RESERVE_TEXT_BYTES])
{
    const cairn_space_amount *files = &sum->space.files;
    const uint64_t share = files->total / RESERVED_SHARES;
    const uint64_t spared = !cairn_reserve_is_on(reserve) ? 0 : share < RESERVED_FILES ? share : RESERVED_FILES;

    reserve->snapshot_bytes = sum->bytes;
    reserve->writers = sum->writers;
    if (!cairn_reserve_admits(reserve, &sum->space, sum->bytes)) {
        (void)cairn_reserve_describe(why, sum->bytes, &sum->space, cairn_reserve_bytes(reserve, &sum->space));
        if (sum->bytes <= sum->space.bytes.free) {
            (void)cairn_text_append(why, CAIRN_RESERVE_TEXT_BYTES, CAIRN_RESERVE_SUFFICES);
        }
        return false;
    }
    if (files->free < sum->files + OTHER_FILES + spared) {
        (void)snprintf(why, CAIRN_RESERVE_TEXT_BYTES,
                       "needs %" PRIu64 " inodes, and %s has %" PRIu64 " free with a reserve of %" PRIu64,
                       sum->files + OTHER_FILES, cairn_space_limit_name(files->limit), files->free, spared);
        return false;
    }
    return true;
}

static void add(need *sum, const need *one)
{
    /* The last rank of a host that reads the free space has seen all remove their old parts. */
    if (sum->writers == 0 || one->space.bytes.free > sum->space.bytes.free) {
        sum->space = one->space;
    }
    sum->bytes += one->bytes;
    sum->files += one->files;
    sum->writers += one->writers;
    sum->is_bound = sum->is_bound || one->is_bound;
}

typedef struct judge_task {
    cairn_task base; /* first */
    uint64_t round;
    uint32_t incarnation;
    bool is_local, reads_dir;
    cairn_disk_space dir;
    uint32_t count;
    need sums[]; /* of a local snapshot by host, and otherwise one */
} judge_task;

static void read_dir(cairn_process *p, cairn_task *base)
{
    judge_task *t = (judge_task *)base;

    /* A later launch changes run.json and then reads the number. So it never uses one whose parts
     * this launch may still write, however long a rank is paused. */
    if (!t->is_local) {
        cairn_end_if_superseded(p);
        cairn_store_note_number(p->dir, t->round / 2);
        cairn_end_if_superseded(p);
    }
    if (t->reads_dir) {
        (void)cairn_space_read(p->dir, &t->dir);
    }
}

static void report_shortage(cairn_process *p, uint64_t attempt, const char *what, const char *place, const char *why)
{
    const bool has_reserve = strstr(why, "reserve") != NULL;

    check_of(p)->refused = attempt;
    cairn_launch_history_short(attempt, why);
    cairn_notify(CAIRN_WARNING, "snapshot %" PRIu64 " not %s: No space left in %s: it %s; free some space%s%s", attempt,
                 what, place, why, has_reserve ? ", or lower " : "",
                 has_reserve ? cairn_config_name(CONFIG_DISK_RESERVE) : "");
}

static void refuse(cairn_process *p, const judge_task *t, uint32_t host, const char *why)
{
    char place[CAIRN_PATH_BYTES + 40];

    if (t->is_local) {
        (void)snprintf(place, sizeof place, "%s on the host of rank %" PRIu32, p->checkpoint->local, host);
    }
    report_shortage(p, t->round / 2, "written", t->is_local ? place : p->dir, why);
    cairn_result_put(p, RESULT_NO_SPACE, t->round / 2, false);
}

static void announce(cairn_process *p, uint64_t round, const verdict *v)
{
    send(p, CAIRN_SPREAD_PROCESSES, CONTROL_SPACE_VERDICT, round, v, sizeof *v);
    obey(p, round, v);
}

/* A measured snapshot must be written as it was measured. And an image that is stored plain must
 * not take the space of the next ones, also in DIR if it is copied there; the last one has none. */
static bool is_short(const cairn_process *p, const judge_task *t, const need *sum, cairn_reserve reserve)
{
    const uint64_t wanted = sum->bytes * PLENTY_SNAPSHOTS;
    const bool is_copied = t->is_local && t->reads_dir;

    return t->round % 2 == MEASURED ||
           (!p->checkpoint->stop_requested &&
            (!cairn_reserve_admits(&reserve, &sum->space, wanted) ||
             (is_copied && !cairn_reserve_admits(&reserve, &t->dir, wanted * p->count / sum->writers))));
}

static void judge(cairn_process *p, cairn_task *base)
{
    judge_task *t = (judge_task *)base;
    space_check *own = check_of(p);
    verdict v = {.fits = true, .reserve = cairn_storage_reserve(p)};
    char why[CAIRN_RESERVE_TEXT_BYTES];

    if (t->incarnation != p->incarnation || !is_open(p, t->round)) {
        return;
    }
    if (t->reads_dir) {
        own->dir = t->dir;
    }
    if (!t->is_local) {
        t->sums[0].space = t->dir;
    }
    v.reserve.allowance = UINT64_MAX;
    for (uint32_t host = 0; host < t->count && !own->is_off; host++) {
        cairn_reserve reserve = v.reserve;

        if (t->sums[host].writers == 0) {
            continue;
        }
        if (fits(&t->sums[host], &reserve, why)) {
            v.is_short = v.is_short || is_short(p, t, &t->sums[host], reserve);
            v.reserve = reserve.allowance < v.reserve.allowance ? reserve : v.reserve;
        } else if (t->sums[host].is_bound && t->round % 2 != MEASURED) {
            v.fits = false;
        } else {
            refuse(p, t, host, why);
            return;
        }
    }
    if (!t->is_local && !p->checkpoint->stop_requested && cairn_monotonic() < own->paused_until) {
        refuse(p, t, 0, "is likely to exceed the limit that an earlier one has met");
    } else {
        announce(p, t->round, &v);
    }
}

static void all_needs_known(cairn_process *p, uint64_t round)
{
    const bool is_local = cairn_level_of(p, round / 2) == CAIRN_LEVEL_LOCAL;
    const uint32_t count = is_local ? p->peers : 1;
    cairn_unpack entries = cairn_gather_entries(p, &check_of(p)->needs);
    judge_task *t = calloc(1, sizeof *t + (count * sizeof(need)));

    if (t == NULL) {
        p->checkpoint->cut->dead = true;
        return;
    }
    *t = (judge_task){.base = {.work = read_dir, .done = judge},
                      .round = round,
                      .incarnation = p->incarnation,
                      .is_local = is_local,
                      .reads_dir = !is_local || p->checkpoint->flush.interval >= 0.0,
                      .count = count};
    for (uint32_t rank = 0; rank < p->count; rank++) {
        size_t bytes = 0;
        const void *entry = cairn_unpack_text(&entries, &bytes);
        need one;

        if (bytes == sizeof one) {
            memcpy(&one, entry, sizeof one);
            add(&t->sums[is_local ? cairn_host_of(p, rank) % count : 0], &one);
        }
    }
    cairn_writer_post(&p->writer, &t->base);
}

static void pass_up(cairn_process *p, uint64_t round)
{
    const spanning_tree tree = spanning_of(p->count);
    gathering *needs = &check_of(p)->needs;
    cairn_pack message = {0};

    if (!is_open(p, round) || !cairn_gather_is_complete(p, needs, round)) {
        return;
    }
    if (p->self == COORDINATOR) {
        all_needs_known(p, round);
        return;
    }
    cairn_gather_pack(needs, &message);
    send(p, spanning_parent(&tree, p->self), CONTROL_SPACE_NEED, round, cairn_pack_ok(&message) ? message.data : NULL,
         message.bytes);
    free(message.data);
}

void cairn_space_need_told(cairn_process *p, const cairn_frame *frame)
{
    if (p->checkpoint->core != NULL) {
        cairn_gather_child(p, &check_of(p)->needs, frame->envelope->sequence, frame->from, frame->payload,
                           (size_t)frame->envelope->bytes);
        pass_up(p, frame->envelope->sequence);
    }
}

bool cairn_space_admits_flush(cairn_process *p, uint64_t attempt)
{
    const space_check *own = check_of(p);
    const need sum = {.bytes = p->checkpoint->parts.totals.bytes + (2 * FILE_BYTES) + (p->count * RECORD_RANK_BYTES),
                      .files = p->checkpoint->storage->has_host_files ? 1 : p->count,
                      .writers = p->count,
                      .space = own->dir};
    cairn_reserve reserve = cairn_storage_reserve(p);
    char why[CAIRN_RESERVE_TEXT_BYTES];

    if (own->is_off || fits(&sum, &reserve, why)) {
        return true;
    }
    report_shortage(p, attempt, "copied", p->dir, why);
    return false;
}

/* Only a write can show whether a hidden quota has space again, and it fills the quota if not. So
 * such tries become rare. */
void cairn_space_not_freed(cairn_process *p, uint64_t failed)
{
    checkpoint *all = p->checkpoint;
    space_check *own = check_of(p);
    const double period = fmax(fmax(all->next_snapshot - all->attempt_began, all->flush.interval), 1.0);
    char text[CAIRN_DURATION_BYTES];

    if (own->refused == failed || !own->dir.may_hide_quotas || own->is_off || all->stop_requested) {
        return;
    }
    own->pause = own->paused_after == all->newest_shared ? fmax(own->pause, period) : period;
    own->pause = fmin(own->pause * PAUSE_FACTOR, fmax(PAUSE_SECONDS_MAX, 2.0 * period));
    own->paused_after = all->newest_shared;
    own->paused_until = cairn_monotonic() + own->pause;
    all->next_snapshot = fmax(all->next_snapshot, own->paused_until);
    all->flush.next = fmax(all->flush.next, own->paused_until);
    cairn_notify(CAIRN_WARNING,
                 "%s has a limit that cannot be read, such as a quota: the next try is in %s; free some space, and "
                 "`cairn snapshot` tries at once",
                 p->dir, cairn_format_duration(text, own->pause));
}
