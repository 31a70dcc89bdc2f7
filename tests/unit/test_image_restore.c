/* Process trees are saved and restored, several times in a row. The programs check themselves. */
#include "foundation/os/proc.h"
#include "support/tree_bed.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/restore/parts.h"

#include <errno.h>
#include <sched.h>
#include <sys/mount.h>

#define CASE(name)                                                                                                     \
    static void name(void)                                                                                             \
    {                                                                                                                  \
        bed_run_case(#name);                                                                                           \
    }

CASE(memory)
CASE(shared)
CASE(attributes)
CASE(locks)
CASE(thread_ids)
CASE(main_exits)
CASE(signals)
CASE(timers)
CASE(expired_timer)
CASE(children)
CASE(shell)

static void sparse(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("sparse"));
    bed_cycle(&bed);
    CU_ASSERT(bed.bytes < 8 << 20);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void at_any_instruction(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("busy"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    for (int i = 0; i < 24; i++) {
        uint64_t steps = 0;
        int status = 0;

        while (steps < (uint64_t)i % 4 && !cairn_tree_has_ended(bed.tree, &status)) {
            CU_ASSERT_FATAL(pread(BED_EXTERNAL, &steps, sizeof steps, 0) == sizeof steps);
            (void)poll(NULL, 0, 1);
        }
        BED_OK(&bed, bed_save(&bed));
        if (i % 8 == 7) {
            bed_change_kernel(&bed);
        }
        bed_restore(&bed);
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void run_script(const char *const *argv, const char *expected, bool translates_ids)
{
    cairn_tree_death death;
    tree_bed bed;

    bed_start(&bed, argv);
    bed.options.translates_ids = translates_ids;
    bed_cycle(&bed);
    bed_open_gate(&bed);
    bed_cycle(&bed);
    CU_ASSERT(!cairn_tree_take_death(bed.tree, &death));
    CU_ASSERT_EQUAL(bed_finish(&bed), W_EXITCODE(7, 0));
    CU_ASSERT_STRING_EQUAL(bed.text, expected);
}

static void check_script(const char *const *argv, const char *expected)
{
    run_script(argv, expected, false);
    run_script(argv, expected, true);
}

/* The second program is started by a shell that has been restored. */
static void wrapper_scripts(void)
{
    static const char script[] =
        "echo before; sleep 1000 & monitor=$!; trap 'echo trapped' USR1\n"
        "env -i ./image_subject attributes 2>errors | tee log; echo status $? $(wc -l <log)\n"
        "[ -d /proc/$monitor ] && kill $monitor; wait $monitor 2>/dev/null; echo monitor $?; kill -USR1 $$\n"
        "LD_PRELOAD=libm.so.6 timeout 1000 ./image_subject thread_ids; echo status $?; exit 7";
    static const char expected[] = "before\nstatus 0 1\nmonitor 143\ntrapped\nstatus 0\n";

    check_script(CAIRN_ARGV("bash", "-c", script), expected);
    check_script(CAIRN_ARGV("sh", "-c", script), expected);
    if (access("/usr/bin/python3", X_OK) != 0) {
        (void)puts("\nSKIPPED: image_restore: a wrapper in Python: there is no /usr/bin/python3");
        return;
    }
    check_script(CAIRN_ARGV("python3", "-c",
                            "import multiprocessing, os, subprocess\n"
                            "with multiprocessing.get_context('fork').Pool(2) as pool:\n"
                            "    status = subprocess.run(['./image_subject', 'gate']).returncode\n"
                            "    print(status, pool.map(abs, [-1, -2]), flush=True)\n"
                            "print(os.system('./image_subject gate'))\n"
                            "exit(7)"),
                 "0 [1, 2]\n0\n");
}

static void one_image_twice(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("children"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    const pid_t known = cairn_tree_pid(bed.tree);
    BED_OK(&bed, bed_save(&bed));
    BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT(!bed_await_gate(&bed) && cairn_tree_find(bed.tree, known) == 0);
    bed_restore(&bed);
    CU_ASSERT(cairn_tree_find(bed.tree, known) == cairn_tree_pid(bed.tree) && cairn_tree_find(bed.tree, getpid()) == 0);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void affinities(void)
{
    const cairn_image_affinity before = {{0xf0}};
    const cairn_image_affinity now = {{0, 0x501}};
    cairn_image_affinity result;

    cairn_affinity_translate(&(cairn_image_affinity){{0x60}}, &before, &now, &result);
    CU_ASSERT(result.words[0] == 0 && result.words[1] == 0x500);
    cairn_affinity_translate(&(cairn_image_affinity){{0x80}}, &before, &now, &result);
    CU_ASSERT(result.words[0] == 0 && result.words[1] == 1);
    cairn_affinity_translate(&(cairn_image_affinity){{0x11}}, &before, &now, &result);
    CU_ASSERT(result.words[0] == 0x11 && result.words[1] == 0);
    bed_run_case("affinity");
}

static void with_few_calls(void)
{
    tree_bed bed;

    bed_refuse_call(SYS_process_vm_readv, EPERM);
    bed_refuse_call(SYS_vmsplice, EPERM);
    bed_refuse_call(SYS_ioctl, ENOTTY);
    sparse();
    bed_start(&bed, SUBJECT("memory"));
    bed_cycle(&bed);
    /* What Yama would make necessary. */
    BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
    bed.tree->processes[0].memory = cairn_tree_borrow(bed.tree, 0, CAIRN_LEND_MEMORY);
    CU_ASSERT(bed.tree->processes[0].memory >= 0);
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void on_an_old_kernel(void)
{
    bed_in_child(with_few_calls);
}

/* This is the test's own namespace of process ids. */
static void give_out_ids_after(int id)
{
    const int fd = open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC);

    CU_ASSERT_FATAL(fd >= 0 && dprintf(fd, "%d", id) > 0 && close(fd) == 0);
}

static void with_repeated_ids(void)
{
    tree_bed bed;

    give_out_ids_after(20);
    bed_start(&bed, SUBJECT("new_ids"));
    bed.options.translates_ids = true;
    for (int gate = 0; gate < 2; gate++) {
        CU_ASSERT_FATAL(bed_await_gate(&bed));
        BED_OK(&bed, bed_save(&bed));
        cairn_tree_free(bed.tree);
        bed.tree = NULL;
        give_out_ids_after(19); /* so that the restore meets them */
        bed_restore(&bed);
        give_out_ids_after(10);
        if (gate == 0) {
            bed_open_gate(&bed);
        }
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void as_another_host(void)
{
    if (mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL) != 0 ||
        mount("tmpfs", "/run", "tmpfs", 0, NULL) != 0) {
        (void)puts("\nSKIPPED: image_restore: another host: cannot mount /proc and /run");
        return;
    }
    with_repeated_ids();
    CU_ASSERT_FATAL(mkdir("/run/nscd", 0700) == 0);
    bed_run_case("name_cache");
}

static bool map_id(const char *path, unsigned id)
{
    const int fd = open(path, O_WRONLY | O_CLOEXEC);

    return fd >= 0 && dprintf(fd, "%u %u 1", id, id) > 0 && close(fd) == 0;
}

static void in_namespaces(void)
{
    const unsigned user = getuid();
    const unsigned group = getgid();
    const bool has_them = unshare(CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNS) == 0;
    const int groups = open("/proc/self/setgroups", O_WRONLY | O_CLOEXEC);

    if (!has_them || write(groups, "deny", 4) != 4 || !map_id("/proc/self/uid_map", user) ||
        !map_id("/proc/self/gid_map", group)) {
        (void)puts("\nSKIPPED: image_restore: another host: no user namespaces");
        return;
    }
    bed_in_child(as_another_host);
}

static void another_host(void)
{
    bed_in_child(in_namespaces);
}

UNIT_MAIN("image restore", {"memory", memory}, {"sparse memory", sparse}, {"shared memory", shared},
          {"attributes", attributes}, {"held locks", locks}, {"old thread ids", thread_ids}, {"affinities", affinities},
          {"a main thread that has exited", main_exits}, {"signals", signals}, {"timers", timers},
          {"an expired timer", expired_timer}, {"children", children}, {"system and popen", shell},
          {"wrapper scripts", wrapper_scripts}, {"one image twice", one_image_twice},
          {"at any instruction", at_any_instruction}, {"an old kernel", on_an_old_kernel},
          {"repeated ids, and a cache of nscd", another_host})
