/* Two ranks of one host map a temporary file. One stores to it after the other's cut. */
#include "support/journal_bed.h"

#include <sys/mman.h>

#define BYTES (5 << 20)
#define SETUP "mkdir tmp; head -c 5242880 /dev/zero | tr '\\0' a >tmp/segment"

static int pair[2];
static uint32_t last_rank; /* to be cut */
static bool unmaps;        /* that rank, before its cut */
static char *segment;      /* of the program */

static cairn_status maximum_of_two(void *context, uint64_t *values, size_t count, cairn_error *error)
{
    uint64_t others[8192];
    const int socket = pair[bed.options.rank];

    (void)context, (void)error;
    MUST(send(socket, values, count * sizeof *values, 0) > 0 && recv(socket, others, sizeof others, 0) > 0);
    for (size_t i = 0; i < count; i++) {
        values[i] = others[i] > values[i] ? others[i] : values[i];
    }
    return CAIRN_OK;
}

static void meet(void)
{
    (void)maximum_of_two(NULL, &(uint64_t){0}, 1, NULL);
}

static void map_segment(void)
{
    const int fd = open("tmp/segment", O_RDWR | O_CLOEXEC);

    segment = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    MUST(segment != MAP_FAILED && close(fd) == 0);
}

static void store_before_cut(void)
{
    segment[0] = 'b';
    MUST(!unmaps || munmap(segment, BYTES) == 0);
}

static void store_after_cut(void)
{
    memset(segment, 'c', BYTES);
}

static cairn_journal_position take_snapshot(bool is_last)
{
    cairn_journal_position position;

    if (is_last) {
        meet();
        CALL(store_before_cut);
    }
    MUST(cairn_journal_cut(bed.journal, 1, &position, &bed.error) == CAIRN_OK);
    if (!is_last) {
        meet();
    }
    meet();
    cairn_journal_release(bed.journal);
    MUST(cairn_journal_save_mapped(bed.journal) && cairn_journal_sync(bed.journal, &bed.error) == CAIRN_OK);
    return position;
}

/* Each rank may save only 3 MiB. */
static void run_rank(uint32_t rank)
{
    cairn_close(&pair[1 - rank]);
    bed.options.rank = rank;
    bed.options.ranks = 2;
    bed.options.maximum = maximum_of_two;
    bed.options.saves_temporary = true;
    bed.options.temporary_bytes = 3 << 20;
    bed_open();
    bed_resume(START);
    CALL(map_segment);
    meet();
    USER("test $(($(cat $JOURNAL/segment-* | wc -c) >> 20)) = 5");
    meet();
    const cairn_journal_position position = take_snapshot(rank == last_rank);

    if (rank != last_rank) {
        CALL(store_after_cut);
    }
    meet();
    /* The segment borrows the old bytes from the copy, unless that rank no longer maps the file. */
    MUST(setenv("MIB", unmaps ? "10" : "5", 1) == 0);
    USER("test $(($(cat $JOURNAL/segment-*-1-* $JOURNAL/temporary-*/pack-* | wc -c) >> 20)) = $MIB");
    bed_kill();
    for (int is_removed = 0; is_removed < 2; is_removed++) {
        meet();
        USER(is_removed && rank == 0 ? "rm tmp/segment" : "");
        CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
        USER("test $(tr -s a <tmp/segment) = ba");
    }
    CU_ASSERT_STRING_EQUAL(bed.warning, "");
}

static void saved_once(void)
{
    for (unsigned variant = 0; variant < 4; variant++) {
        pid_t ranks[2];

        last_rank = variant % 2;
        unmaps = variant >= 2;
        bed_begin(0, SETUP);
        bed_close();
        MUST(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) == 0);
        for (uint32_t rank = 0; rank < 2; rank++) {
            ranks[rank] = cairn_fork(SIGKILL);
            if (ranks[rank] == 0) {
                run_rank(rank);
                for (const CU_FailureRecord *failure = CU_get_failure_list(); failure; failure = failure->pNext) {
                    fprintf(stderr, "line %u: %s\n", failure->uiLineNumber, failure->strCondition);
                }
                _exit(CU_get_number_of_failures() != 0);
            }
        }
        cairn_close(&pair[0]);
        cairn_close(&pair[1]);
        CU_ASSERT_TRUE((cairn_child_wait(ranks[0]) | cairn_child_wait(ranks[1])) == 0);
        bed_end();
    }
}

UNIT_MAIN("journal_mappers", {"saved once", saved_once})
