#include "machine.h"

#include "model.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/finding.h"
#include "mpi/front/types.h"

#include <stdio.h>

#define WORD          sizeof(uint64_t)
#define CONTEXT_BYTES 256 /* larger memory of a schedule holds only data, unless its pieces vary */

typedef enum step_kind { SEND, RECEIVE, COPY, REDUCE, CALL, THEN, THEN_RECEIVED } step_kind;

typedef struct buffer {
    void *data;
    int64_t count;
    MPI_Datatype type;
} buffer;

typedef struct step {
    step_kind kind;
    int peer;
    buffer from, to;
    union {
        schedule_function function;
        MPI_Op op;
    };
    bool is_exact, is_open;
    int remote_steps; /* of a send: those before it */
} step;

struct schedule {
    communicator on;
    step *steps;
    size_t count, capacity;
    size_t at;    /* the next step to begin */
    size_t first; /* no step before it is open */
    int sends, receives, remote_steps;
    bool has_failed, is_ready;
    void **blocks;
    size_t block_count, block_capacity, memory;
    struct contact {
        int rank;
        uint64_t sent; /* a digest of the sizes so far */
    } * peers;
    size_t peer_count, peer_capacity;
};

static roster *everybody;
static const uint32_t *host_of;
static schedule *ranks;
static int *ready; /* a stack of ranks that may be able to continue */
static int ready_count;
static machine_counts counts;
static bool is_timing; /* the steps go to the model */

void back_abort(int exit_status, const char *format, ...)
{
    fprintf(stderr, "%s\n", format);
    exit(exit_status);
}

void back_out_of_memory(void)
{
    back_abort(EXIT_FAILURE, "out of memory");
}

/* ---------------------------------------------------------------- errors, without their reasons */

back_watch finding_watch = BACK_WATCH_NOTHING;

int fault_because(int code, const char *format, ...)
{
    (void)format;
    return code;
}

int fault_count(int64_t count)
{
    (void)count;
    return MPI_ERR_COUNT;
}

int fault_buffer(int code, int64_t count, MPI_Datatype type)
{
    (void)count;
    (void)type;
    return code;
}

/* ---------------------------------------------------------------- datatypes */

bool fault_is_bad_type(MPI_Datatype type)
{
    return type == MPI_DATATYPE_NULL;
}

size_t types_size(MPI_Datatype type)
{
    return type == MPI_BYTE ? 1 : type == MPI_INT ? sizeof(int) : WORD;
}

known_type types_latest;

size_t types_look_up(MPI_Datatype type)
{
    return type == MACHINE_GAPPED ? 0 : types_size(type);
}

MPI_Aint types_extent(MPI_Datatype type)
{
    return (MPI_Aint)(type == MACHINE_GAPPED ? 2 * WORD : types_size(type));
}

void *types_at(const void *data, ptrdiff_t index, MPI_Datatype type)
{
    return (void *)((uintptr_t)data + (uintptr_t)(index * types_extent(type)));
}

bool types_commutes(MPI_Op op)
{
    return op == MPI_SUM;
}

bool types_is_exact(MPI_Datatype type, MPI_Op op)
{
    (void)type;
    return op == MACHINE_EXACT;
}

static size_t bytes_of(const buffer *b)
{
    return (size_t)b->count * types_size(b->type);
}

static uint64_t *word_of(const buffer *b, size_t index)
{
    return (uint64_t *)b->data + index * (b->type == MACHINE_GAPPED ? 2 : 1);
}

/* false: it is truncated. */
static bool copy(const buffer *from, const buffer *to)
{
    const size_t bytes = bytes_of(from) < bytes_of(to) ? bytes_of(from) : bytes_of(to);

    if (from->type == MACHINE_GAPPED || to->type == MACHINE_GAPPED) {
        for (size_t i = 0; i < bytes / WORD; i++) {
            *word_of(to, i) = *word_of(from, i);
        }
    } else if (bytes > 0) {
        memmove(to->data, from->data, bytes);
    }
    return bytes == bytes_of(from);
}

/* ---------------------------------------------------------------- making schedules */

static void add_to_model(int rank, const step *one)
{
    static const model_action actions[] = {[SEND] = MODEL_SEND,
                                           [RECEIVE] = MODEL_RECEIVE,
                                           [COPY] = MODEL_COMPUTE,
                                           [REDUCE] = MODEL_COMPUTE,
                                           [CALL] = MODEL_COMPUTE,
                                           [THEN] = MODEL_THEN,
                                           [THEN_RECEIVED] = MODEL_THEN_RECEIVED};
    size_t bytes = bytes_of(&one->from);

    if (one->kind == CALL) {
        const blocks *b = one->to.data;

        if (one->function != blocks_copy_now) {
            back_abort(EXIT_FAILURE, "the model does not know the cost of a function");
        }
        bytes = (size_t)b->bytes;
        for (int i = 0; i < b->axis_count; i++) {
            bytes *= (size_t)b->axes[i].count;
        }
    }
    model_add(rank, actions[one->kind], one->peer, bytes);
}

static void add(schedule *s, step one)
{
    if (is_timing) {
        add_to_model(s->on.rank, &one);
        return;
    }
    memory_require(CAIRN_RESERVE(s->steps, s->capacity, s->count + 1));
    s->steps[s->count++] = one;
}

static buffer source(const void *data, int64_t count, MPI_Datatype type)
{
    return (buffer){(void *)(uintptr_t)data, count, type};
}

communicator *schedule_on(const schedule *s)
{
    return &ranks[s->on.rank].on;
}

/* There are no intercommunicators here. */
void schedule_within(schedule *s)
{
    s->has_failed = true;
}

void schedule_across(schedule *s)
{
    s->has_failed = true;
}

void schedule_fail(schedule *s, int code)
{
    s->has_failed = code != MPI_SUCCESS;
}

void schedule_send(schedule *s, const void *data, int64_t count, MPI_Datatype type, int to)
{
    add(s, (step){.kind = SEND, .peer = to, .from = source(data, count, type)});
}

void schedule_receive(schedule *s, void *data, int64_t count, MPI_Datatype type, int from)
{
    add(s, (step){.kind = RECEIVE, .peer = from, .to = {data, count, type}});
}

void schedule_receive_bytes(schedule *s, void *data, size_t bytes, int from)
{
    add(s, (step){.kind = RECEIVE, .peer = from, .to = {data, (int64_t)bytes, MPI_BYTE}, .is_exact = true});
}

void schedule_copy(schedule *s, const void *from, int64_t from_count, MPI_Datatype from_type, void *to,
                   int64_t to_count, MPI_Datatype to_type)
{
    add(s, (step){.kind = COPY, .from = source(from, from_count, from_type), .to = {to, to_count, to_type}});
}

void schedule_reduce(schedule *s, const void *in, void *inout, int64_t count, MPI_Datatype type, MPI_Op op)
{
    add(s, (step){.kind = REDUCE, .op = op, .from = source(in, count, type), .to = {inout, count, type}});
}

void schedule_call(schedule *s, schedule_function function, void *context, int argument)
{
    add(s, (step){.kind = CALL, .function = function, .to.data = context, .peer = argument});
}

void schedule_then(schedule *s)
{
    add(s, (step){.kind = THEN});
}

void schedule_then_received(schedule *s)
{
    add(s, (step){.kind = THEN_RECEIVED});
}

void *machine_address(size_t bytes)
{
    static uintptr_t next = (uintptr_t)1 << 52;

    next += bytes + 1;
    return (void *)(next - bytes);
}

void *schedule_room(schedule *s, int64_t count, MPI_Datatype type)
{
    const size_t bytes = (size_t)(count * types_extent(type));

    if (is_timing && bytes > CONTEXT_BYTES) {
        return machine_address(bytes);
    }
    s->memory += bytes;
    memory_require(CAIRN_RESERVE(s->blocks, s->block_capacity, s->block_count + 1));
    return s->blocks[s->block_count++] = memory_alloc(bytes);
}

/* ---------------------------------------------------------------- carrying them out */

static void wake(schedule *s)
{
    if (!s->is_ready) {
        s->is_ready = true;
        ready[ready_count++] = s->on.rank;
    }
}

static struct contact *note_peer(schedule *s, int peer)
{
    for (size_t i = 0; i < s->peer_count; i++) {
        if (s->peers[i].rank == peer) {
            return &s->peers[i];
        }
    }
    memory_require(CAIRN_RESERVE(s->peers, s->peer_capacity, s->peer_count + 1));
    s->peers[s->peer_count] = (struct contact){peer, machine_combine((uint64_t)s->on.rank, (uint64_t)peer)};
    return &s->peers[s->peer_count++];
}

static void deliver(step *send, step *receive)
{
    schedule *sender = &ranks[receive->peer];
    schedule *receiver = &ranks[send->peer];
    const bool is_remote = host_of[send->peer] != host_of[receive->peer];
    const int remote_steps = send->remote_steps + is_remote;

    if (!copy(&send->from, &receive->to) || (receive->is_exact && bytes_of(&send->from) != bytes_of(&receive->to))) {
        receiver->has_failed = true;
    }
    send->is_open = receive->is_open = false;
    sender->sends--;
    receiver->receives--;
    receive->remote_steps = remote_steps;
    counts.messages++;
    counts.remote_messages += is_remote;
    counts.remote_bytes += is_remote ? (long)bytes_of(&send->from) : 0;
    counts.remote_steps = remote_steps > counts.remote_steps ? remote_steps : counts.remote_steps;
    wake(sender);
    wake(receiver);
}

/* Matches a send or a receive with the oldest open one at the other end. */
static void communicate(schedule *s, step *one)
{
    schedule *peer = &ranks[one->peer];
    struct contact *contact = note_peer(s, one->peer);
    const bool sends = one->kind == SEND;

    one->is_open = true;
    one->remote_steps = s->remote_steps;
    *(sends ? &s->sends : &s->receives) += 1;
    counts.open_receives = s->receives > counts.open_receives ? s->receives : counts.open_receives;
    if (sends) {
        contact->sent = machine_combine(contact->sent, bytes_of(&one->from));
        counts.digest += contact->sent;
    }
    while (peer->first < peer->at && !peer->steps[peer->first].is_open) {
        peer->first++;
    }
    for (size_t i = peer->first; i < peer->at; i++) {
        step *other = &peer->steps[i];

        if (other->is_open && other->peer == s->on.rank && other->kind != one->kind) {
            deliver(sends ? one : other, sends ? other : one);
            return;
        }
    }
}

/* What the receives before a THEN have brought precedes the sends after it. */
static void note_received(schedule *s)
{
    for (size_t i = s->at - 1; i-- > 0 && s->steps[i].kind < THEN;) {
        s->remote_steps = s->steps[i].remote_steps > s->remote_steps ? s->steps[i].remote_steps : s->remote_steps;
    }
}

static void reduce(const step *one)
{
    for (size_t i = 0; i < (size_t)one->to.count; i++) {
        const uint64_t left = *word_of(&one->from, i);
        uint64_t *right = word_of(&one->to, i);

        *right = one->op == MACHINE_EXACT ? left + *right : machine_combine(left, *right);
    }
}

static void advance(schedule *s)
{
    while (s->at < s->count) {
        step *one = &s->steps[s->at];

        if (one->kind >= THEN && (s->receives > 0 || (one->kind == THEN && s->sends > 0))) {
            return;
        }
        s->at++;
        if (one->kind == SEND || one->kind == RECEIVE) {
            communicate(s, one);
        } else if (one->kind == COPY) {
            s->has_failed = !copy(&one->from, &one->to) || s->has_failed;
        } else if (one->kind == CALL) {
            one->function(s, one->to.data, one->peer);
        } else if (one->kind == REDUCE) {
            reduce(one);
        } else {
            note_received(s);
        }
    }
}

static void finish(schedule *s)
{
    counts.is_complete = counts.is_complete && s->at == s->count && s->sends == 0 && s->receives == 0;
    counts.errors += s->has_failed;
    counts.peers = (int)s->peer_count > counts.peers ? (int)s->peer_count : counts.peers;
    counts.memory = s->on.rank > 0 && s->memory > counts.memory ? s->memory : counts.memory;
    for (size_t i = 0; i < s->block_count; i++) {
        free(s->blocks[i]);
    }
    free((void *)s->blocks);
    free(s->peers);
    free(s->steps);
}

static schedule *new_schedule(int rank)
{
    const int size = everybody->size;

    ranks[rank] = (schedule){
        .on = {.size = size, .peers = size, .rank = rank, .roster = everybody, .members = everybody->members}};
    return &ranks[rank];
}

double machine_time(void (*plan)(schedule *s), bool is_symmetric)
{
    const int needed = model_begin(everybody->size, is_symmetric);

    is_timing = true;
    for (int rank = 0; rank < needed; rank++) {
        plan(new_schedule(rank));
        finish(&ranks[rank]);
    }
    is_timing = false;
    return model_end();
}

machine_counts machine_run(void (*plan)(schedule *s, int rank))
{
    static bool lowest_first;
    const int size = everybody->size;

    counts = (machine_counts){.is_complete = true};
    lowest_first = !lowest_first;
    for (int i = 0; i < size; i++) {
        const int rank = lowest_first ? size - 1 - i : i;

        plan(new_schedule(rank), rank);
        wake(&ranks[rank]);
    }
    while (ready_count > 0) {
        schedule *s = &ranks[ready[--ready_count]];

        s->is_ready = false;
        advance(s);
    }
    for (int rank = 0; rank < size; rank++) {
        finish(&ranks[rank]);
    }
    return counts;
}

void machine_begin(int size, const uint32_t *hosts)
{
    everybody = roster_new(size);
    for (; everybody->size < size; everybody->size++) {
        everybody->members[everybody->size] = (uint32_t)everybody->size;
    }
    ranks = memory_alloc((size_t)size * sizeof *ranks);
    ready = memory_alloc((size_t)size * sizeof *ready);
    host_of = hosts;
    placement_set_hosts(hosts);
}

void machine_end(void)
{
    roster_drop(everybody);
    free(ranks);
    free(ready);
}
