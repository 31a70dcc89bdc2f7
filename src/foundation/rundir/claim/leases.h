/* A run that was killed on another host has left many leases: that of DIR, and those of its steps
 * and logs. Each has another taker, and these start one after another. So the process that waits
 * for DIR watches all leases at once, and frees them for their takers. Only one thread may call
 * these functions. */
#ifndef CAIRN_RUNDIR_CLAIM_LEASES_H
#define CAIRN_RUNDIR_CLAIM_LEASES_H

/* Takes DIR, its holder and the timeout. */
#define CAIRN_LEASE_WAIT_FORMAT "%s was in use by %s: checking for up to %.0f s whether it still is"

/* Begins to watch the leases of DIR whose holders may be dead, unless this process does already. */
void cairn_leases_watch(const char *dir);

/* Tells the user once why the command waits, when a live holder would have renewed its lease. The
 * log of a batch job gets no such note. */
void cairn_leases_explain(const char *dir, const char *holder, double waited);

/* For the new holder of DIR: frees the watched leases in it that have stayed silent. */
void cairn_leases_free_expired(const char *dir);

#endif
