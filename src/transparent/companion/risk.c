#include "transparent/companion/risk.h"

#include "foundation/rundir/closed.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "protocols/snapshot/store/store.h"

static bool is_on_trial, has_failed;

/* Whether a script can still go back, but could not once a marked snapshot has confirmed its
 * steps. */
static bool would_lose_way_back(const cairn_process *p)
{
    uint64_t provisional = 0;
    uint64_t firm = 0;

    (void)cairn_provisional_floor(p->dir, &provisional, NULL);
    (void)cairn_floor_read(p->dir, &firm, NULL);
    if (provisional <= firm) {
        return false;
    }
    const uint64_t target = cairn_store_before_closed(p->dir, p->run);

    return firm <= target && target < provisional;
}

cairn_status risk_check(const companion *c, cairn_error *error)
{
    if (cairn_closed_has_failed(c->process->dir, c->process->run)) {
        return cairn_fail(error, CAIRN_E_STATE, "the hook may be unable to restore it, and the run has gone back once");
    }
    if (c->is_script && would_lose_way_back(c->process)) {
        return cairn_fail(error, CAIRN_E_STATE,
                          "the hook may be unable to restore it, and the script's steps could not be undone then");
    }
    return CAIRN_OK;
}

void risk_begin(const companion *c)
{
    is_on_trial =
        cairn_config_is_set(CONFIG_HOOK) && cairn_closed_is_marked(c->process->dir, c->process->run, c->snapshot);
}

void risk_end_trial(void)
{
    is_on_trial = false;
}

void risk_go_back(const companion *c, const cairn_error *why)
{
    cairn_error error;

    has_failed = true;
    if (!cairn_closed_has_failed(c->process->dir, c->process->run)) {
        cairn_notify(CAIRN_WARNING, "%s", why->text);
    }
    if (cairn_closed_mark_failure(c->process->dir, c->process->run, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", error.text);
    }
}

bool risk_judge(const companion *c)
{
    const program *const p = &c->program;
    const bool has_crashed = p->state == PROGRAM_KILLED && crash_is_signal(p->signal);
    const bool has_given_up = p->state == PROGRAM_FAILED && p->failure.is_own && p->failure.status != 0;

    if (!is_on_trial || c->is_ending || !(has_crashed || has_given_up)) {
        return false;
    }
    risk_go_back(c, &(cairn_error){.status = CAIRN_E_STATE, .text = "the program has failed after its restore"});
    return true;
}

bool risk_has_failed(void)
{
    return has_failed;
}
