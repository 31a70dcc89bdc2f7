/* The *channel* is the way by which stopped calls reach the journal, and by which it answers them.
 *
 * That is usually a seccomp *listener*, a descriptor from which the journal receives the calls that
 * the filter has stopped. Where the kernel offers none, the helper process cairn-tracer stops them
 * by ptrace, and passes them on over a socket. The functions here hide which of the two is in
 * use. */
#ifndef CAIRN_JOURNAL_INTERCEPT_CHANNEL_H
#define CAIRN_JOURNAL_INTERCEPT_CHANNEL_H

#include "transparent/journal/intercept/filter.h"

#include <cairn/status.h>
#include <sys/types.h>

/* A descriptor of /proc/PID/mem that a process has sent to the journal (memory.h). */
typedef struct jn_lent_memory {
    pid_t process;
    int fd;
} jn_lent_memory;

/* What has been read of a caller's memory, so that a restart of its call can be recognised. */
typedef struct jn_peeks {
    struct jn_peeked *items;
    size_t count, capacity;
    bool is_complete; /* otherwise no more reads are added */
} jn_peeks;

typedef struct jn_channel {
    const char *tools; /* the directory that has cairn-tracer */
    int greeting[2];   /* a socket: the journal's end, and that of the process which attaches */
    bool may_listen;   /* the kernel has a listener that can resume calls */
    jn_reads reads;    /* set it before a process attaches */
    int listener;
    int tracer;        /* a socket */
    int tracer_memory; /* another, over which it passes the memory of its tracees */
    pid_t tracer_pid;
    bool is_tracer_child;
    pid_t opener;    /* the journal's process */
    bool has_warned; /* that signals may make a process's calls fail */
    pid_t first;     /* the process that has attached */

    /* memory.h */
    int lending; /* a socket, once a process could not be read */
    jn_lent_memory *lent;
    size_t lent_count, lent_capacity;
    jn_peeks peeks;
    bool was_denied;      /* a read of memory was denied during the present call */
    cairn_error obstacle; /* why no further change of a file may be made */
} jn_channel;

cairn_status jn_channel_open(jn_channel *channel, const char *tools, cairn_error *error);
void jn_channel_close(jn_channel *channel);

/* Installs the filter in the process that is to be recorded, and connects that to the journal. It
 * is async-signal-safe. Returns 0 or an errno. */
int jn_channel_attach(const jn_channel *channel);
/* The journal's side of that, when greeting[0] is readable. The process waits until *reply, or a
 * negative errno, is sent by jn_channel_reply. CAIRN_E_STATE: it will run without a filter, and the
 * error says why. */
cairn_status jn_channel_greet(jn_channel *channel, int32_t *reply, cairn_error *error);
void jn_channel_reply(const jn_channel *channel, int32_t answer);

/* Returns the descriptor that is readable when a call waits, or -1 if no call will come. */
int jn_channel_descriptor(const jn_channel *channel);
/* `events` is what poll has returned. False: there is no call after all. */
bool jn_channel_receive(jn_channel *channel, int events, jn_call *call);
/* False if the call was interrupted, or its thread is gone. */
bool jn_channel_is_waiting(const jn_channel *channel, const jn_call *call);
/* Lets the kernel make the call. False if it no longer waits. */
bool jn_channel_resume(const jn_channel *channel, const jn_call *call);
/* A call that waits keeps its thread from taking signals, and so from being saved. If one is
 * pending, this makes the thread take it and repeat the call, and returns true. */
bool jn_channel_interrupt(const jn_channel *channel, const jn_call *call);
/* Lets a call return `value` without being made. False if it no longer waits. */
bool jn_channel_complete(const jn_channel *channel, const jn_call *call, int64_t value);
/* Lets an open with these flags return a copy of `fd`. False if that cannot be done, and the call
 * still waits. */
bool jn_channel_give(const jn_channel *channel, const jn_call *call, int fd, uint64_t flags);
/* Keeps signals from failing the calls of the thread's process with EINTR, by ptrace. Returns 0 or
 * an errno. */
int jn_channel_restart_calls(jn_channel *channel, pid_t thread);
/* Has the next child of a thread of this process traced in that way, with its descendants. */
void jn_channel_follow_fork(jn_channel *channel, pid_t thread);

#endif
