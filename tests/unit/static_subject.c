/* A statically linked program that waits at one gate (subject/subject.h). Not every host has
 * libc.a. */
#include "transparent/image/system_call.h"

_Noreturn void begin(void);

_Noreturn void begin(void)
{
    static char byte;

    (void)CAIRN_SYSTEM_CALL(SYS_write, 1, "gate\n", 5);
    for (;;) {
        (void)CAIRN_SYSTEM_CALL(SYS_exit_group, CAIRN_SYSTEM_CALL(SYS_read, 0, &byte, 1) != 1);
    }
}
