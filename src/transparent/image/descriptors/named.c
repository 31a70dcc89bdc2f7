/* Files that are opened again by their path. The journal checks and rolls back those that the
 * program has open for writing. Those that it only reads are checked here. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/disks.h"
#include "foundation/rundir/input_files/compare.h"
#include "transparent/image/descriptors/files.h"
#include "transparent/image/descriptors/kinds.h"
#include "transparent/image/descriptors/packaged.h"
#include "transparent/image/host/files.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* An image has the contents of small input files, so a copy or a `touch` does no harm, and a shell
 * continues with its script as it was. They are read while the program is stopped, hence the
 * limits. */
#define DIGEST_FILE_BYTES ((uint64_t)1 << 20)
#define DIGEST_ALL_BYTES  ((uint64_t)8 << 20)
#define TAIL_BYTES        4096 /* of an input that is too large to be kept whole */

static bool accepts_changed_inputs;
static cairn_input_hooks input_hooks;

void cairn_descriptors_follow_inputs(const cairn_input_hooks *inputs)
{
    input_hooks = *inputs;
}

void cairn_descriptors_force(bool is_forced)
{
    accepts_changed_inputs = is_forced;
    cairn_mapped_files_force(is_forced);
}

/* /dev/null, zero, full, random and urandom. */
static bool is_stateless(dev_t device)
{
    const unsigned number = minor(device);

    return major(device) == 1 && (number == 3 || number == 5 || (number >= 7 && number <= 9));
}

static cairn_status refuse_device(const fd_entry *entry, cairn_error *error)
{
    static const char *const gpus[] = {"/dev/nvidia", "/dev/kfd", "/dev/dri/", "/dev/accel", "/dev/dxg"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(gpus); i++) {
        if (cairn_starts_with(entry->link, gpus[i])) {
            return cairn_fd_refuse(entry, error, "the GPU %s (%s)", entry->link, CAIRN_GPU_CURE);
        }
    }
    if (cairn_starts_with(entry->link, "/dev/infiniband/")) {
        return cairn_fd_refuse(entry, error, "the RDMA device %s (let the program communicate through MPI only)",
                               entry->link);
    }
    return cairn_fd_refuse(entry, error, "the device %s; close it between uses", entry->link);
}

/* `rest` follows "/proc/PID". */
static cairn_status describe_proc(fd_scan *scan, const fd_entry *entry, uint64_t pid, const char *rest,
                                  cairn_error *error)
{
    uint64_t thread = pid;
    const bool in_task = cairn_take_text(&rest, "/task/") && cairn_take_u64(&rest, &thread);
    /* The kernel calls a file of the network deleted as soon as its name is looked up again. */
    const bool is_of_network = cairn_starts_with(rest, "/net/");
    const bool exists = is_of_network || !cairn_fd_is_deleted(entry);
    const size_t length = is_of_network ? strcspn(rest, " ") : strlen(rest);

    for (size_t i = 0; i < scan->tree->count && thread == pid && exists; i++) {
        const pid_t own = scan->tree->processes[i].pid;

        if ((uint64_t)own == pid || (uint64_t)cairn_proc_inner_id(own) == pid) {
            fd_object *object = cairn_fd_add_object(scan->model, FD_PROC, rest, length);

            if (object == NULL) {
                return cairn_fd_no_memory(error);
            }
            object->proc.process = i;
            object->proc.in_task = in_task;
            return CAIRN_OK;
        }
    }
    return cairn_fd_refuse(entry, error, "%s, a file of a thread or of another program (close it after reading)",
                           entry->link);
}

static void keep_tail(const fd_entry *entry, fd_object *object)
{
    const uint64_t size = object->named.size;
    const size_t bytes = size < TAIL_BYTES ? size : TAIL_BYTES;
    uint8_t *tail = bytes > 0 ? cairn_pack_extend(&object->content, bytes) : NULL;
    int fd = tail != NULL ? cairn_fd_open_entry(entry, O_RDONLY) : -1;

    if (fd < 0 || cairn_pread_all(fd, tail, bytes, size - bytes) != (ssize_t)bytes) {
        object->content.bytes = 0;
    }
    cairn_close(&fd);
}

static cairn_status describe_input(fd_scan *scan, const fd_entry *entry, fd_object *object, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (stat(cairn_proc_path(path, entry->pid, "fd/%d", entry->number), &about) != 0) {
        return cairn_fd_fail(entry, "read its attributes", error);
    }
    object->named.check = FD_CHECK_TIME;
    object->named.size = (uint64_t)about.st_size;
    object->named.modified_ns = cairn_facts_of(&about).modified_ns;
    if (object->named.size <= DIGEST_FILE_BYTES && scan->digested + object->named.size <= DIGEST_ALL_BYTES) {
        char *contents = NULL;
        size_t bytes = 0;

        scan->digested += object->named.size;
        if (cairn_file_read(path, DIGEST_FILE_BYTES, &contents, &bytes, NULL) == CAIRN_OK) {
            object->named.check = FD_CHECK_DIGEST;
            object->named.size = bytes;
            object->named.digest = cairn_digest_of(contents, bytes);
            cairn_pack_bytes(&object->content, contents, bytes);
        }
        free(contents);
    }
    if (object->named.check == FD_CHECK_TIME) {
        keep_tail(entry, object);
    }
    return CAIRN_OK;
}

static void announce_input(const fd_object *object)
{
    const uint64_t check = object->named.check;

    if (input_hooks.note_open != NULL &&
        (check == FD_CHECK_TIME || check == FD_CHECK_DIGEST || check == FD_CHECK_BY_OWNER)) {
        input_hooks.note_open(input_hooks.context, object->path);
    }
}

cairn_status cairn_fd_describe_named(fd_scan *scan, const fd_entry *entry, bool written, cairn_error *error)
{
    const bool only_path = (entry->flags & O_PATH) != 0;
    const char *rest = entry->link;
    uint64_t pid = 0;
    struct statx at_path;

    if (!only_path && (S_ISBLK(entry->mode) || (S_ISCHR(entry->mode) && !is_stateless(entry->special)))) {
        return refuse_device(entry, error);
    }
    if (cairn_take_text(&rest, "/proc/") && cairn_take_u64(&rest, &pid)) {
        return describe_proc(scan, entry, pid, rest, error);
    }
    const bool of_kernel = cairn_path_is_within(entry->link, "/proc") || cairn_path_is_within(entry->link, "/sys");
    const bool is_replaceable = S_ISDIR(entry->mode) && cairn_fd_is_deleted(entry);
    if (!is_replaceable && (statx(AT_FDCWD, entry->link, AT_SYMLINK_NOFOLLOW, STATX_INO, &at_path) != 0 ||
                            (at_path.stx_ino != entry->inode && !of_kernel))) {
        /* A rank that still runs may just have renamed or removed it, perhaps on another host. */
        return cairn_fd_defer(entry, error, "a %s that is no longer at its path %s (close it before removing it)",
                              S_ISDIR(entry->mode) ? "directory" : "file", entry->link);
    }
    fd_object *object = cairn_fd_add_object(scan->model, FD_NAMED, entry->link, strlen(entry->link));
    if (object == NULL) {
        return cairn_fd_no_memory(error);
    }
    object->named.mode = entry->mode;
    if (S_ISDIR(entry->mode) && !only_path && !of_kernel) {
        return cairn_fd_describe_directory(entry, object, error);
    }
    if (!S_ISREG(entry->mode) || only_path || of_kernel) {
        return CAIRN_OK;
    }
    const bool is_deck =
        written && input_hooks.is_input != NULL && input_hooks.is_input(input_hooks.context, entry->link);
    const cairn_status status = written && !is_deck ? CAIRN_OK : describe_input(scan, entry, object, error);

    if (written) {
        object->named.check =
            cairn_fs_kind_of(cairn_fs_type_at(entry->link)) == CAIRN_FS_LOCAL ? FD_CHECK_SCRATCH : FD_CHECK_NOTHING;
        object->named.inode = entry->inode;
    }
    if (is_deck) {
        object->named.check = FD_CHECK_BY_OWNER;
    }
    cairn_fd_describe_shared(entry, object);
    announce_input(object);
    return status;
}

static cairn_status check_input(const fd_object *object, const struct stat *about, int fd, cairn_error *error)
{
    static const char cure[] = "put the old file back, or read on in this one with --force";
    static const char changed[] = "has changed since the snapshot, in which the program has it open for reading";
    const cairn_file_facts saved = {
        .size = object->named.size, .modified_ns = object->named.modified_ns, .digest = object->named.digest};
    int failure = 0;
    const cairn_difference found = cairn_file_compare_open(&saved, fd, &failure);

    if (found == CAIRN_FILE_SAME && !cairn_facts_have_digest(&saved) &&
        cairn_mapped_files_is_replaced(object->path, saved.size, saved.modified_ns)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s %s, although it has the same size and modification time; %s",
                          object->path, changed, cure);
    }
    /* Others may append to it, as they could while the program ran. If the repeated work had met its
     * end, the owner has refused the rollback. */
    if (found == CAIRN_FILE_SAME || found == CAIRN_FILE_GROWN) {
        return CAIRN_OK;
    }
    if (found == CAIRN_FILE_LONGER && cairn_fd_has_former_end(object)) {
        return CAIRN_OK;
    }
    if (found == CAIRN_FILE_UNREADABLE) {
        return cairn_fail_errno(error, failure, object->path, "read it for the program");
    }
    if ((uint64_t)about->st_size != saved.size) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s %s: its size was %" PRIu64 " and is %" PRIu64 "; %s",
                          object->path, changed, saved.size, (uint64_t)about->st_size, cure);
    }
    return cairn_fail(error, CAIRN_E_MISMATCH, "%s %s: its %s; %s", object->path, changed,
                      found == CAIRN_FILE_RETIMED ? "modification time differs" : "contents differ", cure);
}

/* Under the same kernel the journal alone decides, as runs of earlier releases need. */
static bool is_on_other_disk(const cairn_descriptors *model, const fd_object *object)
{
    const char *const journal = model->run_journal != NULL ? model->run_journal : "";
    char boot[FD_BOOT_BYTES];

    cairn_host_boot_id(boot, sizeof boot);
    return strcmp(boot, model->boot) != 0 &&
           cairn_disk_compare(journal, cairn_disk_host(model->host), object->path) != CAIRN_DISK_SAME;
}

static cairn_status refuse_scratch(const cairn_descriptors *model, const fd_object *object, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "%s, which the program has open for writing, is on a local disk of the host %s; resume there, "
                      "or keep such files on a shared file system",
                      object->path, model->host);
}

/* Whether the program only reads the file. Earlier releases have kept no facts of one that is open for
 * writing too. */
static bool recall_input(const fd_object *object)
{
    if (object->named.check != FD_CHECK_BY_OWNER) {
        return object->named.check == FD_CHECK_TIME || object->named.check == FD_CHECK_DIGEST;
    }
    return input_hooks.recall != NULL && input_hooks.recall(input_hooks.context, object->path) &&
           object->named.modified_ns != 0;
}

static cairn_status check(const cairn_descriptors *model, const fd_object *object, bool is_input, int fd,
                          cairn_error *error)
{
    struct stat about;

    if (fstat(fd, &about) != 0) {
        return cairn_fail_errno(error, errno, object->path, "read its attributes");
    }
    if ((about.st_mode & S_IFMT) != (object->named.mode & S_IFMT)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s, which the program has open, is now another type of file",
                          object->path);
    }
    if (is_input) {
        return check_input(object, &about, fd, error);
    }
    /* On the same disk, a file with another inode is one that the rollback has made anew. */
    if (object->named.check == FD_CHECK_SCRATCH && about.st_ino != object->named.inode &&
        about.st_dev != model->shared_device && is_on_other_disk(model, object) &&
        cairn_fs_kind_of(cairn_fs_type_at(object->path)) == CAIRN_FS_LOCAL) {
        return refuse_scratch(model, object, error);
    }
    return CAIRN_OK;
}

static cairn_status open_present(cairn_descriptors *model, fd_description *description, bool is_input, int flags,
                                 cairn_error *error)
{
    const fd_object *object = &model->objects[description->object];
    char parent[CAIRN_PATH_BYTES];

    description->fd = cairn_fd_open_own(object->path, flags, object->named.mode);
    if (description->fd < 0 && (errno == ENOENT || errno == ESTALE)) {
        /* Another host may just have rolled it back. */
        cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, object->path));
        description->fd = cairn_fd_open_own(object->path, flags, object->named.mode);
    }
    const int why = errno;
    const int shared = cairn_fd_open_shared(object, flags);

    if (shared >= 0) {
        cairn_close(&description->fd);
        description->fd = shared;
        return CAIRN_OK;
    }
    if (description->fd >= 0) {
        const cairn_status status = check(model, object, is_input, description->fd, error);

        if (status == CAIRN_OK && S_ISDIR(object->named.mode)) {
            return cairn_fd_find_position(model, description, error);
        }
        return status == CAIRN_E_MISMATCH && cairn_mapped_files_is_restored(object->path) ? CAIRN_OK : status;
    }
    if (why == EMFILE || why == ENFILE || why == ENOMEM || why == EIO) {
        return cairn_fail_errno(error, why, object->path, "open it for the program");
    }
    if (object->named.check == FD_CHECK_SCRATCH && is_on_other_disk(model, object)) {
        return refuse_scratch(model, object, error);
    }
    return cairn_fail(error, CAIRN_E_MISMATCH, "%s, which the program had open on %s, cannot be opened again: %s",
                      object->path, model->host, strerror(why));
}

static bool holds_lock(const cairn_descriptors *model, const fd_description *description)
{
    for (uint32_t i = 0; i < model->lock_count; i++) {
        if (&model->descriptions[model->slots[model->locks[i].slot].description] == description) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_descriptors_add_packaged(const cairn_descriptors *model, cairn_tree_files *files, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < model->object_count && status == CAIRN_OK; i++) {
        if (model->objects[i].kind == FD_NAMED && model->objects[i].named.check == FD_CHECK_TIME) {
            status = cairn_mapped_files_add_open(files, model->objects[i].path, error);
        }
    }
    return status;
}

void cairn_descriptors_set_packaged(cairn_descriptors *model, const cairn_mapped_files_opened *copies)
{
    model->copies = copies;
}

/* Whether the contents in the image can stand in for the file. Earlier releases kept them only in job
 * scripts and their steps. The program may yet write to a file that is open for that. A copy would
 * swallow those writes, which is right only if another file has taken the name, or none has it. The
 * owner's copy serves in other cases, since the owner notices a write to it. */
static bool has_substitute(const fd_object *object)
{
    struct stat about;

    if (object->named.check == FD_CHECK_BY_OWNER && stat(object->path, &about) == 0 &&
        about.st_ino == object->named.inode) {
        return false;
    }
    return object->content.bytes == object->named.size &&
           cairn_digest_equal(cairn_digest_of(object->content.data, object->content.bytes), object->named.digest);
}

cairn_status cairn_fd_open_named(cairn_descriptors *model, fd_description *description, cairn_error *error)
{
    const fd_object *object = &model->objects[description->object];
    const int flags = (int)description->flags | (S_ISLNK(object->named.mode) ? O_NOFOLLOW : 0);
    const bool is_input = recall_input(object);
    const cairn_status status = open_present(model, description, is_input, flags, error);
    const bool may_be_packaged =
        status == CAIRN_E_MISMATCH && model->copies != NULL && object->named.check == FD_CHECK_TIME;
    const int packaged = may_be_packaged ? cairn_mapped_files_find_open(model->copies, object->path) : -1;

    announce_input(object);
    if (packaged >= 0) {
        cairn_close(&description->fd);
        description->fd = cairn_fd_reopen(packaged, flags & ~O_NOFOLLOW);
        return description->fd >= 0 ? CAIRN_OK
                                    : cairn_fail_errno(error, errno, object->path, "open it for the program");
    }
    if (status != CAIRN_E_MISMATCH || !is_input) {
        return status;
    }
    /* A lock on a copy would exclude nobody. */
    if (object->named.check != FD_CHECK_TIME && description->position == 0 && description->fd >= 0 &&
        holds_lock(model, description)) {
        return CAIRN_OK;
    }
    const int kept = has_substitute(object) ? cairn_fd_open_kept(object, flags)
                                            : cairn_mapped_files_open_kept(object->path, object->named.size,
                                                                           object->named.modified_ns, flags);
    struct stat about;

    if (kept < 0 && accepts_changed_inputs && fstat(description->fd, &about) == 0 && S_ISREG(about.st_mode)) {
        (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_FORCED_INPUT], CAIRN_E_MISMATCH,
                         "%s, which the program has open, has changed; as --force demands, it reads on in the new "
                         "contents, so its results may be wrong",
                         object->path);
        return CAIRN_OK;
    }
    if (kept < 0) {
        return status;
    }
    (void)cairn_fail(&model->warnings[CAIRN_DESCRIPTORS_KEPT_INPUT], CAIRN_E_MISMATCH,
                     "%s, which the program has open, %s; it goes on reading the earlier contents", object->path,
                     description->fd >= 0 ? "has changed" : "cannot be opened again");
    cairn_close(&description->fd);
    description->fd = kept;
    return CAIRN_OK;
}

cairn_status cairn_fd_open_proc(const fd_object *object, pid_t pid, fd_description *description, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (object->proc.in_task) {
        cairn_proc_path(path, pid, "task/%d%s", (int)pid, object->path);
    } else {
        cairn_proc_path(path, pid, ".%s", object->path);
    }
    description->fd = cairn_fd_open(path, (int)description->flags);
    return description->fd >= 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open it for the program");
}
