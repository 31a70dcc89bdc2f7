/* What only a process of the tree can learn of its System V objects at a stop: their histories,
 * with the pids that the program knows, and its own SEM_UNDO adjustments.
 *
 * No call returns an adjustment, and one that the agent counted would have to follow exec and the
 * SETVAL of other processes. So it is measured. The kernel fails with ERANGE where an adjustment
 * would leave the range of a short, and a call that fails changes nothing. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/system_v.h"

#include <sys/sem.h>

#define STEP 32767 /* the highest value of a semaphore */

typedef struct adjustment {
    int32_t set; /* its stable id */
    uint16_t number;
    int16_t amount;
} adjustment;

static cairn_agent_buffer adjustments;
static size_t adjustment_count;

/* Adds `change` to this process's adjustment, in one call that leaves the value as it is. A trial
 * ends with an operation that fails with EAGAIN. */
static long adjust(int32_t id, uint16_t number, long value, int32_t change, bool is_trial)
{
    struct sembuf operations[9] = {{number, (short)-value, IPC_NOWAIT}, {number, 0, IPC_NOWAIT}};
    size_t count = 2;

    for (int32_t left = change < 0 ? -change : change; left > 0; left -= STEP) {
        const short step = (short)(left < STEP ? left : STEP);

        operations[count++] = (struct sembuf){number, step, change < 0 ? IPC_NOWAIT | SEM_UNDO : IPC_NOWAIT};
        operations[count++] = (struct sembuf){number, (short)-step, change < 0 ? IPC_NOWAIT : IPC_NOWAIT | SEM_UNDO};
    }
    operations[count++] = (struct sembuf){number, (short)(is_trial ? -1 : value), IPC_NOWAIT};
    return CAIRN_SYSTEM_CALL(SYS_semop, id, operations, count);
}

/* Returns false if the kernel does not tell. */
static bool measure(int32_t id, uint16_t number, int32_t *amount)
{
    const long value = CAIRN_SYSTEM_CALL(SYS_semctl, id, number, GETVAL);
    int32_t low = INT16_MIN;
    int32_t high = INT16_MAX;

    /* Most adjustments are 0, which the first two trials show. */
    for (int32_t bound = 0; value >= 0 && low < high; bound = high == 0 ? -1 : low + ((high - low) / 2)) {
        const long result = adjust(id, number, value, INT16_MAX - bound, true);

        if (result == -ERANGE) {
            low = bound + 1;
        } else if (result == -EAGAIN) {
            high = bound;
        } else {
            return false;
        }
    }
    *amount = low;
    return value >= 0;
}

static const char *save_adjustments(cairn_ipc_table *table, int32_t id)
{
    struct semid_ds status = {.sem_nsems = 0};

    (void)CAIRN_SYSTEM_CALL(SYS_semctl, id, 0, IPC_STAT, &status); /* the owner refuses what it cannot read */
    for (size_t number = 0; number < status.sem_nsems; number++) {
        int32_t amount = 0;

        if (!measure(id, (uint16_t)number, &amount)) {
            return "has System V semaphores whose mode forbids it to alter them";
        }
        if (amount == 0) {
            continue;
        }
        if (!cairn_agent_reserve(&adjustments, (adjustment_count + 1) * sizeof(adjustment))) {
            return "has no memory left for the adjustments of its System V semaphores";
        }
        ((adjustment *)adjustments.data)[adjustment_count++] =
            (adjustment){cairn_ipc_translate(table, CAIRN_IPC_SET, id, true), (uint16_t)number, (int16_t)amount};
    }
    return NULL;
}

/* `seen` counts the semaphores so far. Returns false if there are too many. */
static bool survey(cairn_ipc_table *table, cairn_ipc_kind kind, int32_t id, uint32_t *seen)
{
    cairn_ipc_entry *entry = cairn_ipc_entry_of(table, kind, id);
    const long count = cairn_system_v_history(kind, id, &entry->history, entry->is_inside);

    if (count > CAIRN_IPC_SEMAPHORES - (long)*seen) {
        return false;
    }
    entry->first_seen = (uint16_t)*seen;
    for (long number = 0; number < count; number++) {
        const int32_t pid = (int32_t)CAIRN_SYSTEM_CALL(SYS_semctl, id, number, GETPID);
        const int32_t shown = pid >= 0 ? cairn_system_v_last_user(id, (uint32_t)number, pid) : 0;

        table->seen_pids[(*seen)++] = cairn_ipc_is_user(table, pid) ? shown : -shown;
    }
    return true;
}

const char *cairn_system_v_save(void)
{
    cairn_ipc_table *table = &cairn_self.control->ipc;
    const uint32_t round = cairn_self.control->saving + 1;
    const bool is_first = atomic_exchange(&table->surveyed, round) != round;
    const char *refusal = NULL;
    uint32_t seen = 0;

    adjustment_count = 0;
    for (cairn_ipc_kind kind = 0; kind < CAIRN_IPC_KINDS; kind++) {
        for (uint32_t slot = 0; slot < table->limits[kind] && refusal == NULL; slot++) {
            const uint64_t word = table->entries[kind][slot].word;

            if ((word & CAIRN_IPC_OWN) == 0) {
                continue;
            }
            if (is_first && !survey(table, kind, cairn_ipc_id_in(word), &seen)) {
                refusal = "and the rest of its rank have more than 65536 System V semaphores";
            } else if (kind == CAIRN_IPC_SET && cairn_ipc_is_user(table, cairn_self.pid)) {
                refusal = save_adjustments(table, cairn_ipc_id_in(word));
            }
        }
    }
    return refusal;
}

void cairn_system_v_restore(void)
{
    const adjustment *list = adjustments.data;

    for (size_t i = 0; i < adjustment_count; i++) {
        const int32_t id = cairn_ipc_translate(&cairn_self.control->ipc, CAIRN_IPC_SET, list[i].set, false);
        const long value = CAIRN_SYSTEM_CALL(SYS_semctl, id, list[i].number, GETVAL);

        cairn_system_v_add_user();
        cairn_agent_require(value < 0 ? value : adjust(id, list[i].number, value, list[i].amount, false),
                            "cannot restore SEM_UNDO of a System V semaphore");
    }
}
