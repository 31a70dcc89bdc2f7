/* Only ptrace can read and set the keys of pointer authentication (outside/keys.c). A process that
 * its owner will be unable to trace therefore runs with them turned off, as on an older processor.
 *
 * A return address that is already signed would then be invalid. So this is done while the dynamic
 * linker relocates the agent: no constructor has run, and the stack has only the linker's frames.
 * The C library cannot be called yet. */
#include "foundation/arch/arch.h"

#include <fcntl.h>

/* The first character of what follows `label` at the start of a small file, or 0. */
static char read_after(const char *path, const char *label)
{
    char text[512];
    const long fd = cairn_system_call(SYS_openat, AT_FDCWD, (long)path, O_RDONLY | O_CLOEXEC, 0, 0, 0);
    const long bytes = fd < 0 ? 0 : cairn_system_call(SYS_read, fd, (long)text, sizeof text, 0, 0, 0);
    size_t matched = 0;

    (void)cairn_system_call(SYS_close, fd < 0 ? -1 : fd, 0, 0, 0, 0, 0);
    // NOLINTBEGIN(clang-analyzer-core.*): the kernel has filled the text, and memset cannot be called
    for (long i = 0; i < bytes; i++) {
        if (label[matched] == '\0') {
            return text[i];
        }
        matched = text[i] == label[matched] ? matched + 1 : 0;
    }
    // NOLINTEND(clang-analyzer-core.*)
    return 0;
}

/* A process has only one tracer, and Yama's scopes 2 and 3 allow none. */
__attribute__((noinline)) static bool must_turn_off(void)
{
    return arm_control(ARM_GET_ENABLED_KEYS, 0, 0) > 0 && (read_after("/proc/self/status", "TracerPid:\t") > '0' ||
                                                           read_after("/proc/sys/kernel/yama/ptrace_scope", "") > '1');
}

static bool keys_are_off(void)
{
    return arm_control(ARM_GET_ENABLED_KEYS, 0, 0) == 0;
}

/* Each frame has the address of its caller's frame and the return address. This one is the first.
 * The keys go off last, and here, because a function that did it could not return. */
__attribute__((used)) static bool (*choose_at_start(void))(void)
{
    if (must_turn_off()) {
        for (volatile uint64_t *frame = __builtin_frame_address(0); frame != NULL; frame = (uint64_t *)frame[0]) {
            frame[1] = arm_strip(frame[1]);
        }
        __asm__ volatile(ARM_TURN_KEYS_OFF : : : "x0", "x1", "x2", "x3", "x4", "x8", "memory");
    }
    return keys_are_off;
}

static bool resolved(void) __attribute__((ifunc("choose_at_start")));

bool cairn_arch_keys_are_off(void)
{
    return resolved();
}
