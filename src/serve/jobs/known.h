/* Jobs that are done, as they were told last. Of the thread that reads folders. */
#ifndef CAIRN_SERVE_KNOWN_H
#define CAIRN_SERVE_KNOWN_H

#include "os/durable.h"
#include "serve/parts.h"

/* What the file system says of run.json and exit in a folder. */
typedef struct serve_stamp {
    uint64_t numbers[10];
    bool settled; /* whoever changes a file from now on changes the stamp */
} serve_stamp;

serve_known *serve_known_new(void);                /* NULL: no memory */
void serve_known_free(serve_known *known);         /* NULL-safe */
serve_stamp serve_known_stamp(const char *folder); /* take it before you read the files */
/* As it was kept with the same stamp, for the caller to free; NULL: read it. */
json_t *serve_known_find(const serve_known *known, const char *id, const serve_stamp *stamp);
/* Keep what was read of a finished run. */
void serve_known_keep(serve_known *known, const char *id, const serve_stamp *stamp, json_t *job);

#endif
