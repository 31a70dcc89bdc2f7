/* Finds out what a system call that the filter has stopped is about to do, while its thread waits.
 * Begin at jn_decode, at the end of this file.
 *
 * A call on the contents of an open file goes to ranges.c. Any other call on files becomes an
 * operation (operation.h). lookups.c may answer that, if it meets a hidden file. Otherwise paths.c
 * has it recorded, or it changes no file and is only announced. serve.c then lets the kernel make
 * the call.
 *
 * The results are in the *request*, the state of one decoding (state.h). Its `failure` says why the
 * call cannot be recorded, and is not the call's own result. A call that has to wait is decoded
 * again from the start. */
#include "transparent/journal/calls.h"

#include "foundation/arch/compat.h"
#include "foundation/arch/lookups.h"
#include "foundation/base/fail.h"
#include "foundation/os/host/features.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/actions.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <signal.h>
#include <stdio.h>
#include <sys/inotify.h>

/* ---------------------------------------------------------------- calls that change no file */

/* A signal whose handler lacks SA_RESTART would make a call that waits for the journal fail with
 * EINTR. So the tracer attaches to a process that installs one, and restarts such calls.
 *
 * The agent and actions.c add that flag themselves. So this is only for static programs, raw system
 * calls, children of a rank with --undo-files, and images of earlier releases. */
static void install_handler(jn_request *request, int signal, uint64_t address)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    jn_channel *channel = &journal->channel;
    jn_action handler = {.handler = UINT64_MAX}; /* the worst case, if it cannot be read */
    char text[300];
    const int unread = address != 0 ? jn_peek(channel, thread, address, &handler, sizeof handler) : EFAULT;
    const bool is_bad_address = unread != 0 && unread != EPERM;

    if (is_bad_address || !jn_action_interrupts(signal, &handler) || channel->listener < 0) {
        return;
    }
    const int failure = unread != 0 ? unread : jn_channel_restart_calls(channel, thread);

    if (failure == 0 || !jn_channel_is_waiting(channel, request->call)) {
        return;
    }
    const unsigned scope = cairn_yama_scope();

    if (unread == 0 && scope > 1) {
        (void)cairn_fail(&channel->obstacle, CAIRN_E_STATE,
                         "process %d handles signal %d without SA_RESTART, so its writes could fail, and "
                         "kernel.yama.ptrace_scope is %u: install the handler with SA_RESTART, or use scope 1",
                         (int)jn_process_of(thread), signal, scope);
    }
    if (!channel->has_warned && (unread == 0 || scope > 0)) {
        channel->has_warned = true;
        (void)snprintf(text, sizeof text,
                       "process %d %s signal %d without SA_RESTART, and cannot be traced (%s). If that signal "
                       "comes, a write to a file may fail with EINTR: install the handler with SA_RESTART",
                       (int)jn_process_of(thread), unread == 0 ? "handles" : "may handle", signal,
                       scope > 1 ? "Yama's ptrace_scope" : strerror(failure));
        journal->options.warn(journal->options.context, text);
    }
}

/* Tells the companion of an inotify watch that is added, or with address 0 of one that is
 * removed. */
static void announce_watch(jn_request *request, uint64_t address, uint32_t mask)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    JN_SCOPED_LOCATION(location);

    if (journal->options.before_watch == NULL) {
        return;
    }
    if (address == 0) {
        journal->options.before_watch(journal->options.context, NULL, 0);
        return;
    }
    if (jn_peek_string(&journal->channel, thread, address, text) != 0) {
        return;
    }
    const bool follows = (mask & IN_DONT_FOLLOW) == 0;

    if (jn_resolve(&journal->disk, thread, AT_FDCWD, text, follows, &location) == 0 && location.path != NULL) {
        journal->options.before_watch(journal->options.context, location.path, mask);
    }
}

static void announce_exec(const jn_request *request, uint64_t address)
{
    cairn_journal *journal = request->journal;
    char text[CAIRN_PATH_BYTES];

    if (journal->options.before_exec != NULL &&
        jn_peek_string(&journal->channel, request->call->thread, address, text) == 0) {
        journal->options.before_exec(journal->options.context, request->call->thread, text);
    }
}

/* Signal 0 asks whether a process exists. The kernel would deny that of an emulated id, so the
 * journal asks on the caller's behalf. It sends no real signal, which would have the wrong sender.
 * Such a signal misses its process, so the run is not exact.
 * An id is *emulated* if a restored program still uses one that the kernel no longer knows. */
static void announce_kill(jn_request *request, pid_t target, int signal)
{
    cairn_journal *journal = request->journal;

    if (journal->options.before_kill == NULL) {
        return;
    }
    const pid_t real = journal->options.before_kill(jn_process_of(request->call->thread), target, signal);

    if (signal == 0 && real != target) {
        (void)jn_channel_complete(&journal->channel, request->call, kill(real, 0) == 0 ? 0 : -errno);
        request->is_answered = true;
    } else if (real != target) {
        const cairn_inexact finding = jn_finding_of(&journal->options, NULL);

        cairn_inexact_record(&finding,
                             "a program has sent signal %d without the C library to a process id from before a resume, "
                             "which Cairn emulates, so the signal has missed its process",
                             signal);
    }
}

/* Deals with an operation that changes no file and brings no descriptor that can be written to.
 * Returns false for any other. */
static bool announce_if_harmless(jn_request *request, const jn_operation *operation)
{
    if (operation->kind == JN_OP_READ) {
        jn_read_file(request, operation);
    } else if (operation->kind == JN_OP_EXECUTE) {
        jn_read_path(request, &operation->path);
        request->executes = true;
        announce_exec(request, operation->path.address);
    } else if (operation->kind == JN_OP_KILL) {
        announce_kill(request, operation->target, operation->signal);
    } else if (operation->kind == JN_OP_LISTEN) {
        jn_before_listen(request, operation->fd, operation->backlog);
    } else if (operation->kind == JN_OP_CONNECT) {
        jn_before_connect(request, operation->fd, operation->address, operation->bytes);
    } else if (operation->kind == JN_OP_WATCH) {
        announce_watch(request, operation->path.address, (uint32_t)operation->flags);
    } else {
        return operation->kind == JN_OP_LOOK_UP || operation->kind == JN_OP_LIST;
    }
    return true;
}

/* ---------------------------------------------------------------- all calls */

/* Linux has no such calls. Julia makes one at its start, to learn whether the debugger rr records it. */
static bool is_call_of_rr(long number)
{
    return number >= 1000 && number < 1100;
}

/* Returns the name of a call that changes files in a way which no entry describes, or NULL. */
static const char *name_if_undecodable(cairn_arch_call call)
{
    if (call.number > CAIRN_SYS_LAST_KNOWN && !is_call_of_rr(call.number)) {
        return "a system call that is newer than Cairn";
    }
    if (call.number == SYS_open_by_handle_at && (call.arguments[2] & O_TRUNC) != 0) {
        return "open_by_handle_at with O_TRUNC";
    }
    if (call.number == SYS_remap_file_pages) { /* it may map bytes that were not saved */
        return "remap_file_pages";
    }
    return call.number == SYS_acct ? "process accounting" : NULL;
}

static void decode_file_call(jn_request *request, cairn_arch_call call)
{
    if (name_if_undecodable(call) != NULL) {
        jn_leave_undecoded(request, name_if_undecodable(call));
        return;
    }
    if (jn_decode_contents(request, call.number, (const uint64_t *)call.arguments)) {
        return;
    }
    const jn_operation operation =
        jn_decode_operation(request, cairn_arch_common_attribute_call(cairn_arch_common_lookup(call)));

    jn_check_doubts(request, &operation);
    if (jn_give_input(request, &operation) || jn_hide_files(request, &operation) ||
        announce_if_harmless(request, &operation)) {
        return;
    }
    /* An *arrival* may give a descriptor another file, which the agents must know (grants.c). */
    if (operation.kind == JN_OP_OPEN) {
        jn_add_arrival(request->journal, request->call);
    }
    jn_close_grants(request->journal, NULL); /* a path may lead to any of their files */
    jn_record_names(request, &operation);
    if (request->is_unresolved) { /* another call may be about to make its path valid */
        (void)jn_ask_for_turn(request, &(jn_intent){.scope = JN_SCOPE_UNKNOWN});
    }
}

/* The filter stops all calls of a 32-bit program. */
static void decode_compat_call(jn_request *request)
{
    const jn_call *given = request->call;
    const cairn_arch_call call = cairn_arch_compat_call(given->architecture, given->number, given->arguments);

    if (call.number == CAIRN_COMPAT_UNKNOWN) {
        jn_leave_undecoded(request, "a 32-bit system call");
    } else if (call.number != CAIRN_COMPAT_HARMLESS) {
        decode_file_call(request, call);
    }
}

void jn_decode(jn_request *request)
{
    const jn_call *call = request->call;

    if (call->architecture != CAIRN_ARCH_AUDIT || (call->number & CAIRN_ARCH_NO_CALL) != 0) {
        decode_compat_call(request);
    } else if (call->number == CAIRN_SYS_IO_URING_ENTER) {
        /* The filter refuses new rings, so this one is older than the filter. */
        (void)cairn_fail(
            &request->journal->cannot_record, CAIRN_E_STATE,
            "the program uses io_uring, which changes files without system calls; let it use plain reads and "
            "writes");
    } else if (call->number == SYS_rt_sigaction) {
        install_handler(request, (int)call->arguments[0], call->arguments[1]);
    } else if (call->number == SYS_open_by_handle_at) {
        jn_add_arrival(request->journal, call);
        decode_file_call(request, cairn_arch_common_call(call->number, (const long *)call->arguments));
    } else if (call->number == SYS_accept || call->number == SYS_accept4) {
        jn_add_arrival(request->journal, call);
        jn_before_accept(request, (int)call->arguments[0]);
    } else if (jn_brings_descriptor(call->number)) {
        jn_add_arrival(request->journal, call);
    } else {
        decode_file_call(request, cairn_arch_common_call(call->number, (const long *)call->arguments));
    }
}
