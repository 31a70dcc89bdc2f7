/* Describes the running kernel's vDSO from this process's own copy. An image records its digest,
 * by which a restore tells whether it runs under another kernel (vdso.h). */
#include "transparent/image/kernel_vdso.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/uses/maps.h"
#include "transparent/image/vdso.h"

#include <unistd.h>

cairn_status cairn_kernel_vdso_read(cairn_kernel_vdso *vdso, cairn_error *error)
{
    char *text = cairn_maps_read(getpid());
    cairn_maps_entry entry;
    uint64_t first = 0;

    memset(vdso, 0, sizeof *vdso);
    if (text == NULL) {
        return cairn_fail(error, CAIRN_E_IO, "cannot read the mappings of this process");
    }
    for (char *at = text; cairn_maps_next(&at, &entry) && vdso->part_count < CAIRN_COUNT_OF(vdso->parts);) {
        const bool is_code = strcmp(entry.path, "[vdso]") == 0;

        if (is_code || cairn_starts_with(entry.path, "[vvar")) {
            first = first != 0 ? first : entry.start;
            vdso->parts[vdso->part_count].offset = entry.start - first;
            vdso->parts[vdso->part_count++].bytes = entry.end - entry.start;
        }
        if (is_code) {
            vdso->code_offset = entry.start - first;
            vdso->code_bytes = entry.end - entry.start;
            vdso->digest = cairn_digest_of((const void *)entry.start, vdso->code_bytes);
            (void)cairn_vdso_find((const char *)entry.start, vdso->functions);
        }
    }
    free(text);
    vdso->digest = cairn_digest_of(vdso, sizeof *vdso);
    return CAIRN_OK;
}
