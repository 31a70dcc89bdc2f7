/* The standard streams of a companion's program. Standard output goes to a file in DIR that rolls
 * back with the snapshots, and that `cairn run` shows. Standard input keeps its position. Standard
 * error is passed on, and does not roll back. */
#ifndef CAIRN_COMPANION_STREAMS_H
#define CAIRN_COMPANION_STREAMS_H

#include "image/tree.h"

#include <cairn/process.h>

typedef struct cairn_streams cairn_streams;

/* Protects the state "streams", which must be saved while the program is stopped. */
cairn_status cairn_streams_open(cairn_streams **out, cairn_process *process, cairn_error *error);
void cairn_streams_close(cairn_streams *streams);

/* Rolls back to the loaded state, or to the start, and returns externals 0 to 2 for a new tree. */
cairn_status cairn_streams_begin(cairn_streams *streams, cairn_tree_externals *externals, cairn_error *error);

/* Call cairn_streams_drain when this is readable, and when the program has ended. */
int cairn_streams_descriptor(const cairn_streams *streams);
cairn_status cairn_streams_drain(cairn_streams *streams, cairn_error *error);
/* Makes the output durable. Thread-safe. */
cairn_status cairn_streams_sync(cairn_streams *streams, cairn_error *error);

#endif
