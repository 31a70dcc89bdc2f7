/* The program's /dev/tty. The supervisor moves its data (docs/internals/terminal.md). */
#include "transparent/companion/streams/parts.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/rundir/answers.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <unistd.h>

#define RANKS_MAX 64 /* each takes up to five of the supervisor's descriptors */

static int connect_to_supervisor(void)
{
    const char *const dir = cairn_config_text(CONFIG_DIR);
    char script_dir[CAIRN_PATH_BYTES];
    const bool is_step = cairn_config_is_set(CONFIG_STEP) && cairn_step_locate(dir, script_dir, &(uint64_t){0});

    return cairn_terminal_connect(is_step ? script_dir : dir);
}

/* The file lies beside the journal, so that a start from the beginning has both or neither. */
static int open_answers(uint32_t rank, int flags)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, cairn_config_text(CONFIG_DIR), cairn_config_text(CONFIG_RUN), RUNDIR_JOURNAL, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_ANSWERS, rank, NULL);
    return open(path, O_RDWR | O_APPEND | O_CLOEXEC | flags, 0600);
}

/* Without a terminal the program would read the end of its input in place of its answers. */
static void check_answers(const stream_terminal *t, uint32_t rank, cairn_error *error)
{
    cairn_answers answers;

    cairn_answers_load(&answers, open_answers(rank, 0));
    const bool is_pending = cairn_answers_peek(&answers, &(cairn_answer){0});

    if (is_pending && t->drops_answers) {
        cairn_answers_forget(&answers);
    } else if (is_pending) {
        (void)cairn_fail(error, CAIRN_E_MISMATCH,
                         "the work to be repeated has read answers from /dev/tty. Resume on a terminal of this host, "
                         "or add --force to go on without them");
    }
    cairn_answers_close(&answers);
}

/* The supervisor gets a description of its own, since a lock belongs to that. */
static bool hand_over(const stream_terminal *t, int supervisor, const stream_outlet outlets[static 2], int keyboard)
{
    int masters[CAIRN_TERMINAL_MASTERS] = {t->connection.ours};
    size_t count = 1;

    for (size_t i = 0; i < 2; i++) {
        if (isatty(outlets[i].connection.ours)) {
            masters[count++] = outlets[i].connection.ours;
        }
    }
    if (keyboard >= 0) {
        masters[count++] = keyboard;
    }
    int answers = open_answers(outlets[0].file.rank, 0);
    const bool is_sent = answers >= 0 && cairn_terminal_send(supervisor, answers, masters, count);

    cairn_close(&answers);
    return is_sent;
}

void terminal_begin(stream_terminal *t, const cairn_terminal_state *saved, const stream_outlet outlets[static 2],
                    int keyboard, cairn_error *error)
{
    const uint32_t rank = outlets[0].file.rank;
    int supervisor = rank < RANKS_MAX ? connect_to_supervisor() : -1;

    if (rank < RANKS_MAX && t->answers < 0) {
        t->answers = open_answers(rank, supervisor >= 0 ? O_CREAT : 0);
    }
    cairn_answers_note_rollback(t->answers, t->attempt);
    stream_disconnect(&t->connection);
    t->is_restored = saved != NULL;
    if (supervisor >= 0 && stream_open_terminal(&t->connection)) {
        if (saved != NULL) {
            t->saved = *saved;
            cairn_terminal_state_apply(saved, t->connection.theirs);
        }
        if (!hand_over(t, supervisor, outlets, keyboard)) {
            stream_disconnect(&t->connection);
        }
    }
    if (t->answers >= 0 && t->connection.ours < 0) {
        check_answers(t, rank, error);
    }
    cairn_close(&supervisor);
}

void terminal_cut(const stream_terminal *t, uint64_t attempt)
{
    if (t->answers < 0) {
        return;
    }
    (void)cairn_flock(t->answers, LOCK_EX);
    cairn_answers_note_cut(t->answers, attempt, cairn_terminal_unread(t->connection.ours));
    (void)cairn_flock(t->answers, LOCK_UN);
}

void terminal_announce_size(const stream_terminal *t)
{
    if (!t->is_restored || t->connection.ours < 0) {
        return;
    }
    const cairn_terminal_state present = cairn_terminal_state_of(t->connection.ours);
    const pid_t foreground = tcgetpgrp(t->connection.ours);

    if (foreground > 1 && (present.rows != t->saved.rows || present.columns != t->saved.columns)) {
        (void)kill(-foreground, SIGWINCH);
    }
}
