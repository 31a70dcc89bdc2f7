#include "transparent/image/format.h"

#include "foundation/base/array.h"
#include "foundation/base/format.h"
#include "foundation/base/invariant.h"
#include "transparent/image/reader.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>

#define ALIGNMENT      UINT64_C(64)
#define PAGE_SHIFT_MAX 18 /* for pages of 1 GiB */

/* Images have a position in this list, so it is only extended. */
static const char *const ARCHITECTURES[] = {"x86_64", "aarch64"};

/* Where the check is in each array. */
typedef struct cursor {
    const cairn_image *image;
    size_t thread, mapping, run;
    uint64_t page_bytes;
} cursor;

static size_t section_count(const cairn_image_header *header)
{
    return header->version == 1   ? CAIRN_SECTION_PAGES + 1
           : header->version == 2 ? CAIRN_SECTION_SYSTEM_V + 1
                                  : CAIRN_SECTIONS;
}

cairn_image_section cairn_image_section_at(uint32_t version, size_t position)
{
    if (version < 3 || position < CAIRN_SECTION_PAGES) {
        return (cairn_image_section)position;
    }
    return position + 1 < CAIRN_SECTIONS ? (cairn_image_section)(position + 1) : CAIRN_SECTION_PAGES;
}

uint64_t cairn_image_layout(const cairn_image_header *header, uint64_t offsets[CAIRN_SECTIONS])
{
    const size_t count = section_count(header);
    uint64_t end = offsetof(cairn_image_header, bytes) + (count * sizeof *header->bytes);

    for (size_t position = 0; position < count; position++) {
        const cairn_image_section i = cairn_image_section_at(header->version, position);

        if (header->bytes[i] > UINT64_MAX / 2 / CAIRN_SECTIONS) {
            return 0;
        }
        offsets[i] = (end + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
        end = offsets[i] + header->bytes[i];
    }
    return end;
}

/* Whether start and end are those of one or more pages from `low` to `high`. */
static bool is_range(uint64_t start, uint64_t end, uint64_t low, uint64_t high)
{
    return (start | end) % CAIRN_PAGE_BYTES == 0 && low <= start && start < end && end <= high;
}

static bool has_contents(const cairn_image *image, const cairn_image_mapping *mapping, const cairn_image_run *run)
{
    const uint64_t bytes = image->bytes[CAIRN_SECTION_INHERITED];

    return run->contents <= CAIRN_RUN_GUARD ||
           (cairn_run_is_inherited(run) && cairn_mapping_is_private(mapping->kind) && run->contents < bytes &&
            cairn_run_offset(run, run->end) <= bytes);
}

static const char *check_runs(cursor *at, const cairn_image_mapping *mapping)
{
    const bool is_object = mapping->kind == CAIRN_MAPPING_OBJECT;
    uint64_t low = mapping->start;

    if (mapping->run_count > at->image->run_count - at->run ||
        (mapping->run_count > 0 && mapping->kind > CAIRN_MAPPING_FILE && !is_object &&
         !cairn_mapping_is_private_file(mapping->kind))) {
        return "the number of a mapping's runs";
    }
    for (uint32_t i = 0; i < mapping->run_count; i++) {
        const cairn_image_run *run = &at->image->runs[at->run++];

        if (!is_range(run->start, run->end, low, mapping->end) || !has_contents(at->image, mapping, run) ||
            (is_object && mapping->offset + (run->end - mapping->start) > at->image->objects[mapping->source])) {
            return "a run of pages";
        }
        low = run->end;
        at->page_bytes += run->contents == CAIRN_RUN_OWN ? run->end - run->start : 0;
        if (at->page_bytes > at->image->bytes[CAIRN_SECTION_PAGES]) {
            return "the number of pages";
        }
    }
    return NULL;
}

static bool has_source(const cairn_image *image, const cairn_image_mapping *mapping)
{
    switch (mapping->kind) {
    case CAIRN_MAPPING_FILE:
    case CAIRN_MAPPING_SHARED_FILE: /* mmap refuses to write to a file that FILES has as read-only */
    case CAIRN_MAPPING_UNNAMED:
    case CAIRN_MAPPING_PRIVATE_UNNAMED:
        return mapping->source < UINT32_MAX;
    case CAIRN_MAPPING_OBJECT:
        return mapping->source < image->object_count;
    case CAIRN_MAPPING_EXTERNAL:
    case CAIRN_MAPPING_SYSTEM_V: /* cairn_ipc_read checks it */
        return true;
    default:
        return mapping->kind < CAIRN_MAPPING_KINDS && mapping->source == 0 && mapping->offset == 0;
    }
}

static bool contains(const cairn_image_mapping *mapping, uint64_t address, int protection)
{
    return mapping->start <= address && address < mapping->end && (mapping->protection & (uint32_t)protection) != 0;
}

/* A restore may write a jump at each of these places. */
static bool has_vdso_functions(const cairn_image_process *process, const cairn_image_mapping *mapping)
{
    for (size_t i = 0; i < CAIRN_VDSO_FUNCTIONS; i++) {
        if (process->vdso_functions[i] > mapping->end - process->first_vdso - CAIRN_ARCH_JUMP_BYTES) {
            return false;
        }
    }
    return true;
}

static const char *check_mappings(cursor *at, const cairn_image_process *process)
{
    bool has_entry = false;
    bool has_thread = false;
    bool has_control = false;
    bool has_vdso = process->first_vdso == 0;
    uint64_t low = CAIRN_PAGE_BYTES;

    if (process->first_vdso % CAIRN_PAGE_BYTES != 0 || process->vdso % CAIRN_PAGE_BYTES != 0) {
        return "the address of a vDSO";
    }
    for (uint32_t i = 0; i < process->mapping_count; i++) {
        const cairn_image_mapping *mapping = &at->image->mappings[at->mapping++];

        if (!is_range(mapping->start, mapping->end, low, CAIRN_USER_END)) {
            return "the address of a mapping";
        }
        if ((mapping->protection & ~(PROT_READ | PROT_WRITE | PROT_EXEC | CAIRN_ARCH_PROT_LANDING_PADS)) != 0 ||
            mapping->advice >> CAIRN_ADVICE_COUNT != 0 || mapping->offset % CAIRN_PAGE_BYTES != 0 ||
            mapping->offset > INT64_MAX || !has_source(at->image, mapping) ||
            (mapping->kind == CAIRN_MAPPING_VDSO && mapping->start != process->first_vdso)) {
            return "the kind of a mapping";
        }
        const char *wrong = check_runs(at, mapping);
        if (wrong != NULL) {
            return wrong;
        }
        low = mapping->end;
        has_entry |= contains(mapping, process->entry, PROT_EXEC);
        has_thread |= contains(mapping, process->thread_pointer, PROT_WRITE);
        has_control |=
            mapping->kind == CAIRN_MAPPING_CONTROL && mapping->end - mapping->start >= CAIRN_CONTROL_FIRST_BYTES;
        has_vdso |= contains(mapping, process->first_vdso, PROT_EXEC) && has_vdso_functions(process, mapping);
    }
    return has_entry && has_thread && has_control && has_vdso ? NULL : "the agent's place in a process";
}

static const char *check_threads(cursor *at, const cairn_image_process *process)
{
    const cairn_image *image = at->image;

    for (uint32_t i = 0; i < process->thread_count; i++) {
        const cairn_image_thread *thread = &image->threads[at->thread++];

        if (thread->stable <= 0 || thread->stable == image->tree->keeper || thread->previous <= 0 ||
            thread->previous >= CAIRN_ID_LIMIT || thread->library < 0 || thread->affinity >= image->affinity_count) {
            return "a thread";
        }
        for (const cairn_image_thread *other = image->threads; other < thread; other++) {
            if (other->stable == thread->stable || other->previous == thread->previous) {
                return "the id of a thread";
            }
        }
    }
    return NULL;
}

static bool is_ending(int status)
{
    return (status & ~0xff00) == 0 ||
           ((status & ~0xff) == 0 && WTERMSIG(status) > 0 && WTERMSIG(status) < NSIG &&
            !(WTERMSIG(status) >= SIGCHLD && WTERMSIG(status) <= SIGURG) && WTERMSIG(status) != SIGWINCH);
}

static const char *check_process(cursor *at, size_t index)
{
    const cairn_image *image = at->image;
    const cairn_image_process *process = &image->processes[index];
    const bool is_top = process->parent == CAIRN_IMAGE_NONE;

    if ((!is_top &&
         (process->parent >= index || (image->processes[process->parent].flags & CAIRN_PROCESS_ZOMBIE) != 0)) ||
        (process->group != CAIRN_IMAGE_NONE && process->group >= image->process_count) ||
        process->flags > CAIRN_PROCESS_FLAGS) {
        return "the place of a process in the tree";
    }
    if (process->thread_count < ((process->flags & CAIRN_PROCESS_MAIN_EXITED) != 0 ? 2 : 1) ||
        process->thread_count > image->thread_count - at->thread ||
        process->mapping_count > image->mapping_count - at->mapping) {
        return "the number of a process's threads or mappings";
    }
    const char *wrong = check_threads(at, process);
    if (wrong != NULL) {
        return wrong;
    }
    if ((process->flags & CAIRN_PROCESS_ZOMBIE) != 0) {
        return !is_top && process->thread_count == 1 && process->mapping_count == 0 && is_ending(process->wait_status)
                   ? NULL
                   : "a process that has ended";
    }
    if (process->directory[0] != '/' || memchr(process->directory, '\0', sizeof process->directory) == NULL ||
        process->auxv_bytes > sizeof process->auxv || process->own_limits >> CAIRN_IMAGE_LIMITS != 0) {
        return "the attributes of a process";
    }
    return check_mappings(at, process);
}

static const char *check_preloads(const cairn_image *image)
{
    uint64_t left = image->bytes[CAIRN_SECTION_INHERITED];

    for (size_t i = 0; i < image->preload_count; i++) {
        const cairn_image_preload *preload = &image->preloads[i];
        const cairn_image_mapping *mapping =
            preload->mapping < image->mapping_count ? &image->mappings[preload->mapping] : NULL;

        if (mapping == NULL || !cairn_mapping_is_private(mapping->kind) || preload->child >= image->process_count ||
            !is_range(preload->start, preload->end, mapping->start, mapping->end) ||
            (i > 0 && preload[-1].child == preload->child && preload[-1].end > preload->start) ||
            preload->end - preload->start > left) {
            return "a range of inherited pages";
        }
        left -= preload->end - preload->start;
    }
    return left == 0 ? NULL : "the number of inherited pages";
}

/* Returns what is wrong, or NULL. */
static const char *check(const cairn_image *image)
{
    cursor at = {.image = image};
    const char *wrong = NULL;

    /* The keeper has an entry in the table of ids too. */
    if (image->process_count == 0 || image->thread_count >= CAIRN_CONTROL_THREADS || image->tree->keeper <= 0) {
        return "the tree";
    }
    for (size_t i = 0; i < image->object_count; i++) {
        wrong = image->objects[i] > INT64_MAX ? "the size of shared memory" : wrong;
    }
    for (size_t i = 0; wrong == NULL && i < image->process_count; i++) {
        wrong = check_process(&at, i);
    }
    if (wrong == NULL && (at.thread != image->thread_count || at.mapping != image->mapping_count ||
                          at.run != image->run_count || at.page_bytes != image->bytes[CAIRN_SECTION_PAGES])) {
        return "the size of a section";
    }
    return wrong != NULL ? wrong : check_preloads(image);
}

static cairn_status damaged(cairn_error *error, const char *what)
{
    return cairn_fail(error, CAIRN_E_CORRUPT, "the process image is damaged: %s is wrong", what);
}

cairn_image_machine cairn_image_this_machine(void)
{
    cairn_image_machine own = {.page_shift = (uint16_t)__builtin_ctzll(CAIRN_PAGE_BYTES / CAIRN_LEAST_PAGE_BYTES)};

    while (strcmp(ARCHITECTURES[own.architecture], CAIRN_ARCH_PLATFORM) != 0) {
        own.architecture++;
        CAIRN_ASSERT(own.architecture < CAIRN_COUNT_OF(ARCHITECTURES));
    }
    return own;
}

cairn_status cairn_image_check_machine(cairn_image_machine saved, cairn_error *error)
{
    const cairn_image_machine own = cairn_image_this_machine();
    const bool is_same_architecture = saved.architecture == own.architecture;

    if (saved.page_shift > PAGE_SHIFT_MAX) {
        return damaged(error, "its page size");
    }
    if (is_same_architecture && saved.page_shift == own.page_shift) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "the program ran on %s with pages of %u KiB, and this host is %s with pages of %u KiB; resume it "
                      "on a host with the same %spage size",
                      saved.architecture < CAIRN_COUNT_OF(ARCHITECTURES) ? ARCHITECTURES[saved.architecture]
                                                                         : "an unknown architecture",
                      4U << saved.page_shift, CAIRN_ARCH_PLATFORM, 4U << own.page_shift,
                      is_same_architecture ? "" : "architecture and ");
}

static cairn_status read_header(cairn_image *image, const cairn_byte_source *source, uint64_t bytes, cairn_error *error)
{
    cairn_image_header header = {0};
    cairn_status status =
        bytes >= sizeof header ? cairn_image_copy(source, 0, sizeof header, &header, error) : CAIRN_OK;

    if (status != CAIRN_OK) {
        return status;
    }
    if (memcmp(header.magic, CAIRN_IMAGE_MAGIC, sizeof header.magic) != 0 || header.version == 0) {
        return damaged(error, "its header");
    }
    if (header.version > CAIRN_IMAGE_VERSION) {
        return cairn_format_check("the process image", header.version, CAIRN_IMAGE_VERSION, error);
    }
    status = cairn_image_check_machine(header.machine, error);
    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_image_layout(&header, image->offsets) != bytes ||
        header.bytes[CAIRN_SECTION_TREE] < sizeof(cairn_image_tree) ||
        (header.bytes[CAIRN_SECTION_TREE] > sizeof(cairn_image_tree)) != (header.version == 4)) {
        return damaged(error, "its size");
    }
    for (size_t i = 0; i < section_count(&header); i++) {
        image->bytes[i] = header.bytes[i];
    }
    return CAIRN_OK;
}

static cairn_status read_sections(cairn_image *image, const cairn_byte_source *source, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (cairn_image_section i = 0; i < CAIRN_SECTIONS && status == CAIRN_OK; i++) {
        if (!cairn_image_is_bulk(i)) {
            image->sections[i] = malloc(image->bytes[i] + 1);
            status = image->sections[i] != NULL
                         ? cairn_image_copy(source, image->offsets[i], image->bytes[i], image->sections[i], error)
                         : cairn_fail(error, CAIRN_E_NOMEM, "no memory to read a process image");
        }
    }
    return status;
}

static void *array_of(const cairn_image *image, cairn_image_section section, size_t item_bytes, size_t *count,
                      bool *is_whole)
{
    *count = image->bytes[section] / item_bytes;
    *is_whole &= image->bytes[section] % item_bytes == 0;
    return image->sections[section];
}

cairn_status cairn_image_parse(cairn_image *image, const cairn_byte_source *source, uint64_t bytes, cairn_error *error)
{
    cairn_image read = {0};
    cairn_status status = read_header(&read, source, bytes, error);
    bool ok = true;

    status = status == CAIRN_OK ? read_sections(&read, source, error) : status;
    if (status == CAIRN_OK) {
        read.tree = array_of(&read, CAIRN_SECTION_TREE, 1, &(size_t){0}, &ok);
        read.processes = array_of(&read, CAIRN_SECTION_PROCESSES, sizeof *read.processes, &read.process_count, &ok);
        read.threads = array_of(&read, CAIRN_SECTION_THREADS, sizeof *read.threads, &read.thread_count, &ok);
        read.mappings = array_of(&read, CAIRN_SECTION_MAPPINGS, sizeof *read.mappings, &read.mapping_count, &ok);
        read.runs = array_of(&read, CAIRN_SECTION_RUNS, sizeof *read.runs, &read.run_count, &ok);
        read.objects = array_of(&read, CAIRN_SECTION_OBJECTS, sizeof *read.objects, &read.object_count, &ok);
        read.affinities = array_of(&read, CAIRN_SECTION_AFFINITIES, sizeof *read.affinities, &read.affinity_count, &ok);
        read.preloads = array_of(&read, CAIRN_SECTION_PRELOADS, sizeof *read.preloads, &read.preload_count, &ok);
        const char *wrong = ok ? check(&read) : "the size of a section";
        status = wrong == NULL ? CAIRN_OK : damaged(error, wrong);
    }
    if (status == CAIRN_OK) {
        *image = read;
    } else {
        cairn_image_release(&read);
    }
    return status;
}

void cairn_image_release(cairn_image *image)
{
    for (size_t i = 0; i < CAIRN_SECTIONS; i++) {
        free(image->sections[i]);
    }
    *image = (cairn_image){0};
}
