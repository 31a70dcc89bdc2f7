/* Gives restored threads their ids. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/next_id.h"

#include <linux/capability.h>
#include <linux/futex.h>

/* All processes of the tree create their threads at once, and the next id is the namespace's. */
void cairn_ids_before_clone(int32_t previous)
{
    cairn_tree_control_namespace *shared = &cairn_self.control->namespace;

    if (shared->is_active) {
        while (atomic_exchange(&shared->clone_lock, 1) != 0) {
            (void)CAIRN_SYSTEM_CALL(SYS_futex, &shared->clone_lock, FUTEX_WAIT, 1);
        }
        cairn_agent_require(cairn_set_next_id(cairn_agent_entry(previous)->stable), "cannot choose a thread's id");
    }
}

void cairn_ids_after_clone(void)
{
    cairn_tree_control_namespace *shared = &cairn_self.control->namespace;

    if (shared->is_active) {
        (void)cairn_set_next_id(shared->first_new_id);
        shared->clone_lock = 0;
        (void)CAIRN_SYSTEM_CALL(SYS_futex, &shared->clone_lock, FUTEX_WAKE, 1);
    }
}

bool cairn_ids_is_usable(int32_t real)
{
    return cairn_self.control->namespace.is_active || !cairn_id_is_taken(cairn_self.control, real);
}

void cairn_ids_thread_restored(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    const struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};

    if (cairn_self.control->namespace.has_user_namespace) {
        cairn_agent_require(CAIRN_SYSTEM_CALL(SYS_capset, &header, none), "cannot drop a capability");
    }
    cairn_paths_restore();
}
