/* One message of more than 2 GiB (what an int cannot count), from process 0 to process 1. Run by channels.sh if there
 * is memory. */
#include "../../support/program.h"

#include <sys/mman.h>
#include <unistd.h>

#define LARGE     ((UINT64_C(2) << 30) + 4099)
#define HUGE_PAGE (UINT64_C(2) << 20)
#define PERIOD    (UINT64_C(1021) << 16) /* a prime factor: no offset that overflows finds equal bytes */
#define SPREAD    UINT64_C(0x9e3779b97f4a7c15)

/* In huge pages, where there are any: half a million small ones take longer than the message. */
static uint64_t *large_memory(void)
{
    size_t bytes = (LARGE / HUGE_PAGE + 1) * HUGE_PAGE;
    void *memory = aligned_alloc(HUGE_PAGE, bytes);

    MUST(memory != NULL ? CAIRN_OK : CAIRN_E_NOMEM);
    (void)madvise(memory, bytes, MADV_HUGEPAGE);
    return memory;
}

/* The same memory again and again, because the kernel takes seconds to clear 2 GiB. The last
 * period is private, for an end of its own. */
static uint64_t *periodic_memory(void)
{
    const size_t last = LARGE / PERIOD * PERIOD;
    const int file = memfd_create("period", MFD_CLOEXEC);
    char *memory = mmap(NULL, last + PERIOD, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    MUST(file >= 0 && ftruncate(file, PERIOD) == 0 && memory != MAP_FAILED ? CAIRN_OK : CAIRN_E_NOMEM);
    for (size_t at = 0; at <= last; at += PERIOD) {
        const int flags = MAP_FIXED | (at < last ? MAP_SHARED | MAP_POPULATE : MAP_PRIVATE);

        MUST(mmap(memory + at, PERIOD, PROT_READ | PROT_WRITE, flags, file, 0) != MAP_FAILED ? CAIRN_OK
                                                                                             : CAIRN_E_NOMEM);
    }
    (void)close(file);
    return (void *)memory;
}

static void more_than_an_int_counts(cairn_process *process)
{
    cairn_message m;
    uint64_t wrong = 0;

    if (cairn_id(process) == 0) {
        uint64_t *data = periodic_memory();

        for (uint64_t i = 0; i < PERIOD / 8; i++) {
            data[i] = (i + 1) * SPREAD;
        }
        memcpy((char *)data + LARGE / 8 * 8, "end", 3);
        MUST(cairn_send(process, 1, 2, data, LARGE));
        MUST(cairn_send(process, 1, 3, "behind", 7));
    } else if (cairn_id(process) == 1) {
        uint64_t *data = large_memory();
        char behind[7];

        MUST(cairn_recv(process, 0, data, LARGE, &m));
        CHECK(m.bytes == LARGE && m.tag == 2);
        for (uint64_t i = 0; i < LARGE / 8; i++) {
            wrong += data[i] != (i % (PERIOD / 8) + 1) * SPREAD;
        }
        CHECK(wrong == 0);
        CHECK(memcmp((char *)data + LARGE / 8 * 8, "end", 3) == 0);
        MUST(cairn_recv(process, 0, behind, sizeof behind, &m));
        CHECK(m.tag == 3);
        free(data);
    }
}

int main(int argc, char **argv)
{
    static const program_test tests[] = {{"more_than_an_int_counts", more_than_an_int_counts}};

    return program_main(argc, argv, tests, 1);
}
