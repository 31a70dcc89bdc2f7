/* All resources of the server. Dispatch, authorization, Allow, the OpenAPI document and the tests
 * are derived from this table. To add a route, write its handler and add a row (http/route.h). The
 * first row that matches is used. */
#include "extras/serve/routes.h"

#include "extras/serve/data/handlers.h"
#include "extras/serve/deploy/handlers.h"
#include "extras/serve/http/response.h"
#include "extras/serve/jobs/handlers.h"
#include "extras/serve/kv/handlers.h"

/* clang-format off */
#define QUERY(...)     .query = (const serve_parameter[]){__VA_ARGS__, {NULL, NULL}}
#define MEMBERS(...)   (const serve_member[]){__VA_ARGS__, {.name = NULL}}
#define JSON_BODY(...) .body = &(const serve_body_schema){SERVE_JSON, MEMBERS(__VA_ARGS__), NULL}
#define RAW_BODY       .body = &(const serve_body_schema){SERVE_OCTETS, NULL, NULL}

#define ROUTE(method, path, role, handler, statuses_, summary_, ...) \
    {method, path, SERVE_##role, handler, .statuses = (statuses_), .summary = (summary_), __VA_ARGS__}
#define API(method, path, ...) ROUTE(method, SERVE_API path, __VA_ARGS__, )
/* A handler that reads or writes files. */
#define FILES(method, path, ...) API(method, path, __VA_ARGS__, .flags = SERVE_BLOCKING)
/* A resource of a store: that of DIR, that of any job, and that of a service's job in
 * production. */
#define STORE(method, path, ...) \
    API(method, path, __VA_ARGS__), \
    API(method, "/jobs/{job}" path, __VA_ARGS__), \
    API(method, "/services/{service}/live" path, __VA_ARGS__)

#define PREFIX {"prefix", "only keys with this prefix"}
#define KEY    {"key", "only this key, as for /v1/keys/{key}; use it for keys that clients would normalize in a path"}
#define AFTER  {"after", "only names after this one; `next` in the response links to the next page"}
#define JOB_MEMBERS \
    {"program", "string", true, "a name that GET /v1/programs lists"}, \
    {"arguments", "string[]", false, "strings for the program"}, \
    {"processes", "integer", false, "the number of ranks (default 1)"}, \
    {"spares", "integer", false, "extra processes that replace failed ranks (default 0)"}, \
    {"interval", "number", false, "seconds between snapshots"}, \
    {"trace", "boolean", false, "record a trace"}, \
    {"transparent", "boolean", false, "checkpoint an unmodified program"}, \
    {"from", "string", false, "the id of a job: start from its newest snapshot, without its keys"}

const serve_route serve_routes[] = {
    ROUTE("GET", "/", ANONYMOUS, serve_page_get, "200 304", "the web UI"),
    ROUTE("GET", "/ui/{file}", ANONYMOUS, serve_page_get, "200 304", "its files"),
    API("GET", "/", ANONYMOUS, serve_index_get, "200=Index", "list the paths and their methods"),
    API("GET", "/health", ANONYMOUS, serve_health_get, "200=Health", "check that the server is up"),
    API("GET", "/openapi.json", ANONYMOUS, serve_openapi_get, "200=Document", "describe this API as OpenAPI 3.1"),
    API("GET", "/problems/{name}", ANONYMOUS, serve_problem_get, "200=ProblemType", "explain a problem type"),

    STORE("GET", "/keys", READ, serve_keys_get, "200=KeyList|Key|Bytes 304",
          "list keys with their values and revisions",
          QUERY(PREFIX, {"after", "only keys after this one, in byte order"},
                {"limit", "the page size (default 1000); `next` in the response links to the next page"}, KEY),
          .viewer = "keys.js"),
    STORE("POST", "/keys", WRITE, serve_keys_post, "201=Modified", "store a value under a generated key",
          QUERY({"prefix", "the start of the key"}), RAW_BODY),
    STORE("PUT", "/keys", WRITE, serve_keys_put, "200=Revision|Modified 201=Modified 409 412",
          "replace all keys with a prefix by a list, in the form that GET returns; or set the key of ?key=",
          QUERY({"prefix", "the prefix of the keys to replace; an empty one selects all keys"}, KEY),
          .body = &(const serve_body_schema){"*/*", MEMBERS(
              {"keys", "NewKey[]", true, "the new keys"},
              {"revision", "string", false, "ignored"},
              {"after", "string", false, "marks one page of a longer list, which is rejected"},
              {"after_encoding", "string", false, "of `after`"},
              {"next", "string", false, "ignored"}), NULL},
          .flags = SERVE_CONDITIONAL),
    STORE("DELETE", "/keys", WRITE, serve_keys_delete, "200=Revision|Modified 409 412", "delete all keys with a prefix",
          QUERY({"prefix", "the prefix of the keys to delete; an empty one selects all keys"}, KEY),
          .flags = SERVE_CONDITIONAL),
    STORE("GET", "/keys/{key*}", READ, serve_key_get, "200=Bytes|Key 304",
          "read a value: as it is, or as JSON with its revisions"),
    STORE("PUT", "/keys/{key*}", WRITE, serve_key_put, "200=Modified 201=Modified 409 412", "set a key",
          RAW_BODY, .flags = SERVE_CONDITIONAL),
    STORE("DELETE", "/keys/{key*}", WRITE, serve_key_delete, "200=Modified 409 412",
          "delete a key", .flags = SERVE_CONDITIONAL),
    STORE("POST", "/transactions", WRITE, serve_transactions_post, "200=TransactionResult",
          "compare and change several keys atomically",
          JSON_BODY({"if", "Comparison[]", false, "conditions on keys"},
                    {"then", "KeyOperation[]", false, "run if all of them hold"},
                    {"else", "KeyOperation[]", false, "like `then`; run otherwise"})),
    STORE("POST", "/table-transactions", WRITE, serve_table_transactions_post, "200=TableTransactionResult",
          "read and change keys of several replicated tables atomically",
          JSON_BODY({"operations", "TableOperation[]", true, "run in order; if a condition fails, nothing is written"},
                    {"commit", "'2pc|'paxos", false, "the protocol (default 2pc)"})),
    STORE("POST", "/sessions", WRITE, serve_sessions_post, "201=Session", "open a session, which can hold locks",
          JSON_BODY({"ttl", "number", false, "seconds after which it expires without a PUT (default 30)"})),
    STORE("PUT", "/sessions/{session}", WRITE, serve_session_put, "200=Session", "keep a session alive"),
    STORE("DELETE", "/sessions/{session}", WRITE, serve_session_delete, "200=Session",
          "close a session and release its locks"),
    STORE("GET", "/locks", READ, serve_locks_get, "200=LockList 304",
          "list the locks that are held, with their holders",
          QUERY(AFTER), .viewer = "locks.js"),
    STORE("GET", "/locks/{lock*}", READ, serve_lock_get, "200=Lock 304", "show the holder of a lock"),
    STORE("PUT", "/locks/{lock*}", WRITE, serve_lock_put, "200=Lock 201=Lock 409",
          "acquire a lock and get its fencing token",
          QUERY({"wait", "seconds to wait for it (default 0)"}),
          JSON_BODY({"session", "string", true, "the session that is to hold it"},
                    {"holder", "string", false, "a description of the holder, for others to read"})),
    STORE("DELETE", "/locks/{lock*}", WRITE, serve_lock_delete, "200=Revision 409 412", "release a lock",
          .flags = SERVE_CONDITIONAL),
    STORE("GET", "/events", READ, serve_events_get, "200=Events 410", "stream the changes of keys",
          QUERY(PREFIX, {"from", "the first revision to send; `Last-Event-ID` resumes after an event instead"})),
    STORE("GET", "/status", READ, serve_status_get, "200=StoreStatus", "show the store's leader and revision"),
    API("GET", "/socket", WRITE, serve_tunnel_get, "101 426", "open a tunnel for `cairn kv --url`"),
    API("GET", "/jobs/{job}/socket", WRITE, serve_tunnel_get, "101 426", "open a tunnel to this job's store"),

    FILES("GET", "/jobs", READ, serve_jobs_get, "200=JobList 304",
          "list the job of DIR, and those that a server has started",
          QUERY({"before", "only jobs that were started before the one with this id"}), .viewer = "jobs.js"),
    FILES("POST", "/jobs", RUN, serve_jobs_post, "201=JobChange 429", "start a job", JSON_BODY(JOB_MEMBERS)),
    FILES("GET", "/programs", READ, serve_programs_get, "200=ProgramList 304",
          "list the programs that can be started as jobs"),
    FILES("GET", "/jobs/{job}", READ, serve_job_get, "200=Job 304", "show a job; `current` is the job of DIR",
          .viewer = "job.js"),
    FILES("POST", "/jobs/{job}", RUN, serve_job_post, "202=Accepted 409 429",
          "resume a job that was stopped or has failed"),
    FILES("DELETE", "/jobs/{job}", RUN, serve_job_delete, "202=JobChange 409", "take a last snapshot and stop the job"),
    FILES("GET", "/jobs/{job}/output", READ, serve_output_get, "200=Text 206=Text 416",
          "read the job's output; supports `Range`",
          QUERY({"from", "the number of bytes to skip"}, {"tail", "the number of bytes to read from the end"}),
          .viewer = "output.js"),
    FILES("GET", "/jobs/{job}/summary", READ, serve_summary_get, "200=Summary 304",
          "show how the job is doing, as `cairn status --json` does", .viewer = "summary.js"),
    FILES("GET", "/jobs/{job}/timeline", READ, serve_timeline_get, "200=Timeline 304",
          "list what the job did when, with its snapshots, failures and recoveries",
          QUERY({"from", "the start of the range, in seconds since 1970"}, {"to", "its end"},
                {"last", "its length in seconds"}), .viewer = "timeline.js"),
    FILES("GET", "/jobs/{job}/processes", READ, serve_processes_get, "200=RankList 304",
          "list the ranks and their progress",
          .viewer = "processes.js"),
    FILES("GET", "/jobs/{job}/snapshots", READ, serve_snapshots_get, "200=SnapshotList 304",
          "list the snapshots, newest first",
          .viewer = "snapshots.js"),
    FILES("POST", "/jobs/{job}/snapshots", RUN, serve_snapshots_post, "202=Accepted", "take a snapshot"),
    FILES("GET", "/jobs/{job}/snapshots/{number}", READ, serve_snapshot_get, "200=Snapshot 304", "show a snapshot"),
    FILES("DELETE", "/jobs/{job}/snapshots/{number}", RUN, serve_snapshot_delete, "200=DeletedSnapshot 409",
          "delete a snapshot, if the job is not running and has another intact one"),
    API("GET", "/jobs/{job}/trace", READ, serve_trace_get, "200=Svg|Html|Document 206=Svg|Html|Document 406 416 429",
        "draw the space-time diagram; `Accept` can choose HTML, or JSON in Chrome's trace format",
        .viewer = "trace.js"),
    FILES("GET", "/operations/{operation}", READ, serve_operation_get, "200=Operation 304",
          "poll a start, a stop, a snapshot or a query: InProgress, Succeeded or Failed"),

    FILES("GET", "/data", READ, serve_datasets_get, "200=DataSetList 304", "list the data sets", .viewer = "data.js"),
    FILES("GET", "/data/{data}", READ, serve_dataset_get, "200=DataSet 304 409",
          "show a data set's checksum and columns"),
    API("GET", "/data/{data}/rows", READ, serve_rows_get, "200=Csv|Tsv|Row[] 206=Csv|Tsv|Row[] 304 406 409 416 429 504",
        "run a query; `Accept` chooses CSV, TSV or JSON", .query = serve_rows_parameters),
    FILES("POST", "/queries", RUN, serve_queries_post, "202=Accepted 429", "run a long query as a job",
          .body = &(const serve_body_schema){SERVE_JSON, MEMBERS(
              {"data", "string", true, "a name that GET /v1/data lists"},
              {"processes", "integer", false, "the number of ranks (default 1)"},
              {"format", "'csv|'json|'hdf5|'spreadsheet", false, "of the result (default csv)"}),
              SERVE_SCAN_PARAMETERS}),
    FILES("GET", "/queries/{query}", READ, serve_query_get, "200=Csv|Hdf5|Row[] 206=Csv|Hdf5|Row[] 304 409 416",
          "read a query's result; supports `Range`"),
    FILES("DELETE", "/queries/{query}", RUN, serve_query_delete, "200=DeletedQuery 202=JobChange 409",
          "stop a query, or delete its result"),

    API("GET", "/services", READ, serve_services_get, "200=ServiceList 304", "list the services and their deployments",
        QUERY(AFTER), .viewer = "services.js"),
    API("POST", "/services", RUN, serve_services_post, "201=Service", "create a service",
        JSON_BODY({"name", "string", true, "of the service"})),
    API("GET", "/services/{service}", READ, serve_service_get, "200=Service 304", "show a service"),
    API("POST", "/services/{service}", RUN, serve_service_post, "200=ServiceChange", "swap staging and production",
        JSON_BODY({"production", "string", false, "the deployment that is now in production; omit it if there is none"},
                  {"source", "string", true, "the deployment that is now in staging"}),
        .flags = SERVE_READS_FIRST),
    API("DELETE", "/services/{service}", RUN, serve_service_delete, "200=ServiceChange 409",
        "delete a service without deployments"),
    API("GET", "/services/{service}/slots/{slot}", READ, serve_deployment_get, "200=Deployment 304",
        "show the deployment in a slot"),
    API("POST", "/services/{service}/slots/{slot}", RUN, serve_deployment_post, "202=Accepted 429",
        "deploy a program to a slot",
        JSON_BODY({"name", "string", true, "of the deployment"},
                  {"ready", "string", false, "a key that the job sets when it is ready for production"}, JOB_MEMBERS),
        .flags = SERVE_READS_FIRST),
    API("DELETE", "/services/{service}/slots/{slot}", RUN, serve_deployment_delete, "202=Accepted|JobChange 409",
        "stop and delete the deployment in a slot"),
    API("GET", "/services/{service}/deployments/{name}", READ, serve_deployment_get, "200=Deployment 304",
        "show a deployment"),
    API("DELETE", "/services/{service}/deployments/{name}", RUN, serve_deployment_delete, "202=Accepted|JobChange 409",
        "stop and delete a deployment"),
    {.method = NULL},
};
/* clang-format on */
