/* What cannot be saved or restored is named, and the program is unharmed. Also the keeper, and
 * deaths. */
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"
#include "support/tree_bed.h"
#include "transparent/image/format.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>

static void check_refusal(const char *const *argv, const char *text)
{
    tree_bed bed;

    bed_start(&bed, argv);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, text));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void refusals(void)
{
    /* These cannot get cairn-bare, which the bed does not install. */
    check_refusal(CAIRN_ARGV("./static_subject"), "is statically linked");
    check_refusal(CAIRN_ARGV("sh", "-c", "./static_subject; exit $?"), "static_subject (process");
    check_refusal(SUBJECT("no_agent"), "without libcairn-agent.so in LD_PRELOAD");
    check_refusal(SUBJECT("thread_timer"), "POSIX timer");
    check_refusal(SUBJECT("undumpable"), "undumpable");

    const int fd = open("both", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void *address = mmap(NULL, 4096, PROT_READ, MAP_SHARED, fd, 0);
    check_refusal(SUBJECT("shared_outside"), "shares with another process");
    CU_ASSERT(munmap(address, 4096) == 0 && close(fd) == 0);
}

static void check_temporary(const char *name, cairn_status status, const char *text)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT(name));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), status, text));
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void temporary_obstacles(void)
{
    check_temporary("deaf", CAIRN_E_AGAIN, "has a thread that does not stop");
}

static void a_revoked_key(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("key"));
    const bool has_keys = bed_await_gate(&bed);
    bed_free(&bed);
    if (has_keys) {
        check_temporary("key", CAIRN_E_STATE, "has a key in a keyring");
    } else {
        (void)printf("\nSKIPPED: image_refusals: this system refuses add_key\n");
    }
}

static void an_inheriting_mutex(void)
{
    bed_run_case("inheritance");
}

static void low_memory(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("low_memory"));
    bed_cycle(&bed);
    bed_open_gate(&bed);
    bed_cycle(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void restores(const char *subject)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT(subject));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void removed_directory(void)
{
    restores("no_directory");
    restores("name_taken");
}

static void failures(void)
{
    cairn_tree *tree = NULL;
    tree_bed bed;

    bed_start(&bed, SUBJECT("gate"));
    CU_ASSERT(bed_is(&bed, cairn_tree_start(&tree, &bed.options, CAIRN_ARGV("./absent"), CAIRN_ARGV("A=1"), &bed.error),
                     CAIRN_E_NOT_FOUND, "absent"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(cairn_tree_capture(bed.tree, bed.options.externals, NULL, NULL) == CAIRN_E_INVALID);
    BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
    CU_ASSERT(kill(cairn_tree_pid(bed.tree), SIGKILL) == 0 && !bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_PEER, "has ended"));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_PEER, "has ended"));
    CU_ASSERT_EQUAL(bed_finish(&bed), SIGKILL);
}

static cairn_status restore_changed(tree_bed *bed, size_t offset, uint32_t value)
{
    cairn_tree *tree = NULL;
    uint32_t old = 0;

    memcpy(&old, bed->image + offset, sizeof old);
    memcpy(bed->image + offset, &value, sizeof value);
    const cairn_status status =
        cairn_tree_restore(&tree, &bed->options, MEMORY_SOURCE(bed->image), bed->bytes, &bed->error);
    memcpy(bed->image + offset, &old, sizeof old);
    cairn_tree_free(tree);
    return status;
}

static void unusable_images(void)
{
    static const struct {
        cairn_image_section section;
        uint32_t offset, value;
    } changes[] = {{CAIRN_SECTION_PROCESSES, offsetof(cairn_image_process, parent), 0},
                   {CAIRN_SECTION_PROCESSES, offsetof(cairn_image_process, thread_count), 2},
                   {CAIRN_SECTION_PROCESSES, offsetof(cairn_image_process, mapping_count), 1},
                   {CAIRN_SECTION_PROCESSES, offsetof(cairn_image_process, entry) + 4, 1},
                   {CAIRN_SECTION_PROCESSES, offsetof(cairn_image_process, vdso_functions), 1 << 20},
                   {CAIRN_SECTION_THREADS, offsetof(cairn_image_thread, affinity), 5},
                   {CAIRN_SECTION_MAPPINGS, offsetof(cairn_image_mapping, end) + 4, 0x7fff},
                   {CAIRN_SECTION_MAPPINGS, offsetof(cairn_image_mapping, kind), CAIRN_MAPPING_OBJECT},
                   {CAIRN_SECTION_MAPPINGS, offsetof(cairn_image_mapping, source), 1000},
                   {CAIRN_SECTION_RUNS, offsetof(cairn_image_run, start), 1},
                   {CAIRN_SECTION_RUNS, offsetof(cairn_image_run, contents), CAIRN_RUN_GUARD}};
    uint64_t offsets[CAIRN_SECTIONS];
    cairn_image_header header;
    tree_bed bed;

    bed_start(&bed, SUBJECT("attributes"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    memcpy(&header, bed.image, sizeof header);
    CU_ASSERT_FATAL(cairn_image_layout(&header, offsets) == bed.bytes);
    for (size_t i = 0; i < CAIRN_COUNT_OF(changes); i++) {
        CU_ASSERT(bed_is(&bed, restore_changed(&bed, offsets[changes[i].section] + changes[i].offset, changes[i].value),
                         CAIRN_E_CORRUPT, "damaged"));
    }
    CU_ASSERT(bed_is(&bed, restore_changed(&bed, offsetof(cairn_image_header, version), CAIRN_IMAGE_VERSION + 1),
                     CAIRN_E_VERSION, "newer Cairn"));
    CU_ASSERT(cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes - 1, NULL) == CAIRN_E_CORRUPT);
    CU_ASSERT(cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), 3, NULL) == CAIRN_E_CORRUPT);
    BED_OK(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error));
    CU_ASSERT(rename("inner", "moved") == 0);
    CU_ASSERT(bed_is(&bed, restore_changed(&bed, offsetof(cairn_image_header, version), header.version),
                     CAIRN_E_MISMATCH, "/inner: No such"));
    CU_ASSERT(rename("moved", "inner") == 0);
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static unsigned unfit_count;

static void count_unfit(void *context, const char *cause)
{
    (void)context;
    (void)cause;
    unfit_count++;
}

static cairn_status check_as_from(tree_bed *bed, unsigned architecture, unsigned page_shift)
{
    const cairn_image_machine machine = {(uint16_t)architecture, (uint16_t)page_shift};

    memcpy(bed->image + offsetof(cairn_image_header, machine), &machine, sizeof machine);
    return cairn_tree_check(&bed->options, MEMORY_SOURCE(bed->image), bed->bytes, &bed->error);
}

/* The rest of such an image would seem damaged, as its wrong size does here. */
static void other_machines(void)
{
    const cairn_image_machine own = cairn_image_this_machine();
    cairn_image_header header;
    char text[200];
    tree_bed bed;

    bed_start(&bed, SUBJECT("gate"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    memcpy(&header, bed.image, sizeof header);
    CU_ASSERT_EQUAL(header.machine.architecture, strcmp(CAIRN_ARCH_PLATFORM, "x86_64") == 0 ? 0 : 1);
    CU_ASSERT_EQUAL(4096L << header.machine.page_shift, sysconf(_SC_PAGESIZE));
    bed.options.note_unfit = count_unfit;
    bed.options.ignores_cpu_features = true;
    bed.bytes--;
    (void)snprintf(text, sizeof text,
                   "ran on %s with pages of %d KiB, and this host is %s with pages of %ld KiB; resume it on a host "
                   "with the same page size",
                   CAIRN_ARCH_PLATFORM, own.page_shift == 2 ? 64 : 16, CAIRN_ARCH_PLATFORM,
                   sysconf(_SC_PAGESIZE) / 1024);
    CU_ASSERT(bed_is(&bed, check_as_from(&bed, own.architecture, own.page_shift == 2 ? 4 : 2), CAIRN_E_MISMATCH, text));
    CU_ASSERT(
        bed_is(&bed, check_as_from(&bed, 1U - own.architecture, 0), CAIRN_E_MISMATCH,
               own.architecture == 0 ? "ran on aarch64 with pages of 4 KiB" : "ran on x86_64 with pages of 4 KiB"));
    CU_ASSERT(bed_is(&bed, check_as_from(&bed, 1000, 0), CAIRN_E_MISMATCH, "an unknown architecture"));
    CU_ASSERT(cairn_tree_is_foreign(MEMORY_SOURCE(bed.image), bed.bytes));
    CU_ASSERT(bed_is(&bed, check_as_from(&bed, own.architecture, 1000), CAIRN_E_CORRUPT, "page size"));
    CU_ASSERT_EQUAL(unfit_count, 3);
    bed.bytes++;
    BED_OK(&bed, check_as_from(&bed, own.architecture, own.page_shift));
    CU_ASSERT(!cairn_tree_is_foreign(MEMORY_SOURCE(bed.image), bed.bytes));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

/* A filter imitates a kernel with 39 bits: it refuses to map anything at a higher fixed address. */
static void a_smaller_address_space(void)
{
    struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                 BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_mmap, 0, 3),
                                 BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args) + 4),
                                 BPF_JUMP(BPF_JMP | BPF_JGE | BPF_K, 1U << (39 - 32), 0, 1),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOMEM),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
    int status = 0;
    tree_bed bed;

    bed_start(&bed, SUBJECT("gate"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    const pid_t child = fork();
    if (child == 0) {
        _exit(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
              prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){CAIRN_COUNT_OF(code), code}) != 0 ||
              !bed_is(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                      CAIRN_E_MISMATCH, "bits, and this host's kernel has only 39"));
    }
    CU_ASSERT(waitpid(child, &status, 0) == child && status == 0);
    bed_free(&bed);
}

/* The journal has not yet brought such a file back when the image is checked. */
static void a_missing_data_file(void)
{
    cairn_tree *tree = NULL;
    tree_bed bed;

    bed_start(&bed, SUBJECT("memory"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    CU_ASSERT(rename("named", "moved") == 0);
    BED_OK(&bed, cairn_tree_check(&bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error));
    CU_ASSERT(bed_is(&bed, cairn_tree_restore(&tree, &bed.options, MEMORY_SOURCE(bed.image), bed.bytes, &bed.error),
                     CAIRN_E_MISMATCH, "named"));
    cairn_tree_free(tree);
    bed_free(&bed);
}

/* The script prints the id of a process before its gate. */
static pid_t start_printing(tree_bed *bed, const char *script)
{
    bed_start(bed, CAIRN_ARGV("sh", "-c", script));
    CU_ASSERT_FATAL(bed_await_gate(bed));
    const pid_t pid = (pid_t)cairn_leading_u64(bed->text, 0);
    CU_ASSERT_FATAL(pid > 1);
    return pid;
}

static void await_end(pid_t pid)
{
    while (!cairn_proc_has_ended(pid)) {
        (void)poll(NULL, 0, 1);
    }
}

static void check_death(const char *script, bool is_reaped)
{
    cairn_tree_death death = {0};
    tree_bed bed;
    const pid_t known = start_printing(&bed, script);

    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    const pid_t pid = cairn_tree_find(bed.tree, known);
    CU_ASSERT_FATAL(pid > 1 && kill(pid, SIGKILL) == 0);
    await_end(pid);
    CU_ASSERT(!is_reaped ||
              poll(&(struct pollfd){.fd = cairn_tree_descriptor(bed.tree), .events = POLLIN}, 1, -1) == 1);
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_AGAIN, "has been killed"));
    CU_ASSERT(cairn_tree_take_death(bed.tree, &death) && death.pid == known && death.signal == SIGKILL);
    CU_ASSERT(!cairn_tree_take_death(bed.tree, &death));
    BED_OK(&bed, bed_save(&bed));
    bed_free(&bed);
}

static void deaths(void)
{
    check_death("sh -c 'echo $$; exec ./image_subject gate'; read line", true);
    check_death("timeout -s KILL 0.01 sleep 1000; sh -c 'echo $$; exec ./image_subject gate'; read line", true);
    check_death("(sleep 1000 & echo $!); ./image_subject gate", true);
    check_death("sleep 1000 & echo $!; exec ./image_subject gate", false);
}

static void own_kills_are_no_deaths(void)
{
    cairn_tree_death death;
    tree_bed bed;

    bed_start(&bed, SUBJECT("own_kills"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT(bed_await_gate(&bed) && !cairn_tree_take_death(bed.tree, &death));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

#define LEAVES_ITS_GROUP "setsid sh -c 'echo $$; exec ./image_subject gate'; exit"

static void the_tree_ends_with_its_owner(void)
{
    tree_bed bed;
    int ends[2];
    pid_t pid = start_printing(&bed, LEAVES_ITS_GROUP);

    bed_free(&bed);
    CU_ASSERT(cairn_proc_has_ended(pid));

    CU_ASSERT_FATAL(pipe2(ends, O_CLOEXEC) == 0);
    const pid_t owner = cairn_fork(SIGKILL);
    if (owner == 0) {
        pid = start_printing(&bed, LEAVES_ITS_GROUP);
        (void)cairn_tree_stop(bed.tree, NULL);
        (void)cairn_write_all(ends[1], &pid, sizeof pid);
        (void)raise(SIGKILL);
    }
    CU_ASSERT_FATAL(close(ends[1]) == 0 && cairn_read_all(ends[0], &pid, sizeof pid) == sizeof pid &&
                    close(ends[0]) == 0);
    CU_ASSERT_EQUAL(cairn_child_wait(owner), 128 + SIGKILL);
    await_end(pid);
}

/* Waits for ever, as the journal's hook does for a reply from an owner that has died. */
static int kill_owner(void *context)
{
    const pid_t own = getpid();

    (void)cairn_write_all(*(const int *)context, &own, sizeof own);
    (void)kill(getppid(), SIGKILL);
    return pause();
}

static void the_owner_dies_during_the_start(void)
{
    int ends[2];
    pid_t pid = 0;

    bed_prepare();
    CU_ASSERT_FATAL(pipe2(ends, O_CLOEXEC) == 0);
    const pid_t owner = cairn_fork(SIGKILL);
    if (owner == 0) {
        const cairn_tree_options options = {
            .tools = bed_directory, .files = "files", .before_exec = kill_owner, .context = &ends[1]};

        (void)cairn_tree_start(&(cairn_tree *){NULL}, &options, SUBJECT("gate"), CAIRN_ARGV("A=1"), NULL);
        _exit(1);
    }
    cairn_close(&ends[1]);
    CU_ASSERT_FATAL(cairn_read_all(ends[0], &pid, sizeof pid) == sizeof pid);
    cairn_close(&ends[0]);
    CU_ASSERT_EQUAL(cairn_child_wait(owner), 128 + SIGKILL);
    await_end(pid);
}

static void a_killed_keeper(void)
{
    tree_bed bed;
    const pid_t pid = start_printing(&bed, "setsid sh -c 'echo $$; echo gate; while :; do sleep 1000; done'; exit");

    CU_ASSERT(kill(cairn_tree_keeper(bed.tree), SIGKILL) == 0 && !bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), SIGKILL);
    await_end(pid);
}

static void signal_filter(void)
{
    tree_bed bed;

    bed_start_with(&bed, SUBJECT("signal_filter"), NULL, true);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    for (int i = 0; i < 2; i++) {
        const pid_t program = cairn_tree_pid(bed.tree);
        const pid_t sender = cairn_fork(0);

        if (sender == 0) {
            _exit(kill(program, SIGTERM) | kill(program, SIGUSR1) | kill(program, SIGUSR2));
        }
        CU_ASSERT_EQUAL(cairn_child_wait(sender), 0);
        BED_OK(&bed, bed_save(&bed));
        bed_restore(&bed);
    }
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
    CU_ASSERT(sigqueue(cairn_tree_pid(bed.tree), SIGUSR1, (union sigval){0}) == 0);
    cairn_tree_resume(bed.tree);
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), SIGTERM);
}

UNIT_MAIN("image refusals", {"refusals", refusals}, {"temporary obstacles", temporary_obstacles},
          {"a revoked key", a_revoked_key}, {"an inheriting mutex", an_inheriting_mutex}, {"low memory", low_memory},
          {"a removed directory", removed_directory}, {"failures", failures}, {"unusable images", unusable_images},
          {"other machines", other_machines}, {"a smaller address space", a_smaller_address_space},
          {"a missing data file", a_missing_data_file}, {"deaths", deaths}, {"own kills", own_kills_are_no_deaths},
          {"the tree ends with its owner", the_tree_ends_with_its_owner},
          {"the owner dies during the start", the_owner_dies_during_the_start}, {"a killed keeper", a_killed_keeper},
          {"signal_filter", signal_filter})
