/* Queries are run by the job `scan`. Their parameters are its options. */
#ifndef CAIRN_SERVE_DATA_SCAN_H
#define CAIRN_SERVE_DATA_SCAN_H

#include "extras/serve/data/dataset.h"

#define SERVE_CSV                "text/csv; charset=utf-8"
#define SERVE_SCAN_ARGUMENTS_MAX 24
#define SERVE_SCAN_ERROR_BYTES   600

typedef struct serve_scan {
    serve_dataset dataset;
    const char *options[SERVE_SCAN_ARGUMENTS_MAX]; /* such as "--where=delay > 60"; the request owns them */
    size_t option_count;
} serve_scan;

/* Finds the data set, and reads the options from `body` or, if that is NULL, from the query. It
 * blocks. */
bool serve_scan_prepare(serve_request *r, const char *dataset, const json_t *body, serve_scan *scan);
/* Writes the options, the data set and a NULL: at most SERVE_SCAN_ARGUMENTS_MAX pointers. */
void serve_scan_arguments(const serve_scan *scan, const char **argv);
/* Returns scan's last message in this file, without the server's paths, or "". `fd` may be -1. */
const char *serve_scan_error(const serve_server *server, int fd, char text[SERVE_SCAN_ERROR_BYTES]);

#endif
