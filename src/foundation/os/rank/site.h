/* Call sites: where in the program a thread is. A rank records only files and offsets, and the cairn
 * command looks up their functions and lines (symbols/symbols.h).
 *
 * A site is text that means the same in every process, and may stand anywhere in a message:
 *
 *     [[<FILE+0xOFFSET|FILE#BUILD+0xOFFSET|+0xOFFSET]]
 *
 * It lists the program's frames, innermost first, without those of Cairn, MPI and the C library. The
 * optional frame after "<" is in the function of these that the program has called. BUILD is the
 * start of the file's build id, and a frame without FILE is in that of the frame before. OFFSET is an
 * address of the ELF file that lies within the call instruction. */
#ifndef CAIRN_OS_RANK_SITE_H
#define CAIRN_OS_RANK_SITE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_SITE_BYTES       1024
#define CAIRN_SITE_FRAMES_MAX  8  /* of the program, in one site */
#define CAIRN_SITE_DEPTH_MAX   64 /* frames of any kind that are examined */
#define CAIRN_SITE_BUILD_BYTES 4

/* These write a site, or "" if no frame is known. They omit the frames that do not fit. */

/* The calling thread's stack. */
void cairn_site_stack(char *text, size_t capacity);
/* One result of cairn_site_caller. */
void cairn_site_text(const void *address, char *text, size_t capacity);
/* The addresses of instructions of this process, innermost first. */
void cairn_site_format(const uintptr_t *addresses, size_t count, char *text, size_t capacity);

bool cairn_site_is_program(uintptr_t address);
/* The return address into the program's innermost frame, or NULL. If `return_address` is in the
 * program, that is the result, within nanoseconds. Otherwise, as with NULL, the stack is unwound. */
const void *cairn_site_caller(const void *return_address);

/* Such an address as a number that can be sent to another rank, and back as an address there. 0 and
 * NULL: it is unknown, or that rank has not loaded the file. */
uint64_t cairn_site_pack(const void *address);
const void *cairn_site_unpack(uint64_t packed);

#endif
