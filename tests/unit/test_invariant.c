/* Goal: a process ends as soon as a protocol core has broken one of its invariants,
 * and says which one. Method: a field of the snapshot core is given a wrong value. */
#include "foundation/base/invariant.h"
#include "protocols/snapshot/chandy_lamport_parts.h"
#include "support/broken.h"
#include "support/unit.h"

#include <stdlib.h>

static cl *core;

static void check(void)
{
    CAIRN_CHECK_CORE(cl_check, core);
}

static void broken_core_ends_the_process(void)
{
    void *memory = malloc(cl_bytes());

    CU_ASSERT_PTR_NOT_NULL_FATAL(memory);
    core = cl_init(memory, 2, 0, SPANNING_FANOUT, 0);
    cairn_cores_are_checked = true;
    check();
    core->lead = 0;
    cairn_cores_are_checked = false;
    check();
    cairn_cores_are_checked = true;
    CU_ASSERT_TRUE(is_broken(check, "cl_check: I9: a counter is out of its bounds"));
    core->lead = 1;
    core->unacknowledged = 1;
    CU_ASSERT_TRUE(is_broken(check, "cl_check: I3: "));
    free(memory);
}

static void assert_checks(void)
{
    CAIRN_ASSERT(cairn_cores_are_checked);
}

static void assertion_needs_no_switch(void)
{
    cairn_cores_are_checked = false;
    CU_ASSERT_TRUE(is_broken(assert_checks, "assert_checks: cairn_cores_are_checked does not hold"));
}

UNIT_MAIN("invariant", {"assertion_needs_no_switch", assertion_needs_no_switch},
          {"broken_core_ends_the_process", broken_core_ends_the_process})
