#include "transparent/image/blocked_call.h"

#include "foundation/arch/arch.h"
#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <stdlib.h>

/* The file has "running", or "-1" outside a call, or the number and then the words. */
void cairn_blocked_call_describe(pid_t thread, siginfo_t *info)
{
    char *text = CAIRN_ARCH_KEEPS_FIRST_ARGUMENT ? cairn_proc_read(thread, "syscall", NULL) : NULL;
    const char *at = text;
    uint64_t words[CAIRN_BLOCKED_CALL_WORDS];
    uint32_t number = 0;
    bool is_read = text != NULL && cairn_take_u32(&at, &number) && number < INT32_MAX;

    for (int i = 0; is_read && i < CAIRN_BLOCKED_CALL_WORDS; i++) {
        is_read = cairn_take_text(&at, " 0x") && cairn_take_hex(&at, &words[i]);
    }
    if (is_read) {
        info->si_errno = (int)number + 1;
        info->si_value.sival_ptr =
            (void *)((uintptr_t)cairn_blocked_call_checksum(words) << 32 | (uint32_t)info->si_value.sival_int);
    }
    free(text);
}
