/* Communicators: their members, their contexts, and what MPI keeps of them.
 *
 * A program's handle is a real one of Open MPI's, of a communicator of this process alone, so that
 * Open MPI keeps names, hints and error handlers. MPI_COMM_WORLD is used in the same way.
 *
 * A communicator's number gives it two contexts. Numbers are in three ranges:
 *
 *     0 .. BLOCK                agreed on and reused; they fit the word of a short message
 *     BLOCK .. + LATE_NUMBERS   a share for each process, given out without agreement, never reused
 *     above                     agreed on and reused, once the first range is full
 *
 * With threads only the second range is given out. The third then keeps calls apart that create
 * communicators at the same time without a parent of their own. */
#include "mpi/front/comm/communicator.h"
#include "foundation/base/mix.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/attribute.h"
#include "mpi/front/finding.h"

#include <stdlib.h>
#include <string.h>

#define BLOCK        1024 /* numbers that one round of agreement covers */
#define BLOCK_WORDS  (BLOCK / 64)
#define LATE_NUMBERS (1U << 30)
#define NO_CONTEXT   (UINT32_MAX - 1)
#define NO_NUMBER    (NO_CONTEXT / 2)
#define LISTS        509 /* a prime */

static communicator *lists[LISTS]; /* by the hash of their handles */
static communicator *newest;       /* the one that was asked for last */
static communicator *world;
static uint64_t *taken; /* a bit for each number that is agreed on, in whole blocks */
static size_t taken_words;
static uint32_t late; /* numbers of this process's share that are used up */
static uint32_t late_at_start;
static bool late_alone; /* there are no others: see agree_on_number */

/* The local group of an intercommunicator has no handle, and is listed by its own address. */
static communicator **list_of(uintptr_t hash)
{
    return &lists[hash % LISTS];
}

static communicator **list_with(const communicator *c)
{
    return c->own == MPI_COMM_NULL ? list_of((uintptr_t)c / 16) : list_of(HANDLE_HASH(c->own));
}

/* The communicator after `c` in no particular order, or the first one after NULL. */
static communicator *next_after(const communicator *c)
{
    communicator *next = c == NULL ? NULL : c->next;

    for (communicator **list = c == NULL ? lists : list_with(c) + 1; next == NULL && list < lists + LISTS; list++) {
        next = *list;
    }
    return next;
}

static uint64_t *block_at(size_t first_word)
{
    memory_require(CAIRN_RESERVE_ZEROED(taken, taken_words, first_word + BLOCK_WORDS));
    return taken + first_word;
}

static void mark_number(uint32_t number, bool is_taken)
{
    const uint32_t index = number < BLOCK ? number : number - LATE_NUMBERS;
    const uint64_t bit = UINT64_C(1) << index % 64;

    if (number < BLOCK || (number >= BLOCK + LATE_NUMBERS && number != NO_NUMBER)) {
        taken[index / 64] = is_taken ? taken[index / 64] | bit : taken[index / 64] & ~bit;
    }
}

/* It takes over one use of the roster. */
static communicator *new_communicator(MPI_Comm own, uint32_t context, roster *peers)
{
    communicator *c = memory_alloc(sizeof *c);

    *c = (communicator){.own = own,
                        .context = context,
                        .size = peers->size,
                        .rank = roster_rank(peers, back_rank()),
                        .peers = peers->size,
                        .roster = peers,
                        .members = peers->members,
                        .users = 1};
    return c;
}

static communicator *add(MPI_Comm own, uint32_t number, roster *peers)
{
    communicator *c = new_communicator(own, 2 * number, peers);

    mark_number(number, true);
    c->next = *list_with(c);
    *list_with(c) = c;
    return c;
}

void communicator_begin(void)
{
    const uint32_t self = back_rank();
    const uint32_t count = back_size();
    roster *everybody = roster_new((int)count);

    for (uint32_t i = 0; i < count; i++) {
        everybody->members[everybody->size++] = i;
    }
    (void)block_at(0);
    world = newest = add(MPI_COMM_WORLD, 0, everybody);
    (void)add(MPI_COMM_SELF, 1, roster_of(NULL, 1, &self));
    fault_begin();
}

void communicator_delete_last_attributes(void)
{
    ENTER_AS("MPI_Finalize");

    (void)attribute_delete_all((attribute_owner){communicator_of(MPI_COMM_SELF, "MPI_Finalize"), MPI_WIN_NULL}, true);
    (void)attribute_delete_all((attribute_owner){world, MPI_WIN_NULL}, true);
}

static communicator *find(MPI_Comm handle)
{
    communicator *c = handle == MPI_COMM_NULL ? NULL : *list_of(HANDLE_HASH(handle));

    while (c != NULL && (c->own != handle || c->freed)) {
        c = c->next;
    }
    return c;
}

void communicator_refuse_void(const communicator *c, const char *call)
{
    if (c->is_void) {
        back_abort(CAIRN_EXIT_JOB_USAGE,
                   "%s: the communicator, window or file is invalid: it was created after cairn_restore, and a "
                   "recovery in place has rolled that back",
                   call);
    }
}

communicator *communicator_of(MPI_Comm handle, const char *call)
{
    communicator *c;

    if (newest != NULL && newest->own == handle) {
        return newest;
    }
    c = find(handle);
    if (c != NULL) {
        communicator_refuse_void(c, call);
        newest = c;
        return c;
    }
    if (world == NULL) {
        finding_error(CAIRN_EXIT_FAILURE, call, "called before MPI_Init", "", NULL);
    }
    const char *const other = handle == 0 ? "is 0" : "has been freed, or has never existed";

    (void)fault_because(MPI_ERR_COMM, "the communicator %s", handle == MPI_COMM_NULL ? "is MPI_COMM_NULL" : other);
    (void)fault_without_object(MPI_ERR_COMM, call);
    return NULL;
}

communicator *communicator_within(MPI_Comm handle, const char *call)
{
    communicator *c = communicator_of(handle, call);

    if (c != NULL && c->local != NULL) {
        (void)communicator_error(c, fault_because(MPI_ERR_COMM, "it is an intercommunicator"), call);
        return NULL;
    }
    return c;
}

const communicator *communicator_with(uint32_t context)
{
    const communicator *c = next_after(NULL);

    while (c != NULL && c->context != (context & ~1U)) {
        c = next_after(c);
    }
    return c;
}

void communicator_started(void)
{
    late_at_start = late;
    for (communicator *c = next_after(NULL); c != NULL; c = next_after(c)) {
        c->of_start = true;
        c->calls_at_start = c->calls;
        c->persistents_at_start = c->persistents;
    }
}

/* The numbers of collective calls go back to those at cairn_restore, as a replacement's do. */
void communicator_undone(void)
{
    newest = world;
    late = late_at_start;
    for (communicator *c = next_after(NULL); c != NULL; c = next_after(c)) {
        c->calls = c->calls_at_start;
        c->persistents = c->persistents_at_start;
        if (!c->of_start && !c->is_void) {
            c->is_void = true; /* until the program frees it */
            mark_number(c->context / 2, false);
            c->context = NO_CONTEXT;
        }
    }
}

static __attribute__((noinline)) void destroy(communicator *c)
{
    communicator **at;
    communicator *local = c->local;

    for (at = list_with(c); *at != c; at = &(*at)->next) {
    }
    *at = c->next;
    if (c->own != MPI_COMM_NULL) { /* only now, since errors of requests go to its handler */
        back_mpi_begin();
        (void)PMPI_Comm_free(&c->own);
        back_mpi_end();
    }
    mark_number(c->context / 2, false);
    roster_drop(c->roster);
    free(c->grid);
    free(c->graph);
    free(c);
    if (local != NULL) {
        communicator_leave(local);
    }
}

void communicator_leave(communicator *c)
{
    if (--c->users == 0) {
        destroy(c);
    }
}

/* ---------------------------------------------------------------- making new ones */

/* One that is never used again. */
static uint32_t late_number(void)
{
    const uint32_t share = LATE_NUMBERS / back_size();

    if (late == share) {
        back_abort(CAIRN_EXIT_FAILURE, "too many communicators in this launch");
    }
    return BLOCK + back_rank() * share + late++;
}

void communicator_meet(bool has_threads)
{
    threads_call = "MPI_Init"; /* also for MPI_Init_thread, which other ranks may have called */
    late_alone = collective_meet(world, has_threads);
}

/* The lowest number that is free on all processes of `parent`, or NO_NUMBER if one of them has
 * `failed`. With threads it may be taken before all have agreed, so rank 0 gives a late one. */
static uint32_t agree_on_number(communicator *parent, bool failed)
{
    uint64_t words[1 + BLOCK_WORDS] = {failed};
    uint64_t *used = words + 1;

    if (late_alone) {
        used[0] = parent->rank == 0 ? late_number() : 0;
        collective_union(parent, words, 2);
        return words[0] != 0 ? NO_NUMBER : (uint32_t)used[0];
    }
    for (uint32_t first = 0;; first += BLOCK) {
        memcpy(used, block_at(first / 64), BLOCK_WORDS * sizeof *used);
        collective_union(parent, words, 1 + BLOCK_WORDS);
        if (words[0] != 0) {
            return NO_NUMBER;
        }
        for (uint32_t i = 0; i < BLOCK_WORDS; i++) {
            if (used[i] != UINT64_MAX) {
                return (first == 0 ? 0 : LATE_NUMBERS + first) + 64 * i + (uint32_t)__builtin_ctzll(~used[i]);
            }
        }
    }
}

/* A handle with the error handler of `parent`, or MPI_COMM_NULL if Open MPI has none left. */
static MPI_Comm make_handle(const communicator *parent)
{
    MPI_Comm own;
    int code;

    back_mpi_begin();
    code = PMPI_Comm_split(fault_quiet(), 0, 0, &own);
    back_mpi_end();
    if (code != MPI_SUCCESS) {
        return MPI_COMM_NULL;
    }
    fault_inherit(parent->own, own);
    return own;
}

/* Collective over `among`. *made is NULL after an error, and if `peers` is empty. */
static int create(const char *call, communicator *among, const communicator *parent, int peers, const uint32_t *members,
                  communicator **made)
{
    MPI_Comm own = peers == 0 ? MPI_COMM_NULL : make_handle(parent);
    const uint32_t number = agree_on_number(among, peers > 0 && own == MPI_COMM_NULL);

    *made = own == MPI_COMM_NULL ? NULL : add(own, number, roster_of(parent->roster, peers, members));
    if (number != NO_NUMBER) {
        return MPI_SUCCESS;
    }
    if (*made != NULL) {
        communicator_leave(*made);
        *made = NULL;
    }
    return communicator_error(parent, MPI_ERR_NO_MEM, call);
}

int communicator_create(const char *call, communicator *parent, int size, const uint32_t *members, MPI_Comm *out)
{
    communicator *made;
    const int code = create(call, parent, parent, size, members, &made);

    *out = made == NULL ? MPI_COMM_NULL : made->own;
    return code;
}

communicator *communicator_numbered_later(const communicator *c, schedule *s)
{
    MPI_Comm own = make_handle(c);
    communicator *made;

    if (own == MPI_COMM_NULL) { /* the others cannot be told without a wait */
        fault_end(MPI_ERR_NO_MEM, "MPI_Comm_idup");
    }
    made = add(own, NO_NUMBER, roster_hold(c->roster));
    made->context = 2 * late_number();
    if (c->local != NULL) {
        made->local = add(MPI_COMM_NULL, NO_NUMBER, roster_hold(c->local->roster));
        made->size = c->size;
        made->rank = c->rank;
    }
    collective_number(s, made);
    return made;
}

communicator *communicator_among(const communicator *parent, int size, const uint32_t *members, uint32_t tag)
{
    communicator *among = new_communicator(parent->own, parent->context, roster_of(parent->roster, size, members));

    among->first_tag = SCHEDULE_TAGS * (1 + tag);
    among->users = 2; /* it is in no list */
    return among;
}

uint32_t communicator_context_apart(const communicator *parent, uint64_t name)
{
    const uint32_t first = BLOCK + LATE_NUMBERS;

    if (!late_alone || collective_has_old_ranks || collective_has_oldest_ranks) {
        return parent->context;
    }
    return 2 * (first + (uint32_t)(cairn_mix(cairn_mix(parent->context) ^ name) % (NO_NUMBER - first)));
}

void communicator_forget(communicator *among)
{
    roster_drop(among->roster);
    free(among);
}

int communicator_create_inter(const char *call, communicator *among, const communicator *parent, const side *mine,
                              const side *theirs, MPI_Comm *out)
{
    communicator *c;
    const int code = create(call, among, parent, mine->size == 0 ? 0 : theirs->size, theirs->members, &c);

    *out = MPI_COMM_NULL;
    if (c != NULL) {
        roster *like = parent->local != NULL ? parent->local->roster : parent->roster;

        c->local = add(MPI_COMM_NULL, c->context / 2, roster_of(like, mine->size, mine->members));
        c->size = c->local->size;
        c->rank = c->local->rank;
        *out = c->own;
    }
    return code;
}

int MPI_Comm_free(MPI_Comm *handle)
{
    ENTER;

    if (handle == NULL) {
        return fault_null(MPI_ERR_ARG);
    }
    communicator *c = find(*handle);
    int code;

    if (c == NULL || !c->is_void) {
        c = communicator_of(*handle, "MPI_Comm_free");
    }
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    code = c->own == MPI_COMM_SELF || c == world ? MPI_ERR_COMM
                                                 : attribute_delete_all((attribute_owner){c, MPI_WIN_NULL}, false);
    if (code != MPI_SUCCESS) {
        return communicator_error(c, code, "MPI_Comm_free");
    }
    c->freed = true;
    newest = world;
    *handle = MPI_COMM_NULL;
    communicator_leave(c);
    return MPI_SUCCESS;
}
