/* The functions of a vDSO that glibc calls. The agent finds them in the vDSO with which its process
 * began, and a restore under another kernel makes them jump to those of the new one. */
#ifndef CAIRN_IMAGE_VDSO_H
#define CAIRN_IMAGE_VDSO_H

#include "foundation/arch/arch.h"
#include "transparent/image/control.h"

#include <elf.h>
#include <string.h>

/* The last one keeps state in the process, whose layout is that of the old kernel. */
#define CAIRN_VDSO_GETRANDOM (CAIRN_VDSO_FUNCTIONS - 1)

/* Sets the offsets of the functions in this process's vDSO; 0: it has none of that name. Returns
 * the size of its code. */
static inline uint64_t cairn_vdso_find(const char *vdso, uint64_t offsets[CAIRN_VDSO_FUNCTIONS])
{
#define NAME_OF(name, number) name,
    static const char *const names[CAIRN_VDSO_FUNCTIONS] = {CAIRN_ARCH_VDSO_FUNCTIONS(NAME_OF)};
#undef NAME_OF
    const Elf64_Ehdr *header = (const void *)vdso;
    const Elf64_Shdr *sections = (const void *)(vdso + header->e_shoff);
    const Elf64_Phdr *segment = (const void *)(vdso + header->e_phoff); /* its only loaded one is first */

    memset(offsets, 0, CAIRN_VDSO_FUNCTIONS * sizeof *offsets);
    for (const Elf64_Shdr *section = sections; section < sections + header->e_shnum; section++) {
        const size_t count = section->sh_type == SHT_DYNSYM ? section->sh_size / sizeof(Elf64_Sym) : 0;

        for (size_t i = 0; i < count; i++) {
            const Elf64_Sym *symbol = (const Elf64_Sym *)(const void *)(vdso + section->sh_offset) + i;

            for (size_t k = 0; k < CAIRN_VDSO_FUNCTIONS; k++) {
                if (strcmp(vdso + sections[section->sh_link].sh_offset + symbol->st_name, names[k]) == 0) {
                    offsets[k] = symbol->st_value - segment->p_vaddr;
                }
            }
        }
    }
    return segment->p_memsz;
}

#endif
