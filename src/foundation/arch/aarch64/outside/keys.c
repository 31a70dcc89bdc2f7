/* The keys of pointer authentication, with which return addresses on a stack are signed. Each exec
 * makes new ones, and only a tracer can read or set them. */
#include "foundation/arch/aarch64/outside/registers.h"
#include "foundation/arch/arch.h"

#include <string.h>
#include <sys/auxv.h>
#include <sys/wait.h>

#define HAS_ADDRESS_KEYS (UINT64_C(1) << 30U) /* HWCAP_PACA */

/* All zeros mean that the keys are off, or that the processor has none. */
typedef struct saved_keys {
    uint64_t address[8], generic[2];
    uint64_t enabled, zero;
} saved_keys;

_Static_assert(sizeof(saved_keys) == CAIRN_ARCH_KEY_WORDS * sizeof(uint64_t), "an image has them as words");

static bool has_keys(void)
{
    return (getauxval(AT_HWCAP) & HAS_ADDRESS_KEYS) != 0;
}

/* Before Linux 5.13 the keys are always on. The generic key is optional. */
static int transfer(int request, pid_t thread, saved_keys *keys)
{
    if (arm_registers(request, thread, ARM_ADDRESS_KEYS, keys->address, sizeof keys->address) == 0) {
        return errno;
    }
    (void)arm_registers(request, thread, ARM_GENERIC_KEY, keys->generic, sizeof keys->generic);
    if (arm_registers(request, thread, ARM_ENABLED_KEYS, &keys->enabled, sizeof keys->enabled) == 0) {
        return keys->enabled == ARM_ALL_KEYS ? 0 : errno;
    }
    return 0;
}

/* The thread waits in a call that the kernel restarts. It may stop for a signal instead, which it
 * then gets afterwards. */
static int trace(int request, pid_t thread, saved_keys *keys)
{
    int status = 0;

    if (ptrace(PTRACE_SEIZE, thread, NULL, NULL) != 0) {
        return errno;
    }
    (void)ptrace(PTRACE_INTERRUPT, thread, NULL, NULL);
    while (waitpid(thread, &status, __WALL) < 0 && errno == EINTR) {
    }
    const int failure = WIFSTOPPED(status) ? transfer(request, thread, keys) : ESRCH;
    const long signal = status >> 16 == 0 ? WSTOPSIG(status) : 0;

    /* If it has been killed meanwhile, its parent learns of that only after its tracer. */
    if (WIFSTOPPED(status) && ptrace(PTRACE_DETACH, thread, NULL, (void *)signal) != 0) {
        while (waitpid(thread, &status, __WALL) < 0 && errno == EINTR) {
        }
    }
    return failure;
}

int cairn_arch_read_keys(pid_t thread, uint64_t *words)
{
    saved_keys keys = {.enabled = ARM_ALL_KEYS};
    const int failure = has_keys() ? trace(PTRACE_GETREGSET, thread, &keys) : 0;

    if (has_keys() && failure == 0) {
        memcpy(words, &keys, sizeof keys);
    }
    return failure;
}

/* The loader has turned its own keys off, if this kernel can do that. */
int cairn_arch_write_keys(pid_t loader, const uint64_t *words)
{
    saved_keys keys;

    memcpy(&keys, words, sizeof keys);
    if (!has_keys()) {
        return 0;
    }
    if (keys.enabled == 0) {
        return arm_control(ARM_GET_ENABLED_KEYS, 0, 0) < 0 ? ENOSYS : 0;
    }
    return trace(PTRACE_SETREGSET, loader, &keys);
}
