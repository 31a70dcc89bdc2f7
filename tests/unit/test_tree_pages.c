/* An image has each page once, is read from its tree and into the next piece by piece, and leaves
 * untouched memory so (trees/pages.c). */
#include "foundation/base/parse.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "support/tree_bed.h"
#include "transparent/image/tree_parts.h"

#include <errno.h>
#include <pthread.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>

#define MIB       ((size_t)1 << 20)
#define PAGE_SCAN _IOWR('f', 16, uint64_t[12]) /* of Linux 6.7 */

/* The proportional size of all programs and loaders. Keepers may have a sanitizer. */
static size_t memory_in_use(void)
{
    size_t count = 0;
    pid_t *pids = cairn_descendants(getpid(), &count);
    size_t bytes = 0;

    for (size_t i = 0; i < count; i++) {
        char *name = cairn_proc_read(pids[i], "comm", NULL);
        const bool counts = name != NULL && !cairn_starts_with(name, CAIRN_KEEPER_NAME);
        char *text = counts ? cairn_proc_read(pids[i], "smaps_rollup", NULL) : NULL;
        const char *line = text != NULL ? strstr(text, "\nPss:") : NULL;

        bytes += line != NULL ? 1024 * cairn_leading_u64(line + strlen("\nPss:"), 0) : 0;
        free(text);
        free(name);
    }
    free(pids);
    return bytes;
}

/* A source over the bed's image that notes how it is read. */
typedef struct watched {
    const tree_bed *bed;
    uint64_t damaged; /* the offset of a byte that cannot be read, or 0 */
    uint64_t end;
    size_t total, largest, steps_back, peak_memory;
} watched;

static const void *view_watched(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    watched *w = context;
    const size_t memory = bytes >= MIB ? memory_in_use() : 0;

    if (offset < w->damaged && w->damaged < offset + bytes) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "a bad block");
        return NULL;
    }
    w->steps_back += offset < w->end;
    w->end = offset + bytes;
    w->total += bytes;
    w->largest = bytes > w->largest ? bytes : w->largest;
    w->peak_memory = memory > w->peak_memory ? memory : w->peak_memory;
    return memcpy(buffer, w->bed->image + offset, bytes);
}

static cairn_status restore_watched(tree_bed *bed, watched *w)
{
    cairn_tree_free(bed->tree);
    bed->tree = NULL;
    w->bed = bed;
    const cairn_status status = cairn_tree_restore(
        &bed->tree, &bed->options, &(cairn_byte_source){view_watched, NULL, w}, bed->bytes, &bed->error);
    if (status == CAIRN_OK) {
        cairn_tree_resume(bed->tree);
    }
    return status;
}

static void start_and_save(tree_bed *bed, const char *const *argv)
{
    bed_start(bed, argv);
    CU_ASSERT_FATAL(bed_await_gate(bed));
    BED_OK(bed, bed_save(bed));
}

/* ---------------------------------------------------------------- sharing */

static void pool(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("pool"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    const size_t limit = memory_in_use() + (4 * MIB);
    for (int translates = 0; translates < 2; translates++) {
        watched w = {0};

        BED_OK(&bed, bed_save(&bed));
        CU_ASSERT(bed.bytes < 44 * MIB && memory_in_use() < limit);
        bed.options.translates_ids = translates;
        BED_OK(&bed, restore_watched(&bed, &w));
        CU_ASSERT(w.peak_memory > 0 && w.peak_memory < limit && memory_in_use() < limit);
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void random_forks(void)
{
    size_t steps_back = 0;

    for (char seed[] = "1"; seed[0] <= '4'; seed[0]++) {
        watched w = {0};
        tree_bed bed;

        start_and_save(&bed, CAIRN_ARGV("./image_subject", "random", seed));
        BED_OK(&bed, restore_watched(&bed, &w));
        steps_back += w.steps_back;
        BED_OK(&bed, bed_save(&bed));
        bed_restore(&bed);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
    CU_ASSERT(steps_back > 0); /* some pages could not be inherited */
}

static void without_the_scan(void)
{
    struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                 BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_ioctl, 0, 3),
                                 BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[1])),
                                 BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, PAGE_SCAN, 0, 1),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOTTY),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};

    CU_ASSERT_FATAL(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
                    prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){6, code}) == 0);
    pool();
}

static void on_an_old_kernel(void)
{
    bed_in_child(without_the_scan);
}

static void damaged_preloads(void)
{
    static const struct {
        uint32_t offset, value;
    } changes[] = {{offsetof(cairn_image_preload, start), 1},
                   {offsetof(cairn_image_preload, end) + 4, INT32_MAX},
                   {offsetof(cairn_image_preload, mapping), UINT32_MAX},
                   {offsetof(cairn_image_preload, child), 1000}};
    cairn_image image;
    tree_bed bed;

    start_and_save(&bed, CAIRN_ARGV("./image_subject", "random", "1"));
    BED_OK(&bed, cairn_image_parse(&image, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error));
    CU_ASSERT_FATAL(image.preload_count > 0);
    unsigned char *preload = bed.image + image.offsets[CAIRN_SECTION_PRELOADS];
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        memcpy(preload + changes[i].offset, &changes[i].value, sizeof changes[i].value);
        CU_ASSERT(bed_is(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                         CAIRN_E_CORRUPT, "inherited pages"));
        memcpy(preload, image.preloads, sizeof *image.preloads);
    }
    size_t run = 0;
    while (!cairn_run_is_inherited(&image.runs[run])) {
        run++;
    }
    image.runs[run].contents += image.bytes[CAIRN_SECTION_INHERITED];
    memcpy(bed.image + image.offsets[CAIRN_SECTION_RUNS], image.runs, image.bytes[CAIRN_SECTION_RUNS]);
    CU_ASSERT(bed_is(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                     CAIRN_E_CORRUPT, "a run of pages"));
    cairn_image_release(&image);
    bed_free(&bed);
}

/* ---------------------------------------------------------------- untouched pages */

static void holes(void)
{
    tree_bed bed;

    for (int restores = 0; restores < 2; restores++) {
        start_and_save(&bed, SUBJECT("holes"));
        CU_ASSERT(bed.bytes < 16 * MIB);
        if (restores) {
            bed_restore(&bed);
        } else {
            cairn_tree_resume(bed.tree);
        }
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

static void huge_pages(void)
{
    tree_bed bed;

    start_and_save(&bed, SUBJECT("scattered"));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

/* ---------------------------------------------------------------- sources */

static void piece_by_piece(void)
{
    tree_bed bed;
    watched w = {.bed = &bed};

    start_and_save(&bed, SUBJECT("bulk"));
    BED_OK(&bed, cairn_tree_check(&bed.options, &(cairn_byte_source){view_watched, NULL, &w}, bed.bytes, &bed.error));
    CU_ASSERT(w.total < MIB / 8 && bed.bytes > 10 * MIB);
    for (uint64_t at = MIB; at < bed.bytes; at += 3 * MIB) {
        CU_ASSERT(bed_is(&bed, restore_watched(&bed, &(watched){.damaged = at + 1}), CAIRN_E_CORRUPT, "a bad block"));
    }
    w = (watched){0};
    BED_OK(&bed, restore_watched(&bed, &w));
    CU_ASSERT(w.largest <= MIB && w.steps_back == 0);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static cairn_tree_image *capture(tree_bed *bed)
{
    cairn_tree_image *image = NULL;

    BED_OK(bed, cairn_tree_stop(bed->tree, &bed->error));
    BED_OK(bed, cairn_tree_capture(bed->tree, bed->options.externals, &image, &bed->error));
    return image;
}

static void revoked_images(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("bulk"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    cairn_tree_image *first = capture(&bed);
    BED_OK(&bed, cairn_tree_capture(bed.tree, bed.options.externals, NULL, &bed.error));
    BED_OK(&bed, bed_read_image(&bed, first));
    cairn_tree_image *second = capture(&bed);
    CU_ASSERT(bed_is(&bed, bed_read_image(&bed, first), CAIRN_E_PEER, "has continued"));
    cairn_tree_image_free(first);
    BED_OK(&bed, bed_read_image(&bed, second));
    cairn_tree_resume(bed.tree);
    CU_ASSERT(bed_is(&bed, bed_read_image(&bed, second), CAIRN_E_PEER, "has continued"));
    cairn_tree_image_free(second);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

/* The read follows the signal at once, when the process may still have its memory. */
static void killed_processes(void)
{
    tree_bed bed;

    bed_start(&bed, CAIRN_ARGV("sh", "-c", "./image_subject bulk; exit"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    cairn_tree_image *image = capture(&bed);
    CU_ASSERT_FATAL(bed.tree->process_count == 2 && kill(bed.tree->processes[1].pid, SIGKILL) == 0);
    CU_ASSERT(bed_is(&bed, bed_read_image(&bed, image), CAIRN_E_AGAIN, "has been killed"));
    CU_ASSERT(kill(cairn_tree_pid(bed.tree), SIGKILL) == 0);
    CU_ASSERT(bed_is(&bed, bed_read_image(&bed, image), CAIRN_E_PEER, "has ended"));
    cairn_tree_image_free(image);
    bed_free(&bed);
}

typedef struct reading {
    cairn_tree_image *image;
    pthread_barrier_t begun;
    tree_bed into;
} reading;

static void *read_until_failure(void *context)
{
    reading *r = context;
    cairn_status status = bed_read_image(&r->into, r->image);

    (void)pthread_barrier_wait(&r->begun);
    while (status == CAIRN_OK) {
        status = bed_read_image(&r->into, r->image);
    }
    cairn_tree_image_free(r->image);
    return NULL;
}

static void freed_while_read(void)
{
    pthread_t thread = 0;
    tree_bed bed;

    bed_start(&bed, SUBJECT("bulk"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    reading r = {.image = capture(&bed)};
    CU_ASSERT_FATAL(pthread_barrier_init(&r.begun, NULL, 2) == 0 &&
                    pthread_create(&thread, NULL, read_until_failure, &r) == 0);
    (void)pthread_barrier_wait(&r.begun);
    bed_free(&bed);
    CU_ASSERT(pthread_join(thread, NULL) == 0 && bed_is(&r.into, r.into.error.status, CAIRN_E_PEER, "has continued"));
    (void)pthread_barrier_destroy(&r.begun);
    free(r.into.image);
}

UNIT_MAIN("pages of a tree", {"a pool of workers", pool}, {"random forks", random_forks},
          {"an old kernel", on_an_old_kernel}, {"damaged preloads", damaged_preloads},
          {"holes in shared memory", holes}, {"huge pages", huge_pages}, {"piece by piece", piece_by_piece},
          {"revoked images", revoked_images}, {"killed processes", killed_processes},
          {"freed while it is read", freed_while_read})
