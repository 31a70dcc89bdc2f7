/* Decides how each mapping of a stopped process is saved, or refuses it. `classify` takes a line of
 * /proc/PID/smaps, and chooses where a restore will get the mapping's contents from:
 *
 *   anonymous memory              its pages are in the image
 *   a private mapping of a file   the file, and the pages that the process has changed
 *   a shared mapping of a file    the file, which the journal rolls back
 *   shared memory without a name  an object, whose pages are in the image once for all processes
 *
 * Memory that no restore could bring back is refused with advice for the user, such as that of a
 * device, or memory without a name that a process outside the tree shares. */
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/links.h"
#include "foundation/os/proc.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/host/caches.h"
#include "transparent/image/host/files.h"
#include "transparent/image/ipc/ipc.h"
#include "transparent/image/loader/orders.h"

#include <fcntl.h>
#include <sys/mman.h>

typedef struct process_capture {
    cairn_image_capture *capture;
    size_t index;
    pid_t pid;
    cairn_page_map pages;
    bool has_loader;
} process_capture;

/* Memory that the kernel shows as a file, though no process can open it. */
static bool is_anonymous(const cairn_maps_entry *entry)
{
    return entry->inode.number == 0 || cairn_starts_with(entry->path, "/dev/zero") ||
           cairn_starts_with(entry->path, "/anon_hugepage") || cairn_starts_with(entry->path, "[anon_shmem:");
}

/* Returns what the mapping is, if that cannot be saved. */
static const char *obstacle(const cairn_maps_entry *entry)
{
    const char *path = entry->path;

    if (strstr(path, "[io_uring]") != NULL || cairn_starts_with(path, "/[aio]")) {
        return "a ring for asynchronous input and output (POSIX aio and plain reads and writes can be saved)";
    }
    if (cairn_starts_with(path, "/dev/nvidia") || cairn_starts_with(path, "/dev/kfd") ||
        cairn_starts_with(path, "/dev/dri/")) {
        return "the memory of a GPU (" CAIRN_GPU_CURE ")";
    }
    if ((cairn_starts_with(path, "/dev/") && !cairn_starts_with(path, "/dev/shm/") &&
         !cairn_starts_with(path, "/dev/hugepages/") && !is_anonymous(entry)) ||
        cairn_starts_with(path, "anon_inode:") || cairn_maps_has_flag(entry, "io") ||
        cairn_maps_has_flag(entry, "pf")) {
        return "the memory of a device (let it unmap that between uses)";
    }
    if (cairn_maps_has_flag(entry, "um") || cairn_maps_has_flag(entry, "uw") || cairn_maps_has_flag(entry, "ui")) {
        return "memory under userfaultfd (turn off the feature that handles its page faults)";
    }
    if (cairn_maps_has_flag(entry, "ss")) {
        return "a shadow stack (GLIBC_TUNABLES=glibc.cpu.hwcaps=-SHSTK turns it off)";
    }
    if (cairn_maps_has_flag(entry, "mt")) {
        return "memory with tags (MTE; GLIBC_TUNABLES=glibc.mem.tagging=0 turns them off for malloc)";
    }
    if (entry->has_key && cairn_full_protection(entry) != PROT_EXEC) {
        return "memory with a protection key (let it use mprotect instead of pkey_mprotect)";
    }
    if (entry->end > CAIRN_USER_END) {
        return "memory above the usual address space (let it call mmap without so high an address)";
    }
    return NULL;
}

static cairn_status refuse(const process_capture *from, const cairn_maps_entry *entry, const char *what)
{
    return cairn_tree_fail(from->capture->error, CAIRN_E_STATE, from->pid, "has mapped %s%s%s", what,
                           entry->path[0] != '\0' ? ": " : "", entry->path);
}

/* ---------------------------------------------------------------- shared memory */

static bool is_in_tree(const cairn_tree *tree, pid_t pid)
{
    for (size_t i = 0; i < tree->process_count; i++) {
        if (tree->processes[i].pid == pid) {
            return true;
        }
    }
    return false;
}

/* Ranks may have opened shared memory and then removed its name. The search is long, so it is made
 * once. */
static bool is_shared_outside(cairn_tree *tree, const cairn_maps_entry *entry)
{
    for (size_t i = 0; i < tree->unshared_count; i++) {
        if (cairn_is_same_inode(tree->unshared[i], entry->inode)) {
            return false;
        }
    }
    CAIRN_PROC_EACH(pid) {
        if (!is_in_tree(tree, pid) && cairn_maps_shares(pid, entry->inode)) {
            return true;
        }
    }
    if (CAIRN_RESERVE(tree->unshared, tree->unshared_capacity, tree->unshared_count + 1)) {
        tree->unshared[tree->unshared_count++] = entry->inode;
    }
    return false;
}

/* The pages behind the end of a mapped file cannot be read. */
static uint64_t readable_end(const process_capture *from, const cairn_maps_entry *entry)
{
    uint64_t low = entry->start;
    uint64_t high = entry->end;
    char byte = 0;

    for (uint64_t page = high - CAIRN_PAGE_BYTES; low < high;
         page = low + ((high - low) / CAIRN_PAGE_BYTES / 2 * CAIRN_PAGE_BYTES)) {
        if (cairn_tree_read(from->capture->tree, from->index, &byte, page, 1)) {
            low = page + CAIRN_PAGE_BYTES;
        } else {
            high = page;
        }
    }
    return low;
}

/* Each range of an object is saved with the first mapping of it. */
static cairn_status add_object(const process_capture *from, const cairn_maps_entry *entry, cairn_image_mapping *mapping)
{
    cairn_image_capture *capture = from->capture;
    cairn_pack *objects = &capture->sections[CAIRN_SECTION_OBJECTS];
    cairn_capture_share share = {entry->inode, objects->bytes / sizeof(uint64_t), entry->offset,
                                 readable_end(from, entry) - entry->start};
    bool is_saved = false;

    for (const cairn_capture_share *other = capture->shares; other < capture->shares + capture->share_count; other++) {
        if (cairn_is_same_inode(other->inode, share.inode)) {
            share.object = other->object;
            is_saved |= other->offset <= share.offset && share.offset + share.bytes <= other->offset + other->bytes;
        }
    }
    if (share.object == objects->bytes / sizeof(uint64_t)) {
        cairn_pack_u64(objects, 0);
    }
    if (!cairn_pack_ok(objects) || !CAIRN_RESERVE(capture->shares, capture->share_capacity, capture->share_count + 1)) {
        return cairn_fail(capture->error, CAIRN_E_NOMEM, "no memory to list the program's shared memory");
    }
    mapping->kind = CAIRN_MAPPING_OBJECT;
    mapping->source = share.object;
    if (!is_saved) {
        uint64_t *size = (uint64_t *)(void *)objects->data + share.object;

        *size = share.offset + share.bytes > *size ? share.offset + share.bytes : *size;
        capture->shares[capture->share_count++] = share;
        cairn_capture_object_pages(capture, from->index, entry, mapping, entry->start + share.bytes);
    }
    return CAIRN_OK;
}

static cairn_status add_written(const process_capture *from, const cairn_maps_entry *entry, const char *path,
                                cairn_image_mapping *mapping)
{
    cairn_image_capture *capture = from->capture;
    uint32_t index = CAIRN_MAPPED_FILES_NONE;
    const cairn_status status =
        cairn_mapped_files_add(capture->files, path, entry->inode.number, &index, capture->error);

    if (status != CAIRN_OK || index == CAIRN_MAPPED_FILES_NONE) {
        return status != CAIRN_OK
                   ? status
                   : refuse(from, entry, "a file for writing that cannot be read (give its owner that permission)");
    }
    cairn_mapped_files_set_written(capture->files, index);
    mapping->kind = CAIRN_MAPPING_SHARED_FILE;
    mapping->source = index;
    return CAIRN_OK;
}

/* Shared memory that has no name, or that the process could write to. */
static cairn_status add_shared(const process_capture *from, const cairn_maps_entry *entry, cairn_image_mapping *mapping)
{
    char path[CAIRN_PATH_BYTES];
    uint32_t unnamed = 0;

    if (!is_anonymous(entry) && cairn_link_find(entry->path, entry->inode.number, path)) {
        return add_written(from, entry, path, mapping);
    }
    if (!is_anonymous(entry) && !cairn_link_is_removed(entry->path)) {
        return refuse(from, entry,
                      "a file for writing that cannot be found by its path (keep the file where the job can open it)");
    }
    if (!is_anonymous(entry) && is_shared_outside(from->capture->tree, entry)) {
        return refuse(from, entry,
                      "memory that it shares with another process (ranks can share a file that keeps its name, or a "
                      "window of MPI_Win_allocate_shared)");
    }
    if (cairn_descriptors_find_unnamed(from->capture->descriptors, entry->path, entry->inode.device,
                                       entry->inode.number, &unnamed)) {
        mapping->kind = CAIRN_MAPPING_UNNAMED;
        mapping->source = unnamed;
        return CAIRN_OK;
    }
    return add_object(from, entry, mapping);
}

/* Whether it is the control block or an external. A further descriptor is mapped like any other file,
 * and so is standard input if the mapping can write to it. */
static bool find_provided(const cairn_image_capture *capture, const cairn_maps_entry *entry,
                          cairn_image_mapping *mapping)
{
    if (cairn_is_same_inode(entry->inode, capture->control)) {
        mapping->kind = CAIRN_MAPPING_CONTROL;
        return true;
    }
    for (size_t i = 0; i < capture->external_count; i++) {
        const uint64_t id = capture->externals[i].id;
        const bool is_own = id >= CAIRN_FURTHER_EXTERNAL || (id == 0 && cairn_maps_has_flag(entry, "sh"));

        if (!is_own && cairn_is_same_inode(entry->inode, capture->externals[i].inode)) {
            mapping->kind = CAIRN_MAPPING_EXTERNAL;
            mapping->source = capture->externals[i].id;
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- all mappings */

static cairn_status add_own_pages(process_capture *from, const cairn_maps_entry *entry, cairn_image_mapping *mapping)
{
    return cairn_capture_own_pages(from->capture, &from->pages, entry, mapping)
               ? CAIRN_OK
               : cairn_capture_fail_reading(from->capture, from->index, "pages");
}

static cairn_status add_file(process_capture *from, const cairn_maps_entry *entry, cairn_image_mapping *mapping)
{
    cairn_image_capture *capture = from->capture;
    char other[CAIRN_PATH_BYTES];
    const bool has_other = entry->is_shared && cairn_link_is_removed(entry->path) &&
                           cairn_link_find(entry->path, entry->inode.number, other);
    uint32_t index = CAIRN_MAPPED_FILES_NONE;
    const cairn_status status = cairn_mapped_files_add(capture->files, has_other ? other : entry->path,
                                                       entry->inode.number, &index, capture->error);

    if (status != CAIRN_OK) {
        return status;
    }
    /* The mapping shows what is written through a descriptor. */
    if (index == CAIRN_MAPPED_FILES_NONE &&
        cairn_descriptors_find_unnamed(capture->descriptors, entry->path, entry->inode.device, entry->inode.number,
                                       &index)) {
        mapping->kind = entry->is_shared ? CAIRN_MAPPING_UNNAMED : CAIRN_MAPPING_PRIVATE_UNNAMED;
        mapping->source = index;
        return entry->is_shared ? CAIRN_OK : add_own_pages(from, entry, mapping);
    }
    if (index == CAIRN_MAPPED_FILES_NONE) {
        const uint64_t end = readable_end(from, entry);

        mapping->offset = 0;
        cairn_capture_object_pages(capture, from->index, entry, mapping, end);
        cairn_capture_run(capture, mapping, (cairn_image_run){end, entry->end, CAIRN_RUN_GUARD});
        return CAIRN_OK;
    }
    mapping->kind = entry->is_shared ? CAIRN_MAPPING_SHARED_FILE : CAIRN_MAPPING_FILE;
    mapping->source = index;
    return entry->is_shared ? CAIRN_OK : add_own_pages(from, entry, mapping);
}

/* Sets the kind, the source and the runs of a mapping that begins as an anonymous one. */
static cairn_status classify(process_capture *from, const cairn_maps_entry *entry, cairn_image_mapping *mapping)
{
    const char *path = entry->path;

    if (entry->is_shared && find_provided(from->capture, entry, mapping)) {
        return CAIRN_OK;
    }
    /* "dp": the kernel may drop these pages at any time. glibc has the state of getrandom in them.
     * The clients of nscd and sssd take a cache of zeros for an old one, and ask again. */
    if ((entry->is_shared &&
         (cairn_starts_with(path, "/memfd:" CAIRN_TREE_DISPOSABLE " ") || cairn_is_name_cache(path))) ||
        cairn_maps_has_flag(entry, "dp")) {
        mapping->offset = 0;
        return CAIRN_OK;
    }
    if (obstacle(entry) != NULL) {
        return refuse(from, entry, obstacle(entry));
    }
    if (cairn_starts_with(path, "/SYSV")) {
        return cairn_ipc_add_mapping(from->capture, from->index, entry, mapping);
    }
    if (strcmp(path, "[vdso]") == 0) {
        mapping->kind = CAIRN_MAPPING_VDSO;
        cairn_capture_run(from->capture, mapping, (cairn_image_run){entry->start, entry->end, CAIRN_RUN_OWN});
        return CAIRN_OK;
    }
    if (entry->is_shared &&
        (cairn_maps_has_flag(entry, "sh") || is_anonymous(entry) || cairn_starts_with(path, "/memfd:"))) {
        return add_shared(from, entry, mapping);
    }
    if (!is_anonymous(entry)) {
        return add_file(from, entry, mapping);
    }
    mapping->offset = 0;
    mapping->kind = cairn_maps_has_flag(entry, "gd") ? CAIRN_MAPPING_STACK : CAIRN_MAPPING_ANONYMOUS;
    return add_own_pages(from, entry, mapping);
}

static uint32_t advice_of(const cairn_maps_entry *entry)
{
#define NAME(name, advice) name,
    static const char *const names[CAIRN_ADVICE_COUNT] = {CAIRN_ADVICE_LIST(NAME)};
    uint32_t advice = 0;

    for (unsigned i = 0; i < CAIRN_ADVICE_COUNT; i++) {
        advice |= cairn_maps_has_flag(entry, names[i]) ? 1U << i : 0;
    }
    return advice;
}

/* What the kernel or the loader maps anew. */
static bool is_left_out(process_capture *from, const cairn_image_process *process, const cairn_maps_entry *entry)
{
    const uint64_t loader = from->capture->tree->loader;

    from->has_loader |= entry->start == loader && strstr(entry->path, "/" CAIRN_LOADER_NAME) != NULL;
    return (from->has_loader && entry->end <= loader + CAIRN_LOADER_VDSO) ||
           (strcmp(entry->path, "[vdso]") == 0 && entry->start != process->first_vdso) ||
           cairn_starts_with(entry->path, "[vvar") || strcmp(entry->path, "[vsyscall]") == 0 ||
           strcmp(entry->path, "[uprobes]") == 0;
}

static cairn_status add_all(process_capture *from, char *at, cairn_image_process *process)
{
    cairn_status status = CAIRN_OK;
    const pid_t holder = from->capture->tree->processes[from->index].holder;
    char path[CAIRN_PATH_BYTES];
    cairn_maps_entry entry;
    cairn_maps_entry last = {.path = ""}; /* as it is shown */
    uint64_t inode = 0;                   /* of its file */

    while (status == CAIRN_OK && cairn_maps_next(&at, &entry)) {
        cairn_image_mapping mapping = {.start = entry.start,
                                       .end = entry.end,
                                       .offset = entry.offset,
                                       .protection = cairn_full_protection(&entry),
                                       .advice = advice_of(&entry)};

        process->vdso = strcmp(entry.path, "[vdso]") == 0 ? entry.start : process->vdso;
        if (!is_left_out(from, process, &entry) && !cairn_capture_is_of_guest(from->capture, from->index, &entry)) {
            if (!cairn_is_same_inode(entry.inode, last.inode) || strcmp(entry.path, last.path) != 0) {
                inode = cairn_link_inode_of_mapping(entry.path, entry.inode.number);
                last = entry;
            }
            entry.inode.number = inode;
            entry.path = cairn_container_path(holder, entry.path, entry.inode.number, path);
            status = classify(from, &entry, &mapping);
            cairn_pack_bytes(&from->capture->sections[CAIRN_SECTION_MAPPINGS], &mapping, sizeof mapping);
            process->mapping_count++;
        }
    }
    if (status == CAIRN_OK && *at != '\0') {
        return cairn_tree_fail(from->capture->error, CAIRN_E_STATE, from->pid,
                               "has mappings in a form that is not known");
    }
    return status;
}

cairn_status cairn_capture_mappings(cairn_image_capture *capture, size_t index, cairn_image_process *process)
{
    const cairn_tree_process *member = &capture->tree->processes[index];
    char path[CAIRN_PATH_BYTES];
    process_capture from = {
        .capture = capture,
        .index = index,
        .pid = member->pid,
        .pages = {open(cairn_proc_path(path, member->live, "pagemap"), O_RDONLY | O_CLOEXEC), true, true, index}};
    char *text = from.pages.fd >= 0 ? cairn_smaps_read(member->live) : NULL;
    const cairn_status status =
        text != NULL ? add_all(&from, text, process) : cairn_capture_fail_reading(capture, index, "mappings");

    free(text);
    cairn_close(&from.pages.fd);
    return status;
}
