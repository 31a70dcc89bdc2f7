/* The rules of src/transparent/journal/core/claims.h, with a script and up to three steps. Each
 * part runs a fixed program of reads, appends and overwrites on four files in two directories. It
 * takes snapshots, which may be abandoned, and rolls back alone: it restores each file as it was
 * before its own first change, as the journal does. Parts also act while another is adding a claim.
 * Some mostly read, and a few reads make them claim a group.
 *
 * The calls that no rollback has undone are then repeated in their order, undisturbed:
 *   files     the files end up the same
 *   reads     each read of a step gets the same
 * And all along:
 *   reread    nothing that a step has read is overwritten between its rollback and its next read
 *   floor     no part is kept from its newest snapshot
 *   peek      a part that undoes what the script has read has a note of that
 *   guard     a part whose snapshot has a file open knows if another has changed it since
 *   quiet     a read that a group covers does not use the board
 *   liveness  all parts end */
#include "../chance.h"
#include "../seeds.h"
#include "foundation/base/array.h"
#include "transparent/journal/core/claims.h"

#include <inttypes.h>

#define PARTS_MAX  4
#define FILES      4
#define CALLS      12
#define EVENTS_MAX 20000
#define TICK       (JN_SECOND / 100)

static const char *const paths[] = {"/a/x", "/a/y", "/b/x.in", "/b/y.out", "/a", "/b"};

typedef struct totals {
    uint64_t events, calls, waits, rollbacks, floors, covered;
} totals;

typedef struct call {
    jn_claim_mode mode;
    uint32_t path;
} call;

/* A call that was made. */
typedef struct done {
    call call;
    uint32_t part;
    uint64_t label;
    uint64_t before[FILES];
    bool is_undone, was_peeked;
} done;

typedef struct snapshot {
    uint64_t number;
    uint32_t next;
    size_t history; /* calls before it */
} snapshot;

typedef struct part {
    jn_claimer claimer;
    call program[CALLS];
    uint32_t next;
    snapshot cut, newest, older; /* `cut` has the number 0 if none is under way */
    uint64_t numbers, floor;
    uint64_t seen_until;    /* 1 + the highest label of a JN_NOTE_SEEN */
    uint32_t open;          /* a file that it has open all along, or FILES */
    uint64_t changed_until; /* as `seen_until`, of the notes about that */
    uint64_t expiry, listings;
    bool must_reread[FILES];
    bool is_asked, has_ended, is_busy;
} part;

static struct {
    part parts[PARTS_MAX];
    uint32_t count, failures_left;
    uint64_t files[FILES];
    uint64_t now;
    jn_claim *claims, *listed[PARTS_MAX];
    size_t claim_count, claim_capacity, listed_capacity[PARTS_MAX];
    jn_board boards[PARTS_MAX];
    done *history;
    size_t history_count, history_capacity;
    chance chance;
    totals *totals;
    seeds_outcome *outcome;
    FILE *trace;
} w;

static void act(part *p);

static void fail(const char *property, uint32_t number, const char *what)
{
    if (w.outcome->broken == NULL) {
        w.outcome->broken = property;
        (void)snprintf(w.outcome->detail, sizeof w.outcome->detail, "part %" PRIu32 " %s", number, what);
    }
}

static void tell(const part *p, const char *what, uint64_t number, const char *path)
{
    if (w.trace != NULL) {
        fprintf(w.trace, "%" PRIu32 " %s %" PRIu64 " %s\n", p->claimer.part, what, number, path);
    }
}

static uint64_t digest(const void *data, size_t bytes)
{
    uint64_t sum = 0xcbf29ce484222325U;

    for (size_t i = 0; i < bytes; i++) {
        sum = (sum ^ ((const uint8_t *)data)[i]) * 0x100000001b3U;
    }
    return sum;
}

/* ---------------------------------------------------------------- the board */

static size_t find(const jn_claim *claim)
{
    size_t i = 0;

    while (i < w.claim_count && (w.claims[i].key != claim->key || w.claims[i].label != claim->label ||
                                 w.claims[i].part != claim->part || w.claims[i].mode != claim->mode ||
                                 w.claims[i].rank != claim->rank || w.claims[i].is_wish != claim->is_wish)) {
        i++;
    }
    return i;
}

static int list(void *context, uint64_t key, const jn_claim **claims, size_t *count)
{
    const uint32_t own = ((part *)context)->claimer.part;

    if (!CAIRN_RESERVE(w.listed[own], w.listed_capacity[own], w.claim_count + 1)) {
        abort();
    }
    ((part *)context)->listings++;
    *count = 0;
    for (size_t i = 0; i < w.claim_count; i++) {
        if (w.claims[i].key == key) {
            w.listed[own][(*count)++] = w.claims[i];
        }
    }
    *claims = w.listed[own];
    return 0;
}

static int add(void *context, const jn_claim *claim)
{
    /* The script's read may leave a directory unclaimed, and then sees only the changes before
     * it. */
    const bool is_peek = claim->part == JN_SCRIPT && claim->mode == JN_CLAIM_READ && claim->rank != JN_GROUP;

    (void)context;
    while (claim->mode != JN_CLAIM_REREAD && !is_peek && chance_one_in(&w.chance, 3)) {
        act(&w.parts[chance_below(&w.chance, w.count)]);
    }
    if (!CAIRN_RESERVE(w.claims, w.claim_capacity, w.claim_count + 1)) {
        abort();
    }
    if (find(claim) == w.claim_count) {
        w.claims[w.claim_count++] = *claim;
    }
    return 0;
}

static void remove_claim(void *context, const jn_claim *claim)
{
    const size_t at = find(claim);

    (void)context;
    if (at < w.claim_count) {
        w.claims[at] = w.claims[--w.claim_count];
    }
}

static int standing(void *context, uint32_t number, jn_standing *found)
{
    const part *p = &w.parts[number];

    (void)context;
    *found = (jn_standing){.floor = p->floor, .committed = p->newest.number, .has_ended = p->has_ended};
    return 0;
}

static int raise_floor(void *context, uint32_t number, uint64_t to)
{
    part *p = &w.parts[number];

    (void)context;
    if (to > p->newest.number) {
        fail("floor", number, "has a floor above its snapshots");
    }
    w.totals->floors += to > p->floor;
    p->floor = jn_max(p->floor, to);
    return 0;
}

static void ask(void *context, uint32_t number)
{
    (void)context;
    w.parts[number].is_asked = true;
}

static int note(void *context, const jn_claim *of, jn_note kind, const char *path)
{
    part *p = &w.parts[of->part];

    (void)context, (void)path;
    p->changed_until = kind <= JN_NOTE_CHANGED ? jn_max(p->changed_until, of->label + 1) : p->changed_until;
    p->seen_until = kind == JN_NOTE_SEEN ? jn_max(p->seen_until, of->label + 1) : p->seen_until;
    return 0;
}

static void breach(void *context, uint32_t number, jn_breach why, const char *path)
{
    (void)context, (void)why, (void)path;
    for (uint32_t i = 0; i < FILES; i++) { /* the user is warned */
        w.parts[number].must_reread[i] = false;
    }
}

/* ---------------------------------------------------------------- the parts */

static bool concerns(call c, uint32_t file)
{
    return c.path == file || c.path == FILES + (file / 2);
}

static void apply(uint64_t files[FILES], const done *d, size_t index)
{
    for (uint32_t i = 0; i < FILES; i++) {
        if (concerns(d->call, i) && d->call.mode != JN_CLAIM_READ) {
            files[i] = (d->call.mode == JN_CLAIM_APPEND ? files[i] * 1000003 : 0) + index + 1;
        }
    }
}

static void check_call(part *p, call c)
{
    for (uint32_t i = 0; i < FILES; i++) {
        p->must_reread[i] &= !concerns(c, i) || c.mode == JN_CLAIM_APPEND;
        for (uint32_t number = 0; concerns(c, i) && c.mode == JN_CLAIM_WRITE && number < w.count; number++) {
            part *other = &w.parts[number];

            if (!other->has_ended && other->must_reread[i] && (c.path < FILES || w.now < other->expiry)) {
                fail("reread", number, "will not find what it had read");
            }
            other->must_reread[i] = false;
        }
    }
    for (size_t i = 0; c.mode == JN_CLAIM_READ && p->claimer.part == JN_SCRIPT && i < w.history_count; i++) {
        done *d = &w.history[i];

        d->was_peeked |= d->part != JN_SCRIPT && d->call.mode != JN_CLAIM_READ && concerns(d->call, c.path);
    }
}

static void make_call(part *p)
{
    const call c = p->program[p->next];
    const uint64_t listings = p->listings;
    jn_claim_result result;

    if (jn_claim_path(&p->claimer, paths[c.path], c.mode, w.now, &result) != 0) {
        abort();
    }
    w.totals->covered += result.is_covered;
    if (result.is_covered && p->listings != listings) {
        fail("quiet", p->claimer.part, "lists claims for a read in its group");
    }
    if (result.must_wait) {
        w.totals->waits++;
        tell(p, "waits for", result.holder, paths[c.path]);
        return;
    }
    tell(p,
         c.mode == JN_CLAIM_READ     ? "reads"
         : c.mode == JN_CLAIM_APPEND ? "appends"
                                     : "writes",
         p->next, paths[c.path]);
    check_call(p, c);
    done *d = CAIRN_APPEND(w.history, w.history_count, w.history_capacity);

    if (d == NULL) {
        abort();
    }
    *d = (done){.call = c, .part = p->claimer.part, .label = p->claimer.label};
    memcpy(d->before, w.files, sizeof w.files);
    apply(w.files, d, w.history_count - 1);
    w.totals->calls++;
    p->next++;
}

/* The part will write such a file again before it reads it. */
static bool reads_own_file(const done *read)
{
    for (const done *d = w.history; d < read; d++) {
        if (d->part == read->part && d->label == read->label && !d->is_undone && d->call.mode == JN_CLAIM_WRITE &&
            concerns(d->call, read->call.path)) {
            return true;
        }
    }
    return false;
}

static void undo_call(part *p, done *d, uint64_t to)
{
    d->is_undone = true;
    for (uint32_t i = 0; i < FILES; i++) {
        if (concerns(d->call, i) && d->call.mode != JN_CLAIM_READ) {
            w.files[i] = d->before[i];
        } else if (concerns(d->call, i) && d->part != JN_SCRIPT && !reads_own_file(d)) {
            p->must_reread[i] = true;
        }
    }
    if (d->was_peeked && p->seen_until <= to) {
        fail("peek", d->part, "silently undoes what the script has read");
    }
}

/* The newest snapshot may be damaged, and is then set aside. */
static void roll_back(part *p)
{
    if (p->floor <= p->older.number && chance_one_in(&w.chance, 3)) {
        p->newest = p->older;
    }
    const uint64_t to = p->newest.number;

    tell(p, "rolls back to", to, "");
    p->expiry = w.now + JN_SECOND;
    jn_claimer_withdraw(&p->claimer, chance_one_in(&w.chance, 2) ? UINT64_MAX : 0);
    for (size_t i = p->claimer.bid_count; i-- > 0;) { /* a kill leaves the wishes behind */
        free(p->claimer.bids[--p->claimer.bid_count].first_open.cells);
    }
    for (size_t i = w.claim_count; i-- > 0;) {
        const jn_claim claim = w.claims[i];

        (void)jn_claimer_undo(&p->claimer, &claim, to, p->expiry);
    }
    for (size_t i = w.history_count; i-- > 0;) {
        if (w.history[i].part == p->claimer.part && w.history[i].label >= to && !w.history[i].is_undone) {
            undo_call(p, &w.history[i], to);
        }
    }
    for (size_t i = p->newest.history; to > 0 && p->open < FILES && i < w.history_count; i++) {
        const done *d = &w.history[i];

        if (d->part != p->claimer.part && d->call.mode != JN_CLAIM_READ && concerns(d->call, p->open) &&
            p->changed_until <= to) {
            fail("guard", p->claimer.part, "takes another part's change for a foreign one");
        }
    }
    jn_claimer_begin(&p->claimer, to);
    p->next = p->newest.next;
    p->cut.number = 0;
    w.totals->rollbacks++;
}

/* The guard is taken after the claim. */
static void cut(part *p)
{
    jn_claim_result result;

    p->is_asked = false;
    tell(p, "cuts", ++p->numbers, "");
    jn_claimer_begin(&p->claimer, p->numbers);
    if (p->open < FILES && jn_claim_path(&p->claimer, paths[p->open], JN_CLAIM_OPEN, w.now, &result) != 0) {
        abort();
    }
    p->cut = (snapshot){p->numbers, p->next, w.history_count};
}

static void act(part *p)
{
    const uint64_t choice = chance_below(&w.chance, 40);

    if (p->has_ended || p->is_busy) {
        return;
    }
    p->is_busy = true;
    w.now += TICK;
    if (choice == 0 && w.failures_left > 0) {
        w.failures_left--;
        roll_back(p);
    } else if (choice < 10 && p->cut.number != 0) {
        if (!chance_one_in(&w.chance, 6)) {
            tell(p, "commits", p->cut.number, "");
            p->older = p->newest;
            p->newest = p->cut;
        }
        p->cut.number = 0;
    } else if (choice < (p->is_asked ? 10 : 2) && p->cut.number == 0) {
        cut(p);
    } else if (p->next < CALLS) {
        make_call(p);
    } else if (choice == 39) {
        tell(p, "ends", 0, "");
        p->has_ended = true;
    }
    p->is_busy = false;
}

static void repeat_history(void)
{
    uint64_t files[FILES] = {0};

    for (size_t i = 0; i < w.history_count; i++) {
        const done *d = &w.history[i];

        if (d->is_undone) {
            continue;
        }
        if (d->call.mode == JN_CLAIM_READ && d->part != JN_SCRIPT && d->before[d->call.path] != files[d->call.path]) {
            fail("reads", d->part, "has read what was undone later");
        }
        apply(files, d, i);
    }
    if (memcmp(files, w.files, sizeof files) != 0) {
        fail("files", 0, "or another has lost a change, or kept an undone one");
    }
}

static void make_part(uint32_t number)
{
    static const jn_claim_mode modes[] = {JN_CLAIM_READ, JN_CLAIM_APPEND, JN_CLAIM_WRITE};
    part *p = &w.parts[number];
    const bool is_reader = chance_one_in(&w.chance, 2);

    w.boards[number] = (jn_board){p, digest, list, add, remove_claim, standing, raise_floor, ask, note, breach};
    p->claimer =
        (jn_claimer){.board = &w.boards[number],
                     .part = number,
                     .group_reads = (uint32_t)chance_below(&w.chance, 3) * (uint32_t)chance_below(&w.chance, 3),
                     .reads_extensions = !chance_one_in(&w.chance, 4)};
    p->open = (uint32_t)jn_min(chance_below(&w.chance, 2 * (uint64_t)FILES), FILES);
    for (size_t i = 0; i < CALLS; i++) {
        const jn_claim_mode mode = is_reader && !chance_one_in(&w.chance, 8)
                                       ? JN_CLAIM_READ
                                       : modes[chance_below(&w.chance, CAIRN_COUNT_OF(modes))];

        p->program[i] = (call){mode, (uint32_t)chance_below(&w.chance, mode == JN_CLAIM_WRITE ? FILES + 2 : FILES)};
    }
}

static bool have_all_ended(void)
{
    uint32_t ended = 0;

    for (uint32_t i = 0; i < w.count; i++) {
        ended += w.parts[i].has_ended;
    }
    return ended == w.count;
}

static void run(uint64_t seed, FILE *trace, void *one, seeds_outcome *outcome)
{
    memset(&w, 0, sizeof w);
    w.chance = chance_begin(seed);
    w.totals = one;
    w.outcome = outcome;
    w.trace = trace;
    w.count = (uint32_t)chance_between(&w.chance, 2, PARTS_MAX);
    w.failures_left = (uint32_t)chance_below(&w.chance, 8);
    (void)snprintf(outcome->world, sizeof outcome->world, "%" PRIu32 " parts", w.count);
    for (uint32_t i = 0; i < w.count; i++) {
        make_part(i);
    }
    while (outcome->broken == NULL && !have_all_ended()) {
        act(&w.parts[chance_below(&w.chance, w.count)]);
        if (++w.totals->events == EVENTS_MAX) {
            fail("liveness", 0, "or another waits for ever");
        }
    }
    repeat_history();
    outcome->digest = digest(w.files, sizeof w.files) + w.totals->events;
    for (uint32_t i = 0; i < w.count; i++) {
        jn_claimer_free(&w.parts[i].claimer);
        free(w.listed[i]);
    }
    free(w.claims);
    free(w.history);
}

static void add_totals(void *sum, const void *one)
{
    for (size_t i = 0; i < sizeof(totals) / sizeof(uint64_t); i++) {
        ((uint64_t *)sum)[i] += ((const uint64_t *)one)[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " events, %" PRIu64 " calls, %" PRIu64 " waits, %" PRIu64 " rollbacks, %" PRIu64
           " floors, %" PRIu64 " reads in groups\n",
           t->events, t->calls, t->waits, t->rollbacks, t->floors, t->covered);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {.name = "sim_claims",
                                    .help = "",
                                    .totals_bytes = sizeof(totals),
                                    .run = run,
                                    .add = add_totals,
                                    .print = print};

    return seeds_main(&kind, argc, argv);
}
