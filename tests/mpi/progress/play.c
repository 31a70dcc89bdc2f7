/* What each rank does in a scenario.
 *
 * All ranks open the operations, and meet in a barrier. Then they go their own ways:
 *
 *   the subject     begins the pending operations, tells the witness, makes its call, and ends them
 *   the witness     completes the pending operations, and releases the partner
 *   the partner     is late until it is released, and answers the call
 *   the companion   keeps the partner busy until then
 *   any other rank  takes part in the collective operations at once, as the subject does
 *
 * Messages and flag files order all that matters for the result. The witness's delay only makes it
 * likely that the subject is deep in its call by then, and a scenario is legal with any timing. */
#include "progress.h"

#include <pthread.h>
#include <unistd.h>

typedef struct {
    const scenario *scenario;
    operation call;
    operation congestion;
    operation pending[PENDING_MAX];
} performance;

/* ---------------------------------------------------------------- operations */

static void run_step(step *action, operation *op)
{
    if (action != NULL && op->comm != MPI_COMM_NULL) {
        action(op);
    }
}

static bool is_collective(const operation *op)
{
    return (op->choice->kind->traits & COLLECTIVE) != 0;
}

static bool is_late(const scenario *s)
{
    return world_rank == s->partner || world_rank == s->companion;
}

/* A pending operation has all ranks that are not late, and a blocking call has its team. */
static MPI_Comm make_communicator(const operation *op)
{
    const scenario *s = op->scenario;
    const bool is_call = op->choice == &s->call;
    const bool is_in_pair = world_rank == s->subject || world_rank == op->peer;
    const bool is_member = is_call ? s->team != TEAM_PAIR || is_in_pair : !is_late(s);
    MPI_Comm comm;

    if (!(op->choice->kind->traits & (COLLECTIVE | GROUP))) {
        return is_in_pair || world_rank == s->witness ? MPI_COMM_WORLD : MPI_COMM_NULL;
    }
    if (is_call && s->team == TEAM_WORLD) {
        return MPI_COMM_WORLD;
    }
    MPI_Comm_split(MPI_COMM_WORLD, is_member ? 0 : MPI_UNDEFINED, s->team == TEAM_REVERSED ? -world_rank : 0, &comm);
    return comm;
}

static int rank_in(MPI_Comm comm, int rank_in_world)
{
    MPI_Group world, group;
    int rank;

    MPI_Comm_group(MPI_COMM_WORLD, &world);
    MPI_Comm_group(comm, &group);
    MPI_Group_translate_ranks(world, 1, &rank_in_world, group, &rank);
    MPI_Group_free(&group);
    MPI_Group_free(&world);
    return rank;
}

static void open_operation(operation *op, const scenario *s, const choice *c, int peer, int tag)
{
    *op = (operation){.scenario = s, .choice = c, .variant = c->kind->variant, .peer = peer, .tag = tag};
    op->inner = MPI_COMM_NULL;
    op->comm = make_communicator(op);
    if (op->comm == MPI_COMM_NULL) {
        return;
    }
    MPI_Comm_rank(op->comm, &op->rank);
    MPI_Comm_size(op->comm, &op->size);
    op->root = rank_in(op->comm, s->is_subject_root ? s->subject : peer);
    data_prepare(op);
    run_step(c->kind->open, op);
}

static void close_operation(operation *op)
{
    if (op->comm == MPI_COMM_NULL) {
        return;
    }
    run_step(op->choice->kind->close, op);
    if (op->choice->is_strided) {
        MPI_Type_free(&op->type);
    }
    if (op->inner != MPI_COMM_NULL) {
        MPI_Comm_free(&op->inner);
    }
    if (op->comm != MPI_COMM_WORLD) {
        MPI_Comm_free(&op->comm);
    }
}

/* ---------------------------------------------------------------- the subject */

/* Each of these four can be the function of a thread. */

static void *begin_pending(void *context)
{
    performance *p = context;

    for (int i = 0; i < p->scenario->pending_count; i++) {
        if (world_rank == p->scenario->subject || is_collective(&p->pending[i])) {
            run_step(p->scenario->pending[i].kind->begin, &p->pending[i]);
        }
    }
    return NULL;
}

static void *end_pending(void *context)
{
    performance *p = context;

    for (int i = 0; i < p->scenario->pending_count; i++) {
        if (world_rank == p->scenario->subject || is_collective(&p->pending[i])) {
            run_step(p->scenario->pending[i].kind->end, &p->pending[i]);
        }
    }
    return NULL;
}

static void *make_call(void *context)
{
    performance *p = context;

    MPI_Send(NULL, 0, MPI_INT, p->scenario->witness, TAG_ENTERING, MPI_COMM_WORLD);
    if (scenario_finalizes(p->scenario->seed)) {
        MPI_Finalize();
    }
    run_step(p->scenario->call.kind->begin, &p->call);
    return NULL;
}

static void *await_waking(void *context)
{
    (void)context;
    MPI_Recv(NULL, 0, MPI_INT, world_rank, TAG_WAKE, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    return NULL;
}

static pthread_t start_thread(void *(*function)(void *), performance *p)
{
    pthread_t thread;

    require(pthread_create(&thread, NULL, function, p) == 0, "a thread cannot be started");
    return thread;
}

static void run_on_thread_if(bool condition, void *(*function)(void *), performance *p)
{
    if (condition) {
        (void)pthread_join(start_thread(function, p), NULL);
    } else {
        (void)function(p);
    }
}

static void call_and_end(performance *p)
{
    const thread_use use = p->scenario->thread;

    if (use == THREAD_ENDS) {
        const pthread_t thread = start_thread(end_pending, p);

        (void)make_call(p);
        (void)pthread_join(thread, NULL);
        return;
    }
    if (use == THREAD_RECEIVES) {
        const pthread_t thread = start_thread(await_waking, p);

        (void)make_call(p);
        MPI_Send(NULL, 0, MPI_INT, world_rank, TAG_WAKE, MPI_COMM_WORLD);
        (void)pthread_join(thread, NULL);
    } else {
        run_on_thread_if(use == THREAD_CALLS, make_call, p);
    }
    verdict_stage("ends the pending operations");
    (void)end_pending(p);
}

static void play_subject(performance *p)
{
    const kind *congestion = p->scenario->congestion.kind;

    verdict_stage("begins the pending operations");
    if (congestion != NULL) {
        congestion->begin(&p->congestion);
    }
    run_on_thread_if(p->scenario->thread == THREAD_BEGINS, begin_pending, p);
    verdict_stage("is in the blocking call");
    call_and_end(p);
    if (congestion != NULL) {
        congestion->end(&p->congestion);
    }
}

/* ---------------------------------------------------------------- the other ranks */

static void join_call(performance *p)
{
    const kind *k = p->scenario->call.kind;

    verdict_stage("does its part of the blocking call");
    if (is_collective(&p->call)) {
        run_step(k->begin, &p->call);
    } else if (world_rank == p->scenario->partner) {
        run_step(k->answer, &p->call);
    }
}

static void play_witness(performance *p)
{
    const scenario *s = p->scenario;

    verdict_stage("waits for the subject to enter its call");
    MPI_Recv(NULL, 0, MPI_INT, s->subject, TAG_ENTERING, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    (void)usleep((useconds_t)s->delay_us);
    verdict_stage("waits for the subject to serve it");
    for (int i = 0; i < s->pending_count; i++) {
        run_step(s->pending[i].kind->answer, &p->pending[i]);
    }
    run_step(s->call.kind->aside, &p->call);
    late_release(s);
    join_call(p);
}

static void play_late(performance *p)
{
    const scenario *s = p->scenario;
    MPI_Request release = MPI_REQUEST_NULL;

    verdict_stage("waits for its release");
    late_wait(s, &release);
    if (world_rank == s->partner && s->congestion.kind != NULL) {
        verdict_stage("receives the queued messages");
        s->congestion.kind->answer(&p->congestion);
    }
    join_call(p);
    MPI_Wait(&release, MPI_STATUS_IGNORE);
}

static void play_bystander(performance *p)
{
    (void)begin_pending(p);
    join_call(p);
    verdict_stage("ends the pending operations");
    (void)end_pending(p);
}

/* ---------------------------------------------------------------- all ranks */

static void open_all(performance *p)
{
    const scenario *s = p->scenario;

    verdict_stage("opens the operations");
    open_operation(&p->call, s, &s->call, s->partner, TAG_CALL);
    if (s->congestion.kind != NULL) {
        open_operation(&p->congestion, s, &s->congestion, s->partner, TAG_CONGESTION);
    }
    for (int i = 0; i < s->pending_count; i++) {
        open_operation(&p->pending[i], s, &s->pending[i], s->witness, TAG_PENDING + i);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

static void close_all(performance *p)
{
    verdict_stage("closes the operations");
    close_operation(&p->call);
    if (p->scenario->congestion.kind != NULL) {
        close_operation(&p->congestion);
    }
    for (int i = 0; i < p->scenario->pending_count; i++) {
        close_operation(&p->pending[i]);
    }
}

uint64_t play(const scenario *s)
{
    performance p = {.scenario = s};

    data_reset();
    open_all(&p);
    if (world_rank == s->subject) {
        play_subject(&p);
    } else if (world_rank == s->witness) {
        play_witness(&p);
    } else if (is_late(s)) {
        play_late(&p);
    } else {
        play_bystander(&p);
    }
    if (!scenario_finalizes(s->seed)) {
        close_all(&p);
    } else if (world_rank != s->subject) {
        verdict_stage("is in MPI_Finalize");
        MPI_Finalize();
    }
    return data_digest();
}
