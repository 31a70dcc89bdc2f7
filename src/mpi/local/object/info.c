/* Info objects. They may be used before MPI_Init and after MPI_Finalize. */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "mpi/local/object/object.h"

#include <limits.h>
#include <stdio.h>
#include <sys/utsname.h>
#include <unistd.h>

/* MPI_MAX_INFO_KEY counts the terminator in the standard ABI, and does not in MPICH's family. */
#define KEY_MAX 255

static handle_table infos;

/* ---------------------------------------------------------------- lists */

static info_entry *find(const info_list *list, const char *key)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->entries[i].key, key) == 0) {
            return &list->entries[i];
        }
    }
    return NULL;
}

const char *info_find(const info_list *list, const char *key)
{
    const info_entry *entry = find(list, key);

    return entry == NULL ? NULL : entry->value;
}

/* The key and the value share one allocation. */
bool info_put(info_list *list, const char *key, const char *value)
{
    const size_t key_bytes = strlen(key) + 1;
    const size_t value_bytes = strlen(value) + 1;
    info_entry *entry = find(list, key);
    char *both = malloc(key_bytes + value_bytes);

    if (both == NULL || !CAIRN_RESERVE(list->entries, list->capacity, list->count + (entry == NULL))) {
        free(both);
        return false;
    }
    if (entry == NULL) {
        entry = &list->entries[list->count++];
    } else {
        free(entry->key);
    }
    *entry = (info_entry){memcpy(both, key, key_bytes), memcpy(both + key_bytes, value, value_bytes)};
    return true;
}

void info_clear(info_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->entries[i].key);
    }
    free(list->entries);
    *list = (info_list){0};
}

/* What MPI_INFO_ENV says of the process. It leaves out the host, which a restore may change. */
static bool describe_process(info_list *list)
{
    char line[MPI_MAX_INFO_VAL];
    char directory[MPI_MAX_INFO_VAL];
    struct utsname system;
    const ssize_t bytes = cairn_file_read_start("/proc/self/cmdline", line, sizeof line);
    const ssize_t command_bytes = (ssize_t)strlen(line) + 1;

    for (ssize_t i = command_bytes; i < bytes - 1; i++) {
        line[i] = line[i] == '\0' ? (char)' ' : line[i];
    }
    return (bytes <= 0 || info_put(list, "command", line)) &&
           (bytes <= command_bytes || info_put(list, "argv", line + command_bytes)) &&
           (uname(&system) != 0 || info_put(list, "arch", system.machine)) &&
           (getcwd(directory, sizeof directory) == NULL || info_put(list, "wdir", directory));
}

info_list *info_of(MPI_Info handle)
{
    static info_list environment;
    static bool is_described;

    if (handle != MPI_INFO_ENV) {
        return handle_object(&infos, HANDLE_INFO, handle);
    }
    is_described = is_described || describe_process(&environment);
    return &environment;
}

int info_create(const info_list *model, MPI_Info *out)
{
    if (model == NULL || out == NULL) {
        return model == NULL ? MPI_ERR_INFO : MPI_ERR_ARG;
    }
    info_list *list = calloc(1, sizeof *list);
    bool is_whole = true;

    if (list == NULL) {
        return MPI_ERR_NO_MEM;
    }
    for (size_t i = 0; i < model->count && is_whole; i++) {
        is_whole = info_put(list, model->entries[i].key, model->entries[i].value);
    }
    const MPI_Info handle = is_whole ? handle_new(&infos, HANDLE_INFO, list) : 0;

    if (handle == 0) {
        info_clear(list);
        free(list);
        return MPI_ERR_NO_MEM;
    }
    *out = handle;
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- MPI's functions */

/* Takes the lock, which object_finish releases. */
static info_list *begin(MPI_Info handle)
{
    object_lock();
    return info_of(handle);
}

/* The error class for an object, a key and the other arguments, in this order. */
static int check(const info_list *list, const char *key, bool others_are_valid)
{
    if (list == NULL) {
        return MPI_ERR_INFO;
    }
    if (key == NULL || key[0] == '\0' || strnlen(key, KEY_MAX + 1) > KEY_MAX) {
        return MPI_ERR_INFO_KEY;
    }
    return others_are_valid ? MPI_SUCCESS : MPI_ERR_ARG;
}

LOCAL(Info_create, MPI_Info *out)
{
    object_lock();
    return object_finish(info_create(&(info_list){0}, out), LOCAL_CALL);
}

// NOLINTNEXTLINE(readability-non-const-parameter): MPI's signature
LOCAL(Info_create_env, int argc, char *argv[], MPI_Info *out)
{
    (void)argc;
    (void)argv;
    return object_finish(info_create(begin(MPI_INFO_ENV), out), LOCAL_CALL);
}

LOCAL(Info_dup, MPI_Info handle, MPI_Info *out)
{
    return object_finish(info_create(begin(handle), out), LOCAL_CALL);
}

LOCAL(Info_free, MPI_Info *handle)
{
    if (handle == NULL) {
        return local_error(MPI_ERR_ARG, LOCAL_CALL);
    }
    info_list *list = begin(*handle);

    if (list == NULL || *handle == MPI_INFO_ENV) {
        return object_finish(MPI_ERR_INFO, LOCAL_CALL);
    }
    handle_drop(&infos, HANDLE_INFO, *handle);
    info_clear(list);
    free(list);
    *handle = MPI_INFO_NULL;
    return object_finish(MPI_SUCCESS, LOCAL_CALL);
}

LOCAL(Info_set, MPI_Info handle, const char *key, const char *value)
{
    info_list *list = begin(handle);
    const int code = check(list, key, true);

    if (code != MPI_SUCCESS) {
        return object_finish(code, LOCAL_CALL);
    }
    if (value == NULL || strnlen(value, MPI_MAX_INFO_VAL + 1) > MPI_MAX_INFO_VAL) {
        return object_finish(MPI_ERR_INFO_VALUE, LOCAL_CALL);
    }
    return object_finish(info_put(list, key, value) ? MPI_SUCCESS : MPI_ERR_NO_MEM, LOCAL_CALL);
}

LOCAL(Info_delete, MPI_Info handle, const char *key)
{
    info_list *list = begin(handle);
    const int code = check(list, key, true);
    info_entry *entry = code == MPI_SUCCESS ? find(list, key) : NULL;

    if (entry == NULL) {
        return object_finish(code == MPI_SUCCESS ? MPI_ERR_INFO_NOKEY : code, LOCAL_CALL);
    }
    free(entry->key);
    list->count--;
    memmove(entry, entry + 1, (size_t)(list->entries + list->count - entry) * sizeof *entry);
    return object_finish(MPI_SUCCESS, LOCAL_CALL);
}

/* *length is as for object_return_string, and stays if there is no such key. */
static int get(MPI_Info handle, const char *key, bool is_valid, int *length, char *out, int *found, const char *call)
{
    const info_list *list = begin(handle);
    const int code = check(list, key, is_valid && found != NULL);

    if (code == MPI_SUCCESS) {
        const char *value = info_find(list, key);

        *found = value != NULL;
        if (value != NULL) {
            object_return_string(value, out, length);
        }
    }
    return object_finish(code, call);
}

LOCAL(Info_get_string, MPI_Info handle, const char *key, int *length, char *out, int *found)
{
    const bool is_valid = length != NULL && *length >= 0 && (*length == 0 || out != NULL);

    return get(handle, key, is_valid, length, out, found, LOCAL_CALL);
}

LOCAL(Info_get, MPI_Info handle, const char *key, int length, char *out, int *found)
{
    int capacity = length < INT_MAX ? length + 1 : length;

    return get(handle, key, length >= 0 && out != NULL, &capacity, out, found, LOCAL_CALL);
}

LOCAL(Info_get_valuelen, MPI_Info handle, const char *key, int *length, int *found)
{
    int bytes = 0;
    const int code = get(handle, key, length != NULL, &bytes, NULL, found, LOCAL_CALL);

    if (bytes > 0) {
        *length = bytes - 1;
    }
    return code;
}

LOCAL(Info_get_nkeys, MPI_Info handle, int *count)
{
    const info_list *list = begin(handle);

    if (list == NULL || count == NULL) {
        return object_finish(list == NULL ? MPI_ERR_INFO : MPI_ERR_ARG, LOCAL_CALL);
    }
    *count = (int)list->count;
    return object_finish(MPI_SUCCESS, LOCAL_CALL);
}

LOCAL(Info_get_nthkey, MPI_Info handle, int index, char *key)
{
    const info_list *list = begin(handle);

    if (list == NULL || key == NULL || index < 0 || (size_t)index >= list->count) {
        return object_finish(list == NULL ? MPI_ERR_INFO : MPI_ERR_ARG, LOCAL_CALL);
    }
    memcpy(key, list->entries[index].key, strlen(list->entries[index].key) + 1);
    return object_finish(MPI_SUCCESS, LOCAL_CALL);
}
