/* Goal: the stored state of a program's terminal stays readable.
 * Method: the sample is applied to a pseudo-terminal, and taken from it again. */
#include "foundation/rundir/terminal.h"
#include "released/terminal_state.h"
#include "support/unit.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

static void the_sample_returns(void)
{
    static const uint8_t sample[] = RELEASED_TERMINAL_STATE;
    cairn_unpack unpack = {.data = sample, .bytes = sizeof sample - 1};
    const cairn_terminal_state state = cairn_terminal_state_unpack(&unpack);
    const int master = posix_openpt(O_RDWR | O_NOCTTY);
    cairn_pack pack = {0};

    CU_ASSERT_EQUAL(state.columns, 100);
    CU_ASSERT_EQUAL(state.local_modes & (ECHO | ICANON), ICANON);
    CU_ASSERT_EQUAL(ioctl(master, TIOCSWINSZ, &(struct winsize){.ws_row = 30, .ws_col = 100}), 0);
    cairn_terminal_state_apply(&state, master);
    cairn_terminal_state_pack(&pack, cairn_terminal_state_of(master));
    CU_ASSERT_EQUAL_FATAL(pack.bytes, sizeof sample - 1);
    CU_ASSERT_EQUAL(memcmp(pack.data, sample, pack.bytes), 0);
    free(pack.data);
    (void)close(master);
}

UNIT_MAIN("terminal_state", {"the sample", the_sample_returns})
