/* Runs a program in a process tree, as an ordinary user in a directory of its own, and saves and
 * restores it when it waits at a gate (unit/subject/subject.h). */
#ifndef CAIRN_TESTS_SUPPORT_TREE_BED_H
#define CAIRN_TESTS_SUPPORT_TREE_BED_H

#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "support/memory_source.h"
#include "support/unit.h"
#include "transparent/image/format.h"
#include "transparent/image/tree.h"

#include <fcntl.h>
#include <grp.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define BED_EXTERNAL  99 /* its id and its descriptor */
#define BED_NOBODY    65534
#define BED_PROJECT   4242 /* a further group of that user */
#define SUBJECT(name) CAIRN_ARGV("./image_subject", name)
#ifndef BED_MORE_FILES
#define BED_MORE_FILES /* that the program needs, each with a comma behind it */
#endif

typedef struct tree_bed {
    cairn_tree *tree;
    cairn_tree_options options;
    cairn_tree_external externals[4];
    int input[2], output[2];
    char text[1000]; /* the output but for the gates */
    char warnings[1000];
    unsigned char *image;
    size_t bytes;
    cairn_error error;
} tree_bed;

static char bed_directory[CAIRN_PATH_BYTES];
static pid_t bed_owner;

static inline void bed_remove_directory(void)
{
    if (getpid() == bed_owner) {
        (void)cairn_remove_tree(bed_directory, NULL);
    }
}

/* The build tree may be out of an ordinary user's reach, so the programs are copied. */
static inline void bed_prepare(void)
{
    if (bed_owner != 0) {
        return;
    }
    bed_owner = getpid();
    (void)cairn_path_join(bed_directory, getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp", "cairn-tree-XXXXXX");
    CU_ASSERT_FATAL(mkdtemp(bed_directory) != NULL && chdir(bed_directory) == 0 && atexit(bed_remove_directory) == 0);
    const cairn_child copy = {.argv = CAIRN_ARGV("install", CAIRN_TOOLS "/cairn-keeper", CAIRN_TOOLS "/cairn-loader",
                                                 CAIRN_TOOLS "/libcairn-agent.so", CAIRN_SUBJECT, CAIRN_STATIC_SUBJECT,
                                                 BED_MORE_FILES ".")};
    CU_ASSERT_FATAL(cairn_child_run(&copy, false, 0, NULL, NULL) == 0);
    if (getuid() == 0 && chown(".", BED_NOBODY, BED_NOBODY) == 0) {
        CU_ASSERT_FATAL(setgroups(1, &(gid_t){BED_PROJECT}) == 0 && setgid(BED_NOBODY) == 0 && setuid(BED_NOBODY) == 0);
        CU_ASSERT_FATAL(prctl(PR_SET_DUMPABLE, 1) == 0);
    }
    CU_ASSERT_FATAL(mkdir("files", 0700) == 0);
}

/* Every tree gets a new external, which is sparse. */
static inline void bed_new_external(void)
{
    const int fd = memfd_create("external", MFD_CLOEXEC);

    CU_ASSERT_FATAL(fd >= 0 && ftruncate(fd, (off_t)1 << 41) == 0 && dup3(fd, BED_EXTERNAL, O_CLOEXEC) >= 0 &&
                    close(fd) == 0);
}

static inline bool bed_is(const tree_bed *bed, cairn_status status, cairn_status expected, const char *text)
{
    const bool is = status == expected && (status == CAIRN_OK || strstr(bed->error.text, text) != NULL);

    if (!is) {
        (void)fprintf(stderr, "\n%s: %s\n", cairn_status_text(status), status != CAIRN_OK ? bed->error.text : "");
    }
    return is;
}

#define BED_OK(bed, call) CU_ASSERT_FATAL(bed_is(bed, call, CAIRN_OK, ""))

static inline void bed_warn(void *context, const char *text)
{
    tree_bed *bed = context;

    (void)cairn_text_append(bed->warnings, sizeof bed->warnings, "%s\n", text);
}

/* `variable` is one more for the program, or NULL. */
static inline void bed_start_with(tree_bed *bed, const char *const *argv, const char *variable, bool has_signal_filter)
{
    bed_prepare();
    bed_new_external();
    *bed = (tree_bed){.options = {.tools = bed_directory,
                                  .files = "files",
                                  .externals = {bed->externals, 4},
                                  .has_signal_filter = has_signal_filter,
                                  .warn = bed_warn,
                                  .context = bed}};
    CU_ASSERT_FATAL(pipe2(bed->input, O_CLOEXEC) == 0 && pipe2(bed->output, O_CLOEXEC) == 0);
    bed->externals[0] = (cairn_tree_external){0, bed->input[0]};
    bed->externals[1] = (cairn_tree_external){1, bed->output[1]};
    bed->externals[2] = (cairn_tree_external){2, STDERR_FILENO};
    bed->externals[3] = (cairn_tree_external){BED_EXTERNAL, BED_EXTERNAL};
    BED_OK(bed,
           cairn_tree_start(&bed->tree, &bed->options, argv, CAIRN_ARGV("PATH=/usr/bin:/bin", variable), &bed->error));
}

static inline void bed_start(tree_bed *bed, const char *const *argv)
{
    bed_start_with(bed, argv, NULL, false);
}

/* Returns true when the program is at a gate, and false when it has ended. */
static inline bool bed_await_gate(tree_bed *bed)
{
    struct pollfd events[] = {{.fd = bed->output[0], .events = POLLIN},
                              {.fd = cairn_tree_descriptor(bed->tree), .events = POLLIN}};
    size_t length = strlen(bed->text);
    int status = 0;

    while (poll(events, 2, -1) > 0 && length + 1 < sizeof bed->text) {
        if (events[0].revents == 0) {
            if (cairn_tree_has_ended(bed->tree, &status) && poll(events, 1, 0) == 0) {
                break;
            }
            continue;
        }
        CU_ASSERT_FATAL(read(bed->output[0], bed->text + length++, 1) == 1);
        bed->text[length] = '\0';
        if (length >= 5 && strcmp(bed->text + length - 5, "gate\n") == 0) {
            bed->text[length - 5] = '\0';
            return true;
        }
    }
    return false;
}

static inline void bed_open_gate(const tree_bed *bed)
{
    CU_ASSERT(write(bed->input[1], "\n", 1) == 1);
}

/* Reads the end first, as a cut does, and the rest in pieces that are not aligned. */
static inline cairn_status bed_read_image(tree_bed *bed, cairn_tree_image *image)
{
    const cairn_byte_source source = cairn_tree_image_source(image);
    const size_t piece = 100003;

    free(bed->image);
    bed->bytes = cairn_tree_image_bytes(image);
    bed->image = malloc(bed->bytes);
    const size_t start = bed->bytes / 2 / piece * piece;
    bool ok = source.view(source.context, start, bed->bytes - start, bed->image + start, &bed->error) != NULL;
    for (size_t at = 0; ok && at < start; at += piece) {
        ok = source.view(source.context, at, piece, bed->image + at, &bed->error) != NULL;
    }
    return ok ? CAIRN_OK : bed->error.status;
}

/* After a failure the program runs. */
static inline cairn_status bed_save(tree_bed *bed)
{
    cairn_tree_image *image = NULL;
    cairn_status status = cairn_tree_stop(bed->tree, &bed->error);

    if (status != CAIRN_OK) {
        return status;
    }
    status = cairn_tree_capture(bed->tree, bed->options.externals, &image, &bed->error);
    status = status == CAIRN_OK ? bed_read_image(bed, image) : status;
    cairn_tree_image_free(image);
    if (status != CAIRN_OK) {
        cairn_tree_resume(bed->tree);
        return status;
    }
    cairn_tree_files *files = cairn_tree_take_files(bed->tree);
    status = cairn_tree_files_keep(files, &bed->error);
    cairn_tree_files_free(files);
    return status;
}

static inline void bed_restore(tree_bed *bed)
{
    cairn_tree_free(bed->tree);
    bed->tree = NULL;
    bed_new_external();
    BED_OK(bed, cairn_tree_restore(&bed->tree, &bed->options, MEMORY_SOURCE(bed->image), bed->bytes, &bed->error));
    cairn_tree_resume(bed->tree);
}

static inline void bed_free(tree_bed *bed)
{
    cairn_tree_free(bed->tree);
    free(bed->image);
    for (int i = 0; i < 2; i++) {
        cairn_close(&bed->input[i]);
        cairn_close(&bed->output[i]);
    }
}

/* Lets the program run from its last gate to its end, and returns its status as waitpid does. */
static inline int bed_finish(tree_bed *bed)
{
    int status = -1;

    bed_open_gate(bed);
    CU_ASSERT(!bed_await_gate(bed) && cairn_tree_has_ended(bed->tree, &status));
    bed_free(bed);
    return status;
}

/* Makes the image one of another kernel. */
static inline void bed_change_kernel(tree_bed *bed)
{
    cairn_image_header header;
    uint64_t offsets[CAIRN_SECTIONS];

    memcpy(&header, bed->image, sizeof header);
    CU_ASSERT_FATAL(cairn_image_layout(&header, offsets) == bed->bytes);
    bed->image[offsets[CAIRN_SECTION_TREE] + offsetof(cairn_image_tree, vdso)] ^= 1;
}

/* One snapshot that is not used, then three restores, of which the second is under another
 * kernel. */
static inline void bed_cycle(tree_bed *bed)
{
    CU_ASSERT_FATAL(bed_await_gate(bed));
    BED_OK(bed, bed_save(bed));
    cairn_tree_resume(bed->tree);
    for (int i = 0; i < 3; i++) {
        const pid_t before = cairn_tree_pid(bed->tree);

        BED_OK(bed, bed_save(bed));
        if (i == 1) {
            bed_change_kernel(bed);
        }
        bed_restore(bed);
        CU_ASSERT(cairn_tree_pid(bed->tree) != before);
    }
}

/* Once with real ids, where this host allows them, and once with translated ones. */
static inline void bed_run_case(const char *name)
{
    tree_bed bed;

    for (int translates = 0; translates < 2; translates++) {
        bed_start(&bed, SUBJECT(name));
        bed.options.translates_ids = translates;
        bed_cycle(&bed);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

/* Runs a part of a test that changes its process for good. */
static inline void bed_in_child(void (*part)(void))
{
    bed_prepare();
    const unsigned failures = CU_get_number_of_failures();
    const pid_t pid = cairn_fork(SIGKILL);
    if (pid == 0) {
        jmp_buf fatal;

        CU_get_current_test()->pJumpBuf = &fatal;
        if (setjmp(fatal) == 0) {
            part();
        }
        (void)fflush(NULL);
        _exit(CU_get_number_of_failures() != failures);
    }
    CU_ASSERT_EQUAL(cairn_child_wait(pid), 0);
}

static inline void bed_refuse_call(uint32_t number, uint32_t error_number)
{
    struct sock_filter code[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                 BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error_number),
                                 BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};

    CU_ASSERT_FATAL(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
                    prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, code}) == 0);
}

#endif
