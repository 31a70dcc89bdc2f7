/* Grants claims (claims.h) without a lock. A part lists the claims of a key, adds its own, and
 * lists them again. Of two parts that do so at once, at least one sees the other. If both do, each
 * waits for the other's snapshot, and then the older wish comes first.
 *
 * A *key* is the digest of a path. A claim's `label` is the number of its part's last cut, so any
 * snapshot with a higher number commits it. A part's *standing* says which snapshot it has
 * committed, and its floor. A claim that must wait leaves a *wish* on the board, which keeps later
 * claims from overtaking it. Its *bid* is what its rank remembers of that wait. A *note* tells a
 * part's rollback about a claim that was granted beside its own.
 *
 * Nothing blocks here. A claim that must wait says so in its result, and the driver tries it again.
 *
 * jn_claim_path claims a path from the top down. A write to /w/out/a.dat claims /w, /w/out and the
 * extension .dat in /w/out as JN_CLAIM_PATH, and then the file as JN_CLAIM_WRITE. try_key does that
 * for one key, and `meet` deals with one claim of another part that is in the way. A rank that
 * reads many files of one directory or extension claims that *group* instead (claim_group). */
#include "transparent/journal/core/claims.h"

#include "foundation/base/array.h"

#include <errno.h>

#define WISH_NS   (2 * JN_SECOND) /* a wish that leaves a free key for so long is taken for dead */
#define GROUP_BIT (1U << JN_CLAIM_MODES)

/* One try of one key. */
typedef struct attempt {
    jn_claimer *claimer;
    const jn_board *board;
    const char *path;
    jn_claim own;
    uint64_t now;
    jn_bid *bid; /* NULL until it has to wait */
    const jn_claim *claims;
    size_t count;
    jn_claim_result *result;
    bool is_blocked;
    int failure;
} attempt;

/* Whether this is a mode in which a cut claims what the program has open. */
static bool is_open(jn_claim_mode mode)
{
    return mode == JN_CLAIM_OPEN || mode == JN_CLAIM_OPEN_READ || mode == JN_CLAIM_MAPPED;
}

static bool is_change(jn_claim_mode mode)
{
    return mode == JN_CLAIM_APPEND || mode == JN_CLAIM_WRITE || mode == JN_CLAIM_MAPPED;
}

/* Whether a claim of the mode `wanted` conflicts with this one. */
static bool must_wait_for(jn_claim_mode wanted, const jn_claim *claim)
{
    const jn_claim_mode held = claim->mode;

    switch (wanted) {
    case JN_CLAIM_WRITE:
        return true;
    case JN_CLAIM_APPEND:
        return is_change(held);
    case JN_CLAIM_READ:
        return held == JN_CLAIM_APPEND || held == JN_CLAIM_WRITE;
    case JN_CLAIM_PATH:
        return held == JN_CLAIM_WRITE || claim->rank == JN_GROUP;
    default:
        return false;
    }
}

/* A script that watches a step's log must not make the step take snapshots, or wait for the
 * script's. So its read gives up instead of waiting, and claims nothing. */
static bool only_peeks(const attempt *a)
{
    return a->own.part == JN_SCRIPT && a->own.mode == JN_CLAIM_READ;
}

/* Keeps the first failure of an attempt, and returns whether there has been none. */
static bool succeeds(attempt *a, int failure)
{
    a->failure = a->failure != 0 ? a->failure : failure;
    return a->failure == 0;
}

static bool is_other(const attempt *a, const jn_claim *claim)
{
    return !claim->is_wish && claim->part != a->own.part;
}

/* Whether the part may still roll back to before the claim. */
static bool is_live(attempt *a, const jn_claim *claim, jn_standing *standing)
{
    return succeeds(a, a->board->standing(a->board->context, claim->part, standing)) && !standing->has_ended &&
           (claim->mode == JN_CLAIM_REREAD || standing->floor <= claim->label);
}

/* Tied parts may read what the other changes, since both repeat their work or neither does. */
static bool is_read_in_tie(const attempt *a, const jn_claim *claim, const jn_standing *standing)
{
    const bool reads = a->own.mode == JN_CLAIM_READ || claim->mode == JN_CLAIM_READ || claim->mode == JN_CLAIM_REREAD;

    return reads && standing->goes_back_too && standing->committed <= claim->label;
}

static jn_bid *find_bid(const jn_claimer *claimer, const jn_claim *own)
{
    for (size_t i = 0; i < claimer->bid_count; i++) {
        if (claimer->bids[i].wish.key == own->key && claimer->bids[i].wish.mode == own->mode) {
            return &claimer->bids[i];
        }
    }
    return NULL;
}

/* Gives the attempt a bid unless it has one. Returns false after a failure. */
static bool has_bid(attempt *a)
{
    jn_claimer *claimer = a->claimer;

    if (a->bid != NULL) {
        return a->failure == 0;
    }
    a->bid = CAIRN_APPEND(claimer->bids, claimer->bid_count, claimer->bid_capacity);
    if (a->bid != NULL) {
        *a->bid = (jn_bid){.wish = a->own};
        a->bid->wish.label = a->now;
        a->bid->wish.is_wish = true;
    }
    return succeeds(a, a->bid == NULL ? ENOMEM : 0);
}

static void end_bid(jn_claimer *claimer, jn_bid *bid)
{
    claimer->board->remove(claimer->board->context, &bid->wish);
    free(bid->first_open.cells);
    *bid = claimer->bids[--claimer->bid_count];
}

static void block(attempt *a, uint32_t holder)
{
    a->is_blocked = true;
    a->result->holder = holder;
}

/* Whether the other part has claimed an open file again since this claim began to wait. Each
 * snapshot claims an open file anew. So a change waits for only one snapshot, by which the part may
 * have closed the file. */
static bool stays_open(attempt *a, const jn_claim *claim)
{
    if (!is_open(claim->mode) || !has_bid(a)) {
        return false;
    }
    jn_table *first = &a->bid->first_open;
    const uint32_t label = (uint32_t)claim->label + 1;

    if (jn_table_get(first, claim->part, 0) == 0) {
        (void)succeeds(a, jn_table_set(first, claim->part, 0, label) ? 0 : ENOMEM);
    }
    return label > jn_table_get(first, claim->part, 0);
}

/* Deals with a conflicting claim of another part. If a snapshot has committed it, that part's floor
 * is raised. Otherwise this attempt is blocked and asks for a snapshot, unless it must not wait or
 * none can come. A read that a rollback has undone (JN_CLAIM_REREAD) blocks until the time in its
 * label. `breach` warns the user that this part proceeds although that may harm the other. */
static void meet(attempt *a, const jn_claim *claim)
{
    const jn_board *board = a->board;
    jn_standing standing;

    a->result->is_fresh |= is_change(claim->mode);
    if (!is_live(a, claim, &standing) || is_read_in_tie(a, claim, &standing)) {
        return;
    }
    if (claim->mode == JN_CLAIM_REREAD) {
        if (a->now < claim->label) {
            block(a, claim->part);
        } else if (claim->rank != JN_READER_RANKS) { /* that of a directory only ever expires */
            board->breach(board->context, claim->part, claim->rank == JN_GROUP ? JN_BREACH_GROUP : JN_BREACH_NOT_REREAD,
                          a->path);
            board->remove(board->context, claim);
        }
    } else if (standing.committed > claim->label) {
        (void)succeeds(a, board->raise_floor(board->context, claim->part, standing.committed));
    } else if (only_peeks(a)) {
        block(a, claim->part);
        (void)succeeds(a, board->note(board->context, claim, JN_NOTE_SEEN, a->path));
    } else if (standing.is_unsavable && !is_open(claim->mode)) {
        /* No snapshot will come, so the part's floor goes above all that it has. */
        board->breach(board->context, claim->part, JN_BREACH_UNSAVABLE, a->path);
        (void)succeeds(a, board->raise_floor(board->context, claim->part, claim->label + 1));
    } else if (!standing.is_unsavable && !stays_open(a, claim)) {
        block(a, claim->part);
        board->ask(board->context, claim->part);
    }
}

/* Lists the claims of the key afresh, and meets those that conflict. */
static void meet_all(attempt *a)
{
    if (!succeeds(a, a->board->list(a->board->context, a->own.key, &a->claims, &a->count))) {
        return;
    }
    for (size_t i = 0; i < a->count; i++) {
        if (is_other(a, &a->claims[i]) && must_wait_for(a->own.mode, &a->claims[i])) {
            meet(a, &a->claims[i]);
        }
    }
}

/* Whether another part has an older wish, which this claim would keep waiting. */
static bool comes_first(const attempt *a, const jn_claim *wish)
{
    const uint64_t since = a->bid != NULL ? a->bid->wish.label : UINT64_MAX;
    const bool is_of_other = wish->is_wish && wish->part != a->own.part;
    const bool is_older = wish->label < since || (wish->label == since && wish->part < a->own.part);

    return is_of_other && is_older && !is_open(a->own.mode) && must_wait_for(wish->mode, &a->own);
}

/* Lets an older wish have the key first. That is of no use if the wish must wait for this part's
 * next snapshot anyway. */
static void yield_to(attempt *a, const jn_claim *wish)
{
    bool is_awaited = false; /* the wish waits for a snapshot of this part that has been begun */
    jn_standing standing;

    for (size_t i = 0; i < a->count; i++) {
        const jn_claim *claim = &a->claims[i];
        const bool is_held_here = !claim->is_wish && claim->part == a->own.part;

        if (!is_held_here || is_open(claim->mode) || !must_wait_for(wish->mode, claim)) {
            continue;
        }
        if (claim->mode == JN_CLAIM_REREAD || claim->label >= a->own.label) {
            return;
        }
        is_awaited |= is_live(a, claim, &standing) && standing.committed <= claim->label && !standing.is_unsavable;
    }
    if (only_peeks(a)) {
        block(a, wish->part);
        return;
    }
    if (!has_bid(a)) {
        return;
    }
    if (is_awaited || a->bid->free_since == 0) {
        a->bid->free_since = a->now;
    }
    if (is_awaited) { /* the wish may be dead, and the last cut abandoned */
        a->board->ask(a->board->context, a->own.part);
    }
    if (a->now - a->bid->free_since < WISH_NS) {
        block(a, wish->part);
    } else {
        a->board->remove(a->board->context, wish);
    }
}

/* Leaves the notes that are due because `changer` changes a file while `user` has it open, or reads
 * it. */
static void relate(attempt *a, const jn_claim *changer, const jn_claim *user, bool is_user_committed)
{
    const jn_board *board = a->board;
    const bool appends = changer->mode == JN_CLAIM_APPEND;
    const bool reads = user->mode == JN_CLAIM_READ || user->mode == JN_CLAIM_OPEN_READ;

    if (user->mode == JN_CLAIM_MAPPED) {
        (void)succeeds(a, board->note(board->context, user, JN_NOTE_MIXED, a->path));
        (void)succeeds(a, board->note(board->context, changer, JN_NOTE_MIXED, a->path));
    } else if (is_open(user->mode)) {
        (void)succeeds(a, board->note(board->context, user, appends ? JN_NOTE_APPENDED : JN_NOTE_CHANGED, a->path));
    }
    if (reads && appends && user->part != JN_SCRIPT) {
        (void)succeeds(a, board->note(board->context, user, JN_NOTE_GROWN, a->path));
    }
    if (reads && !is_user_committed) {
        (void)succeeds(a, board->note(board->context, changer, JN_NOTE_SEEN, a->path));
    }
}

static bool is_use(jn_claim_mode mode)
{
    return mode == JN_CLAIM_READ || is_open(mode);
}

/* Whether the granted claim repeats the read of a file or a group that a rollback has undone. */
static bool repeats_read(const jn_claim *own, const jn_claim *claim)
{
    const bool is_same_reader = claim->rank == own->rank && own->rank != JN_READER_RANKS;

    return own->mode == JN_CLAIM_READ && claim->mode == JN_CLAIM_REREAD && is_same_reader;
}

/* Leaves notes about the claims that the granted one lives beside. */
static void leave_notes(attempt *a)
{
    const jn_claim *own = &a->own;
    jn_standing standing;

    for (size_t i = 0; i < a->count; i++) {
        const jn_claim *claim = &a->claims[i];
        const bool changes_used = is_change(own->mode) && is_use(claim->mode);
        const bool uses_changed = is_use(own->mode) && is_change(claim->mode);

        if (!is_other(a, claim)) {
            if (repeats_read(own, claim)) {
                a->board->remove(a->board->context, claim);
            }
        } else if (changes_used && is_live(a, claim, &standing) && !is_read_in_tie(a, claim, &standing)) {
            if (claim->mode != JN_CLAIM_MAPPED || standing.committed <= claim->label) {
                relate(a, own, claim, standing.committed > claim->label);
            }
        } else if (uses_changed && is_live(a, claim, &standing)) {
            if (standing.committed <= claim->label && !is_read_in_tie(a, claim, &standing)) {
                relate(a, claim, own, false);
            }
        }
    }
}

/* Puts the wish of a blocked claim on the board, and tells the driver to try again. */
static void post_wish(attempt *a)
{
    bool is_listed = false;

    if (only_peeks(a) || !has_bid(a)) {
        return;
    }
    for (size_t i = 0; i < a->count; i++) {
        const jn_claim *claim = &a->claims[i];

        is_listed |= claim->is_wish && claim->part == a->own.part && claim->label == a->bid->wish.label;
    }
    a->bid->tried_at = a->now;
    a->result->must_wait = succeeds(a, is_listed ? 0 : a->board->add(a->board->context, &a->bid->wish));
}

/* Tries to get the claim a->own. `held` has a bit for each mode in which the rank has its key. */
static void try_key(attempt *a, uint32_t held)
{
    const uint32_t bit = 1U << a->own.mode;

    a->bid = find_bid(a->claimer, &a->own);
    meet_all(a);
    if (a->is_blocked && a->bid != NULL) {
        a->bid->free_since = 0;
    }
    for (size_t i = 0; !a->is_blocked && a->failure == 0 && i < a->count; i++) {
        if (comes_first(a, &a->claims[i])) {
            yield_to(a, &a->claims[i]);
        }
    }
    /* Another part may have added its claim at the same time, so the claims are listed again. */
    if (!a->is_blocked && (held & bit) == 0 && a->failure == 0 &&
        succeeds(a, a->board->add(a->board->context, &a->own))) {
        meet_all(a);
    }
    if (a->failure != 0) {
        return;
    }
    if (a->is_blocked) {
        post_wish(a);
    } else {
        leave_notes(a);
        (void)succeeds(a, jn_table_set(&a->claimer->held, a->own.key, 0, held | bit) ? 0 : ENOMEM);
    }
    if (a->bid != NULL) {
        a->result->waited += a->now - jn_min(a->now, a->bid->wish.label);
    }
    if (a->bid != NULL && !a->is_blocked) {
        end_bid(a->claimer, a->bid);
    }
}

uint64_t jn_claim_key(const jn_board *board, const char *path, size_t length)
{
    return board->digest(path, length);
}

/* The mode in which the directories above a path are claimed. */
static jn_claim_mode mode_above(jn_claim_mode mode)
{
    if (mode == JN_CLAIM_MAPPED) {
        return JN_CLAIM_OPEN;
    }
    return is_change(mode) ? JN_CLAIM_PATH : mode;
}

/* The key of the files in the path's directory that have its extension. One that begins with a
 * digit, as in `out.17`, counts as no extension. */
static uint64_t extension_key(const jn_board *board, const char *path)
{
    const char *name = strrchr(path, '/');
    const char *dot = strrchr(name, '.');
    const char *extension = dot == NULL || (dot[1] >= '0' && dot[1] <= '9') ? "" : dot;

    return (3 * board->digest(path, (size_t)(name - path))) + board->digest(extension, strlen(extension));
}

/* Whether another part changes files of the group, has one open, or waits to change one. */
static bool is_contested(attempt *a)
{
    jn_standing standing;

    if (!succeeds(a, a->board->list(a->board->context, a->own.key, &a->claims, &a->count))) {
        return true;
    }
    for (size_t i = 0; i < a->count; i++) {
        const jn_claim *claim = &a->claims[i];
        const bool reads =
            claim->mode == JN_CLAIM_READ || claim->mode == JN_CLAIM_OPEN_READ || claim->mode == JN_CLAIM_REREAD;

        /* A part that cannot be saved has its floor above the claims that it still uses. */
        if (claim->part != a->own.part && !reads &&
            (is_live(a, claim, &standing) || a->failure != 0 ||
             (!standing.has_ended && standing.committed <= claim->label))) {
            return true;
        }
    }
    return false;
}

static bool holds_group(const jn_claimer *claimer, uint64_t key)
{
    return (jn_table_get(&claimer->held, key, 0) & GROUP_BIT) != 0;
}

/* Whether the rank holds a group that the path belongs to. */
static bool is_covered(const jn_claimer *claimer, const char *path)
{
    for (const char *end = path; (end = strchr(end + 1, '/')) != NULL;) {
        if (holds_group(claimer, jn_claim_key(claimer->board, path, (size_t)(end - path)))) {
            return true;
        }
    }
    return holds_group(claimer, extension_key(claimer->board, path));
}

/* Whether the script has read this file before since its cut. Such reads do not count towards a
 * group, since a script that watches one file must not make a step wait to append to it. */
static bool is_watched(jn_claimer *claimer, const char *path)
{
    if (claimer->part != JN_SCRIPT) {
        return false;
    }
    const uint64_t key = jn_claim_key(claimer->board, path, strlen(path));

    return jn_table_get(&claimer->reads, key, 1) != 0 || !jn_table_set(&claimer->reads, key, 1, 1);
}

/* Counts a read in a group, and claims the group if that is due. Returns whether the rank has got
 * it. A larger group takes more reads. This claim never waits: where it is refused, the files are
 * claimed one by one. */
static bool claim_group(attempt *a, uint32_t height)
{
    jn_claimer *claimer = a->claimer;
    const uint64_t key = a->own.key;
    const uint32_t held = jn_table_get(&claimer->held, key, 0);
    const uint32_t reads = jn_table_get(&claimer->reads, key, 0) + 1;
    const bool is_due = reads > height * claimer->group_reads || jn_table_get(&claimer->groups, key, 0) != 0;

    a->own.rank = JN_GROUP;
    /* As in try_key, the claims are listed before and after this one is added. */
    const bool is_granted =
        is_due && !is_contested(a) && succeeds(a, a->board->add(a->board->context, &a->own)) && !is_contested(a);
    const bool is_stored = jn_table_set(&claimer->reads, key, 0, is_due ? 0 : reads) &&
                           (!is_due || jn_table_set(&claimer->groups, key, 0, is_granted)) &&
                           (!is_granted || jn_table_set(&claimer->held, key, 0, held | GROUP_BIT));

    return succeeds(a, is_stored ? 0 : ENOMEM) && is_granted;
}

/* The claim of the path itself at height 0, of its extension at height 1, and above that of the
 * directory that is the path's first `length` bytes. */
static jn_claim claim_at(const jn_claimer *claimer, const char *path, size_t length, uint32_t height,
                         jn_claim_mode mode)
{
    const jn_board *board = claimer->board;

    return (jn_claim){.key = height == 1 ? extension_key(board, path) : jn_claim_key(board, path, length),
                      .label = claimer->label,
                      .part = claimer->part,
                      .rank = height == 0 && mode == JN_CLAIM_READ ? claimer->rank % JN_READER_RANKS : JN_READER_RANKS,
                      .mode = height == 0 ? mode : mode_above(mode)};
}

int jn_claim_path(jn_claimer *claimer, const char *path, jn_claim_mode mode, uint64_t now, jn_claim_result *result)
{
    const bool reads = mode == JN_CLAIM_READ;
    uint32_t height = 1;

    *result = (jn_claim_result){.is_covered = reads && is_covered(claimer, path)};
    bool may_group = reads && !result->is_covered && !is_watched(claimer, path);

    for (const char *at = path; *at != '\0'; at++) {
        height += *at == '/';
    }
    for (size_t length = 0; !result->is_covered && height-- > 0;) {
        length += height != 1 ? 1 + strcspn(path + length + 1, "/") : 0;
        const jn_claim own = claim_at(claimer, path, length, height, mode);
        const uint32_t held = jn_table_get(&claimer->held, own.key, 0);
        /* No call changes an extension as a whole, so reads of single files need no claim there. */
        const bool is_needed = height != 1 || !(reads || mode == JN_CLAIM_OPEN_READ);
        attempt a = {
            .claimer = claimer, .board = claimer->board, .path = path, .own = own, .now = now, .result = result};

        if ((held & (1U << JN_CLAIM_WRITE)) != 0) { /* that covers all below it */
            return 0;
        }
        /* A read of the file itself is tried each time, since another part may have appended to
         * it. */
        if (is_needed && ((held & (1U << own.mode)) == 0 || (height == 0 && reads))) {
            try_key(&a, held);
        }
        /* A blocked read of the script continues without a claim, and so must claim no group. */
        may_group &= !a.is_blocked && a.failure == 0;
        const bool is_group = height > 1 || (height == 1 && claimer->reads_extensions);
        const bool has_group = may_group && is_group && claim_group(&a, height);

        if (has_group || a.failure != 0 || result->must_wait) {
            return a.failure;
        }
    }
    return 0;
}

int jn_claimer_undo(const jn_claimer *claimer, const jn_claim *claim, uint64_t snapshot, uint64_t expiry)
{
    const jn_board *board = claimer->board;
    jn_claim again = *claim;
    const bool is_of_this_step = claim->part == claimer->part && claim->part != JN_SCRIPT && !claim->is_wish;
    const bool is_undone_read = claim->mode == JN_CLAIM_READ && claim->label >= snapshot;
    const bool expires_early = claim->mode == JN_CLAIM_REREAD && claim->label < expiry;

    if (!is_of_this_step || !(is_undone_read || expires_early)) {
        return 0;
    }
    again.mode = JN_CLAIM_REREAD;
    again.label = expiry;
    const int failure = board->add(board->context, &again);

    if (failure == 0 && claim->mode == JN_CLAIM_REREAD) {
        board->remove(board->context, claim);
    }
    return failure;
}

void jn_claimer_begin(jn_claimer *claimer, uint64_t label)
{
    free(claimer->held.cells);
    free(claimer->reads.cells);
    claimer->held = claimer->reads = (jn_table){0};
    claimer->label = label;
}

void jn_claimer_withdraw(jn_claimer *claimer, uint64_t before)
{
    for (size_t i = claimer->bid_count; i-- > 0;) {
        if (claimer->bids[i].tried_at < before) {
            end_bid(claimer, &claimer->bids[i]);
        }
    }
}

void jn_claimer_free(jn_claimer *claimer)
{
    jn_claimer_withdraw(claimer, UINT64_MAX);
    jn_claimer_begin(claimer, 0);
    free(claimer->groups.cells);
    claimer->groups = (jn_table){0};
    free(claimer->bids);
    claimer->bids = NULL;
    claimer->bid_capacity = 0;
}
