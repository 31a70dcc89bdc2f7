/* The sample is of a run with --pause-clock. It was resumed from snapshot 1, took snapshot 2, failed
 * over a closed connection, and began again. */
#include "foundation/rundir/closed.h"
#include "foundation/rundir/conversations.h"
#include "foundation/rundir/run_record.h"
#include "support/unit.h"

static void reads_the_sample(void)
{
    const char *const dir = CAIRN_SAMPLES "/closed";
    char text[CAIRN_CLOCK_GAPS_TEXT_BYTES];
    cairn_run_record *record = NULL;

    CU_ASSERT_EQUAL_FATAL(cairn_run_record_read(dir, &record, NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(cairn_clock_gaps_format(text, &record->clock_gaps), "1798853728-1798853731");
    CU_ASSERT(record->script && record->back.to == 0 && record->back.last == 2);
    CU_ASSERT(cairn_closed_has_failed(dir, NULL) && cairn_closed_newest(dir, NULL) == 2);
    for (uint64_t snapshot = 0; snapshot <= 3; snapshot++) {
        CU_ASSERT_EQUAL(cairn_closed_is_marked(dir, NULL, snapshot), snapshot == 1 || snapshot == 2);
    }
    /* That release kept no other record of its connections. */
    CU_ASSERT_EQUAL(cairn_conversations_check(dir, record->run, 2, "the job", NULL), CAIRN_E_MISMATCH);
    CU_ASSERT_EQUAL(cairn_conversations_check(dir, record->run, 3, "the job", NULL), CAIRN_OK);
    cairn_run_record_free(record);
}

UNIT_MAIN("closed connections", {"reads the sample", reads_the_sample})
