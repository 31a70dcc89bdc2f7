/* What the program's standard streams consist of, for streams.c, pump.c and state.c. */
#ifndef CAIRN_COMPANION_STREAMS_SHARED_H
#define CAIRN_COMPANION_STREAMS_SHARED_H

#include "foundation/os/worker.h"
#include "foundation/rundir/steps/streams.h"
#include "transparent/companion/given/given.h"
#include "transparent/companion/streams.h"
#include "transparent/companion/streams/parts.h"
#include "transparent/image/terminal.h"

#include <cairn/snapshot.h>

#define OUTLETS_MAX 2
#define NAP_SECONDS 0.001
/* Each store also wakes the launcher and the supervisor. So while output flows without a lull, stores
 * are that far apart, unless much is held. A rank that waits for a dead one has a lull, and stores
 * its last lines before the launcher kills it. */
#define STORE_GAP_SECONDS 0.1

/* Each outlet has a state in snapshots, and the first also has those of the input and /dev/tty. */
typedef struct saved_state {
    cairn_streams *streams;
    unsigned outlet;
    cairn_output_position output; /* as loaded */
    uint64_t input;               /* bytes that the program has read */
    bool is_loaded;
    bool has_terminal;
    cairn_terminal_state terminal;
} saved_state;

struct cairn_streams {
    cairn_process *process;
    double notice_interval;
    cairn_errors_mode errors;
    char logs[OUTLETS_MAX][CAIRN_PATH_BYTES]; /* of a script, or "" */
    cairn_tree_external externals[4];
    saved_state states[OUTLETS_MAX];
    unsigned outlet_count;
    int failed, wake; /* eventfds */
    given_set *given; /* of a script, which has no use for the inlet; or NULL */
    int readers;      /* an epoll for the ends of the user's pipes, which unlike poll keeps none open */
    cairn_worker worker;
    bool has_thread;

    pthread_mutex_t mutex; /* for all below */
    bool is_closing;
    cairn_error error;                  /* the first one */
    stream_outlet outlets[OUTLETS_MAX]; /* standard output, and standard error if it is apart */
    const cairn_tree *tree;             /* whose deaths end the output; or NULL */
    bool is_broken;                     /* it has had one, so the outlets keep what they hold */
    double next_look;
    double stored_at, printed_at;
    stream_inlet inlet;
    stream_terminal terminal;
};

void streams_ring(int eventfd);
/* Unlocks the mutex, and returns the first error that the streams have had. */
cairn_status streams_unlock(cairn_streams *s, cairn_error *error);
/* With the mutex held: stores what the program has printed so far. */
void streams_drain(cairn_streams *s);
/* The same for a program that was whole when it stopped, and has printed nothing since. */
void streams_drain_stopped(cairn_streams *s);
/* The thread. Its context is the streams. */
void *streams_serve(void *context);

/* The callbacks of a snapshot. Their context is a saved_state. */
cairn_status streams_save(void *context, cairn_sink *sink);
cairn_status streams_load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count);

#endif
