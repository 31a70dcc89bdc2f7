/* The two directions of the standard streams. Their callers hold the mutex. They keep
 * the first error in `*error`, and do nothing after it. */
#ifndef CAIRN_COMPANION_STREAMS_PARTS_H
#define CAIRN_COMPANION_STREAMS_PARTS_H

#include "foundation/base/pack.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/rundir/direct.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/stdin/feed.h"
#include "foundation/rundir/terminal.h"
#include "transparent/companion/streams/repeat.h"
#include "transparent/image/output_gate.h"
#include "transparent/image/tree.h"
#include "transparent/journal/journal.h"

#include <stdatomic.h>

#define STREAM_CHUNK_BYTES 65536
#define STREAM_HELD_BYTES  ((size_t)1 << 20) /* an outlet reads no more until it has stored these */

/* A pipe or a terminal. The program's end stays open here too, so ours never sees a hangup. */
typedef struct stream_connection {
    int ours, theirs;
} stream_connection;

static inline uint64_t stream_least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* --- connection.c --- */
/* Keeps an error of the system call that has just failed. */
void stream_fail(cairn_error *error, const char *path, const char *what);
bool stream_open_terminal(stream_connection *c);
void stream_open_pipe(stream_connection *c, bool program_reads, cairn_error *error);
/* Opens a new description of `fd`, or returns -1. */
int stream_reopen(int fd, int flags);
/* False: `like` is no stream socket, or there is no other. */
bool stream_open_socket(stream_connection *c, int like);
/* Whether the kernel confirms that no other process has the program's end of a pipe or a socket. If
 * one has, `theirs` is no longer the same open file as that. */
bool stream_is_abandoned(const stream_connection *c);
void stream_disconnect(stream_connection *c);

/* The regular file of a script's outlet. Its connection has two descriptions of that file. */
typedef struct stream_mirror {
    cairn_direct record;
    bool is_on;
    bool awaits_start;                 /* by mirror_start */
    bool gets_messages;                /* of the supervisor */
    _Atomic uint64_t device, inode;    /* are read without the mutex */
    cairn_output_gate *gate;           /* NULL while there is no tree */
    uint64_t announced;                /* the file's first end, plus what the stopped calls have added */
    int64_t excused;                   /* so many bytes before the own end never came, although there was space */
    uint64_t size_before_cut;          /* the file has it until its newest truncation is carried out */
    uint64_t changed_from, changed_to; /* places that may differ from the rank's file */
    uint64_t left_out;                 /* the proxy lacks so many bytes of that */
    char last_byte;                    /* that was read */
    double active_at;
    int progress;                           /* RUNDIR_PROGRESS, or -1 */
    uint64_t progress_host;                 /* as in cairn_direct_progress */
    char shared_progress[CAIRN_PATH_BYTES]; /* its path if agents may map it, or "" */
    bool is_final;                          /* the program has ended, and the rank's file has its patches */
    cairn_pack loaded;                      /* from a snapshot */
} stream_mirror;

/* --- outlet.c: from the program to a rank's file --- */
typedef struct stream_outlet {
    stream_connection connection;
    cairn_output_file file; /* not open until there is output, so that a silent rank costs nothing */
    cairn_output_position written;
    cairn_pack held;       /* read from the program, and not yet known to precede any death in its tree */
    size_t capacity;       /* what the program can write at least while nothing is read */
    bool has_ended;        /* nothing more is read from this connection */
    bool is_merged;        /* the program is a launcher, which prints for all its ranks */
    stream_repeat *repeat; /* while such output is held back; otherwise NULL */
    cairn_spool spool;
    double backlog_since; /* the file must shrink, but the supervisor has not caught up; or 0 */
    double read_at;       /* the program waits until then */
    double fenced_at, notified_at;
    bool owes_notice, needs_sync, is_name_durable;
    char seam[2 * CAIRN_BYPASS_SIGN_BYTES]; /* the end of the last chunk, and the start of the next */
    atomic_bool shows_bypass;               /* is read without the mutex */
    stream_mirror mirror;
    bool has_lost_reader; /* the user's pipe has, and the program's is still open */
} stream_outlet;

const char *outlet_name(const stream_outlet *o);
/* What the user has given to a script as this stream. It is negative if there is no such thing. */
int outlet_given(const stream_outlet *o);
/* Closes the program's pipe once the supervisor says that the user's has no reader. Returns when to
 * call it again. */
double outlet_follow_reader(stream_outlet *o);

/* Rolls the file back, and makes a new connection. */
void outlet_begin(stream_outlet *o, cairn_output_position from, bool is_repeated, bool may_be_terminal,
                  cairn_error *error);
/* Reads output until there is none, or STREAM_HELD_BYTES are held. Returns the number of new bytes
 * divided by `capacity`. */
double outlet_read(stream_outlet *o, cairn_error *error);
/* Appends what is held to the file. */
void outlet_store(stream_outlet *o, cairn_error *error);
/* Stores what a repeat has held back, if that is over at this time. Returns when to call it again. */
double outlet_end_repeat(stream_outlet *o, double now, cairn_error *error);
/* Drops what the supervisor has passed on, if the disk is nearly full. Returns when to call it
 * again, and sets `read_at`. */
double outlet_give_way(stream_outlet *o, cairn_error *error);
void outlet_note_synced(stream_outlet *o, cairn_output_position synced, cairn_error *error);
void outlet_flush(stream_outlet *o, cairn_error *error);
void outlet_notify(stream_outlet *o, cairn_error *error);
/* A file of the outlet's directory that ends with a checksum, which is added to `data`. */
void outlet_write_checked(const stream_outlet *o, cairn_rundir_entry entry, cairn_pack *data, cairn_error *error);
/* Returns its contents, to be freed, or NULL. */
char *outlet_read_checked(const stream_outlet *o, cairn_rundir_entry entry, size_t *bytes, cairn_error *error);
void outlet_close(stream_outlet *o);

/* --- mirror.c: reads a regular file like a pipe. Places are as in rundir/direct.h. --- */
/* The place of the program's first byte. */
static inline uint64_t mirror_base(const stream_outlet *o)
{
    return o->mirror.record.file.base;
}

static inline uint64_t mirror_copy_end(const stream_outlet *o)
{
    return mirror_base(o) + o->written.bytes;
}

static inline bool mirror_is_patched(const stream_outlet *o)
{
    return o->mirror.changed_to > 0;
}

static inline bool mirror_has_proxy(const stream_outlet *o)
{
    return o->mirror.is_on && !cairn_direct_is_on(&o->mirror.record);
}

static inline bool mirror_is_appended(const stream_outlet *o)
{
    return cairn_direct_is_on(&o->mirror.record) && o->mirror.record.offer.is_appended;
}

/* The place of the file's end. */
uint64_t mirror_end(const stream_outlet *o);
/* Makes the connection, after the rank's file has rolled back. */
void mirror_connect(stream_outlet *o, cairn_error *error);
/* Rolls the user's file back, unless that is done or the program has a proxy. Nothing is read before. */
void mirror_start(stream_outlet *o, cairn_error *error);
/* Like read(2) of STREAM_CHUNK_BYTES. */
ssize_t mirror_read(stream_outlet *o, char *chunk, cairn_error *error);
/* When to read again. */
double mirror_due(stream_outlet *o);
void mirror_note_change(stream_outlet *o, cairn_stream_change change, cairn_error *error);
/* The program is about to rename the file. */
void mirror_note_rename(stream_outlet *o, const char *path, const char *new_path, cairn_error *error);
/* Whether much of a file of this size is yet to be read. */
bool mirror_lags(const stream_outlet *o, uint64_t size);
/* Records it if the file has grown by more than the program has written. */
void mirror_look_for_others(stream_outlet *o, cairn_error *error);

/* --- restore.c: makes a file as it was at the snapshot --- */
/* Keeps the text that precedes the program's own in the user's file. */
void restore_keep_preceding(const stream_outlet *o, cairn_error *error);
/* Writes that text to a file. False: it was too long to be kept. */
bool restore_preceding(const stream_outlet *o, int fd, cairn_error *error);
/* Writes the rank's file from this byte on to its places in a file. */
void restore_copy(const stream_outlet *o, int fd, uint64_t from, cairn_error *error);
void restore_users_file(stream_outlet *o, cairn_error *error);

/* --- proxy.c: the file that stands in where the program cannot have the user's --- */
void proxy_connect(stream_outlet *o, cairn_error *error);
/* Fails if the program changes a part of its proxy that a full disk has cost. */
void proxy_check(const stream_outlet *o, cairn_error *error);
/* Drops from a proxy what the rank's file has dropped. */
void proxy_drop(const stream_outlet *o);

/* --- patches.c: the changes other than appends --- */
/* The program is stopped, and the outlet is drained. */
void patches_save(const stream_outlet *o, cairn_pack *state, cairn_error *error);
/* Precedes the rollback of the rank's file. One to the start keeps the file's old contents. */
void patches_prepare_rollback(stream_outlet *o, cairn_error *error);
/* Takes the changed range from the snapshot, and returns the place of the file's end. */
uint64_t patches_load(stream_outlet *o);
/* Applies the snapshot's patches to the program's file, frees them, and sets the program's position. */
void patches_restore(stream_outlet *o, int fd, cairn_error *error);
/* The program has ended by itself, and the outlet is drained. */
void patches_finish(stream_outlet *o, cairn_error *error);

/* --- terminal.c: the program's /dev/tty --- */
typedef struct stream_terminal {
    stream_connection connection; /* not open unless the user's terminal is on this host */
    bool is_restored;
    cairn_terminal_state saved;
    int answers;        /* RUNDIR_ANSWERS, or -1 if the rank has never had a terminal */
    uint64_t attempt;   /* to which it is rolling back */
    bool drops_answers; /* if it has no terminal to repeat them on */
} stream_terminal;

/* Makes a new connection after the outlets have theirs. `saved` is the snapshot's state, or NULL.
 * `keyboard` is the master of standard input, or -1. */
void terminal_begin(stream_terminal *t, const cairn_terminal_state *saved, const stream_outlet outlets[static 2],
                    int keyboard, cairn_error *error);
void terminal_cut(const stream_terminal *t, uint64_t attempt);
/* Sends SIGWINCH to a program that has just been restored, if the size is not the snapshot's. */
void terminal_announce_size(const stream_terminal *t);

/* --- log.c: these need no mutex --- */
/* The regular file that a script's supervisor has as this descriptor, or "". */
void log_find(char path[static CAIRN_PATH_BYTES], int fd);
/* Corrects that path if the rollback has renamed the file, which is open as `fd`. */
void log_follow(char path[static CAIRN_PATH_BYTES], int fd);
/* Waits until the supervisor has written so many lines of the file. False: it takes too long. */
bool log_await(const cairn_output_file *file, uint64_t lines);

/* --- waiting.c --- */
typedef enum stream_wait {
    STREAM_IS_IGNORED,
    STREAM_IS_POLLED, /* in poll, select or epoll, together with other descriptors */
    STREAM_IS_READ    /* a thread is blocked on it alone */
} stream_wait;

/* How the tree waits for input on this descriptor of the companion. */
stream_wait stream_find_wait(const cairn_tree *tree, int theirs);

/* --- inlet.c: from a file to the program --- */
typedef struct stream_inlet {
    stream_connection connection;
    bool has_input;                /* otherwise the rank reads /dev/null */
    bool may_drop;                 /* it is the only reader, and the user can give the input again */
    bool is_cut;                   /* the input has not ended, but nothing continues it (stdin/copy.h) */
    double cut_since, cut_look_at; /* by cairn_monotonic: the program has all that the copy holds */
    cairn_spool spool;
    cairn_input_feed feed;
} stream_inlet;

/* Finds the input of the run in DIR, which may be a step's. Call it first. */
void inlet_find(stream_inlet *in, const char *dir, const char *run, bool is_step);
/* Makes a new connection, which begins at this offset. */
void inlet_begin(stream_inlet *in, uint64_t from, cairn_error *error);
/* When inlet_move is to look for more input, by cairn_monotonic; INFINITY: it waits for the
 * pipe. */
double inlet_due(const stream_inlet *in);
/* `tree` may be NULL. */
void inlet_move(stream_inlet *in, const cairn_tree *tree, cairn_error *error);
/* Whether the program has got all of an input that is cut. */
bool inlet_is_at_cut(const stream_inlet *in);
/* Call it there now and then. It fails if the program waits for nothing else, and returns true if the
 * program is to get the end of the input. */
bool inlet_watch_cut(stream_inlet *in, const cairn_tree *tree, cairn_error *error);
/* The bytes that the program has read. */
uint64_t inlet_position(const stream_inlet *in, cairn_error *error);
/* Drops those bytes, if the disk is nearly full. Returns when to call it again. */
double inlet_give_way(stream_inlet *in, cairn_error *error);
void inlet_close(stream_inlet *in);

#endif
