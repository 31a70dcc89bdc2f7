/* The view of a file, and its individual pointer. */
#include "mpi/local/file/file.h"

#include "foundation/base/array.h"

#include <errno.h>
#include <strings.h>
#include <sys/stat.h>

#define MAX_POSITION (INT64_MAX / 4) /* so that sums of positions and offsets do not overflow */

file_view view_of_bytes(void)
{
    datatype *byte = datatype_of(MPI_BYTE); /* a predefined type needs no reference */

    return (file_view){.etype = byte, .filetype = byte, .layout = byte, .unit = 1, .representation = "native"};
}

void view_release(const file_view *view)
{
    datatype_release(view->etype);
    datatype_release(view->filetype);
    datatype_release(view->layout);
}

bool view_position(const file_view *view, MPI_Offset offset, int64_t *position)
{
    return offset >= 0 && !__builtin_mul_overflow(offset, view->unit, position) && *position <= MAX_POSITION;
}

/* A reference to the type as it lies in the file, or NULL without memory. */
static datatype *in_file(const file_view *view, datatype *type)
{
    if (view->is_external) {
        return datatype_in_external32(type);
    }
    datatype_hold(type);
    return type;
}

/* ---------------------------------------------------------------- views */

static const char *find_representation(const char *name)
{
    static const char *const known[] = {"native", "internal", "external32"};

    for (size_t i = 0; name != NULL && i < CAIRN_COUNT_OF(known); i++) {
        if (strcasecmp(name, known[i]) == 0) {
            return known[i];
        }
    }
    return NULL;
}

typedef struct order {
    bool may_overlap;
    int64_t least; /* where the next piece may begin */
} order;

static bool follows(void *context, int64_t offset, int64_t length)
{
    order *so_far = context;
    const bool is_in_order = offset >= so_far->least;

    so_far->least = so_far->may_overlap ? offset : offset + length;
    return is_in_order;
}

/* The offsets of a view's type must not be negative or fall, nor overlap in a file that is
 * written. */
static bool is_ordered(const datatype *type, int mode)
{
    order so_far = {.may_overlap = (mode & MPI_MODE_RDONLY) != 0};

    return type->size == 0 || datatype_walk(type, 0, type->size, follows, &so_far);
}

static int check_view(const file_view *view, int mode)
{
    if (view->etype == NULL || view->filetype == NULL || !view->etype->is_committed || !view->filetype->is_committed) {
        return MPI_ERR_TYPE;
    }
    if (view->displacement < 0 || view->displacement > MAX_POSITION) {
        return MPI_ERR_ARG;
    }
    if (view->filetype->size != 0 && (view->etype->size == 0 || view->filetype->size % view->etype->size != 0)) {
        return MPI_ERR_ARG;
    }
    if (!is_ordered(view->etype, mode) || !is_ordered(view->filetype, mode)) {
        return MPI_ERR_IO; /* as with ROMIO */
    }
    return view->representation == NULL ? MPI_ERR_UNSUPPORTED_DATAREP : MPI_SUCCESS;
}

static int set_view(open_file *file, file_view view, MPI_Info info)
{
    int code = check_view(&view, file->mode);

    if (code == MPI_SUCCESS) {
        code = object_set_hints(&file->object, info);
    }
    if (code != MPI_SUCCESS) {
        return code;
    }
    view.is_external = strcmp(view.representation, "external32") == 0;
    view.unit = view.is_external ? view.etype->external_size : view.etype->size;
    view.layout = in_file(&view, view.filetype);
    if (view.layout == NULL) {
        return MPI_ERR_NO_MEM;
    }
    datatype_hold(view.etype);
    datatype_hold(view.filetype);
    view_release(&file->view);
    file->view = view;
    file->position = 0;
    return MPI_SUCCESS;
}

LOCAL(File_set_view, MPI_File handle, MPI_Offset displacement, MPI_Datatype etype, MPI_Datatype filetype,
      const char *representation, MPI_Info info)
{
    const file_view view = {.displacement = displacement,
                            .etype = datatype_of(etype),
                            .filetype = datatype_of(filetype),
                            .representation = find_representation(representation)};

    ON_FILE(set_view(file, view, info));
}

static int get_view(const file_view *view, MPI_Offset *displacement, MPI_Datatype *etype, MPI_Datatype *filetype,
                    char *representation)
{
    if (displacement == NULL || etype == NULL || filetype == NULL || representation == NULL) {
        return MPI_ERR_ARG;
    }
    *displacement = view->displacement;
    *etype = datatype_share(view->etype);
    *filetype = datatype_share(view->filetype);
    memcpy(representation, view->representation, strlen(view->representation) + 1);
    return MPI_SUCCESS;
}

LOCAL(File_get_view, MPI_File handle, MPI_Offset *displacement, MPI_Datatype *etype, MPI_Datatype *filetype,
      char *representation)
{
    ON_FILE(get_view(&file->view, displacement, etype, filetype, representation));
}

static int get_type_extent(const file_view *view, datatype *type, MPI_Aint *extent)
{
    if (type == NULL || extent == NULL) {
        return type == NULL ? MPI_ERR_TYPE : MPI_ERR_ARG;
    }
    datatype *stored = in_file(view, type);

    if (stored == NULL) {
        return MPI_ERR_NO_MEM;
    }
    *extent = stored->extent;
    datatype_release(stored);
    return MPI_SUCCESS;
}

LOCAL(File_get_type_extent, MPI_File handle, MPI_Datatype type, MPI_Aint *extent)
{
    ON_FILE(get_type_extent(&file->view, datatype_of(type), extent));
}

LOCAL(File_get_type_extent_c, MPI_File handle, MPI_Datatype type, MPI_Count *extent)
{
    MPI_Aint result = 0;
    const int code = PMPI_File_get_type_extent(handle, type, extent != NULL ? &result : NULL);

    if (code == MPI_SUCCESS && extent != NULL) {
        *extent = result;
    }
    return code;
}

/* ---------------------------------------------------------------- the pointer */

static int64_t byte_at(const file_view *view, int64_t position)
{
    return view->displacement + (view->layout->size == 0 ? 0 : datatype_offset_at(view->layout, position));
}

/* In etypes. */
static MPI_Offset current_offset(const open_file *file)
{
    return file->view.unit == 0 ? 0 : file->position / file->view.unit;
}

/* The first etype that begins at or after the end of the file. The offsets of a view never fall. */
static MPI_Offset end_offset(const file_view *view, int64_t size)
{
    const datatype *layout = view->layout;
    int64_t low = 0;
    int64_t high = 0;

    if (layout->size > 0 && size > view->displacement) {
        high =
            (layout->extent > 0 ? ((size - view->displacement) / layout->extent) + 1 : 1) * layout->size / view->unit;
    }
    while (low < high) {
        const int64_t middle = low + ((high - low) / 2);

        if (byte_at(view, middle * view->unit) < size) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static int seek(open_file *file, MPI_Offset offset, int whence)
{
    struct stat status;
    MPI_Offset base = 0;
    int64_t position;

    if (whence == MPI_SEEK_END) {
        if (fstat(file->descriptor, &status) != 0) {
            return open_file_class(errno);
        }
        base = end_offset(&file->view, status.st_size);
    } else if (whence == MPI_SEEK_CUR) {
        base = current_offset(file);
    } else if (whence != MPI_SEEK_SET) {
        return MPI_ERR_ARG;
    }
    if (__builtin_add_overflow(base, offset, &offset) || !view_position(&file->view, offset, &position)) {
        return MPI_ERR_ARG;
    }
    file->position = position;
    return MPI_SUCCESS;
}

static int put_offset(MPI_Offset value, MPI_Offset *out)
{
    if (out == NULL) {
        return MPI_ERR_ARG;
    }
    *out = value;
    return MPI_SUCCESS;
}

LOCAL(File_seek, MPI_File handle, MPI_Offset offset, int whence)
{
    ON_FILE(seek(file, offset, whence));
}

LOCAL(File_get_position, MPI_File handle, MPI_Offset *out)
{
    ON_FILE(put_offset(current_offset(file), out));
}

LOCAL(File_get_byte_offset, MPI_File handle, MPI_Offset offset, MPI_Offset *out)
{
    int64_t position;

    ON_FILE(view_position(&file->view, offset, &position) ? put_offset(byte_at(&file->view, position), out)
                                                          : MPI_ERR_ARG);
}
