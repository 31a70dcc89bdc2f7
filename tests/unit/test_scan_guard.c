/* Goal: scan never saves a state in which a block counts twice, or of which nobody knows who reads
 * what. Method: jobs/scan/guard.c on states that are made by hand. */
#include "scan/scan.h"
#include "support/broken.h"
#include "support/unit.h"

enum { BLOCKS = 20, PROCESSES = 2 };

static scan state;

static void guard(void)
{
    scan_guard(&state);
}

static void a_block_counts_once(void)
{
    scan_read reads[] = {{.block = 3, .cursor = 100}, {.block = 17, .done = true}, {.block = 3, .done = true}};
    cairn_share share[BLOCKS];
    uint32_t held[PROCESSES];
    uint32_t asks[PROCESSES];
    uint8_t patience[PROCESSES];

    state.count = PROCESSES;
    state.plan.block_count = BLOCKS;
    state.reads = (scan_reads){.items = reads, .count = 3};
    cairn_division_init(&state.lead.division, BLOCKS, PROCESSES, share, held, asks, patience);
    guard(); /* one of block 3 says how far it was read, the other one that it is done */
    reads[0].done = true;
    CU_ASSERT_TRUE(is_broken(guard, "rank 0 has block 3 in its aggregates twice"));
    reads[0].block = 4;
    guard();
    share[5].is = CAIRN_BLOCK_GRANTED;
    CU_ASSERT_TRUE(is_broken(guard, "who reads which block: "));
    state.id = 1; /* only process 0 knows that */
    guard();
}

UNIT_MAIN("scan_guard", {"a_block_counts_once", a_block_counts_once})
