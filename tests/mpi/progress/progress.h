/* A generator of legal MPI programs that end only if every wait serves all that is pending.
 *
 * A seed determines a scenario, which this program interprets. The subject starts operations with
 * the witness, and leaves them pending. It then enters a blocking call that involves the partner.
 * The partner is late: it does its part only when the witness has completed those operations. So
 * the subject must serve them from within its call, as the standard's rules of progress demand. No
 * scenario depends on buffering, or on whether a collective call synchronizes.
 *
 * All data that a rank receives enters a digest, which must be the same with every MPI.
 *
 *   main.c          the options, and the loop over the seeds
 *   play.c          what each rank does in a scenario
 *   late.c          the ways in which the partner is late
 *   scenario.c      draws a scenario, and describes it
 *   pending.c       the kinds of pending operations, but for those on windows
 *   messages.c      blocking calls between two ranks
 *   collectives.c   collective calls, and those that create communicators
 *   windows.c       pending operations and blocking calls on windows
 *   files.c         collective calls on files
 *   data.c          buffers, their contents, and the digest
 *   verdict.c       the lines of output, and the watchdog */
#ifndef PROGRESS_H
#define PROGRESS_H

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The seeds of a batch have the same number of ranks, so one launch can run them all. The blocking
 * call of the last one is MPI_Finalize. */
enum { BATCH = 100, RANKS_MIN = 3, RANKS_MAX = 6, PENDING_MAX = 2 };

/* The lengths of messages, in words of four bytes. Cairn treats each of them in another way. */
enum { TINY = 2, SHORT = 1000, MEDIUM = 10 << 10, LARGE = 64 << 10, LONG = 320 << 10, OVERSIZE = 1280 << 10 };

enum { TAG_ENTERING, TAG_RELEASE, TAG_CHATTER, TAG_WAKE, TAG_SEEN, TAG_CALL, TAG_CONGESTION, TAG_PENDING };

typedef struct operation operation;
typedef void step(operation *op);

/* The traits of a kind. */
enum {
    COLLECTIVE = 1 << 0, /* all ranks of the operation's communicator take part */
    BLOCKS = 1 << 1,     /* a buffer has a block for each of those ranks */
    CONTIGUOUS = 1 << 2, /* it takes no derived datatype */
    SERIES = 1 << 3,     /* the blocking call may be made hundreds of times in a row */
    MANY = 1 << 4,       /* it has a request for each of many messages */
    DETACHED = 1 << 5,   /* the subject needs no call to complete it, so MPI_Finalize may follow */
    GROUP = 1 << 6,      /* it needs a communicator, although only two ranks take part */
    CREATES = 1 << 7,    /* it creates a communicator, a window or a file handle */
};

/* A kind of pending operation, or of blocking call. Any step may be NULL. */
typedef struct {
    const char *name;
    unsigned traits;
    int variant;  /* It tells apart the kinds that share their steps. */
    step *open;   /* All ranks of the communicator prepare the operation. */
    step *begin;  /* The subject starts the pending operation, or makes the blocking call. */
    step *answer; /* The witness completes the pending operation, or the partner answers the call. */
    step *aside;  /* The witness does its part of a blocking call that has two peers. */
    step *end;    /* The subject completes the pending operation. */
    step *close;  /* All ranks of the communicator collect the results, and free the objects. */
} kind;

/* Each list ends with a kind that has no name. */
extern const kind pending_kinds[], pending_window_kinds[];
extern const kind message_calls[], collective_calls[], window_calls[], file_calls[];

/* A kind with all that was drawn for it. */
typedef struct {
    const kind *kind;
    int words;
    int rounds;
    bool is_strided;
    bool is_allocated; /* a window is from MPI_Win_allocate, and not from MPI_Win_create */
} choice;

typedef enum { LATE_BLOCKED, LATE_BLOCKED_ON_ANY, LATE_BUSY, LATE_OUTSIDE } lateness;
typedef enum { TEAM_PAIR, TEAM_WORLD, TEAM_REVERSED } team;
typedef enum { THREAD_NONE, THREAD_BEGINS, THREAD_ENDS, THREAD_CALLS, THREAD_RECEIVES } thread_use;

typedef struct {
    int seed;
    int ranks;
    int subject, partner, witness;
    int companion; /* It keeps the partner busy. With three ranks the partner does that itself. */
    lateness late;
    int delay_us; /* The witness gives the subject so long to get into its call. */
    choice call;
    team team; /* the communicator of a collective call */
    bool is_subject_root;
    choice congestion; /* sends that are queued for the partner before the call, if it has a kind */
    int pending_count;
    choice pending[PENDING_MAX];
    thread_use thread; /* what a second thread of the subject does */
} scenario;

/* A choice while it is carried out. Ranks are those of MPI_COMM_WORLD, unless a comment differs. */
struct operation {
    const scenario *scenario;
    const choice *choice;
    int variant;
    int peer; /* the rank that answers the subject */
    int tag;
    int round;
    MPI_Comm comm;  /* MPI_COMM_NULL on a rank that has no part in it */
    int rank, size; /* in comm */
    int root;       /* in comm */
    int count;      /* of a message */
    MPI_Datatype type;
    int span;     /* the words that a message covers in memory, with its gaps */
    uint32_t *in; /* for what this rank receives */
    size_t in_words;
    MPI_Request *requests;
    MPI_Comm inner; /* an intercommunicator or a topology that is made from comm */
    MPI_Win window;
    uint32_t *exposed;
    MPI_File file;
};

extern int world_rank;

/* play.c: returns this rank's part of the digest. */
uint64_t play(const scenario *s);

/* late.c. With a limit above 0, a partner that has waited so long reports a hang and goes on. */
void late_set_limit(int milliseconds);
void late_wait(const scenario *s, MPI_Request *release);
void late_release(const scenario *s);

/* scenario.c */
int scenario_ranks(int seed);
bool scenario_finalizes(int seed);
scenario scenario_draw(int seed, bool has_threads);
void scenario_describe(const scenario *s, char *text, size_t capacity);

/* data.c */
void data_init(void);
void data_reset(void);
uint64_t data_digest(void);
uint64_t data_mix(uint64_t value);
void *data_take(size_t bytes);
void data_prepare(operation *op);
const uint32_t *data_of(const operation *op, int rank);
const uint32_t *data_out(const operation *op);
bool data_has_arrived(const operation *op, const uint32_t *buffer, int from);
void data_absorb(const uint32_t *buffer, size_t words);
void data_check(const operation *op, const uint32_t *buffer, int from);

/* messages.c: the peer's side of a message, in each round. */
step peer_receives, peer_sends, peer_sends_synchronously;

/* verdict.c */
void verdict_watch(const scenario *s, int seconds);
void verdict_stage(const char *stage);
void verdict_ok(uint64_t digest);
void verdict_hangs(void);
void require(bool holds, const char *what);

#endif
