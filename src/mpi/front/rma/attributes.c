/* MPI's functions for the attributes of windows. */
#include "mpi/front/comm/attribute.h"
#include "mpi/front/fortran/fortran.h"
#include "mpi/front/rma/window.h"

#include <string.h>

static int raise_on(const window *win, int code, const char *call)
{
    return code == MPI_SUCCESS ? code : window_error(win, code, call);
}

static int raise_on_world(int code, const char *call)
{
    return code == MPI_SUCCESS ? code : communicator_error(communicator_of(MPI_COMM_WORLD, call), code, call);
}

int window_attribute_create_key(attribute_callback copy, attribute_callback release, attribute_value extra, int *key)
{
    ENTER_AS("MPI_Win_create_keyval");

    return raise_on_world(attribute_create_key(true, copy, release, extra, key), "MPI_Win_create_keyval");
}

int window_attribute_set(MPI_Win handle, int key, attribute_value value)
{
    const char *call = "MPI_Win_set_attr";
    ENTER_AS(call);
    const window *win = window_of(handle, call);

    return win == NULL ? MPI_ERR_WIN
                       : raise_on(win, attribute_set((attribute_owner){win->all, handle}, key, value), call);
}

/* A predefined attribute as C and as Fortran see it. false: the key is another one. */
static bool find_predefined(window *win, int key, void **pointer, MPI_Aint *number)
{
    int found = 0;

    switch (key) {
    case MPI_WIN_BASE:
        *pointer = win->base;
        *number = (MPI_Aint)win->base;
        return true;
    case MPI_WIN_SIZE:
        *pointer = &win->size;
        *number = win->size;
        return true;
    case MPI_WIN_DISP_UNIT:
        *pointer = &win->unit;
        break;
    case MPI_WIN_CREATE_FLAVOR:
        *pointer = &win->flavor;
        break;
    case MPI_WIN_MODEL:
        if (PMPI_Win_get_attr(win->handle, key, (void *)pointer, &found) != MPI_SUCCESS || !found) {
            return false;
        }
        break;
    default:
        return false;
    }
    *number = *(const int *)*pointer;
    return true;
}

int window_attribute_get(MPI_Win handle, int key, attribute_type type, void *out, int *found)
{
    const char *call = "MPI_Win_get_attr";
    ENTER_AS(call);
    window *win = window_of(handle, call);
    void *pointer;
    MPI_Aint number;

    if (win == NULL) {
        return MPI_ERR_WIN;
    }
    if (out == NULL || found == NULL) {
        return window_error(win, MPI_ERR_ARG, call);
    }
    if (!find_predefined(win, key, &pointer, &number)) {
        return raise_on(win, attribute_get((attribute_owner){win->all, handle}, key, type, out, found), call);
    }
    if (type == ATTRIBUTE_POINTER) {
        memcpy(out, (const void *)&pointer, sizeof pointer);
    } else {
        *(MPI_Aint *)out = number;
    }
    *found = 1;
    return MPI_SUCCESS;
}

int MPI_Win_create_keyval(MPI_Win_copy_attr_function *copy, MPI_Win_delete_attr_function *release, int *key,
                          void *extra)
{
    return window_attribute_create_key((attribute_callback)copy, (attribute_callback)release,
                                       (attribute_value){.as.pointer = extra}, key);
}

int MPI_Win_free_keyval(int *key)
{
    ENTER;

    return raise_on_world(attribute_free_key(true, key), __func__);
}

int MPI_Win_set_attr(MPI_Win handle, int key, void *value)
{
    return window_attribute_set(handle, key, (attribute_value){.as.pointer = value});
}

int MPI_Win_get_attr(MPI_Win handle, int key, void *value, int *flag)
{
    return window_attribute_get(handle, key, ATTRIBUTE_POINTER, value, flag);
}

int MPI_Win_delete_attr(MPI_Win handle, int key)
{
    ENTER;
    const window *win = window_of(handle, __func__);

    return win == NULL ? MPI_ERR_WIN
                       : raise_on(win, attribute_delete((attribute_owner){win->all, handle}, key), __func__);
}
