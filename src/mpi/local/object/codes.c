/* Error classes, codes and their texts. A predefined code is its class. Those that the program adds
 * follow MPI_ERR_LASTCODE. */
#include "foundation/base/array.h"
#include "mpi/local/object/object.h"

#include <stdio.h>

typedef struct added_code {
    int error_class; /* the code itself for a class; 0 once it is removed */
    char *text;      /* or NULL */
} added_code;

#define TEXT(name, text) [name] = #name ": " text
/* Classes of MPICH that not every mpi.h has. */
#define EXTENSION(number, name, text) [number] = name ": " text

static const char *const texts[] = {
    TEXT(MPI_SUCCESS, "no error"),
    TEXT(MPI_ERR_BUFFER, "invalid buffer pointer"),
    TEXT(MPI_ERR_COUNT, "invalid count"),
    TEXT(MPI_ERR_TYPE, "invalid datatype"),
    TEXT(MPI_ERR_TAG, "invalid tag"),
    TEXT(MPI_ERR_COMM, "invalid communicator"),
    TEXT(MPI_ERR_RANK, "invalid rank"),
    TEXT(MPI_ERR_ROOT, "invalid root"),
    TEXT(MPI_ERR_GROUP, "invalid group"),
    TEXT(MPI_ERR_OP, "invalid reduce operation"),
    TEXT(MPI_ERR_TOPOLOGY, "invalid topology"),
    TEXT(MPI_ERR_DIMS, "invalid dimensions"),
    TEXT(MPI_ERR_ARG, "invalid argument"),
    TEXT(MPI_ERR_UNKNOWN, "unknown error"),
    TEXT(MPI_ERR_TRUNCATE, "message truncated"),
    TEXT(MPI_ERR_OTHER, "error of no other class"),
    TEXT(MPI_ERR_INTERN, "internal error"),
    TEXT(MPI_ERR_IN_STATUS, "the error code is in the status"),
    TEXT(MPI_ERR_PENDING, "pending request"),
    TEXT(MPI_ERR_REQUEST, "invalid request"),
    TEXT(MPI_ERR_ACCESS, "access to the file is denied"),
    TEXT(MPI_ERR_AMODE, "invalid access mode"),
    TEXT(MPI_ERR_BAD_FILE, "invalid file name"),
    TEXT(MPI_ERR_CONVERSION, "a data conversion function failed"),
    TEXT(MPI_ERR_DUP_DATAREP, "the data representation is already defined"),
    TEXT(MPI_ERR_FILE_EXISTS, "the file exists"),
    TEXT(MPI_ERR_FILE_IN_USE, "the file is in use"),
    TEXT(MPI_ERR_FILE, "invalid file handle"),
    TEXT(MPI_ERR_INFO, "invalid info object"),
    TEXT(MPI_ERR_INFO_KEY, "invalid info key"),
    TEXT(MPI_ERR_INFO_VALUE, "invalid info value"),
    TEXT(MPI_ERR_INFO_NOKEY, "the info object has no such key"),
    TEXT(MPI_ERR_IO, "input/output error"),
    TEXT(MPI_ERR_NAME, "invalid service name"),
    TEXT(MPI_ERR_NO_MEM, "out of memory"),
    TEXT(MPI_ERR_NOT_SAME, "the arguments of a collective call differ between processes"),
    TEXT(MPI_ERR_NO_SPACE, "no space left on the device"),
    TEXT(MPI_ERR_NO_SUCH_FILE, "no such file or directory"),
    TEXT(MPI_ERR_PORT, "invalid port"),
    TEXT(MPI_ERR_QUOTA, "disk quota exceeded"),
    TEXT(MPI_ERR_READ_ONLY, "read-only file or file system"),
    TEXT(MPI_ERR_SERVICE, "the service name is not published"),
    TEXT(MPI_ERR_SPAWN, "processes could not be spawned"),
    TEXT(MPI_ERR_UNSUPPORTED_DATAREP, "unsupported data representation"),
    TEXT(MPI_ERR_UNSUPPORTED_OPERATION, "unsupported operation"),
    TEXT(MPI_ERR_WIN, "invalid window"),
    TEXT(MPI_ERR_BASE, "invalid base address"),
    TEXT(MPI_ERR_LOCKTYPE, "invalid lock type"),
    TEXT(MPI_ERR_KEYVAL, "invalid attribute key"),
    TEXT(MPI_ERR_RMA_CONFLICT, "conflicting accesses to a window"),
    TEXT(MPI_ERR_RMA_SYNC, "wrong synchronization of one-sided calls"),
    TEXT(MPI_ERR_SIZE, "invalid size"),
    TEXT(MPI_ERR_DISP, "invalid displacement"),
    TEXT(MPI_ERR_ASSERT, "invalid assertion"),
    TEXT(MPI_ERR_RMA_RANGE, "the target memory is not part of the window"),
    TEXT(MPI_ERR_RMA_ATTACH, "the memory cannot be attached"),
    TEXT(MPI_ERR_RMA_SHARED, "the memory cannot be shared"),
    TEXT(MPI_ERR_RMA_FLAVOR, "the window has the wrong flavor"),
    TEXT(MPI_T_ERR_MEMORY, "out of memory"),
    TEXT(MPI_T_ERR_NOT_INITIALIZED, "the tool interface is not initialized"),
    TEXT(MPI_T_ERR_CANNOT_INIT, "the tool interface cannot be initialized"),
    TEXT(MPI_T_ERR_INVALID_INDEX, "invalid index"),
    TEXT(MPI_T_ERR_INVALID_ITEM, "invalid item"),
    TEXT(MPI_T_ERR_INVALID_HANDLE, "invalid handle"),
    TEXT(MPI_T_ERR_OUT_OF_HANDLES, "no more handles"),
    TEXT(MPI_T_ERR_OUT_OF_SESSIONS, "no more sessions"),
    TEXT(MPI_T_ERR_INVALID_SESSION, "invalid session"),
    TEXT(MPI_T_ERR_CVAR_SET_NOT_NOW, "the variable cannot be set at this time"),
    TEXT(MPI_T_ERR_CVAR_SET_NEVER, "the variable cannot be set"),
    TEXT(MPI_T_ERR_PVAR_NO_STARTSTOP, "the variable cannot be started or stopped"),
    TEXT(MPI_T_ERR_PVAR_NO_WRITE, "the variable cannot be written or reset"),
    TEXT(MPI_T_ERR_PVAR_NO_ATOMIC, "the variable cannot be read and written atomically"),
    TEXT(MPI_T_ERR_INVALID_NAME, "invalid name"),
    TEXT(MPI_T_ERR_INVALID, "invalid use of the tool interface"),
    TEXT(MPI_ERR_SESSION, "invalid session"),
    TEXT(MPI_ERR_PROC_ABORTED, "a process has aborted"),
    TEXT(MPI_ERR_VALUE_TOO_LARGE, "the value is too large to store"),
    TEXT(MPI_T_ERR_NOT_SUPPORTED, "not supported"),
    TEXT(MPI_T_ERR_NOT_ACCESSIBLE, "not accessible"),
    TEXT(MPI_ERR_ERRHANDLER, "invalid error handler"),
    TEXT(MPI_ERR_ABI, "error of the binary interface"),
    EXTENSION(101, "MPIX_ERR_PROC_FAILED", "a process has failed"),
    EXTENSION(102, "MPIX_ERR_PROC_FAILED_PENDING", "a process has failed, and the request is pending"),
    EXTENSION(103, "MPIX_ERR_REVOKED", "the communicator is revoked"),
};

int codes_last_class = MPI_ERR_LASTCODE;
static added_code *added;
static size_t added_count, added_capacity;

/* Some numbers among the classes are unused, but programs ask for each up to the last. */
static bool is_predefined(int code)
{
    return code >= 0 && code < (int)CAIRN_COUNT_OF(texts);
}

static int code_at(size_t index)
{
    return MPI_ERR_LASTCODE + 1 + (int)index;
}

/* The rest needs the lock. */
static added_code *find(int code)
{
    const size_t index = (size_t)code - (size_t)code_at(0);

    return index < added_count && added[index].error_class != 0 ? &added[index] : NULL;
}

static bool is_class(int code)
{
    const added_code *entry = find(code);

    return entry != NULL ? entry->error_class == code : is_predefined(code) && code != MPI_SUCCESS;
}

/* Adds a class if `error_class` is 0. The first free number is taken, so that ranks agree. */
static int add(int error_class, int *out)
{
    size_t index = 0;

    while (index < added_count && added[index].error_class != 0) {
        index++;
    }
    if (index == added_count && CAIRN_APPEND(added, added_count, added_capacity) == NULL) {
        return MPI_ERR_NO_MEM;
    }
    *out = code_at(index);
    added[index] = (added_code){.error_class = error_class != 0 ? error_class : *out};
    return MPI_SUCCESS;
}

/* A code must have lost its text, and a class its codes too. */
static int remove_code(int code, bool as_class)
{
    added_code *entry = find(code);

    if (entry == NULL || is_class(code) != as_class) {
        return MPI_ERR_ARG;
    }
    for (size_t i = 0; i < added_count; i++) {
        if (added[i].error_class == code && &added[i] != entry) {
            return MPI_ERR_OTHER;
        }
    }
    if (entry->text != NULL) {
        return MPI_ERR_OTHER;
    }
    entry->error_class = 0;
    return MPI_SUCCESS;
}

static int set_text(int code, const char *text)
{
    added_code *entry = find(code);

    if (entry == NULL || (text == NULL && entry->text == NULL)) {
        return entry == NULL ? MPI_ERR_ARG : MPI_ERR_OTHER;
    }
    char *copy = text == NULL ? NULL : strndup(text, MPI_MAX_ERROR_STRING - 1);

    if (text != NULL && copy == NULL) {
        return MPI_ERR_NO_MEM;
    }
    free(entry->text);
    entry->text = copy;
    return MPI_SUCCESS;
}

/* Ends a call that has taken the lock. */
static int finish(int code, const char *call)
{
    size_t end = added_count;

    while (end > 0 && !is_class(code_at(end - 1))) {
        end--;
    }
    codes_last_class = code_at(end) - 1;
    return object_finish(code, call);
}

LOCAL(Add_error_class, int *out)
{
    object_lock();
    return finish(out == NULL ? MPI_ERR_ARG : add(0, out), LOCAL_CALL);
}

LOCAL(Add_error_code, int error_class, int *out)
{
    object_lock();
    return finish(out == NULL || !is_class(error_class) ? MPI_ERR_ARG : add(error_class, out), LOCAL_CALL);
}

LOCAL(Add_error_string, int code, const char *text)
{
    object_lock();
    return finish(text == NULL ? MPI_ERR_ARG : set_text(code, text), LOCAL_CALL);
}

LOCAL(Remove_error_class, int error_class)
{
    object_lock();
    return finish(remove_code(error_class, true), LOCAL_CALL);
}

LOCAL(Remove_error_code, int code)
{
    object_lock();
    return finish(remove_code(code, false), LOCAL_CALL);
}

LOCAL(Remove_error_string, int code)
{
    object_lock();
    return finish(set_text(code, NULL), LOCAL_CALL);
}

LOCAL(Error_class, int code, int *out)
{
    object_lock();
    const added_code *entry = find(code);

    if (out == NULL || (entry == NULL && !is_predefined(code) && code != MPI_ERR_LASTCODE)) {
        return finish(MPI_ERR_ARG, LOCAL_CALL);
    }
    *out = entry != NULL ? entry->error_class : code;
    return finish(MPI_SUCCESS, LOCAL_CALL);
}

void codes_describe(int code, char text[static MPI_MAX_ERROR_STRING])
{
    object_lock();
    const added_code *entry = find(code);

    if (entry != NULL) {
        (void)snprintf(text, MPI_MAX_ERROR_STRING, "%s", entry->text != NULL ? entry->text : "");
    } else if (is_predefined(code) && texts[code] != NULL) {
        (void)snprintf(text, MPI_MAX_ERROR_STRING, "%s", texts[code]);
    } else {
        (void)snprintf(text, MPI_MAX_ERROR_STRING, "error code %d", code);
    }
    object_unlock();
}

/* As in MPICH, any number has a text: programs ask for it while they handle another error. */
LOCAL(Error_string, int code, char *text, int *length)
{
    if (text == NULL || length == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    codes_describe(code, text);
    *length = (int)strlen(text);
    return MPI_SUCCESS;
}
