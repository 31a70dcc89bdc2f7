/* Lets the calls on one name take turns, so that the name cannot change between the journal's look
 * at it and the call (turns.h). What a call relies on or changes is called its needs
 * (core/needs.h). It gets its turn when two things hold:
 *
 *   - No earlier call of this rank, in journal->turns, has needs that conflict with its own.
 *   - It has locked its cells, the bytes that stand for its names in a file that all ranks and
 *     parts of the run share (store/cells.h). A rank that is alone in its run skips this.
 *
 * The kernel does not tell the journal when a resumed call returns. So the turn ends at the
 * thread's next call, or when a periodic look finds that the call has had its effect or the thread
 * has left it.
 *
 * Suppose that two ranks create `out` at once. The first gets the turn, records that the name is
 * free, and is resumed. When its journal sees the new file, it records the inode and unlocks. Only
 * now is the second call decoded for good, as an open of a file that exists. */
#include "transparent/journal/turns.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/host/mount.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"
#include "transparent/journal/store/cells.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

/* Times are in seconds. The pause between two looks for a result, or two tries to get a turn, is a
 * quarter of the time that has passed so far, within these bounds. */
#define PAUSE_MIN      0.0003
#define PAUSE_MAX      0.05
#define PAUSE_UNWANTED 0.01 /* at least, if no other call can be waiting */
#define LONG_WAIT      1.0  /* so often a waiter asks whether the holder's step has ended */

#define PAUSE_PER_TRY 4 /* a refused try lengthens the pause by so many times its own duration */

/* A thread is taken to have left its call after so many clock ticks in user mode, or after so long
 * a sleep on a host that hides in which call it sleeps. */
#define USER_TICKS   2 /* one could come from rounding */
#define LOCAL_SLEEP  0.02
#define REMOTE_SLEEP 1.0

/* Two symbolic links lie beside the file of the cells. Their targets are the names of the first
 * host that has used the cells, and of the one that has warned about them. */
#define HOST_NAME   JN_CELLS_NAME "-host"
#define WARNED_NAME JN_CELLS_NAME "-warned"

typedef enum turn_phase {
    WAITING,   /* for other turns */
    RECORDING, /* the call is being recorded */
    RESUMED,   /* the kernel is making it */
    CANCELLED  /* it is recorded, and waits for its restart */
} turn_phase;

/* A name on which the call is to have an effect. */
typedef struct watched_name {
    char *path;
    jn_state before;
    jn_effect effect;
} watched_name;

/* What the segment says of the call. */
typedef enum announcement { NOTHING, CHANGE, CREATION, TEMPORARY_CREATION } announcement;

typedef struct jn_turn {
    pid_t thread;
    int number;
    uint64_t arguments[6];
    turn_phase phase;
    jn_scope scope;
    jn_needs needs;
    jn_cells cells;
    bool is_remote;      /* one of its names is on a network file system */
    bool is_wanted;      /* another call waits for it, or one of another rank may */
    double since, due;   /* the start of its phase, and its next look */
    unsigned long_waits; /* how often it has waited for LONG_WAIT */
    uint64_t ticks;      /* its thread's user time at the first look, plus 1; 0 before that */
    watched_name names[JN_NAMES_MAX];
    size_t name_count;
    announcement announced;
    jn_creation creation;
    bool leaves_whiteout; /* it is a rename, which also makes `creation` under its first name */
} jn_turn;

static jn_turn *find_turn(const cairn_journal *journal, pid_t thread)
{
    for (size_t i = 0; i < journal->turns.count; i++) {
        if (journal->turns.items[i].thread == thread && journal->turns.items[i].phase != CANCELLED) {
            return &journal->turns.items[i];
        }
    }
    return NULL;
}

static void require(bool holds, const char *rule)
{
    if (!holds) {
        cairn_broken("the journal's turns: %s", rule);
    }
}

/* Sets the time of the turn's next try, or of the next look for its result. */
static void plan_look(jn_turn *turn)
{
    const double now = cairn_monotonic();
    const bool is_urgent = turn->is_wanted || turn->phase == WAITING;
    const double least = is_urgent ? PAUSE_MIN : PAUSE_UNWANTED;
    double pause = (now - turn->since) / 4;

    if (is_urgent && pause > PAUSE_MAX) {
        pause = PAUSE_MAX;
    }
    turn->due = now + (pause > least ? pause : least);
}

static void forget_names(jn_turn *turn)
{
    while (turn->name_count > 0) {
        free(turn->names[--turn->name_count].path);
    }
}

/* ---------------------------------------------------------------- other ranks and parts */

/* Whether no other rank or part of the run can make a call, so that the cells need no locks. A
 * script `is_alone` if it had no running step at its last cut. */
static bool is_only_journal(const cairn_journal *journal)
{
    return journal->options.ranks == 1 && (journal->sharing == NULL || journal->sharing->is_alone);
}

static const char *path_of(const cairn_journal *journal, const char *name, char path[static CAIRN_PATH_BYTES])
{
    return cairn_path_join(path, journal->sharing != NULL ? journal->sharing->claims : journal->directory, name);
}

/* Warns that the locks do not keep all other ranks out. Only the rank that makes the link
 * WARNED_NAME does so, and thus once in a run. */
static void warn_of_disorder(const cairn_journal *journal, const char *reason)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char text[600];

    CAIRN_DEBUG(DEBUG_JOURNAL, "expected locks that keep all other ranks out, but %s", reason);
    if (symlink(cairn_host_name(host), path_of(journal, WARNED_NAME, path)) != 0 && errno == EEXIST) {
        return;
    }
    (void)snprintf(text, sizeof text,
                   "%s. If two ranks create, rename or remove the same file at the same moment, it may be "
                   "impossible to roll that file back",
                   reason);
    journal->options.warn(journal->options.context, text);
}

/* A frozen rank or a lost host of this step still has locks, which nobody else can release. So the
 * file is removed, and the locks stay with the old inode. The next turn creates a new file. */
static void abandon_cells(const cairn_journal *journal, const jn_cells *cells, uint32_t step)
{
    char path[CAIRN_PATH_BYTES];

    if (!jn_cells_are_at(cells, path_of(journal, JN_CELLS_NAME, path))) {
        return;
    }
    CAIRN_DEBUG(DEBUG_JOURNAL, "expected no turn of step %u, found one, and replaces %s", step, path);
    warn_of_disorder(journal, "a lost rank has left locks behind, so all locks are renewed now");
    (void)unlink(path);
}

/* The undo of a run or a script always removes the file of the cells. A step does that only if its
 * own earlier launch still has a lock, since other steps are using the file. */
void jn_reset_turns(const cairn_journal *journal)
{
    const uint32_t step = journal->options.step;
    char path[CAIRN_PATH_BYTES];

    if (journal->options.rank != 0) {
        return;
    }
    if (step == 0) {
        (void)unlink(path_of(journal, JN_CELLS_NAME, path));
        (void)unlink(path_of(journal, HOST_NAME, path));
        return;
    }
    jn_cells cells = {.fd = open(path_of(journal, JN_CELLS_NAME, path), O_RDWR | O_CLOEXEC)};

    if (jn_cells_next_holder(&cells, step) == step) {
        abandon_cells(journal, &cells, step);
    }
    jn_cells_unlock(&cells);
}

/* Checks now and then whether a waiting turn is blocked by a step that is over. No undo would come
 * to remove that step's locks. */
static void look_for_ended_holder(const cairn_journal *journal, jn_turn *turn)
{
    if (journal->sharing == NULL || cairn_monotonic() - turn->since < LONG_WAIT * (turn->long_waits + 1)) {
        return;
    }
    turn->long_waits++;
    uint32_t step = jn_cells_next_holder(&turn->cells, 1);

    while (step != JN_NO_HOLDER && !jn_part_has_ended(journal->sharing, step)) {
        step = jn_cells_next_holder(&turn->cells, step + 1);
    }
    /* It may have unlocked just before its end. */
    if (step != JN_NO_HOLDER && jn_cells_next_holder(&turn->cells, step) == step) {
        abandon_cells(journal, &turn->cells, step);
    }
}

/* Whether this host was the first to use the cells. The first one that asks makes HOST_NAME. */
static bool is_first_host(const cairn_journal *journal)
{
    char path[CAIRN_PATH_BYTES];
    char own[CAIRN_HOST_NAME_BYTES];
    char first[CAIRN_HOST_NAME_BYTES] = "";

    if (symlink(cairn_host_name(own), path_of(journal, HOST_NAME, path)) == 0) {
        return true;
    }
    return readlink(path, first, sizeof first - 1) > 0 && strcmp(first, own) == 0;
}

/* Warns if locks fail, or if they do not reach a second host that uses them. `failure` is the
 * result of jn_cells_lock. */
static void check_locks(cairn_journal *journal, const jn_cells *cells, int failure)
{
    jn_turns *turns = &journal->turns;
    char reason[200];

    if (failure == ENOENT && jn_has_lost_dir(journal)) {
        return;
    }
    if (failure != 0 && turns->locks != JN_LOCKS_FAIL) {
        turns->locks = JN_LOCKS_FAIL;
        (void)snprintf(reason, sizeof reason, "files in the run's directory cannot be locked (%s)", strerror(failure));
        warn_of_disorder(journal, reason);
    }
    if (turns->locks != JN_LOCKS_UNTRIED) {
        return;
    }
    turns->locks = JN_LOCKS_WORK;
    if (cairn_lock_reach_of(cells->fd) == CAIRN_LOCKS_ONE_HOST && !is_first_host(journal)) {
        warn_of_disorder(journal, "locks in the run's directory do not reach other hosts, because it is mounted "
                                  "with nolock, local_lock or localflock, or without tuneUseGlobalFileLocks");
    }
}

/* A turn carries the Lamport clock as a message does, so its entries follow all earlier changes. */
static void receive_clock(const cairn_journal *journal, jn_turn *turn, const char *path)
{
    const uint64_t received = jn_cells_read_clock(&turn->cells, path, &turn->needs);
    uint64_t own = atomic_load(journal->options.clock);

    while (own < received && !atomic_compare_exchange_weak(journal->options.clock, &own, received)) {
    }
}

static void send_clock(const cairn_journal *journal, const jn_turn *turn)
{
    if (turn->cells.fd < 0) {
        return;
    }
    const int failure = jn_cells_write_clock(&turn->cells, &turn->needs, atomic_load(journal->options.clock));

    if (failure != 0) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "the turn of thread %d passes no clock on: %s", turn->thread, strerror(failure));
    }
}

/* Returns false if the turn must wait. If the file cannot be locked at all, the call goes on
 * without the locks. */
static bool lock_cells(cairn_journal *journal, jn_turn *turn)
{
    char path[CAIRN_PATH_BYTES];
    const int failure = jn_cells_lock(&turn->cells, path_of(journal, JN_CELLS_NAME, path), &turn->needs);

    if (failure == EAGAIN) {
        look_for_ended_holder(journal, turn);
        return false;
    }
    check_locks(journal, &turn->cells, failure);
    if (failure == 0) {
        receive_clock(journal, turn, path);
        turn->is_wanted = true;
    }
    return true;
}

/* ---------------------------------------------------------------- results */

static bool shows_effect(const watched_name *name)
{
    jn_state now;

    return jn_look(name->path, &now) == 0 && jn_has_effect(name->effect, &name->before, &now);
}

static bool has_succeeded(const jn_turn *turn)
{
    for (size_t i = 0; i < turn->name_count; i++) {
        if (!shows_effect(&turn->names[i])) {
            return false;
        }
    }
    return turn->name_count > 0;
}

/* Records which node a creation has made, or which names a failed call has left unchanged. A
 * removal, rename or link that has succeeded needs no further entry. If a result cannot be
 * recorded, the undo allows for both outcomes, as it does after a kill. */
static void record_result(cairn_journal *journal, const jn_turn *turn)
{
    /* That the run owns a new temporary file is noted before the result. After a kill, the undo
     * completes only the creations that have no result. */
    if (turn->announced == TEMPORARY_CREATION) {
        jn_own(journal, turn->names[0].path);
    }
    if (turn->announced != CHANGE) {
        (void)jn_created(&journal->recorder, turn->names[0].path, &turn->creation);
        return;
    }
    if (turn->leaves_whiteout && shows_effect(&turn->names[0])) {
        (void)jn_created(&journal->recorder, turn->names[0].path, &turn->creation);
    }
    for (const watched_name *name = turn->names; name < turn->names + turn->name_count; name++) {
        if (name->effect == JN_EFFECT_REPLACES && !shows_effect(name)) {
            (void)jn_note_unchanged(&journal->recorder, name->path, &name->before);
        }
    }
}

/* Ends a turn in any phase. Later turns move up in the array, so loops that call this run
 * backwards. */
static void end_turn(cairn_journal *journal, jn_turn *turn)
{
    jn_turns *turns = &journal->turns;

    if (turn->phase == RESUMED && turn->announced != NOTHING) {
        record_result(journal, turn);
        send_clock(journal, turn);
    }
    jn_cells_unlock(&turn->cells);
    forget_names(turn);
    turns->count--;
    memmove(turn, turn + 1, (size_t)(turns->items + turns->count - turn) * sizeof *turn);
}

/* Whether the thread has probably left its call. A call without an effect leaves no trace, and its
 * thread may compute for hours afterwards. The kernel does not tell where a running thread is, but
 * time in user mode shows that it is no longer in the call. `ticks` is UINT64_MAX if it is
 * unknown. */
static bool has_moved_on(jn_turn *turn, jn_whereabouts found, uint64_t ticks)
{
    if (found == JN_SLEEPS_UNSEEN) {
        return cairn_monotonic() - turn->since > (turn->is_remote ? REMOTE_SLEEP : LOCAL_SLEEP);
    }
    if (ticks == UINT64_MAX) {
        return false;
    }
    if (turn->ticks == 0) {
        turn->ticks = ticks + 1;
    }
    return ticks + 1 >= turn->ticks + USER_TICKS;
}

/* Ends the turn if its call is over. It relies on has_moved_on's guess only if another call may be
 * waiting. A call is also over if all its names show their effects. */
static void look_for_result(cairn_journal *journal, jn_turn *turn)
{
    uint64_t ticks = UINT64_MAX;
    const jn_whereabouts found =
        has_succeeded(turn) ? JN_HAS_LEFT_CALL : jn_find_thread(turn->thread, turn->number, turn->arguments, &ticks);

    if (found == JN_HAS_LEFT_CALL) {
        end_turn(journal, turn);
        return;
    }
    if (!turn->is_wanted || !has_moved_on(turn, found, ticks)) {
        plan_look(turn);
        return;
    }
    if (!has_succeeded(turn)) { /* its failure is likely and not proved, so the result stays open */
        turn->announced = NOTHING;
    }
    end_turn(journal, turn);
}

void jn_end_turn(cairn_journal *journal, pid_t thread)
{
    jn_turn *turn = find_turn(journal, thread);

    if (turn != NULL) {
        end_turn(journal, turn);
    }
}

void jn_cancel_turn(cairn_journal *journal, pid_t thread)
{
    jn_turn *turn = find_turn(journal, thread);

    if (turn != NULL) {
        turn->phase = CANCELLED;
        turn->due = (double)INFINITY;
    }
}

void jn_end_cancellation(cairn_journal *journal, pid_t thread, bool is_restarted)
{
    for (size_t i = journal->turns.count; i-- > 0;) {
        jn_turn *turn = &journal->turns.items[i];

        if (turn->thread == thread && turn->phase == CANCELLED) {
            turn->phase = RESUMED;
            turn->since = cairn_monotonic();
            plan_look(turn);
            if (!is_restarted) {
                end_turn(journal, turn);
            }
        }
    }
}

void jn_finish_turns(cairn_journal *journal, bool all)
{
    for (size_t i = journal->turns.count; i-- > 0;) {
        jn_turn *turn = &journal->turns.items[i];

        if (turn->phase == RESUMED && (all || has_succeeded(turn))) {
            end_turn(journal, turn);
        }
    }
}

void jn_review_turns(cairn_journal *journal)
{
    for (size_t i = journal->turns.count; i-- > 0;) {
        jn_turn *turn = &journal->turns.items[i];

        if (turn->phase == RESUMED && cairn_monotonic() >= turn->due) {
            look_for_result(journal, turn);
        }
    }
}

double jn_turns_due(const cairn_journal *journal)
{
    double due = (double)INFINITY;

    for (size_t i = 0; i < journal->turns.count; i++) {
        if (journal->turns.items[i].due < due) {
            due = journal->turns.items[i].due;
        }
    }
    return due;
}

void jn_forget_turns(cairn_journal *journal)
{
    while (journal->turns.count > 0) {
        end_turn(journal, &journal->turns.items[0]);
    }
    free(journal->turns.items);
    journal->turns = (jn_turns){0};
}

/* ---------------------------------------------------------------- taking turns */

/* Whether an earlier turn of this rank is in the way. Its result is then looked for sooner. */
static bool queue_up(cairn_journal *journal, const jn_turn *turn)
{
    bool is_behind = false;

    for (jn_turn *earlier = journal->turns.items; earlier < turn; earlier++) {
        if (jn_needs_conflict(&earlier->needs, &turn->needs)) {
            if (!earlier->is_wanted && earlier->phase != CANCELLED) {
                earlier->due = 0;
            }
            earlier->is_wanted = true;
            is_behind = true;
        }
    }
    return is_behind;
}

/* Returns whether the call has its turn now. Otherwise it plans the next try. */
static bool try_turn(cairn_journal *journal, jn_turn *turn)
{
    if (turn->phase == RECORDING) {
        return true;
    }
    const double now = cairn_monotonic();

    if (turn->cells.fd >= 0 && now < turn->due) { /* each try may be a request to a server */
        return false;
    }
    bool is_free = !queue_up(journal, turn);

    if (is_free && !is_only_journal(journal)) {
        is_free = lock_cells(journal, turn);
    }
    if (!is_free) {
        plan_look(turn);
        /* A slow server must have time for the call that holds the turn. */
        turn->due += PAUSE_PER_TRY * (cairn_monotonic() - now);
        return false;
    }
    turn->phase = RECORDING;
    turn->due = now;
    return true;
}

bool jn_has_asked_for_turn(const cairn_journal *journal, pid_t thread)
{
    const jn_turn *turn = find_turn(journal, thread);

    return turn != NULL && turn->phase != RESUMED;
}

bool jn_try_turn(cairn_journal *journal, pid_t thread)
{
    return jn_has_asked_for_turn(journal, thread) && try_turn(journal, find_turn(journal, thread));
}

/* Returns a number that stands for a file on all hosts that can reach it. That is its inode,
 * combined with the host for a local disk other than DIR's. If each client invents its own inode
 * numbers, it is a digest of the path. `path` may be NULL. */
static uint64_t key_of(cairn_journal *journal, const char *path, const jn_state *state, bool is_local)
{
    const jn_disk *disk = &journal->disk;
    jn_turns *turns = &journal->turns;
    char parent[CAIRN_PATH_BYTES];

    if (is_local) {
        return state->inode ^ (state->device != disk->shared_device ? disk->files.host : 0);
    }
    if (path == NULL || strlen(path) >= sizeof parent) {
        return state->inode;
    }
    if (turns->remote_device != state->device) {
        turns->remote_device = state->device;
        turns->is_by_path = cairn_fs_invents_inodes(cairn_path_parent(parent, path));
    }
    return turns->is_by_path ? disk->files.digest(path, strlen(path)) : state->inode;
}

/* Adds to the turn what the call needs of each name. It needs the regular file that has the name
 * too, if its record reads that file's old size or bytes (`reading`). A call that moves a directory
 * needs all cells exclusively, and one whose path leads nowhere shares them all. */
static void find_needs(cairn_journal *journal, const jn_intent *intent, jn_turn *turn)
{
    const jn_disk *disk = &journal->disk;
    const uint32_t rank = journal->options.rank;

    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_location *location = intent->locations[i];
        uint64_t device = 0;

        if (location == NULL || location->path == NULL) {
            continue;
        }
        const bool is_local = jn_kind_above(disk, location->path, &device) == CAIRN_FS_LOCAL;
        const uint64_t host = is_local && device != disk->shared_device ? disk->files.host : 0;
        const jn_spot spot = {.path = location->path, .state = location->state};
        const jn_reading reading = jn_reading_by_name(&location->state, intent->effects[i]);

        if (reading != JN_READING_NONE) {
            jn_need_file(&turn->needs, key_of(journal, location->path, &location->state, is_local), rank, reading);
        }
        jn_need_name(&turn->needs, &disk->files, host, &spot, intent->effects[i]);
        turn->is_remote |= !is_local;
    }
    if (intent->scope == JN_SCOPE_TREE || intent->scope == JN_SCOPE_UNKNOWN) {
        jn_need_all(&turn->needs, intent->scope == JN_SCOPE_TREE);
    }
}

/* Remembers what the names hold now, so that the call's effect can be recognised. Returns false if
 * there is no memory. */
static bool watch_names(jn_turn *turn, const jn_intent *intent)
{
    forget_names(turn);
    turn->scope = intent->scope;
    turn->leaves_whiteout = false;
    turn->announced = NOTHING;
    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_location *location = intent->locations[i];

        if (intent->effects[i] == JN_EFFECT_NONE || location->path == NULL) {
            continue;
        }
        char *path = jn_copy(location->path);

        if (path == NULL) {
            return false;
        }
        turn->names[turn->name_count++] = (watched_name){path, location->state, intent->effects[i]};
    }
    return true;
}

/* Returns whether the call has a turn that covers all that the latest look has found. A turn that
 * covers less is given up, and the call joins the end of the queue. `needs` are those that the call
 * has beside its names. */
static bool ask(jn_request *request, const jn_intent *intent, jn_needs needs)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;
    jn_turn wanted = {.thread = call->thread, .number = call->number, .needs = needs, .since = cairn_monotonic()};
    jn_turn *turn = find_turn(journal, call->thread);

    require(turn == NULL || turn->phase == RECORDING, "a call is decoded while it waits or runs");
    memcpy(wanted.arguments, call->arguments, sizeof wanted.arguments);
    wanted.cells = (jn_cells){.fd = -1, .step = journal->options.step};
    find_needs(journal, intent, &wanted);
    if (turn == NULL || !jn_needs_cover(&turn->needs, &wanted.needs)) {
        jn_end_turn(journal, call->thread);
        turn = CAIRN_APPEND(journal->turns.items, journal->turns.count, journal->turns.capacity);
        if (turn == NULL) {
            request->failure = ENOMEM;
            return false;
        }
        *turn = wanted;
        /* The look has preceded the turn. It is still valid only if this journal sees all calls of
         * the run, and none is in the way. Otherwise the call is decoded again in its turn. */
        if (!is_only_journal(journal) || !try_turn(journal, turn)) {
            request->must_wait = request->waits_for_turn = true;
            return false;
        }
    }
    if (!watch_names(turn, intent)) {
        request->failure = ENOMEM;
        return false;
    }
    request->has_turn = true;
    return true;
}

bool jn_ask_for_turn(jn_request *request, const jn_intent *intent)
{
    return ask(request, intent, (jn_needs){0});
}

bool jn_ask_for_file(jn_request *request, const jn_location *location, const jn_target *file, jn_reading reading)
{
    cairn_journal *journal = request->journal;
    jn_needs needs = {0};

    if (reading != JN_READING_NONE) {
        /* Asking for the type is a request to the server. */
        const bool is_local = file->state.device != journal->turns.remote_device &&
                              cairn_fs_kind_of(cairn_fs_type_at(file->access)) == CAIRN_FS_LOCAL;

        jn_need_file(&needs, key_of(journal, file->path, &file->state, is_local), journal->options.rank, reading);
    }
    return ask(request, &(jn_intent){.scope = JN_SCOPE_DESCRIPTOR, .locations = {location}}, needs);
}

void jn_expect_creation(const jn_request *request, const jn_creation *creation, bool is_temporary)
{
    jn_turn *turn = find_turn(request->journal, request->call->thread);

    require(turn != NULL && turn->name_count == 1, "a creation is recorded out of turn");
    turn->announced = is_temporary ? TEMPORARY_CREATION : CREATION;
    turn->creation = *creation;
    jn_need_creation(&turn->needs, creation->type);
}

void jn_expect_whiteout(const jn_request *request, const jn_creation *creation)
{
    jn_turn *turn = find_turn(request->journal, request->call->thread);

    require(turn != NULL && turn->name_count > 0, "a whiteout is recorded out of turn");
    turn->leaves_whiteout = true;
    turn->creation = *creation;
}

void jn_use_turn(const jn_request *request)
{
    cairn_journal *journal = request->journal;
    jn_turn *turn = find_turn(journal, request->call->thread);

    if (turn == NULL) {
        return;
    }
    require(turn->phase == RECORDING, "a call is resumed out of turn");
    send_clock(journal, turn); /* now already, since a kill would end the turn */
    if (!request->has_turn || turn->scope == JN_SCOPE_DESCRIPTOR) {
        end_turn(journal, turn);
        return;
    }
    if (request->is_noted && turn->announced == NOTHING) {
        turn->announced = CHANGE;
    }
    turn->phase = RESUMED;
    turn->since = cairn_monotonic();
    plan_look(turn);
}
