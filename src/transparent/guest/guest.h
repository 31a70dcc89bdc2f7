/* A guest is a second program in the address space of a transparent program, with a dynamic loader,
 * a C library and an environment of its own. No image contains its memory or its descriptors, and
 * no forked child has them. It has no thread and no signal handler: it runs only within guest_call.
 *
 * A process has at most one guest, which one thread at a time may call. A restore removes it. */
#ifndef CAIRN_GUEST_GUEST_H
#define CAIRN_GUEST_GUEST_H

#include <stdbool.h>
#include <stddef.h>

/* ---------------------------------------------------------------- in the host program */

/* Loads the program and runs it until it calls guest_serve. The environment is copied. It replaces
 * an earlier guest. false: `text` has the cause, such as a missing library. */
bool guest_start(const char *path, const char *const *environment, char *text, size_t capacity);
/* Passes the request to the guest's function. No cut falls within the call, and errno is kept.
 * false: there is no guest, as after a restore, after a crash of the guest, or when the program has
 * closed the guest's descriptors. */
bool guest_call(void *request);
/* Unmaps the guest's memory and closes its descriptors, if there is a guest. */
void guest_end(void);

/* ---------------------------------------------------------------- in the guest's main */

/* Whether this program runs as a guest, and not as a process of its own. */
bool guest_is_hosted(void);
/* Returns from guest_start. Each guest_call then calls `serve`. */
_Noreturn void guest_serve(void (*serve)(void *request));

#endif
