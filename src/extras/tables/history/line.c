/* Operations as lines of JSON. What a line must have is in docs/extras/histories.md. */
#include "extras/tables/history/parts.h"
#include "extras/tables/history/record/cut.h"
#include "foundation/base/format.h"

#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

typedef struct reading {
    history_access *accesses;
    size_t count;
    char **names; /* that are not the keys themselves */
    size_t name_count;
    const char ***lists; /* of elements */
    size_t list_count;
    char *why;
} reading;

#define OF_TABLE " of table "

/* A key as it is named in a list. */
typedef struct naming {
    const char *key, *encoding, *table; /* the last two may be NULL */
} naming;

static bool refuse(const reading *r, const char *format, ...) __attribute__((format(printf, 2, 3)));
static bool refuse(const reading *r, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(r->why, HISTORY_WHY, format, arguments);
    va_end(arguments);
    return false;
}

/* The name of a key, with its table. One in base64, and one that reads like a key of a table, get a byte
 * that no text has: so no two keys have one name. */
static const char *name_of(reading *r, const naming *of)
{
    const char *table = of->table == NULL ? "" : of->table;
    bool plain = of->encoding == NULL && strstr(of->key, OF_TABLE) == NULL;
    size_t bytes = strlen(of->key) + sizeof OF_TABLE + strlen(table) + 2;
    char *name = plain && of->table == NULL ? NULL : malloc(bytes);

    if (name == NULL) {
        return plain && of->table == NULL ? of->key : NULL;
    }
    (void)snprintf(name, bytes, "%s%s%s%s", of->key, plain ? "" : "\xff", of->table == NULL ? "" : OF_TABLE, table);
    r->names[r->name_count++] = name;
    return name;
}

/* The place of the key's access, or a further one: each value that was found has its own. NULL: it is
 * written twice, or no memory. */
static history_access *access_of(reading *r, const naming *of, bool writes)
{
    const char *name = name_of(r, of);

    if (name == NULL) {
        (void)refuse(r, "out of memory");
        return NULL;
    }
    for (size_t i = 0; i < r->count && writes; i++) {
        history_access *one = &r->accesses[i];

        if (strcmp(one->key, name) == 0) {
            if (one->writes) {
                (void)refuse(r, "key %.200s is written twice", of->key);
                return NULL;
            }
            return one;
        }
    }
    r->accesses[r->count] = (history_access){.key = name, .table = of->table};
    return &r->accesses[r->count++];
}

static history_value value_of(const json_t *value)
{
    return (history_value){json_string_value(value), json_string_length(value)};
}

static bool is_encoding(const char *encoding)
{
    return encoding == NULL || strcmp(encoding, "base64") == 0;
}

static bool is_replica(const reading *r, json_int_t replica)
{
    return (replica >= 0 && replica <= UINT32_MAX) || refuse(r, "\"replica\" is too great, or less than 0");
}

/* A list of texts; `from` may be NULL. */
static bool list_of(reading *r, const json_t *from, const char *key, history_list *list)
{
    size_t count = json_array_size(from);
    bool good = json_is_array(from);

    if (from == NULL) {
        return true;
    }
    const char **elements = (const char **)calloc(count + 1, sizeof *elements);

    if (elements == NULL) {
        return refuse(r, "out of memory");
    }
    r->lists[r->list_count++] = elements;
    for (size_t i = 0; i < count && good; i++) {
        const json_t *one = json_array_get(from, i);

        elements[i] = json_string_value(one);
        good = elements[i] != NULL && strlen(elements[i]) == json_string_length(one);
    }
    *list = (history_list){elements, count};
    return good || refuse(r, "the elements of key %.200s are no list of texts", key);
}

static bool add_read(reading *r, json_t *from)
{
    naming of = {0};
    const char *encoding = NULL;
    json_t *value = NULL;
    json_int_t modified = 0;
    json_int_t replica = 0;
    json_t *list = NULL;
    int found = 1;
    json_error_t error;

    if (json_unpack_ex(from, &error, 0, "{s:s, s?s, s?s, s?o, s?s, s?I, s?I, s?b, s?o !}", "key", &of.key,
                       "key_encoding", &of.encoding, "table", &of.table, "value", &value, "value_encoding", &encoding,
                       "modified", &modified, "replica", &replica, "found", &found, "list", &list) != 0) {
        return refuse(r, "read: %s", error.text);
    }
    if (!is_encoding(of.encoding) || !is_encoding(encoding) || (value != NULL && !json_is_string(value))) {
        return refuse(r, "read: the value of key %.200s is no text", of.key);
    }
    if (found != 0 ? modified < 0 || (modified == 0 && value == NULL && list == NULL)
                   : modified != 0 || value != NULL || list != NULL) {
        return refuse(r, "read: key %.200s needs \"modified\" or \"value\" or \"list\", or only \"found\":false",
                      of.key);
    }
    history_access *one = is_replica(r, replica) ? access_of(r, &of, false) : NULL;

    if (one != NULL) {
        one->reads = true;
        one->found = found != 0;
        one->seen = modified == 0 ? HISTORY_UNDATED : (uint64_t)modified;
        one->seen_by = (uint32_t)replica;
        one->old = value_of(value);
    }
    return one != NULL && list_of(r, list, of.key, &one->list);
}

static bool add_write(reading *r, json_t *from)
{
    naming of = {0};
    const char *encoding = NULL;
    json_t *value = NULL;
    json_int_t modified = 0;
    json_int_t replica = 0;
    json_t *append = NULL;
    int deleted = 0;
    json_error_t error;

    if (json_unpack_ex(from, &error, 0, "{s:s, s?s, s?s, s?o, s?s, s?I, s?I, s?b, s?o !}", "key", &of.key,
                       "key_encoding", &of.encoding, "table", &of.table, "value", &value, "value_encoding", &encoding,
                       "modified", &modified, "replica", &replica, "deleted", &deleted, "append", &append) != 0) {
        return refuse(r, "write: %s", error.text);
    }
    if (!is_encoding(of.encoding) || !is_encoding(encoding) || (value != NULL && !json_is_string(value)) ||
        (deleted != 0 && value != NULL)) {
        return refuse(r, "write: key %.200s needs a text as \"value\", or \"deleted\":true", of.key);
    }
    if (append != NULL && (deleted != 0 || json_array_size(append) == 0)) {
        return refuse(r, "write: key %.200s needs elements in \"append\", and is not deleted then", of.key);
    }
    if (modified < 0) {
        return refuse(r, "write: \"modified\" of key %.200s is less than 0", of.key);
    }
    history_access *one = is_replica(r, replica) ? access_of(r, &of, true) : NULL;

    if (one != NULL) {
        one->writes = true;
        one->deletes = deleted != 0;
        one->made = (uint64_t)modified;
        one->made_by = (uint32_t)replica;
        one->value = value_of(value);
    }
    return one != NULL && list_of(r, append, of.key, &one->appended);
}

static bool add_aborted(reading *r, json_t *from)
{
    naming of = {0};
    json_t *append = NULL;
    json_error_t error;

    if (json_unpack_ex(from, &error, 0, "{s:s, s?s, s?s, s:o !}", "key", &of.key, "key_encoding", &of.encoding, "table",
                       &of.table, "append", &append) != 0) {
        return refuse(r, "aborted: %s", error.text);
    }
    history_access *one = access_of(r, &of, false);

    if (one != NULL) {
        one->aborted = true;
    }
    return one != NULL && list_of(r, append, of.key, &one->appended);
}

static bool add_all(reading *r, const json_t *list, const char *name, bool (*add)(reading *, json_t *))
{
    size_t i;
    json_t *one;

    if (list != NULL && !json_is_array(list)) {
        return refuse(r, "\"%s\" is no list", name);
    }
    json_array_foreach(list, i, one)
    {
        if (!add(r, one)) {
            return false;
        }
    }
    return true;
}

static bool fits(const reading *r, const history_op *op, json_int_t begin, json_int_t end, json_int_t revision)
{
    bool writes = false;

    for (size_t i = 0; i < r->count; i++) {
        writes = writes || r->accesses[i].writes;
    }
    if (r->count == 0) {
        return refuse(r, "it neither reads nor writes");
    }
    if (begin < 0 || (op->end != HISTORY_UNKNOWN && end < begin)) {
        return refuse(r, "it ends before it begins, or begins before 0");
    }
    if (op->revision != HISTORY_UNDATED && revision < (writes ? 1 : 0)) {
        return refuse(r, "\"revision\" is less than %d", writes ? 1 : 0);
    }
    return true;
}

static bool add_object(history *h, json_t *object, history_op *op, reading *r)
{
    json_t *read = NULL;
    json_t *write = NULL;
    json_t *aborted = NULL;
    json_int_t begin = 0;
    json_int_t end = -1;
    json_int_t revision = -1;
    int siblings = 0;
    json_error_t error;

    json_int_t format = json_integer_value(json_object_get(object, "format"));
    if (format > HISTORY_FORMAT) { /* before the other members, which may be unknown here */
        return refuse(r, CAIRN_FORMAT_NEWER " (format %lld; this one reads up to %d)", (long long)format,
                      HISTORY_FORMAT);
    }
    op->clock = "";
    if (json_unpack_ex(object, &error, 0, "{s:s, s?I, s?s, s:I, s?I, s?I, s?b, s?o, s?o, s?o !}", "client", &op->client,
                       "format", &format, "clock", &op->clock, "begin", &begin, "end", &end, "revision", &revision,
                       "siblings", &siblings, "read", &read, "write", &write, "aborted", &aborted) != 0) {
        return refuse(r, "%s", error.text);
    }
    size_t most = json_array_size(read) + json_array_size(write) + json_array_size(aborted);

    if (json_array_size(write) > HISTORY_WRITES_MAX) {
        return refuse(r, "it writes more than the limit of %d keys", HISTORY_WRITES_MAX);
    }
    r->accesses = calloc(most + 1, sizeof *r->accesses);
    r->names = calloc(most + 1, sizeof *r->names);
    r->lists = (const char ***)calloc(most + 1, sizeof *r->lists);
    if (r->accesses == NULL || r->names == NULL || r->lists == NULL) {
        return refuse(r, "out of memory");
    }
    op->end = json_object_get(object, "end") == NULL ? HISTORY_UNKNOWN : (uint64_t)end;
    op->revision = json_object_get(object, "revision") == NULL ? HISTORY_UNDATED : (uint64_t)revision;
    if (!add_all(r, read, "read", add_read) || !add_all(r, write, "write", add_write) ||
        !add_all(r, aborted, "aborted", add_aborted) || !fits(r, op, begin, end, revision)) {
        return false;
    }
    op->begin = (uint64_t)begin;
    op->beside = siblings != 0;
    op->accesses = r->accesses;
    op->count = r->count;
    return history_add(h, op) || refuse(r, "out of memory");
}

bool history_add_line(history *h, const char *text, size_t bytes, uint64_t line, char why[HISTORY_WHY])
{
    reading r = {.why = why};
    history_op op = {.line = line};
    json_error_t error;

    while (bytes > 0 && strchr(" \t\r\n", text[bytes - 1]) != NULL && text[bytes - 1] != '\0') {
        bytes--;
    }
    if (bytes == 0) {
        return true;
    }
    json_t *object = json_loadb(text, bytes, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &error);
    bool good = object != NULL ? add_object(h, object, &op, &r) : refuse(&r, "not JSON: %s", error.text);

    json_decref(object);
    for (size_t i = 0; i < r.name_count; i++) {
        free(r.names[i]);
    }
    for (size_t i = 0; i < r.list_count; i++) {
        free((void *)r.lists[i]);
    }
    free((void *)r.lists);
    free((void *)r.names);
    free(r.accesses);
    return good;
}
