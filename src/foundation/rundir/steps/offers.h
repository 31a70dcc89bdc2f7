/* The FIFOs and sockets on which a script may be waiting for a step. While it has one, its new steps
 * join it (docs/internals/connected-parts.md). A step that has not joined is tied at its contact. So a
 * wrong answer only costs snapshots, and these files are not synced. `dir` is the script's DIR. */
#ifndef CAIRN_RUNDIR_STEPS_OFFERS_H
#define CAIRN_RUNDIR_STEPS_OFFERS_H

#include <stdbool.h>
#include <stdint.h>

/* `key` tells the path from others. */
void cairn_offer_path(const char *dir, uint64_t key, const char *path);
void cairn_offer_port(const char *dir, uint16_t port);
/* The script has called a socket of its own, as Dask and Ray do. Its sockets then count no more. */
void cairn_offers_note_own_call(const char *dir);
/* Whether any of them is still there. Call it on the script's host. */
bool cairn_offers_are_open(const char *dir);

#endif
