/* The vDSO of this kernel, with the pages of its data before it. All processes have the same. */
#ifndef CAIRN_IMAGE_KERNEL_VDSO_H
#define CAIRN_IMAGE_KERNEL_VDSO_H

#include "foundation/base/checksum.h"
#include "transparent/image/control.h"

typedef struct cairn_kernel_vdso {
    struct {
        uint64_t offset, bytes; /* from the start of the first */
    } parts[8];
    size_t part_count; /* 0: there is none */
    uint64_t code_offset, code_bytes;
    uint64_t functions[CAIRN_VDSO_FUNCTIONS];
    cairn_digest digest;
} cairn_kernel_vdso;

cairn_status cairn_kernel_vdso_read(cairn_kernel_vdso *vdso, cairn_error *error);

#endif
