/* What the files of the server share. */
#ifndef CAIRN_SERVE_PARTS_H
#define CAIRN_SERVE_PARTS_H

#include "coord/command.h"
#include "serve/serve.h"

#include <jansson.h>

#define SERVE_ROOT         "/v1"
#define SERVE_HEAD_MAX     (16u << 10)
#define SERVE_JSON_MAX     (512u << 10) /* the longest command of the store, with each byte as \u0001 */
#define SERVE_NAMES_MAX    2            /* of a path */
#define SERVE_HEADERS_MAX  8
#define SERVE_CONNECTIONS  512 /* of an address */
#define SERVE_QUESTIONS    1024
#define SERVE_PROBLEM_BASE "problems/"
#define SERVE_CSV          "text/csv; charset=utf-8"
#define SERVE_TSV          "text/tab-separated-values; charset=utf-8"
#define SERVE_DIR_BYTES    3840 /* of the path of the folder that is served: longer ones begin with it */
#define SERVE_JOB_DIGITS   16   /* of the id of a job that the server has started */
#define SERVE_JOBS_SHOWN   1000 /* of these */

typedef enum serve_right { SERVE_ANYBODY, SERVE_READ, SERVE_WRITE, SERVE_RUN } serve_right;

typedef struct serve_request serve_request;
typedef struct serve_route serve_route;
typedef struct serve_link serve_link;
typedef struct serve_links serve_links;
typedef struct serve_mirror serve_mirror;
typedef struct serve_tokens serve_tokens;
typedef struct serve_work serve_work;
typedef struct serve_known serve_known;
typedef struct serve_http serve_http;
typedef struct serve_front serve_front;
typedef struct serve_visit serve_visit;
struct MHD_Connection;
struct serve_plain;

typedef struct serve_server {
    const serve_options *options;
    char dir[SERVE_DIR_BYTES];
    serve_links *links;
    serve_work *work;
    serve_known *known;
    serve_tokens *tokens;
    const char *const *hosts; /* NULL-terminated */
    const serve_route *routes;
} serve_server;

/* --- request.c --- */
/* The answer to this route is looked for in folders. */
bool serve_route_reads(const serve_route *route);
/* It is for the store of the job in production. */
bool serve_route_is_live(const serve_route *route);
/* The bytes that a body may have here. */
size_t serve_route_most(const serve_route *route);

typedef struct serve_text {
    char *text; /* NUL-terminated; there may be others in it */
    size_t bytes;
} serve_text;

/* Decode %41 in place. false: a percent sign without two digits. */
bool serve_decode(serve_text *text);
/* Append `name`, which is as it should be, and the text with %41 for what has a meaning in a query. */
void serve_encode(cairn_pack *pack, const char *name, const char *text);
/* The value of a query's name, decoded in the request's own copy; NULL: not there. */
const serve_text *serve_query(serve_request *r, const char *name);
/* A whole decimal number. */
bool serve_number(const char *text, size_t bytes, uint64_t *number);

/* --- reply.c --- */

typedef struct serve_header {
    const char *name, *value;
    char text[256]; /* of the value, if it was made for this answer */
} serve_header;

typedef struct serve_reply {
    unsigned status; /* 0: none yet */
    const char *type;
    cairn_pack body;
    unsigned header_count;
    int fd; /* instead of a body: this file, from `offset` on, `bytes` of it; 0: none */
    uint64_t offset, bytes;
    bool unsized; /* a response without a body (HEAD, 304), whose GET has a length that is not known */
} serve_reply;

/* A number in digits, for what is written often: it returns where they begin in the text. */
#define SERVE_DIGITS_MAX 21
const char *serve_digits(char text[SERVE_DIGITS_MAX], uint64_t number);
/* A header whose value is this text, which lives as long as the request. */
void serve_header_set(serve_request *r, const char *name, const char *value);
/* A header whose value is these three texts; quicker than the next one. */
void serve_header_join(serve_request *r, const char *name, const char *first, const char *second, const char *third);
CAIRN_PRINTF(3, 4) void serve_header_add(serve_request *r, const char *name, const char *format, ...);
/* An answer that is bytes, JSON (which this frees; NULL: no memory), or nothing but a status. */
void serve_bytes(serve_request *r, unsigned status, const char *type, const void *data, size_t bytes);
void serve_json(serve_request *r, unsigned status, json_t *value);
void serve_empty(serve_request *r, unsigned status);
/* 202, with the operation "WHAT-JOB". */
void serve_accepted(serve_request *r, const char *what, const char *job);
/* A file, or the part of it that `Range` asks for. It is closed later. tag: its ETag, or NULL: nobody is to keep it. */
void serve_file(serve_request *r, const char *type, int fd, uint64_t size, const char *tag);
/* An answer that says what went wrong and what to do. kind: one of serve_problems. more: further members, or NULL;
 * this frees it. */
typedef struct serve_problem {
    const char *kind;
    unsigned status;
    const char *title;
    const char *about; /* for GET /v1/problems/KIND */
} serve_problem;
extern const serve_problem serve_problems[]; /* the last one's kind is NULL */
CAIRN_PRINTF(4, 5) void serve_refuse(serve_request *r, const char *kind, json_t *more, const char *format, ...);
/* What the job said instead of an answer. */
void serve_refused(serve_request *r, const cairn_response *response);
/* The name of the request, in the log and in problems. */
#define SERVE_ID_BYTES 40
const char *serve_id(const serve_request *r, char text[SERVE_ID_BYTES]);
/* Bytes as a member: text, or base64 with NAME_encoding "base64". */
void serve_json_bytes(json_t *object, const char *name, const void *data, size_t bytes);
json_t *serve_json_kv(const cairn_kv *kv);
/* Numbers of 64 bits are texts, since JavaScript has none. */
json_t *serve_json_number(uint64_t number);

/* --- a request --- */

/* Called with the answer of the job; asks again, or replies. */
typedef void serve_after(serve_request *r, const cairn_response *response);

/* A header field that came in several lines or with trailing spaces, as one clean value. */
typedef struct serve_field {
    struct serve_field *next;
    const char *name;
    char value[];
} serve_field;

struct serve_request {
    serve_server *server;
    struct MHD_Connection *connection; /* if it came by http.c */
    serve_front *front;                /* if it came by front.c */
    serve_visit *visit;                /* its connection then */
    const struct serve_plain *plain;   /* and its head */
    serve_field *fields;               /* in serve_room; they take the place of libmicrohttpd's */
    const serve_route *route;
    serve_right right; /* that the client has */
    const char *method;
    bool head;      /* HEAD is GET without a body */
    bool closes;    /* the connection, after the answer */
    bool page;      /* the answer is a part of the page */
    bool weak;      /* the client takes an old answer */
    uint64_t seen;  /* what the client knows of the job's store: a revision; 0: nothing */
    unsigned depth; /* slashes of the path behind the first one */
    char *target;
    serve_text name[SERVE_NAMES_MAX]; /* that the route's path has braces for, but for these two: */
    serve_text job, service;
    const char *folder; /* of the job that is asked for */
    struct {
        const char *name;
        serve_text value;
    } query[24];
    unsigned query_count;
    cairn_pack body;
    serve_reply reply;
    uint64_t number; /* of this server's requests */

    /* What waits for a process; it is done in a thread of its own once the handler has returned. */
    void (*apart)(serve_request *r);
    void (*todo)(serve_request *r); /* by the thread that reads folders */

    /* Of link.c: */
    serve_link *link;
    bool moves; /* the next question is for the job of another folder */
    void (*submit)(serve_request *r);
    cairn_question question; /* points into the request */
    serve_after *after;      /* NULL: nothing is asked */
    double deadline;         /* of cairn_client_now */
    double wait;             /* seconds; then `late` is called instead of a refusal */
    void (*late)(serve_request *r);
    uint64_t client_session;
    uint64_t once_session, once_sequence; /* of once.c: what the request asks is done once, whoever asks */
    bool patient;                         /* the answer may take its time */
    bool own_session;                     /* the question names its session */
    bool gone;                            /* the client is; under the link's mutex */
    unsigned slot;
    serve_request *sharers;           /* get the answer to its question, too */
    serve_request *next;              /* also of those that are free */
    void (*resume)(serve_request *r); /* the reply is there; of http.c */
    /* A stream's question is a watch, which is answered again and again. NULL: nothing has happened
     * for a while. */
    void (*told)(serve_request *r, const cairn_response *response);
    struct serve_stream *stream;
    struct MHD_Response *upgrade;
    struct serve_pipe *pipe; /* of tunnel.c, until the connection is upgraded */
    struct serve_arena *arena;
    void *own;    /* the handler's, in serve_room */
    json_t *json; /* the body, while a question points into it; freed with the request */
    /* Of services.c: */
    uint64_t revision;
    char started[SERVE_JOB_DIGITS + 1];
    struct serve_once *once;
    serve_mirror *mirror;

    /* Behind all that begins as zeros: */
    serve_header headers[SERVE_HEADERS_MAX]; /* of the reply */
};

/* Lives as long as the request. NULL: no memory, and that was replied. */
void *serve_room(serve_request *r, size_t bytes);
/* A request header; NULL: not there. */
const char *serve_asked(const serve_request *r, const char *name);
/* Which of these media types `Accept` likes best, the first one if it does not care; -1: none, which was refused. */
int serve_accepts(serve_request *r, const char *const *types);
/* The body, a JSON object with none but the members that the route has, or a refusal and NULL. The caller frees it. */
json_t *serve_body(serve_request *r);
void serve_room_free(serve_request *r);
/* Cuts the text up. false: percent signs that mean nothing, or too many names. */
bool serve_query_read(serve_request *r, char *query);

/* --- conditions.c --- */

/* Sets the strong ETag of the response, and Cache-Control. */
void serve_tag(serve_request *r, const char *tag);
/* Evaluates If-Match and If-None-Match of a read against that. false: 412 or 304 was answered. */
bool serve_conditions_hold(serve_request *r);
/* Both, ahead of a body that is expensive to make. true: 412 or 304 was answered. */
bool serve_unchanged(serve_request *r, const char *tag);
/* Evaluates them for every response that is about to be sent, but for files and streams. */
void serve_conditions_apply(serve_request *r);
/* list: the value of such a header. strong: a weak tag in it matches nothing. */
bool serve_tag_matches(const char *list, const char *quoted, bool strong);
bool serve_is_tag_list(const char *list);

/* --- ask.c --- */

/* Ask the job, once the handler has returned. r->question is what to ask; commands without a session get the server's
 * own, so that they are done once. */
void serve_ask(serve_request *r, const cairn_question *question, serve_after *after);

/* --- link.c --- */

cairn_status serve_link_open(serve_link **out, const char *dir, cairn_error *error);
/* What is open is refused, and what comes. Then the connections can end, and after that the link. */
void serve_link_stop(serve_link *link);
void serve_link_close(serve_link *link);
/* The same without a thread, for who waits by this epoll set: it asks, and takes a turn when there were events or the
 * time has come. What is open at the end is refused by serve_link_end. */
cairn_status serve_link_open_in(serve_link **out, const char *dir, int set, cairn_error *error);
void serve_link_ask(serve_link *link, serve_request *r);
void serve_link_turn(serve_link *link, bool events);
double serve_link_due(const serve_link *link); /* the time of the next turn; infinite: none is needed */
void serve_link_end(serve_link *link);
/* For http.c: hand a request with a question to the thread that asks; take a stream back from it,
 * whose client has gone. */
void serve_link_take(serve_link *link, serve_request *r);
void serve_link_drop(serve_link *link, serve_request *r);
bool serve_link_rests(serve_link *link); /* nobody waits for an answer */
/* Seconds since the job was surely there, with a majority; < 0: it has not been heard yet. */
double serve_link_age(serve_link *link);

/* --- mirror.c --- */

serve_mirror *serve_mirror_new(void);         /* NULL: no memory */
void serve_mirror_free(serve_mirror *mirror); /* NULL-safe */
/* Give `answer` what is known of the key, at once; false: not yet, or nothing as late as r->seen. */
bool serve_mirror_get(serve_mirror *mirror, serve_link *link, serve_request *r, const char *key, serve_after *answer);

/* --- links.c --- */

serve_links *serve_links_new(void);      /* NULL: no memory */
void serve_links_take(serve_request *r); /* to the link of r->folder */
/* A read of what is known here of the job of r->folder: see serve_mirror_get. */
bool serve_links_known(serve_request *r, const char *key, serve_after *answer);
void serve_links_stop(serve_links *links);
void serve_links_free(serve_links *links);

/* --- work.c --- */

serve_work *serve_work_new(void); /* NULL: no memory */
/* Have r->todo done by the thread that reads folders. The connection is suspended. */
void serve_work_take(serve_request *r);
/* A handler has returned, and the connection is suspended: answer, ask the job, or begin r->apart. */
void serve_go_on(serve_request *r);
void serve_work_stop(serve_work *work); /* answers what is under way, and refuses what comes */
void serve_work_free(serve_work *work);

/* --- once.c --- */

/* Handle the request for the job of r->folder; a POST with an `Idempotency-Key` only if that has not been done. */
void serve_once_or_more(serve_request *r);
void serve_once_end(serve_request *r);
/* Change a service, if nobody else has: together with the note that this request has done it. */
void serve_once_change(serve_request *r, const cairn_compare *compare, const cairn_do *put, serve_after *after);
/* What became of that: the revision of the change; 0: it was not made, which was refused. */
uint64_t serve_once_changed(serve_request *r, const cairn_response *response);
/* The same when a server that was killed has made the change, and only the answer is missing; else 0. */
uint64_t serve_once_done(const serve_request *r);
/* A random number, which is the same when the POST is sent again. false: there is none. */
bool serve_once_number(const serve_request *r, uint64_t *number);
/* Microseconds for the name of a job, which are the same when the POST is sent again, and nobody
 * else's; 0: there is no Idempotency-Key. Names without one end in SERVE_TIME_LOW. */
#define SERVE_TIME_LOW UINT64_C(0xfff)
uint64_t serve_once_time(const serve_request *r);

/* --- tunnel.c --- */

void serve_tunnel_drop(serve_request *r); /* the client has gone before it began */
void serve_tunnels_end(void);             /* waits for that */

/* --- tokens.c --- */

cairn_status serve_tokens_open(serve_tokens **out, const char *path, bool make, cairn_error *error);
void serve_tokens_close(serve_tokens *tokens);
/* What the bearer of `authorization` may; SERVE_ANYBODY: nothing. */
serve_right serve_tokens_right(serve_tokens *tokens, const char *authorization);

/* --- routes.c --- */

typedef void serve_handler(serve_request *r);

typedef struct serve_parameter {
    const char *name, *about;
} serve_parameter;

/* A member of a body that is JSON. */
typedef struct serve_member {
    const char *name, *type; /* type: as JSON Schema has it */
    bool needed;
    const char *about;
} serve_member;

typedef struct serve_taking {
    const char *type;             /* media type */
    const serve_member *members;  /* the last one's name is NULL. NULL: it is no JSON */
    const serve_parameter *texts; /* further members; NULL: none */
} serve_taking;

struct serve_route {
    const char *method;
    const char *path; /* "/v1/keys/{key}"; a last name with a star takes slashes too: "{key*}" */
    serve_right right;
    serve_handler *handle;
    const char *about;
    const char *statuses;              /* those that it may have besides 400, 401, 403, 404, 405 and 500 */
    const serve_parameter *parameters; /* of the query; the last one's name is NULL. NULL: none */
    const serve_taking *takes;         /* the body; NULL: none */
    const char *gives;
    const char *viewer; /* the part of the page that shows it; NULL: none */
};

extern const serve_route serve_routes[]; /* the last one's method is NULL */

/* Cut r->target up: the proxy's prefix, the route and its names, the query. false: refused. */
bool serve_target_read(serve_request *r);
/* "GET, HEAD, OPTIONS" of the path of this route. */
void serve_allow(const char *path, char *text, size_t bytes);

/* true: clients may not change this key, or what begins so, which was refused. Of keys.c. */
bool serve_key_is_own(serve_request *r, const char *key);
/* The ETag of a list of keys. Of lists.c. */
#define SERVE_LIST_TAG_BYTES 48
void serve_list_tag(char tag[SERVE_LIST_TAG_BYTES], const cairn_response *response);
/* Ask for a page of what has its keys below `room`, from `?after=NAME` on. */
void serve_list_ask(serve_request *r, const char *room, serve_after *after);
/* Where that goes on, relative to where it is; NULL: it is whole. */
json_t *serve_list_next(const serve_request *r, const cairn_response *response);
/* No precondition belongs to it. false: there is one, which was refused. */
bool serve_list_is_free(serve_request *r);
serve_handler serve_keys_list, serve_keys_add, serve_keys_delete, serve_key_get, serve_key_put, serve_key_delete;
serve_handler serve_transact, serve_keys_put;
serve_handler serve_session_open, serve_session_keep, serve_session_end;
serve_handler serve_locks_list, serve_lock_get, serve_lock_take, serve_lock_free;
serve_handler serve_jobs_list, serve_job_get, serve_job_stop;
serve_handler serve_snapshots_list, serve_snapshot_get, serve_snapshot_delete;
serve_handler serve_programs_list, serve_job_start, serve_job_go_on, serve_snapshot_take, serve_output_get,
    serve_processes_list;
serve_handler serve_services_list, serve_service_add, serve_service_get, serve_service_swap, serve_service_delete;
serve_handler serve_slot_get, serve_slot_fill, serve_slot_empty, serve_deployment_get, serve_deployment_end;
serve_handler serve_operation_get;
serve_handler serve_status, serve_trace_get, serve_page, serve_page_part, serve_tunnel;
serve_handler serve_events;
serve_handler serve_data_list, serve_data_get, serve_rows_get, serve_query_ask, serve_query_get, serve_query_delete;
serve_handler serve_health, serve_openapi, serve_problem_get, serve_index;

json_t *serve_openapi_make(const serve_route *routes); /* of about.c */
/* How far a question is that takes long. Of queries.c. */
void serve_query_operation(serve_request *r, const char *id);
/* How far a snapshot is that was asked for: "JOB-NUMBER". Of snapshots.c. */
void serve_snapshot_operation(serve_request *r, char *id);
/* Set r->folder to that of the job in the path; false: refused. Of jobs.c. */
bool serve_job_find(serve_request *r);
/* Handle the request for the job in production of the service in the path. Of services.c. */
void serve_live(serve_request *r);

/* --- exchange.c --- */

/* Who is at the other end: somebody at a TCP address, at the Unix socket, or this user there. */
typedef enum serve_peer { SERVE_REMOTE, SERVE_LOCAL, SERVE_OWN } serve_peer;
serve_peer serve_peer_of(int fd, bool local);

/* spares: the memory of requests that are over, for the next ones: they are large. Of one thread.
 * NULL: no memory. */
serve_request *serve_request_begin(serve_server *server, serve_request **spares);
void serve_request_end(serve_request *r, serve_request **spares);
void serve_request_clear(serve_request *r); /* what it holds is freed, but not itself: any thread may do that */
void serve_requests_free(serve_request *spares);
/* Find its route, and look whether the client may ask that. false: refused. */
bool serve_admit(serve_request *r, serve_peer peer);
void serve_refuse_large(serve_request *r);
/* The answer is bytes, and no folder is read for it. */
bool serve_route_is_short(const serve_route *route);
/* In the thread of HTTP, or where folders are read. */
void serve_dispatch(serve_request *r);
/* All headers of the answer but its length and date. */
typedef void serve_header_put(void *to, const char *name, const char *value);
void serve_headers(const serve_request *r, serve_header_put *put, void *to);
/* Appends the whole response as HTTP/1.1, unless it is a file or a stream. */
void serve_reply_write(const serve_request *r, cairn_pack *out);

/* --- http.c --- */

/* local: a Unix socket, whose clients are asked for their user. */
/* drain: takes a socket whose client may still be sending what was refused. */
cairn_status serve_http_open(serve_http **out, serve_front *front, void (*drain)(serve_front *front, int fd),
                             cairn_error *error);
/* Serve this connection, in which nothing has been read yet, to its end. */
void serve_http_take(serve_http *http, int fd);
unsigned serve_http_count(serve_http *http); /* of connections */
/* End those whose request has not come whole, and was awaited before then. */
void serve_http_end_slow(serve_http *http, double before);
void serve_http_close(serve_http *http); /* NULL-safe */

/* --- front.c --- */

/* Serve on a listening socket, which this closes. */
cairn_status serve_front_open(serve_front **out, serve_server *server, int listening, bool local, cairn_error *error);
void serve_front_close(serve_front *front); /* NULL-safe */

#endif
