/* What the agent exports to other libraries in a process of a tree. Link with libcairn-agent.so.
 * All of it is async-signal-safe.
 *
 * The agent makes getpid, fork, kill and the like use ids that stay the same over restores. The ids
 * here are the kernel's, which a restore changes. */
#ifndef CAIRN_IMAGE_AGENT_AGENT_H
#define CAIRN_IMAGE_AGENT_AGENT_H

#include "transparent/image/hold_gate.h"

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#pragma GCC visibility push(default)

/* The calling thread is not stopped between these two calls, which nest and make no system call.
 * Other threads may be stopped already, so it should not wait for them meanwhile. */
void cairn_agent_defer(void);
void cairn_agent_allow(void);

/* Whenever the calling thread is stopped, *fd is closed and set to -1 first, so no image has it.
 * Use *fd only between the two calls above. It serves one variable, in a process of one thread. */
void cairn_agent_close_at_stops(int *fd);

/* How often this process has been restored. */
uint32_t cairn_agent_restores(void);
/* The process that owns the tree now, or 0 outside a tree. */
pid_t cairn_agent_owner(void);
/* Opens a memfd of the owner, or of another process outside the tree, for reading and writing. Call
 * it between cairn_agent_defer and cairn_agent_allow. Returns -1 with errno set. */
int cairn_agent_open_memfd(pid_t pid, int fd);
/* The same for the external with this id (image/tree.h). */
int cairn_agent_open_external(uint64_t id);
/* Whether the descriptor has that external's file, which need not be a memfd. */
bool cairn_agent_is_external(uint64_t id, int fd);
/* Returns a connection to the owner for image/container/request.h, or -1 with errno set. Keep it
 * only between cairn_agent_defer and cairn_agent_allow. */
int cairn_agent_connect_for_container(void);
/* Hands a warning or a finding to the owner. It returns when the owner has dealt with it, so that
 * neither a snapshot nor the program's end can overtake it. */
void cairn_agent_warn(const char *text);
/* Executes a program without adding Cairn's libraries. Returns only after a failure, with errno
 * set. */
void cairn_agent_exec_unsaved(const char *path, char *const *argv, char *const *environment);
/* Tells the owner that this process is about to end for a failure of Cairn's, not the program's. */
void cairn_agent_note_failure(void);
/* Tells the owner why the program must not run under Cairn. The first text counts. */
void cairn_agent_note_refusal(const char *text);
/* The same with an exit status. It then waits to be killed: a script may ignore a failure. */
_Noreturn void cairn_agent_end_run(int exit_status, const char *text);
/* Precedes a refusal that the program's own launcher and MPI would avoid (rundir/steps/native.h). */
void cairn_agent_need_own_mpi(void);
/* Whether the script's programs without a launcher keep their own MPI, since one has needed it. */
bool cairn_agent_keeps_own_mpi(void);
/* This program of a script has no launcher, and is loading Cairn's MPI. */
void cairn_agent_note_lone_front(void);
/* The directory of Cairn's libraries, or NULL outside a tree. A restore may change the text. */
const char *cairn_agent_tools(void);
/* DIR if the tree is a job script, or NULL. A restore may change the text. */
const char *cairn_agent_script_dir(void);
/* The value of CONFIG_DETOUR for this launch (rundir/lost.h), or "". */
const char *cairn_agent_detour(void);
/* Whether the tree is a job script, or a rank of one of its steps. */
bool cairn_agent_belongs_to_script(void);
/* This process has libcairn. Ends the run if it is in a rank that Cairn has launched itself. */
void cairn_agent_note_libcairn(void);
/* Whether the sender is neither in the tree, nor its owner, nor free to signal left-over jobs. */
bool cairn_agent_is_from_outside(const siginfo_t *info);
/* This process. */
pid_t cairn_agent_pid(void);

/* For `cairn` commands within a job (command/cli/inside.h). Only the first may be called outside a
 * tree. It writes DIR, of up to PATH_MAX bytes, or returns false. */
bool cairn_agent_run_dir(char *path);
/* How often the tree has been restored, also before this process began. */
uint32_t cairn_agent_resumes(void);
/* Keeps the tree from being stopped until this process ends. Returns 0 or an errno. EAGAIN: a
 * snapshot is due, for which the caller is to wait for up to *wait_ms. */
int cairn_agent_hold(cairn_hold_turn turn, int64_t *wait_ms);
/* Whether an ancestor of this process has done that. */
bool cairn_agent_is_held(void);
/* Precedes a request for a snapshot. If this process is held, the refusal then comes at once. */
void cairn_agent_await_refusal(void);

/* For the host of a guest (image/guest_table.h). The agents of older images lack these. The table
 * is NULL in a tree that cannot have guests. */
struct cairn_guest_table *cairn_agent_guest_table(void);
/* A stop waits longer for a process between these two calls. */
void cairn_agent_note_guest_start(bool is_starting);
/* Closes the guest's descriptors and empties the table. */
void cairn_agent_drop_guest(void);

#pragma GCC visibility pop

#endif
