/* The system calls of 32-bit programs, as far as they change files. */
#ifndef CAIRN_ARCH_COMPAT_H
#define CAIRN_ARCH_COMPAT_H

#include "foundation/arch/attributes.h"

#include <linux/audit.h>
#include <linux/net.h>
#include <sys/mman.h>

/* In place of a call's number. */
enum { CAIRN_COMPAT_HARMLESS = -1, CAIRN_COMPAT_UNKNOWN = -2 };

#ifdef __x86_64__

#define X86_COMPAT_PAGE_BYTES 4096

/* Returns the number of the 64-bit call that takes the same arguments. The numbers of i386 are in
 * asm/unistd_32.h, which cannot be included beside the others. */
/* clang-format off */
static inline long x86_same_call(long number)
{
    switch (number) {
    case 4: return SYS_write;
    case 5: return SYS_open;
    case 8: return SYS_creat;
    case 9: return SYS_link;
    case 10: return SYS_unlink;
    case 14: return SYS_mknod;
    case 15: return SYS_chmod;
    case 16: case 198: return SYS_lchown;
    case 30: return SYS_utime;
    case 38: return SYS_rename;
    case 39: return SYS_mkdir;
    case 40: return SYS_rmdir;
    case 51: return SYS_acct;
    case 54: return SYS_ioctl;
    case 83: return SYS_symlink;
    case 92: return SYS_truncate;
    case 93: return SYS_ftruncate;
    case 94: return SYS_fchmod;
    case 95: case 207: return SYS_fchown;
    case 146: return SYS_writev;
    case 182: case 212: return SYS_chown;
    case 187: case 239: return SYS_sendfile;
    case 226: return SYS_setxattr;
    case 227: return SYS_lsetxattr;
    case 228: return SYS_fsetxattr;
    case 235: return SYS_removexattr;
    case 236: return SYS_lremovexattr;
    case 237: return SYS_fremovexattr;
    case 257: return SYS_remap_file_pages;
    case 271: return SYS_utimes;
    case 295: return SYS_openat;
    case 296: return SYS_mkdirat;
    case 297: return SYS_mknodat;
    case 298: return SYS_fchownat;
    case 299: return SYS_futimesat;
    case 301: return SYS_unlinkat;
    case 302: return SYS_renameat;
    case 303: return SYS_linkat;
    case 304: return SYS_symlinkat;
    case 306: return SYS_fchmodat;
    case 313: return SYS_splice;
    case 320: case 412: return SYS_utimensat;
    case 342: return SYS_open_by_handle_at;
    case 353: return SYS_renameat2;
    case 361: return SYS_bind;
    case 377: return SYS_copy_file_range;
    case CAIRN_SYS_OPENAT2: case CAIRN_SYS_FCHMODAT2: case CAIRN_SYS_SETXATTRAT:
    case CAIRN_SYS_REMOVEXATTRAT: case CAIRN_SYS_FILE_SETATTR: return number;
    case 90:  /* the first mmap, with its arguments in memory */
    case 248: /* io_submit */
    case CAIRN_SYS_IO_URING_SETUP: case CAIRN_SYS_IO_URING_ENTER: return CAIRN_COMPAT_UNKNOWN;
    default: return number > CAIRN_SYS_LAST_KNOWN ? CAIRN_COMPAT_UNKNOWN : CAIRN_COMPAT_HARMLESS;
    }
}
/* clang-format on */

static inline long x86_join_halves(const long *halves)
{
    return (long)((uint64_t)halves[1] << 32 | (uint64_t)halves[0]);
}

/* Describes a call of another architecture than CAIRN_ARCH_AUDIT as cairn_arch_common_call does. Its
 * iovecs still have fields of 32 bits. */
static inline cairn_arch_call cairn_arch_compat_call(uint32_t audit, long number, const uint64_t given[static 6])
{
    long a[6];

    if (audit != AUDIT_ARCH_I386) {
        return (cairn_arch_call){.number = CAIRN_COMPAT_UNKNOWN};
    }
    for (size_t i = 0; i < 6; i++) {
        a[i] = (uint32_t)given[i];
    }
    switch (number) {
    case 102: /* socketcall */
        return (cairn_arch_call){.number = a[0] == SYS_BIND ? CAIRN_COMPAT_UNKNOWN : CAIRN_COMPAT_HARMLESS};
    case 181:
        return (cairn_arch_call){SYS_pwrite64, {a[0], a[1], a[2], x86_join_halves(&a[3])}};
    case 192: /* mmap2 */
        return (a[3] & (MAP_SHARED | MAP_ANONYMOUS)) == MAP_SHARED
                   ? (cairn_arch_call){SYS_mmap, {a[0], a[1], a[2], a[3], a[4], a[5] * X86_COMPAT_PAGE_BYTES}}
                   : (cairn_arch_call){.number = CAIRN_COMPAT_HARMLESS};
    case 193:
        return (cairn_arch_call){SYS_truncate, {a[0], x86_join_halves(&a[1])}};
    case 194:
        return (cairn_arch_call){SYS_ftruncate, {a[0], x86_join_halves(&a[1])}};
    case 324:
        return (cairn_arch_call){SYS_fallocate, {a[0], a[1], x86_join_halves(&a[2]), x86_join_halves(&a[4])}};
    case 334:
        return (cairn_arch_call){SYS_pwritev, {a[0], a[1], a[2], x86_join_halves(&a[3])}};
    case 379:
        return (cairn_arch_call){SYS_pwritev2, {a[0], a[1], a[2], x86_join_halves(&a[3]), 0, a[5]}};
    default:
        return cairn_arch_common_call(x86_same_call(number), a);
    }
}

#else

static inline cairn_arch_call cairn_arch_compat_call(uint32_t audit, long number, const uint64_t given[static 6])
{
    (void)audit, (void)number, (void)given;
    return (cairn_arch_call){.number = CAIRN_COMPAT_UNKNOWN};
}

#endif

#endif
