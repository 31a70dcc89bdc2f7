/* The parts of src/extras/serve that need no socket: routing, Accept, ranges, the life of a
 * request, and the pool of links. mpi.serve tests the server as a whole. */
#include "extras/serve/http/conditional.h"
#include "extras/serve/http/content.h"
#include "extras/serve/http/response.h"
#include "extras/serve/http/route.h"
#include "extras/serve/kv/links.h"
#include "foundation/os/path.h"
#include "support/unit.h"

#include <math.h>
#include <sys/mman.h>
#include <unistd.h>

#define LINKS_MAX 64

static const serve_parameter known[] = {{"a", ""}, {"b", ""}, {NULL, NULL}};
static const serve_route routes[] = {
    {.method = "GET", .path = "/v1/jobs/{job}/keys/{key*}", .query = known},
    {.method = "PUT", .path = "/v1/jobs/{job}/keys/{key*}"},
    {.method = NULL},
};
static const serve_options options = {.dir = "/nonexistent", .prefix = "/proxy/", .timeout = 1.0};
static serve_server server = {.options = &options, .routes = routes, .epoll = -1};

/* `name` may be NULL. */
static serve_request *new_request(const char *method, const char *target, const char *name, const char *value)
{
    serve_request *r = serve_request_new(&server, NULL, target);

    if (r == NULL || (name != NULL && !serve_request_add_header(r, name, value))) {
        abort();
    }
    r->method = method;
    return r;
}

static bool equals(const char *text, const char *expected)
{
    return text != NULL && strcmp(text, expected) == 0;
}

static void parameters_are_decoded_after_matching(void)
{
    serve_request *r = new_request("HEAD", "/proxy/v1/jobs/a%2Fb/keys/x/y+%7a?a=1+%26&b", NULL, NULL);

    CU_ASSERT_TRUE(serve_route_match(r) && r->route == &routes[0]);
    CU_ASSERT_TRUE(equals(serve_path_parameter(r, "job"), "a/b"));
    CU_ASSERT_TRUE(equals(serve_path_parameter(r, "key"), "x/y+z"));
    CU_ASSERT_TRUE(equals(serve_query(r, "a"), "1 &"));
    CU_ASSERT_TRUE(equals(serve_query(r, "b"), ""));
    serve_request_free(r);
}

static void bad_targets_are_rejected(void)
{
    static const struct {
        const char *method, *target;
        unsigned status;
    } cases[] = {
        {"GET", "/v1/jobs/j/keys/%00", 400},     {"GET", "/v1/jobs/j/keys/%4", 400},
        {"GET", "/v1/jobs/j/keys/%+1", 400},     {"GET", "/v1/jobs/%4/keys/1", 400},
        {"GET", "/v1/jobs/j/keys/k?a=%", 400},   {"GET", "/v1/jobs/j/keys/k?c=1", 400},
        {"GET", "/v1/jobs/j/keys/k?a&a=1", 400}, {"GET", "/v1/jobs//keys/k", 404},
        {"GET", "/v1/jobs/j/keys/", 404},        {"GET", "/proxyx/v1/jobs/j/keys/k", 404},
        {"POST", "/v1/jobs/j/keys/k", 405},      {"OPTIONS", "/v1/jobs/j/keys/k", 204},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        serve_request *r = new_request(cases[i].method, cases[i].target, NULL, NULL);

        CU_ASSERT_FALSE(serve_route_match(r));
        CU_ASSERT_EQUAL(r->response.status, cases[i].status);
        CU_ASSERT_EQUAL(equals(serve_response_header(r, "Allow"), "GET, HEAD, PUT, OPTIONS"),
                        cases[i].status == 405 || cases[i].status == 204);
        serve_request_free(r);
    }
}

static void the_most_specific_media_range_counts(void)
{
    static const char *const types[] = {"text/csv; charset=utf-8", "application/json", NULL};
    static const struct {
        const char *accept;
        int chosen;
    } cases[] = {
        {"", 0},
        {"*/*", 0},
        {"Application/JSON", 1},
        {"text/*;q=0.4, application/json; q=0.5", 1},
        {"*/*, text/csv;q=0", 1},
        {"text/html", -1},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        serve_request *r = new_request("GET", "/", "Accept", cases[i].accept);

        CU_ASSERT_EQUAL(serve_negotiate(r, types), cases[i].chosen);
        serve_request_free(r);
    }
}

static void ranges_of_ten_bytes(void)
{
    static const struct {
        const char *range;
        unsigned status;
        uint64_t offset, bytes;
    } cases[] = {
        {"bytes=2-4", 206, 2, 3},    {"bytes=7-", 206, 7, 3},   {"bytes=7-99", 206, 7, 3},
        {"bytes=-4", 206, 6, 4},     {"bytes=-99", 206, 0, 10}, {"bytes=4-2", 200, 0, 10},
        {"bytes=1-2,4", 200, 0, 10}, {"bytes=10-", 416, 0, 0},  {"bytes=-0", 416, 0, 0},
    };
    const int fd = memfd_create("test", MFD_CLOEXEC);

    CU_ASSERT_EQUAL(ftruncate(fd, 10), 0);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        serve_request *r = new_request("GET", "/", "Range", cases[i].range);

        serve_respond_file(r, "text/plain", fd, "tag");
        CU_ASSERT_EQUAL(r->response.status, cases[i].status);
        CU_ASSERT_TRUE(cases[i].status == 416 ||
                       (r->response.offset == cases[i].offset && r->response.bytes == cases[i].bytes));
        serve_request_free(r);
    }
    (void)close(fd);
}

static void before_send_runs_after_the_last_hold(void)
{
    serve_request *r = new_request("GET", "/", NULL, NULL);

    r->before_send = serve_request_hold; /* like one that starts another operation */
    serve_request_hold(r);
    serve_request_hold(r);
    serve_request_release(r);
    CU_ASSERT_TRUE(r->holds == 1 && r->before_send != NULL);
    serve_request_release(r);
    CU_ASSERT_TRUE(r->holds == 1 && r->before_send == NULL);
    serve_request_release(r);
    CU_ASSERT_EQUAL(r->holds, 0);
    serve_request_free(r);
}

static unsigned failures[SERVE_CALL_SHUTDOWN + 1];

static void count_failure(serve_call *call, serve_call_failure failure)
{
    (void)call;
    failures[failure]++;
}

/* Another name of the same directory, in which no job runs. */
static const char *nth_dir(char path[CAIRN_PATH_BYTES], const char *dir, int n)
{
    (void)cairn_path_format(path, NULL, "%s", dir);
    while (n-- > 0) {
        (void)cairn_path_join(path, path, ".");
    }
    return path;
}

static void only_idle_links_are_replaced(void)
{
    static serve_call calls[LINKS_MAX + 1];
    char dir[] = "/tmp/cairn-serve-XXXXXX";
    char path[CAIRN_PATH_BYTES];
    serve_mirrored mirrored;

    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    server.links = serve_links_new();
    for (int i = 0; i < LINKS_MAX; i++) { /* a mirror that is loading does not keep its link */
        CU_ASSERT_FALSE(serve_links_read_mirror(&server, nth_dir(path, dir, 100 + i), "key", 0, &mirrored));
    }
    for (int i = 0; i <= LINKS_MAX; i++) {
        calls[i] = (serve_call){
            .request = {.op = CAIRN_OP_READ, .key = "key"}, .deadline = INFINITY, .on_failure = count_failure};
        serve_links_submit(&server, nth_dir(path, dir, i), &calls[i]);
        CU_ASSERT_EQUAL(failures[SERVE_CALL_NO_SLOT], i == LINKS_MAX);
    }
    serve_links_progress(server.links, 1.0);
    CU_ASSERT_EQUAL(failures[SERVE_CALL_NO_JOB], LINKS_MAX);
    CU_ASSERT_TRUE(isinf(serve_links_due(server.links)));

    serve_links_submit(&server, nth_dir(path, dir, LINKS_MAX), &calls[0]);
    server.stopping = true;
    serve_links_close(server.links);
    serve_links_submit(&server, dir, &calls[1]);
    CU_ASSERT_EQUAL(failures[SERVE_CALL_NO_SLOT], 1);
    CU_ASSERT_EQUAL(failures[SERVE_CALL_SHUTDOWN], 2);
    free(server.links);
    CU_ASSERT_EQUAL(rmdir(dir), 0);
}

UNIT_MAIN("serve", {"parameters are decoded after matching", parameters_are_decoded_after_matching},
          {"bad targets are rejected", bad_targets_are_rejected},
          {"the most specific media range counts", the_most_specific_media_range_counts},
          {"ranges of ten bytes", ranges_of_ten_bytes},
          {"before_send runs after the last hold", before_send_runs_after_the_last_hold},
          {"only idle links are replaced", only_idle_links_are_replaced})
