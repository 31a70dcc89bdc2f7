/* `cairn serve`: a REST API for jobs, their key-value stores and their data sets. It needs no MPI,
 * and reaches a job through its Unix sockets, as `cairn kv` does. All state is in the stores and in
 * DIR, so any number of servers may serve the same DIR. */
#ifndef CAIRN_SERVE_SERVE_H
#define CAIRN_SERVE_SERVE_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>

#define SERVE_DATA_DIRS_MAX 16

typedef struct serve_options {
    const char *dir;
    const char *listen;                    /* ADDRESS:PORT, where port 0 is any free one; NULL: no TCP */
    const char *socket;                    /* the Unix socket; NULL: DIR/serve.sock */
    const char *tokens;                    /* the file of bearer tokens; NULL: DIR/serve.tokens, created if missing */
    const char *hosts;                     /* comma-separated values of Host to accept besides loopback, or NULL */
    const char *prefix;                    /* a path prefix that a proxy passes on, or NULL */
    const char *programs;                  /* the directory of programs that clients may start, or NULL */
    const char *scan;                      /* the program that runs queries; NULL: it is not installed */
    const char *data[SERVE_DATA_DIRS_MAX]; /* directories of data sets */
    size_t data_count;
    bool signs_in;     /* print an address that signs this user in to the web UI; needs `listen` */
    bool is_scripted;  /* as in earlier releases, standard output has only the socket, and DIR must be writable */
    double timeout;    /* seconds to wait for a job's store, or for scan */
    unsigned jobs_max; /* started jobs that may run at once */
    unsigned max_age;  /* seconds for which caches may keep a weak read */
    unsigned idle;     /* seconds that a connection may take to deliver its next request */
} serve_options;

/* Prints the addresses, and serves until SIGINT or SIGTERM. */
cairn_status serve_until_stopped(const serve_options *options, cairn_error *error);

#endif
