/* An old answer is given only when the program has read the one before, and has the modes in which
 * it was typed. So a change of modes cannot discard it, and a prompt for a password cannot take it.
 *
 * A secret is not stored, and the user types it again. It may come key by key, and ends with a line
 * or when the echo is back. */
#include "command/supervisor/terminal/replay.h"

#include "foundation/os/file.h"
#include "foundation/rundir/terminal.h"

#include <sys/file.h>
#include <termios.h>
#include <unistd.h>

static bool has_mode(int master, uint32_t mode)
{
    return (cairn_terminal_state_of(master).local_modes & mode) != 0;
}

static void type(int master, cairn_answer answer)
{
    struct termios modes;

    (void)!write(master, answer.keys, answer.bytes);
    if (answer.kind == CAIRN_ANSWER_LAST && tcgetattr(master, &modes) == 0) {
        (void)!write(master, &modes.c_cc[VEOF], 1);
    }
}

bool cairn_replay_is_pending(const cairn_replay *replay)
{
    return cairn_answers_peek(&replay->answers, &(cairn_answer){0});
}

static cairn_replay_step offer_secret(cairn_replay *replay, int master)
{
    if (!has_mode(master, ECHO)) {
        const bool is_news = !replay->has_warned && !replay->is_in_secret;

        replay->has_warned |= is_news;
        return is_news ? CAIRN_REPLAY_ASKS : CAIRN_REPLAY_HAS_NONE;
    }
    if (!cairn_terminal_has_reader(master) || !has_mode(master, ECHO)) {
        return CAIRN_REPLAY_WAITS;
    }
    cairn_answers_forget(&replay->answers); /* the program asks other questions this time */
    return CAIRN_REPLAY_HAS_NONE;
}

cairn_replay_step cairn_replay_offer(cairn_replay *replay, int master, cairn_answer *given)
{
    replay->is_in_secret = replay->is_in_secret && !has_mode(master, ECHO);
    if (!cairn_answers_peek(&replay->answers, given)) {
        return CAIRN_REPLAY_HAS_NONE;
    }
    if (cairn_terminal_unread(master) > 0) {
        return CAIRN_REPLAY_WAITS;
    }
    if (given->kind == CAIRN_ANSWER_SECRET) {
        return offer_secret(replay, master);
    }
    if (!has_mode(master, ECHO)) {
        return CAIRN_REPLAY_HAS_NONE;
    }
    if (given->kind == CAIRN_ANSWER_KEYS && has_mode(master, ICANON)) {
        return CAIRN_REPLAY_WAITS;
    }
    (void)cairn_flock(replay->answers.fd, LOCK_EX);
    cairn_answers_repeat(&replay->answers);
    type(master, *given);
    (void)cairn_flock(replay->answers.fd, LOCK_UN);
    return CAIRN_REPLAY_GAVE;
}

static void note_secret(cairn_replay *replay, cairn_answer typed)
{
    const bool is_first = !replay->is_in_secret;
    cairn_answer pending;

    replay->is_in_secret = typed.bytes > 0 && strchr("\r\n", typed.keys[typed.bytes - 1]) == NULL;
    if (!is_first) {
        return;
    }
    if (!cairn_answers_peek(&replay->answers, &pending)) {
        cairn_answers_add(&replay->answers, (cairn_answer){.kind = CAIRN_ANSWER_SECRET});
    } else if (pending.kind == CAIRN_ANSWER_SECRET) {
        cairn_answers_repeat(&replay->answers);
        replay->has_warned = false;
    }
}

void cairn_replay_pass(cairn_replay *replay, int master, const char *keys, size_t bytes)
{
    const uint32_t modes = cairn_terminal_state_of(master).local_modes;
    cairn_answer typed = {.kind = CAIRN_ANSWER_KEYS, .keys = keys, .bytes = bytes};

    if ((modes & ICANON) != 0) { /* a read that has no whole line was ended by Ctrl-D */
        const bool is_last = bytes == 0 || (keys[bytes - 1] != '\n' && (modes & EXTPROC) == 0);

        typed.kind = is_last ? CAIRN_ANSWER_LAST : CAIRN_ANSWER_LINE;
    }
    (void)cairn_flock(replay->answers.fd, LOCK_EX);
    if ((modes & ECHO) == 0 || cairn_replay_is_pending(replay)) { /* the echo may only just have come back */
        note_secret(replay, typed);
    } else {
        cairn_answers_add(&replay->answers, typed);
    }
    type(master, typed);
    (void)cairn_flock(replay->answers.fd, LOCK_UN);
}
