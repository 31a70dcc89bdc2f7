#include "transparent/image/agent/ids/confined.h"

#include "transparent/image/agent/parts.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/sent.h"

#include <string.h>
#include <sys/stat.h>

/* 0 stands for this process. */
static int32_t find_init(int32_t pid)
{
    int32_t init = -1;

    cairn_agent_defer();
    for (int tries = 0; init < 0 && tries < 8; tries++) {
        init = cairn_agent_find_ancestor(pid != 0 ? pid : cairn_agent_pid(), " (" CAIRN_INIT_NAME ") ");
    }
    cairn_agent_allow();
    return init;
}

/* The answer changes only before an exec. */
bool cairn_is_confined(void)
{
    static _Atomic enum { UNKNOWN, FREE, CONFINED } state;

    if (state == UNKNOWN) {
        state = cairn_agent_attach() != NULL && find_init(0) > 0 ? CONFINED : FREE;
    }
    return state == CONFINED;
}

static int32_t id_in(const char *name)
{
    return name[strspn(name, "0123456789")] == '\0' ? (int32_t)cairn_agent_number(name, 10) : 0;
}

/* The init is no member, since `pkill -f` would find the command among its arguments. */
static bool is_member(int32_t pid)
{
    const int32_t init = find_init(pid);

    return init > 0 && init != pid && init == find_init(0);
}

static bool is_proc(int directory)
{
    struct stat given = {0};
    struct stat proc = {0};

    return CAIRN_SYSTEM_CALL(SYS_fstat, directory, &given) == 0 &&
           CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, "/proc", &proc, 0) == 0 && given.st_dev == proc.st_dev &&
           given.st_ino == proc.st_ino;
}

bool cairn_confined_hides(int directory, const char *name)
{
    return id_in(name) > 0 && cairn_is_confined() && is_proc(directory) && !is_member(id_in(name));
}

bool cairn_confined_rewind(DIR *directory)
{
    static _Thread_local uint32_t restores;

    if (restores == cairn_self.restores || !cairn_is_confined() || !is_proc(dirfd(directory))) {
        return false;
    }
    restores = cairn_self.restores;
    rewinddir(directory);
    return true;
}

/* It may run in a signal handler, so it cannot use opendir. */
long cairn_confined_kill_all(int signal)
{
    const long proc = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, "/proc", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int32_t own = cairn_agent_pid();
    struct dirent64 entry = {0};
    long result = -ESRCH;

    if (proc < 0) {
        return proc;
    }
    while (CAIRN_SYSTEM_CALL(SYS_getdents64, proc, &entry, sizeof entry) > 0) {
        const int32_t pid = id_in(entry.d_name);

        if (pid > 0 && pid != own && is_member(pid)) {
            cairn_sent_note(cairn_self.control, own, pid, signal);
            const long sent = cairn_kill_directly(pid, signal);

            result = result == 0 ? 0 : sent;
        }
        (void)CAIRN_SYSTEM_CALL(SYS_lseek, proc, entry.d_off, SEEK_SET); /* it has read further ones */
    }
    (void)CAIRN_SYSTEM_CALL(SYS_close, proc);
    return result;
}
