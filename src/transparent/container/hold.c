/* The holder reports what the command would have got from the runtime, and keeps the container for
 * as long as a process of the tree is in it. */
#include "transparent/container/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "transparent/image/container/usage.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOOK_MS 200 /* between two looks at a process, on a kernel without pidfds */

/* The command joins only the mount and user namespaces. */
static const struct {
    const char *link, *name;
} shared_namespaces[] = {
    {"ns/pid", "PID namespace"}, {"ns/net", "network namespace"}, {"ns/ipc", "IPC namespace"}, {"ns/uts", "host name"}};

static uint64_t inode_of(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 ? about.st_ino : 0;
}

void hold_describe_identity(cairn_pack *text)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(shared_namespaces); i++) {
        cairn_pack_printf(text, "%llu,",
                          (unsigned long long)inode_of(cairn_path_join(path, "/proc/self", shared_namespaces[i].link)));
    }
    cairn_pack_printf(text, "%u:%u", getuid(), getgid());
}

/* Returns what the container does not share with the tree, or NULL. */
static const char *find_difference(const char *wanted)
{
    cairn_pack text = {0};
    size_t word = 0;
    size_t at = 0;

    hold_describe_identity(&text);
    const char *const own = cairn_pack_string(&text);

    for (; own != NULL && own[at] == wanted[at] && own[at] != '\0'; at++) {
        word += own[at] == ',';
    }
    const bool is_same = own != NULL && own[at] == wanted[at];

    free(text.data);
    if (is_same) {
        return NULL;
    }
    return word < CAIRN_COUNT_OF(shared_namespaces) ? shared_namespaces[word].name : "user id";
}

static bool is_executable(const char *path)
{
    struct stat about;

    return stat(path, &about) == 0 && S_ISREG(about.st_mode) && access(path, X_OK) == 0;
}

/* Apptainer tries them in this order. */
static const char *choose_runscript(void)
{
    static const char *const scripts[] = {"/.singularity.d/runscript", "/apptainer"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(scripts); i++) {
        if (is_executable(scripts[i])) {
            return scripts[i];
        }
    }
    /* Singularity would run this one and Apptainer would not, so the call is left to the runtime. */
    return is_executable("/singularity") ? scripts[0] : "/bin/sh";
}

/* A restore asks for no program. */
static bool find_program(const char *name, char path[static CAIRN_PATH_BYTES])
{
    const char *const directories = getenv("PATH");

    if (name[0] == '\0' || strchr(name, '/') != NULL) {
        (void)cairn_path_format(path, NULL, "%s", name);
        return name[0] == '\0' || is_executable(path);
    }
    for (const char *at = directories != NULL ? directories : "/bin:/usr/bin"; *at != '\0';) {
        const int length = (int)strcspn(at, ":");

        (void)cairn_path_format(path, NULL, "%.*s/%s", length > 0 ? length : 1, length > 0 ? at : ".", name);
        if (is_executable(path)) {
            return true;
        }
        at += length + (at[length] == ':');
    }
    return false;
}

static bool write_and_free(int fd, cairn_pack *text)
{
    const bool is_written = cairn_pack_ok(text) && cairn_write_all(fd, text->data, text->bytes);

    free(text->data);
    return is_written;
}

static bool write_report(const char *program)
{
    char workdir[CAIRN_PATH_BYTES];
    cairn_pack text = {0};

    if (getcwd(workdir, sizeof workdir) == NULL) {
        return false;
    }
    cairn_pack_printf(&text, "%c%u%c%s%c%s%c", 0, umask(0), 0, workdir, 0, program, 0);
    for (char **at = environ; *at != NULL; at++) {
        cairn_pack_bytes(&text, *at, strlen(*at) + 1);
    }
    return write_and_free(STDOUT_FILENO, &text);
}

static bool keep_usage(void)
{
    cairn_pack text = {0};
    const int fd = memfd_create("cairn-usage", 0);

    cairn_container_describe_usage(&text);
    return write_and_free(fd, &text) && dup2(fd, CAIRN_HOLDER_USAGE) >= 0;
}

/* Returns the descriptor of the mount namespace, or -1. Closing any descriptor of that file would
 * release the lock by which the holder is found. */
static int publish(void)
{
    struct msghdr reply = CAIRN_PASS_MESSAGE("", 1, CAIRN_PASS_FDS(2));
    const int namespaces[] = {open("/proc/self/ns/mnt", O_RDONLY), open("/proc/self/ns/user", O_RDONLY)};

    if (fcntl(namespaces[0], F_SETLK, &(struct flock){.l_type = F_RDLCK}) != 0) {
        return -1;
    }
    (void)cairn_pass_attach(&reply, namespaces, CAIRN_COUNT_OF(namespaces));
    return sendmsg(CAIRN_HOLDER_CONNECTION, &reply, MSG_NOSIGNAL) == 1 ? namespaces[0] : -1;
}

/* The runtime's own processes are in the holder's session. */
static bool find_member(cairn_pid_handle *member)
{
    const uint64_t own = inode_of("/proc/self/ns/mnt");
    const pid_t session = getsid(0);
    char path[CAIRN_PATH_BYTES];

    CAIRN_PROC_EACH(pid) {
        if (inode_of(cairn_proc_path(path, pid, "ns/mnt")) == own && getsid(pid) != session &&
            cairn_pid_open(member, pid)) {
            return true;
        }
    }
    return false;
}

static void await_members(void)
{
    cairn_pid_handle member;

    while (find_member(&member)) {
        while (!cairn_pid_has_ended(&member)) {
            (void)poll(&(struct pollfd){.fd = member.fd, .events = POLLIN}, 1, member.fd >= 0 ? -1 : LOOK_MS);
        }
        cairn_pid_close(&member);
    }
}

int hold_main(const char *program, const char *identity)
{
    const char *const difference = find_difference(identity);
    char path[CAIRN_PATH_BYTES];
    sigset_t all;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    if (difference != NULL) {
        (void)fprintf(stderr, "the container has its own %s\n", difference);
        return CAIRN_EXIT_FAILURE;
    }
    if (strcmp(program, CAIRN_CONTAINER_RUNSCRIPT) == 0) {
        program = choose_runscript();
    }
    if (!find_program(program, path)) {
        (void)fprintf(stderr, "the container has no program %s\n", program);
        return CAIRN_EXIT_FAILURE;
    }
    const int mounts = keep_usage() && write_report(path) ? publish() : -1;

    if (mounts < 0) {
        (void)fprintf(stderr, "the container cannot be held: %s\n", strerror(errno));
        return CAIRN_EXIT_FAILURE;
    }
    (void)cairn_read_all(CAIRN_HOLDER_CONNECTION, &(char){0}, 1); /* until a process has joined */
    await_members();
    (void)cairn_flock(mounts, LOCK_EX); /* a snapshot may still be copying files of the image */
    return CAIRN_EXIT_OK;
}
