/* The ranks. A call is recorded, made and noticed to have returned, in three steps. Other ranks
 * take theirs in between, and even while the recorder reads a file.
 *
 * Some programs race for names (races.c). The others take no turns, as in the journals of earlier
 * releases, and are free of races: calls that conflict do not overlap, and a message carries the
 * Lamport clock from one to the next. All others are in no order: appends, writes to different
 * bytes, creations of one file, and a change inside a directory that is being renamed. Files are
 * mapped only if the clocks agree, since a mapping counts as a change of all bytes.
 *
 * Where nodes are known by their paths, the move of a directory conflicts with all calls, and a
 * file is not changed while it has several names. */
#include "call.h"
#include "foundation/base/array.h"

#include <inttypes.h>
#include <string.h>

typedef enum phase { IDLE, RECORDING, RECORDED, RETURNED } phase;

typedef struct rank {
    uint64_t clock;
    jn_recorder recorder;
    source *segment;
    phase phase;
    bool is_held, is_dead;
    uint32_t mapped; /* the node that it has recorded as mapped since its cut, or 0 */
    uint32_t focus;  /* the directory in which it has last made something, or that it has made */
    char counter;    /* the name of that */
    uint32_t late;   /* the file of a write that has returned unnoticed, plus 1 */
    call call;
    grant grant;
} rank;

/* The clocks of the last calls on a node: all, those that needed it alone, and by byte or by
 * name. */
typedef struct history {
    uint64_t any, alone, parts[FILE_BYTES];
    uint32_t writers;
    bool is_unsure;      /* the user could change it in a way that looks like the job */
    bool may_be_resized; /* so that an append could bring it back to its old size */
} history;

static rank ranks[RANKS_MAX];
static history histories[NODES_MAX];
static bool unsynced[NODES_MAX];
static bool was_mapped[NODES_MAX]; /* in any launch, so that its time tells nothing */
static uint64_t generation;

static void begin_segment(uint32_t id, uint64_t attempt)
{
    rank *r = &ranks[id];

    jn_recorder_reset(&r->recorder);
    r->mapped = r->late = 0;
    r->segment =
        source_new((jn_source){.generation = generation, .attempt = attempt, .rank = id}, id % the.hosts, &r->clock);
    r->recorder = (jn_recorder){
        .files = &model_files, .log = &r->segment->log, .limits = the.limits, .is_only_rank = the.ranks == 1};
}

/* The unused index 0 stands for all nodes that have given up their inodes. */
void job_follow_alias(const jn_entry *alias)
{
    const uint64_t from = alias->node.inode < NODES_MAX ? alias->node.inode : 0;

    was_mapped[alias->parent.inode < NODES_MAX ? alias->parent.inode : 0] |= was_mapped[from];
}

void job_begin(uint64_t number, uint64_t attempt)
{
    generation = number;
    memset(histories, 0, sizeof histories);
    memset(unsynced, 0, sizeof unsynced);
    if (number == 1) {
        memset(was_mapped, 0, sizeof was_mapped);
    }
    for (uint32_t id = 0; id < the.ranks; id++) {
        begin_segment(id, attempt);
        ranks[id].clock = 0;
        ranks[id].focus = 0;
        ranks[id].call.kind = WRITE;
        ranks[id].phase = IDLE;
        ranks[id].is_held = ranks[id].is_dead = false;
        ranks[id].call.needs.count = 0;
    }
    races_begin();
}

jn_recorder *job_recorder(uint32_t id)
{
    return &ranks[id].recorder;
}

static bool is_shared_use(const call *c)
{
    return c->kind == WRITE || c->kind == APPEND;
}

/* Whether nothing but turns orders the call against writes. */
static bool races_with_writes(const call *c)
{
    return the.has_races && !the.is_by_path && (c->kind >= CREATE || c->kind == RESIZE);
}

static bool conflicts(const call *a, const call *b)
{
    if (races_with_writes(a) || races_with_writes(b) || (the.has_races && a->kind >= CREATE && b->kind >= CREATE)) {
        return false;
    }
    if (the.is_by_path && (moves_directory(a) || moves_directory(b))) {
        return true;
    }
    for (size_t i = 0; i < 4; i++) {
        const size_t x = i / 2;
        const size_t y = i % 2;
        const bool overlap = a->kind != b->kind || (a->kind == WRITE && a->offset < b->offset + b->length &&
                                                    b->offset < a->offset + a->length);

        if ((a->nodes[x] != 0 && a->nodes[x] == b->nodes[y] && (!is_shared_use(a) || !is_shared_use(b) || overlap)) ||
            (a->parents[x] != 0 && a->parents[x] == b->nodes[y]) ||
            (a->nodes[x] != 0 && a->nodes[x] == b->parents[y]) ||
            (a->parents[x] != 0 && a->parents[x] == b->parents[y] && a->names[x][0] == b->names[y][0] &&
             (a->kind != CREATE || b->kind != CREATE))) {
            return true;
        }
    }
    return false;
}

static void meet(uint64_t *own, uint64_t *other, bool receives)
{
    *(receives ? own : other) = jn_max(*own, *other);
}

/* Receives the clock from the earlier calls that conflict with this one, or sends it to the later
 * ones. */
static void exchange_clocks(rank *r, bool receives)
{
    const call *c = &r->call;

    if (races_with_writes(c)) {
        return;
    }
    for (uint32_t id = 0; the.is_by_path && moves_directory(c) && id < the.ranks; id++) {
        meet(&r->clock, &ranks[id].clock, receives);
    }
    for (size_t i = 0; i < 2; i++) {
        history *own = &histories[c->nodes[i]];
        history *parent = &histories[c->parents[i]];

        if (c->nodes[i] != 0) {
            meet(&r->clock, is_shared_use(c) == receives ? &own->alone : &own->any, receives);
            meet(&r->clock, !receives ? &own->any : &own->alone, receives);
        }
        for (uint64_t at = c->offset; i == 0 && is_shared_use(c) && at < jn_min(c->offset + c->length, FILE_BYTES);
             at++) {
            meet(&r->clock, &own->parts[at], receives);
        }
        if (c->parents[i] != 0 && !the.has_races) {
            meet(&r->clock, receives ? &parent->alone : &parent->any, receives);
            meet(&r->clock, &parent->parts[c->names[i][0] % FILE_BYTES], receives);
        }
    }
}

/* Picks a name in a directory under "/w". Returns its node, or 0. */
static uint32_t pick_slot(call *c, size_t i)
{
    uint32_t parent = WORK;

    for (int depth = 0;; depth++) {
        c->names[i][0] = pick_name();
        const name *found = fs_name(parent, c->names[i]);

        if (found == NULL || !S_ISDIR(the.fs.nodes[found->node].mode) || depth == 3 || one_in(3)) {
            (void)fs_path(parent, c->paths[i]);
            (void)snprintf(c->paths[i] + strlen(c->paths[i]), 3, "/%c", c->names[i][0]);
            c->parents[i] = parent;
            return c->nodes[i] = found == NULL ? 0 : found->node;
        }
        parent = found->node;
    }
}

/* Leaves the call as it is if the directory is gone, or too deep. */
static bool pick_in(call *c, size_t i, uint32_t directory, char text)
{
    char path[PATH_BYTES];

    if (!the.has_series || directory == 0 || text > '9' || !S_ISDIR(the.fs.nodes[directory].mode) ||
        !fs_path(directory, path) || strlen(path) >= 10) {
        return false;
    }
    c->names[i][0] = text;
    const name *found = fs_name(directory, c->names[i]);

    (void)snprintf(c->paths[i], PATH_BYTES, "%.10s/%c", path, text);
    c->parents[i] = directory;
    c->nodes[i] = found == NULL ? 0 : found->node;
    return true;
}

/* Programs fill the directories that they make, and number their files. */
static void continue_series(rank *r, size_t i)
{
    if (pick_in(&r->call, i, r->focus, (char)(r->counter + 1))) {
        r->counter++;
    } else {
        r->focus = 0;
    }
}

/* Takes the last name that some rank has made. */
static void pick_newest(call *c)
{
    const rank *other = &ranks[below(the.ranks)];

    (void)pick_in(c, 0, other->focus, other->counter);
}

/* Prefers the directories that were made last, which may well be empty. */
static void pick_directory(call *c)
{
    for (const name *at = the.fs.names; at < the.fs.names + the.fs.name_count; at++) {
        if (at->node != 0 && at->parent != ROOT && S_ISDIR(the.fs.nodes[at->node].mode) && one_in(2)) {
            (void)pick_in(c, 0, at->parent, at->text[0]);
        }
    }
}

/* Several creations in a row leave a journal much to lose. */
static void pick_kind_and_slot(rank *r)
{
    static const kind of_names[] = {MKDIR, CREATE, CREATE, LINK, MKDIR, REMOVE, REMOVE, RENAME};
    call *c = &r->call;
    const bool continues = the.has_series && (c->kind == CREATE || c->kind == MKDIR) && !one_in(3);
    const bool replaces = the.has_series && c->kind == REMOVE && one_in(2);

    *c = (call){.kind = one_in(2) ? (kind)below(3) : (kind)below(KINDS)};
    if (replaces) {
        c->kind = MKDIR;
        r->focus = 0;
    } else if (continues || (the.has_series && one_in(2))) {
        c->kind = of_names[below(continues ? 4 : CAIRN_COUNT_OF(of_names))];
    }
    (void)pick_slot(c, 0);
    if (c->kind >= CREATE && c->kind <= SYMLINK && (continues || one_in(2))) {
        continue_series(r, 0);
    } else if (c->kind >= REMOVE && one_in(2)) {
        pick_directory(c);
    } else if (one_in(3)) {
        pick_newest(c);
    }
}

/* Another write under the grant. */
static bool pick_counted(rank *r)
{
    grant *t = &r->grant;
    call *c = &r->call;
    const bool appends = t->terms.kind == JN_GRANT_APPENDS;
    const uint64_t size = the.fs.nodes[t->inode].now.size;

    *c = (call){.kind = appends ? APPEND : WRITE, .nodes[0] = t->inode, .length = 1 + below(3), .is_counted = true};
    if (!grant_pick(t, c->length, size)) {
        return false;
    }
    c->offset = appends ? size : t->next;
    for (size_t i = 0; i < c->length; i++) {
        c->data[i] = (char)('a' + below(26));
    }
    return jn_max(c->offset, t->next) < FILE_BYTES - (6 * RANKS_MAX);
}

static bool pick_call(rank *r)
{
    call *c = &r->call;

    if (r->grant.inode != 0 && one_in(2)) {
        return pick_counted(r);
    }
    pick_kind_and_slot(r);
    const uint32_t inode = c->nodes[0];
    const node *file = &the.fs.nodes[inode];

    c->kind = inode == 0 && c->kind < CREATE ? CREATE : c->kind;
    c->offset = c->kind == APPEND ? file->now.size : below(jn_min(file->now.size + 4, FILE_BYTES - 8));
    c->length = 1 + below(6);
    for (size_t i = 0; i < c->length; i++) {
        c->data[i] = (char)('a' + below(26));
    }
    c->is_store = c->kind == WRITE && c->offset + c->length <= file->now.size && !the.is_skewed && one_in(3);
    if (c->kind <= CREATE && the.is_by_path && file->links > 1) {
        return false;
    }
    c->is_by_name = the.has_races && c->kind >= CHMOD;
    if (c->kind < CREATE) {
        c->parents[0] = 0;
        return c->kind == CHMOD ? !S_ISLNK(file->mode)
                                : S_ISREG(file->mode) && c->offset < FILE_BYTES - (6 * RANKS_MAX);
    }
    if (c->kind <= SYMLINK) {
        return (the.has_races && races_pick_loser(c)) || inode == 0;
    }
    if (c->kind != REMOVE) {
        (void)pick_slot(c, 1);
    }
    if (c->kind != REMOVE && inode != 0 && one_in(2)) {
        continue_series(r, 1);
    }
    if (the.has_races && races_pick_loser(c)) {
        return true;
    }
    return inode != 0 && (c->kind != LINK || (S_ISREG(file->mode) && the.has_links));
}

/* Only the first store to a file is preceded by an entry. */
static int record_mapping(rank *r)
{
    call *c = &r->call;
    jn_target target = {.path = c->paths[0], .access = c->paths[0]};
    int failure = 0;

    was_mapped[c->nodes[0]] = true;
    if (r->mapped != c->nodes[0]) {
        r->mapped = c->nodes[0];
        (void)model_files.look(NULL, c->paths[0], true, &target.state);
        failure = jn_note_change(&r->recorder, &target, (jn_entry){.flags = JN_MAPPED, .length = JN_END}, &c->file);
        if (failure == 0) {
            jn_finish(&r->recorder, c->file, JN_UNKNOWN);
            failure = jn_commit(&r->recorder);
        }
    }
    return failure;
}

static int record_call(rank *r)
{
    call *c = &r->call;
    jn_recorder *recorder = &r->recorder;
    jn_target target = {.path = c->paths[0], .access = c->paths[0]};
    jn_entry change = {.flags = JN_RESIZE, .offset = c->offset, .length = JN_END};

    if (c->is_futile) {
        return 0;
    }
    switch (c->kind) {
    case WRITE:
    case APPEND:
        change = (jn_entry){.flags = JN_WRITE | JN_DIGEST | (c->kind == APPEND ? JN_APPEND : 0),
                            .offset = c->offset,
                            .length = c->length};
        change.digest = model_files.digest(c->data, jn_min(c->length, the.limits.sample));
        /* fall through */
    case RESIZE:
        (void)model_files.look(NULL, c->paths[0], true, &target.state);
        target.path = jn_knows_id(recorder, &target.state) ? NULL : target.path;
        return jn_note_change(recorder, &target, change, &c->file);
    case CHMOD:
        return jn_note_attribute(recorder, &(jn_target){.path = c->paths[0]}, NULL);
    case LINK:
        return jn_note_link(recorder, c->paths[0], NULL, c->paths[1]);
    case REMOVE:
        return jn_note_remove(recorder, SPOT(c->paths[0]));
    case RENAME:
    case EXCHANGE:
        return jn_note_rename(recorder, SPOT(c->paths[0]), SPOT(c->paths[1]), c->kind == EXCHANGE);
    default:
        c->creation.type = c->kind == MKDIR ? S_IFDIR : 0;
        return jn_note_create(recorder, SPOT(c->paths[0]), &c->creation);
    }
}

/* Whether an empty file has come to a name whose creator has yet to look at its result. */
static bool misleads_creator(const call *c)
{
    for (const rank *r = ranks; r < ranks + the.ranks; r++) {
        const bool is_due = r->phase == RETURNED && r->call.kind >= CREATE && r->call.kind <= SYMLINK;
        const uint32_t found = is_due ? fs_find(r->call.paths[0]) : 0;

        if (found != 0 && (found == c->nodes[0] || found == c->nodes[1]) && S_ISREG(the.fs.nodes[found].mode) &&
            the.fs.nodes[found].now.size == 0) {
            return true;
        }
    }
    return false;
}

static void make_call(uint32_t id)
{
    static const uint32_t modes[] = {[CREATE] = S_IFREG | 0644, [MKDIR] = S_IFDIR | 0755, [SYMLINK] = S_IFLNK | 0777};
    rank *r = &ranks[id];
    call *c = &r->call;

    races_look_up(c);
    const uint32_t inode = c->nodes[0];
    const bool links_directory = c->kind == LINK && S_ISDIR(the.fs.nodes[inode].mode); /* after a race */
    const bool fails = one_in(12) || links_directory || (inode == 0 && (c->kind < CREATE || c->kind == LINK));

    tell("  rank %u %s its call", id, fails ? "fails" : "makes");
    the.host = id % the.hosts;
    c->outcome = the.hosts == 1 && one_in(8) ? JN_UNKNOWN : fails ? JN_FELL_SHORT : JN_SUCCEEDED;
    c->offset = c->kind == APPEND ? the.fs.nodes[inode].now.size : c->offset;
    c->outcome = c->kind == RESIZE ? JN_UNKNOWN : c->outcome;
    c->has_failed = fails;
    if (fails) {
        histories[inode].is_unsure = true;
    } else if (is_shared_use(c)) {
        fs_write(inode, c->offset, c->data, c->length);
    } else if (c->kind == RESIZE) {
        fs_resize(inode, c->offset);
    } else if (c->kind == CHMOD) {
        fs_set_mode(inode, (S_ISDIR(the.fs.nodes[inode].mode) ? 0700
                            : one_in(2)                       ? 0400
                                                              : 0600) |
                               (uint32_t)below(0100));
    } else if (c->kind == LINK) {
        (void)fs_link(inode, c->parents[1], c->names[1]);
    } else if (c->kind == REMOVE) {
        (void)fs_remove(c->parents[0], c->names[0]);
    } else if (c->kind >= RENAME) {
        (void)fs_rename(c->parents[0], c->names[0], c->parents[1], c->names[1], c->kind == EXCHANGE);
        the.has_false_birth |= !the.has_races && misleads_creator(c);
    } else if (fs_make(c->parents[0], c->names[0], modes[c->kind], c->kind == SYMLINK ? c->data : NULL) == 0) {
        history *made = &histories[fs_name(c->parents[0], c->names[0])->node];

        if (r->focus == 0 || (c->kind == MKDIR && one_in(2))) {
            r->focus = c->kind == MKDIR ? fs_name(c->parents[0], c->names[0])->node : c->parents[0];
            r->counter = '0';
        }
        /* A message tells of the new node, but none of an earlier one with its inode. */
        *made = (history){
            .any = r->clock + 9, .alone = r->clock + 9, .writers = made->writers, .is_unsure = made->is_unsure};
    }
    exchange_clocks(r, false);
    r->phase = RETURNED;
}

static void notice_late_return(rank *r)
{
    if (r->late != 0) {
        jn_finish(&r->recorder, r->late - 1, JN_UNKNOWN);
        r->late = 0;
    }
}

/* /proc may not tell that a thread has left its call. A write then stays unfinished during the calls
 * of other threads, and a failed call on a name gets no result. */
static bool misses_return(rank *r)
{
    const call *c = &r->call;

    if (!the.has_races || r->phase != RETURNED || c->is_counted || c->is_store || !one_in(6)) {
        return false;
    }
    if (c->kind > RESIZE) {
        return c->has_failed;
    }
    notice_late_return(r);
    r->late = c->file + 1;
    histories[c->nodes[0]].is_unsure = true;
    return true;
}

static void notice_return(rank *r)
{
    const call *c = &r->call;

    r->recorder.newborn = (jn_state){0};
    if (misses_return(r)) {
        tell("  the return of a call is not noticed");
    } else if (r->phase == RETURNED && c->is_counted && c->outcome == JN_SUCCEEDED) {
        grant_count(&r->grant, c->data);
    } else if (r->phase == RETURNED && c->is_counted) {
        grant_close(&r->grant, &r->recorder);
    } else if (r->phase == RETURNED && c->kind <= RESIZE && !c->is_store) {
        jn_finish(&r->recorder, c->file, c->outcome);
    } else if (r->phase == RETURNED && c->kind >= CREATE && c->kind <= SYMLINK && !c->is_futile) {
        (void)jn_created(&r->recorder, c->paths[0], &c->creation);
    } else if (r->phase == RETURNED && c->is_by_name) {
        races_note_result(c, &r->recorder);
    }
    races_end_turn(&r->call, r->clock);
    r->phase = IDLE;
}

static void write_meanwhile(void)
{
    const uint32_t id = (uint32_t)below(the.ranks);

    if (ranks[id].phase == RECORDED && is_shared_use(&ranks[id].call) && one_in(2)) {
        make_call(id);
    }
}

static bool must_wait(const call *c)
{
    for (const rank *other = ranks; other < ranks + the.ranks; other++) {
        if (other->phase == RECORDED && conflicts(c, &other->call)) {
            return true;
        }
        if (other->phase != IDLE && jn_needs_conflict(&c->needs, &other->call.needs)) {
            the.totals->races++;
            return true;
        }
    }
    return false;
}

static void begin_call(uint32_t id)
{
    rank *r = &ranks[id];
    call *c = &r->call;

    if (!pick_call(r)) {
        return;
    }
    if (the.has_races) {
        races_find_needs(c, &r->recorder, id);
    }
    if (the.lacks_locks) {
        c->needs.count = 0;
    }
    if (must_wait(c)) {
        c->needs.count = 0;
        return;
    }
    tell("rank %u: call %d on %s (%u) %s (%u) at %" PRIu64 " '%s'", id, c->kind, c->paths[0], c->nodes[0], c->paths[1],
         c->nodes[1], c->offset, c->data);
    the.totals->calls++;
    for (const rank *other = ranks; other < ranks + the.ranks; other++) {
        if (other->phase != IDLE) {
            races_check_apart(c, &other->call);
        }
    }
    races_receive_clock(c, &r->clock);
    exchange_clocks(r, true);
    r->phase = RECORDING;
    if (!c->is_counted) {
        grant_close(&r->grant, &r->recorder);
    }
    the.meanwhile = write_meanwhile;
    const int failure = c->is_counted ? 0 : c->is_store ? record_mapping(r) : record_call(r);
    the.meanwhile = NULL;

    histories[c->nodes[0]].writers |= c->kind <= RESIZE && the.steps_left != 0 ? 1U << id : 0;

    histories[c->nodes[0]].may_be_resized =
        c->kind <= RESIZE && the.steps_left != 0 ? c->kind == RESIZE : histories[c->nodes[0]].may_be_resized;
    for (size_t i = 0; i < NODES_MAX && c->kind >= (the.is_by_path ? LINK : REMOVE); i++) {
        histories[i].is_unsure |= moves_directory(c) || i == c->nodes[0] ||
                                  i == c->nodes[1]; /* its writer may not find it any more, to record its time */
    }
    for (uint32_t other = 0; other < the.ranks && c->kind >= REMOVE; other++) {
        uint32_t *mapped = &ranks[other].mapped;

        *mapped = *mapped == c->nodes[0] || *mapped == c->nodes[1] ? 0 : *mapped; /* its inode may be reused */
        if (ranks[other].grant.inode == c->nodes[0] || ranks[other].grant.inode == c->nodes[1]) {
            ranks[other].grant.inode = 0;
        }
    }
    if ((failure != 0 || (!c->is_store && !c->is_counted && jn_commit(&r->recorder) != 0)) && the.steps_left != 0) {
        fail("record", "rank %u cannot record its call: error %d", id, failure);
    }
    r->phase = the.steps_left != 0 ? RECORDED : IDLE;
    races_send_clock(c, r->clock);
    c->needs.count = c->is_by_name ? c->needs.count : 0;
    if (r->phase == RECORDED && is_shared_use(c) && !c->is_store && !c->is_counted) {
        grant_open(&r->grant, &r->recorder, c->file, c->nodes[0]);
        c->is_counted = r->grant.is_open;
    }
    if (r->phase == RECORDED && c->is_counted) {
        grant_announce(&r->grant, c->length);
    }
}

void job_step(void)
{
    const uint32_t id = (uint32_t)below(the.ranks);
    rank *r = &ranks[id];

    bool may_pause = one_in(20); /* no call waits for a minute to be made */

    for (uint32_t other = 0; other < the.ranks; other++) {
        may_pause = may_pause && ranks[other].phase != RECORDED;
    }
    for (uint32_t other = 0; may_pause && other < the.ranks; other++) {
        ranks[other].grant.inode = 0; /* it expires */
    }
    the.now += may_pause ? 4 * JN_LEASE : 1000;
    if (r->is_dead) {
        return;
    }
    if (r->phase == RECORDED) {
        make_call(id);
        return;
    }
    notice_return(r);
    if (one_in(6)) {
        notice_late_return(r);
        jn_settle(&r->recorder, one_in(2));
    } else if (!r->is_held) {
        begin_call(id);
    }
}

static void stop(rank *r)
{
    if (r->phase == RECORDED) { /* a signal interrupts the call */
        r->call.outcome = JN_FELL_SHORT;
        r->phase = RETURNED;
        exchange_clocks(r, false);
    }
    notice_return(r);
    notice_late_return(r);
    grant_close(&r->grant, &r->recorder);
    jn_settle(&r->recorder, true);
}

bool job_cut(uint32_t id, uint64_t attempt)
{
    rank *r = &ranks[id];

    if (r->segment->about.attempt == attempt || r->is_held) {
        return false;
    }
    tell("rank %u cuts for attempt %" PRIu64, id, attempt);
    stop(r);
    for (uint32_t i = 0; i < r->recorder.known_count; i++) {
        const jn_known *known = &r->recorder.known[i];

        unsynced[jn_type(known->id) == S_IFLNK ? ROOT : known->inode % MOUNT_STEP] = true;
    }
    begin_segment(id, attempt);
    r->is_held = true;
    return true;
}

void job_release(uint32_t id)
{
    call open_file;

    if (ranks[id].is_held) {
        memset(&open_file, 0, sizeof open_file);
        (void)pick_slot(&open_file, 0);
        (void)jn_note_guard(&ranks[id].recorder, open_file.paths[0], 0);
        ranks[id].is_held = false;
    }
}

void job_sync(void)
{
    for (uint32_t inode = ROOT; inode < NODES_MAX; inode++) {
        if (unsynced[inode]) {
            fs_sync(inode);
        }
        unsynced[inode] = false;
    }
    for (source *s = the.sources; s < the.sources + the.source_count; s++) {
        if (s->about.generation == generation && !s->about.is_undo && s != ranks[s->about.rank].segment) {
            source_end(s);
        }
    }
}

void job_pause(void)
{
    for (uint32_t id = 0; id < the.ranks; id++) {
        if (ranks[id].phase == RECORDED) {
            make_call(id);
        }
    }
    for (uint32_t id = 0; id < the.ranks; id++) {
        stop(&ranks[id]);
    }
}

void job_kill(uint32_t killed)
{
    for (uint32_t id = 0; id < the.ranks; id++) {
        rank *r = &ranks[id];

        if ((killed >> id & 1) != 0) {
            if (the.is_by_path && r->phase == RECORDED) { /* no conflicting call races with its last one */
                exchange_clocks(r, false);
            }
            r->is_dead = true;
            r->call.needs.count = 0;
            r->phase = r->phase == IDLE ? IDLE : RETURNED;
        }
    }
}

bool job_has_open(uint32_t inode)
{
    for (const rank *r = ranks; the.has_races && r < ranks + the.ranks; r++) {
        if (r->phase == RECORDED && !r->is_dead && r->call.kind <= RESIZE && r->call.nodes[0] == inode) {
            return true;
        }
    }
    return false;
}

void job_end(uint32_t killed)
{
    for (uint32_t id = 0; id < the.ranks; id++) {
        if ((killed >> id & 1) == 0) {
            stop(&ranks[id]);
            source_end(ranks[id].segment);
        }
        grant_close(&ranks[id].grant, &ranks[id].recorder);
        jn_recorder_reset(&ranks[id].recorder);
    }
}

uint32_t job_writers(uint32_t inode)
{
    return histories[inode].writers;
}

bool job_is_unsure_of(uint32_t inode, bool is_quiet)
{
    for (uint32_t id = 0; id < the.ranks; id++) {
        const call *c = &ranks[id].call;
        const bool is_append =
            c->kind == APPEND || (c->kind == WRITE && c->offset + c->length <= the.fs.nodes[inode].now.size);

        if (ranks[id].phase != IDLE && (c->kind == CREATE || (c->nodes[0] == inode && (!is_append || c->is_counted)))) {
            return true;
        }
    }
    return histories[inode].is_unsure || was_mapped[inode] || (histories[inode].may_be_resized && !is_quiet);
}

void job_forget(void)
{
    for (size_t i = 0; i < NODES_MAX; i++) {
        histories[i].writers = 0;
    }
}
