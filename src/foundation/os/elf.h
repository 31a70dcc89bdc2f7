/* What an ELF file says to the dynamic loader: libraries, and the symbols that it has and wants. */
#ifndef CAIRN_CLI_RUN_ELF_H
#define CAIRN_CLI_RUN_ELF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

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
/* The name of the function that has this address, or NULL. */
const char *cairn_elf_function_at(const cairn_elf *file, uint64_t address);
/* The first `bytes` of its build id, or NULL. */
const unsigned char *cairn_elf_build_id(const cairn_elf *file, size_t bytes);
/* Whether it has this text, with its end, outside its code and its debugging information. */
bool cairn_elf_holds(const cairn_elf *file, const char *text);

#endif
