/* The interface between the two halves of libcairnmpi.
 *
 * The front (mpi/front) has MPI's functions: matching, communicators, requests, collective calls,
 * windows and files. It leaves datatypes, attributes and file access to Open MPI, on MPI_COMM_SELF.
 * A back carries bytes between ranks, and decides about snapshots and recovery. mpi/back does so
 * with Cairn's channels; tests/mpi/libcairnmpi/loopback.c is the smallest back.
 *
 * The front calls only the functions below, and a back calls the front only through back_events.
 * Only numbers, bytes and copiers cross, and no pointer is kept after a call unless its comment says so. A
 * back can therefore do its work in another process.
 *
 * - Ranks are those of MPI_COMM_WORLD. Each ordered pair has a reliable FIFO channel, and each rank
 *   has one to itself.
 * - The front makes one call at a time, but not always from the same thread.
 * - Only back_await waits for the program of another rank. Sends return at once, and a fetch needs
 *   nothing but the sender's back.
 * - A call that returns has succeeded. After an error the back ends the job. After the failure of
 *   a rank it may leave any call that sends or receives by longjmp or an exception.
 * - The setup phase lasts from MPI_Init until back_events.setup_ended. A replacement rank replays
 *   it alone: it receives what its predecessor did, and what it sends is dropped. */
#ifndef CAIRN_MPI_BACK_H
#define CAIRN_MPI_BACK_H

#include "foundation/base/copier.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACK_ANY UINT32_MAX /* any sender */

#define BACK_STATE_BYTES_MIN 8    /* what back_events.save writes if there is no message */
#define BACK_POST_BYTES      3992 /* the longest message for back_post */
#define BACK_SHORT_BYTES     4096 /* and for back_try_send */

/* Each back defines these for itself. */
typedef struct back_sending back_sending;   /* a send that still reads the caller's buffer */
typedef struct back_deferred back_deferred; /* a message whose bytes flow control left with its sender */
typedef struct back_landing back_landing;   /* a receive that still writes to the caller's buffer */
typedef struct back_sink back_sink;         /* the front's state on its way into a snapshot */
struct cairn_blocked;                       /* rundir/blocked.h */

/* ---------------------------------------------------------------- the job */

/* The front's callbacks. A back that saves the whole process, or nothing, needs only `poll`. */
typedef struct back_events {
    /* Receives one message with back_poll, and handles it. false: there was nothing to do. */
    bool (*poll)(uint32_t from);
    /* The communicators and windows that exist now outlast a rollback. */
    void (*setup_ended)(void);
    /* A relaunch has loaded a snapshot, and dropped the messages of its own setup phase. */
    void (*restarted)(void);
    /* All requests are invalid, and `load` will follow. It may be called more than once, and is
     * called before the back leaves a call without returning. */
    void (*rolled_back)(void);
    /* Keeps the program's other threads out of the front during a safe point or a recovery. */
    void (*exclusive)(bool begins);
    /* Whether only one thread has called MPI, as a rollback in place requires. */
    bool (*is_single_threaded)(void);
    /* For a back with --watch mpi, from time to time while it waits or polls. true: sends have ceased to
     * wait for their receives (back_needs_buffering), and back_await returns. */
    bool (*release_sends)(void);
    /* The messages that have left their channels but not reached the program. `save` writes them
     * with back_write; if it fails, there is no snapshot at this safe point. `load` gets NULL on
     * another number of ranks, and then only drops the messages that the front has. */
    cairn_status (*save)(back_sink *sink);
    cairn_status (*load)(const void *data, size_t bytes);
    /* For a back that records waits, which calls it from time to time while it waits or polls. Adds
     * the calls that were already waiting at the last time, and sets `by`. false: there is none.
     * `waits_in_cairn`: the back has a lasting wait of its own, which counts unless the thread is in
     * one of the front's; then this adds only what the front holds, and leaves `by` alone. */
    bool (*describe)(struct cairn_blocked *record, bool waits_in_cairn);
    /* After that: a message that is still in its channel. `data` is NULL if it has not arrived. */
    void (*describe_queued)(struct cairn_blocked *record, uint32_t from, uint32_t word, const void *data, size_t bytes);
} back_events;

/* Initialises Open MPI and joins the job. Collective. `threads` asks Open MPI for
 * MPI_THREAD_MULTIPLE. `events` is kept. */
void back_init(int *argc, char ***argv, bool threads, const back_events *events);
/* Under process images, a program may have libcairnmpi for its named state. Returns the function by
 * which that library joins the job after MPI_Init (back/whole.c), or NULL. It calls MPI from a thread. */
typedef void back_library_join(int *argc, char ***argv);
back_library_join *back_find_library(void);
/* Leaves the job and finalises Open MPI. Collective. */
void back_finalize(void);
/* Ends all ranks with this exit status, after one line on standard error unless `format` is NULL.
 * It may be called before back_init and after back_finalize. */
_Noreturn void back_abort(int exit_status, const char *format, ...) CAIRN_PRINTF(2, 3);
/* The same when an allocation has failed, which is no error of the program's. */
_Noreturn void back_out_of_memory(void);
/* The same with CAIRN_EXIT_JOB_USAGE, if a correct program has asked for what Cairn cannot do. */
_Noreturn void back_refuse(const char *format, ...) CAIRN_PRINTF(1, 2);
/* Comes before back_refuse if the program calls an MPI function that the front lacks. */
void back_report_missing(const char *function);

typedef enum back_watch { BACK_WATCH_NOTHING, BACK_WATCH_DEADLOCK, BACK_WATCH_MPI } back_watch;
back_watch back_watched(void); /* --watch */

/* A mistake in the use of MPI, and the one or two calls that make it. */
typedef struct back_finding {
    bool is_warning; /* it does not fail the run */
    /* back_abort follows. Such a finding may come from any thread, and before back_init or after
     * back_finalize. */
    bool is_last;
    bool keeps_status; /* that of back_abort stands, so a job script continues */
    const char *kind, *text;
    struct {
        uint32_t rank;
        const char *function, *site; /* "": there is none, or it is unknown */
    } calls[2];
} back_finding;

/* Keeps it for the report at the end of the run. false: the front must print it itself. */
bool back_record_finding(const back_finding *finding);

uint32_t back_rank(void);
uint32_t back_size(void);
bool back_is_replaying(void); /* the setup phase */
bool back_is_recorded(void);  /* the setup phase is being recorded for a replay, or replayed */
uint64_t back_run_id(void);   /* the same in all launches of a run; 0: there is none */
/* A directory for temporary files that all ranks can write to, or NULL. */
const char *back_scratch_directory(void);
/* A number that changes whenever this rank records a snapshot or is restored from one. */
uint64_t back_epoch(void);
/* Whether a rank is known to be on another host now. A restore may have moved it since MPI_Init. */
bool back_is_elsewhere(uint32_t rank);
/* Whether a rank with the code of release 0.2.0 has sent to this one after it received from it. */
bool back_has_met_oldest(void);

/* These two enclose the front's calls of Open MPI that may drive its progress engine. */
void back_mpi_begin(void);
void back_mpi_end(void);
/* The front is about to start a thread that calls Open MPI. */
void back_thread_begins(void);

cairn_status back_write(back_sink *sink, const void *data, size_t bytes);

/* ---------------------------------------------------------------- sending */

/* Sends a few bytes and a word of the front's. The back copies them if the receiver has no space, so
 * the caller limits how many such messages there are. */
void back_post(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* The same if the receiver is not congested, and the back need not keep `data`. false: nothing is sent. */
bool back_try_send(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* Begins a send of any length. Returns NULL if it is complete; otherwise `data` is kept. */
back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* The same for MPI_Bsend: the send completes even if the receiver makes no call. */
back_sending *back_send_local(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* Returns true, and frees the send, if it is complete. Sends continue in each poll and each wait. */
bool back_send_is_complete(back_sending *sending);
/* Whether a standard send must not wait for its receive, because the receiver may first wait for this rank in
 * a safe point or in cairn_restore. */
bool back_needs_buffering(void);
/* Whether a message of this size stays in the sender's memory until the receiver has a buffer. */
bool back_is_zero_copy(uint32_t to, size_t bytes);

/* ---------------------------------------------------------------- receiving */

typedef struct back_message {
    uint32_t from;
    uint32_t word;
    uint64_t bytes;
    uint64_t number;         /* in its channel, from 1 */
    back_deferred *deferred; /* not NULL: it has left its channel without its bytes, however few */
} back_message;

typedef struct back_target {
    uint32_t word, mask;
    void *data;
    size_t capacity;
} back_target;

/* What the front waits for. */
typedef struct back_need {
    uint32_t from;          /* the rank whose message it expects, or BACK_ANY */
    const uint32_t *others; /* whose messages would do as well */
    size_t other_count;
    back_sending *sending; /* or NULL; its end ends the wait too */
    bool until_end;        /* so does it if `from` has called MPI_Finalize, and all its messages are taken */
    /* Nothing else is pending. The back may then leave all messages in their channels but those of
     * `from`, or all of them if there is a send. */
    bool is_exclusive;
    /* NULL, or for an exclusive wait: a message that fits, and whose word equals the target's under
     * the mask, may be copied there. */
    const back_target *target;
} back_need;

typedef enum back_outcome {
    BACK_NOTHING, /* the send may be complete, or back_events.release_sends has ended the wait */
    BACK_MESSAGE,
    BACK_PLACED, /* a message, in the target */
    BACK_ENDED   /* until_end */
} back_outcome;

/* Describes the next message of any rank, and copies it to `data` if it fits and is not deferred. One
 * that does not fit stays first in its channel. No rank's messages starve those of another. `from` is
 * the rank whose message is needed. false: there is none. */
bool back_poll(uint32_t from, void *data, size_t capacity, back_message *message);
/* The same, which waits until there is a message or the need is met. */
back_outcome back_await(const back_need *need, void *data, size_t capacity, back_message *message);
/* The same for the next message of `from`, which is known to have been sent. */
void back_take_next(uint32_t from, void *data, size_t capacity, back_message *message);
/* Copies a message that these have not copied, or else the next one of message->from, whose
 * size the front knows. */
void back_fetch(const back_message *message, void *data);
/* The same, which may return before the bytes are there. NULL: they are. Otherwise `data` is kept, and the
 * front does not return to the program before back_fetch_await has returned true. */
back_landing *back_fetch_begin(const back_message *message, void *data);
/* Waits for the bytes. It may instead return false once back_poll has a message. */
bool back_fetch_await(back_landing *landing);

/* Calls back_events.poll until nothing is left, or up to a limit, so that one-sided calls of other
 * ranks are served. Returns whether there was a message. */
bool back_serve(void);
/* The same for the front's progress thread. It does nothing while the program is in a call of Cairn,
 * and always returns: the program's next call learns of an error or a rollback. `will_doze`: if there
 * is no message, the front has nothing to do until the next one. */
bool back_serve_in_background(bool will_doze);
/* Follows such a call that has found nothing, while other threads may use the back. It sleeps for
 * `seconds`, or for up to a second if every message is sure to end the sleep. It may return sooner. */
void back_doze(double seconds);
/* Ends that sleep, even if it has yet to begin. It comes before any other call after such a one. */
void back_rouse(void);

/* ---------------------------------------------------------------- flow control */

/* Whether `to` buffers enough messages of this size. A back without flow control returns false, and
 * then never has a deferred message. */
bool back_is_congested(uint32_t to, size_t bytes);
/* back_send_begin to a congested rank. It is complete once that rank has capacity or fetches it. */
back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* The front begins, or ceases, to buffer a message for which the program has no receive yet. */
void back_count_buffered(uint32_t from, size_t bytes, bool begins);
/* Whether back_fetch of a deferred message may come after other receives. */
bool back_may_defer(void);
/* The message's bytes, or NULL if they have not arrived. At a safe point they have. */
const void *back_deferred_bytes(const back_deferred *deferred);
/* Replaces back_fetch after a rollback or a restart. */
void back_discard(back_deferred *deferred);

/* ---------------------------------------------------------------- derived datatypes */

/* Whether a message of this size, to or from this rank, is to be packed or unpacked in pieces while it
 * travels. Its other end need not do the same. */
bool back_takes_pieces(uint32_t peer, size_t bytes);
/* back_send_begin, or back_send_deferred if `defers`. The copier is kept as `data` would be. */
back_sending *back_send_pieces(uint32_t to, uint32_t word, cairn_copier *copier, size_t bytes, bool defers);
/* The same for back_fetch_begin. It returns NULL for a deferred message. */
back_landing *back_fetch_pieces(const back_message *message, cairn_copier *copier);

/* ---------------------------------------------------------------- shared memory */

/* The ranks that share a piece of memory. */
typedef struct back_sharers {
    const uint32_t *ranks;
    uint32_t count;
    uint32_t own; /* this rank's index in `ranks` */
    /* Collective over these ranks: the largest of their values. It calls the back. */
    uint64_t (*maximum)(void *context, uint64_t value);
    void *context;
} back_sharers;

/* Maps the same zeroed memory in all sharers. Collective. NULL on all of them: they are on several
 * hosts, or there is no memory. */
void *back_shared_map(const back_sharers *sharers, size_t bytes);
/* Collective, when no sharer uses the memory any more. After a rollback `maximum` may be NULL. */
void back_shared_unmap(const back_sharers *sharers, void *memory, size_t bytes);

/* Names a segment: memory of one rank, which other ranks of its host may map. */
typedef struct back_segment {
    uint64_t words[3]; /* the first is 0 if there is no segment */
} back_segment;

/* A segment for a window of these ranks. Its first 8 bytes are the back's, and the others are
 * zeros. NULL: this rank neither makes nor gets direct accesses in that window. Before the first
 * access, each rank must know that all have heard of all segments. */
void *back_segment_create(const uint32_t *ranks, uint32_t count, size_t bytes, back_segment *segment);
/* When no rank accesses it any more. */
void back_segment_free(const back_segment *segment, void *memory, size_t bytes);
/* Maps the segment of another rank, until munmap. NULL: it cannot be reached. */
void *back_segment_map(uint32_t rank, const back_segment *segment, size_t bytes);
/* These enclose each access to the memory of a rank whose segment is mapped. No other call of the
 * back, and no wait for another rank, lies between them. false: the access must be a message. */
bool back_direct_begin(uint32_t rank);
void back_direct_end(void);

/* ---------------------------------------------------------------- hints, which a back may ignore */

/* A blocking call that sends begins or ends. Until its end the program does not compute, so its
 * sends need no thread that continues them. */
void back_attend(bool begins);
/* The front has yielded the core, so the next poll that finds nothing need not. */
void back_yielded(void);
/* A poll has found nothing, and the program's only thread in MPI waits for a send or another
 * request that needs no message. The back may wait a moment for something to happen. */
void back_idle(void);
/* What back_events.describe has said is about to be wrong: a call returns, or a lock is passed on. */
void back_wait_ends(void);

/* Which message a receive or a probe of the program has matched. */
typedef struct back_match {
    uint32_t from, context, tag, number;
    bool any_source, any_tag; /* the wildcards that it used */
} back_match;

/* Add an event to the trace. false: the job is not traced. */
void back_trace_call(const char *function);
bool back_trace_match(const back_match *match);
/* A message begins or ceases to wait for a receive. false: the job is not traced. */
bool back_trace_unmatched(const back_match *message, bool is_unmatched);

#endif
