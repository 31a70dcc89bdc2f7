#include "transparent/image/raw_kills.h"

#include "foundation/os/proc.h"
#include "transparent/image/sent.h"

#include <pthread.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static cairn_tree_control *current;

void cairn_raw_kills_record_in(cairn_tree_control *control)
{
    (void)pthread_mutex_lock(&lock);
    current = control;
    (void)pthread_mutex_unlock(&lock);
}

pid_t cairn_raw_kills_note(pid_t sender, pid_t target, int signal)
{
    const pid_t inner_sender = cairn_proc_inner_id(sender);
    const pid_t inner_target = target != 0 ? target : -cairn_proc_inner_group(sender);

    (void)pthread_mutex_lock(&lock);
    if (current != NULL && inner_sender > 0) {
        cairn_sent_note(current, inner_sender, inner_target, signal);
    }
    const bool may_be_emulated = current != NULL && current->id_count > 0 && target > 0;
    const pid_t real = may_be_emulated ? cairn_id_real(current, target) : target;

    (void)pthread_mutex_unlock(&lock);
    return real;
}
