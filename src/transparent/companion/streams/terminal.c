/* The program's /dev/tty. The supervisor moves its data (docs/internals/terminal.md). */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/steps/step.h"

#include <signal.h>
#include <unistd.h>

#define RANKS_MAX 64 /* each takes up to three of the supervisor's descriptors */

static int connect_to_supervisor(void)
{
    const char *const dir = cairn_config_text(CONFIG_DIR);
    char script_dir[CAIRN_PATH_BYTES];
    const bool is_step = cairn_config_is_set(CONFIG_STEP) && cairn_step_locate(dir, script_dir, &(uint64_t){0});

    return cairn_terminal_connect(is_step ? script_dir : dir);
}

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
    return cairn_terminal_send(supervisor, masters, count);
}

void terminal_begin(stream_terminal *t, const cairn_terminal_state *saved, const stream_outlet outlets[static 2],
                    int keyboard)
{
    int supervisor = outlets[0].file.rank < RANKS_MAX ? connect_to_supervisor() : -1;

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
    cairn_close(&supervisor);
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
