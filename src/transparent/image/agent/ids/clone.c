/* Gives restored threads their ids. In a user namespace that needs a capability, which the program
 * must not keep. Each thread that dropped it would get credentials of its own, and an RDMA device
 * accepts a write only with the very credentials that opened it. So the first thread drops it
 * before it creates the others, and a temporary thread keeps it and chooses the ids. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/next_id.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/futex.h>
#include <sched.h>

#define CHOOSER_ENDS (-1)

static struct {
    int id;                  /* 0: there is none */
    _Atomic int32_t request; /* an id, CHOOSER_ENDS, or 0 when `result` is set */
    long result;
    _Alignas(16) char stack[4096];
} chooser;

/* It has no thread-local storage of its own. */
static int run_chooser(void *unused)
{
    (void)unused;
    for (int32_t id; (id = chooser.request) != CHOOSER_ENDS;) {
        if (id == 0) {
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &chooser.request, FUTEX_WAIT, 0);
        } else {
            chooser.result = cairn_set_next_id(id);
            chooser.request = 0;
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &chooser.request, FUTEX_WAKE, 1);
        }
    }
    return 0;
}

static void request(int32_t id)
{
    chooser.request = id;
    (void)CAIRN_SYSTEM_CALL(SYS_futex, &chooser.request, FUTEX_WAKE, 1);
}

static long set_next_id(int32_t id)
{
    if (chooser.id == 0) {
        return cairn_set_next_id(id);
    }
    request(id);
    while (chooser.request != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_futex, &chooser.request, FUTEX_WAIT, id);
    }
    return chooser.result;
}

static void start_chooser(int32_t unused_id)
{
    const int flags = CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD | CLONE_SYSVSEM;

    cairn_agent_require(cairn_set_next_id(unused_id), "cannot choose a thread's id");
    chooser.request = 0;
    chooser.id = clone(run_chooser, chooser.stack + sizeof chooser.stack, flags, NULL);
    cairn_agent_require(chooser.id < 0 ? -errno : 0, "cannot create a thread");
}

/* Afterwards /proc does not list it either. */
static void end_chooser(void)
{
    request(CHOOSER_ENDS);
    while (CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_self.pid, chooser.id, 0) == 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_sched_yield);
    }
    chooser.id = 0;
}

/* All processes of the tree create their threads at once, and the next id is the namespace's. */
void cairn_ids_begin_clones(bool are_any)
{
    cairn_tree_control_namespace *shared = &cairn_self.control->namespace;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

    while (are_any && shared->is_active && atomic_exchange(&shared->clone_lock, 1) != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_futex, &shared->clone_lock, FUTEX_WAIT, 1);
    }
    if (shared->has_user_namespace) {
        if (are_any && shared->is_active) {
            start_chooser(shared->highest_id + 1);
        }
        cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_capset, &header, none), "cannot drop a capability");
    }
}

void cairn_ids_before_clone(int32_t previous)
{
    if (cairn_self.control->namespace.is_active) {
        cairn_agent_require(set_next_id(cairn_agent_entry(previous)->stable), "cannot choose a thread's id");
    }
}

void cairn_ids_end_clones(bool were_any)
{
    cairn_tree_control_namespace *shared = &cairn_self.control->namespace;

    if (were_any && shared->is_active) {
        (void)set_next_id(shared->first_new_id);
        if (chooser.id != 0) {
            end_chooser();
        }
        shared->clone_lock = 0;
        (void)CAIRN_SYSTEM_CALL(SYS_futex, &shared->clone_lock, FUTEX_WAKE, 1);
    }
}

bool cairn_ids_is_usable(int32_t real)
{
    return cairn_self.control->namespace.is_active || !cairn_id_is_taken(cairn_self.control, real);
}
