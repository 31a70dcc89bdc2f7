/* MPI's waits and tests. */
#include "mpi/front/claims.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/finding.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/waits.h"

#include <stdbool.h>

/* The head of a function whose array of requests is const in some mpi.h, and not in others. It has
 * another name in C, so that it conflicts with neither. */
#define GET_STATUS(name, ...)                                                                                          \
    __attribute__((visibility("default"))) int name##_of_front(__VA_ARGS__) __asm__(#name);                            \
    int name##_of_front(__VA_ARGS__)

static void set_empty(MPI_Status *status)
{
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_SOURCE = MPI_ANY_SOURCE;
        status->MPI_TAG = MPI_ANY_TAG;
        status_set(status, 0, false);
    }
}

/* The status of a null or inactive request also has an error code. */
static void set_idle(MPI_Status *status)
{
    set_empty(status);
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_ERROR = MPI_SUCCESS;
    }
}

static MPI_Status *status_at(MPI_Status *statuses, int at)
{
    return statuses == MPI_STATUSES_IGNORE ? MPI_STATUS_IGNORE : &statuses[at];
}

/* Fills in the status of a complete request, and returns its error. */
static inline int outcome_of(const request *r, MPI_Status *status)
{
    request_status(r, status);
    return r->kind == REQUEST_GENERAL ? general_query(r->general, status) : r->error;
}

/* Ends a complete request and returns its error, which goes to the handler of its communicator unless
 * `call` is NULL. */
static inline int end(MPI_Request *handle, MPI_Status *status, const char *call)
{
    const request *r = request_of(*handle);
    int error = outcome_of(r, status);

    if (r->kind == REQUEST_GENERAL) {
        const int released = general_release(r->general);

        error = released == MPI_SUCCESS ? error : released;
    }
    if (error != MPI_SUCCESS && call != NULL) {
        (void)communicator_error(
            r->on, r->kind == REQUEST_RECEIVE ? fault_buffer(error, (int64_t)r->count, r->type) : error, call);
    }
    request_end(handle);
    return error;
}

/* The same for MPI_Request_get_status and its kin. The request remains, and so does its error until
 * a wait or a test ends it. Only that of a generalized request's callback is reported here. */
static int inspect(MPI_Request *handle, MPI_Status *status, const char *call)
{
    request *r = request_of(*handle);
    const int error = outcome_of(r, status);

    r->was_seen_complete = true;
    if (finding_checks_mpi()) {
        claims_end(r, CLAIMS_ALL, true);
    }
    if (error == MPI_SUCCESS || r->kind != REQUEST_GENERAL) {
        return MPI_SUCCESS;
    }
    return call != NULL ? communicator_error(r->on, error, call) : error;
}

typedef int ending(MPI_Request *handle, MPI_Status *status, const char *call); /* one of these two */

/* The same for a call with an array of statuses. The handler is called for its first error only, after
 * which *result is MPI_ERR_IN_STATUS. */
static inline __attribute__((always_inline)) void end_one_of_several(ending *finish, MPI_Request *handle,
                                                                     MPI_Status *status, const char *call, int *result)
{
    int error = MPI_SUCCESS;

    if (request_is_idle(*handle)) {
        set_idle(status);
    } else {
        error = finish(handle, status, *result == MPI_SUCCESS ? call : NULL);
    }
    if (status != MPI_STATUS_IGNORE) {
        status->MPI_ERROR = error;
    }
    if (error != MPI_SUCCESS) {
        *result = MPI_ERR_IN_STATUS;
    }
}

/* A program that tests for a strict send may poll forever, which no deadlock detector can tell. */
static void release_tested(int count, const MPI_Request *handles)
{
    for (int i = 0; finding_checks_mpi() && handles != NULL && i < count; i++) {
        if (!request_is_idle(handles[i])) {
            message_release(request_of(handles[i]));
        }
    }
}

int MPI_Wait(MPI_Request *handle, MPI_Status *status)
{
    ENTER;

    if (handle == NULL || LACKS_STATUS(status)) {
        return fault_null(MPI_ERR_REQUEST);
    }
    if (request_is_idle(*handle)) {
        set_idle(status);
        return MPI_SUCCESS;
    }
    request_wait(request_of(*handle));
    return end(handle, status, "MPI_Wait");
}

static inline int test_one(ending *finish, const char *call, MPI_Request *handle, int *flag, MPI_Status *status)
{
    if (handle == NULL || flag == NULL || LACKS_STATUS(status)) {
        return fault_null(handle == NULL ? MPI_ERR_REQUEST : MPI_ERR_ARG);
    }
    *flag = 1;
    if (request_is_idle(*handle)) {
        set_idle(status);
        return MPI_SUCCESS;
    }
    release_tested(1, handle);
    *flag = request_test(request_of(*handle));
    return *flag ? finish(handle, status, call) : MPI_SUCCESS;
}

int MPI_Test(MPI_Request *handle, int *flag, MPI_Status *status)
{
    ENTER;

    return test_one(end, __func__, handle, flag, status);
}

int MPI_Request_get_status(MPI_Request handle, int *flag, MPI_Status *status)
{
    ENTER;

    return test_one(inspect, __func__, &handle, flag, status);
}

/* ---------------------------------------------------------------- all of them */

/* All are complete. */
static inline __attribute__((always_inline)) int end_all(ending *finish, int count, MPI_Request *handles,
                                                         MPI_Status *statuses, const char *call)
{
    int result = MPI_SUCCESS;

    for (int i = 0; i < count; i++) {
        end_one_of_several(finish, &handles[i], status_at(statuses, i), call, &result);
    }
    return result;
}

static void await_all(int count, const MPI_Request *handles)
{
    WAIT_FOR(.kind = WAIT_ALL, .several = {handles, count});

    for (int i = 0; i < count; i++) {
        if (!request_is_idle(handles[i])) {
            request_wait(request_of(handles[i]));
        }
    }
}

int MPI_Waitall(int count, MPI_Request *handles, MPI_Status *statuses)
{
    ENTER;

    if (LACKS_ARRAY(handles, count) || (LACKS_STATUS(statuses) && count > 0)) {
        return fault_null(MPI_ERR_REQUEST);
    }
    await_all(count, handles);
    return end_all(end, count, handles, statuses, "MPI_Waitall");
}

static int test_all(ending *finish, const char *call, int count, MPI_Request *handles, int *flag, MPI_Status *statuses)
{
    if (LACKS_ARRAY(handles, count) || flag == NULL || (LACKS_STATUS(statuses) && count > 0)) {
        return fault_null(handles == NULL ? MPI_ERR_REQUEST : MPI_ERR_ARG);
    }
    release_tested(count, handles);
    for (int i = 0; i < count; i++) {
        if (!request_is_idle(handles[i]) && !request_test(request_of(handles[i]))) {
            *flag = 0;
            return MPI_SUCCESS;
        }
    }
    *flag = 1;
    return end_all(finish, count, handles, statuses, call);
}

int MPI_Testall(int count, MPI_Request *handles, int *flag, MPI_Status *statuses)
{
    ENTER;

    return test_all(end, __func__, count, handles, flag, statuses);
}

GET_STATUS(MPI_Request_get_status_all, int count, MPI_Request *handles, int *flag, MPI_Status *statuses)
{
    ENTER_AS("MPI_Request_get_status_all");

    return test_all(inspect, "MPI_Request_get_status_all", count, handles, flag, statuses);
}

/* ---------------------------------------------------------------- one or some of them */

/* The first that is complete, from `at` on; count: none. *open counts those that are under way. */
static int find_complete(int count, const MPI_Request *handles, int at, int *open)
{
    for (; at < count; at++) {
        if (!request_is_idle(handles[at])) {
            ++*open;
            if (request_is_complete(request_of(handles[at]))) {
                return at;
            }
        }
    }
    return count;
}

/* Takes the messages that have come, on behalf of one request. A program that keeps testing must in
 * time ask for every sender, whose message a snapshot may hold back. The request is picked at random,
 * since a fixed order could keep step with a program that tests several arrays in turn. */
static void take_messages(int count, const MPI_Request *handles)
{
    static uint32_t seed;

    seed = seed * 1664525U + 1013904223U;
    for (int i = 0; i < count; i++) {
        MPI_Request handle = handles[((seed >> 8) + (uint32_t)i) % (uint32_t)count];

        if (!request_is_idle(handle) && !request_is_complete(request_of(handle))) {
            (void)request_test(request_of(handle));
            return;
        }
    }
}

/* None is complete: waits until one is. */
static void await_one(int count, const MPI_Request *handles)
{
    WAIT_FOR(.kind = WAIT_ANY, .several = {handles, count});
    int open = 0;

    for (;;) {
        await_any_request(count, handles);
        if (find_complete(count, handles, 0, &open) < count) {
            return;
        }
        take_messages(count, handles);
        if (find_complete(count, handles, 0, &open) < count) {
            return;
        }
    }
}

static int test_any(ending *finish, const char *call, int count, MPI_Request *handles, int *index, int *flag,
                    MPI_Status *status)
{
    if (LACKS_ARRAY(handles, count) || index == NULL || flag == NULL || LACKS_STATUS(status)) {
        return fault_null(handles == NULL ? MPI_ERR_REQUEST : MPI_ERR_ARG);
    }
    int open = 0;
    int at = find_complete(count, handles, 0, &open);

    if (at == count) {
        take_messages(count, handles);
        at = find_complete(count, handles, 0, &open);
    }
    *flag = at < count || open == 0;
    *index = at < count ? at : MPI_UNDEFINED;
    if (at < count) {
        return finish(&handles[at], status, call);
    }
    if (open == 0) {
        set_idle(status);
    }
    return MPI_SUCCESS;
}

int MPI_Testany(int count, MPI_Request *handles, int *index, int *flag, MPI_Status *status)
{
    ENTER;

    release_tested(count, handles);
    return test_any(end, "MPI_Testany", count, handles, index, flag, status);
}

GET_STATUS(MPI_Request_get_status_any, int count, MPI_Request *handles, int *index, int *flag, MPI_Status *status)
{
    ENTER_AS("MPI_Request_get_status_any");

    release_tested(count, handles);
    return test_any(inspect, "MPI_Request_get_status_any", count, handles, index, flag, status);
}

int MPI_Waitany(int count, MPI_Request *handles, int *index, MPI_Status *status)
{
    ENTER;
    int flag = 1; /* an error leaves it so */

    for (;;) {
        const int code = test_any(end, "MPI_Waitany", count, handles, index, &flag, status);

        if (flag) {
            return code;
        }
        await_one(count, handles);
    }
}

static int test_some(ending *finish, const char *call, int count, MPI_Request *handles, int *done, int *indices,
                     MPI_Status *statuses)
{
    int result = MPI_SUCCESS;
    int open = 0;

    if (LACKS_ARRAY(handles, count) || done == NULL || LACKS_ARRAY(indices, count) ||
        (LACKS_STATUS(statuses) && count > 0)) {
        return fault_null(handles == NULL ? MPI_ERR_REQUEST : MPI_ERR_ARG);
    }
    *done = 0;
    take_messages(count, handles);
    for (int at = 0; (at = find_complete(count, handles, at, &open)) < count; at++) {
        end_one_of_several(finish, &handles[at], status_at(statuses, *done), call, &result);
        indices[(*done)++] = at;
    }
    if (open == 0) {
        *done = MPI_UNDEFINED;
    }
    return result;
}

int MPI_Testsome(int count, MPI_Request *handles, int *done, int *indices, MPI_Status *statuses)
{
    ENTER;

    release_tested(count, handles);
    return test_some(end, "MPI_Testsome", count, handles, done, indices, statuses);
}

GET_STATUS(MPI_Request_get_status_some, int count, MPI_Request *handles, int *done, int *indices, MPI_Status *statuses)
{
    ENTER_AS("MPI_Request_get_status_some");

    release_tested(count, handles);
    return test_some(inspect, "MPI_Request_get_status_some", count, handles, done, indices, statuses);
}

int MPI_Waitsome(int count, MPI_Request *handles, int *done, int *indices, MPI_Status *statuses)
{
    ENTER;

    for (;;) {
        const int code = test_some(end, "MPI_Waitsome", count, handles, done, indices, statuses);

        if (code != MPI_SUCCESS || *done != 0) {
            return code;
        }
        await_one(count, handles);
    }
}

/* ---------------------------------------------------------------- giving up */

static int no_request(const char *call)
{
    return fault_without_object(fault_because(MPI_ERR_REQUEST, "the request is null, or does not exist"), call);
}

int MPI_Cancel(MPI_Request *handle)
{
    ENTER;
    int code;

    if (handle == NULL) {
        return fault_null(MPI_ERR_REQUEST);
    }
    if (*handle == MPI_REQUEST_NULL) {
        return no_request("MPI_Cancel");
    }
    code = request_is_idle(*handle) ? MPI_SUCCESS : request_cancel(request_of(*handle));
    return code == MPI_SUCCESS ? code : communicator_error(request_of(*handle)->on, code, "MPI_Cancel");
}

int MPI_Request_free(MPI_Request *handle)
{
    ENTER;

    if (handle == NULL) {
        return fault_null(MPI_ERR_REQUEST);
    }
    request *r = request_of(*handle);

    if (*handle == MPI_REQUEST_NULL || r == NULL) {
        return no_request("MPI_Request_free");
    }
    if (r->kind == REQUEST_GENERAL) {
        *handle = MPI_REQUEST_NULL;
        return general_forget(r);
    }
    if (r->kind == REQUEST_SCHEDULE && !request_is_idle(*handle)) { /* MPI forbids it */
        request_wait(r);
        request_end(handle); /* a persistent one is left */
    }
    if (*handle != MPI_REQUEST_NULL) {
        r->persistent = false;
        if (!r->active || request_is_void(r)) {
            request_end(handle);
        } else {
            request_let_go(handle);
        }
    }
    return MPI_SUCCESS;
}
