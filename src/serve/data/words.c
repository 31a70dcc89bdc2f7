/* The words of `scan`, which are options of its command line, as names of a query or of JSON. */
#include "serve/data/data.h"
#include "serve/jobs/folder.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES 8192

/* Those that say what is asked for, and how text is to be read. The rest is for who runs scan. */
const serve_parameter serve_rows_parameters[] = {
    {"format", "spreadsheet: in CSV and TSV, a text that looks like a formula gets an apostrophe"},
    {"select", "print rows: columns, comma between, or *"},
    {"where", "only rows of which this is true, such as delay > 60 and origin = 'ATL'"},
    {"group-by", "columns, comma between; default: one group of all rows"},
    {"agg", "aggregates, comma between, such as count,mean(delay); default: count"},
    {"order-by", "columns of the answer, each with desc if the largest is to come first"},
    {"limit", "the first groups, or rows, only"},
    {"strict", "true: text where a number is needed is an error"},
    {"delimiter", "one character, or tab; default: found in the first file"},
    {"quotes", "rfc4180, none, backslash or spaced"},
    {"encoding", "of text that is not UTF-8"},
    {"decimal", "point, or comma"},
    {"thousands", "between groups of digits: comma, point, space or apostrophe"},
    {"comment", "leave out lines that begin with this character"},
    {"missing", "values that are missing in every column, comma between"},
    {"spaces", "around values: trim or keep"},
    {"dates", "day-first or month-first"},
    {"skip", "leave out so many lines of each file"},
    {"columns", "the files have no header row, and these are the names of their columns"},
    {"hdf5", "the group or dataset that is read of HDF5 files"},
    {NULL, NULL},
};

static bool add(serve_request *r, serve_words *words, const char *name, const char *text, size_t bytes)
{
    size_t room = strlen(name) + bytes + 4;
    char *option;

    if (memchr(text, '\0', bytes) != NULL) {
        serve_refuse(r, "bad-request", NULL, "`%s` has a NUL in it", name);
        return false;
    }
    if (strcmp(name, "strict") == 0) {
        if (strcmp(text, "true") != 0 && strcmp(text, "false") != 0) {
            serve_refuse(r, "bad-request", NULL, "`strict` is true or false");
            return false;
        }
        if (text[0] == 'f') {
            return true;
        }
    }
    option = serve_room(r, room);
    if (option == NULL) {
        return false;
    }
    (void)snprintf(option, room, strcmp(name, "strict") == 0 ? "--%s" : "--%s=%s", name, text);
    words->option[words->count++] = option;
    return true;
}

bool serve_words_of_query(serve_request *r, serve_words *words)
{
    for (const serve_parameter *known = SERVE_WORDS; known->name != NULL; known++) {
        const serve_text *value = serve_query(r, known->name);

        if (value != NULL && !add(r, words, known->name, value->text, value->bytes)) {
            return false;
        }
    }
    return true;
}

bool serve_words_of_json(serve_request *r, const json_t *object, serve_words *words)
{
    for (const serve_parameter *known = SERVE_WORDS; known->name != NULL; known++) {
        const json_t *value = json_object_get(object, known->name);
        char number[32];

        if (value == NULL) {
            continue;
        }
        (void)snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        const char *text = json_is_string(value)    ? json_string_value(value)
                           : json_is_integer(value) ? number
                           : json_is_true(value)    ? "true"
                           : json_is_false(value)   ? "false"
                                                    : NULL;
        if (text == NULL) {
            serve_refuse(r, "bad-request", NULL, "`%s` is a text", known->name);
            return false;
        }
        if (!add(r, words, known->name, text, json_is_string(value) ? json_string_length(value) : strlen(text))) {
            return false;
        }
    }
    return true;
}

void serve_words_said(const serve_server *server, int fd, char *text, size_t bytes)
{
    char tail[TAIL_BYTES + 1] = "";
    struct stat about;

    text[0] = '\0';
    if (fd < 0 || fstat(fd, &about) != 0) {
        return;
    }
    ssize_t got = pread(fd, tail, TAIL_BYTES, about.st_size > TAIL_BYTES ? about.st_size - TAIL_BYTES : 0);
    tail[got > 0 ? got : 0] = '\0';
    serve_folder_hide(server, tail);
    for (char *line = tail, *next = NULL; line != NULL && *line != '\0'; line = next) {
        next = strchr(line, '\n');
        if (next != NULL) {
            *next++ = '\0';
        }
        if (strncmp(line, "scan: ", 6) == 0) {
            (void)snprintf(text, bytes, "%s", line + 6);
        }
    }
}
