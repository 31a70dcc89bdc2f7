/* Opening and closing files, their sizes, hints and error handlers. */
#include "mpi/local/file/file.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#define ACCESS_MODES (MPI_MODE_RDONLY | MPI_MODE_WRONLY | MPI_MODE_RDWR)

static handle_table files;
/* It has the handler of MPI_FILE_NULL, which a file inherits when it is opened. */
static object no_file = {.kind = OBJECT_FILE, .handler = MPI_ERRORS_RETURN};

LOCAL_AS(MPI_Fint, File_c2f, MPI_File handle)
{
    return (MPI_Fint)(uintptr_t)handle;
}

LOCAL_AS(MPI_File, File_f2c, MPI_Fint number)
{
    return (MPI_File)(uintptr_t)(uint32_t)number; // NOLINT(performance-no-int-to-ptr): never dereferenced
}

/* MPI 5's names for the same conversions. */
LOCAL_ALIAS(File_toint, PMPI_File_c2f);
LOCAL_ALIAS(File_fromint, PMPI_File_f2c);

open_file *open_file_of(MPI_File handle)
{
    return handle_object(&files, HANDLE_FILE, PMPI_File_c2f(handle));
}

/* As with ROMIO, the handler of MPI_FILE_NULL may change the result. */
int open_file_finish(const open_file *file, int code, const char *call)
{
    MPI_File handle = file == NULL ? MPI_FILE_NULL : file->handle;

    if (code == MPI_SUCCESS) {
        return code;
    }
    return file == NULL ? local_call_handler(no_file.handler, (void *)&handle, code, call)
                        : object_error(&file->object, (void *)&handle, code, call);
}

int open_file_class(int number)
{
    switch (number) {
    case ENOENT:
        return MPI_ERR_NO_SUCH_FILE;
    case EACCES:
    case EPERM:
        return MPI_ERR_ACCESS;
    case EEXIST:
        return MPI_ERR_FILE_EXISTS;
    case EROFS:
        return MPI_ERR_READ_ONLY;
    case ENOSPC:
        return MPI_ERR_NO_SPACE;
    case EDQUOT:
        return MPI_ERR_QUOTA;
    case EBUSY:
    case ETXTBSY:
        return MPI_ERR_FILE_IN_USE;
    case EISDIR:
    case ELOOP:
    case ENAMETOOLONG:
    case ENOTDIR:
        return MPI_ERR_BAD_FILE;
    case ENOMEM:
        return MPI_ERR_NO_MEM;
    default:
        return MPI_ERR_IO;
    }
}

/* The error class for the result of a system call. */
static int class_of(int result)
{
    return result < 0 ? open_file_class(errno) : MPI_SUCCESS;
}

/* ---------------------------------------------------------------- opening and closing */

/* A name may begin with one of ROMIO's drivers. These are the drivers of mounted file systems. */
static const char *path_of(const char *name)
{
    static const char *const prefixes[] = {"ufs:", "nfs:", "xfs:", "lustre:", "gpfs:", "panfs:"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(prefixes); i++) {
        if (strncasecmp(name, prefixes[i], strlen(prefixes[i])) == 0) {
            return name + strlen(prefixes[i]);
        }
    }
    return name;
}

/* The flags of open(2), or -1 for an invalid mode. */
static int flags_of(int mode)
{
    const int creates = (mode & MPI_MODE_CREATE) == 0 ? 0 : O_CREAT | ((mode & MPI_MODE_EXCL) != 0 ? O_EXCL : 0);

    switch (mode & ACCESS_MODES) {
    case MPI_MODE_RDONLY:
        return (mode & (MPI_MODE_CREATE | MPI_MODE_EXCL)) != 0 ? -1 : O_RDONLY;
    case MPI_MODE_WRONLY:
        return O_WRONLY | creates;
    case MPI_MODE_RDWR:
        return O_RDWR | creates;
    default:
        return -1;
    }
}

static int open_descriptor(open_file *file, const char *name)
{
    const int flags = flags_of(file->mode);
    struct stat status;

    if (flags < 0) {
        return MPI_ERR_AMODE;
    }
    file->descriptor = (int)TEMP_FAILURE_RETRY(open(path_of(name), flags | O_CLOEXEC, 0666));
    if (file->descriptor < 0 || fstat(file->descriptor, &status) != 0) {
        return open_file_class(errno);
    }
    file->position = (file->mode & MPI_MODE_APPEND) != 0 ? status.st_size : 0;
    return S_ISDIR(status.st_mode) ? MPI_ERR_BAD_FILE : MPI_SUCCESS;
}

/* ROMIO passes these to Lustre when it creates a file. Of a file's ranks only the first may create
 * it. */
static void report_striping(const open_file *file, const char *name, MPI_Info info)
{
    static const char *const keys[] = {"striping_factor", "striping_unit", "start_iodevice",
                                       "romio_lustre_start_iodevice"};
    static atomic_flag has_reported = ATOMIC_FLAG_INIT;

    for (size_t i = 0; i < CAIRN_COUNT_OF(keys) && (file->mode & MPI_MODE_CREATE) != 0 && info != MPI_INFO_NULL; i++) {
        int is_set = 0;

        (void)PMPI_Info_get(info, keys[i], 0, &(char){0}, &is_set);
        if (is_set && !atomic_flag_test_and_set(&has_reported)) {
            cairn_notify(CAIRN_WARNING,
                         "%s: %s and the other striping hints are ignored; on Lustre, a new file is striped as its "
                         "directory prescribes",
                         name, keys[i]);
        }
    }
}

static void destroy(open_file *file)
{
    cairn_close(&file->descriptor);
    if (file->handle != MPI_FILE_NULL) {
        handle_drop(&files, HANDLE_FILE, PMPI_File_c2f(file->handle));
    }
    view_release(&file->view);
    object_clear(&file->object);
    free(file);
}

static int create(const char *name, int mode, MPI_Info info, MPI_File *out)
{
    open_file *file = malloc(sizeof *file);

    if (file == NULL) {
        return MPI_ERR_NO_MEM;
    }
    *file = (open_file){.object.kind = OBJECT_FILE, .descriptor = -1, .mode = mode, .view = view_of_bytes()};
    (void)object_get_handler(&no_file, &file->object.handler);
    const int number = handle_new(&files, HANDLE_FILE, file);

    file->handle = number == 0 ? MPI_FILE_NULL : PMPI_File_f2c(number);
    int code = number == 0 ? MPI_ERR_NO_MEM : object_set_hints(&file->object, info);

    if (code == MPI_SUCCESS) {
        code = open_descriptor(file, name);
    }
    if (code == MPI_SUCCESS) {
        report_striping(file, name, info);
        *out = file->handle;
    } else {
        destroy(file);
    }
    return code;
}

/* Only the front calls these two. It sees to MPI_MODE_DELETE_ON_CLOSE and MPI_MODE_SEQUENTIAL. */
int PMPI_File_open(MPI_Comm comm, const char *name, int mode, MPI_Info info, MPI_File *out)
{
    (void)comm;
    *out = MPI_FILE_NULL;
    return open_file_finish(NULL, create(name, mode, info, out), LOCAL_CALL);
}

/* A network file system may report a failed write only now. */
int PMPI_File_close(MPI_File *handle)
{
    open_file *file = open_file_of(*handle);
    const int closed = close(file->descriptor) == 0 || errno == EINTR ? MPI_SUCCESS : open_file_class(errno);

    file->descriptor = -1;
    const int code = open_file_finish(file, closed, LOCAL_CALL);

    destroy(file);
    *handle = MPI_FILE_NULL;
    return code;
}

LOCAL(File_delete, const char *name, MPI_Info info)
{
    (void)info;
    return open_file_finish(NULL, name == NULL ? MPI_ERR_ARG : class_of(unlink(path_of(name))), LOCAL_CALL);
}

/* ---------------------------------------------------------------- sizes */

static int get_size(const open_file *file, MPI_Offset *size)
{
    struct stat status;
    const int code = size == NULL ? MPI_ERR_ARG : class_of(fstat(file->descriptor, &status));

    if (code == MPI_SUCCESS) {
        *size = status.st_size;
    }
    return code;
}

static int resize(open_file *file, MPI_Offset size, bool only_grows)
{
    int number = 0;

    if (size < 0 || (file->mode & MPI_MODE_RDONLY) != 0) {
        return size < 0 ? MPI_ERR_ARG : MPI_ERR_READ_ONLY;
    }
    file->is_dirty = true;
    if (!only_grows) {
        return class_of((int)TEMP_FAILURE_RETRY(ftruncate(file->descriptor, size)));
    }
    do {
        number = size == 0 ? 0 : posix_fallocate(file->descriptor, 0, size);
    } while (number == EINTR);
    return number == 0 ? MPI_SUCCESS : open_file_class(number);
}

static int flush(open_file *file)
{
    /* EINVAL: a file such as /dev/null has nothing to flush. */
    if (file->is_dirty && fsync(file->descriptor) != 0 && errno != EINVAL) {
        return open_file_class(errno);
    }
    file->is_dirty = false;
    return MPI_SUCCESS;
}

LOCAL(File_get_size, MPI_File handle, MPI_Offset *size)
{
    ON_FILE(get_size(file, size));
}

LOCAL(File_set_size, MPI_File handle, MPI_Offset size)
{
    ON_FILE(resize(file, size, false));
}

LOCAL(File_preallocate, MPI_File handle, MPI_Offset size)
{
    ON_FILE(resize(file, size, true));
}

LOCAL(File_sync, MPI_File handle)
{
    ON_FILE(flush(file));
}

/* ---------------------------------------------------------------- hints and error handlers */

LOCAL(File_set_info, MPI_File handle, MPI_Info info)
{
    ON_FILE(object_set_hints(&file->object, info));
}

LOCAL(File_get_info, MPI_File handle, MPI_Info *out)
{
    ON_FILE(object_get_hints(&file->object, out));
}

LOCAL(File_set_errhandler, MPI_File handle, MPI_Errhandler handler)
{
    if (handle == MPI_FILE_NULL) {
        return open_file_finish(NULL, object_set_handler(&no_file, handler), LOCAL_CALL);
    }
    ON_FILE(object_set_handler(&file->object, handler));
}

LOCAL(File_get_errhandler, MPI_File handle, MPI_Errhandler *out)
{
    if (handle == MPI_FILE_NULL) {
        return open_file_finish(NULL, object_get_handler(&no_file, out), LOCAL_CALL);
    }
    ON_FILE(object_get_handler(&file->object, out));
}

LOCAL(File_call_errhandler, MPI_File handle, int code)
{
    const open_file *file = open_file_of(handle);

    if (file == NULL && handle != MPI_FILE_NULL) {
        return open_file_finish(NULL, MPI_ERR_FILE, LOCAL_CALL);
    }
    (void)object_error(file == NULL ? &no_file : &file->object, (void *)&handle, code, LOCAL_CALL);
    return MPI_SUCCESS;
}
