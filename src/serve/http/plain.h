/* The head of a plain request, as nearly all clients write it. What is unusual in any way is not
 * judged here: libmicrohttpd gets it, as it came. */
#ifndef CAIRN_SERVE_PLAIN_H
#define CAIRN_SERVE_PLAIN_H

#include <stddef.h>

#define SERVE_FIELDS_MAX 32

typedef struct serve_plain {
    const char *method;
    char *target;
    size_t head, body; /* their bytes */
    unsigned count;
    struct {
        const char *name, *value;
        size_t bytes; /* of the name */
    } fields[SERVE_FIELDS_MAX];
} serve_plain;

typedef enum serve_plainness {
    SERVE_PLAIN,      /* all of it is there, the body too */
    SERVE_PLAIN_PART, /* that may yet be so */
    SERVE_PLAIN_NOT
} serve_plainness;

/* Cut the text up, in place. A request has at most `most` bytes. GET, HEAD, PUT and DELETE are
 * plain in HTTP/1.1, with one `Host`, no field twice, and no body but that of a PUT, whose length
 * is said in digits. */
serve_plainness serve_plain_read(serve_plain *plain, char *text, size_t bytes, size_t most);
/* The value of a field; NULL: it is not there. */
const char *serve_plain_field(const serve_plain *plain, const char *name);

#endif
