/* The ranks of a simulated job, each with the production cores of Multi-Paxos and of the failure
 * detector. The leader proposes its suspects as a view, and a rank that applies it counts them as absent. */
#ifndef CAIRN_TESTS_SIM_SUSPICION_WORLD_H
#define CAIRN_TESTS_SIM_SUSPICION_WORLD_H

#include "../agenda.h"
#include "../chance.h"
#include "../seeds.h"
#include "protocols/detector/suspicion/suspicion.h"
#include "protocols/paxos/multi.h"
#include "protocols/spanning/peers.h"

#define MS        UINT64_C(1000)
#define HEARTBEAT (33 * MS)
#define ELECTION  (6 * HEARTBEAT)
#define TICK      (8 * MS)
#define LATENCY   (3 * MS) /* of a message, at most */
#define NOBODY    UINT32_MAX

typedef enum condition {
    RUNNING,
    STOPPED,   /* its kernel answers */
    STALLED,   /* it also answers probes, with an excuse */
    KILLED,    /* its kernel reports that */
    POWERLESS, /* nothing answers */
    DEAF,      /* it sends, and answers probes, but gets no messages */
    ISOLATED   /* it answers probes, but its messages do not leave its host */
} condition;

typedef struct slot {
    uint32_t peer; /* or NOBODY */
    bool is_tied;  /* the kernel will report its end */
    uint64_t asked_since;
} slot;

typedef struct rank {
    struct world *world;
    uint32_t id, host;
    condition condition;
    uint64_t resumes_at; /* STOPPED or STALLED; 0: never */
    bool must_go;        /* a view is to name it */
    uint32_t lost_in;    /* the view that does; 0: none */
    mp *paxos;
    cairn_suspicion *detector;
    slot *slots;
    size_t slot_count, slot_capacity;
    uint64_t applied, recorded, persisted;
    uint32_t view, proposed;
    bool has_news; /* of an end, for Paxos */
    uint64_t sent;
} rank;

typedef struct world {
    chance random;
    agenda agenda;
    uint64_t now;
    FILE *trace;
    seeds_outcome *outcome;
    mp_options paxos;
    rank *ranks;
    uint32_t cut[2];   /* no messages or probes pass between these two */
    bool is_proposing; /* the leader turns its suspects into views */
    uint32_t views, elections;
    uint64_t messages, reports, images;
} world;

void world_begin(world *w);
void world_run(world *w, uint64_t until);
void world_end(world *w);
rank *world_leader(const world *w); /* of those that run; NULL: none */
/* The leader proposes a view that names its suspects, if it has any. */
void world_propose(world *w, rank *leader);
__attribute__((format(printf, 3, 4))) void world_fail(world *w, const char *property, const char *format, ...);

#endif
