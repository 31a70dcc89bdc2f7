/* Which run a process belongs to, by the environment with which it began. */
#include "foundation/os/file.h"
#include "foundation/rundir/members.h"
#include "support/unit.h"

#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Starts a shell in /usr with only this variable, and asks whether it is of the run in /usr/lib. */
static cairn_membership membership_with(const char *variable)
{
    int ends[2];
    char byte = 0;

    CU_ASSERT_EQUAL_FATAL(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
    const pid_t child = fork();

    if (child == 0) {
        (void)dup2(ends[1], STDIN_FILENO);
        (void)execle("/bin/sh", "sh", "-c", "cd /usr && echo >&0 && read line", NULL, (const char *[]){variable, NULL});
        _exit(1);
    }
    cairn_close(&ends[1]);
    CU_ASSERT_EQUAL(read(ends[0], &byte, 1), 1);
    const cairn_membership found = cairn_membership_of(child, (cairn_members){.dir = "/usr/lib"});

    cairn_close(&ends[0]);
    CU_ASSERT_EQUAL(waitpid(child, NULL, 0), child);
    return found;
}

static void an_absolute_dir(void)
{
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR=/usr/lib"), CAIRN_IN_THIS_RUN);
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR=/usr/bin"), CAIRN_IN_OTHER_RUN);
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR=/no such directory"), CAIRN_IN_UNKNOWN_RUN);
}

static void a_relative_dir(void)
{
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR=lib"), CAIRN_IN_THIS_RUN);
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR=bin"), CAIRN_IN_OTHER_RUN);
}

static void an_empty_dir(void)
{
    CU_ASSERT_EQUAL(membership_with("CAIRN_DIR="), CAIRN_IN_OTHER_RUN);
}

UNIT_MAIN("members", {"an absolute DIR", an_absolute_dir},
          {"a relative DIR begins in the process's own directory", a_relative_dir},
          {"an empty DIR names no run", an_empty_dir})
