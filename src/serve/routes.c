/* The one table of resources. Dispatch, `Allow`, OPTIONS, the OpenAPI document and the tests are made of it. */
#include "serve/data/data.h"

#include <stdio.h>
#include <string.h>

#define BYTES  "application/octet-stream"
#define JSON   "application/json"
#define EVENTS "text/event-stream"
#define TEXT   "text/plain"
#define CSV    "text/csv"

static const serve_parameter of_list[] = {
    {"prefix", "only keys that begin so"},
    {"after", "only keys behind this one, in order of their bytes"},
    {"limit", "how many at most (1000); `next` of the answer is the next page"},
    {"key", "this key alone, whatever is in it; as /v1/keys/{key}"},
    {NULL, NULL},
};
static const serve_parameter of_delete[] = {
    {"prefix", "keys that begin so; an empty one means all"},
    {"key", "this key alone"},
    {NULL, NULL},
};
static const serve_parameter of_names[] = {
    {"after", "only those behind this name; `next` of the answer is the next page"}, {NULL, NULL}};
static const serve_parameter of_jobs[] = {{"before", "only jobs that were started before this one"}, {NULL, NULL}};
static const serve_parameter of_output[] = {{"from", "only what is behind so many bytes"}, {NULL, NULL}};
static const serve_parameter of_add[] = {{"prefix", "what the name begins with"}, {NULL, NULL}};
static const serve_parameter of_put[] = {
    {"prefix", "what the keys of the list begin with; an empty one means all keys"},
    {"key", "this key alone, whatever is in it"},
    {NULL, NULL},
};
static const serve_parameter of_lock[] = {{"wait", "seconds to wait for it (0)"}, {NULL, NULL}};
static const serve_parameter of_events[] = {
    {"prefix", "only keys that begin so"},
    {"from", "changes from this revision on; `Last-Event-ID` goes on behind one"},
    {NULL, NULL},
};

/* What bodies are. */
#define OF_JOB                                                                                                         \
    {"program", "string", true, "one of those that GET programs lists"}, {"arguments", "array", false, "of texts"},    \
        {"processes", "integer", false, "how many (1)"},                                                               \
        {"spares", "integer", false, "more that wait for the death of one (0)"},                                       \
        {"interval", "number", false, "seconds between snapshots"}, {"trace", "boolean", false, "write a trace"},      \
        {"from", "string", false, "the id of a job: begin with its newest snapshot, without its keys"},                \
    {                                                                                                                  \
        .name = NULL                                                                                                   \
    }
static const serve_member of_job[] = {OF_JOB};
static const serve_member of_deployment[] = {
    {"name", "string", true, "of the deployment"},
    {"ready", "string", false, "a key that the job sets when it is ready for production"},
    OF_JOB,
};
static const serve_member of_session[] = {{"ttl", "number", false, "seconds that it lives without a PUT (30)"},
                                          {.name = NULL}};
static const serve_member of_holder[] = {{"session", "string", true, "whose lock it is to be"},
                                         {"holder", "string", false, "who you are, for others to read"},
                                         {.name = NULL}};
static const serve_member of_transaction[] = {
    {"if", "array", false, "of {key, and one of modified, created, version, value, exists}"},
    {"then", "array", false, "of {put, value}, {delete}, {delete-prefix} or {get}: done if all comparisons hold"},
    {"else", "array", false, "the same: done if not"},
    {.name = NULL},
};
static const serve_member of_whole[] = {
    {"keys", "array", true, "of {key, value}"},
    {"revision", "string", false, "as GET gives it; it is not looked at"},
    {"after", "string", false, "a list that has this is not whole, and is refused"},
    {"after_encoding", "string", false, "of `after`"},
    {"next", "string", false, "of the list"},
    {.name = NULL},
};
static const serve_member of_query[] = {{"data", "string", true, "one of those that GET data lists"},
                                        {"processes", "integer", false, "that answer it (1)"},
                                        {"format", "string", false, "csv, json, hdf5 or spreadsheet"},
                                        {.name = NULL}};
static const serve_member of_service[] = {{"name", "string", true, "of the service"}, {.name = NULL}};
static const serve_member of_swap[] = {{"production", "string", false, "who is there; without it nobody is"},
                                       {"source", "string", true, "who is in staging"},
                                       {.name = NULL}};

static const serve_taking takes_bytes = {BYTES, NULL, NULL};
static const serve_taking takes_job = {JSON, of_job, NULL};
static const serve_taking takes_deployment = {JSON, of_deployment, NULL};
static const serve_taking takes_session = {JSON, of_session, NULL};
static const serve_taking takes_holder = {JSON, of_holder, NULL};
static const serve_taking takes_transaction = {JSON, of_transaction, NULL};
static const serve_taking takes_whole = {"*/*", of_whole, NULL};
static const serve_taking takes_query = {JSON, of_query, SERVE_WORDS};
static const serve_taking takes_service = {JSON, of_service, NULL};
static const serve_taking takes_swap = {JSON, of_swap, NULL};

/* The store of the folder's job, that of any other one, and that of whichever is in production have the same below
 * them. */
#define STORES(method, path, ...)                                                                                      \
    {method, SERVE_ROOT path, __VA_ARGS__}, {method, SERVE_ROOT "/jobs/{job}" path, __VA_ARGS__},                      \
    {                                                                                                                  \
        method, SERVE_ROOT "/services/{service}/live" path, __VA_ARGS__                                                \
    }

const serve_route serve_routes[] = {
    {"GET", "/", SERVE_ANYBODY, serve_page, "the page", "200 304", NULL, NULL, "text/html", NULL},
    {"GET", "/ui/{part}", SERVE_ANYBODY, serve_page_part, "its parts", "200 304", NULL, NULL, "text/javascript", NULL},
    {"GET", SERVE_ROOT "/", SERVE_ANYBODY, serve_index, "the paths, and what each method does", "200", NULL, NULL, JSON,
     NULL},
    {"GET", SERVE_ROOT "/health", SERVE_ANYBODY, serve_health, "whether this server serves", "200", NULL, NULL, JSON,
     NULL},
    {"GET", SERVE_ROOT "/openapi.json", SERVE_ANYBODY, serve_openapi, "this table, as OpenAPI 3.1", "200", NULL, NULL,
     JSON, NULL},
    {"GET", SERVE_ROOT "/problems/{name}", SERVE_ANYBODY, serve_problem_get, "what a problem means", "200", NULL, NULL,
     JSON, NULL},

    STORES("GET", "/keys", SERVE_READ, serve_keys_list, "keys with their values and revisions", "200 304", of_list,
           NULL, JSON, "keys.js"),
    STORES("POST", "/keys", SERVE_WRITE, serve_keys_add, "store a value; the server makes the name", "201 413", of_add,
           &takes_bytes, JSON, NULL),
    STORES("PUT", "/keys", SERVE_WRITE, serve_keys_put,
           "have these keys, and no others, with the prefix: a list as GET gives it; or set the key of ?key=",
           "200 201 409 412 413 415", of_put, &takes_whole, JSON, NULL),
    STORES("DELETE", "/keys", SERVE_WRITE, serve_keys_delete, "delete all keys with a prefix", "200 409 412", of_delete,
           NULL, JSON, NULL),
    STORES("GET", "/keys/{key*}", SERVE_READ, serve_key_get, "a value, as it is; or JSON with revisions", "200 304",
           NULL, NULL, BYTES, NULL),
    STORES("PUT", "/keys/{key*}", SERVE_WRITE, serve_key_put, "set a key", "200 201 409 412 413", NULL, &takes_bytes,
           JSON, NULL),
    STORES("DELETE", "/keys/{key*}", SERVE_WRITE, serve_key_delete, "delete a key", "200 409 412", NULL, NULL, JSON,
           NULL),
    STORES("POST", "/transactions", SERVE_WRITE, serve_transact, "compare and change several keys at once",
           "200 413 415", NULL, &takes_transaction, JSON, NULL),
    STORES("POST", "/sessions", SERVE_WRITE, serve_session_open, "begin a session, which can hold locks", "201 415",
           NULL, &takes_session, JSON, NULL),
    STORES("PUT", "/sessions/{session}", SERVE_WRITE, serve_session_keep, "keep a session alive", "200", NULL, NULL,
           JSON, NULL),
    STORES("DELETE", "/sessions/{session}", SERVE_WRITE, serve_session_end, "end a session, and free its locks", "200",
           NULL, NULL, JSON, NULL),
    STORES("GET", "/locks", SERVE_READ, serve_locks_list, "locks that are held, and by whom", "200 304", of_names, NULL,
           JSON, "locks.js"),
    STORES("GET", "/locks/{lock*}", SERVE_READ, serve_lock_get, "who holds a lock", "200 304", NULL, NULL, JSON, NULL),
    STORES("PUT", "/locks/{lock*}", SERVE_WRITE, serve_lock_take, "take a lock; its token only rises",
           "200 201 409 415", of_lock, &takes_holder, JSON, NULL),
    STORES("DELETE", "/locks/{lock*}", SERVE_WRITE, serve_lock_free, "give a lock back", "200 409 412", NULL, NULL,
           JSON, NULL),
    STORES("GET", "/events", SERVE_READ, serve_events, "changes of keys as they happen", "200 410", of_events, NULL,
           EVENTS, NULL),
    STORES("GET", "/status", SERVE_READ, serve_status, "who leads the store, and how far it is", "200", NULL, NULL,
           JSON, NULL),

    {"GET", SERVE_ROOT "/socket", SERVE_WRITE, serve_tunnel, "what `cairn kv --url` speaks", "101 426", NULL, NULL,
     BYTES, NULL},
    {"GET", SERVE_ROOT "/jobs/{job}/socket", SERVE_WRITE, serve_tunnel, "the same to the store of that job", "101 426",
     NULL, NULL, BYTES, NULL},

    {"GET", SERVE_ROOT "/jobs", SERVE_READ, serve_jobs_list, "the job of this folder, and those that were started here",
     "200 304", of_jobs, NULL, JSON, "jobs.js"},
    {"POST", SERVE_ROOT "/jobs", SERVE_RUN, serve_job_start, "start a program of the server's folder",
     "201 409 415 429", NULL, &takes_job, JSON, NULL},
    {"GET", SERVE_ROOT "/programs", SERVE_READ, serve_programs_list, "names of programs that can be started as jobs",
     "200 304", NULL, NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/jobs/{job}", SERVE_READ, serve_job_get, "a job; `current` is that of this folder", "200 304",
     NULL, NULL, JSON, "job.js"},
    {"POST", SERVE_ROOT "/jobs/{job}", SERVE_RUN, serve_job_go_on, "have a job go on that was stopped or has failed",
     "202 409 429", NULL, NULL, JSON, NULL},
    {"DELETE", SERVE_ROOT "/jobs/{job}", SERVE_RUN, serve_job_stop, "take a last snapshot, and stop the job", "202 409",
     NULL, NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/jobs/{job}/output", SERVE_READ, serve_output_get, "what it has printed; `Range` works",
     "200 206 416", of_output, NULL, TEXT, "output.js"},
    {"GET", SERVE_ROOT "/jobs/{job}/processes", SERVE_READ, serve_processes_list, "what each process says of itself",
     "200 304", NULL, NULL, JSON, "processes.js"},
    {"GET", SERVE_ROOT "/jobs/{job}/snapshots", SERVE_READ, serve_snapshots_list, "its snapshots, newest first",
     "200 304", NULL, NULL, JSON, "snapshots.js"},
    {"POST", SERVE_ROOT "/jobs/{job}/snapshots", SERVE_RUN, serve_snapshot_take, "take a snapshot", "202 409", NULL,
     NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/jobs/{job}/snapshots/{number}", SERVE_READ, serve_snapshot_get, "one of them", "200 304", NULL,
     NULL, JSON, NULL},
    {"DELETE", SERVE_ROOT "/jobs/{job}/snapshots/{number}", SERVE_RUN, serve_snapshot_delete,
     "delete one, if another one is whole and the job does not run", "200 409", NULL, NULL, JSON, NULL},

    {"GET", SERVE_ROOT "/data", SERVE_READ, serve_data_list, "data sets that can be asked", "200 304", NULL, NULL, JSON,
     "data.js"},
    {"GET", SERVE_ROOT "/data/{data}", SERVE_READ, serve_data_get, "its seal and its columns", "200 304 409", NULL,
     NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/data/{data}/rows", SERVE_READ, serve_rows_get,
     "the answer to a question, by `Accept` as CSV, TSV or JSON", "200 206 304 406 409 416 429 504",
     serve_rows_parameters, NULL, CSV, NULL},
    {"POST", SERVE_ROOT "/queries", SERVE_RUN, serve_query_ask, "ask what takes long: a job answers it",
     "202 409 415 429", NULL, &takes_query, JSON, NULL},
    {"GET", SERVE_ROOT "/queries/{query}", SERVE_READ, serve_query_get, "its answer; `Range` works",
     "200 206 304 409 416", NULL, NULL, CSV, NULL},
    {"DELETE", SERVE_ROOT "/queries/{query}", SERVE_RUN, serve_query_delete, "stop it, or delete its answer",
     "200 202 409", NULL, NULL, JSON, NULL},

    {"GET", SERVE_ROOT "/services", SERVE_READ, serve_services_list, "services, and what is deployed", "200 304",
     of_names, NULL, JSON, "services.js"},
    {"POST", SERVE_ROOT "/services", SERVE_RUN, serve_service_add, "make a service", "201 409 415", NULL,
     &takes_service, JSON, NULL},
    {"GET", SERVE_ROOT "/services/{service}", SERVE_READ, serve_service_get, "a service", "200 304", NULL, NULL, JSON,
     NULL},
    {"POST", SERVE_ROOT "/services/{service}", SERVE_RUN, serve_service_swap, "swap staging and production",
     "200 409 415", NULL, &takes_swap, JSON, NULL},
    {"DELETE", SERVE_ROOT "/services/{service}", SERVE_RUN, serve_service_delete,
     "delete a service without deployments", "200 409", NULL, NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/services/{service}/slots/{slot}", SERVE_READ, serve_slot_get, "the deployment in a slot",
     "200 304", NULL, NULL, JSON, NULL},
    {"POST", SERVE_ROOT "/services/{service}/slots/{slot}", SERVE_RUN, serve_slot_fill, "deploy a program there",
     "202 409 415 429", NULL, &takes_deployment, JSON, NULL},
    {"DELETE", SERVE_ROOT "/services/{service}/slots/{slot}", SERVE_RUN, serve_slot_empty,
     "stop and delete a deployment", "202 409", NULL, NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/services/{service}/deployments/{name}", SERVE_READ, serve_deployment_get,
     "a deployment, by its name", "200 304", NULL, NULL, JSON, NULL},
    {"DELETE", SERVE_ROOT "/services/{service}/deployments/{name}", SERVE_RUN, serve_deployment_end,
     "stop and delete a deployment, by its name", "202 409", NULL, NULL, JSON, NULL},
    {"GET", SERVE_ROOT "/operations/{operation}", SERVE_READ, serve_operation_get,
     "how far a start, a stop, a snapshot or a query is: InProgress, Succeeded, Failed", "200 304", NULL, NULL, JSON,
     NULL},
    {"GET", SERVE_ROOT "/jobs/{job}/trace", SERVE_READ, serve_trace_get,
     "its space-time diagram; by `Accept` as JSON, in Chrome's trace format", "200 206 406 416 429", NULL, NULL,
     "image/svg+xml", "trace.js"},
    {.method = NULL},
};

/* The names of jobs and services have places of their own, so that the paths below them have the same handlers. */
static serve_text *place_of(serve_request *r, const char *path, unsigned *count)
{
    return strncmp(path, "{job}", 5) == 0       ? &r->job
           : strncmp(path, "{service}", 9) == 0 ? &r->service
                                                : &r->name[(*count)++];
}

/* Does the path that was asked for fit? Its names are noted. The path is as it came: what is in a name is decoded
 * after it has been cut out. Most paths differ before their first name, and cost next to nothing. */
static bool fits(serve_request *r, const char *path, char *asked)
{
    unsigned count = 0;

    while (*path != '{' && *path != '\0') {
        if (*path++ != *asked++) {
            return false;
        }
    }
    memset(r->name, 0, sizeof r->name);
    r->job = r->service = (serve_text){NULL, 0};
    while (*path != '\0') {
        if (*path != '{') {
            if (*path++ != *asked++) {
                return false;
            }
            continue;
        }
        bool rest = path[strcspn(path, "*}")] == '*';
        size_t bytes = rest ? strlen(asked) : strcspn(asked, "/");
        if (bytes == 0) {
            return false;
        }
        *place_of(r, path, &count) = (serve_text){asked, bytes};
        asked += bytes;
        path += strcspn(path, "}") + 1;
    }
    return *asked == '\0';
}

void serve_allow(const char *path, char *text, size_t bytes)
{
    size_t at = 0;

    text[0] = '\0';
    for (const serve_route *route = serve_routes; route->method != NULL; route++) {
        if (strcmp(route->path, path) == 0 && at < bytes) {
            bool get = strcmp(route->method, "GET") == 0;

            at += (size_t)snprintf(text + at, bytes - at, "%s%s, ", route->method, get ? ", HEAD" : "");
        }
    }
    if (at < bytes) {
        (void)snprintf(text + at, bytes - at, "OPTIONS");
    }
}

/* What is behind a NUL would be passed over. */
static bool is_text(const serve_text *text)
{
    return memchr(text->text, '\0', text->bytes) == NULL;
}

static bool cut(serve_text *name)
{
    if (name->text == NULL) {
        return true;
    }
    name->text[name->bytes] = '\0';
    return serve_decode(name) && is_text(name);
}

/* Without this a slip of the pen in `?prefix=` would mean all keys. The page's own address may have anything. */
static bool knows_query(serve_request *r)
{
    static const serve_parameter none = {NULL, NULL};
    unsigned count = strncmp(r->route->path, SERVE_ROOT, strlen(SERVE_ROOT)) == 0 ? r->query_count : 0;

    for (unsigned i = 0; i < count; i++) {
        const serve_parameter *known = r->route->parameters == NULL ? &none : r->route->parameters;
        const char *name = r->query[i].name;

        while (known->name != NULL && strcmp(known->name, name) != 0) {
            known++;
        }
        if (known->name == NULL) {
            serve_refuse(r, "bad-request", NULL, "nobody knows `%.60s` here; " SERVE_ROOT "/openapi.json has the names",
                         name);
            return false;
        }
        if (serve_query(r, name) != &r->query[i].value) {
            serve_refuse(r, "bad-request", NULL, "`%s` is there twice", name);
            return false;
        }
        if (!is_text(&r->query[i].value)) {
            serve_refuse(r, "bad-request", NULL, "`%s` has a NUL in it", name);
            return false;
        }
    }
    return true;
}

/* false: refused. */
static bool find(serve_request *r)
{
    const char *method = r->head ? "GET" : r->method;
    const serve_route *near = NULL;
    char root[] = SERVE_ROOT "/"; /* which may be asked for without the slash, too */
    char *target = strcmp(r->target, SERVE_ROOT) == 0 ? root : r->target;

    for (const serve_route *route = serve_routes; route->method != NULL && r->route == NULL; route++) {
        if (fits(r, route->path, target)) {
            near = route;
            r->route = strcmp(route->method, method) == 0 ? route : NULL;
        }
    }
    if (near == NULL) {
        serve_refuse(r, "no-such-path", NULL, "GET " SERVE_ROOT " lists the paths that there are");
        return false;
    }
    if (r->route == NULL) {
        char allow[120];

        serve_allow(near->path, allow, sizeof allow);
        if (strcmp(r->method, "OPTIONS") == 0) {
            serve_empty(r, 204);
        } else {
            serve_refuse(r, "method-not-allowed", NULL, "this resource takes %s", allow);
        }
        serve_header_add(r, "Allow", "%s", allow);
        return false;
    }
    /* The slash behind a name ends it, once all have been cut out. */
    if (!cut(&r->job) || !cut(&r->service) || !cut(&r->name[0]) || !cut(&r->name[1])) {
        serve_refuse(r, "bad-request", NULL, "a percent sign has two digits behind it, and not 00: %%25 is one");
        return false;
    }
    return knows_query(r);
}

bool serve_target_read(serve_request *r)
{
    const char *prefix = r->server->options->prefix;
    size_t bytes = prefix == NULL ? 0 : strlen(prefix);
    char *query = strchr(r->target, '?');

    while (bytes > 0 && prefix[bytes - 1] == '/') { /* "/cairn/" means the same */
        bytes--;
    }
    if (query != NULL) {
        *query++ = '\0';
    }
    if (!serve_query_read(r, query)) {
        serve_refuse(r, "bad-request", NULL, "the query has too many names, or a percent sign without digits");
        return false;
    }
    if (bytes > 0 && strncmp(r->target, prefix, bytes) == 0 && r->target[bytes] == '/') {
        memmove(r->target, r->target + bytes, strlen(r->target + bytes) + 1);
    }
    for (const char *c = r->target; *c != '\0'; c++) {
        r->depth += c > r->target && *c == '/';
    }
    return find(r);
}
