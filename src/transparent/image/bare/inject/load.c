/* Copies the bare agent into anonymous memory, so that an image has it and needs no file. */
#include "foundation/os/elf.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"
#include "transparent/image/bare/inject/parts.h"

#include <elf.h>
#include <string.h>
#include <sys/mman.h>

#define VDSO_BYTES 16384 /* that are searched */

/* The start of the file, as the port's layout.ld arranges it. */
typedef struct agent_headers {
    Elf64_Ehdr file;
    Elf64_Phdr code, data;
} agent_headers;

static bool has_segment(const cairn_elf *file, const Elf64_Phdr *segment)
{
    return segment->p_type == PT_LOAD && segment->p_offset <= file->bytes &&
           segment->p_filesz <= file->bytes - segment->p_offset;
}

static bool read_headers(const cairn_elf *file, agent_headers *headers)
{
    if (file->bytes < sizeof *headers) {
        return false;
    }
    memcpy(headers, file->data, sizeof *headers);
    return headers->code.p_vaddr == CAIRN_ARCH_BARE_START && has_segment(file, &headers->code) &&
           has_segment(file, &headers->data);
}

/* The vDSO makes system calls for the clocks that it cannot read. So no code has to be overwritten
 * that other threads may be running. Returns 0 if there is no such instruction. */
static uint64_t find_call(pid_t thread, uint64_t vdso)
{
    char code[1024];

    for (uint64_t at = vdso; at < vdso + VDSO_BYTES && cairn_peek(thread, at, code, sizeof code) == 0;
         at += sizeof code) {
        const char *const found = cairn_arch_find_call(code, sizeof code);

        if (found != NULL) {
            return at + (uint64_t)(found - code);
        }
    }
    return 0;
}

/* A child that was forked during the load has the mapping already. */
static long map(pid_t thread, uint64_t instruction, const agent_headers *headers)
{
    const long start = (long)CAIRN_ARCH_BARE_START;
    const long data = (long)headers->data.p_vaddr;
    const long data_bytes = (long)headers->data.p_memsz;
    const long flags = MAP_PRIVATE | MAP_ANONYMOUS | (cairn_bare_is_mapped(thread) ? MAP_FIXED : MAP_FIXED_NOREPLACE);
    const cairn_arch_call all = {SYS_mmap, {start, data + data_bytes - start, PROT_READ | PROT_EXEC, flags, -1}};
    const cairn_arch_call writable = {SYS_mprotect, {data, data_bytes, PROT_READ | PROT_WRITE}};
    const long result = cairn_inject_run(thread, instruction, &all);

    return result < 0 ? result : cairn_inject_run(thread, instruction, &writable);
}

/* It goes backwards, so the magic number at the start shows that all is there. */
static bool copy(pid_t thread, const cairn_elf *file, const Elf64_Phdr *segment)
{
    for (uint64_t end = segment->p_filesz, at = 0; end > 0; end = at) {
        uint64_t word = 0;

        at = (end - 1) / sizeof word * sizeof word;
        memcpy(&word, file->data + segment->p_offset + at, end - at);
        if (ptrace(PTRACE_POKEDATA, thread, (void *)(segment->p_vaddr + at), (void *)word) != 0) {
            return false;
        }
    }
    return true;
}

static long load_file(pid_t thread, uint64_t vdso, const cairn_elf *file)
{
    const uint64_t instruction = find_call(thread, vdso);
    agent_headers headers;

    if (instruction == 0 || !read_headers(file, &headers)) {
        return -ENOEXEC;
    }
    const long result = map(thread, instruction, &headers);

    if (result < 0) {
        return result;
    }
    return copy(thread, file, &headers.data) && copy(thread, file, &headers.code) ? (long)headers.file.e_entry : -errno;
}

long cairn_inject_load(pid_t thread, uint64_t vdso)
{
    char tracer[CAIRN_PATH_BYTES];
    char tools[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    Elf64_Ehdr loaded;
    cairn_elf file;

    if (cairn_peek(thread, CAIRN_ARCH_BARE_START, &loaded, sizeof loaded) == 0 &&
        memcmp(loaded.e_ident, ELFMAG, SELFMAG) == 0) {
        return (long)loaded.e_entry;
    }
    if (!cairn_proc_program(0, tracer) ||
        !cairn_elf_open(&file, cairn_path_join(path, cairn_path_parent(tools, tracer), CAIRN_BARE_NAME))) {
        return -ENOENT;
    }
    const long entry = load_file(thread, vdso, &file);

    cairn_elf_close(&file);
    return entry;
}
