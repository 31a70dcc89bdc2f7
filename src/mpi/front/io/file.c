/* Opening and closing files, and what all processes of one say of it. */
#include "mpi/front/io/file.h"

#include "foundation/os/host/filesystem.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/io/aggregator.h"
#include "mpi/front/types.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

static file *files;

int file_error(const file *f, int code)
{
    return fault_on_file(f->handle, code, f->call);
}

file *file_find(MPI_File handle)
{
    file *f = files;

    while (f != NULL && f->handle != handle) {
        f = f->next;
    }
    return f;
}

void files_undone(void)
{
    for (file *f = files; f != NULL; f = f->next) {
        file_shared_undone(f);
    }
}

file *file_of(MPI_File handle, const char *call)
{
    file *f = file_find(handle);

    if (f != NULL) {
        communicator_refuse_void(f->all, call);
        f->call = call;
        return f;
    }
    (void)fault_on_file(MPI_FILE_NULL, MPI_ERR_FILE, call);
    return NULL;
}

int file_agree(const file *f, int code)
{
    schedule *s = schedule_new(f->all);
    int worst = 0;

    collective_allreduce(s, &code, &worst, 1, MPI_INT, MPI_MAX);
    (void)schedule_do(s, f->call);
    return worst;
}

/* file_agree after a call of Open MPI's, which has called the handler where it failed. */
static int share_error(const file *f, int code)
{
    const int worst = file_agree(f, code);

    return code != MPI_SUCCESS || worst == MPI_SUCCESS ? code : file_error(f, worst);
}

void file_tell(const file *f, void *data, int count, MPI_Datatype type)
{
    schedule *s = schedule_new(f->all);

    collective_broadcast(s, data, count, type, 0);
    (void)schedule_do(s, f->call);
}

/* ---------------------------------------------------------------- opening */

/* Some modes are for all processes together, and not for the file of one. The error handler may
 * have changed the result, so only the handle says whether the file is open. */
static int open_own(file *f, int left_out, MPI_Info info)
{
    const int mode = f->mode & ~(MPI_MODE_DELETE_ON_CLOSE | MPI_MODE_SEQUENTIAL | left_out);
    int code;

    descriptor_refresh_directory(descriptor_path(f->name));
    back_mpi_begin();
    code = PMPI_File_open(MPI_COMM_SELF, f->name, mode, info, &f->handle);
    back_mpi_end();
    if (code != MPI_SUCCESS) {
        f->handle = MPI_FILE_NULL;
    }
    return code;
}

static int failure_of(const file *f, int code)
{
    return f->handle == MPI_FILE_NULL && code == MPI_SUCCESS ? MPI_ERR_IO : code;
}

/* The first process makes the file, and tells the others. Afterwards all have a handle or none
 * has. */
static int open_in_turn(file *f, MPI_Info info)
{
    const bool is_first = f->all->rank == 0;
    int code = is_first ? open_own(f, 0, info) : MPI_SUCCESS;
    int failure = failure_of(f, code);

    file_tell(f, &failure, 1, MPI_INT);
    if (failure != MPI_SUCCESS) {
        return is_first ? code : file_error(f, failure);
    }
    if (!is_first) {
        code = open_own(f, MPI_MODE_CREATE | MPI_MODE_EXCL, info);
    }
    failure = file_agree(f, failure_of(f, code));
    if (failure != MPI_SUCCESS && f->handle != MPI_FILE_NULL) {
        (void)PMPI_File_close(&f->handle);
        return file_error(f, failure);
    }
    return code;
}

/* Either all ranks move their data by the front, or none does: the two ways use NFS differently. */
static void open_descriptor(file *f)
{
    enum { HAS_ALL, HAS_NO_LOCKS, HAS_NO_DESCRIPTOR };

    f->data = descriptor_open(f->name, (f->mode & MPI_MODE_RDONLY) == 0);
    const int own = f->data.reach == CAIRN_LOCKS_EVERYWHERE ? HAS_ALL : HAS_NO_LOCKS;
    const int worst = file_agree(f, f->data.fd < 0 ? HAS_NO_DESCRIPTOR : own);

    f->data.may_sieve = worst == HAS_ALL;
    if (worst == HAS_NO_DESCRIPTOR) {
        (void)descriptor_close(&f->data);
    }
}

static void forget(file *f)
{
    file **at = &files;

    while (*at != NULL && *at != f) {
        at = &(*at)->next;
    }
    if (*at == f) {
        *at = f->next;
    }
    (void)MPI_Comm_free(&(MPI_Comm){f->all->own});
    types_drop(f->shape.type);
    free(f->name);
    free(f->pointer_name);
    free(f);
}

int MPI_File_open(MPI_Comm comm, const char *name, int mode, MPI_Info info, MPI_File *out)
{
    ENTER;
    communicator *c = communicator_within(comm, "MPI_File_open");
    static uint64_t opened;
    uint64_t unique = back_run_id();
    MPI_Comm all;
    file *f;
    int code;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (name == NULL || out == NULL) {
        return fault_on_file(MPI_FILE_NULL, MPI_ERR_ARG, __func__);
    }
    *out = MPI_FILE_NULL;
    code = communicator_create(__func__, c, c->size, c->members, &all);
    if (code != MPI_SUCCESS) {
        return code;
    }
    f = memory_alloc(sizeof *f);
    *f = (file){.all = communicator_of(all, __func__), .call = __func__, .mode = mode, .name = strdup(name)};
    f->shape = (file_shape){.type = MPI_BYTE, .element = 1, .is_native = true};
    f->handle = MPI_FILE_NULL;
    code = open_in_turn(f, info);
    if (f->handle == MPI_FILE_NULL) {
        forget(f);
        return code;
    }
    if (unique == 0) {
        unique = (uint64_t)time(NULL) << 32 ^ (uint64_t)getpid() << 10;
    }
    unique += ((uint64_t)back_rank() << 32) + opened++; /* other groups open files, too */
    file_tell(f, &unique, 1, MPI_UINT64_T);
    open_descriptor(f);
    aggregator_open(f, info);
    file_shared_begin(f, unique);
    f->position = f->first;
    f->next = files;
    files = f;
    *out = f->handle;
    return MPI_SUCCESS;
}

static int delete (const file *f)
{
    int code = MPI_SUCCESS;

    if (f->all->rank == 0) {
        code = PMPI_File_delete(f->name, MPI_INFO_NULL);
    }
    file_tell(f, &code, 1, MPI_INT);
    return code;
}

int MPI_File_close(MPI_File *handle)
{
    ENTER;
    file *f = handle != NULL ? file_find(*handle) : NULL;
    int code;

    if (f == NULL) {
        return fault_on_file(MPI_FILE_NULL, MPI_ERR_FILE, __func__);
    }
    f->call = __func__;
    const int closed = descriptor_error_class(descriptor_close(&f->data));

    if (closed != MPI_SUCCESS) {
        (void)file_error(f, closed);
    }
    back_mpi_begin();
    code = PMPI_File_close(&f->handle);
    back_mpi_end();
    code = code == MPI_SUCCESS ? closed : code;
    if (!f->all->is_void) { /* else it was opened in a step that is undone, and nobody waits */
        code = file_agree(f, code);
    }
    file_shared_end(f);
    if ((f->mode & MPI_MODE_DELETE_ON_CLOSE) != 0 && !f->all->is_void) {
        code = delete (f);
    }
    forget(f);
    *handle = MPI_FILE_NULL;
    return code;
}

/* ---------------------------------------------------------------- what is true for all */

int MPI_File_get_group(MPI_File handle, MPI_Group *out)
{
    ENTER;
    const file *f = file_of(handle, __func__);

    if (f != NULL && out == NULL) {
        return file_error(f, ABI_CLASS_OF_NULL(MPI_ERR_GROUP));
    }
    return f == NULL ? MPI_ERR_FILE : MPI_Comm_group(f->all->own, out);
}

int MPI_File_get_amode(MPI_File handle, int *mode)
{
    ENTER;
    const file *f = file_of(handle, __func__);

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (mode == NULL) {
        return file_error(f, MPI_ERR_ARG);
    }
    *mode = f->mode;
    return MPI_SUCCESS;
}

/* The kernel decides by the size that this host has cached. OMPIO would preallocate by copying old
 * bytes to the end. */
static int resize_alone(file *f, MPI_Offset size, bool preallocates)
{
    descriptor_refresh(&f->data);
    if (preallocates && size > 0 && f->data.fd >= 0 && (f->mode & MPI_MODE_RDONLY) == 0) {
        const int failure = descriptor_preallocate(&f->data, size);

        return failure == 0 ? MPI_SUCCESS : file_error(f, descriptor_error_class(failure));
    }
    back_mpi_begin();
    const int code = preallocates ? PMPI_File_preallocate(f->handle, size) : PMPI_File_set_size(f->handle, size);

    back_mpi_end();
    return code;
}

/* One process does it when all have come, so that nobody's earlier call comes after. */
static int resize(file *f, MPI_Offset size, bool preallocates)
{
    int code = MPI_SUCCESS;

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    descriptor_review(&f->data);
    (void)file_agree(f, MPI_SUCCESS);
    if (f->all->rank == 0) {
        code = resize_alone(f, size, preallocates);
    }
    file_tell(f, &code, 1, MPI_INT);
    if (code == MPI_SUCCESS && !preallocates && size < f->data.old_end) {
        f->data.old_end = size; /* rank 0 has been the first to change the rest */
    }
    return code == MPI_SUCCESS || f->all->rank == 0 ? code : file_error(f, code);
}

int MPI_File_set_size(MPI_File handle, MPI_Offset size)
{
    ENTER;

    return resize(file_of(handle, __func__), size, false);
}

int MPI_File_preallocate(MPI_File handle, MPI_Offset size)
{
    ENTER;

    return resize(file_of(handle, __func__), size, true);
}

/* Before MPI looks at the size. It reports a wrong handle itself. */
static void refresh(MPI_File handle)
{
    file *f = file_find(handle);

    if (f != NULL) {
        descriptor_review(&f->data);
        descriptor_refresh(&f->data);
    }
}

int MPI_File_get_size(MPI_File handle, MPI_Offset *size)
{
    ENTER;

    refresh(handle);
    return PMPI_File_get_size(handle, size);
}

/* MPI checks the new position, and finds the end of the view. */
int MPI_File_seek(MPI_File handle, MPI_Offset offset, int whence)
{
    ENTER;
    file *f = file_find(handle);

    if (whence == MPI_SEEK_END) {
        refresh(handle);
    }
    if (f == NULL || !file_is_moved_here(f)) {
        return PMPI_File_seek(handle, offset, whence);
    }
    f->call = __func__;
    if (whence == MPI_SEEK_CUR && __builtin_add_overflow(f->position / f->shape.element, offset, &offset)) {
        return file_error(f, MPI_ERR_ARG);
    }
    const int code = PMPI_File_seek(handle, offset, whence == MPI_SEEK_CUR ? MPI_SEEK_SET : whence);
    int64_t position;

    if (code != MPI_SUCCESS) {
        return code;
    }
    if (whence == MPI_SEEK_END) {
        (void)PMPI_File_get_position(handle, &offset);
    }
    if (__builtin_mul_overflow(offset, f->shape.element, &position) || position > FILE_POSITION_MAX) {
        return file_error(f, MPI_ERR_ARG);
    }
    f->position = position;
    return MPI_SUCCESS;
}

int MPI_File_get_position(MPI_File handle, MPI_Offset *offset)
{
    ENTER;
    const file *f = file_find(handle);

    if (f == NULL || offset == NULL || !file_is_moved_here(f)) {
        return PMPI_File_get_position(handle, offset);
    }
    *offset = f->position / f->shape.element;
    return MPI_SUCCESS;
}

int MPI_File_sync(MPI_File handle)
{
    ENTER;
    file *f = file_of(handle, __func__);

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    const int synced = descriptor_error_class(descriptor_sync(&f->data));
    const int code = share_error(f, synced == MPI_SUCCESS ? PMPI_File_sync(f->handle) : file_error(f, synced));

    refresh(handle);
    return code;
}

int MPI_File_set_atomicity(MPI_File handle, int flag)
{
    ENTER;
    file *f = file_of(handle, __func__);

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    f->atomic = flag != 0;
    return file_agree(f, MPI_SUCCESS);
}

int MPI_File_get_atomicity(MPI_File handle, int *flag)
{
    ENTER;
    const file *f = file_of(handle, __func__);

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (flag == NULL) {
        return file_error(f, MPI_ERR_ARG);
    }
    *flag = f->atomic;
    return MPI_SUCCESS;
}

int MPI_File_set_view(MPI_File handle, MPI_Offset at, MPI_Datatype element, MPI_Datatype type, const char *form,
                      MPI_Info info)
{
    ENTER;
    file *f = file_of(handle, __func__);
    int code;

    if (f == NULL) {
        return MPI_ERR_FILE;
    }
    if (at == MPI_DISPLACEMENT_CURRENT && (f->mode & MPI_MODE_SEQUENTIAL) != 0) { /* of the shared pointer */
        (void)file_agree(f, MPI_SUCCESS);
        (void)MPI_File_get_position_shared(handle, &at);
        (void)PMPI_File_get_byte_offset(f->handle, at, &at);
        file_tell(f, &at, 1, MPI_OFFSET);
    }
    back_mpi_begin();
    code = PMPI_File_set_view(f->handle, at, element, type, form, info);
    back_mpi_end();
    if (code == MPI_SUCCESS) { /* else the former view stays, for the front */
        MPI_Datatype former = f->shape.type;

        f->position = 0;
        f->shape = (file_shape){.at = at, .type = types_hold(type), .is_native = strcasecmp(form, "native") == 0};
        (void)PMPI_Type_size_x(element, &f->shape.element);
        types_drop(former);
        if (!f->shape.is_native && (f->mode & MPI_MODE_RDONLY) == 0 && f->data.type == CAIRN_FS_NFS &&
            f->all->size > 1) {
            file_require_locks(f, f->data.reach, "on NFS, a representation other than native"); /* MPI relies on them */
        }
    }
    code = share_error(f, code);
    f->view++;
    f->first = 0;
    return code;
}
