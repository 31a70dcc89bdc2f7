/* The hints of communicators, windows and files. An object keeps and reports those that the
 * standard defines for its kind, and ignores other keys and invalid values, as the standard
 * allows. */
#include "foundation/base/array.h"
#include "mpi/local/object/object.h"

#include <strings.h>

typedef enum hint_form { ANY_TEXT, BOOLEAN, NUMBER } hint_form;

typedef struct known_hint {
    object_kind kind;
    hint_form form;
    const char *key;
    const char *initial; /* NULL: reported only if it is set */
} known_hint;

static const known_hint known[] = {
    {OBJECT_COMMUNICATOR, BOOLEAN, "mpi_assert_no_any_tag", "false"},
    {OBJECT_COMMUNICATOR, BOOLEAN, "mpi_assert_no_any_source", "false"},
    {OBJECT_COMMUNICATOR, BOOLEAN, "mpi_assert_exact_length", "false"},
    {OBJECT_COMMUNICATOR, BOOLEAN, "mpi_assert_allow_overtaking", "false"},
    {OBJECT_COMMUNICATOR, BOOLEAN, "mpi_assert_strict_persistent_collective_ordering", "false"},
    {OBJECT_COMMUNICATOR, ANY_TEXT, "mpi_hw_resource_type", NULL},
    {OBJECT_WINDOW, BOOLEAN, "no_locks", "false"},
    {OBJECT_WINDOW, ANY_TEXT, "accumulate_ordering", "rar,raw,war,waw"},
    {OBJECT_WINDOW, ANY_TEXT, "accumulate_ops", "same_op_no_op"},
    {OBJECT_WINDOW, NUMBER, "mpi_accumulate_granularity", "0"},
    {OBJECT_WINDOW, BOOLEAN, "same_size", "false"},
    {OBJECT_WINDOW, BOOLEAN, "same_disp_unit", "false"},
    {OBJECT_WINDOW, BOOLEAN, "alloc_shared_noncontig", "false"},
    {OBJECT_FILE, BOOLEAN, "collective_buffering", NULL},
    {OBJECT_FILE, NUMBER, "cb_buffer_size", NULL},
    {OBJECT_FILE, NUMBER, "cb_nodes", NULL},
};

static bool is_valid(hint_form form, const char *value)
{
    switch (form) {
    case BOOLEAN:
        return strcasecmp(value, "true") == 0 || strcasecmp(value, "false") == 0;
    case NUMBER:
        return value[0] != '\0' && value[strspn(value, "0123456789")] == '\0';
    default:
        return true;
    }
}

int object_set_hints(object *owner, MPI_Info info)
{
    if (info == MPI_INFO_NULL) {
        return MPI_SUCCESS;
    }
    object_lock();
    const info_list *given = info_of(info);
    int code = given == NULL ? MPI_ERR_INFO : MPI_SUCCESS;

    for (size_t i = 0; i < CAIRN_COUNT_OF(known) && code == MPI_SUCCESS; i++) {
        const char *value = known[i].kind == owner->kind ? info_find(given, known[i].key) : NULL;

        if (value != NULL && is_valid(known[i].form, value) && !info_put(&owner->hints, known[i].key, value)) {
            code = MPI_ERR_NO_MEM;
        }
    }
    object_unlock();
    return code;
}

int object_get_hints(const object *owner, MPI_Info *out)
{
    info_list all = {0};
    bool is_whole = info_put(&all, "mpi_memory_alloc_kinds", "mpi,system");

    object_lock();
    for (size_t i = 0; i < CAIRN_COUNT_OF(known) && is_whole; i++) {
        const char *set = info_find(&owner->hints, known[i].key);
        const char *value = set != NULL ? set : known[i].initial;

        is_whole = known[i].kind != owner->kind || value == NULL || info_put(&all, known[i].key, value);
    }
    const int code = is_whole ? info_create(&all, out) : MPI_ERR_NO_MEM;

    object_unlock();
    info_clear(&all);
    return code;
}
