/* Entity tags, conditional requests and ranges (RFC 9110, sections 13 and 14). Tags are passed
 * without their quotes. */
#ifndef CAIRN_SERVE_HTTP_CONDITIONAL_H
#define CAIRN_SERVE_HTTP_CONDITIONAL_H

#include "extras/serve/http/request.h"

/* Sets a strong ETag, and the headers that make caches revalidate with it. */
void serve_set_etag(serve_request *r, const char *tag);

/* Evaluates the preconditions of a read against the response's ETag. Returns false if the response
 * has become a 304 or 412. This is done for every body in memory when it is sent; call it earlier
 * to avoid making an expensive one. */
bool serve_preconditions_hold(serve_request *r);

/* `list` is the value of If-Match or If-None-Match. With `strong`, its weak tags match nothing. */
bool serve_etag_matches(const char *list, const char *tag, bool strong);
bool serve_is_etag_list(const char *list);

/* 200, with a checksum of the body as the ETag. Consumes `value`. */
void serve_respond_tagged_json(serve_request *r, json_t *value);

/* Responds with a file that the request owns (serve_own_fd), or with the range that the client
 * wants. Without a tag, caches must not store it. */
void serve_respond_file(serve_request *r, const char *type, int fd, const char *tag);

#endif
