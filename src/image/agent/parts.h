/* The inside of the agent, which is preloaded into every process of a tree.
 *
 *     attach.c   finds the control block         ids.c       process ids in system calls
 *     cut.c      stops and restores threads      children.c  fork and wait
 *     state.c    what only the kernel knows      shell.c     system and popen
 *     timers.c   POSIX timers                    exec.c      keeps the signal from a new program
 *     lend.c     descriptors for the owner       threads.c   pthread functions that use a thread's id
 *     shield.c   signals from a batch system     paths.c     process ids in paths
 *
 * It uses only the C library. Its handler runs at any instruction, so that part makes its system
 * calls itself and allocates by mmap. */
#ifndef CAIRN_IMAGE_AGENT_PARTS_H
#define CAIRN_IMAGE_AGENT_PARTS_H

#include "image/agent/agent.h"
#include "image/agent/hooks.h"
#include "image/system_call.h"

#include <dlfcn.h>
#include <errno.h>

#define CAIRN_WRAPPER __attribute__((visibility("default")))

/* The function of this name that the agent's hides. The first use is not async-signal-safe. */
#define CAIRN_NEXT(name)                                                                                               \
    __extension__({                                                                                                    \
        static __typeof__(&(name)) next_;                                                                              \
        next_ != NULL ? next_ : (next_ = (__typeof__(&(name)))dlsym(RTLD_NEXT, #name));                                \
    })

typedef struct cairn_agent_process {
    cairn_control *control; /* NULL outside a tree */
    pid_t pid;              /* differs from the kernel's in a child of vfork, which shares this memory */
    _Atomic uint32_t restores;
    const char *_Atomic refusal; /* what the program has used that cannot be saved */
} cairn_agent_process;

typedef struct cairn_agent_thread {
    volatile uint32_t deferrals;
    volatile uint32_t deferred_slot; /* plus 1; 0: no stop is waiting for the thread */
    /* Set by a restore, and 0 in a thread that has not been through one. */
    int32_t real_id, library_id;
    int32_t *id_word; /* where glibc has library_id */
} cairn_agent_thread;

extern cairn_agent_process cairn_self;
extern _Thread_local cairn_agent_thread cairn_this_thread;

/* Returns the control block, or NULL. Other libraries' constructors may call before the agent's. */
cairn_control *cairn_agent_attach(void);

/* The result of CAIRN_SYSTEM_CALL as the C library returns it. */
static inline long cairn_agent_result(long result)
{
    if (result < 0 && result > -4096) {
        errno = (int)-result;
        return -1;
    }
    return result;
}

/* Reads the start of a file as a string. Returns its length, or a negative errno. */
long cairn_agent_read(const char *path, char *text, size_t capacity);
/* The digits with which the text begins, in a base up to 16. */
uint64_t cairn_agent_number(const char *text, unsigned base);
/* Writes "/proc/ID" and `rest` as a string. `path` needs 17 bytes more than the length of `rest`. */
char *cairn_agent_proc_path(char *path, int32_t id, const char *rest);

#endif
