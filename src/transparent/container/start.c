/* Answers a request for a container: runs the user's runtime, with the holder as its command. */
#include "transparent/container/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

static int fail(const char *what)
{
    (void)fprintf(stderr, "%s: %s\n", what, strerror(errno));
    return CAIRN_EXIT_FAILURE;
}

/* The request's files become standard output, standard error and *recipe. */
static bool receive(char program[static CAIRN_PATH_BYTES], int *recipe)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(program, CAIRN_PATH_BYTES - 1, CAIRN_PASS_FDS(CAIRN_REQUEST_FILES));
    int files[CAIRN_REQUEST_FILES];

    if (recvmsg(CAIRN_HOLDER_CONNECTION, &message, MSG_CMSG_CLOEXEC) <= 0 ||
        cairn_pass_take(&message, files, CAIRN_REQUEST_FILES) != CAIRN_REQUEST_FILES) {
        return false;
    }
    *recipe = files[CAIRN_REQUEST_RECIPE];
    (void)dup2(files[CAIRN_REQUEST_OUTPUT], STDOUT_FILENO);
    return dup2(files[CAIRN_REQUEST_ERRORS], STDERR_FILENO) >= 0;
}

/* A restored tree has namespaces of its own, and can join only those that were made within them. */
static bool join_tree(pid_t member)
{
    static const char *const kinds[] = {"user", "pid", "mnt"};
    char path[CAIRN_PATH_BYTES];
    int fds[CAIRN_COUNT_OF(kinds)];
    bool has_joined = true;

    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds); i++) {
        fds[i] = open(cairn_proc_path(path, member, "ns/%s", kinds[i]), O_RDONLY | O_CLOEXEC);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(kinds); i++) {
        has_joined = has_joined && (setns(fds[i], 0) == 0 || errno == EINVAL); /* root's has no user namespace */
        cairn_close(&fds[i]);
    }
    return has_joined;
}

/* A batch system signals all processes of a job, and the image must stay mounted for the last
 * snapshot. The runtime would reset the signals for its FUSE server, so a filter makes the calls
 * that change their actions do nothing. */
static void ignore_batch_signals(void)
{
    struct sock_filter rules[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_rt_sigaction, 0, 4),
                                  BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args)),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SIGTERM, 3, 0),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SIGUSR1, 2, 0),
                                  BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SIGUSR2, 1, 0),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
                                  BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO)};
    const struct sock_fprog filter = {CAIRN_COUNT_OF(rules), rules};

    (void)signal(SIGTERM, SIG_IGN);
    (void)signal(SIGUSR1, SIG_IGN);
    (void)signal(SIGUSR2, SIG_IGN);
    (void)prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    (void)prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter, 0, 0);
}

/* Returns when the runtime has ended. */
static int run_runtime(cairn_strings *recipe, int recipe_fd, const char *tool, const char *program)
{
    static cairn_strings variables;
    static char *none[] = {NULL};
    const bool is_restore = program[0] == '\0';
    char tools[CAIRN_PATH_BYTES];
    cairn_strings words = {0};
    cairn_pack identity = {0};
    cairn_error error;
    uint32_t count = 0;
    pid_t pid = 0;

    if (recipe->has_failed || recipe->count < CAIRN_RECIPE_ARGUMENTS ||
        !cairn_parse_u32(recipe->items[CAIRN_RECIPE_COUNT], 1, (uint32_t)recipe->count - CAIRN_RECIPE_ARGUMENTS,
                         &count)) {
        errno = EINVAL;
        return fail("the description of the container");
    }
    if (chdir(recipe->items[CAIRN_RECIPE_WORKDIR]) != 0) {
        return fail(recipe->items[CAIRN_RECIPE_WORKDIR]);
    }
    const char *const executable = recipe->items[CAIRN_RECIPE_EXECUTABLE];

    hold_describe_identity(&identity);
    cairn_container_add_prefix(&words, executable, recipe->items + CAIRN_RECIPE_ARGUMENTS, count,
                               cairn_path_parent(tools, tool), is_restore);
    cairn_container_add_variables(&variables, recipe->items + CAIRN_RECIPE_ARGUMENTS + count, is_restore);
    cairn_strings_add(&words, "%s", tool);
    cairn_strings_add(&words, "hold");
    cairn_strings_add(&words, "%s", program);
    cairn_strings_take(&words, &identity);
    if (words.has_failed || variables.has_failed) {
        return fail("the runtime's command line");
    }
    ignore_batch_signals();
    environ = variables.count > 0 ? variables.items : none;
    const cairn_child child = {.argv = (const char *const *)words.items,
                               .program = executable,
                               .fds = {{CAIRN_HOLDER_CONNECTION, CAIRN_HOLDER_CONNECTION},
                                       {CAIRN_HOLDER_CONTROL, CAIRN_HOLDER_CONTROL},
                                       {CAIRN_HOLDER_RECIPE, recipe_fd}},
                               .close_others = true,
                               .new_session = true}; /* by which the holder tells the runtime's processes */
    const cairn_status status = cairn_child_start(&child, &pid, &error);

    cairn_strings_free(&words);
    if (status != CAIRN_OK) {
        (void)fprintf(stderr, "%s\n", error.text);
        return CAIRN_EXIT_FAILURE;
    }
    (void)close(CAIRN_HOLDER_CONNECTION);
    return cairn_child_wait(pid);
}

int start_main(const char *member)
{
    static cairn_strings recipe;
    const pid_t inside = (pid_t)cairn_leading_u64(member, 0);
    char program[CAIRN_PATH_BYTES] = "";
    char tool[CAIRN_PATH_BYTES];
    int recipe_fd = -1;

    /* The owner waits only for the first process. */
    if (cairn_fork(0) != 0 || !receive(program, &recipe_fd)) {
        return CAIRN_EXIT_OK;
    }
    if (!cairn_proc_program(0, tool)) {
        return fail("/proc/self/exe");
    }
    if (inside != 0 && !join_tree(inside)) {
        return fail("the namespaces of the restored program");
    }
    /* Only a child is in the PID namespace, and so can use its /proc. */
    const pid_t child = inside != 0 ? cairn_fork(0) : 0;

    if (child != 0) {
        (void)close(CAIRN_HOLDER_CONNECTION);
        return child > 0 ? cairn_child_wait(child) : fail("fork");
    }
    cairn_container_read_strings(recipe_fd, &recipe);
    return run_runtime(&recipe, recipe_fd, tool, program);
}
