#include "transparent/standin/standin.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/lost.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/steps/floor.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PAUSE_MIN_SECONDS 0.002
#define PAUSE_MAX_SECONDS 0.25
#define PAUSE_SHARE       0.05 /* of the time that has been waited */

/* A restore brings another launch, and perhaps another DIR. */
static void prepare_detour(const char *dir)
{
    static uint32_t prepared_at = UINT32_MAX;

    if (prepared_at != cairn_agent_restores()) {
        prepared_at = cairn_agent_restores();
        cairn_lost_prepare(cairn_agent_detour(), dir, CAIRN_LOST_IN_STANDIN);
    }
}

void section_begin(section *s, uint64_t number)
{
    cairn_agent_defer();
    s->dir = cairn_agent_script_dir();
    prepare_detour(s->dir);
    s->has_lost_dir = cairn_detour_poll();
    s->error.status = CAIRN_OK;
    (void)cairn_rundir_numbered(s->step, s->dir, RUNDIR_STEP, number, &s->error);
}

const char *section_path(const section *s, cairn_rundir_entry entry, char path[CAIRN_PATH_BYTES])
{
    (void)cairn_rundir_child(path, s->step, entry, 0, NULL);
    return path;
}

int64_t section_size(section *s, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    if (stat(section_path(s, entry, path), &file) == 0) {
        return file.st_size;
    }
    if (errno != ENOENT) {
        (void)cairn_fail_errno(&s->error, errno, path, "examine");
    }
    return -1;
}

bool section_notices_loss(section *s)
{
    char path[CAIRN_PATH_BYTES];

    if (s->has_lost_dir || !cairn_detour_check(section_path(s, RUNDIR_STEP_REQUEST, path))) {
        return false;
    }
    s->has_lost_dir = true;
    s->error.status = CAIRN_OK;
    cairn_detour_follow(s->step);
    return true;
}

bool is_dir_lost(void)
{
    section s;

    section_begin(&s, 0);
    const bool is_lost = cairn_detour_check(NULL);
    section_end(&s);
    return is_lost;
}

void section_end(section *s)
{
    char text[sizeof s->error.text + NAME_MAX];

    if (s->error.status != CAIRN_OK) { /* still deferred, so that no snapshot keeps the failure */
        (void)snprintf(text, sizeof text, "the job script's %.100s cannot continue: %s", program_invocation_short_name,
                       s->error.text);
        cairn_agent_end_run(cairn_exit_code(s->error.status), text);
    }
    cairn_agent_allow();
}

double pause_after(double since)
{
    return fmin(fmax(PAUSE_SHARE * (cairn_monotonic() - since), PAUSE_MIN_SECONDS), PAUSE_MAX_SECONDS);
}

/* ---------------------------------------------------------------- snapshots of the script */

/* The reply stays pending if the script is restored meanwhile, or no supervisor takes requests. */
static cairn_snapshot_reply request_snapshot(uint64_t number)
{
    const double began = cairn_monotonic();
    cairn_snapshot_reply reply = {0};
    char path[CAIRN_PATH_BYTES];
    section s;

    section_begin(&s, number);
    cairn_agent_await_refusal();
    const uint32_t restores = cairn_agent_restores();
    bool is_over = cairn_snapshot_request_make(s.dir, path, &s.error) == CAIRN_E_NOT_FOUND;
    if (is_over) {
        s.error.status = CAIRN_OK;
    }
    section_end(&s);
    while (!is_over) {
        cairn_sleep(pause_after(began));
        section_begin(&s, number);
        is_over = restores != cairn_agent_restores() || s.has_lost_dir ||
                  (cairn_snapshot_reply_read(path, &reply) && reply.result != CAIRN_REPLY_PENDING);
        if (is_over && cairn_path_is_within(path, s.dir)) {
            (void)unlink(path);
        }
        section_end(&s);
    }
    return reply;
}

/* Returns whether this is the first failure since the script was last saved. */
static bool note_saved(const section *s, bool is_saved)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, s->dir, RUNDIR_SCRIPT_UNSAVED, NULL);
    if (is_saved) {
        (void)unlink(path);
        return false;
    }
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_first = fd >= 0 || errno != EEXIST;
    cairn_close(&fd);
    return is_first;
}

static bool has_effect(uint64_t number, cairn_rundir_entry effect, uint64_t index)
{
    char path[CAIRN_PATH_BYTES];
    section s;

    section_begin(&s, number);
    const bool exists = cairn_rundir_child(path, s.step, effect, index, NULL) == CAIRN_OK && access(path, F_OK) == 0;
    section_end(&s);
    return exists;
}

bool save_script(uint64_t number)
{
    const cairn_snapshot_reply reply = request_snapshot(number);
    const bool is_saved = reply.result == CAIRN_REPLY_COMMITTED;
    section s;

    if (is_saved) {
        section_begin(&s, number);
        (void)note_saved(&s, true);
        (void)cairn_floor_raise(s.dir, reply.snapshot, &s.error); /* which confirms the provisional steps */
        (void)cairn_news_ring(s.dir);
        section_end(&s);
    }
    return is_saved;
}

/* While ties keep the script from being saved, an older step goes back with it too. A call of sbatch
 * cannot. Returns whether the step is tied now. */
static bool tie_rival(section *s, uint64_t number)
{
    char step[CAIRN_PATH_BYTES];
    cairn_step_request request;

    (void)cairn_rundir_numbered(step, s->dir, RUNDIR_STEP, number, NULL);
    const bool is_command =
        cairn_step_request_read(step, &request, NULL) == CAIRN_OK && cairn_step_request_is_command(&request);

    cairn_step_request_free(&request);
    return !is_command && cairn_ties_find_unfinished(s->dir) != 0 &&
           cairn_tie_make(s->dir, number, &s->error) == CAIRN_OK;
}

/* A step that stays must not run beside one that may be revoked, since it could use that one's
 * files. Each stand-in looks for the other kind after it has shown its own, so one of two sees the
 * other. */
static bool becomes_provisional(section *s, uint64_t attempt)
{
    if (cairn_provisional_mark(s->dir, s->step, attempt, &s->error) != CAIRN_OK) {
        return false;
    }
    for (uint64_t rival; (rival = cairn_provisional_find_firm_rival(s->dir)) != 0;) {
        if (!tie_rival(s, rival)) {
            return false;
        }
    }
    return true;
}

void confirm_rivals(section *s)
{
    uint64_t highest = 0;
    uint64_t firm = 0;

    if (s->error.status != CAIRN_OK || !cairn_rundir_has(s->dir, RUNDIR_PROVISIONAL_FLOOR)) {
        return;
    }
    (void)cairn_provisional_floor(s->dir, &highest, &s->error);
    (void)cairn_floor_read(s->dir, &firm, &s->error);
    if (s->error.status == CAIRN_OK && highest > firm) {
        (void)cairn_floor_raise(s->dir, highest, &s->error);
    }
}

/* An attempt that meets an obstacle has a number too. Every later snapshot has a higher one, so
 * that number as the floor excludes just those that lack this call. */
bool make_permanent(uint64_t number, cairn_rundir_entry effect, uint64_t index, bool is_revocable)
{
    const double began = cairn_monotonic();
    cairn_snapshot_reply reply = request_snapshot(number);
    section s;

    while (reply.result != CAIRN_REPLY_COMMITTED && reply.result != CAIRN_REPLY_REFUSED &&
           reply.result != CAIRN_REPLY_FAILED) {
        /* It may have been restored, and have got further before. Without DIR nothing rolls back. */
        if (has_effect(number, effect, index) || is_dir_lost()) {
            return true;
        }
        cairn_sleep(pause_after(began));
        reply = request_snapshot(number);
    }
    if (reply.result != CAIRN_REPLY_COMMITTED && is_dir_lost()) {
        return true;
    }
    section_begin(&s, number);
    if (reply.result == CAIRN_REPLY_FAILED || reply.snapshot == 0) { /* a full disk can be cured */
        (void)cairn_fail(&s.error, CAIRN_E_FULL, "the script cannot be saved: %s", reply.text);
    } else if (reply.result == CAIRN_REPLY_REFUSED && is_revocable && becomes_provisional(&s, reply.snapshot)) {
        section_end(&s);
        return false;
    } else {
        (void)cairn_floor_raise(s.dir, reply.snapshot, &s.error);
    }
    const bool warns = s.error.status == CAIRN_OK && note_saved(&s, reply.result == CAIRN_REPLY_COMMITTED);
    section_end(&s);
    if (warns) {
        cairn_notify(CAIRN_WARNING,
                     "the job script cannot be saved, but its %s runs, whose effect could not be undone. Until the "
                     "script is saved again, the run cannot be resumed",
                     program_invocation_short_name);
    }
    return reply.result == CAIRN_REPLY_COMMITTED;
}
