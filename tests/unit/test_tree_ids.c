/* What a restored program sees of its ids and of its host, with a PID namespace and without. */
#include "foundation/base/parse.h"
#include "support/tree_bed.h"
#include "transparent/image/origin.h"
#include "transparent/image/tree_parts.h"

#include <errno.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/syscall.h>

#define A_YEAR ((int64_t)365 * 24 * 3600)

static unsigned char *section_of(const tree_bed *bed, cairn_image_section section, size_t *bytes)
{
    cairn_image_header header;
    uint64_t offsets[CAIRN_SECTIONS];

    memcpy(&header, bed->image, sizeof header);
    CU_ASSERT_FATAL(cairn_image_layout(&header, offsets) == bed->bytes);
    *bytes = header.bytes[section];
    return bed->image + offsets[section];
}

static void start_and_save(tree_bed *bed, const char *name)
{
    bed_start(bed, SUBJECT(name));
    CU_ASSERT_FATAL(bed_await_gate(bed));
    BED_OK(bed, bed_save(bed));
}

static void through_the_library(void)
{
    tree_bed bed;

    for (int translates = 0; translates < 2; translates++) {
        bed_start(&bed,
                  CAIRN_ARGV("sh", "-c", "install -D image_subject bin/image_subject; exec bin/image_subject library"));
        bed.options.translates_ids = translates;
        bed_cycle(&bed);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

/* The image says that the host had been up for a year more than this one. */
static void by_system_calls(void)
{
    cairn_origin_tree origin;
    size_t bytes = 0;
    uint64_t seconds = 0;
    uint64_t new_id = 0;
    tree_bed bed;

    start_and_save(&bed, "raw");
    unsigned char *section = section_of(&bed, CAIRN_SECTION_IDENTITIES, &bytes);
    memcpy(&origin, section, sizeof origin);
    origin.clocks[CAIRN_TREE_MONOTONIC] += A_YEAR * 1000000000;
    memcpy(section, &origin, sizeof origin);
    bed_restore(&bed);
    if (!bed.tree->control->namespace.is_active) {
        (void)printf("\nSKIPPED: tree_ids: real ids: cannot %s\n", bed.tree->control->namespace.step);
        bed_free(&bed);
        return;
    }
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    const char *at = bed.text;
    CU_ASSERT(cairn_take_u64(&at, &seconds) && cairn_take_text(&at, " ") && cairn_take_u64(&at, &new_id));
    CU_ASSERT(seconds >= (uint64_t)origin.clocks[CAIRN_TREE_MONOTONIC] / 1000000000 ||
              access("/proc/self/ns/time", F_OK) != 0);
    CU_ASSERT(new_id >= 300 && new_id < 310);
    CU_ASSERT_STRING_EQUAL(bed.warnings, "");
}

/* With glibc 2.43, earlier releases have stored the state "joinable" as the id that glibc knows. */
static void a_state_in_place_of_an_id(void)
{
    const int32_t joinable = 2;
    size_t bytes = 0;
    tree_bed bed;

    start_and_save(&bed, "like_go");
    unsigned char *threads = section_of(&bed, CAIRN_SECTION_THREADS, &bytes);
    memcpy(threads + offsetof(cairn_image_thread, library), &joinable, sizeof joinable);
    bed_restore(&bed);
    CU_ASSERT(strstr(bed.warnings, "an earlier resume") == NULL);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void without_mounts(void)
{
    tree_bed bed;

    bed_refuse_call(SYS_mount, EPERM);
    start_and_save(&bed, "gate");
    bed_restore(&bed);
    CU_ASSERT_STRING_EQUAL(bed.warnings, "");
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);

    start_and_save(&bed, "like_go");
    bed_restore(&bed);
    CU_ASSERT(strstr(bed.warnings, "process ids are emulated (cannot ") != NULL);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);

    bed_start(&bed,
              CAIRN_ARGV("sh", "-c", "install image_subject all; echo rustix >>all; ln -s all tail; exec ./tail gate"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT(strstr(bed.warnings, "tail may make system calls") != NULL);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);

    bed_start(&bed, CAIRN_ARGV("sh", "-c",
                               "install image_subject go; echo runtime.goexit >>go; exec ./go like_go_with_child"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    cairn_tree *other = NULL;

    CU_ASSERT(bed_is(&bed, cairn_tree_restore(&other, &bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                     CAIRN_E_MISMATCH, "would not find its child"));
    cairn_tree_free(other);
    bed_free(&bed);
}

static void a_host_without_namespaces(void)
{
    bed_in_child(without_mounts);
}

static void owners(void)
{
    bed_run_case("owners");
}

static void a_locked_file(void)
{
    bed_run_case("file");
}

static void sessions(void)
{
    bed_run_case("sessions");
}

static void own_deaths(void)
{
    cairn_tree_death death;
    tree_bed bed;

    start_and_save(&bed, "own_deaths");
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT(bed_await_gate(&bed) && !cairn_tree_take_death(bed.tree, &death));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void a_killed_daemon(void)
{
    cairn_tree_death death = {0};
    tree_bed bed;

    bed_start(&bed, SUBJECT("daemon"));
    struct pollfd notice = {.fd = cairn_tree_descriptor(bed.tree), .events = POLLIN};
    CU_ASSERT(poll(&notice, 1, 60000) == 1 && cairn_tree_take_death(bed.tree, &death) && death.signal == SIGKILL);
    bed_free(&bed);
}

static void a_death_by_the_cut(void)
{
    cairn_tree_death death = {0};
    tree_bed bed;

    bed_start(&bed, SUBJECT("cut_in_exec"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_AGAIN, "has been killed"));
    CU_ASSERT(cairn_tree_take_death(bed.tree, &death) && death.is_by_cut);
    bed_free(&bed);
}

/* The subject ends at once if this host does not allow it to do that. */
static void check_refusal(const char *name, const char *text)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT(name));
    if (bed_await_gate(&bed)) {
        CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, text));
    } else {
        (void)printf("\nSKIPPED: tree_ids: %s: this host does not allow it\n", name);
    }
    bed_free(&bed);
}

static void refusals(void)
{
    check_refusal("container", "has a mount namespace of its own");
    check_refusal("traced", "is traced by another process");
}

static void with_lower_limits(void)
{
    tree_bed bed;

    CU_ASSERT_FATAL(setrlimit(RLIMIT_STACK, &(struct rlimit){4 << 20, 4 << 20}) == 0 &&
                    setrlimit(RLIMIT_NOFILE, &(struct rlimit){512, 512}) == 0);
    start_and_save(&bed, "gate");
    CU_ASSERT_FATAL(setrlimit(RLIMIT_STACK, &(struct rlimit){2 << 20, 2 << 20}) == 0 &&
                    setrlimit(RLIMIT_NOFILE, &(struct rlimit){256, 256}) == 0);
    bed_restore(&bed);
    CU_ASSERT(strstr(bed.warnings, "(ulimit -s) is 2048 KiB here, and was 4096 KiB") != NULL);
    CU_ASSERT(strstr(bed.warnings, "(ulimit -n) is 256 here, and was 512") != NULL);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void lower_limits(void)
{
    bed_in_child(with_lower_limits);
}

/* These look at a feature that all processors have, and replace it by a known or an unknown one. */
#ifdef __x86_64__
#define UNKNOWN_FEATURE "sse9"

static char *basic_feature(const tree_bed *bed)
{
    size_t bytes = 0;
    unsigned char *section = section_of(bed, CAIRN_SECTION_CPU, &bytes);

    return memmem(section, bytes, " sse2 ", strlen(" sse2 "));
}

static void replace_feature(const tree_bed *bed, bool is_known)
{
    memcpy(basic_feature(bed), is_known ? " cmov " : " sse9 ", strlen(" cmov "));
}
#else
#define UNKNOWN_FEATURE "hwcap3.63"

static char *basic_feature(const tree_bed *bed)
{
    char *section = (char *)section_of(bed, CAIRN_SECTION_CPU, &(size_t){0});

    return (section[0] & 1) != 0 ? section : NULL;
}

static void replace_feature(const tree_bed *bed, bool is_known)
{
    char *capabilities = basic_feature(bed);

    capabilities[0] ^= 1;
    capabilities[23] = is_known ? 0 : (char)0x80;
}
#endif

/* The program starts where a feature is missing, and this host is the newer node. */
static void a_stay_on_a_newer_node(void)
{
    tree_bed bed;

    bed_start(&bed, CAIRN_ARGV("sh", "-c", "./image_subject gate; ./image_subject gate"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    replace_feature(&bed, true);
    bed_restore(&bed);
    BED_OK(&bed, bed_save(&bed));
    CU_ASSERT(basic_feature(&bed) == NULL);
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    CU_ASSERT(basic_feature(&bed) != NULL); /* the second program has started here */
    bed_free(&bed);
}

static void a_missing_feature(void)
{
    tree_bed bed;

    start_and_save(&bed, "gate");
    replace_feature(&bed, false);
    CU_ASSERT(bed_is(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                     CAIRN_E_MISMATCH, UNKNOWN_FEATURE "; if it uses none of them, resume with --ignore-cpu-features"));
    bed.options.ignores_cpu_features = true;
    bed_restore(&bed);
    CU_ASSERT(strstr(bed.warnings, "started with: " UNKNOWN_FEATURE ".") != NULL);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

UNIT_MAIN("tree ids", {"through the C library", through_the_library}, {"by system calls", by_system_calls},
          {"a host without namespaces", a_host_without_namespaces}, {"other users and groups", owners},
          {"a deleted file with a lock", a_locked_file}, {"sessions and groups", sessions},
          {"deaths that the program arranges", own_deaths}, {"a killed daemon", a_killed_daemon},
          {"a death by the cut", a_death_by_the_cut}, {"refusals", refusals}, {"lower limits", lower_limits},
          {"a stay on a newer node", a_stay_on_a_newer_node}, {"a missing feature", a_missing_feature},
          {"a state in place of an id", a_state_in_place_of_an_id})
