/* MPI's blocking calls would spin, and wait for ever for a host that hangs. So the first host
 * collects the messages one by one, and knows whose is missing. */
#include "command/probe/probe.h"

#include "foundation/os/time.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define STEP_TIMEOUTS 3 /* a step may itself wait for one timeout, and begin late */

static _Noreturn void give_up(void)
{
    (void)MPI_Abort(MPI_COMM_WORLD, CAIRN_EXIT_FAILURE);
    exit(CAIRN_EXIT_FAILURE);
}

static void *allocated(void *memory)
{
    if (memory == NULL) {
        (void)fputs(PROBE_PREFIX "out of memory\n", stderr);
        give_up();
    }
    return memory;
}

void probe_print(json_t *line)
{
    char *const text = allocated(json_dumps(line, JSON_COMPACT));

    printf(PROBE_PREFIX "%s\n", text);
    (void)fflush(stdout);
    free(text);
    json_decref(line);
}

void probe_step(const probe *p, const char *topic)
{
    if (p->self == 0) {
        probe_print(json_pack("{s:s}", "step", topic));
    }
}

static void await(MPI_Request *request)
{
    int is_done = 0;

    while (MPI_Test(request, &is_done, MPI_STATUS_IGNORE) == MPI_SUCCESS && !is_done) {
        cairn_sleep(PROBE_POLL_SECONDS);
    }
}

static void send_to_first(const probe *p, const json_t *message)
{
    char *const text = allocated(json_dumps(message, JSON_COMPACT));
    MPI_Request request;

    (void)MPI_Isend(text, (int)strlen(text), MPI_CHAR, 0, 0, p->hosts, &request);
    await(&request);
    free(text);
}

/* Returns NULL if no message has arrived. */
static json_t *receive(const probe *p, size_t *from)
{
    MPI_Status status;
    int has_arrived = 0;
    int bytes = 0;

    (void)MPI_Iprobe(MPI_ANY_SOURCE, 0, p->hosts, &has_arrived, &status);
    if (!has_arrived) {
        return NULL;
    }
    (void)MPI_Get_count(&status, MPI_CHAR, &bytes);
    char *const text = allocated(malloc((size_t)bytes));

    (void)MPI_Recv(text, bytes, MPI_CHAR, status.MPI_SOURCE, 0, p->hosts, MPI_STATUS_IGNORE);
    json_t *const message = allocated(json_loadb(text, (size_t)bytes, JSON_ALLOW_NUL, NULL));

    free(text);
    *from = (size_t)status.MPI_SOURCE;
    return message;
}

/* Moves the value of a message into `values`, and prints the rest. */
static void take(json_t *values, size_t from, json_t *message)
{
    (void)json_array_set(values, from, json_object_get(message, "value"));
    (void)json_object_del(message, "value");
    if (json_array_size(json_object_get(message, "results")) + json_object_size(json_object_get(message, "facts")) >
        0) {
        probe_print(message);
    } else {
        json_decref(message);
    }
}

static _Noreturn void report_silent(const probe *p, const json_t *values)
{
    json_t *const silent = json_array();

    for (int i = 0; i < p->count; i++) {
        if (json_is_null(json_array_get(values, (size_t)i))) {
            (void)json_array_append_new(silent, json_integer(p->ranks != NULL ? p->ranks[i] : i));
        }
    }
    probe_print(json_pack("{s:o}", "silent", silent));
    give_up();
}

static json_t *collect(const probe *p, json_t *own)
{
    json_t *const values = allocated(json_array());
    const double deadline = cairn_monotonic() + STEP_TIMEOUTS * p->timeout;

    for (int i = 0; i < p->count; i++) {
        (void)json_array_append_new(values, json_null());
    }
    take(values, 0, own);
    for (int missing = p->count - 1; missing > 0;) {
        size_t from = 0;
        json_t *const message = receive(p, &from);

        if (message != NULL) {
            take(values, from, message);
            missing--;
        } else if (cairn_monotonic() < deadline) {
            cairn_sleep(PROBE_POLL_SECONDS);
        } else {
            report_silent(p, values);
        }
    }
    return values;
}

/* `values` is NULL on all hosts but the first. */
static json_t *broadcast(const probe *p, json_t *values)
{
    char *text = values != NULL ? allocated(json_dumps(values, JSON_COMPACT)) : NULL;
    int bytes = text != NULL ? (int)strlen(text) : 0;
    MPI_Request request;

    (void)MPI_Ibcast(&bytes, 1, MPI_INT, 0, p->hosts, &request);
    await(&request);
    text = text != NULL ? text : allocated(malloc((size_t)bytes));
    (void)MPI_Ibcast(text, bytes, MPI_CHAR, 0, p->hosts, &request);
    await(&request);
    values = values != NULL ? values : allocated(json_loadb(text, (size_t)bytes, JSON_ALLOW_NUL, NULL));
    free(text);
    return values;
}

json_t *probe_exchange(probe *p, json_t *value)
{
    json_t *const message = allocated(json_pack("{s:o, s:o, s:o, s:o}", "host", cairn_probe_string(p->name), "results",
                                                p->results, "facts", p->facts, "value", value));

    p->results = json_array();
    p->facts = json_object();
    if (p->self == 0) {
        return broadcast(p, collect(p, message));
    }
    send_to_first(p, message);
    json_decref(message);
    return broadcast(p, NULL);
}

bool probe_agree(probe *p, bool holds)
{
    json_t *const all = probe_exchange(p, json_boolean(holds));

    for (size_t i = 0; i < json_array_size(all); i++) {
        holds = holds && json_is_true(json_array_get(all, i));
    }
    json_decref(all);
    return holds;
}
