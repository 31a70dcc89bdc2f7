/* The protocol of scan. Process 0 leads (lead.c): it divides the blocks of the plan
 * (extras/scan/schedule/division.h) and puts the answer together; every process, 0 as well, reads
 * (work.c).
 *
 *   ASK     reader -> 0   so many more blocks, please: once in a generation
 *   GRANT   0 -> reader   a block, where its first row is to be looked for, or the cursor to go on
 *           from
 *   DONE    reader -> 0   the block is read; counts as an ask
 *   HEDGED  reader -> 0   the same of a block that another one holds and is late with: with its
 *           aggregates
 *   WRONG   reader -> 0   the guess of a row border in this file was wrong (plan/plan.h)
 *   RESET   0 -> all      a new generation: forget everything that was read, ask anew
 *   COLLECT 0 -> all      all blocks are done: send what you have
 *   PART    reader -> 0   the partial aggregates
 *   MERGE   0 -> reader   groups are on disk: merge and sort your range of these runs
 *   MERGED  reader -> 0   the names of what came of it
 *   STOP    0 -> all      leave, with this exit code
 *   ERROR   reader -> 0   this input cannot be read; process 0 says so and stops all
 *
 * One on_idle call reads one chunk; between two of them the process is at a safe point, and lease
 * and groups fit each other.
 *
 * Reading nothing twice. ASK, GRANT, DONE and WRONG carry the generation; those of an older one are
 * dropped. On the same number of processes a restart finds them in their channels and goes on. On
 * another number they are gone, and nothing is lost by it: what was read is told by the readers'
 * own states alone (resume.c), and a grant that nobody began is simply open again.
 *
 * Reading a block twice. At the end an idle process reads what another one holds
 * (extras/scan/schedule/division.h). It never adds that to what it has: process 0 keeps it apart
 * until the end. A block's rows are apart from the others at its owner, too, until all of it is
 * read; so an owner that has not come to that leaves them out of its PART. Its DONE, if there is
 * one, comes before its PART, and then what the second has read is thrown away. With many groups
 * the owner's rows are not apart (SCAN_APART_GROUPS): then it reads to the end of the block before
 * it sends its PART.
 *
 * The end. COLLECT, PART, MERGE, MERGED and STOP carry the epoch, and are dropped when they are of
 * an earlier one: it is in the state, and rises by one with every restart and recovery, which the
 * number of a launch or of an incarnation does not (one of them may be what the other was). A
 * reader keeps its aggregates after it has sent them, and process 0's merged total is no part of
 * its state. So wherever a cut passes through the end, each aggregate is in the state of exactly
 * one process, once; the restart finds all blocks done and collects anew. What is merged on disk is
 * no part of any state (merge.c).
 *
 * When processes are replaced in place, the answer is printed before STOP is sent: until then
 * nobody leaves, and a death only costs time; after that whoever has heard STOP knows that nothing
 * is left to do (main.c). Otherwise it is printed last, when all others are on their way out, and
 * the instant in which a kill would make it appear twice is short. */
#ifndef CAIRN_JOBS_SCAN_PROTOCOL_H
#define CAIRN_JOBS_SCAN_PROTOCOL_H

#include "scan.h"

enum {
    TAG_ASK = 1,
    TAG_GRANT,
    TAG_DONE,
    TAG_WRONG,
    TAG_RESET,
    TAG_COLLECT,
    TAG_PART,
    TAG_STOP,
    TAG_ERROR,
    TAG_HEDGED,
    TAG_MERGE,
    TAG_MERGED
};

/* --- send.c --- */
/* Send and free. */
CAIRN_MUST_CHECK cairn_status scan_send(scan *s, uint32_t to, uint32_t tag, cairn_pack *pack);
/* What ASK, DONE, WRONG, RESET, COLLECT and STOP are made of. */
CAIRN_MUST_CHECK cairn_status scan_send_numbers(scan *s, uint32_t to, uint32_t tag, uint32_t a, uint32_t b, uint64_t c);
/* ERROR; this process does nothing more. */
CAIRN_MUST_CHECK cairn_status scan_tell_error(scan *s, cairn_status why, const cairn_error *error);

/* --- lead.c --- */
/* A message that only process 0 gets. */
CAIRN_MUST_CHECK cairn_status scan_lead_take(scan *s, const cairn_message *message, cairn_unpack *unpack);
/* What is to be done without one. *more: soon again. */
CAIRN_MUST_CHECK cairn_status scan_lead_idle(scan *s, bool *more);

#endif
