#include "transparent/journal/turns.h"

#include "foundation/base/array.h"
#include "foundation/base/invariant.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/state.h"
#include "transparent/journal/store/cells.h"

#include <errno.h>
#include <math.h>
#include <unistd.h>

/* Seconds. The pause between two looks is a quarter of the time so far, within these bounds. */
#define PAUSE_MIN      0.0003
#define PAUSE_MAX      0.05
#define PAUSE_UNWANTED 0.01 /* at least, if no other call can be waiting */
#define WAIT_MAX       30.0 /* for a turn; its holder then counts as frozen or lost */

/* What no thread spends in a call before the kernel has looked its names up. */
#define BUSY_TICKS   2
#define LOCAL_SLEEP  0.02
#define REMOTE_SLEEP 1.0

typedef enum turn_phase {
    WAITING, /* for other turns */
    GRANTED, /* the call is being recorded */
    RESUMED  /* the kernel is making it */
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
    turn_phase phase;
    jn_scope scope;
    jn_needs needs;
    jn_cells cells;
    bool is_remote;    /* other hosts, with other clocks, may use its names */
    bool is_wanted;    /* another call waits for it, or one of another rank may */
    double since, due; /* the start of its phase, and its next look */
    uint64_t ticks;    /* of its thread at the first look, plus 1 */
    watched_name names[JN_NAMES_MAX];
    size_t name_count;
    announcement announced;
    jn_creation creation;
} jn_turn;

static jn_turn *find(const cairn_journal *journal, pid_t thread)
{
    for (size_t i = 0; i < journal->turns.count; i++) {
        if (journal->turns.items[i].thread == thread) {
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

static bool is_only_journal(const cairn_journal *journal)
{
    return journal->options.ranks == 1 && (journal->sharing == NULL || journal->sharing->is_alone);
}

static const char *cells_path(const cairn_journal *journal, char path[static CAIRN_PATH_BYTES])
{
    return cairn_path_join(path, journal->sharing != NULL ? journal->sharing->claims : journal->directory,
                           JN_CELLS_NAME);
}

/* A step leaves the file alone, since other steps are using it. */
void jn_reset_turns(const cairn_journal *journal)
{
    char path[CAIRN_PATH_BYTES];

    if (journal->options.rank == 0 && journal->options.step == 0) {
        (void)unlink(cells_path(journal, path));
    }
}

/* A turn carries the Lamport clock as a message does, so the entries of a name are in their order. */
static void receive_clock(const cairn_journal *journal, const jn_turn *turn)
{
    const uint64_t received = jn_cells_read_clock(&turn->cells, &turn->needs);
    uint64_t own = atomic_load(journal->options.clock);

    while (own < received && !atomic_compare_exchange_weak(journal->options.clock, &own, received)) {
    }
}

static void send_clock(const cairn_journal *journal, const jn_turn *turn)
{
    if (!turn->is_remote || turn->cells.fd < 0) {
        return;
    }
    const int failure = jn_cells_write_clock(&turn->cells, &turn->needs, atomic_load(journal->options.clock));

    if (failure != 0) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "the turn of thread %d passes no clock on: %s", turn->thread, strerror(failure));
    }
}

/* Returns false if the turn must wait. */
static bool lock_cells(const cairn_journal *journal, jn_turn *turn)
{
    char path[CAIRN_PATH_BYTES];
    const int failure = jn_cells_lock(&turn->cells, cells_path(journal, path), &turn->needs);

    if (failure == EAGAIN) {
        return false;
    }
    if (failure != 0) {
        CAIRN_DEBUG(DEBUG_JOURNAL, "thread %d keeps no other rank out: %s: %s", turn->thread, path, strerror(failure));
    } else if (turn->is_remote) {
        receive_clock(journal, turn);
    }
    turn->is_wanted |= failure == 0;
    return true;
}

/* The locks of a frozen rank or a lost host stay with the old file. */
static void stop_waiting(const cairn_journal *journal, jn_turn *turn)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    CAIRN_DEBUG(DEBUG_JOURNAL, "thread %d expected its turn for call %d within %.0f s, and goes on without it",
                turn->thread, turn->number, WAIT_MAX);
    if (fstat(turn->cells.fd, &about) == 0 && about.st_nlink > 0) {
        (void)unlink(cells_path(journal, path));
    }
    jn_cells_unlock(&turn->cells);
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

/* If a result cannot be recorded, the undo allows for both outcomes, as it does after a kill. */
static void record_result(cairn_journal *journal, const jn_turn *turn)
{
    if (turn->announced == TEMPORARY_CREATION) { /* first, as the undo ends only creations without a result */
        jn_own(journal, turn->names[0].path);
    }
    if (turn->announced != CHANGE) {
        (void)jn_created(&journal->recorder, turn->names[0].path, &turn->creation);
        return;
    }
    for (const watched_name *name = turn->names; name < turn->names + turn->name_count; name++) {
        if (name->effect == JN_EFFECT_REPLACES && !shows_effect(name)) {
            (void)jn_note_unchanged(&journal->recorder, name->path, &name->before);
        }
    }
}

static void end(cairn_journal *journal, jn_turn *turn)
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

/* A call without an effect leaves no trace, and its thread may compute for hours afterwards. */
static bool has_moved_on(jn_turn *turn)
{
    jn_activity activity;

    if (!jn_read_activity(turn->thread, &activity)) {
        return false;
    }
    if (turn->ticks == 0) {
        turn->ticks = activity.ticks + 1;
    }
    if (activity.is_asleep) {
        return cairn_monotonic() - turn->since > (turn->is_remote ? REMOTE_SLEEP : LOCAL_SLEEP);
    }
    return activity.ticks + 1 >= turn->ticks + BUSY_TICKS;
}

static void look_for_result(cairn_journal *journal, jn_turn *turn)
{
    if (has_succeeded(turn) || jn_has_left(turn->thread, turn->number)) {
        end(journal, turn);
        return;
    }
    if (!turn->is_wanted || !has_moved_on(turn)) {
        plan_look(turn);
        return;
    }
    if (!has_succeeded(turn)) { /* its failure is likely and not proved, so the result stays open */
        turn->announced = NOTHING;
    }
    end(journal, turn);
}

void jn_end_turn(cairn_journal *journal, pid_t thread)
{
    jn_turn *turn = find(journal, thread);

    if (turn != NULL) {
        end(journal, turn);
    }
}

void jn_finish_turns(cairn_journal *journal, bool all)
{
    for (size_t i = journal->turns.count; i-- > 0;) {
        jn_turn *turn = &journal->turns.items[i];

        if (turn->phase == RESUMED && (all || has_succeeded(turn))) {
            end(journal, turn);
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
        due = journal->turns.items[i].due < due ? journal->turns.items[i].due : due;
    }
    return due;
}

void jn_forget_turns(cairn_journal *journal)
{
    while (journal->turns.count > 0) {
        end(journal, &journal->turns.items[0]);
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
            earlier->due = earlier->is_wanted ? earlier->due : 0;
            earlier->is_wanted = true;
            is_behind = true;
        }
    }
    return is_behind;
}

static bool try_turn(cairn_journal *journal, jn_turn *turn)
{
    if (turn->phase == GRANTED) {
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
    if (!is_free && now - turn->since < WAIT_MAX) {
        plan_look(turn);
        return false;
    }
    if (!is_free) {
        stop_waiting(journal, turn);
    }
    turn->phase = GRANTED;
    turn->due = now;
    return true;
}

bool jn_has_asked_for_turn(const cairn_journal *journal, pid_t thread)
{
    const jn_turn *turn = find(journal, thread);

    return turn != NULL && turn->phase != RESUMED;
}

bool jn_try_turn(cairn_journal *journal, pid_t thread)
{
    return jn_has_asked_for_turn(journal, thread) && try_turn(journal, find(journal, thread));
}

static void find_needs(const cairn_journal *journal, const jn_intent *intent, jn_turn *turn)
{
    const jn_disk *disk = &journal->disk;

    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_place *place = intent->places[i];
        uint64_t device = 0;

        if (place == NULL || place->path == NULL) {
            continue;
        }
        const bool is_local = jn_kind_above(disk, place->path, &device) == CAIRN_FS_LOCAL;
        const uint64_t host = is_local && device != disk->shared_device ? disk->files.host : 0;
        const jn_spot spot = {.path = place->path, .state = place->state};

        jn_need_name(&turn->needs, &disk->files, host, &spot, intent->effects[i]);
        turn->is_remote |= !is_local;
    }
    if (intent->scope == JN_SCOPE_TREE || intent->scope == JN_SCOPE_UNKNOWN) {
        jn_need_all(&turn->needs, intent->scope == JN_SCOPE_TREE);
    }
}

/* Returns false if there is no memory. */
static bool watch_names(jn_turn *turn, const jn_intent *intent)
{
    forget_names(turn);
    turn->scope = intent->scope;
    turn->announced = NOTHING;
    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_place *place = intent->places[i];

        if (intent->effects[i] == JN_EFFECT_NONE || place->path == NULL) {
            continue;
        }
        char *path = jn_copy(place->path);

        if (path == NULL) {
            return false;
        }
        turn->names[turn->name_count++] = (watched_name){path, place->state, intent->effects[i]};
    }
    return true;
}

bool jn_ask_for_turn(jn_request *request, const jn_intent *intent)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;
    jn_turn wanted = {.thread = call->thread, .number = call->number, .cells.fd = -1, .since = cairn_monotonic()};
    jn_turn *turn = find(journal, call->thread);

    require(turn == NULL || turn->phase == GRANTED, "a call is decoded while it waits or runs");
    find_needs(journal, intent, &wanted);
    if (turn == NULL || !jn_needs_cover(&turn->needs, &wanted.needs)) {
        jn_end_turn(journal, call->thread);
        turn = CAIRN_APPEND(journal->turns.items, journal->turns.count, journal->turns.capacity);
        if (turn == NULL) {
            request->failure = ENOMEM;
            return false;
        }
        *turn = wanted;
        /* A look before the turn is valid only if this journal knows of all calls. */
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

void jn_expect_creation(const jn_request *request, const jn_creation *creation, bool is_temporary)
{
    jn_turn *turn = find(request->journal, request->call->thread);

    require(turn != NULL && turn->name_count == 1, "a creation is recorded out of turn");
    turn->announced = is_temporary ? TEMPORARY_CREATION : CREATION;
    turn->creation = *creation;
}

void jn_use_turn(const jn_request *request)
{
    cairn_journal *journal = request->journal;
    jn_turn *turn = find(journal, request->call->thread);

    if (turn == NULL) {
        return;
    }
    require(turn->phase == GRANTED, "a call is resumed out of turn");
    if (!request->has_turn || turn->scope == JN_SCOPE_DESCRIPTOR) {
        end(journal, turn);
        return;
    }
    if (request->is_noted && turn->announced == NOTHING) {
        turn->announced = CHANGE;
    }
    send_clock(journal, turn); /* now already, since a kill would end the turn */
    turn->phase = RESUMED;
    turn->since = cairn_monotonic();
    plan_look(turn);
}
