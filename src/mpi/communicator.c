/* Communicators: their members, their contexts, and what MPI keeps of them.
 *
 * A program's handle is a real one of MPI's, of a communicator of this process alone, so that MPI
 * itself keeps attributes, names and error handlers. MPI_COMM_WORLD has a stand-in for that. */
#include "mpi/communicator.h"
#include "mpi/collective.h"
#include "mpi/schedule.h"

#include <cairn/status.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COMMUNICATORS 1024 /* at the same time: message.c has 11 bits for two contexts of each */
#define WORDS         (COMMUNICATORS / 64)
#define LATE_NUMBERS  (1U << 30)       /* beyond those: of MPI_Comm_idup, a share for each process */
#define NO_CONTEXT    (UINT32_MAX - 1) /* of no number */

static communicator *all;
static communicator *newest; /* the one that was asked for last */
static communicator *world;
static uint64_t taken[WORDS]; /* a bit for each communicator's number */
static uint32_t late;         /* numbers of this process's share that are used up */
static uint32_t late_at_start;
static bool late_alone; /* there are no others: see agree_on_number */

static void *memory(size_t bytes)
{
    return memset(back_memory(bytes), 0, bytes);
}

static communicator *add(MPI_Comm handle, MPI_Comm own, uint32_t number, int size, const uint32_t *members)
{
    const uint32_t processes = back_count();
    communicator *c = memory(sizeof *c);

    *c = (communicator){
        .next = all, .handle = handle, .own = own, .context = 2 * number, .size = size, .peers = size, .users = 1};
    c->members = memory((size_t)size * sizeof *c->members);
    c->ranks = memory(processes * sizeof *c->ranks);
    for (uint32_t i = 0; i < processes; i++) {
        c->ranks[i] = MPI_UNDEFINED;
    }
    for (int i = 0; i < size; i++) {
        c->members[i] = members[i];
        c->ranks[members[i]] = i;
    }
    c->rank = c->ranks[back_id()];
    if (number < COMMUNICATORS) {
        taken[number / 64] |= UINT64_C(1) << number % 64;
    }
    all = c;
    return c;
}

/* MPI_Finalize deletes the attributes of MPI_COMM_SELF first, the newest before the others. So the
 * oldest one of all is followed by those of MPI_COMM_WORLD. */
static int end_world(MPI_Comm self, int key, void *value, void *extra)
{
    MPI_Comm stand_in = world->own;

    (void)self;
    (void)key;
    (void)value;
    (void)extra;
    return PMPI_Comm_free(&stand_in);
}

void communicator_begin(void)
{
    int key;
    const uint32_t self = back_id();
    const uint32_t count = back_count();
    uint32_t *everybody = memory(count * sizeof *everybody);
    MPI_Comm stand_in;

    for (uint32_t i = 0; i < count; i++) {
        everybody[i] = i;
    }
    back_mpi_begin();
    (void)PMPI_Comm_dup(MPI_COMM_SELF, &stand_in);
    back_mpi_end();
    (void)PMPI_Comm_set_name(stand_in, "MPI_COMM_WORLD");
    (void)PMPI_Comm_set_errhandler(stand_in, MPI_ERRORS_ARE_FATAL);
    world = newest = add(MPI_COMM_WORLD, stand_in, 0, (int)count, everybody);
    (void)add(MPI_COMM_SELF, MPI_COMM_SELF, 1, 1, &self);
    (void)PMPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, end_world, &key, NULL);
    (void)PMPI_Comm_set_attr(MPI_COMM_SELF, key, NULL);
    free(everybody);
    fault_begin();
}

static communicator *find(MPI_Comm handle)
{
    communicator *c = handle == MPI_COMM_NULL ? NULL : all;

    while (c != NULL && c->handle != handle && c->own != handle) {
        c = c->next;
    }
    return c;
}

void communicator_refuse_void(const communicator *c, const char *call)
{
    char text[150];

    if (c->is_void) {
        (void)snprintf(text, sizeof text, "%s: what this is for was made in a step that a recovery in place has undone",
                       call);
        back_stop(CAIRN_EXIT_JOB_USAGE, text);
    }
}

communicator *communicator_of(MPI_Comm handle, const char *call)
{
    communicator *c;

    if (newest != NULL && newest->handle == handle) {
        return newest;
    }
    c = find(handle);
    if (c != NULL) {
        communicator_refuse_void(c, call);
        newest = c;
        return c;
    }
    if (world == NULL) {
        char text[100];

        (void)snprintf(text, sizeof text, "%s: before MPI_Init or after MPI_Finalize", call);
        back_stop(CAIRN_EXIT_FAILURE, text);
    }
    (void)communicator_error(world, MPI_ERR_COMM, call);
    return NULL;
}

communicator *communicator_within(MPI_Comm handle, const char *call)
{
    communicator *c = communicator_of(handle, call);

    if (c != NULL && c->local != NULL) {
        (void)communicator_error(c, MPI_ERR_COMM, call);
        return NULL;
    }
    return c;
}

bool communicator_has(uint32_t context)
{
    for (const communicator *c = all; c != NULL; c = c->next) {
        if (c->context == (context & ~1U)) {
            return true;
        }
    }
    return false;
}

static void free_number(const communicator *c)
{
    if (c->context / 2 < COMMUNICATORS) {
        taken[c->context / 128] &= ~(UINT64_C(1) << c->context / 2 % 64);
    }
}

void communicator_started(void)
{
    late_at_start = late;
    for (communicator *c = all; c != NULL; c = c->next) {
        c->of_start = true;
        c->calls_at_start = c->calls;
    }
}

void communicator_undone(void)
{
    newest = world;
    late = late_at_start;
    for (communicator *c = all; c != NULL; c = c->next) {
        c->calls = c->calls_at_start;
        if (!c->of_start && !c->is_void) {
            c->is_void = true; /* until the program frees it */
            free_number(c);
            c->context = NO_CONTEXT;
        }
    }
}

void communicator_leave(communicator *c)
{
    communicator **at = &all;
    communicator *local = c->local;

    if (--c->users > 0) {
        return;
    }
    while (*at != c) {
        at = &(*at)->next;
    }
    *at = c->next;
    newest = world;
    free_number(c);
    free(c->members);
    free(c->ranks);
    free(c->grid);
    free(c->graph);
    free(c);
    if (local != NULL) {
        communicator_leave(local);
    }
}

/* ---------------------------------------------------------------- errors */

int communicator_error(const communicator *c, int code, const char *call)
{
    MPI_Comm own = c->own != MPI_COMM_NULL ? c->own : world->own;
    MPI_Errhandler handler;

    (void)PMPI_Comm_get_errhandler(own, &handler);
    if (fault_is_fatal(handler)) {
        fault_end(code, call);
    }
    /* MPI_COMM_WORLD has the handler of its stand-in, and is the handle that the program knows. */
    (void)PMPI_Comm_call_errhandler(own == world->own ? MPI_COMM_WORLD : own, code);
    (void)PMPI_Errhandler_free(&handler);
    return code;
}

/* ---------------------------------------------------------------- making new ones */

/* One that is never used again. */
static uint32_t late_number(void)
{
    const uint32_t share = LATE_NUMBERS / back_count();

    if (late == share) {
        back_stop(CAIRN_EXIT_FAILURE, "too many communicators in this launch");
    }
    return COMMUNICATORS + back_id() * share + late++;
}

void communicator_threads(bool many)
{
    uint64_t all_many = many;

    collective_union(world, &all_many, 1);
    late_alone = all_many != 0;
}

/* The lowest number that is free on all processes of `parent`. With threads it may be taken before
 * all have agreed, so rank 0 gives a late one. */
static uint32_t agree_on_number(communicator *parent)
{
    uint64_t used[WORDS];

    if (late_alone) {
        uint32_t number = parent->rank == 0 ? late_number() : 0;
        schedule *s = schedule_new(parent);

        collective_broadcast(s, &number, 1, MPI_UINT32_T, 0);
        (void)schedule_do(s, "making a communicator");
        return number;
    }
    memcpy(used, taken, sizeof used);
    collective_union(parent, used, WORDS);
    for (uint32_t i = 0; i < COMMUNICATORS; i++) {
        if ((used[i / 64] >> i % 64 & 1) == 0) {
            return i;
        }
    }
    back_stop(CAIRN_EXIT_FAILURE, "more than 1024 communicators at the same time");
}

/* A communicator of MPI's, of this process alone, with the error handler of `parent`. */
static MPI_Comm make_own(const communicator *parent, bool attributes)
{
    MPI_Errhandler handler;
    MPI_Comm own;

    back_mpi_begin();
    if (attributes) {
        (void)PMPI_Comm_dup(parent->own, &own);
    } else {
        (void)PMPI_Comm_split(MPI_COMM_SELF, 0, 0, &own);
    }
    back_mpi_end();
    (void)PMPI_Comm_get_errhandler(parent->own, &handler);
    (void)PMPI_Comm_set_errhandler(own, handler);
    (void)PMPI_Errhandler_free(&handler);
    return own;
}

MPI_Comm communicator_make(communicator *parent, int size, const uint32_t *members, bool attributes)
{
    const uint32_t number = agree_on_number(parent);
    MPI_Comm own;

    if (size == 0) {
        return MPI_COMM_NULL;
    }
    own = make_own(parent, attributes);
    (void)add(own, own, number, size, members);
    return own;
}

communicator *communicator_numbered_later(const communicator *c, schedule *s)
{
    MPI_Comm own = make_own(c, true);
    communicator *made = add(own, own, LATE_NUMBERS, c->peers, c->members);

    made->context = 2 * late_number();
    if (c->local != NULL) {
        made->local = add(MPI_COMM_NULL, MPI_COMM_NULL, LATE_NUMBERS, c->size, c->local->members);
        made->size = c->size;
        made->rank = c->rank;
    }
    collective_number(s, made);
    return made;
}

communicator *communicator_among(const communicator *parent, int size, const uint32_t *members, uint32_t tag)
{
    communicator *among = memory(sizeof *among);

    among->own = parent->own;
    among->context = parent->context;
    among->first_tag = SCHEDULE_TAGS * (1 + tag);
    among->size = among->peers = size;
    among->users = 2; /* it is in no list */
    among->members = memory((size_t)size * sizeof *members);
    among->ranks = memory(back_count() * sizeof *among->ranks);
    for (int i = 0; i < size; i++) {
        among->members[i] = members[i];
        among->ranks[members[i]] = i;
    }
    among->rank = among->ranks[back_id()];
    return among;
}

void communicator_forget(communicator *among)
{
    free(among->members);
    free(among->ranks);
    free(among);
}

MPI_Comm communicator_make_inter(communicator *among, const communicator *parent, const side *mine, const side *theirs,
                                 bool attributes)
{
    const uint32_t number = agree_on_number(among);
    communicator *c;
    MPI_Comm own;

    if (mine->size == 0 || theirs->size == 0) {
        return MPI_COMM_NULL;
    }
    own = make_own(parent, attributes);
    c = add(own, own, number, theirs->size, theirs->members);
    c->local = add(MPI_COMM_NULL, MPI_COMM_NULL, number, mine->size, mine->members);
    c->size = c->local->size;
    c->rank = c->local->rank;
    return own;
}

int MPI_Comm_free(MPI_Comm *handle)
{
    ENTER;
    communicator *c = find(*handle);

    if (c == NULL || !c->is_void) {
        c = communicator_of(*handle, "MPI_Comm_free");
    }
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (c->own == MPI_COMM_SELF || c == world) {
        return communicator_error(c, MPI_ERR_COMM, "MPI_Comm_free");
    }
    c->handle = MPI_COMM_NULL; /* requests may still use it */
    back_mpi_begin();
    (void)PMPI_Comm_free(&c->own);
    back_mpi_end();
    *handle = MPI_COMM_NULL;
    communicator_leave(c);
    return MPI_SUCCESS;
}
