/* Saves the objects that a stopped tree has created and that nothing else uses, and refuses all
 * others that it has used. It only reads them, so a failure at any point leaves them as they
 * were. */
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/ipc/parts.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define SAMPLED_SEMAPHORES 64 /* of each set on the host that the table lacks */

#define CURE_OUTSIDE "Only objects that one rank creates and alone uses can be saved"
#define CURE_UNKNOWN "Cairn must see the calls: make them through the C library, in a run that this release has started"

/* The mappings of a segment in the tree. */
typedef struct segment_use {
    uint64_t count; /* as the kernel counts attachments: one that mprotect has split is several */
    uint64_t bytes; /* of each attachment; UINT64_MAX if they differ, or one has a gap */
} segment_use;

/* An object, as the owner sees it. */
typedef struct found_object {
    cairn_image_capture *capture;
    cairn_ipc_table *table;
    cairn_ipc_kind kind;
    cairn_ipc_row row;
} found_object;

static cairn_status refuse(const found_object *found, pid_t pid, const char *why, const char *cure)
{
    return cairn_tree_fail(found->capture->error, CAIRN_E_STATE,
                           pid != 0 ? pid : found->capture->tree->processes[0].pid,
                           "uses %s (id %d, key 0x%08x) %s. %s", cairn_ipc_name(found->kind), (int)found->row.id,
                           (unsigned)found->row.key, why, cure);
}

/* ---------------------------------------------------------------- who uses an object */

static bool is_in_tree(const cairn_tree *tree, pid_t pid)
{
    for (size_t i = 0; i < tree->process_count; i++) {
        if (tree->processes[i].pid == pid) {
            return true;
        }
    }
    return false;
}

/* Whether the process that has this pid now is the one that an object names, and not a later one.
 * The object's times are whole seconds. */
static bool is_still_running(const found_object *found, pid_t pid)
{
    const int64_t *times = found->row.times;
    const int64_t used = times[0] > times[1] ? times[0] : times[1];
    cairn_proc_stat stat;

    if (pid <= 0 || cairn_proc_read_stat(pid, pid, &stat) != CAIRN_OK) {
        return false;
    }
    const double age = cairn_clock_seconds(CLOCK_BOOTTIME) - ((double)stat.started / (double)sysconf(_SC_CLK_TCK));
    return (double)(used > times[2] ? used : times[2]) + 2 >= cairn_clock_seconds(CLOCK_REALTIME) - age;
}

/* The table lacks the calls of a program that bypasses the C library, and those of an agent of
 * image version 1. The kernel still names the last users. */
static cairn_status check_unknown(const found_object *found)
{
    const cairn_ipc_row *row = &found->row;
    const uint64_t sampled = row->size < SAMPLED_SEMAPHORES ? row->size : SAMPLED_SEMAPHORES;

    for (uint64_t i = 0; i < (found->kind == CAIRN_IPC_SET ? sampled : 2); i++) {
        const pid_t pid = found->kind == CAIRN_IPC_SET ? semctl(row->id, (int)i, GETPID) : row->pids[i];

        if (pid < 0) {
            break;
        }
        if (is_in_tree(found->capture->tree, pid) && is_still_running(found, pid)) {
            return refuse(found, pid, "by calls that Cairn has not seen", CURE_UNKNOWN);
        }
    }
    return CAIRN_OK;
}

/* A queue or a set remembers only its last users. So one that has had another is refused for
 * good. */
static cairn_status check_last_user(const found_object *found, pid_t pid, bool is_inside)
{
    if (is_inside || pid <= 0 || pid == getpid()) {
        return CAIRN_OK;
    }
    if (is_in_tree(found->capture->tree, pid)) {
        return refuse(found, pid, "by calls that Cairn has not seen", CURE_UNKNOWN);
    }
    cairn_ipc_mark(found->table, found->kind, found->row.id, CAIRN_IPC_SHARED);
    return CAIRN_OK;
}

static void add_attachment(segment_use *uses, const cairn_maps_entry *whole)
{
    segment_use *use = &uses[whole->inode.number % CAIRN_IPC_SLOTS];
    const uint64_t bytes = whole->end - whole->start;

    if (bytes > 0) {
        use->bytes = whole->offset == 0 && (use->bytes == 0 || use->bytes == bytes) ? bytes : UINT64_MAX;
    }
}

static void add_uses(char *maps, segment_use *uses)
{
    cairn_maps_entry whole = {0};
    cairn_maps_entry entry;

    while (cairn_maps_next(&maps, &entry)) {
        if (!cairn_starts_with(entry.path, "/SYSV")) {
            continue;
        }
        uses[entry.inode.number % CAIRN_IPC_SLOTS].count++;
        if (entry.inode.number == whole.inode.number && entry.start == whole.end &&
            entry.offset == whole.end - whole.start) {
            whole.end = entry.end;
        } else {
            add_attachment(uses, &whole);
            whole = entry;
        }
    }
    add_attachment(uses, &whole);
}

static cairn_status find_uses(cairn_image_capture *capture, segment_use uses[CAIRN_IPC_SLOTS])
{
    for (size_t i = 0; i < capture->tree->process_count; i++) {
        const cairn_tree_process *process = &capture->tree->processes[i];
        char *text = process->is_zombie ? NULL : cairn_maps_read(process->live);

        if (text == NULL && !process->is_zombie) {
            return cairn_capture_fail_reading(capture, i, "mappings");
        }
        if (text != NULL) {
            add_uses(text, uses);
        }
        free(text);
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- contents */

static cairn_status fail_reading(const found_object *found)
{
    const int number = errno;

    if (number == EACCES) {
        return refuse(found, 0, "whose mode forbids reading it", "Give its owner read permission");
    }
    return cairn_fail(found->capture->error, number == ENOMEM ? CAIRN_E_NOMEM : CAIRN_E_AGAIN,
                      "cannot read %s (id %d): %s", cairn_ipc_name(found->kind), (int)found->row.id, strerror(number));
}

/* Reading a page that was never used would allocate it. mincore tells which ones were, but misses
 * swapped and huge pages, so it is believed only if it accounts for all. Returns NULL otherwise. */
static unsigned char *find_used_pages(const found_object *found, void *memory, uint64_t pages)
{
    unsigned char *is_used = found->row.resident < pages * CAIRN_PAGE_BYTES ? malloc(pages) : NULL;
    char *text = is_used != NULL && mincore(memory, pages * CAIRN_PAGE_BYTES, is_used) == 0
                     ? cairn_ipc_list(CAIRN_IPC_SEGMENT)
                     : NULL;
    bool is_complete = false;
    uint64_t count = 0;
    cairn_ipc_row row;

    for (uint64_t i = 0; text != NULL && i < pages; i++) {
        is_used[i] &= 1;
        count += is_used[i];
    }
    for (const char *at = text; text != NULL && cairn_ipc_next_row(&at, CAIRN_IPC_SEGMENT, &row);) {
        is_complete |= row.id == found->row.id && row.swapped == 0 && row.resident == count * CAIRN_PAGE_BYTES;
    }
    free(text);
    if (!is_complete) {
        free(is_used);
        return NULL;
    }
    return is_used;
}

static cairn_status pack_segment(const found_object *found, cairn_pack *pack)
{
    const uint64_t pages = found->capture->only_looks ? 0 : cairn_whole_pages(found->row.size) / CAIRN_PAGE_BYTES;
    unsigned char *memory = shmat(found->row.id, NULL, SHM_RDONLY);

    if ((intptr_t)memory == -1) {
        return fail_reading(found);
    }
    unsigned char *is_used = find_used_pages(found, memory, pages);
    for (uint64_t first = 0, end = 0; first < pages; first = end + 1) {
        for (end = first; end < pages && (is_used == NULL || is_used[end]);) {
            end++;
        }
        if (end > first) {
            cairn_pack_u64(pack, first * CAIRN_PAGE_BYTES);
            cairn_pack_u64(pack, (end - first) * CAIRN_PAGE_BYTES);
            cairn_capture_piece(found->capture, CAIRN_SECTION_SEGMENTS, CAIRN_ORIGIN_SEGMENT, (uint32_t)found->row.id,
                                first * CAIRN_PAGE_BYTES, (end - first) * CAIRN_PAGE_BYTES);
        }
    }
    free(is_used);
    (void)shmdt(memory);
    return CAIRN_OK;
}

/* MSG_COPY reads a message by its position, and leaves it in the queue. */
static cairn_status pack_queue(const found_object *found, cairn_pack *pack)
{
    const cairn_ipc_entry *entry = cairn_ipc_entry_of(found->table, found->kind, found->row.id);
    long *message = calloc(1, sizeof *message + found->row.size);
    cairn_status status = CAIRN_OK;

    if (message == NULL) {
        return fail_reading(found);
    }
    for (size_t i = 0; status == CAIRN_OK && i < 2; i++) {
        status = check_last_user(found, found->row.pids[i], entry->is_inside[i]);
    }
    for (uint64_t i = 0; status == CAIRN_OK && i < found->row.count; i++) {
        const ssize_t bytes = msgrcv(found->row.id, message, found->row.size, (long)i, MSG_COPY | IPC_NOWAIT);

        if (bytes < 0) {
            status = fail_reading(found);
        } else {
            cairn_pack_u64(pack, (uint64_t)bytes);
            cairn_pack_bytes(pack, message, sizeof *message + (size_t)bytes);
        }
    }
    free(message);
    return status;
}

static cairn_status pack_set(const found_object *found, cairn_pack *pack)
{
    const int id = found->row.id;
    const uint32_t first = cairn_ipc_entry_of(found->table, found->kind, id)->first_seen;
    cairn_status status = CAIRN_OK;

    for (int i = 0; status == CAIRN_OK && (uint64_t)i < found->row.size; i++) {
        const int32_t seen = found->table->seen_pids[(first + (uint32_t)i) % CAIRN_IPC_SEMAPHORES];
        const int value = semctl(id, i, GETVAL);

        if (value < 0) {
            return fail_reading(found);
        }
        /* No thread of the tree waits while it is stopped. */
        if (semctl(id, i, GETNCNT) > 0 || semctl(id, i, GETZCNT) > 0) {
            cairn_ipc_mark(found->table, found->kind, id, CAIRN_IPC_SHARED);
        }
        status = check_last_user(found, semctl(id, i, GETPID), seen > 0);
        cairn_pack_u32(pack, (uint32_t)value);
        cairn_pack_u32(pack, (uint32_t)abs(seen));
    }
    return status;
}

static cairn_status pack_object(const found_object *found)
{
    static cairn_status (*const pack_contents[CAIRN_IPC_KINDS])(const found_object *,
                                                                cairn_pack *) = {pack_segment, pack_queue, pack_set};
    cairn_pack *pack = &found->capture->sections[CAIRN_SECTION_SYSTEM_V];
    const cairn_ipc_row *row = &found->row;
    const size_t start = pack->bytes;
    cairn_ipc_status now;

    if (cairn_ipc_control(found->kind, row->id, IPC_STAT, &now) != 0) {
        return fail_reading(found);
    }
    cairn_ipc_object object = {
        .kind = found->kind,
        .id = cairn_ipc_translate(found->table, found->kind, row->id, true),
        .key = row->key,
        .mode = row->mode & (found->kind == CAIRN_IPC_SEGMENT ? 0777 | SHM_DEST | SHM_LOCKED : 0777),
        .user = now.permissions.uid != now.permissions.cuid ? now.permissions.uid : CAIRN_IPC_CREATOR,
        .group = now.permissions.gid != now.permissions.cgid ? now.permissions.gid : CAIRN_IPC_CREATOR,
        .size = found->kind == CAIRN_IPC_QUEUE ? now.queue.msg_qbytes : row->size,
        .history = cairn_ipc_entry_of(found->table, found->kind, row->id)->history};
    cairn_pack_bytes(pack, &object, sizeof object);
    const cairn_status status = pack_contents[found->kind](found, pack);
    if (cairn_pack_ok(pack)) {
        object.content_bytes = pack->bytes - start - sizeof object;
        memcpy(pack->data + start, &object, sizeof object);
    }
    return status;
}

/* ---------------------------------------------------------------- all objects */

/* The kernel then removes a segment when the owner has read or filled it, and detaches. */
static bool is_removal_forced(void)
{
    char line[8];

    return cairn_file_read_line("/proc/sys/kernel/shm_rmid_forced", line, sizeof line) && line[0] == '1';
}

static cairn_status save(const found_object *found, const segment_use *uses)
{
    const cairn_tree *tree = found->capture->tree;
    const cairn_ipc_row *row = &found->row;
    const segment_use *use = &uses[row->id % CAIRN_IPC_SLOTS];
    char cure[200];

    if ((cairn_ipc_flags(found->table, found->kind, row->id) & CAIRN_IPC_OWN) == 0) {
        (void)snprintf(cure, sizeof cure,
                       CURE_OUTSIDE "; if an earlier run has left it, `ipcrm -%c %d` before the start",
                       CAIRN_IPC_OPTION(found->kind), (int)row->id);
        return refuse(found, 0, "that its rank has not created", cure);
    }
    if (found->table->surveyed != tree->control->saving + 1) {
        return refuse(found, 0, "that only processes of an earlier release are left with", CURE_UNKNOWN);
    }
    if (found->kind == CAIRN_IPC_SEGMENT && is_removal_forced()) {
        return refuse(found, 0, "on a host with kernel.shm_rmid_forced, where a restore would lose it",
                      "Use POSIX shared memory, or have that setting changed");
    }
    if (found->kind == CAIRN_IPC_SEGMENT && use->count > 0 && use->bytes != cairn_whole_pages(row->size)) {
        return refuse(found, 0, "in a mapping of another size", "Attach all of it, and without SHM_HUGETLB");
    }
    bool is_shared = found->kind == CAIRN_IPC_SEGMENT &&
                     (row->count > use->count || (row->pids[1] != getpid() && !is_in_tree(tree, row->pids[1]) &&
                                                  is_still_running(found, row->pids[1])));
    const cairn_status status = is_shared ? CAIRN_OK : pack_object(found);

    is_shared |= (cairn_ipc_flags(found->table, found->kind, row->id) & CAIRN_IPC_SHARED) != 0;
    return is_shared ? refuse(found, 0, "together with a process outside its rank", CURE_OUTSIDE) : status;
}

static cairn_status describe_kind(found_object *found, const segment_use *uses, size_t *count)
{
    char *text = cairn_ipc_list(found->kind);
    cairn_status status = CAIRN_OK;

    if (text == NULL && found->table->limits[found->kind] > 0) {
        return cairn_tree_fail(found->capture->error, CAIRN_E_STATE, found->capture->tree->processes[0].pid,
                               "has used %s, and /proc/sysvipc cannot be read", cairn_ipc_name(found->kind));
    }
    for (const char *at = text;
         status == CAIRN_OK && text != NULL && cairn_ipc_next_row(&at, found->kind, &found->row);) {
        if (cairn_ipc_flags(found->table, found->kind, found->row.id) == 0) {
            status = check_unknown(found);
        } else if (++*count > CAIRN_IPC_SLOTS) {
            status = refuse(found, 0, "and too many other System V objects", "A rank can have 32768");
        } else {
            status = save(found, uses);
        }
    }
    free(text);
    return status;
}

cairn_status cairn_ipc_describe(cairn_image_capture *capture)
{
    found_object found = {.capture = capture, .table = &capture->tree->control->ipc};
    segment_use *uses = calloc(CAIRN_IPC_SLOTS, sizeof *uses);
    size_t count = 0;

    if (uses == NULL) {
        return cairn_fail(capture->error, CAIRN_E_NOMEM, "no memory for the image of the program");
    }
    cairn_status status = found.table->limits[CAIRN_IPC_SEGMENT] > 0 ? find_uses(capture, uses) : CAIRN_OK;
    for (; status == CAIRN_OK && found.kind < CAIRN_IPC_KINDS; found.kind++) {
        status = describe_kind(&found, uses, &count);
    }
    free(uses);
    cairn_ipc_record(found.table);
    if (!cairn_pack_ok(&capture->sections[CAIRN_SECTION_SYSTEM_V])) {
        return cairn_fail(capture->error, CAIRN_E_NOMEM, "no memory for the program's System V objects");
    }
    return status;
}

cairn_status cairn_ipc_add_mapping(cairn_image_capture *capture, size_t process, const cairn_maps_entry *entry,
                                   cairn_image_mapping *mapping)
{
    const cairn_pack *pack = &capture->sections[CAIRN_SECTION_SYSTEM_V];
    cairn_ipc_table *table = &capture->tree->control->ipc;
    const int32_t id = (int32_t)entry->inode.number;
    const int32_t stable = cairn_ipc_translate(table, CAIRN_IPC_SEGMENT, id, true);
    const bool is_known = (cairn_ipc_flags(table, CAIRN_IPC_SEGMENT, id) & CAIRN_IPC_ATTACHED) != 0;
    cairn_unpack section = {.data = pack->data, .bytes = pack->bytes};
    cairn_ipc_object object;
    cairn_unpack contents;

    for (uint64_t index = 0; is_known && cairn_ipc_next(&section, &object, &contents); index++) {
        if (object.kind == CAIRN_IPC_SEGMENT && object.id == stable) {
            mapping->kind = CAIRN_MAPPING_SYSTEM_V;
            mapping->source = (2 * index) + !cairn_maps_has_flag(entry, "mw");
            return CAIRN_OK;
        }
    }
    return cairn_tree_fail(capture->error, CAIRN_E_STATE, capture->tree->processes[process].pid,
                           "uses System V shared memory (id %d) by calls that Cairn has not seen. " CURE_UNKNOWN,
                           (int)id);
}
