/* The sets of registers of a thread that ptrace has stopped. */
#ifndef CAIRN_ARCH_AARCH64_REGISTERS_H
#define CAIRN_ARCH_AARCH64_REGISTERS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/ptrace.h>
#include <sys/types.h>
#include <sys/uio.h>

/* Of elf.h, where old headers lack the last three. */
enum {
    ARM_GENERAL_REGISTERS = 1,
    ARM_CALL_NUMBER = 0x404,
    ARM_ADDRESS_KEYS = 0x407,
    ARM_GENERIC_KEY = 0x408,
    ARM_ENABLED_KEYS = 0x40a
};

/* Returns the size of what was read or written, or 0 with errno set. */
static inline size_t arm_registers(int request, pid_t thread, uintptr_t set, void *data, size_t bytes)
{
    struct iovec part = {data, bytes};

    return ptrace((enum __ptrace_request)request, thread, (void *)set, &part) == 0 ? part.iov_len : 0;
}

#endif
