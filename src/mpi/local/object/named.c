/* The objects behind the handles of communicators and windows: a name, hints and an error handler.
 * The front has their processes, memory and attributes. */
#include "mpi/local/object/object.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct named {
    object object;
    char name[MPI_MAX_OBJECT_NAME];
} named;

static handle_table communicators, windows;
static named world = {{.kind = OBJECT_COMMUNICATOR, .handler = MPI_ERRORS_ARE_FATAL}, "MPI_COMM_WORLD"};
static named self = {{.kind = OBJECT_COMMUNICATOR, .handler = MPI_ERRORS_ARE_FATAL}, "MPI_COMM_SELF"};

/* Both find NULL for an invalid handle. */
static named *comm_of(MPI_Comm handle)
{
    if (handle == MPI_COMM_WORLD || handle == MPI_COMM_SELF) {
        return handle == MPI_COMM_WORLD ? &world : &self;
    }
    return handle_object(&communicators, HANDLE_COMMUNICATOR, handle);
}

static named *window_of(MPI_Win handle)
{
    return handle_object(&windows, HANDLE_WINDOW, handle);
}

/* Ends a call on an object, which may be NULL. The handle of a window has the same type. */
static int finish(const named *found, MPI_Comm handle, int code, const char *call)
{
    if (code == MPI_SUCCESS) {
        return code;
    }
    return found == NULL ? local_error(code, call) : object_error(&found->object, &handle, code, call);
}

int local_error_on(MPI_Comm comm, int code, const char *call)
{
    const named *found = comm_of(comm);

    return found == NULL ? local_error(code, call) : object_error(&found->object, &comm, code, call);
}

/* The body of a function on `handle`, whose object is `found` in the expression. */
#define ON_OBJECT(lookup, invalid, result)                                                                             \
    named *found = lookup(handle);                                                                                     \
    return finish(found, handle, found == NULL ? (invalid) : (result), LOCAL_CALL)
#define ON_COMM(result)   ON_OBJECT(comm_of, MPI_ERR_COMM, result)
#define ON_WINDOW(result) ON_OBJECT(window_of, MPI_ERR_WIN, result)

/* ---------------------------------------------------------------- creating and freeing */

static int create(object_kind kind, MPI_Info info, MPI_Comm *out)
{
    named *made = calloc(1, sizeof *made);

    if (made == NULL) {
        return MPI_ERR_NO_MEM;
    }
    made->object = (object){.kind = kind, .handler = MPI_ERRORS_ARE_FATAL};
    int code = object_set_hints(&made->object, info);

    if (code == MPI_SUCCESS) {
        *out = kind == OBJECT_WINDOW ? handle_new(&windows, HANDLE_WINDOW, made)
                                     : handle_new(&communicators, HANDLE_COMMUNICATOR, made);
        code = *out == 0 ? MPI_ERR_NO_MEM : MPI_SUCCESS;
    }
    if (code != MPI_SUCCESS) {
        object_clear(&made->object);
        free(made);
    }
    return code;
}

static int destroy(named *found, MPI_Comm *handle)
{
    if (found->object.kind == OBJECT_WINDOW) {
        handle_drop(&windows, HANDLE_WINDOW, *handle);
        *handle = MPI_WIN_NULL;
    } else {
        handle_drop(&communicators, HANDLE_COMMUNICATOR, *handle);
        *handle = MPI_COMM_NULL;
    }
    object_clear(&found->object);
    free(found);
    return MPI_SUCCESS;
}

static int create_child(const named *parent, MPI_Comm *out)
{
    const int code = create(OBJECT_COMMUNICATOR, MPI_INFO_NULL, out);

    return code == MPI_SUCCESS ? object_get_handler(&parent->object, &comm_of(*out)->object.handler) : code;
}

/* Only the front calls these four, for handles. It defines the program's functions of these
 * names. */
int PMPI_Comm_split(MPI_Comm handle, int color, int key, MPI_Comm *out)
{
    (void)color;
    (void)key;
    ON_COMM(create_child(found, out));
}

int PMPI_Comm_free(MPI_Comm *handle)
{
    return destroy(handle_object(&communicators, HANDLE_COMMUNICATOR, *handle), handle);
}

int PMPI_Win_allocate(MPI_Aint size, int unit, MPI_Info info, MPI_Comm handle, void *base, MPI_Win *out)
{
    (void)size;
    (void)unit;
    *(void **)base = NULL;
    ON_COMM(create(OBJECT_WINDOW, info, out));
}

int PMPI_Win_free(MPI_Win *handle)
{
    return destroy(window_of(*handle), handle);
}

/* ---------------------------------------------------------------- names */

static int set_name(named *found, const char *name)
{
    if (name == NULL) {
        return MPI_ERR_ARG;
    }
    object_lock();
    (void)snprintf(found->name, sizeof found->name, "%s", name);
    object_unlock();
    return MPI_SUCCESS;
}

static int get_name(const char *name, char *out, int *length)
{
    if (out == NULL || length == NULL) {
        return MPI_ERR_ARG;
    }
    object_lock();
    *length = snprintf(out, MPI_MAX_OBJECT_NAME, "%s", name);
    object_unlock();
    return MPI_SUCCESS;
}

LOCAL(Comm_set_name, MPI_Comm handle, const char *name)
{
    ON_COMM(set_name(found, name));
}

LOCAL(Comm_get_name, MPI_Comm handle, char *name, int *length)
{
    if (handle == MPI_COMM_NULL) {
        return finish(NULL, handle, get_name("MPI_COMM_NULL", name, length), LOCAL_CALL);
    }
    ON_COMM(get_name(found->name, name, length));
}

LOCAL(Win_set_name, MPI_Win handle, const char *name)
{
    ON_WINDOW(set_name(found, name));
}

LOCAL(Win_get_name, MPI_Win handle, char *name, int *length)
{
    if (handle == MPI_WIN_NULL) {
        return finish(NULL, handle, get_name("MPI_WIN_NULL", name, length), LOCAL_CALL);
    }
    ON_WINDOW(get_name(found->name, name, length));
}

/* ---------------------------------------------------------------- hints */

LOCAL(Comm_set_info, MPI_Comm handle, MPI_Info info)
{
    ON_COMM(object_set_hints(&found->object, info));
}

LOCAL(Comm_get_info, MPI_Comm handle, MPI_Info *out)
{
    ON_COMM(object_get_hints(&found->object, out));
}

LOCAL(Win_set_info, MPI_Win handle, MPI_Info info)
{
    ON_WINDOW(object_set_hints(&found->object, info));
}

LOCAL(Win_get_info, MPI_Win handle, MPI_Info *out)
{
    ON_WINDOW(object_get_hints(&found->object, out));
}

/* ---------------------------------------------------------------- error handlers */

static int call_handler(const named *found, MPI_Comm handle, int code, const char *call)
{
    (void)object_error(&found->object, &handle, code, call);
    return MPI_SUCCESS;
}

LOCAL(Comm_set_errhandler, MPI_Comm handle, MPI_Errhandler handler)
{
    ON_COMM(object_set_handler(&found->object, handler));
}

LOCAL(Comm_get_errhandler, MPI_Comm handle, MPI_Errhandler *out)
{
    ON_COMM(object_get_handler(&found->object, out));
}

LOCAL(Comm_call_errhandler, MPI_Comm handle, int code)
{
    ON_COMM(call_handler(found, handle, code, LOCAL_CALL));
}

LOCAL(Win_set_errhandler, MPI_Win handle, MPI_Errhandler handler)
{
    ON_WINDOW(object_set_handler(&found->object, handler));
}

LOCAL(Win_get_errhandler, MPI_Win handle, MPI_Errhandler *out)
{
    ON_WINDOW(object_get_handler(&found->object, out));
}

LOCAL(Win_call_errhandler, MPI_Win handle, int code)
{
    ON_WINDOW(call_handler(found, handle, code, LOCAL_CALL));
}

/* ---------------------------------------------------------------- for the front's attributes */

static int *predefined_attribute(int key)
{
    static int tag_bound = INT_MAX;
    static int host = MPI_PROC_NULL;
    static int io = MPI_ANY_SOURCE;
    static int zero;
    static int model = MPI_WIN_UNIFIED;

    switch (key) {
    case MPI_TAG_UB:
        return &tag_bound;
    case MPI_HOST:
        return &host;
    case MPI_IO:
        return &io;
    case MPI_WTIME_IS_GLOBAL:
    case MPI_APPNUM:
        return &zero;
    case MPI_LASTUSEDCODE:
        return &codes_last_class;
    case MPI_WIN_MODEL:
        return &model;
    default:
        return NULL;
    }
}

int PMPI_Comm_get_attr(MPI_Comm handle, int key, void *out, int *found)
{
    int *value = predefined_attribute(key);

    (void)handle;
    *found = value != NULL;
    if (value != NULL) {
        *(int **)out = value;
    }
    return MPI_SUCCESS;
}

int PMPI_Win_get_attr(MPI_Win handle, int key, void *out, int *found)
{
    return PMPI_Comm_get_attr(handle, key, out, found);
}
