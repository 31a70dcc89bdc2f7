/* Goal: new holds neither starve a snapshot nor deadlock an open hold that needs them.
 * Method: workers in simulated time, each of which begins one hold after another. */
#include "support/unit.h"
#include "transparent/image/hold_gate.h"

#define WORKERS 3
#define STEP_MS 100
#define DAY_MS  INT64_C(86400000)

/* Returns the first time at which no hold is open, if the workers' holds are evenly staggered. */
static int64_t first_gap(int64_t hold_ms)
{
    cairn_hold_gate gate = {0};
    int64_t ends[WORKERS];
    uint32_t numbers[WORKERS];

    for (int i = 0; i < WORKERS; i++) {
        ends[i] = hold_ms * (i + 1) / WORKERS;
        numbers[i] = gate.holds++;
    }
    for (int64_t now = STEP_MS; now < DAY_MS; now += STEP_MS) {
        uint32_t oldest = CAIRN_HOLD_NONE;

        for (int i = 0; i < WORKERS; i++) {
            if (ends[i] > now && numbers[i] < oldest) {
                oldest = numbers[i];
            }
        }
        if (oldest == CAIRN_HOLD_NONE) {
            return now;
        }
        for (int i = 0; i < WORKERS; i++) {
            if (ends[i] <= now && cairn_hold_gate_wait(&gate, oldest, now) == 0) {
                ends[i] = now + hold_ms;
                numbers[i] = gate.holds++;
            }
        }
    }
    return DAY_MS;
}

static void holds_leave_a_gap(void)
{
    for (int64_t hold_ms = 300; hold_ms <= 27000; hold_ms += 300) {
        CU_ASSERT_EQUAL(first_gap(hold_ms), hold_ms);
    }
    for (int64_t hold_ms = 60000; hold_ms <= 3600000; hold_ms *= 2) {
        CU_ASSERT_TRUE(first_gap(hold_ms) < 12 * hold_ms);
    }
}

static void a_needed_hold_waits_once(void)
{
    cairn_hold_gate gate = {.holds = 1};

    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 0, 1000), 10000);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 0, 7000), 4000);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 0, 11000), 0);
    gate.holds++;
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 0, DAY_MS), 0);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 1, DAY_MS), 20000);
    cairn_hold_gate_reset(&gate);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, 1, DAY_MS), 10000);
}

static void another_rank_may_need_it(void)
{
    cairn_hold_gate gate = {0};

    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, CAIRN_HOLD_NONE, 1000), 10000);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, CAIRN_HOLD_NONE, 11000), 0);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, CAIRN_HOLD_NONE, 20000), 0);
    CU_ASSERT_EQUAL(cairn_hold_gate_wait(&gate, CAIRN_HOLD_NONE, 21000), 20000);
}

UNIT_MAIN("hold_gate", {"holds leave a gap", holds_leave_a_gap}, {"a needed hold waits once", a_needed_hold_waits_once},
          {"another rank may need it", another_rank_may_need_it})
