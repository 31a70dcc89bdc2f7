/* A message whose bytes are scattered in memory, as those of an MPI datatype are. The code that carries
 * it does not know where they lie: it packs or unpacks one piece after the other, through a copier. */
#ifndef CAIRN_BASE_COPIER_H
#define CAIRN_BASE_COPIER_H

#include <stddef.h>

typedef struct cairn_copier {
    /* Copies the message's next bytes to `piece` if it is being sent, or from there if it is being
     * received. It calls no MPI and takes no lock, so any thread may call it. */
    void (*copy)(struct cairn_copier *copier, void *piece, size_t bytes);
} cairn_copier;

#endif
