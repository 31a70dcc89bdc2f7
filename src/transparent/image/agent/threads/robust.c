/* When a thread exits, the kernel releases the robust mutexes that name it as their owner. A
 * restored thread writes its old id into them, so it replaces that by the kernel's as the last
 * thing it does. */
#include "transparent/image/agent/parts.h"

#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>

/* pthread_setspecific allocates nothing for so low a key, so a signal handler can call it. */
#define KEYS_IN_THREAD 32

static pthread_key_t key = KEYS_IN_THREAD;

static void rename_owner(_Atomic uint32_t *word)
{
    uint32_t value = *word;

    while ((value & FUTEX_TID_MASK) == (uint32_t)cairn_this_thread.library_id &&
           !atomic_compare_exchange_weak(word, &value,
                                         (value & ~(uint32_t)FUTEX_TID_MASK) | (uint32_t)cairn_this_thread.real_id)) {
    }
}

/* The value counts the passes over the destructors, any of which may still unlock a mutex. */
static void on_exit_of_thread(void *pass)
{
    struct robust_list_head *head = NULL;
    size_t bytes = 0;

    if ((uintptr_t)pass < PTHREAD_DESTRUCTOR_ITERATIONS) {
        (void)pthread_setspecific(key, (void *)((uintptr_t)pass + 1));
        return;
    }
    if (cairn_this_thread.real_id == 0 || CAIRN_SYSTEM_CALL(SYS_get_robust_list, 0, &head, &bytes) != 0 ||
        head == NULL) {
        return;
    }
    cairn_agent_defer(); /* until the thread is gone: another restore would find a wrong owner */
    for (struct robust_list *entry = head->list.next; entry != &head->list; entry = entry->next) {
        entry = (struct robust_list *)((uintptr_t)entry & ~(uintptr_t)1);
        rename_owner((_Atomic uint32_t *)(void *)((char *)entry + head->futex_offset));
    }
    if (head->list.next == &head->list) {
        cairn_agent_allow();
    }
}

__attribute__((constructor)) static void start(void)
{
    (void)pthread_key_create(&key, on_exit_of_thread);
}

void cairn_robust_restore(void)
{
    if (key < KEYS_IN_THREAD) {
        (void)pthread_setspecific(key, (void *)1);
    }
}
