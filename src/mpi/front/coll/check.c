/* The ranks form two binomial trees: the groups of an intercommunicator, or else the halves of the
 * communicator. Summaries of their calls are merged on the way up, the two leaders exchange theirs, and
 * the result goes down. The messages are the same for every call, so different calls cannot hang.
 *
 * A summary has a fixed size even if each pair of ranks has its own count. For data that goes from
 * rank i to rank j, the sender adds a(i) * b(j) * signature to a balance, and the receiver subtracts
 * it; a and b are pseudo-random. So the balance of all ranks is 0 if every pair agrees. Only if it is
 * not do the pairs exchange their signatures, to find out which of them differ. */
#include "mpi/front/coll/check.h"

#include "foundation/base/mix.h"
#include "foundation/os/rank/site.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/topology.h"
#include "mpi/front/finding.h"
#include "mpi/front/signature.h"
#include "mpi/front/waits.h"

#include <inttypes.h>
#include <stdio.h>

#define PASSIVE UINT32_MAX /* the root's process on a rank that has passed MPI_PROC_NULL */

/* A rank's call. As all that is sent here it has no padding, since a replay compares the bytes. */
typedef struct call_info {
    char function[40];
    uint64_t site;
    uint64_t arguments; /* the hash of check_arguments */
    uint32_t rank;      /* in MPI_COMM_WORLD */
    int32_t root;       /* as it was passed */
    uint32_t root_process;
    uint32_t operation;
} call_info;

enum {
    CALLS_DIFFER = 1,
    HAS_ROOT = 2,    /* some rank takes itself for the root, or the call has none */
    HAS_UNTYPED = 4, /* some data is MPI_PACKED, so only `bytes` counts */
    HAS_REPORTED = 8
};

/* Of the calls of a subtree. */
typedef struct summary {
    call_info first;       /* that of its first rank that is not passive */
    uint64_t bytes, types; /* the balances */
    uint64_t flags;
} summary;

/* What a rank tells the receiver of its data after an imbalance. */
typedef struct offer {
    signature data;
    uint64_t site;
} offer;

/* Data of one signature that this rank sends to, or receives from, each of some peers. */
typedef struct transfer {
    int first, end;
    bool is_sent;
    offer own;
    offer *offers; /* received from these peers */
} transfer;

struct call_check {
    communicator *on;
    int first, size, index; /* this rank's tree: its first rank, how many it has, and this one's place */
    int other_leader;       /* MPI_PROC_NULL on a communicator of one rank */
    bool is_second;         /* tree */
    int children;
    bool is_combined; /* it is a reduction */
    bool is_only_wait;
    transfer *transfers;
    int transfer_count;
    summary own, merged, result;
    summary received[]; /* [children] */
};

/* ---------------------------------------------------------------- comparing calls */

typedef enum difference { SAME, OTHER_FUNCTION, OTHER_ROOT, OTHER_OPERATION, OTHER_ARGUMENTS } difference;

/* MPI libraries let MPI_File_write_all meet MPI_File_write_at_all, and I/O libraries rely on it. */
static bool is_same_function(const char *a, const char *b)
{
    size_t common = 0;

    while (a[common] == b[common] && a[common] != '\0') {
        common++;
    }
    a += common;
    b += common;
    return *a == *b || (strncmp(a, "t_a", 3) == 0 && strcmp(a + 3, b) == 0) ||
           (strncmp(b, "t_a", 3) == 0 && strcmp(a, b + 3) == 0);
}

static difference compare(const call_info *a, const call_info *b)
{
    if (!is_same_function(a->function, b->function)) {
        return OTHER_FUNCTION;
    }
    if (a->root_process == PASSIVE || b->root_process == PASSIVE) {
        return SAME;
    }
    return a->root_process != b->root_process ? OTHER_ROOT
           : a->operation != b->operation     ? OTHER_OPERATION
           : a->arguments != b->arguments     ? OTHER_ARGUMENTS
                                              : SAME;
}

static void merge(summary *into, const summary *later)
{
    into->flags |= later->flags | (compare(&into->first, &later->first) != SAME ? CALLS_DIFFER : 0);
    into->bytes += later->bytes;
    into->types += later->types;
    if (into->first.root_process == PASSIVE) {
        into->first = later->first;
    }
}

static bool calls_agree(const summary *all)
{
    return (all->flags & CALLS_DIFFER) == 0 && ((all->flags & HAS_ROOT) != 0 || all->first.root_process == PASSIVE);
}

static bool is_balanced(const summary *all)
{
    return all->bytes == 0 && (all->types == 0 || (all->flags & HAS_UNTYPED) != 0);
}

/* ---------------------------------------------------------------- reports */

static finding_call call_of(const call_info *info)
{
    return (finding_call){.rank = info->rank, .function = info->function, .site = info->site};
}

static const char *root_name(int root, char text[16])
{
    (void)snprintf(text, 16, "%d", root);
    return root == MPI_ROOT ? "MPI_ROOT" : root == MPI_PROC_NULL ? "MPI_PROC_NULL" : text;
}

/* Returns whether this rank's call differs from the first one. */
static bool report_call(const call_check *k)
{
    const call_info *a = &k->result.first;
    const call_info *b = &k->own.first;
    const finding_call calls[2] = {call_of(a), call_of(b)};
    const bool is_missing_root = b->root_process == PASSIVE && a->root_process == b->rank;
    const difference found = compare(a, b) == SAME && is_missing_root ? OTHER_ROOT : compare(a, b);
    char name[MPI_MAX_OBJECT_NAME];
    char roots[2][16];

    (void)finding_communicator(k->on, name);
    switch (found) {
    case OTHER_FUNCTION:
        finding_report("collective-call", &calls[0], &calls[1], "%s meets %s on %s", a->function, b->function, name);
        break;
    case OTHER_ROOT:
        finding_report("collective-root", &calls[0], &calls[1], "%s on %s has the roots %s and %s", a->function, name,
                       root_name(a->root, roots[0]), root_name(b->root, roots[1]));
        break;
    case OTHER_OPERATION:
        finding_report("collective-operation", &calls[0], &calls[1], "%s on %s has the operations %s and %s",
                       a->function, name, stamp_operation_name(a->operation), stamp_operation_name(b->operation));
        break;
    case OTHER_ARGUMENTS:
        finding_report("collective-arguments", &calls[0], &calls[1], "%s on %s describes different topologies",
                       a->function, name);
        break;
    case SAME:
        break;
    }
    return found != SAME;
}

static const char *data_name(const signature *data, char *text, size_t capacity)
{
    (void)snprintf(text, capacity, "%" PRIu64 " %s", data->count, data->bytes > 0 ? data->name : "bytes");
    return text;
}

/* Returns whether a peer sends other data than this rank expects. */
static bool report_data(const call_check *k, const transfer *t, int peer)
{
    const offer *sent = &t->offers[peer - t->first];
    const finding_call receiver = call_of(&k->own.first);
    const finding_call sender = {.rank = k->on->members[peer], .function = receiver.function, .site = sent->site};
    char name[MPI_MAX_OBJECT_NAME];
    char texts[2][sizeof(signature) + 1];

    if (signature_equal(&sent->data, &t->own.data)) {
        return false;
    }
    finding_report(sent->data.bytes != t->own.data.bytes ? "collective-size" : "collective-type", &sender, &receiver,
                   "%s on %s %s %s %s %s", receiver.function, finding_communicator(k->on, name),
                   k->is_combined ? "combines" : "sends", data_name(&sent->data, texts[0], sizeof texts[0]),
                   k->is_combined ? "with" : "to a rank that expects",
                   data_name(&t->own.data, texts[1], sizeof texts[1]));
    return true;
}

static void report(schedule *s, void *context, int unused)
{
    call_check *k = context;
    bool has_reported = !calls_agree(&k->result) && report_call(k);

    (void)s;
    (void)unused;
    for (const transfer *t = k->transfers; t < k->transfers + k->transfer_count; t++) {
        for (int peer = t->first; t->offers != NULL && peer < t->end; peer++) {
            has_reported |= report_data(k, t, peer);
        }
    }
    k->own.flags |= has_reported ? HAS_REPORTED : 0;
}

/* On the leaders, once all ranks have reported. */
static void end_job(schedule *s, void *context, int unused)
{
    const call_check *k = context;
    const finding_call first = call_of(&k->result.first);
    char name[MPI_MAX_OBJECT_NAME];

    (void)s;
    (void)unused;
    if ((k->result.flags & HAS_REPORTED) == 0) {
        finding_report("collective-size", &first, NULL, "%s on %s sends data to a rank that lacks that neighbour",
                       first.function, finding_communicator(k->on, name));
    }
    finding_end();
}

/* ---------------------------------------------------------------- steps */

/* The next steps are with the ranks of this rank's tree. */
static void stay_in_tree(schedule *s, const call_check *k)
{
    if (k->on->local != NULL) {
        schedule_within(s);
    }
}

static int child_of(const call_check *k, int number)
{
    return k->first + k->index + (1 << number);
}

static void merge_children(schedule *s, void *context, int unused)
{
    call_check *k = context;

    (void)s;
    (void)unused;
    k->merged = k->own;
    for (int i = 0; i < k->children; i++) {
        merge(&k->merged, &k->received[i]);
    }
}

/* Both leaders get the same result. */
static void merge_trees(schedule *s, void *context, int unused)
{
    call_check *k = context;
    const summary other = k->result;

    (void)s;
    (void)unused;
    k->result = k->is_second ? other : k->merged;
    if (k->other_leader != MPI_PROC_NULL) {
        merge(&k->result, k->is_second ? &k->merged : &other);
    }
}

/* After these steps, k->result is the summary of all ranks. */
static void sum_up(schedule *s, call_check *k)
{
    const int parent = k->first + (k->index & (k->index - 1));

    stay_in_tree(s, k);
    for (int i = 0; i < k->children; i++) {
        schedule_receive_bytes(s, &k->received[i], sizeof(summary), child_of(k, i));
    }
    schedule_then(s);
    schedule_call(s, merge_children, k, 0);
    if (k->index == 0) {
        schedule_across(s);
    }
    if (k->index > 0 || k->other_leader != MPI_PROC_NULL) {
        schedule_send_bytes(s, &k->merged, sizeof(summary), k->index > 0 ? parent : k->other_leader);
        schedule_receive_bytes(s, &k->result, sizeof(summary), k->index > 0 ? parent : k->other_leader);
        schedule_then(s);
    }
    if (k->index == 0) {
        schedule_call(s, merge_trees, k, 0);
    }
    schedule_across(s);
}

static void tell_children(schedule *s, const call_check *k)
{
    stay_in_tree(s, k);
    for (int i = k->children - 1; i >= 0; i--) {
        schedule_send_bytes(s, &k->result, sizeof(summary), child_of(k, i));
    }
    schedule_across(s);
}

static void exchange_offers(schedule *s, const call_check *k)
{
    for (transfer *t = k->transfers; t < k->transfers + k->transfer_count; t++) {
        t->offers = t->is_sent ? NULL : schedule_bytes(s, (size_t)(t->end - t->first) * sizeof(offer));
        for (int peer = t->first; peer < t->end; peer++) {
            if (t->is_sent) {
                schedule_send_bytes(s, &t->own, sizeof(offer), peer);
            } else {
                schedule_receive_bytes(s, &t->offers[peer - t->first], sizeof(offer), peer);
            }
        }
    }
}

/* After a mistake the call is not carried out. All ranks report, and then wait for a result that the
 * leaders never send. */
static void judge(schedule *s, void *context, int unused)
{
    call_check *k = context;

    (void)unused;
    if (calls_agree(&k->result) && is_balanced(&k->result)) {
        return;
    }
    schedule_drop_rest(s);
    tell_children(s, k);
    if (calls_agree(&k->result)) {
        exchange_offers(s, k);
    }
    schedule_then(s);
    schedule_call(s, report, k, 0);
    sum_up(s, k);
    schedule_call(s, end_job, k, 0);
}

/* A large-count form matches the other one. */
static void set_function(call_check *k, const char *function)
{
    char *name = strncpy(k->own.first.function, function, sizeof k->own.first.function - 1);
    const size_t length = strlen(name);

    if (length > 2 && strcmp(name + length - 2, "_c") == 0) {
        memset(name + length - 2, 0, 2);
    }
}

/* Nothing then orders the two calls in the same way on all ranks. */
static void report_concurrent(const communicator *c)
{
    for (const threads_absent *thread = threads_resting(); thread != NULL; thread = thread->next) {
        if (thread->wait != NULL && thread->wait->kind == WAIT_SCHEDULE && schedule_on(thread->wait->schedule) == c) {
            const finding_call own = finding_this_call(threads_call);
            const finding_call other = finding_call_at(thread->call, thread->caller);
            char name[MPI_MAX_OBJECT_NAME];

            finding_fatal("thread-collective", &own, &other, "two threads make collective calls on %s at once",
                          finding_communicator(c, name));
        }
    }
}

call_check *check_new(schedule *s)
{
    communicator *c = schedule_on(s);
    const int half = (c->size + 1) / 2;
    call_check plan = {.on = c, .size = c->size, .own = {.first.rank = back_rank(), .flags = HAS_ROOT}};

    report_concurrent(c);
    if (c->local != NULL) {
        plan.is_second = c->local->members[0] > c->members[0];
    } else {
        plan.is_second = c->rank >= half;
        plan.first = plan.is_second ? half : 0;
        plan.size = plan.is_second ? c->size - half : half;
        plan.other_leader = c->size == 1 ? MPI_PROC_NULL : half - plan.first;
    }
    plan.index = c->rank - plan.first;
    while ((plan.index & 1 << plan.children) == 0 && plan.index + (1 << plan.children) < plan.size) {
        plan.children++;
    }
    call_check *k = schedule_bytes(s, sizeof *k + ((size_t)plan.children * sizeof(summary)));

    *k = plan;
    set_function(k, threads_call);
    k->own.first.site = cairn_site_pack(cairn_site_caller(threads_caller));
    sum_up(s, k);
    schedule_call(s, judge, k, 0);
    tell_children(s, k);
    return k;
}

/* ---------------------------------------------------------------- describing a call */

/* The sum of a or b over some ranks, of which each is the difference of two hashes. */
static uint64_t weight(bool of_senders, bool in_second_group, int first, int end)
{
    const uint64_t salt = (uint64_t)(2 * of_senders + in_second_group) << 32;

    return cairn_mix(salt + (uint64_t)end) - cairn_mix(salt + (uint64_t)first);
}

/* The piece with this index goes to, or comes from, each of these peers. */
static void add_transfer(call_check *k, bool is_sent, const pieces *all, int index, int first, int end)
{
    const bool is_inter = k->on->local != NULL;
    const uint64_t factor = weight(is_sent, is_inter && k->is_second, k->on->rank, k->on->rank + 1) *
                            weight(!is_sent, is_inter && !k->is_second, first, end) * (is_sent ? 1 : UINT64_MAX);
    transfer *t = &k->transfers[k->transfer_count++];

    *t = (transfer){.first = first, .end = end, .is_sent = is_sent, .own.site = k->own.first.site};
    if (pieces_count(all, index) > 0 && pieces_bytes(all, index) > 0) {
        t->own.data = signature_of(pieces_type(all, index), (uint64_t)pieces_count(all, index));
    }
    k->own.bytes += factor * t->own.data.bytes;
    k->own.types += factor * t->own.data.hash;
    k->own.flags |= t->own.data.hash == SIGNATURE_UNTYPED ? HAS_UNTYPED : 0;
}

static void add_all_peers(call_check *k, bool is_sent, const pieces *all)
{
    if (all->counts == NULL) {
        add_transfer(k, is_sent, all, 0, 0, k->on->peers);
        return;
    }
    for (int peer = 0; peer < k->on->peers; peer++) {
        add_transfer(k, is_sent, all, peer, peer, peer + 1);
    }
}

/* The root has a piece for each rank in `all`, and each rank its own in `one`. */
static void add_rooted(call_check *k, bool root_sends, const pieces *all, const pieces *one, int root)
{
    const bool is_root = root == (k->on->local != NULL ? MPI_ROOT : k->on->rank);

    if (is_root) {
        add_all_peers(k, root_sends, all);
    }
    if (root >= 0) {
        add_transfer(k, !root_sends, is_root && one->buffer == MPI_IN_PLACE ? all : one, root, root, root + 1);
    }
}

/* In the order of collective_neighbours, since a rank may be a neighbour more than once. */
static void add_neighbours(call_check *k, const neighbours *n, const collective_call *call)
{
    for (int i = 0; i < n->destinations; i++) {
        if (n->to[i] != MPI_PROC_NULL) {
            add_transfer(k, true, call->in, i, n->to[i], n->to[i] + 1);
        }
    }
    for (int i = 0; i < n->sources; i++) {
        const int at = n->paired ? i ^ 1 : i;

        if (n->from[at] != MPI_PROC_NULL) {
            add_transfer(k, false, call->out, at, n->from[at], n->from[at] + 1);
        }
    }
}

static void add_transfers(call_check *k, schedule *s, const collective_call *call, collective_flow flow)
{
    const bool varies = call->in->varies || call->out->varies;
    size_t most = varies ? 2 * (size_t)k->on->peers : 2;
    neighbours n = {0};

    if (flow == FLOW_NEIGHBOURS) {
        (void)topology_neighbours(k->on, schedule_room(s, topology_room(k->on), MPI_INT), &n);
        most = (size_t)n.sources + (size_t)n.destinations;
    }
    k->transfers = schedule_bytes(s, most * sizeof(transfer));
    if (flow == FLOW_NEIGHBOURS) {
        add_neighbours(k, &n, call);
    } else if (flow == FLOW_FROM_ROOT) {
        add_rooted(k, true, call->in, call->out, call->root);
    } else if (flow == FLOW_TO_ROOT) {
        add_rooted(k, false, call->out, call->in, call->root);
    } else if (flow == FLOW_COMBINED && k->on->local == NULL) {
        add_rooted(k, true, call->in, call->out, 0); /* each rank compares with the first */
    } else if (call->in->buffer == MPI_IN_PLACE && (call->kind == KIND_ALLGATHER || call->kind == KIND_ALLGATHERV)) {
        add_transfer(k, true, call->out, k->on->rank, 0, k->on->peers);
        add_all_peers(k, false, call->out);
    } else {
        add_all_peers(k, true, call->in->buffer == MPI_IN_PLACE ? call->out : call->in);
        add_all_peers(k, false, call->out);
    }
}

void check_describe(call_check *k, schedule *s, const collective_call *call)
{
    const collective_flow flow = stamp_flow(call->kind);
    call_info *info = &k->own.first;

    set_function(k, call->function);
    info->operation = stamp_operation(call->op);
    if (flow == FLOW_FROM_ROOT || flow == FLOW_TO_ROOT) {
        info->root = call->root;
        info->root_process = call->root >= 0          ? k->on->members[call->root]
                             : call->root == MPI_ROOT ? info->rank
                                                      : PASSIVE;
        k->own.flags = info->root_process == info->rank ? HAS_ROOT : 0;
    }
    k->is_combined = call->op != 0;
    k->is_only_wait = (flow == FLOW_FROM_ROOT && (call->root < 0 || info->root_process == info->rank)) ||
                      (flow == FLOW_TO_ROOT && info->root_process != info->rank) ||
                      ((call->kind == KIND_SCAN || call->kind == KIND_EXSCAN) && k->on->rank == 0);
    if (flow != FLOW_NONE) {
        add_transfers(k, s, call, flow);
    }
}

bool check_is_only_wait(const call_check *k)
{
    return k->is_only_wait;
}

void check_arguments(communicator *c, int count, const int *numbers, const int *flags)
{
    if (!finding_checks_mpi()) {
        return;
    }
    schedule *s = schedule_new(c);
    uint64_t *hash = &schedule_check(s)->own.first.arguments;

    for (int i = 0; i < count; i++) {
        *hash = cairn_mix(*hash + (numbers != NULL ? (uint64_t)numbers[i] << 1 : 0) + (flags != NULL && flags[i] != 0));
    }
    (void)schedule_do(s, threads_call);
}
