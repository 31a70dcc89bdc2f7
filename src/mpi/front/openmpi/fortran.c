/* Handles as numbers, for Fortran and for C programs that pass theirs on to it.
 *
 * Communicators, datatypes and operations are MPI's own, and so are their numbers. Groups, requests
 * and messages are this layer's. Where Open MPI's Fortran library reads the number of a group or a
 * request, it looks into MPI's own structure. So each that Fortran sees has a real one of MPI's
 * beside it, its stand-in, which does nothing but to have that number. */
#include "mpi/front/fortran/fortran.h"
#include "mpi/front/comm/attribute.h"

#include <string.h>

/* ---------------------------------------------------------------- messages */

#define MESSAGE_FIRST 16 /* below are MPI's own constants */

static MPI_Message *messages;
static int message_count;
static size_t message_capacity;

/* A handle that is done with may come again, and has its number again. */
MPI_Fint MPI_Message_c2f(MPI_Message probed)
{
    ENTER;

    if (probed == MPI_MESSAGE_NULL || probed == MPI_MESSAGE_NO_PROC) {
        return PMPI_Message_c2f(probed);
    }
    for (int i = message_count; i > 0; i--) {
        if (messages[i - 1] == probed) {
            return MESSAGE_FIRST + i - 1;
        }
    }
    memory_require(CAIRN_RESERVE(messages, message_capacity, (size_t)message_count + 1));
    messages[message_count] = probed;
    return MESSAGE_FIRST + message_count++;
}

MPI_Message MPI_Message_f2c(MPI_Fint number)
{
    ENTER;

    return number < MESSAGE_FIRST || number - MESSAGE_FIRST >= message_count ? PMPI_Message_f2c(number)
                                                                             : messages[number - MESSAGE_FIRST];
}

/* ---------------------------------------------------------------- groups */

typedef struct group_pair {
    MPI_Group own, stand_in;
} group_pair;

static group_pair *groups;
static int group_count;
static size_t group_capacity;

static MPI_Group stand_in_of(MPI_Group own)
{
    ENTER_AS("MPI_Group_c2f");
    const int first = 0;
    MPI_Group self, made;

    if (own == MPI_GROUP_NULL || own == MPI_GROUP_EMPTY) {
        return own;
    }
    for (int i = 0; i < group_count; i++) {
        if (groups[i].own == own) {
            return groups[i].stand_in;
        }
    }
    (void)PMPI_Comm_group(MPI_COMM_SELF, &self);
    (void)PMPI_Group_incl(self, 1, &first, &made);
    (void)PMPI_Group_free(&self);
    memory_require(CAIRN_RESERVE(groups, group_capacity, (size_t)group_count + 1));
    groups[group_count++] = (group_pair){.own = own, .stand_in = made};
    return made;
}

MPI_Fint MPI_Group_c2f(MPI_Group group)
{
    return PMPI_Group_c2f(stand_in_of(group));
}

MPI_Group MPI_Group_f2c(MPI_Fint number)
{
    ENTER;
    MPI_Group stand_in = PMPI_Group_f2c(number);

    for (int i = 0; i < group_count; i++) {
        if (groups[i].stand_in == stand_in) {
            return groups[i].own;
        }
    }
    return stand_in;
}

static int group_shown(int result, MPI_Group *made)
{
    if (result == MPI_SUCCESS) {
        *made = stand_in_of(*made);
    }
    return result;
}

static int group_union(MPI_Group a, MPI_Group b, MPI_Group *made)
{
    return group_shown(MPI_Group_union(a, b, made), made);
}

static int group_intersection(MPI_Group a, MPI_Group b, MPI_Group *made)
{
    return group_shown(MPI_Group_intersection(a, b, made), made);
}

static int group_difference(MPI_Group a, MPI_Group b, MPI_Group *made)
{
    return group_shown(MPI_Group_difference(a, b, made), made);
}

static int group_incl(MPI_Group of, int count, const int *ranks, MPI_Group *made)
{
    return group_shown(MPI_Group_incl(of, count, ranks, made), made);
}

static int group_excl(MPI_Group of, int count, const int *ranks, MPI_Group *made)
{
    return group_shown(MPI_Group_excl(of, count, ranks, made), made);
}

static int group_range_incl(MPI_Group of, int count, int ranges[][3], MPI_Group *made)
{
    return group_shown(MPI_Group_range_incl(of, count, ranges, made), made);
}

static int group_range_excl(MPI_Group of, int count, int ranges[][3], MPI_Group *made)
{
    return group_shown(MPI_Group_range_excl(of, count, ranges, made), made);
}

/* ---------------------------------------------------------------- requests */

/* The memory of a request is used again and again, and keeps the number of its stand-in. */
static struct {
    request **by_number;
    size_t capacity;
} requests;

static void enter(request *r)
{
    memory_require(CAIRN_RESERVE_ZEROED(requests.by_number, requests.capacity, (size_t)r->number + 1));
    requests.by_number[r->number] = r;
}

MPI_Fint MPI_Request_c2f(MPI_Request handle)
{
    ENTER;
    request *r = request_of(handle);

    if (handle == MPI_REQUEST_NULL) {
        return PMPI_Request_c2f(handle);
    }
    if (r->number == 0) { /* that of MPI_REQUEST_NULL */
        MPI_Request stand_in;

        back_mpi_begin();
        (void)PMPI_Send_init(NULL, 0, MPI_BYTE, MPI_PROC_NULL, 0, MPI_COMM_SELF, &stand_in);
        back_mpi_end();
        r->number = PMPI_Request_c2f(stand_in);
        enter(r);
    }
    return r->number;
}

MPI_Request MPI_Request_f2c(MPI_Fint number)
{
    ENTER;
    request *r = number < 0 || (size_t)number >= requests.capacity ? NULL : requests.by_number[number];

    return r == NULL ? PMPI_Request_f2c(number) : request_handle(r);
}

/* Those that are not done with are shown as MPI's own. */
static int request_shown(int result, int count, MPI_Request *handles)
{
    for (int i = 0; i < count; i++) {
        if (handles[i] != MPI_REQUEST_NULL) {
            handles[i] = PMPI_Request_f2c(request_of(handles[i])->number);
        }
    }
    return result;
}

static int wait_one(MPI_Request *r, MPI_Status *status)
{
    return request_shown(MPI_Wait(r, status), 1, r);
}

static int wait_all(int count, MPI_Request *r, MPI_Status *statuses)
{
    return request_shown(MPI_Waitall(count, r, statuses), count, r);
}

static int wait_any(int count, MPI_Request *r, int *index, MPI_Status *status)
{
    return request_shown(MPI_Waitany(count, r, index, status), count, r);
}

static int wait_some(int count, MPI_Request *r, int *done, int *indices, MPI_Status *statuses)
{
    return request_shown(MPI_Waitsome(count, r, done, indices, statuses), count, r);
}

static int test_one(MPI_Request *r, int *flag, MPI_Status *status)
{
    return request_shown(MPI_Test(r, flag, status), 1, r);
}

static int test_all(int count, MPI_Request *r, int *flag, MPI_Status *statuses)
{
    return request_shown(MPI_Testall(count, r, flag, statuses), count, r);
}

static int test_any(int count, MPI_Request *r, int *index, int *flag, MPI_Status *status)
{
    return request_shown(MPI_Testany(count, r, index, flag, status), count, r);
}

static int test_some(int count, MPI_Request *r, int *done, int *indices, MPI_Status *statuses)
{
    return request_shown(MPI_Testsome(count, r, done, indices, statuses), count, r);
}

/* ---------------------------------------------------------------- C++ */

/* Open MPI exports this for its language bindings. create_cxx_key replaces it in that for C++. */
extern int ompi_attr_create_keyval(int kind, attribute_callback copy, attribute_callback release, int *key, void *extra,
                                   int flags, void *bindings_state) __attribute__((weak));

static int create_cxx_key(int kind, attribute_callback copy, attribute_callback release, int *key, void *extra,
                          int flags, void *bindings_state)
{
    ENTER_AS("MPI_Comm_create_keyval");

    enum { OF_COMMUNICATOR = 1, OF_DATATYPE, OF_WINDOW }; /* Open MPI's ompi_attribute_type_t */
    const int code = ompi_attr_create_keyval(kind, copy, release, key, extra, flags, bindings_state);

    if (code == MPI_SUCCESS && kind != OF_DATATYPE) {
        attribute_register_key(kind == OF_WINDOW, copy, release, (attribute_value){.as.pointer = extra}, *key);
    }
    return code;
}

typedef void (*any_function)(void);

const fortran_call fortran_calls[] = {
    {"PMPI_Wait", (any_function)wait_one},
    {"PMPI_Waitall", (any_function)wait_all},
    {"PMPI_Waitany", (any_function)wait_any},
    {"PMPI_Waitsome", (any_function)wait_some},
    {"PMPI_Test", (any_function)test_one},
    {"PMPI_Testall", (any_function)test_all},
    {"PMPI_Testany", (any_function)test_any},
    {"PMPI_Testsome", (any_function)test_some},
    {"PMPI_Group_union", (any_function)group_union},
    {"PMPI_Group_intersection", (any_function)group_intersection},
    {"PMPI_Group_difference", (any_function)group_difference},
    {"PMPI_Group_incl", (any_function)group_incl},
    {"PMPI_Group_excl", (any_function)group_excl},
    {"PMPI_Group_range_incl", (any_function)group_range_incl},
    {"PMPI_Group_range_excl", (any_function)group_range_excl},
    {"ompi_attr_create_keyval", (any_function)create_cxx_key},
    {NULL, NULL},
};
