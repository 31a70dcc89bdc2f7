#include "subject.h"
#include "transparent/image/agent/agent.h"

#include <dlfcn.h>

#define EXTERNAL 99 /* as in support/tree_bed.h */

void fail(const char *file, int line, const char *condition)
{
    (void)dprintf(STDERR_FILENO, "%s:%d: %s (errno %d)\n", file, line, condition, errno);
    _exit(1);
}

void gate(void)
{
    char byte = 0;

    CHECK(write(STDOUT_FILENO, "gate\n", 5) == 5);
    CHECK(read(STDIN_FILENO, &byte, 1) == 1);
}

_Atomic uint64_t *map_external(size_t page)
{
    const __typeof__(&cairn_agent_open_external) open_external =
        (__typeof__(open_external))dlsym(RTLD_DEFAULT, "cairn_agent_open_external");

    CHECK(open_external != NULL);
    const int fd = open_external(EXTERNAL);
    void *address = mmap(NULL, PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, (off_t)(page * PAGE));
    CHECK(address != MAP_FAILED && close(fd) == 0);
    return address;
}

pthread_t start_thread(void *(*function)(void *), void *argument)
{
    pthread_t thread;

    CHECK(pthread_create(&thread, NULL, function, argument) == 0);
    return thread;
}

void *join_thread(pthread_t thread)
{
    void *result = NULL;

    CHECK(pthread_join(thread, &result) == 0);
    return result;
}

int reap(pid_t pid)
{
    int status = -1;

    CHECK(waitpid(pid, &status, 0) == pid);
    return status;
}
