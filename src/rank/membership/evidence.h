/* What kernels and probes show of the peers that this rank watches: the part of
 * cairn_suspicion_shell that needs the operating system. Peers are named by their slots. */
#ifndef CAIRN_PROCESS_EVIDENCE_H
#define CAIRN_PROCESS_EVIDENCE_H

#include "protocols/detector/suspicion/suspicion.h"
#include "protocols/detector/watch.h"
#include "rank/membership/process_directory.h"

typedef struct evidence {
    cairn_pidwatch *watch; /* NULL: no descriptors */
    cairn_tether *tether;  /* NULL: no sockets */
    rank_location own;
} evidence;

/* Opens the liveness sockets for the life of the process, or prints a warning. */
void evidence_open(cairn_process *p, evidence *e, const cairn_tether_options *sockets);
/* false: the rank has ended. */
bool evidence_watch(evidence *e, uint32_t slot, const rank_location *location, bool holds);
void evidence_unwatch(evidence *e, uint32_t slot);
cairn_liveness evidence_probe(evidence *e, uint32_t slot, uint64_t now_us);
bool evidence_is_busy(const evidence *e, uint32_t slot);
cairn_accrual_word evidence_ask(evidence *e, uint32_t slot, bool insists, uint64_t now_us);
/* A slot whose rank has ended, each once; SUSPICION_NONE: no other one. */
uint32_t evidence_poll(evidence *e, uint64_t now_us);

#endif
