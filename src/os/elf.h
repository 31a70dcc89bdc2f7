/* What an ELF file says to the dynamic loader: libraries, and the symbols that it has and wants. */
#ifndef CAIRN_CLI_RUN_ELF_H
#define CAIRN_CLI_RUN_ELF_H

#include <stdbool.h>
#include <stddef.h>

typedef struct cairn_elf {
    const unsigned char *data;
    size_t bytes;
} cairn_elf;

typedef struct cairn_elf_symbol {
    const char *name;
    const char *section; /* where it is defined; NULL: in another file */
} cairn_elf_symbol;

/* false: the file cannot be read, or is not an ELF file of this kind of machine. */
bool cairn_elf_open(cairn_elf *file, const char *path);
void cairn_elf_close(cairn_elf *file); /* safe on zeros */
/* The program that loads it, or NULL: it is linked statically, or is a library. */
const char *cairn_elf_loader(const cairn_elf *file);
/* The next library that it names, or NULL. Begin with *at = 0. */
const char *cairn_elf_needed(const cairn_elf *file, size_t *at);
/* The next dynamic symbol; false: there are no more. Begin with *at = 0. */
bool cairn_elf_next(const cairn_elf *file, size_t *at, cairn_elf_symbol *symbol);
/* Whether it has this text, with its end, anywhere. */
bool cairn_elf_holds(const cairn_elf *file, const char *text);

#endif
