/* The tool information interface, MPI_T. It has no variables, categories, events or sources, which
 * the standard allows. Its functions return their errors, and call no handler. */
#include "mpi/local/local.h"

#include <stdatomic.h>
#include <stdlib.h>

static atomic_int users;

static int if_initialized(int code)
{
    return users > 0 ? code : MPI_T_ERR_NOT_INITIALIZED;
}

LOCAL(T_init_thread, int required, int *provided)
{
    if (provided == NULL) {
        return MPI_T_ERR_INVALID;
    }
    *provided = required;
    users++;
    return MPI_SUCCESS;
}

LOCAL(T_finalize, void)
{
    const int code = if_initialized(MPI_SUCCESS);

    users -= code == MPI_SUCCESS;
    return code;
}

/* ---------------------------------------------------------------- sessions, which stay empty */

LOCAL(T_pvar_session_create, MPI_T_pvar_session *session)
{
    if (users == 0 || session == NULL) {
        return if_initialized(MPI_T_ERR_INVALID);
    }
    *session = malloc(1);
    return *session == NULL ? MPI_T_ERR_OUT_OF_SESSIONS : MPI_SUCCESS;
}

LOCAL(T_pvar_session_free, MPI_T_pvar_session *session)
{
    if (users == 0 || session == NULL || *session == MPI_T_PVAR_SESSION_NULL) {
        return if_initialized(MPI_T_ERR_INVALID_SESSION);
    }
    free(*session);
    *session = MPI_T_PVAR_SESSION_NULL;
    return MPI_SUCCESS;
}

/* No handle exists, so any that is not null is MPI_T_PVAR_ALL_HANDLES, a variable of libmpi. */
#define ON_ALL_HANDLES(name)                                                                                           \
    LOCAL(T_pvar_##name, MPI_T_pvar_session session, MPI_T_pvar_handle handle)                                         \
    {                                                                                                                  \
        if (session == MPI_T_PVAR_SESSION_NULL) {                                                                      \
            return if_initialized(MPI_T_ERR_INVALID_SESSION);                                                          \
        }                                                                                                              \
        return if_initialized(handle == MPI_T_PVAR_HANDLE_NULL ? MPI_T_ERR_INVALID_HANDLE : MPI_SUCCESS);              \
    }
ON_ALL_HANDLES(start)
ON_ALL_HANDLES(stop)
ON_ALL_HANDLES(reset)

/* ---------------------------------------------------------------- the rest */

static int count_none(int *count)
{
    if (count != NULL) {
        *count = 0;
    }
    return if_initialized(count == NULL ? MPI_T_ERR_INVALID : MPI_SUCCESS);
}

/* These read no argument, so that one function serves all signatures. */
static int no_such_index(void)
{
    return if_initialized(MPI_T_ERR_INVALID_INDEX);
}

static int no_such_name(void)
{
    return if_initialized(MPI_T_ERR_INVALID_NAME);
}

static int no_such_handle(void)
{
    return if_initialized(MPI_T_ERR_INVALID_HANDLE);
}

LOCAL_ALIAS(T_category_changed, count_none);
LOCAL_ALIAS(T_category_get_num, count_none);
LOCAL_ALIAS(T_cvar_get_num, count_none);
LOCAL_ALIAS(T_event_get_num, count_none);
LOCAL_ALIAS(T_pvar_get_num, count_none);
LOCAL_ALIAS(T_source_get_num, count_none);

LOCAL_ALIAS(T_category_get_categories, no_such_index);
LOCAL_ALIAS(T_category_get_cvars, no_such_index);
LOCAL_ALIAS(T_category_get_events, no_such_index);
LOCAL_ALIAS(T_category_get_info, no_such_index);
LOCAL_ALIAS(T_category_get_num_events, no_such_index);
LOCAL_ALIAS(T_category_get_pvars, no_such_index);
LOCAL_ALIAS(T_cvar_get_info, no_such_index);
LOCAL_ALIAS(T_cvar_handle_alloc, no_such_index);
LOCAL_ALIAS(T_event_get_info, no_such_index);
LOCAL_ALIAS(T_event_handle_alloc, no_such_index);
LOCAL_ALIAS(T_pvar_get_info, no_such_index);
LOCAL_ALIAS(T_pvar_handle_alloc, no_such_index);
LOCAL_ALIAS(T_source_get_info, no_such_index);
LOCAL_ALIAS(T_source_get_timestamp, no_such_index);

LOCAL_ALIAS(T_category_get_index, no_such_name);
LOCAL_ALIAS(T_cvar_get_index, no_such_name);
LOCAL_ALIAS(T_event_get_index, no_such_name);
LOCAL_ALIAS(T_pvar_get_index, no_such_name);

LOCAL_ALIAS(T_cvar_handle_free, no_such_handle);
LOCAL_ALIAS(T_cvar_read, no_such_handle);
LOCAL_ALIAS(T_cvar_write, no_such_handle);
LOCAL_ALIAS(T_enum_get_info, no_such_handle);
LOCAL_ALIAS(T_enum_get_item, no_such_handle);
LOCAL_ALIAS(T_event_callback_get_info, no_such_handle);
LOCAL_ALIAS(T_event_callback_set_info, no_such_handle);
LOCAL_ALIAS(T_event_copy, no_such_handle);
LOCAL_ALIAS(T_event_get_source, no_such_handle);
LOCAL_ALIAS(T_event_get_timestamp, no_such_handle);
LOCAL_ALIAS(T_event_handle_free, no_such_handle);
LOCAL_ALIAS(T_event_handle_get_info, no_such_handle);
LOCAL_ALIAS(T_event_handle_set_info, no_such_handle);
LOCAL_ALIAS(T_event_read, no_such_handle);
LOCAL_ALIAS(T_event_register_callback, no_such_handle);
LOCAL_ALIAS(T_event_set_dropped_handler, no_such_handle);
LOCAL_ALIAS(T_pvar_handle_free, no_such_handle);
LOCAL_ALIAS(T_pvar_read, no_such_handle);
LOCAL_ALIAS(T_pvar_readreset, no_such_handle);
LOCAL_ALIAS(T_pvar_write, no_such_handle);
