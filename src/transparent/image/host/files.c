/* The section: a u32 count, and for each file its path as a text, the six u64 of its identity, and
 * a u8: 1 if the job may be writing it, 2 if it is mapped for writing, and otherwise 0.
 *
 * Programs and libraries are always copied. Data is copied only up to a total, and only if others
 * are likely to replace it: the files of the system's packages, and small ones such as caches. A
 * restore needs the originals of the rest, and of what the job may be writing, which the journal
 * rolls back. */
#include "transparent/image/host/files.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/digests.h"
#include "foundation/os/host/file_time.h"
#include "foundation/os/time.h"
#include "foundation/rundir/input_files/compare.h"
#include "foundation/rundir/input_files/places.h"
#include "foundation/rundir/paths.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/descriptors/model.h"
#include "transparent/image/host/caches.h"
#include "transparent/image/host/copies.h"
#include "transparent/image/host/identity.h"
#include "transparent/image/host/limit.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define LARGE_BYTES ((uint64_t)256 << 20) /* glibc's archive of all locales is smaller */
#define SMALL_BYTES ((uint64_t)16 << 20)
/* The totals are those of one directory of copies. */
#define SMALL_TOTAL_BYTES ((uint64_t)64 << 20)
#define DATA_TOTAL_BYTES  ((uint64_t)512 << 20)

enum { STORED_WRITTEN = 2 };

typedef struct mapped_file {
    char *path;
    cairn_file_identity identity;
    bool recent, is_written, is_settled;
    bool is_chosen;       /* to be copied, even if it is no code */
    bool is_forced;       /* a restore maps it although it has changed */
    cairn_digest lacking; /* of its copy, if the directory lacked it, until all copies are made */
    int fd;               /* keeps the contents reachable if the file is replaced before it is copied, or -1 */
} mapped_file;

struct cairn_tree_files {
    char *directory;
    mapped_file *items;
    uint32_t count, capacity;
    cairn_digest id;
    int *adopted;
    size_t adopted_count, adopted_capacity;
};

static const cairn_digest NOT_COPIED = {0, 0};

static struct {
    bool (*is_restored)(void *context, const char *path);
    bool (*is_replaced)(void *context, const char *path, uint64_t size, uint64_t modified_ns);
    bool (*find_kept)(void *context, const char *path, uint64_t size, uint64_t modified_ns,
                      char copy[static CAIRN_PATH_BYTES]);
    void *context;
    bool is_forced;
} owner;

void cairn_mapped_files_force(bool is_forced)
{
    owner.is_forced = is_forced;
}

void cairn_mapped_files_trust(bool (*is_restored)(void *context, const char *path), void *context)
{
    owner.is_restored = is_restored;
    owner.context = context;
}

bool cairn_mapped_files_is_restored(const char *path)
{
    return owner.is_restored != NULL && owner.is_restored(owner.context, path);
}

void cairn_mapped_files_doubt(bool (*is_replaced)(void *context, const char *path, uint64_t size, uint64_t modified_ns))
{
    owner.is_replaced = is_replaced;
}

bool cairn_mapped_files_is_replaced(const char *path, uint64_t size, uint64_t modified_ns)
{
    return owner.is_replaced != NULL && owner.is_replaced(owner.context, path, size, modified_ns);
}

void cairn_mapped_files_use_kept(bool (*find)(void *context, const char *path, uint64_t size, uint64_t modified_ns,
                                              char copy[static CAIRN_PATH_BYTES]))
{
    owner.find_kept = find;
}

int cairn_mapped_files_open_kept(const char *path, uint64_t size, uint64_t modified_ns, int flags)
{
    char copy[CAIRN_PATH_BYTES];

    if (owner.is_forced || owner.find_kept == NULL || !owner.find_kept(owner.context, path, size, modified_ns, copy)) {
        return -1;
    }
    return open(copy, flags | O_CLOEXEC);
}

static cairn_status no_memory(cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the list of mapped files");
}

cairn_status cairn_mapped_files_begin(cairn_tree_files **out, const char *directory, cairn_error *error)
{
    cairn_tree_files *files = calloc(1, sizeof *files);

    if (files == NULL || (files->directory = strdup(directory)) == NULL) {
        free(files);
        return no_memory(error);
    }
    *out = files;
    return CAIRN_OK;
}

void cairn_tree_files_free(cairn_tree_files *files)
{
    if (files == NULL) {
        return;
    }
    for (uint32_t i = 0; i < files->count; i++) {
        cairn_close(&files->items[i].fd);
        free(files->items[i].path);
    }
    for (size_t i = 0; i < files->adopted_count; i++) {
        cairn_close(&files->adopted[i]);
    }
    free(files->adopted);
    free(files->items);
    free(files->directory);
    free(files);
}

static mapped_file *append(cairn_tree_files *files, const char *path, size_t length)
{
    char *copy = strndup(path, length);
    mapped_file *file = copy == NULL ? NULL : CAIRN_APPEND(files->items, files->count, files->capacity);

    if (file == NULL) {
        free(copy);
        return NULL;
    }
    *file = (mapped_file){.path = copy, .fd = -1};
    return file;
}

/* Opens the file at `path` if it is a regular one, and sets its identity. Otherwise returns -1. */
static int open_regular(const char *path, cairn_file_identity *identity)
{
    struct stat about;
    int fd = stat(path, &about) == 0 && S_ISREG(about.st_mode) ? open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK) : -1;

    if (fd >= 0 && fstat(fd, &about) == 0) {
        *identity = cairn_file_identity_of(&about);
    } else {
        cairn_close(&fd);
    }
    return fd;
}

/* Whether the file was written since just before the first capture of this process. */
static bool is_recent(const cairn_file_identity *identity)
{
    static _Atomic uint64_t first_capture;
    uint64_t none = 0;

    (void)atomic_compare_exchange_strong(&first_capture, &none, cairn_wall_ns());
    return !cairn_file_time_is_settled(identity->modified_ns, first_capture);
}

static bool has_descriptors_to_spare(int newest)
{
    struct rlimit limit;

    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)newest < limit.rlim_cur / 2;
}

cairn_status cairn_mapped_files_add(cairn_tree_files *files, const char *path, uint64_t inode, uint32_t *index,
                                    cairn_error *error)
{
    struct stat about;
    cairn_digest digest;
    int fd = -1;

    for (*index = files->count; (*index)-- > 0;) {
        if (files->items[*index].identity.inode == inode && strcmp(files->items[*index].path, path) == 0) {
            return CAIRN_OK;
        }
    }
    *index = CAIRN_MAPPED_FILES_NONE;
    if (path[0] != '/' || cairn_is_name_cache(path) || stat(path, &about) != 0 || !S_ISREG(about.st_mode)) {
        return CAIRN_OK;
    }
    cairn_file_identity identity = cairn_file_identity_of(&about);
    /* The device in /proc/PID/maps is not that of stat(2) on overlayfs and btrfs. */
    if ((!cairn_file_identity_recall(&identity, &digest) && (fd = open_regular(path, &identity)) < 0) ||
        identity.inode != inode) {
        cairn_close(&fd);
        return CAIRN_OK;
    }
    mapped_file *file = append(files, path, strlen(path));
    if (file == NULL || (fd >= 0 && !has_descriptors_to_spare(fd))) {
        cairn_close(&fd);
    }
    if (file == NULL) {
        return no_memory(error);
    }
    file->identity = identity;
    file->recent = is_recent(&identity);
    file->is_settled = cairn_file_time_is_settled(identity.changed_ns, cairn_wall_ns());
    file->fd = fd;
    *index = files->count - 1;
    return CAIRN_OK;
}

/* After one update, the program has the copy open. */
static bool is_of_package(const char *path)
{
    char parent[CAIRN_PATH_BYTES];

    if (cairn_rundir_match(cairn_path_base(cairn_path_parent(parent, path)), RUNDIR_MAPPED, NULL)) {
        return cairn_digest_parse(cairn_path_base(path), &(cairn_digest){0});
    }
    return !cairn_path_is_within(path, "/var") && !cairn_path_is_within(path, "/run") &&
           cairn_place_is_system("/", path);
}

cairn_status cairn_mapped_files_add_open(cairn_tree_files *files, const char *path, cairn_error *error)
{
    struct stat about;

    if (!is_of_package(path) || stat(path, &about) != 0) {
        return CAIRN_OK;
    }
    const cairn_file_identity identity = cairn_file_identity_of(&about);

    if (identity.size > LARGE_BYTES || is_recent(&identity)) { /* it would not be copied */
        return CAIRN_OK;
    }
    return cairn_mapped_files_add(files, path, identity.inode, &(uint32_t){0}, error);
}

void cairn_mapped_files_set_written(cairn_tree_files *files, uint32_t index)
{
    files->items[index].is_written = true;
    cairn_close(&files->items[index].fd);
}

bool cairn_mapped_files_adopt(cairn_tree_files *files, int fd)
{
    if (fd < 0 || !CAIRN_RESERVE(files->adopted, files->adopted_capacity, files->adopted_count + 1)) {
        cairn_close(&fd);
        return false;
    }
    files->adopted[files->adopted_count++] = fd;
    return true;
}

void cairn_mapped_files_pack(cairn_tree_files *files, cairn_pack *pack)
{
    const size_t begin = pack->bytes;

    cairn_pack_u32(pack, files->count);
    for (uint32_t i = 0; i < files->count; i++) {
        const mapped_file *file = &files->items[i];

        cairn_pack_text(pack, file->path, strlen(file->path));
        cairn_pack_bytes(pack, &file->identity, sizeof file->identity);
        cairn_pack_u8(pack, file->is_written ? STORED_WRITTEN : file->recent);
    }
    if (cairn_pack_ok(pack)) {
        files->id = cairn_digest_of(pack->data + begin, pack->bytes - begin);
    }
}

static bool is_elf(int fd)
{
    char magic[SELFMAG];

    return cairn_pread_all(fd, magic, SELFMAG, 0) == SELFMAG && memcmp(magic, ELFMAG, SELFMAG) == 0;
}

static cairn_status fail_changed(const mapped_file *file, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_AGAIN, "%s, which the program has mapped, was changed before it could be copied",
                      file->path);
}

typedef struct data_totals {
    bool is_measured;
    uint64_t all, small;
} data_totals;

static void count_data(data_totals *totals, uint64_t size)
{
    totals->all += size;
    totals->small += size <= SMALL_BYTES ? size : 0;
}

/* The copies of earlier snapshots and of other ranks count too. */
static void measure_data(const char *directory, data_totals *totals)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        cairn_file_identity copy = {0};
        int fd = cairn_digest_parse(entry.name, &(cairn_digest){0})
                     ? open_regular(cairn_path_join(path, directory, entry.name), &copy)
                     : -1;

        if (fd >= 0 && !is_elf(fd)) {
            count_data(totals, copy.size);
        }
        cairn_close(&fd);
    }
    totals->is_measured = true;
}

/* Returns whether a data file is to be copied, and then counts it. */
static bool choose_data(const char *directory, const mapped_file *file, data_totals *totals)
{
    const uint64_t size = file->identity.size;
    const bool is_packaged = is_of_package(file->path);

    if (file->recent || size > (is_packaged ? LARGE_BYTES : SMALL_BYTES)) {
        return false;
    }
    if (!totals->is_measured) {
        measure_data(directory, totals);
    }
    if (totals->all + size > DATA_TOTAL_BYTES || (!is_packaged && totals->small + size > SMALL_TOTAL_BYTES)) {
        return false;
    }
    count_data(totals, size);
    return true;
}

/* Sets the file's digest, or NOT_COPIED. CAIRN_E_BUSY: another process is copying it. */
static cairn_status keep_open(const char *directory, const mapped_file *file, bool wait, cairn_digest *digest,
                              cairn_error *error)
{
    const bool is_code = is_elf(file->fd);

    if (!is_code && !file->is_chosen) {
        *digest = NOT_COPIED;
        return CAIRN_OK;
    }
    cairn_status status = cairn_file_identity_digest(file->fd, file->path, digest, error);
    if (status == CAIRN_OK && !cairn_file_identity_is_unwritten(&file->identity, file->fd)) {
        status = CAIRN_E_MISMATCH;
    }
    if (status == CAIRN_OK && !cairn_copy_exists(directory, *digest, file->identity.size)) {
        status = cairn_copy_make(directory, file->fd, *digest, wait, error);
    }
    if (status == CAIRN_E_MISMATCH) {
        *digest = NOT_COPIED;
        return is_code ? fail_changed(file, error) : CAIRN_OK;
    }
    return status == CAIRN_OK || status == CAIRN_E_BUSY
               ? status
               : cairn_wrap(error, status, "cannot copy %s, which the program has mapped", file->path);
}

/* Whether that is known without reading the file. */
static bool has_copy(const char *directory, const mapped_file *file, cairn_digest *digest)
{
    return !file->recent && cairn_file_identity_recall(&file->identity, digest) &&
           cairn_copy_exists(directory, *digest, file->identity.size);
}

static cairn_status keep_one(const char *directory, mapped_file *file, bool wait, cairn_digest *digest,
                             cairn_error *error)
{
    cairn_file_identity now = {0};

    if (file->is_written) {
        *digest = NOT_COPIED;
        return CAIRN_OK;
    }
    if (has_copy(directory, file, digest)) {
        return CAIRN_OK;
    }
    if (file->fd >= 0) {
        return keep_open(directory, file, wait, digest, error);
    }
    file->fd = open_regular(file->path, &now);
    const cairn_status status = file->fd >= 0 && now.inode == file->identity.inode
                                    ? keep_open(directory, file, wait, digest, error)
                                    : fail_changed(file, error);
    cairn_close(&file->fd);
    return status;
}

/* Returns NOT_COPIED also if the file cannot be read, which keep_one reports. */
static cairn_digest digest_to_copy(const char *directory, mapped_file *file, data_totals *totals)
{
    cairn_digest digest = NOT_COPIED;

    if (file->is_written || has_copy(directory, file, &digest)) {
        return NOT_COPIED;
    }
    int opened = file->fd < 0 ? open_regular(file->path, &(cairn_file_identity){0}) : -1;
    const int fd = file->fd < 0 ? opened : file->fd;

    file->is_chosen = fd >= 0 && (is_elf(fd) || choose_data(directory, file, totals));
    if (!file->is_chosen || cairn_file_identity_digest(fd, file->path, &digest, NULL) != CAIRN_OK) {
        digest = NOT_COPIED;
    }
    cairn_close(&opened);
    return digest;
}

static uint64_t count_lacking(cairn_tree_files *files)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < files->count; i++) {
        mapped_file *const file = &files->items[i];

        if (!cairn_digest_equal(file->lacking, NOT_COPIED) &&
            cairn_copy_is_lacking(files->directory, file->lacking, file->identity.size)) {
            bytes += file->identity.size;
        } else {
            file->lacking = NOT_COPIED;
        }
    }
    return bytes;
}

/* Some of the copies are of no use without the others, so none is made unless all fit. Other ranks
 * may have taken space for the same ones since they were counted. */
static cairn_status check_space(cairn_tree_files *files, cairn_error *error)
{
    data_totals totals = {0};

    for (uint32_t i = 0; i < files->count; i++) {
        files->items[i].lacking = digest_to_copy(files->directory, &files->items[i], &totals);
    }
    for (uint64_t bytes = count_lacking(files); cairn_copies_check_space(files->directory, bytes, error) != CAIRN_OK;) {
        const uint64_t before = bytes;

        bytes = count_lacking(files);
        if (bytes == before) {
            return cairn_wrap(error, CAIRN_E_FULL, "cannot copy the program and its libraries");
        }
    }
    return CAIRN_OK;
}

void cairn_mapped_files_take_back(cairn_tree_files *files)
{
    for (uint32_t i = 0; i < files->count; i++) {
        if (!cairn_digest_equal(files->items[i].lacking, NOT_COPIED)) {
            cairn_copy_remove(files->directory, files->items[i].lacking);
        }
    }
}

/* The first round leaves out what others are copying, so the hosts share the work. */
static cairn_status keep_all(cairn_tree_files *files, cairn_digest *digests, cairn_error *error)
{
    cairn_status status = check_space(files, error);

    for (int round = 0, busy = 1; round < 2 && busy > 0; round++) {
        busy = 0;
        for (uint32_t i = 0; i < files->count && status == CAIRN_OK; i++) {
            status = keep_one(files->directory, &files->items[i], round > 0, &digests[i], error);
            busy += status == CAIRN_E_BUSY;
            status = status == CAIRN_E_BUSY ? CAIRN_OK : status;
        }
    }
    if (status != CAIRN_OK) {
        return status;
    }
    for (uint32_t i = 0; i < files->count; i++) {
        files->items[i].lacking = NOT_COPIED;
    }
    status = cairn_sync_directory(files->directory, error);
    return status == CAIRN_OK ? cairn_copy_list_write(files->directory, files->id, digests, files->count, error)
                              : status;
}

/* As a rule the ranks of a host have the same list, and only the first one finds it missing. */
static cairn_status keep_unless_listed(cairn_tree_files *files, cairn_digest *digests, cairn_error *error)
{
    cairn_status status = cairn_copy_list_read(files->directory, files->id, digests, files->count, error);

    if (status != CAIRN_E_CORRUPT) {
        return status;
    }
    status = cairn_make_directories(files->directory, error);
    return status == CAIRN_OK ? keep_all(files, digests, error) : status;
}

static cairn_status keep_listed(cairn_tree_files *files, cairn_error *error)
{
    cairn_digest *digests = calloc((size_t)files->count + 1, sizeof *digests);
    if (digests == NULL) {
        return no_memory(error);
    }
    cairn_status status = cairn_copy_list_read(files->directory, files->id, digests, files->count, error);
    if (status == CAIRN_E_CORRUPT) {
        pthread_mutex_t *const turn = cairn_host_digests_await_turn(files->id);

        status = keep_unless_listed(files, digests, error);
        cairn_host_digests_end_turn(turn);
    }
    for (uint32_t i = 0; i < files->count && status == CAIRN_OK; i++) {
        if (files->items[i].is_settled && !cairn_digest_equal(digests[i], NOT_COPIED)) {
            cairn_file_identity_remember(&files->items[i].identity, digests[i]);
        }
    }
    free(digests);
    /* Also after another rank has written the list, for that one may not have come this far. */
    return status == CAIRN_OK ? cairn_sync_directory(files->directory, error) : status;
}

/* A program seldom maps other files than at its last snapshot. */
cairn_status cairn_tree_files_keep(cairn_tree_files *files, cairn_error *error)
{
    static _Atomic uint64_t last_kept; /* the version of a list that this process has read and synced */

    if (files == NULL) {
        return CAIRN_OK;
    }
    const uint64_t version = cairn_copy_list_version(files->directory, files->id);
    const cairn_status status = version != 0 && version == last_kept ? CAIRN_OK : keep_listed(files, error);

    last_kept = status == CAIRN_OK ? version : 0;
    return status;
}

static cairn_status read_section(cairn_tree_files *files, const void *section, size_t bytes, cairn_error *error)
{
    cairn_unpack in = {.data = section, .bytes = bytes};

    for (uint32_t left = cairn_unpack_u32(&in); left > 0 && !in.bad; left--) {
        size_t length = 0;
        const char *path = (const char *)cairn_unpack_text(&in, &length);
        const uint8_t *identity = cairn_unpack_bytes(&in, sizeof(cairn_file_identity));
        const uint8_t use = cairn_unpack_u8(&in);

        in.bad = in.bad || use > STORED_WRITTEN || length == 0 || path[0] != '/' || memchr(path, '\0', length) != NULL;
        if (!in.bad) {
            mapped_file *file = append(files, path, length);

            if (file == NULL || !cairn_container_path_renew(&file->path)) {
                return no_memory(error);
            }
            memcpy(&file->identity, identity, sizeof file->identity);
            file->is_written = use == STORED_WRITTEN;
        }
    }
    if (in.bad || cairn_unpack_left(&in) > 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "the image's list of mapped files is damaged");
    }
    files->id = cairn_digest_of(section, bytes);
    return CAIRN_OK;
}

/* Code cannot be mapped from a file system that is mounted noexec, but from a memfd. */
static cairn_status make_executable(mapped_file *file, cairn_error *error)
{
    struct statvfs mount;
    char name[200];

    if (fstatvfs(file->fd, &mount) != 0 || (mount.f_flag & ST_NOEXEC) == 0 || !is_elf(file->fd)) {
        return CAIRN_OK;
    }
    int copy = file->fd;
    (void)snprintf(name, sizeof name, "%.199s", cairn_path_base(file->path));
    file->fd = memfd_create(name, MFD_CLOEXEC);
    const bool copied = file->fd >= 0 && cairn_copy_contents(copy, file->fd);
    cairn_close(&copy);
    return copied ? CAIRN_OK : cairn_fail_errno(error, errno, file->path, "copy it into memory");
}

/* Not even --force accepts a shorter file, at whose missing pages the program would get SIGBUS. */
static cairn_status check_data(mapped_file *file, cairn_error *error)
{
    const cairn_file_facts saved = {.size = file->identity.size, .modified_ns = file->identity.modified_ns};
    const cairn_difference found = file->fd >= 0 ? cairn_file_compare_open(&saved, file->fd, NULL) : CAIRN_FILE_GONE;
    const bool is_replaced =
        found == CAIRN_FILE_SAME && cairn_mapped_files_is_replaced(file->path, saved.size, saved.modified_ns);
    const bool may_be_forced = found == CAIRN_FILE_RETIMED || found == CAIRN_FILE_LONGER || is_replaced;

    if ((found == CAIRN_FILE_SAME && !is_replaced) || (file->fd >= 0 && cairn_mapped_files_is_restored(file->path))) {
        return CAIRN_OK;
    }
    const int kept = cairn_mapped_files_open_kept(file->path, saved.size, saved.modified_ns, O_RDONLY);

    if (kept >= 0) {
        cairn_close(&file->fd);
        file->fd = kept;
        return CAIRN_OK;
    }
    file->is_forced = may_be_forced && owner.is_forced;
    if (file->is_forced) {
        return CAIRN_OK;
    }
    return cairn_fail(error, CAIRN_E_MISMATCH,
                      "%s, a data file that the program has mapped, %s; put it back, with its modification time%s",
                      file->path, file->fd < 0 ? "is missing" : "has changed since the snapshot",
                      may_be_forced ? ", or read on in this one with --force" : "");
}

/* file->fd is the file that has the path now, or -1. Afterwards it has the saved contents. */
static cairn_status open_changed(const char *directory, mapped_file *file, cairn_digest digest, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;
    cairn_digest found = {0};

    if (cairn_digest_equal(digest, NOT_COPIED)) {
        return check_data(file, error);
    }
    if (file->fd >= 0 && fstat(file->fd, &about) == 0 && (uint64_t)about.st_size == file->identity.size &&
        cairn_file_identity_digest(file->fd, file->path, &found, NULL) == CAIRN_OK &&
        cairn_digest_equal(found, digest)) {
        return make_executable(file, error);
    }
    if (file->fd >= 0 && !is_elf(file->fd) && cairn_mapped_files_is_restored(file->path)) {
        return CAIRN_OK;
    }
    cairn_close(&file->fd);
    file->fd = open(cairn_copy_path(path, directory, digest), O_RDONLY | O_CLOEXEC);
    if (file->fd < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    const cairn_status status = file->fd < 0 ? CAIRN_OK : cairn_file_identity_digest(file->fd, path, &found, error);
    if (status == CAIRN_OK && (file->fd < 0 || !cairn_digest_equal(found, digest))) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s has changed or is missing, and its copy %s is %s", file->path,
                          path, file->fd < 0 ? "missing" : "damaged");
    }
    return status == CAIRN_OK ? make_executable(file, error) : status;
}

static cairn_status open_written(mapped_file *file, cairn_error *error)
{
    struct stat about;

    errno = EINVAL;
    if (stat(file->path, &about) == 0 && S_ISREG(about.st_mode)) {
        file->fd = cairn_fd_open_own(file->path, O_RDWR, about.st_mode);
    }
    return file->fd >= 0 ? CAIRN_OK
                         : cairn_fail(error, CAIRN_E_MISMATCH,
                                      "%s, which the program has mapped for writing, cannot be opened again: %s",
                                      file->path, strerror(errno));
}

/* On the same host, with the same files, nothing is read at all. */
static cairn_status open_all(cairn_tree_files *files, cairn_digest *digests, bool with_data, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    bool has_list = false;

    for (uint32_t i = 0; i < files->count && status == CAIRN_OK; i++) {
        mapped_file *file = &files->items[i];
        cairn_file_identity now = {0};

        if (file->is_written) {
            status = with_data ? open_written(file, error) : CAIRN_OK;
            continue;
        }
        file->fd = open_regular(file->path, &now);
        if (file->fd >= 0 && cairn_file_identity_equal(&now, &file->identity)) {
            continue;
        }
        if (!has_list) {
            status = cairn_copy_list_read(files->directory, files->id, digests, files->count, error);
            has_list = true;
        }
        if (status == CAIRN_OK && (with_data || !cairn_digest_equal(digests[i], NOT_COPIED))) {
            status = open_changed(files->directory, file, digests[i], error);
        }
    }
    return status;
}

cairn_status cairn_mapped_files_open(cairn_mapped_files_opened *out, const char *directory, const void *section,
                                     size_t bytes, bool with_data, cairn_error *error)
{
    cairn_tree_files *files = NULL;
    cairn_status status = cairn_mapped_files_begin(&files, directory, error);

    if (files == NULL) {
        return status;
    }
    status = read_section(files, section, bytes, error);
    cairn_digest *digests = calloc((size_t)files->count + 1, sizeof *digests);
    int *fds = calloc((size_t)files->count + 1, sizeof *fds);
    const uint64_t earlier_limit = cairn_open_limit_raise();

    if (digests == NULL || fds == NULL) {
        status = no_memory(error);
    } else if (status == CAIRN_OK && (status = open_all(files, digests, with_data, error)) == CAIRN_OK) {
        for (uint32_t i = 0; i < files->count; i++) {
            fds[i] = files->items[i].fd;
            files->items[i].fd = -1;
        }
        *out = (cairn_mapped_files_opened){fds, files->count, earlier_limit, files};
        files = NULL;
        fds = NULL;
    }
    cairn_open_limit_lower(status == CAIRN_OK ? 0 : earlier_limit);
    free(fds);
    free(digests);
    cairn_tree_files_free(files);
    return status;
}

int cairn_mapped_files_find_open(const cairn_mapped_files_opened *opened, const char *path)
{
    for (uint32_t i = 0; i < opened->count; i++) {
        if (strcmp(opened->list->items[i].path, path) == 0 && is_of_package(path)) {
            return opened->fds[i];
        }
    }
    return -1;
}

const char *cairn_mapped_files_find_forced(const cairn_mapped_files_opened *opened)
{
    for (uint32_t i = 0; i < opened->count; i++) {
        if (opened->list->items[i].is_forced) {
            return opened->list->items[i].path;
        }
    }
    return NULL;
}

void cairn_mapped_files_close(cairn_mapped_files_opened *opened)
{
    for (uint32_t i = 0; i < opened->count; i++) {
        cairn_close(&opened->fds[i]);
    }
    cairn_open_limit_lower(opened->earlier_limit);
    free(opened->fds);
    cairn_tree_files_free(opened->list);
    *opened = (cairn_mapped_files_opened){0};
}
