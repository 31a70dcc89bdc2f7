#include "transparent/companion/windows.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "transparent/port/port.h"
#include "transparent/remote/window_memory.h"

#include <cairn/collective.h>
#include <cairn/snapshot.h>
#include <errno.h>
#include <inttypes.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT       1
#define MEMORY_BYTES (UINT64_C(1) << 62) /* of the sparse memfd */
#define PIECE_BYTES  ((size_t)1 << 20)
#define MEMORY_NAME  "the memory of shared windows"

/* The state "windows" is this, and then the entries of the table. */
typedef struct saved_head {
    uint32_t format;
    uint32_t first_host;
    uint64_t region_bytes; /* 0: the program does not know it */
} saved_head;

/* What the ranks tell each other before their programs start. */
typedef struct window_address {
    uint64_t place, pid, fd, inode; /* of its memfd */
    uint64_t max_bytes;             /* of a file */
    uint64_t first_host;            /* UINT64_MAX: the run begins */
    uint64_t region_bytes;
} window_address;

struct cairn_windows {
    cairn_process *process;
    uint32_t rank, count;
    int fd;
    window_host *host;
    uint64_t attempt; /* of the last cut */
    /* What was last loaded or cut; head.format is 0 if nothing was. */
    saved_head head;
    window_entry *entries;
    size_t entry_count, entry_capacity;
};

typedef struct slice {
    uint64_t offset, bytes;
} slice;

static slice slice_of(const window_entry *entry)
{
    if (entry->state != WINDOW_LIVE) {
        return (slice){0};
    }
    const uint64_t pages = entry->bytes / CAIRN_PAGE_BYTES;
    const uint64_t each = pages / entry->count;
    const uint64_t rest = pages % entry->count;
    const uint64_t first = (entry->own * each) + (entry->own < rest ? entry->own : rest);

    return (slice){entry->offset + (first * CAIRN_PAGE_BYTES), (each + (entry->own < rest)) * CAIRN_PAGE_BYTES};
}

size_t cairn_windows_slice_bytes(const cairn_windows *windows)
{
    size_t bytes = 0;

    for (size_t i = 0; i < windows->entry_count; i++) {
        bytes += slice_of(&windows->entries[i]).bytes;
    }
    return bytes;
}

/* ---------------------------------------------------------------- the state */

/* The table comes from a file, or from memory that the program can overwrite. One from a host with
 * smaller pages is not damaged, and the image of its program is refused later. */
static bool is_valid(const cairn_windows *windows)
{
    const uint64_t region = windows->head.region_bytes;

    if (windows->head.first_host >= windows->count || region > MEMORY_BYTES / (windows->count + 1) ||
        region % CAIRN_LEAST_PAGE_BYTES != 0 || (windows->entry_count > 0 && region <= WINDOW_TABLE_BYTES)) {
        return false;
    }
    for (size_t i = 0; i < windows->entry_count; i++) {
        const window_entry *entry = &windows->entries[i];
        const uint64_t within = entry->offset % region;

        if (entry->state >= WINDOW_JOINED &&
            (entry->state > WINDOW_LIVE || entry->own >= entry->count || entry->offset / region - 1 >= windows->count ||
             within < WINDOW_TABLE_BYTES || entry->bytes > region - within ||
             (entry->offset | entry->bytes) % CAIRN_LEAST_PAGE_BYTES != 0)) {
            return false;
        }
    }
    return true;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    const cairn_windows *windows = context;
    const cairn_status status = cairn_sink_write(sink, &windows->head, sizeof windows->head);

    return status != CAIRN_OK || windows->entry_count == 0
               ? status
               : cairn_sink_write(sink, windows->entries, windows->entry_count * sizeof(window_entry));
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_rank, uint32_t old_count)
{
    cairn_windows *windows = context;
    const size_t count = (bytes - sizeof(saved_head)) / sizeof(window_entry);

    (void)old_rank;
    (void)old_count;
    windows->entry_count = 0;
    if (bytes < sizeof(saved_head)) {
        return CAIRN_E_CORRUPT;
    }
    memcpy(&windows->head, data, sizeof(saved_head));
    if (windows->head.format > FORMAT) {
        return CAIRN_E_VERSION;
    }
    if (windows->head.format == 0 || count > WINDOW_ENTRIES ||
        bytes != sizeof(saved_head) + (count * sizeof(window_entry))) {
        return CAIRN_E_CORRUPT;
    }
    if (!CAIRN_RESERVE(windows->entries, windows->entry_capacity, count + 1)) {
        return CAIRN_E_NOMEM;
    }
    memcpy(windows->entries, (const char *)data + sizeof(saved_head), count * sizeof(window_entry));
    windows->entry_count = count;
    return is_valid(windows) ? CAIRN_OK : CAIRN_E_CORRUPT;
}

cairn_status cairn_windows_open(cairn_windows **out, cairn_process *process, cairn_error *error)
{
    cairn_windows *windows = malloc(sizeof *windows);

    if (windows == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "shared windows: out of memory");
    }
    *windows = (cairn_windows){.process = process, .rank = cairn_id(process), .count = cairn_count(process), .fd = -1};
    const cairn_status status = cairn_protect_callbacks(process, "windows", save, load, windows, 0, NULL);

    if (status != CAIRN_OK) {
        free(windows);
        return cairn_fail(error, status, "%s", cairn_error_text(process));
    }
    *out = windows;
    return CAIRN_OK;
}

static void detach(cairn_windows *windows)
{
    if (windows->host != NULL) {
        (void)munmap(windows->host, window_host_bytes(windows->count));
        windows->host = NULL;
    }
    cairn_close(&windows->fd);
}

/* ---------------------------------------------------------------- a start or a restore */

/* Ranks in different user namespaces, as in rootless containers, cannot open each other's memory.
 * For windows they are on different hosts. */
static uint64_t own_place(void)
{
    struct stat users = {0};

    (void)stat("/proc/self/ns/user", &users);
    return cairn_place() ^ users.st_ino;
}

/* Every rank creates a memfd, and that of a host's lowest rank is used. A failure leaves fd at
 * -1. */
static window_address own_address(cairn_windows *windows)
{
    struct stat status = {0};
    struct rlimit limit = {.rlim_cur = RLIM_INFINITY};

    windows->fd = memfd_create("cairn-windows", MFD_CLOEXEC);
    (void)fstat(windows->fd, &status);
    (void)getrlimit(RLIMIT_FSIZE, &limit);
    return (window_address){.place = own_place(),
                            .pid = (uint64_t)getpid(),
                            .fd = (uint64_t)windows->fd,
                            .inode = status.st_ino,
                            .max_bytes = limit.rlim_cur < MEMORY_BYTES ? limit.rlim_cur : MEMORY_BYTES,
                            .first_host = windows->head.format == 0 ? UINT64_MAX : windows->head.first_host,
                            .region_bytes = windows->head.region_bytes};
}

static uint32_t lowest_beside(const window_address *addresses, uint32_t rank)
{
    uint32_t lowest = 0;

    while (addresses[lowest].place != addresses[rank].place) {
        lowest++;
    }
    return lowest;
}

static cairn_status check_placement(const cairn_windows *windows, const window_address *addresses, cairn_error *error)
{
    for (size_t i = 0; i < windows->entry_count; i++) {
        const window_entry *entry = &windows->entries[i];
        const uint64_t first = (entry->offset / windows->head.region_bytes) - 1;

        if (entry->state >= WINDOW_JOINED && addresses[first].place != addresses[windows->rank].place) {
            return cairn_fail(error, CAIRN_E_MISMATCH,
                              "ranks %" PRIu64 " and %" PRIu32 " share a window of MPI_Win_allocate_shared, and must "
                              "be on one host as they were at the snapshot",
                              first, windows->rank);
        }
    }
    return CAIRN_OK;
}

/* The regions are as large as the limit on files allows, unless a program relies on their size. */
static cairn_status choose_region(const cairn_windows *windows, const window_address *addresses, uint64_t *region,
                                  cairn_error *error)
{
    uint64_t allowed = MEMORY_BYTES;
    uint64_t in_use = 0;

    for (uint32_t rank = 0; rank < windows->count; rank++) {
        allowed = addresses[rank].max_bytes < allowed ? addresses[rank].max_bytes : allowed;
        in_use = addresses[rank].region_bytes > in_use ? addresses[rank].region_bytes : in_use;
    }
    allowed = allowed / (windows->count + 1) / CAIRN_MOST_PAGE_BYTES * CAIRN_MOST_PAGE_BYTES;
    if (in_use > allowed || allowed < window_host_bytes(windows->count)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the limit on the size of files (ulimit -f) is too low for %s",
                          MEMORY_NAME);
    }
    *region = in_use > 0 ? in_use : allowed;
    return CAIRN_OK;
}

static cairn_status attach(cairn_windows *windows, const window_address *lowest, uint64_t region, cairn_error *error)
{
    struct stat status;

    if (lowest->pid != (uint64_t)getpid()) {
        cairn_close(&windows->fd);
        windows->fd = cairn_port_open_file((pid_t)lowest->pid, (int)lowest->fd);
    }
    if (windows->fd < 0 || fstat(windows->fd, &status) != 0) {
        return cairn_fail_errno(error, errno, MEMORY_NAME, "open");
    }
    if (status.st_ino != lowest->inode) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "the rank that has %s has ended", MEMORY_NAME);
    }
    if (ftruncate(windows->fd, (off_t)(region * (windows->count + 1))) != 0) {
        return cairn_fail_errno(error, errno, MEMORY_NAME, "ftruncate");
    }
    void *host = mmap(NULL, window_host_bytes(windows->count), PROT_READ | PROT_WRITE, MAP_SHARED, windows->fd, 0);

    if (host == MAP_FAILED) {
        return cairn_fail_errno(error, errno, MEMORY_NAME, "mmap");
    }
    windows->host = host;
    return CAIRN_OK;
}

static bool is_zero(const char *page)
{
    return page[0] == 0 && memcmp(page, page + 1, CAIRN_PAGE_BYTES - 1) == 0;
}

/* Pages of zeros stay holes. */
static cairn_status fill(const cairn_windows *windows, slice to, const char *data, cairn_error *error)
{
    char *memory = mmap(NULL, to.bytes, PROT_WRITE, MAP_SHARED, windows->fd, (off_t)to.offset);

    if (memory == MAP_FAILED) {
        return cairn_fail_errno(error, errno, MEMORY_NAME, "mmap");
    }
    for (size_t at = 0; at < to.bytes; at += CAIRN_PAGE_BYTES) {
        const size_t bytes = to.bytes - at < CAIRN_PAGE_BYTES ? to.bytes - at : CAIRN_PAGE_BYTES;

        if (bytes < CAIRN_PAGE_BYTES || !is_zero(data + at)) {
            memcpy(memory + at, data + at, bytes);
        }
    }
    (void)munmap(memory, to.bytes);
    return CAIRN_OK;
}

static cairn_status load_slice(const cairn_windows *windows, slice to, const cairn_byte_source *source, uint64_t offset,
                               cairn_error *error)
{
    char *buffer = malloc(PIECE_BYTES);
    cairn_status status = buffer != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "no memory to load a window");

    for (size_t at = 0; status == CAIRN_OK && at < to.bytes; at += PIECE_BYTES) {
        const slice piece = {to.offset + at, to.bytes - at < PIECE_BYTES ? to.bytes - at : PIECE_BYTES};
        const char *data = source->view(source->context, offset + at, piece.bytes, buffer, error);

        status = data != NULL ? fill(windows, piece, data, error) : error->status;
    }
    free(buffer);
    return status;
}

static cairn_status restore(const cairn_windows *windows, const cairn_byte_source *source, uint64_t offset,
                            cairn_error *error)
{
    const slice table = {window_region(windows->host, windows->rank), windows->entry_count * sizeof(window_entry)};
    cairn_status status = table.bytes == 0 ? CAIRN_OK : fill(windows, table, (const char *)windows->entries, error);

    for (size_t i = 0; i < windows->entry_count && status == CAIRN_OK; i++) {
        const slice one = slice_of(&windows->entries[i]);

        status = load_slice(windows, one, source, offset, error);
        offset += one.bytes;
    }
    return status;
}

static cairn_status prepare(cairn_windows *windows, const window_address *addresses, const cairn_byte_source *source,
                            uint64_t offset, cairn_error *error)
{
    const uint32_t lowest = lowest_beside(addresses, windows->rank);
    uint64_t region = 0;
    cairn_status status = check_placement(windows, addresses, error);

    status = status != CAIRN_OK ? status : choose_region(windows, addresses, &region, error);
    status = status != CAIRN_OK ? status : attach(windows, &addresses[lowest], region, error);
    if (status != CAIRN_OK) {
        return status;
    }
    window_host *host = windows->host;

    host->region_bytes = region;
    for (uint32_t rank = 0; lowest == windows->rank && rank < windows->count; rank++) {
        host->ranks[rank].first_host = addresses[rank].first_host == UINT64_MAX ? lowest_beside(addresses, rank)
                                                                                : (uint32_t)addresses[rank].first_host;
    }
    host->ranks[windows->rank].is_here = true;
    host->ranks[windows->rank].is_in_use = windows->head.region_bytes != 0;
    host->ranks[windows->rank].entries = (uint32_t)windows->entry_count;
    return restore(windows, source, offset, error);
}

cairn_status cairn_windows_begin(cairn_windows *windows, const cairn_byte_source *data, size_t *bytes,
                                 cairn_error *refusal)
{
    const size_t words = windows->count * (sizeof(window_address) / sizeof(uint64_t));
    const size_t slice_bytes = cairn_windows_slice_bytes(windows);
    window_address *addresses = calloc(windows->count, sizeof *addresses);

    if (addresses == NULL) {
        return CAIRN_E_NOMEM;
    }
    detach(windows);
    addresses[windows->rank] = own_address(windows);
    const cairn_status status = cairn_allreduce(windows->process, addresses, addresses, words, CAIRN_U64, CAIRN_MAX);

    if (status == CAIRN_OK && slice_bytes > *bytes) {
        (void)cairn_fail(refusal, CAIRN_E_CORRUPT, "its shared windows are incomplete");
    } else if (status == CAIRN_OK) {
        *bytes -= slice_bytes;
        refusal->status = prepare(windows, addresses, data, *bytes, refusal);
    }
    free(addresses);
    return status;
}

cairn_tree_external cairn_windows_external(const cairn_windows *windows)
{
    return (cairn_tree_external){.id = WINDOW_EXTERNAL, .fd = windows->fd};
}

bool cairn_windows_are_misplaced(const cairn_windows *windows, cairn_error *cause)
{
    const uint32_t missed = windows->host->ranks[windows->rank].missed;

    if (missed != 0) {
        (void)cairn_fail(cause, CAIRN_E_MISMATCH,
                         "ranks %" PRIu32 " and %" PRIu32 " call MPI_Win_allocate_shared, and must be on one host as "
                         "they were when the run began",
                         missed - 1, windows->rank);
    }
    return missed != 0;
}

/* ---------------------------------------------------------------- a snapshot */

static cairn_status read_memory(const cairn_windows *windows, slice from, void *data, cairn_error *error)
{
    errno = EIO;
    return cairn_pread_all(windows->fd, data, from.bytes, from.offset) == (ssize_t)from.bytes
               ? CAIRN_OK
               : cairn_fail_errno(error, errno, MEMORY_NAME, "read");
}

cairn_status cairn_windows_cut(cairn_windows *windows, uint64_t attempt, cairn_error *error)
{
    window_rank *own = &windows->host->ranks[windows->rank];
    const size_t count = own->entries < WINDOW_ENTRIES ? own->entries : WINDOW_ENTRIES;
    const slice table = {window_region(windows->host, windows->rank), count * sizeof(window_entry)};

    windows->attempt = attempt;
    windows->head = (saved_head){.format = FORMAT,
                                 .first_host = own->first_host,
                                 .region_bytes = own->is_in_use ? windows->host->region_bytes : 0};
    windows->entry_count = 0;
    if (!CAIRN_RESERVE(windows->entries, windows->entry_capacity, count)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "shared windows: out of memory");
    }
    const cairn_status status = read_memory(windows, table, windows->entries, error);

    if (status != CAIRN_OK) {
        return status;
    }
    windows->entry_count = count;
    if (!is_valid(windows)) {
        windows->entry_count = 0;
        return cairn_fail(error, CAIRN_E_STATE, "the program has overwritten the table of its shared windows");
    }
    if (cairn_windows_hold(windows)) {
        own->held = attempt;
    }
    return CAIRN_OK;
}

bool cairn_windows_hold(const cairn_windows *windows)
{
    for (size_t i = 0; i < windows->entry_count; i++) {
        if (windows->entries[i].state >= WINDOW_JOINED) {
            return true;
        }
    }
    return false;
}

cairn_status cairn_windows_read(const cairn_windows *windows, uint64_t offset, size_t bytes, void *data,
                                cairn_error *error)
{
    char *to = data;
    cairn_status status = CAIRN_OK;

    for (size_t i = 0; bytes > 0 && i < windows->entry_count && status == CAIRN_OK; i++) {
        const slice one = slice_of(&windows->entries[i]);
        const uint64_t skipped = offset < one.bytes ? offset : one.bytes;
        const size_t taken = one.bytes - skipped < bytes ? (size_t)(one.bytes - skipped) : bytes;

        status = read_memory(windows, (slice){one.offset + skipped, taken}, to, error);
        offset -= skipped;
        to += taken;
        bytes -= taken;
    }
    return status;
}

void cairn_windows_note_copied(cairn_windows *windows)
{
    windows->host->ranks[windows->rank].copied = windows->attempt;
}

/* A rank that has not been held for this attempt by now has no window, or the attempt is
 * abandoned. */
bool cairn_windows_are_copied(const cairn_windows *windows)
{
    for (uint32_t rank = 0; rank < windows->count; rank++) {
        const window_rank *other = &windows->host->ranks[rank];

        if (other->held == windows->attempt && other->copied != windows->attempt) {
            return false;
        }
    }
    return true;
}
