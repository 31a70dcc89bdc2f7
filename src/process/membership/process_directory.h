/* Which process of the operating system carries which process of the job, and what kernels say of
 * it: each says so once, in the replicated state.
 *
 *   cairn/process/PLACE/ID  when it began, for its neighbours (detector/watch.h). PLACE stands for
 *                           the host as the kernel knows it: its name, its boot, its pid namespace;
 *                           each reads of its neighbours only
 *   cairn/reach/ID          where it listens, for the others (detector/tether.h): each process is
 *                           held by the three before it that are no neighbours of it, and the
 *                           leader asks who is silent
 *
 * The caller holds the gate (cairn_enter). */
#ifndef CAIRN_PROCESS_DIRECTORY_H
#define CAIRN_PROCESS_DIRECTORY_H

#include "detector/tether.h"
#include "process/runtime/runtime.h"

typedef struct process_directory process_directory;

typedef enum directory_event {
    DIRECTORY_NOTHING,
    DIRECTORY_FOUND, /* it exists, and its end will be known */
    DIRECTORY_ENDED  /* it has ended                         */
} directory_event;

/* NULL: this process cannot watch others (no /proc, no memory). Lives as long as the process
 * does. Prints a warning if it cannot listen. */
process_directory *directory_new(const cairn_process *p, const cairn_tether_options *sockets);
/* Sends CONTROL_HERE to all. Unlike the replicated state, that waits for no disk. d may be NULL. */
void directory_announce(cairn_process *p, const process_directory *d);
/* What is new, one event a call, as often as it is looked at who is silent; *who: of whom. */
directory_event directory_poll(cairn_process *p, process_directory *d, double now, uint32_t *who);
/* It is a neighbour, is watched, and has not ended. d may be NULL. */
bool directory_has(const process_directory *d, uint32_t who);
/* It is on this host, as far as is known; also when it has ended. d may be NULL. */
bool directory_neighbour(const process_directory *d, uint32_t who);
/* For poll(2): readable when directory_poll may have something to say; -1: there is none. */
int directory_fd(const process_directory *d);
/* Whether its kernel has ever answered, and: ask it now (cairn_tether_ask), or no more
 * (cairn_tether_relent). d may be NULL. */
bool directory_answered(const process_directory *d, uint32_t who);
cairn_tether_word directory_ask(process_directory *d, uint32_t who, double now);
void directory_relent(process_directory *d, uint32_t who);
/* cairn_tether_probe and cairn_pidwatch_is_busy. d may be NULL. */
uint8_t directory_probe(process_directory *d, uint32_t who, double now);
bool directory_is_busy(const process_directory *d, uint32_t who);
/* A CONTROL_HERE came. d may be NULL. */
void directory_told(process_directory *d, const cairn_frame *frame);
/* The rank that was peer `from` is this peer now, perhaps this one: it is to say where it is. d may
 * be NULL. */
void directory_moved(process_directory *d, uint32_t who, uint32_t from);

#endif
