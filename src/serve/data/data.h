/* Data sets that are served, and questions to them. The job `scan` answers these, in processes of
 * its own. */
#ifndef CAIRN_SERVE_DATA_H
#define CAIRN_SERVE_DATA_H

#include "os/durable.h"
#include "serve/parts.h"

#define SERVE_TAG_BYTES 33

typedef struct serve_data {
    char path[CAIRN_PATH_BYTES];
    size_t folder_bytes;       /* of the path before the name, with the slash */
    char tag[SERVE_TAG_BYTES]; /* differs for other data; "": a file has just been written, so nobody can tell */
    uint64_t bytes;
    uint32_t files;
    bool table;       /* of `cairn data import` */
    bool tables_only; /* nothing else counts as data there */
} serve_data;

/* The data set of this name, without a look at its rows. false: refused. */
bool serve_data_find(serve_request *r, const char *name, serve_data *data);
/* The same data set as it is now. false: it has gone. */
bool serve_data_look(serve_data *data);

/* --- words.c --- */

#define SERVE_WORDS_MAX 24

/* What a client asks for, as options of scan: "--where=delay > 60". They live as long as the request. */
typedef struct serve_words {
    char *option[SERVE_WORDS_MAX];
    unsigned count;
} serve_words;

/* Those of GET rows: `format`, then the options that are passed to scan. The last name is NULL. */
extern const serve_parameter serve_rows_parameters[];
#define SERVE_WORDS (&serve_rows_parameters[1])
/* Out of the query; or out of an object. false: refused. */
bool serve_words_of_query(serve_request *r, serve_words *words);
bool serve_words_of_json(serve_request *r, const json_t *object, serve_words *words);
/* The last sentence of scan's in this file, without the server's folders; "": there is none. */
void serve_words_said(const serve_server *server, int fd, char *text, size_t bytes);

#endif
