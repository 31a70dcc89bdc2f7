/* The invariants of cores/placement.h, for all small clusters, and the slots of a hostfile. */
#include "command/supervisor/cores/placement.h"
#include "command/supervisor/launcher/allocation.h"
#include "support/unit.h"

#include <string.h>

#define HOSTS     3
#define SLOTS_MAX 3
#define RANKS     5
#define SPARES    1

typedef struct outcome {
    cairn_host_wishes request;
    cairn_host_load hosts[HOSTS];
    uint32_t wished[RANKS];
    uint32_t host_of[RANKS + SPARES];
    uint32_t load[HOSTS]; /* without the spare */
    uint32_t moved;
} outcome;

static uint32_t take(uint32_t *number, uint32_t base)
{
    const uint32_t digit = *number % base;

    *number /= base;
    return digit;
}

static bool has_free_slot(const outcome *o)
{
    bool is_found = false;

    for (uint32_t i = 0; i < HOSTS; i++) {
        is_found |= o->load[i] < o->hosts[i].slots;
    }
    return is_found;
}

static bool is_overfilled(const outcome *o, uint32_t host)
{
    return o->load[host] > o->hosts[host].slots;
}

static bool has_moved(const outcome *o, uint32_t rank)
{
    return o->host_of[rank] != o->wished[rank];
}

/* Returns false if the number stands for no case. */
static bool place(outcome *o, uint32_t number)
{
    uint32_t slots = 0;

    *o = (outcome){.request = {.wished = o->wished, .spares = SPARES, .fills_first = take(&number, 2) == 1}};
    o->request.ranks = 1 + take(&number, RANKS);
    for (uint32_t i = 0; i < HOSTS; i++) {
        slots += o->hosts[i].slots = take(&number, SLOTS_MAX + 1);
    }
    for (uint32_t rank = 0; rank < o->request.ranks; rank++) {
        const uint32_t host = take(&number, HOSTS + 1);

        o->wished[rank] = host < HOSTS ? host : CAIRN_NO_HOST;
    }
    if (slots == 0 || number > 0) {
        return false;
    }
    o->moved = cairn_choose_hosts(&o->request, o->hosts, HOSTS, o->host_of);
    for (uint32_t rank = 0; rank < o->request.ranks; rank++) {
        o->load[o->host_of[rank] % HOSTS]++;
    }
    return true;
}

static uint32_t count_violations(bool (*holds)(const outcome *o))
{
    uint32_t cases = 2 * RANKS;
    uint32_t violations = 0;
    outcome o;

    for (uint32_t i = 0; i < HOSTS; i++) {
        cases *= SLOTS_MAX + 1;
    }
    for (uint32_t rank = 0; rank < RANKS; rank++) {
        cases *= HOSTS + 1;
    }
    for (uint32_t number = 0; number < cases; number++) {
        violations += place(&o, number) && !holds(&o);
    }
    return violations;
}

static bool is_on_hosts(const outcome *o)
{
    bool holds = true;

    for (uint32_t i = 0; i < o->request.ranks + SPARES; i++) {
        holds &= o->host_of[i] < HOSTS && o->hosts[o->host_of[i]].slots > 0;
    }
    return holds;
}

static void no_rank_is_on_a_lost_host(void)
{
    CU_ASSERT_EQUAL(count_violations(is_on_hosts), 0);
}

static bool uses_free_slots(const outcome *o)
{
    const uint32_t of_spare = o->host_of[o->request.ranks];
    bool holds = o->load[of_spare] < o->hosts[of_spare].slots;

    for (uint32_t rank = 0; rank < o->request.ranks; rank++) {
        holds &= !is_overfilled(o, o->host_of[rank]) || !(o->request.fills_first || has_moved(o, rank));
    }
    return holds || !has_free_slot(o);
}

static void free_slots_come_first(void)
{
    CU_ASSERT_EQUAL(count_violations(uses_free_slots), 0);
}

static bool moves_only_with_reason(const outcome *o)
{
    uint32_t moved = 0;
    bool holds = true;

    for (uint32_t rank = 0; rank < o->request.ranks; rank++) {
        const uint32_t wished = o->wished[rank];

        moved += has_moved(o, rank);
        if (has_moved(o, rank) && wished != CAIRN_NO_HOST && o->hosts[wished].slots > 0) {
            holds &= o->request.fills_first && o->load[wished] >= o->hosts[wished].slots &&
                     !is_overfilled(o, o->host_of[rank]);
        }
    }
    return holds && moved == o->moved;
}

static void ranks_stay_where_they_can(void)
{
    CU_ASSERT_EQUAL(count_violations(moves_only_with_reason), 0);
}

static void expect_hosts(const uint32_t slots[HOSTS], const uint32_t wished[6], const char *expected)
{
    cairn_host_load hosts[HOSTS] = {{.slots = slots[0]}, {.slots = slots[1]}, {.slots = slots[2]}};
    uint32_t host_of[6 + 1];
    char text[6 + 2] = "";

    (void)cairn_choose_hosts(&(cairn_host_wishes){.wished = wished, .ranks = 6, .spares = 1}, hosts, HOSTS, host_of);
    for (size_t i = 0; i + 1 < sizeof text; i++) {
        text[i] = (char)('a' + host_of[i]);
    }
    CU_ASSERT_STRING_EQUAL(text, expected);
}

static void neighbours_move_together(void)
{
    expect_hosts((uint32_t[]){3, 0, 4}, (uint32_t[]){0, 1, 0, 1, 0, 1}, "acacacc");
    expect_hosts((uint32_t[]){0, 1, 1}, (uint32_t[]){0, 0, 0, 0, 0, 0}, "bbbcccb");
    expect_hosts((uint32_t[]){0, 1, 2}, (uint32_t[]){0, 0, 0, 0, 0, 0}, "bbccccb");
}

static void a_hostfile_gives_slots(void)
{
    static const char text[] = "login slots=0\na slots=2 # slots=9\nb\nb\n# c\nc # slots=3\n^d\nb\na\ne:4\n";
    cairn_allocation hosts = {0};

    CU_ASSERT_TRUE_FATAL(cairn_allocation_parse_hostfile(&hosts, text, 8));
    CU_ASSERT_EQUAL_FATAL(hosts.nodes.count, 4);
    CU_ASSERT_EQUAL(memcmp(hosts.tasks, (uint32_t[]){3, 3, 8, 4}, 4 * sizeof *hosts.tasks), 0);
    CU_ASSERT_EQUAL(cairn_allocation_find(&hosts, "c"), 2);
    cairn_allocation_free(&hosts);
}

UNIT_MAIN("rank_hosts", {"no_rank_is_on_a_lost_host", no_rank_is_on_a_lost_host},
          {"free_slots_come_first", free_slots_come_first}, {"ranks_stay_where_they_can", ranks_stay_where_they_can},
          {"neighbours_move_together", neighbours_move_together}, {"a_hostfile_gives_slots", a_hostfile_gives_slots})
