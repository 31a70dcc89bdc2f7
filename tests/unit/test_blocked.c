/* The record of a wait on disk, and the search for deadlocks in a large job. */
#include "foundation/os/file.h"
#include "protocols/detector/deadlock.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { LAUNCH = 3, RANKS = 4096 };

static cairn_blocked_communicator world = {.members = {0, 1}, .name = "MPI_COMM_WORLD"};
static cairn_blocked_run everybody = {0, RANKS, 1};
static cairn_blocked_wait call = {.call = "MPI_Recv", .terms = {0, 1}};
static cairn_blocked_term terms[RANKS];
static cairn_blocked ranks[RANKS];

/* The record does not own its lists. */
static cairn_blocked *receive(uint32_t rank, uint32_t from)
{
    terms[rank] = (cairn_blocked_term){.need = BLOCKED_RECEIVE, .peer = from};
    ranks[rank] = (cairn_blocked){.serial = 1,
                                  .launch = LAUNCH,
                                  .count = RANKS,
                                  .by = BLOCKED_BY_MPI,
                                  .waits = {&call, 1, 1},
                                  .terms = {&terms[rank], 1, 1},
                                  .communicators = {&world, 1, 1},
                                  .runs = {&everybody, 1, 1}};
    return &ranks[rank];
}

static void only_whole_records_are_read(void)
{
    char path[] = "blocked-XXXXXX";
    int fd = mkstemp(path);
    cairn_blocked got = {0};

    CU_ASSERT_FATAL(fd >= 0 && cairn_blocked_write(path, receive(0, BLOCKED_ANY)));
    CU_ASSERT(cairn_blocked_read(path, LAUNCH, RANKS, &got) && cairn_blocked_equals(&got, &ranks[0]));
    CU_ASSERT_FALSE(cairn_blocked_read(path, LAUNCH + 1, RANKS, &got));
    CU_ASSERT_EQUAL(got.serial, 0);

    const off_t bytes = lseek(fd, 0, SEEK_END);

    CU_ASSERT(bytes < RANKS); /* it is sparse */
    for (off_t at = 0; at < bytes; at++) {
        char old = 0;

        CU_ASSERT(pread(fd, &old, 1, at) == 1 && pwrite(fd, &(char){(char)~old}, 1, at) == 1);
        CU_ASSERT_FALSE(cairn_blocked_read(path, LAUNCH, RANKS, &got));
        CU_ASSERT(pwrite(fd, &old, 1, at) == 1);
    }
    CU_ASSERT(ftruncate(fd, bytes - 1) == 0 && !cairn_blocked_read(path, LAUNCH, RANKS, &got));
    CU_ASSERT(cairn_blocked_write(path, receive(0, RANKS)) && !cairn_blocked_read(path, LAUNCH, RANKS, &got));
    CU_ASSERT(cairn_blocked_write(path, receive(0, 1)) && cairn_blocked_read(path, LAUNCH, RANKS, &got));
    cairn_blocked_clear(path);
    CU_ASSERT_FALSE(cairn_blocked_read(path, LAUNCH, RANKS, &got));
    cairn_close(&fd);
    (void)unlink(path);
}

static void thousands_of_ranks(void)
{
    static uint8_t stuck[RANKS];
    static uint32_t cycle[RANKS];
    const cairn_deadlock_look look = {.blocked = ranks};

    for (uint32_t i = 0; i < RANKS; i++) {
        (void)receive(i, (i + 1) % RANKS);
    }
    CU_ASSERT_EQUAL(cairn_deadlock_find(&look, &look, RANKS, stuck), RANKS);
    CU_ASSERT_EQUAL(cairn_deadlock_cycle(ranks, stuck, RANKS, cycle), RANKS);
    ranks[RANKS - 1].serial = 0;
    CU_ASSERT_EQUAL(cairn_deadlock_find(&look, &look, RANKS, stuck), 0);

    for (uint32_t i = 2; i < RANKS - 1; i++) { /* the last rank, which runs, could send to these */
        (void)receive(i, BLOCKED_ANY);
    }
    (void)receive(1, 0);
    CU_ASSERT_EQUAL(cairn_deadlock_find(&look, &look, RANKS, stuck), 2);
}

UNIT_MAIN("blocked", {"only whole records are read", only_whole_records_are_read},
          {"thousands of ranks", thousands_of_ranks})
