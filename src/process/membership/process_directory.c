/* Who is where: said through the replicated state, watched through the kernel. */
#include "process/membership/process_directory.h"

#include "base/parse.h"
#include "detector/watch.h"
#include "os/host.h"
#include "process/coord/keys.h"
#include "rundir/config.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

#define KEY_BYTES    64
#define VALUE_BYTES  (128 + CAIRN_TETHER_NAME_BYTES)
#define READ_SECONDS 0.1 /* between two readings of what the others say */
#define REACH        "cairn/reach/"
/* So many that are no neighbours are held: one death of many does not leave anybody unseen. */
#define HELD 3u

/* The payload of CONTROL_HERE. */
typedef struct fact {
    uint64_t place, begun;
    int64_t pid; /* 0: nothing was said */
    uint64_t rank;
    char name[CAIRN_TETHER_NAME_BYTES]; /* "": it does not listen */
} fact;

struct process_directory {
    cairn_pidwatch *watch;
    cairn_tether *tether; /* NULL: no network */
    int sight;            /* an epoll of the two, by edges; < 0: none */
    uint64_t place;
    fact *said; /* [peers] and not looked at yet */
    bool told, telling, has_said;
    char prefix[KEY_BYTES];
    uint64_t read_revision;
    double read_at;
    struct {
        bool met;   /* its word as a neighbour was taken */
        bool ended; /* as was said                        */
    } peer[];       /* [peers] */
};

/* Without it, what it would tell is found with the next look. */
static void attend(const process_directory *d, int fd)
{
    struct epoll_event event = {.events = EPOLLIN | EPOLLET};

    (void)epoll_ctl(d->sight, EPOLL_CTL_ADD, fd, &event);
}

static void warn_no_sockets(const cairn_process *p, int error)
{
    char why[200] = "";

    if (error == ENODEV) {
        (void)snprintf(why, sizeof why, "the interface has no IPv4 address (%s)",
                       cairn_config_name(CONFIG_LIVENESS_INTERFACE));
    } else if (error == EADDRINUSE) {
        (void)snprintf(why, sizeof why, "no port is free (%s)", cairn_config_name(CONFIG_LIVENESS_PORTS));
    }
    fprintf(stderr, "cairn: process %u has no liveness sockets, and may be declared lost when it is only slow: %s\n",
            p->self, why[0] != '\0' ? why : strerror(error));
}

process_directory *directory_new(const cairn_process *p, const cairn_tether_options *sockets)
{
    process_directory *d = calloc(1, sizeof *d + p->peers * sizeof d->peer[0]);

    if (d == NULL || (d->said = calloc(p->peers, sizeof *d->said)) == NULL ||
        cairn_pidwatch_open(&d->watch, p->peers) != CAIRN_OK) {
        free(d == NULL ? NULL : d->said);
        free(d);
        return NULL;
    }
    if (cairn_tether_open(&d->tether, p->peers, sockets) != CAIRN_OK) {
        warn_no_sockets(p, errno);
        d->tether = NULL;
    }
    d->sight = epoll_create1(EPOLL_CLOEXEC);
    attend(d, cairn_pidwatch_fd(d->watch));
    if (d->tether != NULL) {
        attend(d, cairn_tether_fd(d->tether));
    }
    d->place = cairn_place();
    (void)snprintf(d->prefix, sizeof d->prefix, "cairn/process/%016" PRIx64 "/", d->place);
    return d;
}

bool directory_has(const process_directory *d, uint32_t who)
{
    return d != NULL && cairn_pidwatch_has(d->watch, who);
}

bool directory_neighbour(const process_directory *d, uint32_t who)
{
    return d != NULL && d->peer[who].met;
}

int directory_fd(const process_directory *d)
{
    return d->sight;
}

void directory_moved(process_directory *d, uint32_t who, uint32_t from)
{
    if (d != NULL) {
        d->peer[who].met = cairn_pidwatch_move(d->watch, who, from);
        d->peer[who].ended = d->peer[from].ended;
        d->peer[from].met = d->peer[from].ended = false;
        d->said[who] = d->said[from];
        d->said[from] = (fact){0};
        if (d->tether != NULL) {
            cairn_tether_move(d->tether, who, from);
        }
        d->read_revision = 0;
        d->told = false; /* by who moved itself; for the others it is said once more */
    }
}

static void on_told(void *context, const cairn_response *response)
{
    process_directory *d = context;

    d->telling = false;
    d->told = response->status == CAIRN_OK; /* else it is said again */
}

/* Writes "RUN LAUNCH RANK ", with which the values of a peer begin, and returns its length. */
static int write_head(const cairn_process *p, uint32_t id, char value[VALUE_BYTES])
{
    return snprintf(value, VALUE_BYTES, "%s %" PRIu32 " %" PRIu32 " ", p->run, p->launch, p->ranks[id]);
}

void directory_announce(cairn_process *p, const process_directory *d)
{
    if (d == NULL) {
        return;
    }
    fact here = {.place = d->place, .pid = getpid(), .rank = p->ranks[p->self]};

    (void)cairn_pidwatch_begun(getpid(), &here.begun); /* stays 0 without /proc */
    if (d->tether != NULL) {
        (void)snprintf(here.name, sizeof here.name, "%s", cairn_tether_name(d->tether));
    }
    cairn_send_control_bytes(p, CAIRN_TO_ALL, CONTROL_HERE, 0, &here, sizeof here);
}

static void tell(cairn_process *p, process_directory *d)
{
    char keys[2][KEY_BYTES + 16];
    char values[2][VALUE_BYTES];
    cairn_do puts[2];
    uint64_t begun;
    uint32_t count = 0;

    if (cairn_pidwatch_begun(getpid(), &begun) == CAIRN_OK) {
        int used = write_head(p, p->self, values[count]);

        (void)snprintf(keys[count], sizeof keys[0], "%s%" PRIu32, d->prefix, p->self);
        (void)snprintf(values[count] + used, VALUE_BYTES - (size_t)used, "%ld %" PRIu64, (long)getpid(), begun);
        count++;
    }
    if (p->recover) { /* ranks that were spawned since need it too, also when no majority is left */
        directory_announce(p, d);
    }
    if (d->tether != NULL) {
        int used = write_head(p, p->self, values[count]);

        (void)snprintf(keys[count], sizeof keys[0], REACH "%" PRIu32, p->self);
        (void)snprintf(values[count] + used, VALUE_BYTES - (size_t)used, "%s", cairn_tether_name(d->tether));
        count++;
    }
    for (uint32_t i = 0; i < count; i++) {
        puts[i] = (cairn_do){.kind = CAIRN_DO_PUT, .key = keys[i], .value = values[i], .bytes = strlen(values[i])};
    }
    if (count == 0) {
        d->told = true; /* nobody can watch this process */
        return;
    }
    d->telling = cairn_submit_txn(p, &(cairn_txn){.then = puts, .then_count = count}, on_told, d) == CAIRN_OK;
}

/* What follows the head, in text; NULL: it is not of this launch, or not of the rank that is this
 * peer now. */
static const char *parse_head(const cairn_process *p, const cairn_kv *kv, uint32_t id, char text[VALUE_BYTES])
{
    const size_t length = (size_t)write_head(p, id, text);

    if (kv == NULL || kv->bytes >= VALUE_BYTES || kv->bytes < length || memcmp(kv->value, text, length) != 0) {
        return NULL;
    }
    memcpy(text, kv->value, kv->bytes);
    text[kv->bytes] = '\0';
    return text + length;
}

static bool parse(const cairn_process *p, const cairn_kv *kv, uint32_t id, int64_t *pid, uint64_t *begun)
{
    char text[VALUE_BYTES];
    const char *rest = parse_head(p, kv, id, text);

    return cairn_take_i64(&rest, pid) && cairn_take_text(&rest, " ") && cairn_take_u64(&rest, begun);
}

static directory_event watch(process_directory *d, uint32_t id, int64_t pid, uint64_t begun)
{
    d->peer[id].met = true;
    switch (cairn_pidwatch_add(d->watch, id, pid, begun)) {
    case CAIRN_OK:
        return DIRECTORY_FOUND;
    case CAIRN_E_NOT_FOUND:
        return DIRECTORY_ENDED;
    default: /* it cannot be watched: its heartbeats are all there is */
        return DIRECTORY_NOTHING;
    }
}

void directory_told(process_directory *d, const cairn_frame *frame)
{
    fact here;

    if (d != NULL && frame->envelope->bytes == sizeof here) {
        memcpy(&here, frame->payload, sizeof here);
        here.name[sizeof here.name - 1] = '\0';
        if (here.pid > 0) {
            d->said[frame->from] = here;
            d->has_said = true;
        }
    }
}

/* One that has said so itself. */
static directory_event hear(const cairn_process *p, process_directory *d, uint32_t *who)
{
    for (uint32_t i = 0; i < p->peers; i++) {
        fact here = d->said[i];
        directory_event event;

        d->said[i] = (fact){0};
        if (here.pid == 0 || d->peer[i].ended || here.rank != p->ranks[i]) {
            continue;
        }
        if (d->tether != NULL && !cairn_tether_met(d->tether, i)) {
            (void)cairn_tether_meet(d->tether, i, here.name);
        }
        if (d->peer[i].met || here.place != d->place || here.begun == 0) {
            continue;
        }
        *who = i;
        event = watch(d, i, here.pid, here.begun);
        if (event != DIRECTORY_NOTHING) {
            d->peer[i].ended = event == DIRECTORY_ENDED;
            return event;
        }
    }
    d->has_said = false;
    return DIRECTORY_NOTHING;
}

/* One neighbour that was not met before. */
static directory_event meet(cairn_process *p, process_directory *d, uint32_t *who)
{
    const cairn_kv *kvs;
    const size_t count = cairn_peek_prefix(p, d->prefix, &kvs);

    for (size_t i = 0; i < count; i++) {
        uint32_t id = (uint32_t)cairn_leading_u64(kvs[i].key + strlen(d->prefix), 0);
        int64_t pid;
        uint64_t begun;

        if (id >= p->peers || id == p->self || d->peer[id].met || !parse(p, &kvs[i], id, &pid, &begun)) {
            continue;
        }
        directory_event event = watch(d, id, pid, begun);

        *who = id;
        if (event != DIRECTORY_NOTHING) {
            return event;
        }
    }
    return DIRECTORY_NOTHING;
}

/* Where the others listen, and of whom this process holds a tether. */
static void meet_far(cairn_process *p, process_directory *d)
{
    uint32_t held = 0;

    for (uint32_t k = 1; k < p->peers && d->tether != NULL; k++) {
        uint32_t id = (p->self + k) % p->peers;
        char key[KEY_BYTES];
        char text[VALUE_BYTES];
        const char *name;

        if (d->peer[id].ended) {
            continue;
        }
        (void)snprintf(key, sizeof key, REACH "%" PRIu32, id);
        if (!cairn_tether_met(d->tether, id) && (name = parse_head(p, cairn_peek_key(p, key), id, text)) != NULL) {
            (void)cairn_tether_meet(d->tether, id, name);
        }
        if (cairn_tether_met(d->tether, id) && !cairn_pidwatch_has(d->watch, id) && held < HELD) {
            held++;
            cairn_tether_hold(d->tether, id);
        }
    }
}

static uint32_t poll_ended(cairn_process *p, process_directory *d, double now)
{
    uint32_t who = cairn_pidwatch_poll(d->watch);

    if (who == CAIRN_PIDWATCH_NONE && d->tether != NULL) {
        who = cairn_tether_poll(d->tether, (uint64_t)(now * 1e6));
    }
    if (who < p->peers) {
        d->peer[who].ended = true;
        d->read_revision = 0; /* another one is held in its place */
    }
    return who;
}

directory_event directory_poll(cairn_process *p, process_directory *d, double now, uint32_t *who)
{
    uint64_t revision = cairn_consensus_revision(p);

    if (d == NULL) {
        return DIRECTORY_NOTHING;
    }
    if (!d->told && !d->telling) {
        tell(p, d);
    }
    if (d->has_said) {
        directory_event event = hear(p, d, who);

        if (event != DIRECTORY_NOTHING) {
            return event;
        }
    }
    if (revision != d->read_revision && now >= d->read_at) {
        directory_event event = meet(p, d, who);

        if (event != DIRECTORY_NOTHING) {
            d->peer[*who].ended = event == DIRECTORY_ENDED;
            return event;
        }
        meet_far(p, d);
        d->read_revision = revision;
        d->read_at = now + READ_SECONDS;
    }
    *who = poll_ended(p, d, now);
    return *who < p->peers ? DIRECTORY_ENDED : DIRECTORY_NOTHING;
}

bool directory_answered(const process_directory *d, uint32_t who)
{
    return d != NULL && d->tether != NULL && cairn_tether_answered(d->tether, who);
}

cairn_tether_word directory_ask(process_directory *d, uint32_t who, double now)
{
    return d == NULL || d->tether == NULL ? CAIRN_TETHER_UNKNOWN
                                          : cairn_tether_ask(d->tether, who, (uint64_t)(now * 1e6));
}

uint8_t directory_probe(process_directory *d, uint32_t who, double now)
{
    return d == NULL || d->tether == NULL ? 0 : cairn_tether_probe(d->tether, who, (uint64_t)(now * 1e6));
}

bool directory_is_busy(const process_directory *d, uint32_t who)
{
    return d != NULL && cairn_pidwatch_is_busy(d->watch, who);
}

void directory_relent(process_directory *d, uint32_t who)
{
    if (d != NULL && d->tether != NULL) {
        cairn_tether_relent(d->tether, who);
    }
}
