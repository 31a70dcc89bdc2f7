/* A loop that treats its protected state, its safe points or its files in one particular way. For
 * state.sh and history.sh.
 *
 *   program_state MODE [FILE]
 *
 * Unless its mode ends it, the loop runs until it is stopped. */
#include "../../support/program.h"

#include "rank/snapshot/checkpoint_parts.h"

#include <inttypes.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define LARGE_BYTES (UINT64_C(64) << 20)

static cairn_process *process;
static const char *mode;
static uint64_t step;
static uint64_t values[4];
static cairn_region *region;
static unsigned saves;
static FILE *lines;
static double peak_before;

static bool is_mode(const char *name)
{
    return strcmp(mode, name) == 0;
}

static cairn_snapshot_stats stats(void)
{
    cairn_snapshot_stats now;

    cairn_snapshot_get_stats(process, &now);
    return now;
}

static void protect_values(const char *name, uint64_t length)
{
    MUST(cairn_protect_array(process, name, CAIRN_U64, 1, &length, values, &region));
}

/* ---------------------------------------------------------------- memory */

static double peak_bytes(void)
{
    struct rusage usage;

    (void)getrusage(RUSAGE_SELF, &usage);
    return (double)usage.ru_maxrss * 1024.0;
}

static void protect_large(uint64_t bytes)
{
    static char *field;

    field = memset(program_memory(bytes), 1, bytes);
    peak_before = peak_bytes();
    MUST(cairn_protect_array(process, "field", CAIRN_U8, 1, &bytes, field, NULL));
}

static void print_copies(void)
{
    printf("copies %.0f\n", (peak_bytes() - peak_before) / (double)LARGE_BYTES);
    (void)fflush(stdout);
}

/* Rank 1 refuses the first snapshot. */
static cairn_status save(void *context, cairn_sink *sink)
{
    (void)context;
    (void)sink;
    return ++saves == 1 && cairn_id(process) == 1 ? CAIRN_E_IO : CAIRN_OK;
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    (void)context;
    (void)data;
    (void)bytes;
    (void)old_process;
    (void)old_count;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- many arrays */

/* A cost that grows with the square of MANY exceeds the CPU limit that the test sets. */
enum { MANY = 400000, STORED = 2000 };
static uint64_t cells[MANY];

/* To the processor, the memory of a GPU is a range of addresses without any access. */
static void refuse_unreadable(void)
{
    const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    char *const host = mmap(NULL, 2 * page, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    cairn_region *readable = NULL;

    MUST(host != MAP_FAILED && mprotect(host, page, PROT_READ | PROT_WRITE) == 0 ? CAIRN_OK : CAIRN_E_NOMEM);
    GIVES(cairn_protect_array(process, "device", CAIRN_U8, 1, &page, host + page, NULL), CAIRN_E_INVALID);
    GIVES(cairn_protect_replicated(process, "long", CAIRN_U8, 1, &(uint64_t){page + 1}, host, NULL), CAIRN_E_INVALID);
    MUST(cairn_protect_array(process, "host", CAIRN_U8, 1, &page, host, &readable));
    GIVES(cairn_region_resize(readable, &page, host + page), CAIRN_E_INVALID);
    cairn_region_drop(readable);
}

static void protect_many(void)
{
    static cairn_region *regions[MANY];
    char name[32];

    for (size_t i = 0; i < MANY; i++) {
        (void)snprintf(name, sizeof name, "block.%zu", i);
        MUST(cairn_protect_array(process, name, CAIRN_U64, 0, NULL, &cells[i], &regions[i]));
    }
    GIVES(cairn_protect_array(process, "block.777", CAIRN_U64, 0, NULL, cells, NULL), CAIRN_E_INVALID);
    refuse_unreadable();
    for (size_t i = MANY; i-- > STORED;) {
        cairn_region_drop(regions[i]);
    }
}

static void check_and_fill_many(bool restored)
{
    for (size_t i = 0; i < STORED; i++) {
        CHECK(cells[i] == (restored ? i + 1 : 0));
        cells[i] = i + 1;
    }
}

/* ---------------------------------------------------------------- files */

static void *read_for_ever(void *stream)
{
    (void)fgetc(stream);
    return NULL;
}

/* A thread that waits for input holds the lock of its stream. */
static void block_a_reader(void)
{
    int ends[2];
    pthread_t thread;
    FILE *stream = pipe(ends) == 0 ? fdopen(ends[0], "r") : NULL;

    MUST(stream != NULL && pthread_create(&thread, NULL, read_for_ever, stream) == 0 ? CAIRN_OK : CAIRN_E_IO);
    while (ftrylockfile(stream) == 0) {
        funlockfile(stream);
        (void)usleep(1000);
    }
}

/* ---------------------------------------------------------------- the loop */

/* Step 0 lasts until the last snapshot has been requested and all ranks have agreed on its step. */
static void wait_for_stop_request(void)
{
    uint64_t requested = 0;

    while (requested == 0) {
        (void)usleep(1000);
        cairn_enter(process);
        requested = process->checkpoint->stop_begun;
        cairn_exit_call(process);
        MUST(cairn_allreduce(process, &requested, &requested, 1, CAIRN_U64, CAIRN_SUM));
    }
    for (int i = 0; i < 4; i++) {
        MUST(cairn_barrier(process));
    }
}

static void set_up(const char *file)
{
    MUST(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    protect_values("values", 2);
    if (is_mode("large") || is_mode("large-refused") || is_mode("too-large")) {
        protect_large(cairn_id(process) == 0 ? LARGE_BYTES : 1);
    }
    if (is_mode("large-refused")) {
        MUST(cairn_protect_callbacks(process, "saves", save, load, NULL, 0, NULL));
    } else if (is_mode("megabytes")) {
        protect_large(cairn_id(process) == cairn_count(process) - 1 ? UINT64_C(8) << 20 : 1);
    } else if (is_mode("many")) {
        protect_many();
    } else if (is_mode("lines")) {
        lines = fopen(file, "we");
        MUST(lines != NULL && setvbuf(lines, program_memory(1 << 20), _IOFBF, 1 << 20) == 0 ? CAIRN_OK : CAIRN_E_IO);
        block_a_reader();
    }
}

static bool skips_safe_point(void)
{
    const uint32_t id = cairn_id(process);

    return (is_mode("absent-0") && id == 0) || ((is_mode("absent-1") || is_mode("absent-alone")) && id == 1) ||
           (is_mode("absent-later") && id == 1 && step > 0);
}

static void change_state(void)
{
    if (is_mode("resize") || is_mode("renew") || is_mode("drop")) {
        cairn_region_drop(region);
    }
    if (is_mode("resize") || is_mode("renew")) {
        protect_values("values", is_mode("renew") ? 2 : 3);
    } else if (is_mode("add")) {
        protect_values("more", 1);
    }
}

/* Returns false when the loop is over. */
static bool compute(void)
{
    if (step == 0) {
        change_state();
    }
    if (is_mode("long-step") && step == 0) {
        wait_for_stop_request();
    } else if (is_mode("long-step") && cairn_count(process) == 1) {
        printf("another step\n");
    } else if (is_mode("lines")) {
        fprintf(lines, "%" PRIu64 "\n", step);
    } else if (is_mode("large-refused") && saves == 2 && cairn_id(process) == 0) {
        saves++;
        print_copies();
    } else if (is_mode("large") && stats().committed >= 3) {
        print_copies();
        return false;
    }
    if (step > 2) { /* the first snapshot follows cairn_restore at once */
        (void)usleep(2000);
    }
    return !is_mode("too-large") || stats().failed == 0;
}

/* ---------------------------------------------------------------- leaving cairn_serve in turn */

static cairn_next on_departure(cairn_process *p, const cairn_message *message, const void *payload, void *context,
                               cairn_status *status)
{
    (void)message, (void)payload, (void)context;
    *status = cairn_snapshot(p);
    return *status == CAIRN_OK ? CAIRN_CONTINUE : CAIRN_FAIL;
}

// NOLINTNEXTLINE(readability-non-const-parameter): the type of a handler
static cairn_next on_idle(cairn_process *p, void *context, cairn_status *status)
{
    (void)context, (void)status;
    return cairn_id(p) != 0 || stats().abandoned > 0 ? CAIRN_STOP : CAIRN_CONTINUE;
}

/* Rank 0 serves until it has tried a snapshot, which rank 1 awaits in a barrier. */
static cairn_status leave_in_turn(void)
{
    static const cairn_handlers handlers = {.on_message = on_departure, .on_idle = on_idle};

    MUST(cairn_serve(process, &handlers, NULL));
    if (cairn_id(process) == 1) {
        MUST(cairn_send(process, 0, 0, NULL, 0));
    }
    return cairn_barrier(process);
}

int main(int argc, char **argv)
{
    cairn_restored restored;
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    program_process = process;
    mode = argc > 1 ? argv[1] : "plain";
    set_up(argv[argc - 1]);
    status = cairn_restore(process, &restored);
    if (status != CAIRN_OK) {
        return cairn_leave(process, status, "restoring");
    }
    if (is_mode("in-turn")) {
        return cairn_leave(process, leave_in_turn(), "serving");
    }
    if (is_mode("many")) {
        check_and_fill_many(restored.restored);
    } else if (is_mode("large")) {
        MUST(cairn_snapshot(process));
    }
    for (const uint64_t first = step; status == CAIRN_OK; step++) {
        status = skips_safe_point() ? CAIRN_OK : cairn_safepoint(process, step);
        if (step == first && cairn_id(process) == 0) {
            printf("first step %" PRIu64 "\n", step);
            (void)fflush(stdout);
        }
        if (status == CAIRN_OK && !compute()) {
            break;
        }
        if (status == CAIRN_OK && !is_mode("absent-alone")) {
            status = cairn_barrier(process);
        }
    }
    if (is_mode("lines")) {
        _exit(cairn_exit_code(status)); /* as a kill does, this loses what is in stdio's buffers */
    }
    return cairn_leave(process, program_failures == 0 ? status : CAIRN_E_BUG, "computing");
}
