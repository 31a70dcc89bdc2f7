/* The orders that give a loader the memory of a saved process. */
#include "foundation/base/fail.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/restore/parts.h"
#include "transparent/image/vdso.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The headers of Linux 4.18 lack these. */
#define ADVICE_POPULATE_WRITE 23
#define ADVICE_GUARD_INSTALL  102

#define READ_WRITE     (PROT_READ | PROT_WRITE)
#define POPULATE_BYTES (16 * CAIRN_PAGE_BYTES) /* from here on, one call is faster than a fault for each page */
#define STUB_BYTES     32

/* Adjacent mappings are merged, and the kernel's heuristic might refuse as one what it granted in
 * parts. */
static void map_anonymous(cairn_batch *batch, uint64_t start, uint64_t bytes, uint32_t protection, uint64_t flags)
{
    CAIRN_BATCH_CALL(batch, "cannot map its memory", SYS_mmap, start, bytes, protection,
                     MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | flags, UINT64_MAX);
}

static void protect(cairn_batch *batch, uint64_t start, uint64_t bytes, uint32_t protection)
{
    CAIRN_BATCH_CALL(batch, "cannot protect its memory", SYS_mprotect, start, bytes, protection);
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
    cairn_batch *batch = &restore->batch;

    move_vdso(restore, vdso - restore->vdso.code_offset, CAIRN_LOADER_VDSO);
    CAIRN_BATCH_CALL(batch, "cannot unmap memory", SYS_munmap, CAIRN_LOADER_END, CAIRN_USER_END - CAIRN_LOADER_END);
    map_anonymous(batch, CAIRN_LOADER_SCRATCH, CAIRN_LOADER_VDSO - CAIRN_LOADER_SCRATCH, READ_WRITE, 0);
}

/* A stub has a jump to this kernel's function, and behind it a system call for when there is none.
 * A thread may have been stopped in either, so their places are fixed. */
static void write_stub(unsigned char *stub, uint64_t target, uint32_t number)
{
    static const unsigned char jump[] = {0xff, 0x25, 0, 0, 0, 0};             /* jmp *0(%rip) */
    static const unsigned char call[] = {0xb8, 0, 0, 0, 0, 0x0f, 0x05, 0xc3}; /* mov $0, %eax; syscall; ret */
    unsigned char *second = stub + (STUB_BYTES / 2);

    memcpy(stub, jump, sizeof jump);
    memcpy(stub + sizeof jump, &target, sizeof target);
    memcpy(second, call, sizeof call);
    memcpy(second + 1, &number, sizeof number);
}

/* glibc has the addresses of the functions of the first vDSO, which under another kernel is plain
 * memory. Each gets a jump to a stub in the page before, where that vDSO had its data. */
static void redirect_vdso(cairn_image_restore *restore, const cairn_image_process *process, uint64_t vdso)
{
    static const uint32_t numbers[CAIRN_VDSO_FUNCTIONS] = {SYS_clock_gettime, SYS_gettimeofday, SYS_time,
                                                           SYS_getcpu,        SYS_clock_getres, SYS_getrandom};
    const uint64_t page = process->first_vdso - CAIRN_PAGE_BYTES;
    unsigned char stubs[CAIRN_VDSO_FUNCTIONS][STUB_BYTES] = {0};
    unsigned char jumps[CAIRN_VDSO_FUNCTIONS][CAIRN_VDSO_JUMP_BYTES];
    cairn_batch *batch = &restore->batch;

    for (size_t i = 0; i < CAIRN_VDSO_FUNCTIONS; i++) {
        const uint64_t stub = page + (i * STUB_BYTES);
        const uint64_t function = process->first_vdso + process->vdso_functions[i];
        const uint64_t pages = function + CAIRN_VDSO_JUMP_BYTES - process->first_vdso;
        const uint32_t distance = (uint32_t)(stub - (function + CAIRN_VDSO_JUMP_BYTES));
        const bool has_new = restore->vdso.functions[i] != 0 && i != CAIRN_VDSO_GETRANDOM;

        write_stub(stubs[i], has_new ? vdso + restore->vdso.functions[i] : stub + (STUB_BYTES / 2), numbers[i]);
        jumps[i][0] = 0xe9;
        memcpy(&jumps[i][1], &distance, sizeof distance);
        if (process->vdso_functions[i] != 0) {
            protect(batch, process->first_vdso, pages, READ_WRITE);
            cairn_batch_fill(batch, function, jumps[i], sizeof jumps[i]);
            protect(batch, process->first_vdso, pages, PROT_READ | PROT_EXEC);
        }
    }
    map_anonymous(batch, page, CAIRN_PAGE_BYTES, READ_WRITE, 0);
    cairn_batch_fill(batch, page, stubs, sizeof stubs);
    protect(batch, page, CAIRN_PAGE_BYTES, PROT_READ | PROT_EXEC);
    (void)cairn_batch_execute(batch);
}

/* ---------------------------------------------------------------- mappings */

int cairn_restore_source(const cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    switch (mapping->kind) {
    case CAIRN_MAPPING_FILE:
    case CAIRN_MAPPING_SHARED_FILE:
        return mapping->source < restore->files.count ? restore->files.fds[mapping->source] : -1;
    case CAIRN_MAPPING_OBJECT:
        return restore->objects[mapping->source];
    case CAIRN_MAPPING_UNNAMED:
    case CAIRN_MAPPING_PRIVATE_UNNAMED:
        return cairn_descriptors_unnamed(restore->descriptors, (uint32_t)mapping->source);
    case CAIRN_MAPPING_EXTERNAL:
        return cairn_tree_find_external(restore->options->externals, mapping->source);
    case CAIRN_MAPPING_CONTROL:
        return restore->tree->control_fd;
    default:
        return -1;
    }
}

cairn_status cairn_restore_open_sources(cairn_image_restore *restore, cairn_error *error)
{
    const cairn_image *image = &restore->image;

    for (size_t i = 0; i < image->object_count; i++) {
        restore->objects[i] = memfd_create("cairn-shared", MFD_CLOEXEC);
        if (restore->objects[i] < 0 || ftruncate(restore->objects[i], (off_t)image->objects[i]) != 0) {
            return cairn_fail_errno(error, errno, "the program's shared memory", "cannot be created");
        }
    }
    cairn_restore_seek(restore, CAIRN_SECTION_UNNAMED);
    const cairn_status status =
        cairn_descriptors_open(restore->descriptors, restore->options->externals, &restore->reader, error);
    for (size_t kind = 0; status == CAIRN_OK && kind < CAIRN_DESCRIPTORS_WARNINGS; kind++) {
        const char *text = cairn_descriptors_warning(restore->descriptors, kind);

        if (text[0] != '\0') {
            cairn_restore_warn(restore, "%s", text);
        }
    }
    for (size_t i = 0; status == CAIRN_OK && i < image->mapping_count; i++) {
        const cairn_image_mapping *mapping = &image->mappings[i];

        if (mapping->kind >= CAIRN_MAPPING_FILE && mapping->kind != CAIRN_MAPPING_SYSTEM_V &&
            cairn_restore_source(restore, mapping) < 0) {
            return mapping->kind == CAIRN_MAPPING_EXTERNAL
                       ? cairn_fail(error, CAIRN_E_MISMATCH,
                                    "the program had mapped external %llu, which it does not get now",
                                    (unsigned long long)mapping->source)
                       : cairn_fail(error, CAIRN_E_CORRUPT,
                                    "the process image is damaged: the file of a mapping is wrong");
        }
    }
    return status;
}

static void map(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
    cairn_batch *batch = &restore->batch;
    const uint64_t bytes = mapping->end - mapping->start;

    if (mapping->kind == CAIRN_MAPPING_SYSTEM_V) {
        cairn_ipc_attach(restore, mapping);
        return;
    }
    if (mapping->kind < CAIRN_MAPPING_FILE) {
        map_anonymous(batch, mapping->start, bytes, mapping->protection,
                      mapping->kind == CAIRN_MAPPING_STACK ? MAP_GROWSDOWN : 0);
        return;
    }
    const uint64_t flags =
        MAP_FIXED | MAP_NORESERVE | (cairn_mapping_is_private_file(mapping->kind) ? MAP_PRIVATE : MAP_SHARED);
    const uint64_t fd = cairn_batch_descriptor(batch, cairn_restore_source(restore, mapping));
    cairn_batch_add(
        batch, "cannot map one of its files",
        (cairn_order){CAIRN_ORDER_MAP, 0, {mapping->start, bytes, mapping->protection, flags, fd, mapping->offset}});
}

static void restore_run(cairn_image_restore *restore, const cairn_image_mapping *mapping, const cairn_image_run *run)
{
    const bool is_writable = (mapping->protection & PROT_WRITE) != 0;
    const uint64_t bytes = run->end - run->start;
    cairn_batch *batch = &restore->batch;

    if (run->is_guard) {
        if (restore->has_guards) {
            CAIRN_BATCH_TRY(batch, SYS_madvise, run->start, bytes, ADVICE_GUARD_INSTALL);
        } else {
            protect(batch, run->start, bytes, PROT_NONE);
        }
        return;
    }
    if (!is_writable) {
        protect(batch, run->start, bytes, READ_WRITE);
    }
    if (bytes >= POPULATE_BYTES) {
        CAIRN_BATCH_TRY(batch, SYS_madvise, run->start, bytes, ADVICE_POPULATE_WRITE);
    }
    for (uint64_t at = run->start, count = 0; at < run->end; at += count) {
        const unsigned char *data = NULL;

        count = run->end - at;
        if (cairn_image_reader_is_empty(&restore->reader)) {
            (void)cairn_batch_execute(batch);
        }
        if (batch->status != CAIRN_OK ||
            (batch->status = cairn_image_reader_next(&restore->reader, &data, &count, batch->error)) != CAIRN_OK) {
            return;
        }
        cairn_batch_fill(batch, at, data, count);
    }
    if (!is_writable) {
        protect(batch, run->start, bytes, mapping->protection);
    }
}

static void restore_mapping(cairn_image_restore *restore, const cairn_image_mapping *mapping)
{
#define ADVICE(name, advice) advice,
    static const int advice[CAIRN_ADVICE_COUNT] = {CAIRN_ADVICE_LIST(ADVICE)};
    const uint64_t bytes = mapping->end - mapping->start;
    const bool is_the_kernels = mapping->kind == CAIRN_MAPPING_VDSO && restore->has_same_vdso;

    if (is_the_kernels) {
        for (uint32_t i = 0; i < mapping->run_count; i++, restore->run++) {
            cairn_image_reader_skip(&restore->reader,
                                    restore->run->is_guard ? 0 : restore->run->end - restore->run->start);
        }
        return;
    }
    map(restore, mapping);
    for (size_t i = 0; i < CAIRN_ADVICE_COUNT; i++) {
        if ((mapping->advice >> i & 1) != 0 && advice[i] >= 0) {
            CAIRN_BATCH_TRY(&restore->batch, SYS_madvise, mapping->start, bytes, (uint64_t)advice[i]);
        } else if ((mapping->advice >> i & 1) != 0) {
            CAIRN_BATCH_TRY(&restore->batch, SYS_mlock2, mapping->start, bytes, MLOCK_ONFAULT);
        }
    }
    for (uint32_t i = 0; i < mapping->run_count; i++) {
        restore_run(restore, mapping, restore->run++);
    }
}

/* The kernel needs these for brk, and shows the command line and the environment by them. It
 * refuses an auxiliary vector that is longer than its own. */
static void set_bounds(cairn_batch *batch, const cairn_image_process *process)
{
    struct prctl_mm_map bounds[2] = {{.exe_fd = UINT32_MAX}};
    const uint64_t auxv = CAIRN_LOADER_SCRATCH + sizeof bounds;

    _Static_assert(offsetof(struct prctl_mm_map, auxv) == sizeof process->bounds, "the addresses come first");
    memcpy(&bounds[0], process->bounds, sizeof process->bounds);
    bounds[1] = bounds[0];
    bounds[1].auxv = (void *)auxv;
    bounds[1].auxv_size = process->auxv_bytes;
    cairn_batch_fill(batch, CAIRN_LOADER_SCRATCH, bounds, sizeof bounds);
    cairn_batch_fill(batch, auxv, process->auxv, sizeof process->auxv);
    CAIRN_BATCH_CALL(batch, "cannot set the bounds of its heap", SYS_prctl, PR_SET_MM, PR_SET_MM_MAP,
                     CAIRN_LOADER_SCRATCH, sizeof *bounds);
    CAIRN_BATCH_TRY(batch, SYS_prctl, PR_SET_MM, PR_SET_MM_MAP, CAIRN_LOADER_SCRATCH + sizeof *bounds, sizeof *bounds);
    (void)cairn_batch_execute(batch);
}

uint64_t cairn_restore_memory(cairn_image_restore *restore, const cairn_image_process *process)
{
    uint64_t vdso = CAIRN_LOADER_VDSO + restore->vdso.code_offset;

    restore->has_guards = madvise(NULL, 0, ADVICE_GUARD_INSTALL) == 0;
    for (uint32_t i = 0; i < process->mapping_count; i++) {
        restore_mapping(restore, restore->mapping++);
    }
    if (restore->has_same_vdso && process->vdso >= CAIRN_LOADER_END) {
        vdso = process->vdso;
        move_vdso(restore, CAIRN_LOADER_VDSO, vdso - restore->vdso.code_offset);
    } else if (!restore->has_same_vdso && process->first_vdso != 0) {
        redirect_vdso(restore, process, vdso);
    }
    set_bounds(&restore->batch, process);
    return vdso;
}
