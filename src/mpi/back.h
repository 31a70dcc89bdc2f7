/* The seam of libcairnmpi. Above it is the front, which a program links: matching, communicators,
 * datatypes, requests and collectives. Below it is the back: Cairn's channels. The front knows
 * nothing of Cairn's runtime, and the back nothing of MPI's calls. Only numbers and bytes pass, and
 * of the front's memory nothing is kept but what a send borrows. So the two could be two processes
 * that share memory.
 *
 * An error below ends the program, with a message and a status of cairn/status.h: a call that
 * returns has succeeded. When a process died and all go back, a call does not return either: the
 * program goes on elsewhere (longjmp), and back_events.undone has been called before. */
#ifndef CAIRN_MPI_BACK_H
#define CAIRN_MPI_BACK_H

#include <cairn/snapshot.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define BACK_ANY UINT32_MAX /* as `from` */

/* A message whose bytes flow control has left with its sender. */
typedef struct node back_deferred;

/* What is known of a message besides its bytes. */
typedef struct back_message {
    uint32_t from; /* process */
    uint32_t word; /* as given to the send; the front's */
    uint64_t bytes;
    uint64_t number; /* in its channel, from 1 */
    /* Not NULL: it has left its channel without its bytes, however short. back_take gets them, at
     * once or after other messages. */
    back_deferred *deferred;
} back_message;

/* Which message a receive or a probe of the program has got. */
typedef struct back_match {
    uint32_t from, context, tag, number;
    bool any_source, any_tag; /* what was asked for */
} back_match;

typedef enum back_patience {
    BACK_WAIT,    /* until a message of `from` comes */
    BACK_WELCOME, /* the same, but one of another process may come first */
    BACK_LOOK     /* do not wait; whose it is does not matter, but `from` is who is waited for */
} back_patience;

typedef struct cairn_request back_sending; /* a send that still borrows its bytes */

/* Who calls MPI_Init_thread, by an address of his code. A job that is written for Cairn does not
 * get any further: this layer was put before it by mistake. */
void back_begins_for(const void *caller);
/* Join the job, instead of MPI_Init, and leave it, instead of MPI_Finalize. Collective. */
void back_begin(int *argc, char ***argv, bool threads); /* threads: MPI's functions are called by several at once */
bool back_has_threads(void);
void back_end(void);
uint32_t back_id(void);
uint32_t back_count(void);
/* Is this one that takes a place, and repeats the start of the process before, alone? */
bool back_repeats(void);
uint64_t back_run(void); /* no other run has this number; 0: it has none */

/* What the front is told. */
typedef struct back_events {
    void (*started)(void); /* the program's start is over: what was made so far stays */
    /* A new launch has loaded a snapshot. The messages that its start has sent are dropped. */
    void (*restarted)(void);
    /* All go back, or are about to: what is open is void. The state of a snapshot is loaded after
     * that. It may be said more than once. */
    void (*undone)(void);
    /* From here on, or no more, is one thread alone to call the front: it passes a safe point. */
    void (*alone)(bool begins);
    /* Has no other thread called the front? Only then can a program go on in place. */
    bool (*has_one_thread)(void);
} back_events;
void back_listen(const back_events *events);

/* Returns when the bytes are the caller's again, which needs no receive. */
void back_send(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* Begin to send; complete it with back_sent, which sets *sending to NULL. NULL: it is complete. */
back_sending *back_send_begin(uint32_t to, uint32_t word, const void *data, size_t bytes);
bool back_sent(back_sending **sending, bool wait);

/* Flow control. Does `to` buffer as much as it should of messages of this length? Then defer the
 * next one: that send is complete when the receiver has room, or has asked for it. */
bool back_is_congested(uint32_t to, size_t bytes);
back_sending *back_send_deferred(uint32_t to, uint32_t word, const void *data, size_t bytes);
/* The front begins, or ceases, to buffer a message for which the program has no receive yet. */
void back_buffers(uint32_t from, size_t bytes, bool begins);
/* May back_take of a deferred message be put off? */
bool back_may_defer(void);
/* Its bytes, if they have arrived, as they have at a safe point; else NULL. */
const void *back_deferred_bytes(const back_deferred *deferred);
/* Instead of back_take, when its channel has been emptied. */
void back_discard(back_deferred *deferred);

/* Is so long a message left in this process's memory until its receiver has a buffer for it? */
bool back_lends(uint32_t to, size_t bytes);

/* Take the next message of a channel, if it has at most `room` bytes. A longer one stays where it
 * is, and message->bytes says how long it is: take it with back_take. false: none is there. */
bool back_receive(uint32_t from, back_patience patience, void *data, size_t room, back_message *message);
void back_take(const back_message *message, void *data);
/* The caller has given the core away itself, so the next BACK_LOOK that finds nothing does not. */
void back_rested(void);
/* The next back_receive waits for one of these processes, which may be BACK_ANY. It reads the list. */
void back_await_any_of(const uint32_t *senders, size_t count);
/* back_receive with BACK_WAIT. A message that has these bits of its word may go into a buffer of its
 * own; true: it has. */
typedef struct back_target {
    uint32_t word, mask;
    void *data;
    size_t room;
} back_target;
bool back_receive_into(uint32_t from, const back_target *target, void *data, size_t room, back_message *message);

/* Serving one-sided calls: taking messages that no call of the program waits for. `look` takes one
 * message of any process, with back_receive and BACK_LOOK, and says whether there was one. */
void back_serve_with(bool (*look)(uint32_t from));
/* Looks until nothing is left, or a limit is reached. true: there was a message. */
bool back_serve(void);
/* The same in a thread that is not the program's. It does nothing while the program is in a call of
 * Cairn. It always returns: the program's next call learns of an error or a rollback. */
bool back_serve_in_background(void);

/* The front's own state in a snapshot, as cairn_protect_callbacks has it. */
void back_protect(const char *name, cairn_save save, cairn_load load);

/* Between these two, calls of MPI's own that may move messages. */
void back_mpi_begin(void);
void back_mpi_end(void);

/* If the job is traced, the call is an event of its own there. */
void back_note(const char *call);
/* The same for a match. false: there is no trace. */
bool back_note_match(const back_match *match);

/* malloc, or the end of the job. */
void *back_memory(size_t bytes);
/* The program calls a function that the layer does not have: `cairn run` may do without the layer. */
void back_lacks(const char *name);
/* The exit status after an error of MPI: its class, as with Open MPI alone. */
int back_error_status(int code);
/* End the whole job: a line on standard error (NULL: none), and this exit status. */
_Noreturn void back_stop(int exit_status, const char *why);

#endif
