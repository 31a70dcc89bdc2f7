/* Raises the shield (image/shield.h) before an exec, and lowers it in the new program. */
#include "transparent/image/shield.h"
#include "transparent/image/agent/parts.h"

#define TELLTALE (CAIRN_SHIELD | CAIRN_SIGNAL_BIT(63))

uint64_t cairn_shield_mask(uint64_t mask, const char *path, bool searches)
{
    const cairn_tree_control *const control = cairn_agent_attach();
    const bool is_raised = control != NULL && control->has_signal_filter && (mask & TELLTALE) == 0 &&
                           cairn_is_readable(path, 1) && cairn_shield_applies(control, path, searches);

    return is_raised ? mask | CAIRN_SHIELD : mask;
}

void cairn_shield_lower(void)
{
    uint64_t mask = 0;

    if (CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8) == 0 && (mask & TELLTALE) == CAIRN_SHIELD) {
        (void)cairn_agent_set_mask(mask & ~CAIRN_SHIELD);
    }
}

void cairn_shield_note_death(int32_t real_id, int signal)
{
    const cairn_tree_control *const control = cairn_self.control;

    if (control == NULL || control->has_ended) {
        return;
    }
    const bool is_hidden = control->script.dir[0] != '\0'
                               ? cairn_signal_is_kill(signal)
                               : control->has_signal_filter && (CAIRN_SIGNAL_BIT(signal) & CAIRN_FILTERED) != 0;

    uint64_t mask = 0;

    if (!is_hidden || !cairn_ring_has(&control->deaths, real_id, signal)) {
        return;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &mask, 8);
    (void)cairn_agent_set_mask(UINT64_MAX);
    while (cairn_ring_has(&control->deaths, real_id, signal)) {
        cairn_system_nap();
    }
    (void)cairn_agent_set_mask(mask);
}
