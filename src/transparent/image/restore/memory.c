/* The orders that give a loader the memory of a saved process. */
#include "transparent/image/restore/parts.h"
#include "transparent/image/vdso.h"

#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#define READ_WRITE (PROT_READ | PROT_WRITE)

static void protect(cairn_batch *batch, uint64_t start, uint64_t bytes, uint32_t protection)
{
    CAIRN_BATCH_CALL(batch, "cannot protect its memory", SYS_mprotect, start, bytes, protection);
}

/* While it is still writable. The kernel flushes a page only when that first becomes executable. */
static void flush_code(cairn_batch *batch, uint64_t start, uint64_t bytes)
{
    cairn_batch_add(batch, "", (cairn_order){CAIRN_ORDER_FLUSH, 0, {start, bytes}});
}

/* ---------------------------------------------------------------- the vDSO */

/* The addresses are those of its first part. */
static void move_vdso(cairn_image_restore *restore, uint64_t from, uint64_t to)
{
    for (size_t i = 0; i < restore->vdso.part_count; i++) {
        const uint64_t offset = restore->vdso.parts[i].offset;
        const uint64_t bytes = restore->vdso.parts[i].bytes;

        CAIRN_BATCH_CALL(&restore->batch, "cannot move the vDSO", SYS_mremap, from + offset, bytes, bytes,
                         MREMAP_MAYMOVE | MREMAP_FIXED, to + offset);
    }
}

void cairn_restore_clear(cairn_image_restore *restore, uint64_t vdso)
{
    move_vdso(restore, vdso - restore->vdso.code_offset, restore->tree->loader + CAIRN_LOADER_VDSO);
    cairn_restore_unmap(restore, 0, restore->user_end);
}

/* glibc has the addresses of the functions of the first vDSO, which under another kernel is plain
 * memory. Each gets a jump to a stub in the page before, where that vDSO had its data. */
static void redirect_vdso(cairn_image_restore *restore, const cairn_image_process *process, uint64_t vdso)
{
#define NUMBER_OF(name, number) number,
    static const uint32_t numbers[CAIRN_VDSO_FUNCTIONS] = {CAIRN_ARCH_VDSO_FUNCTIONS(NUMBER_OF)};
    const uint64_t page = process->first_vdso - CAIRN_PAGE_BYTES;
    unsigned char stubs[CAIRN_VDSO_FUNCTIONS][CAIRN_ARCH_VDSO_STUB_BYTES] = {0};
    unsigned char jumps[CAIRN_VDSO_FUNCTIONS][CAIRN_ARCH_JUMP_BYTES];
    cairn_batch *batch = &restore->batch;

    for (size_t i = 0; i < CAIRN_VDSO_FUNCTIONS; i++) {
        const uint64_t stub = page + (i * CAIRN_ARCH_VDSO_STUB_BYTES);
        const uint64_t function = process->first_vdso + process->vdso_functions[i];
        const uint64_t pages = function + CAIRN_ARCH_JUMP_BYTES - process->first_vdso;
        const bool has_new = restore->vdso.functions[i] != 0 && i != CAIRN_VDSO_GETRANDOM;

        cairn_arch_write_vdso_stub(stubs[i], stub, has_new ? vdso + restore->vdso.functions[i] : 0, numbers[i]);
        cairn_arch_write_jump(jumps[i], function, stub);
        if (process->vdso_functions[i] != 0) {
            protect(batch, process->first_vdso, pages, READ_WRITE);
            cairn_batch_fill(batch, function, jumps[i], sizeof jumps[i]);
            flush_code(batch, function, sizeof jumps[i]);
            protect(batch, process->first_vdso, pages, PROT_READ | PROT_EXEC);
        }
    }
    cairn_restore_map(restore,
                      &(cairn_image_mapping){.start = page, .end = process->first_vdso, .protection = READ_WRITE});
    cairn_batch_fill(batch, page, stubs, sizeof stubs);
    flush_code(batch, page, sizeof stubs);
    protect(batch, page, CAIRN_PAGE_BYTES, PROT_READ | PROT_EXEC);
    (void)cairn_batch_execute(batch);
}

/* ---------------------------------------------------------------- mappings */

static void fill(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end)
{
    const bool is_writable = (mapping->protection & PROT_WRITE) != 0;

    if (!is_writable) {
        protect(&restore->batch, start, end - start, READ_WRITE);
    }
    cairn_restore_fill(restore, mapping, start, end);
    if ((mapping->protection & PROT_EXEC) != 0) {
        flush_code(&restore->batch, start, end - start);
    }
    if (!is_writable) {
        protect(&restore->batch, start, end - start, mapping->protection);
    }
}

static void restore_mapping(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    const bool is_the_kernels = mapping->kind == CAIRN_MAPPING_VDSO && restore->has_same_vdso;
    cairn_batch *batch = &restore->batch;

    if (is_the_kernels) {
        for (uint32_t i = 0; i < mapping->run_count; i++) {
            const cairn_image_run *run = restore->run++;

            cairn_image_reader_skip(&restore->reader, run->contents == CAIRN_RUN_OWN ? run->end - run->start : 0);
        }
        return;
    }
    if (cairn_restore_is_inherited(restore, mapping)) {
        protect(batch, mapping->start, mapping->end - mapping->start, mapping->protection);
    } else {
        cairn_restore_map(restore, mapping);
    }
    cairn_restore_advise(restore, mapping);
    for (uint32_t i = 0; i < mapping->run_count; i++) {
        const cairn_image_run *run = restore->run++;

        if (run->contents == CAIRN_RUN_OWN) {
            fill(restore, mapping, run->start, run->end);
        } else if (run->contents == CAIRN_RUN_GUARD && restore->has_guards) {
            CAIRN_BATCH_TRY(batch, SYS_madvise, run->start, run->end - run->start, CAIRN_MADV_GUARD_INSTALL);
        } else if (run->contents == CAIRN_RUN_GUARD) {
            protect(batch, run->start, run->end - run->start, PROT_NONE);
        }
    }
}

/* Gives a process copies of the inherited pages that no fork has brought it. */
static void fill_missing(cairn_image_restore *restore, size_t index, const cairn_image_mapping *mapping,
                         const cairn_image_run *run)
{
    const cairn_image_reader before = restore->reader;
    bool has_moved = false;

    for (; mapping < restore->mapping; mapping++) {
        const cairn_held_pages held =
            cairn_restore_is_inherited(restore, mapping) ? restore->processes[index].held : (cairn_held_pages){0};

        for (uint32_t i = 0; i < mapping->run_count; i++, run++) {
            for (uint64_t at = run->start, end = 0; cairn_run_is_inherited(run) && at < run->end; at = end) {
                if (!cairn_restore_holds(&held, run, at, &end)) {
                    cairn_image_reader_seek(&restore->reader,
                                            restore->image.offsets[CAIRN_SECTION_INHERITED] + cairn_run_offset(run, at),
                                            end - at);
                    fill(restore, mapping, at, end);
                    has_moved = true;
                }
            }
        }
    }
    if (has_moved) {
        cairn_image_reader_seek(&restore->reader, before.position, before.end - before.position);
    }
}

/* The kernel needs these for brk, and shows the command line and the environment by them. It
 * refuses an auxiliary vector that is longer than its own. */
static void set_bounds(cairn_batch *batch, uint64_t scratch, const cairn_image_process *process)
{
    struct prctl_mm_map bounds[2] = {{.exe_fd = UINT32_MAX}};
    const uint64_t auxv = scratch + sizeof bounds;

    _Static_assert(offsetof(struct prctl_mm_map, auxv) == sizeof process->bounds, "the addresses come first");
    memcpy(&bounds[0], process->bounds, sizeof process->bounds);
    bounds[1] = bounds[0];
    bounds[1].auxv = (void *)auxv;
    bounds[1].auxv_size = process->auxv_bytes;
    cairn_batch_fill(batch, scratch, bounds, sizeof bounds);
    cairn_batch_fill(batch, auxv, process->auxv, sizeof process->auxv);
    CAIRN_BATCH_CALL(batch, "cannot set the bounds of its heap", SYS_prctl, PR_SET_MM, PR_SET_MM_MAP, scratch,
                     sizeof *bounds);
    CAIRN_BATCH_TRY(batch, SYS_prctl, PR_SET_MM, PR_SET_MM_MAP, scratch + sizeof *bounds, sizeof *bounds);
    (void)cairn_batch_execute(batch);
}

/* This comes last, because nothing can change a sealed mapping. A kernel before 6.10 has no seals,
 * and programs run without them there. */
static void seal(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    for (; mapping < restore->mapping; mapping++) {
        if ((mapping->advice & CAIRN_ADVICE_SEALED) != 0) {
            CAIRN_BATCH_TRY(&restore->batch, CAIRN_SYS_MSEAL, mapping->start, mapping->end - mapping->start);
        }
    }
}

uint64_t cairn_restore_memory(cairn_image_restore *restore, size_t index)
{
    const cairn_image_process *process = &restore->image.processes[index];
    const cairn_image_mapping *mappings = restore->mapping;
    const cairn_image_run *runs = restore->run;
    const uint64_t parked = restore->tree->loader + CAIRN_LOADER_VDSO;
    uint64_t vdso = parked + restore->vdso.code_offset;

    restore->has_guards = madvise(NULL, 0, CAIRN_MADV_GUARD_INSTALL) == 0;
    cairn_restore_trim(restore, index);
    for (uint32_t i = 0; i < process->mapping_count; i++) {
        restore_mapping(restore, restore->mapping++);
    }
    fill_missing(restore, index, mappings, runs);
    if (restore->has_same_vdso && process->vdso != 0) {
        vdso = process->vdso;
        move_vdso(restore, parked, vdso - restore->vdso.code_offset);
    } else if (!restore->has_same_vdso && process->first_vdso != 0) {
        redirect_vdso(restore, process, vdso);
    }
    seal(restore, mappings);
    set_bounds(&restore->batch, cairn_restore_scratch(restore), process);
    return vdso;
}
