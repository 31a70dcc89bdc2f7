/* The HDF5 frame of a trace. */
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/os/path.h"
#include "foundation/sealed/sealed.h"
#include "protocols/trace/file.h"
#include "protocols/trace/tail.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static const char *const kind_names[TRACE_KINDS] = {
    "none",   "local",    "send",   "receive", "marker",  "record",  "in channel", "commit",        "suspicion",
    "death",  "recovery", "read",   "write",   "acquire", "release", "join",       "leave",         "wait",
    "ballot", "promise",  "chosen", "value",   "match",   "tag",     "paxos send", "paxos receive", "unreceived"};

const char *cairn_trace_kind_name(cairn_trace_kind kind)
{
    return kind < TRACE_KINDS ? kind_names[kind] : "unknown";
}

/* ---------------------------------------------------------------- sums */

uint64_t cairn_trace_sum(const void *data, size_t bytes)
{
    return cairn_digest_of(data, bytes).low;
}

uint64_t cairn_trace_state_sum(const cairn_trace_state *state, const cairn_trace_label_text *labels)
{
    const uint64_t both[2] = {cairn_trace_sum(state, sizeof *state),
                              cairn_trace_sum(labels, TRACE_LABELS * sizeof *labels)};

    return cairn_trace_sum(both, sizeof both);
}

/* ---------------------------------------------------------------- types; a failed call makes a negative one */

static hid_t state_type(void)
{
    hid_t type = H5Tcreate(H5T_COMPOUND, sizeof(cairn_trace_state));

    if (H5Tinsert(type, "written", offsetof(cairn_trace_state, written), H5T_STD_U64LE) < 0 ||
        H5Tinsert(type, "snapshot", offsetof(cairn_trace_state, snapshot), H5T_STD_U64LE) < 0 ||
        H5Tinsert(type, "process", offsetof(cairn_trace_state, process), H5T_STD_U32LE) < 0 ||
        H5Tinsert(type, "incarnation", offsetof(cairn_trace_state, incarnation), H5T_STD_U32LE) < 0 ||
        H5Tinsert(type, "processes", offsetof(cairn_trace_state, processes), H5T_STD_U32LE) < 0 ||
        H5Tinsert(type, "ended", offsetof(cairn_trace_state, ended), H5T_STD_U32LE) < 0 ||
        H5Tinsert(type, "vectors", offsetof(cairn_trace_state, vectors), H5T_STD_U32LE) < 0 ||
        H5Tinsert(type, "steps", offsetof(cairn_trace_state, steps), H5T_STD_U64LE) < 0 ||
        H5Tinsert(type, "time", offsetof(cairn_trace_state, time), H5T_STD_U64LE) < 0) {
        (void)H5Tclose(type);
        return -1;
    }
    return type;
}

static hid_t text_type(size_t bytes)
{
    hid_t type = H5Tcopy(H5T_C_S1);

    (void)H5Tset_size(type, bytes);
    (void)H5Tset_cset(type, H5T_CSET_UTF8);
    return type;
}

/* ---------------------------------------------------------------- making it */

/* Takes the type. Returns where its elements are; 0: it failed. */
static uint64_t place(hid_t file, const char *name, hid_t type, int rank, const hsize_t *shape)
{
    hid_t space = rank == 0 ? H5Screate(H5S_SCALAR) : H5Screate_simple(rank, shape, NULL);
    hid_t how = H5Pcreate(H5P_DATASET_CREATE);
    haddr_t offset = HADDR_UNDEF;
    hid_t set;

    (void)H5Pset_alloc_time(how, H5D_ALLOC_TIME_EARLY);
    (void)H5Pset_fill_time(how, H5D_FILL_TIME_NEVER);
    set = H5Dcreate2(file, name, type, space, H5P_DEFAULT, how, H5P_DEFAULT);
    if (set >= 0) {
        offset = H5Dget_offset(set);
        (void)H5Dclose(set);
    }
    (void)H5Pclose(how);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
    return offset == HADDR_UNDEF ? 0 : (uint64_t)offset;
}

static bool put_attribute(hid_t file, const char *name, hid_t type, const void *value)
{
    hid_t space = H5Screate(H5S_SCALAR);
    hid_t attribute = H5Acreate2(file, name, type, space, H5P_DEFAULT, H5P_DEFAULT);
    bool good = attribute >= 0 && H5Awrite(attribute, type, value) >= 0;

    if (attribute >= 0) {
        (void)H5Aclose(attribute);
    }
    (void)H5Sclose(space);
    return good;
}

static bool put_text(hid_t file, const char *name, const char *text)
{
    hid_t type = text_type(strlen(text) + 1);
    bool good = put_attribute(file, name, type, text);

    (void)H5Tclose(type);
    return good;
}

static bool fill(cairn_trace_frame *frame, hid_t file, uint64_t piece_bytes)
{
    const hsize_t shape[2] = {frame->capacity, piece_bytes};
    const hsize_t labels = TRACE_LABELS;
    const hsize_t sums = frame->capacity + 1;

    frame->state = place(file, "state", state_type(), 0, NULL);
    frame->labels = place(file, "labels", text_type(TRACE_LABEL_BYTES), 1, &labels);
    frame->sums = place(file, "sums", H5Tcopy(H5T_STD_U64LE), 1, &sums);
    frame->pieces = place(file, "pieces", H5Tcopy(H5T_STD_U8LE), 2, shape);
    return frame->state != 0 && frame->labels != 0 && frame->sums != 0 && frame->pieces != 0;
}

/* HDF5 opens files by their names only. It gets a name that goes away again, and writes to memory
 * from then on. */
static hid_t create(const cairn_trace_frame *frame, const char *folder, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    hid_t access = H5Pcreate(H5P_FILE_ACCESS);
    hid_t file = -1;
    void *handle = NULL;

    (void)cairn_path_join(path, folder, "frame-XXXXXX");
    int fd = mkstemp(path);
    if (fd < 0) {
        (void)cairn_fail_errno(error, errno, folder, "a file cannot be made there");
    } else if (H5Pset_file_locking(access, false, true) < 0 ||
               (file = H5Fcreate(path, H5F_ACC_TRUNC, H5P_DEFAULT, access)) < 0 ||
               H5Fget_vfd_handle(file, H5P_DEFAULT, &handle) < 0 ||
               dup3(frame->memory, *(const int *)handle, O_CLOEXEC) < 0) {
        (void)cairn_h5_fail(error, CAIRN_E_IO, path, "the frame of a trace cannot be made");
    }
    (void)H5Pclose(access);
    if (fd >= 0) {
        (void)close(fd);
        (void)unlink(path);
    }
    return file;
}

cairn_status cairn_trace_frame_make(cairn_trace_frame *frame, const char *folder, const cairn_trace_names *names,
                                    uint64_t piece_bytes, uint64_t capacity, cairn_error *error)
{
    const uint32_t version = TRACE_VERSION;
    cairn_quiet quiet;
    hid_t file;
    bool good;

    memset(frame, 0, sizeof *frame);
    frame->capacity = capacity;
    frame->memory = memfd_create("cairn-trace", MFD_CLOEXEC);
    if (frame->memory < 0) {
        return cairn_fail_errno(error, errno, folder, "memory for a trace");
    }
    quiet = cairn_quiet_begin();
    error->status = CAIRN_OK;
    file = create(frame, folder, error);
    good = file >= 0 && error->status == CAIRN_OK && put_attribute(file, "cairn_trace", H5T_STD_U32LE, &version) &&
           put_text(file, "run", names->run) && put_text(file, "job", names->job) && fill(frame, file, piece_bytes);
    if (!good && error->status == CAIRN_OK) {
        (void)cairn_h5_fail(error, CAIRN_E_IO, folder, "the frame of a trace cannot be made");
    }
    if (file >= 0 && H5Fclose(file) < 0 && good) {
        (void)cairn_h5_fail(error, CAIRN_E_IO, folder, "the frame of a trace cannot be made");
        good = false;
    }
    cairn_quiet_end(quiet);
    frame->bytes = (uint64_t)lseek(frame->memory, 0, SEEK_END);
    return good ? CAIRN_OK : error->status;
}

/* ---------------------------------------------------------------- using it */

/* Only what is there of the sparse file. */
static cairn_status copy_data(const cairn_trace_frame *frame, int fd, const char *path, cairn_error *error)
{
    char buffer[4096];
    off_t at = lseek(frame->memory, 0, SEEK_DATA);

    while (at >= 0 && (uint64_t)at < frame->bytes) {
        off_t end = lseek(frame->memory, at, SEEK_HOLE);

        while (at < end) {
            size_t bytes = (size_t)(end - at) < sizeof buffer ? (size_t)(end - at) : sizeof buffer;
            cairn_status status = cairn_read_at(frame->memory, buffer, bytes, (uint64_t)at, "a trace's frame", error);

            if (status == CAIRN_OK) {
                status = cairn_write_at(fd, buffer, bytes, (uint64_t)at, path, error);
            }
            if (status != CAIRN_OK) {
                return status;
            }
            at += (off_t)bytes;
        }
        at = lseek(frame->memory, at, SEEK_DATA);
    }
    return CAIRN_OK;
}

cairn_status cairn_trace_frame_copy(const cairn_trace_frame *frame, const char *path, int *fd, cairn_error *error)
{
    cairn_status status;

    *fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    if (*fd < 0) {
        return cairn_fail_errno(error, errno, path, "cannot be made");
    }
    status = ftruncate(*fd, (off_t)frame->bytes) == 0 ? copy_data(frame, *fd, path, error)
                                                      : cairn_fail_errno(error, errno, path, "cannot be so long");
    if (status != CAIRN_OK) {
        (void)close(*fd);
        *fd = -1;
    }
    return status;
}

cairn_status cairn_trace_read_version(int64_t file, const char *path, uint32_t *version, cairn_error *error)
{
    hid_t attribute = H5Aopen(file, "cairn_trace", H5P_DEFAULT);

    *version = 0;
    if (attribute < 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: is not a Cairn trace", path);
    }
    (void)H5Aread(attribute, H5T_NATIVE_UINT32, version);
    (void)H5Aclose(attribute);
    return *version == 0 ? cairn_fail(error, CAIRN_E_CORRUPT, "%s: has no version", path)
                         : cairn_format_check(path, *version, TRACE_VERSION, error);
}

cairn_status cairn_trace_check_version(const char *path, cairn_error *error)
{
    cairn_quiet quiet = cairn_quiet_begin();
    const hid_t file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    cairn_status status = CAIRN_OK;
    uint32_t version;

    if (file >= 0) {
        status = cairn_trace_read_version(file, path, &version, error);
        (void)H5Fclose(file);
    }
    cairn_quiet_end(quiet);
    return status == CAIRN_E_VERSION ? status : CAIRN_OK;
}

const char *cairn_trace_tail_path(char *tail, const char *path)
{
    (void)cairn_path_format(tail, NULL, "%.*s" TRACE_TAIL_SUFFIX, (int)(strlen(path) - strlen(".h5")), path);
    return tail;
}

bool cairn_trace_name_read(const char *name, uint32_t *process, uint32_t *incarnation)
{
    char again[32];
    const char *at = name;

    if (!cairn_take_u32(&at, process) || !cairn_take_text(&at, ".") || !cairn_take_u32(&at, incarnation)) {
        return false;
    }
    (void)snprintf(again, sizeof again, "%" PRIu32 ".%" PRIu32 ".h5", *process, *incarnation);
    return strcmp(again, name) == 0;
}
