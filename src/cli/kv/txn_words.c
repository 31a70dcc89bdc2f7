/* cairn kv txn: operations as people type them.
 *
 *   get TABLE/KEY   put TABLE/KEY VALUE   del TABLE/KEY   add TABLE/KEY NUMBER
 *   if TABLE/KEY =|!=|<|<=|>|>= VALUE     if TABLE/KEY missing|exists
 *   append TABLE/KEY ELEMENT */
#include "cli/kv/txn.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INPUT_MAX (16u << 20)

static int wrong(const char *text, const char *why)
{
    return cairn_cli_usage_error("kv", "txn: '%s': %s", text, why);
}

static int no_memory(void)
{
    fprintf(stderr, "cairn: kv: txn: out of memory\n");
    return cairn_exit_code(CAIRN_E_NOMEM);
}

/* --- keys --- */

static bool find_table(txn_program *p, const char *name, size_t bytes, uint32_t *table)
{
    for (*table = 0; *table < p->table_count; ++*table) {
        if (strlen(p->tables[*table]) == bytes && memcmp(p->tables[*table], name, bytes) == 0) {
            return true;
        }
    }
    if (*table == CM_PARTICIPANTS_MAX) {
        return false;
    }
    (void)snprintf(p->tables[p->table_count++], TB_NAME_MAX + 1, "%.*s", (int)bytes, name);
    return true;
}

/* Of TABLE/KEY. NULL: fine, or what is wrong. */
static const char *find_cell(txn_program *p, const char *name, size_t bytes, uint32_t *cell)
{
    const char *slash = memchr(name, '/', bytes);
    char table[TB_NAME_MAX + 1] = "";
    size_t key_bytes = slash == NULL ? 0 : bytes - (size_t)(slash + 1 - name);
    uint32_t at;

    if (slash != NULL && slash - name <= TB_NAME_MAX) {
        (void)snprintf(table, sizeof table, "%.*s", (int)(slash - name), name);
    }
    if (!tb_name_is_good(table) || key_bytes == 0) {
        return "a key is TABLE/KEY";
    }
    if (key_bytes > TB_KEY_MAX - (sizeof CM_LOCKS - 1)) {
        return "the key is too long: a transaction needs room for its lock";
    }
    if (strncmp(slash + 1, "cairn/", 6) == 0) {
        return "keys under cairn/ are Cairn's own";
    }
    if (!find_table(p, table, strlen(table), &at)) {
        return "a transaction has at most 32 tables";
    }
    for (*cell = 0; *cell < p->cell_count; ++*cell) {
        const txn_cell *c = &p->cells[*cell];

        if (c->table == at && strlen(c->key) == key_bytes && memcmp(c->key, slash + 1, key_bytes) == 0) {
            return NULL;
        }
    }
    if (*cell == TXN_KEYS_MAX) {
        return "too many keys for one transaction";
    }
    p->cells[*cell].table = at;
    p->cells[*cell].lock = malloc(sizeof CM_LOCKS + key_bytes);
    if (p->cells[*cell].lock == NULL) {
        return "out of memory";
    }
    (void)snprintf(p->cells[*cell].lock, sizeof CM_LOCKS + key_bytes, CM_LOCKS "%.*s", (int)key_bytes, slash + 1);
    p->cells[*cell].key = p->cells[*cell].lock + sizeof CM_LOCKS - 1;
    p->cell_count++;
    return NULL;
}

/* --- one operation --- */

static bool whole_number(const char *text, size_t bytes, int64_t *number)
{
    char copy[32];
    char *end;

    if (bytes == 0 || bytes >= sizeof copy || strspn(text, "+-0123456789") < bytes) {
        return false;
    }
    memcpy(copy, text, bytes);
    copy[bytes] = '\0';
    errno = 0;
    *number = strtoll(copy, &end, 10);
    return errno == 0 && *end == '\0' && end != copy;
}

static const char *take_condition(txn_step *s, const char *rest)
{
    static const char *const signs[] = {"=", "!=", "<", "<=", ">", ">=", "missing", "exists"};
    size_t length = rest == NULL ? 0 : strcspn(rest, " ");

    for (uint32_t i = 0; i <= TXN_EXISTS; i++) {
        if (strlen(signs[i]) == length && strncmp(signs[i], rest, length) == 0) {
            s->sign = (txn_sign)i;
            s->value = rest[length] == ' ' ? rest + length + 1 : NULL;
            return (s->value != NULL) == (i < TXN_MISSING) ? NULL
                                                           : "if: one VALUE stands behind =, !=, <, <=, > and >=";
        }
    }
    return "if TABLE/KEY: behind it stands =, !=, <, <=, >, >=, missing or exists";
}

static const char *take_step(txn_program *p, txn_step *s)
{
    static const char *const verbs[] = {"get", "put", "del", "add", "append", "if"};
    size_t length = strcspn(s->text, " ");
    const char *key = s->text + length + (s->text[length] == ' ');
    const char *rest = strchr(key, ' ');
    const char *why;
    int64_t number;
    uint32_t verb = 0;

    while (verb <= TXN_IF && (strlen(verbs[verb]) != length || strncmp(verbs[verb], s->text, length) != 0)) {
        verb++;
    }
    if (verb > TXN_IF) {
        return "an operation is get, put, del, add, append or if";
    }
    s->verb = (txn_verb)verb;
    why = find_cell(p, key, rest == NULL ? strlen(key) : (size_t)(rest - key), &s->cell);
    s->value = rest == NULL ? NULL : rest + 1;
    if (why == NULL && s->verb == TXN_IF) {
        why = take_condition(s, s->value);
    } else if (why == NULL &&
               (s->value != NULL) != (s->verb == TXN_PUT || s->verb == TXN_ADD || s->verb == TXN_APPEND)) {
        why = s->value == NULL ? "the value is missing" : "nothing stands behind the key";
    }
    s->bytes = s->value == NULL ? 0 : strlen(s->value);
    if (why == NULL && s->verb == TXN_ADD && !whole_number(s->value, s->bytes, &number)) {
        why = "only whole numbers are added";
    }
    if (why == NULL && s->verb == TXN_APPEND && !txn_is_element(s->value)) {
        why = "an element is text in UTF-8";
    }
    return why != NULL || s->bytes <= TB_VALUE_MAX ? why : "a value has at most 32768 bytes";
}

static int add_step(txn_program *p, const char *text)
{
    const char *why;

    if (p->step_count == p->step_room) {
        uint32_t room = p->step_room * 2 + 16;
        txn_step *steps = realloc(p->steps, room * sizeof *steps);

        if (steps == NULL) {
            return no_memory();
        }
        p->steps = steps;
        p->step_room = room;
    }
    p->steps[p->step_count] = (txn_step){.text = text};
    why = take_step(p, &p->steps[p->step_count++]);
    return why == NULL ? -1 : wrong(text, why);
}

static int read_input(txn_program *p)
{
    char *rest = NULL;
    size_t bytes;
    int code = -1;

    p->input = malloc(INPUT_MAX + 1);
    if (p->input == NULL) {
        return no_memory();
    }
    bytes = fread(p->input, 1, INPUT_MAX + 1, stdin);
    if (ferror(stdin) || bytes > INPUT_MAX || memchr(p->input, '\0', bytes) != NULL) {
        fprintf(stderr, "cairn: kv: txn: standard input: %s\n",
                ferror(stdin) ? strerror(errno) : "lines of text are needed, 16 MiB at most");
        return ferror(stdin) ? CAIRN_EXIT_IO : CAIRN_EXIT_USAGE;
    }
    p->input[bytes] = '\0';
    for (char *line = strtok_r(p->input, "\n", &rest); line != NULL && code < 0; line = strtok_r(NULL, "\n", &rest)) {
        code = add_step(p, line);
    }
    return code;
}

int txn_program_read(txn_program *p, char **words, int count)
{
    int code = -1;

    for (int i = 0; i < count && code < 0; i++) {
        code = add_step(p, words[i]);
    }
    code = count == 0 ? read_input(p) : code;
    return code >= 0 || p->step_count > 0
               ? code
               : cairn_cli_usage_error("kv", "txn: which operations? Words, or lines of standard input");
}

void txn_program_free(txn_program *p)
{
    for (uint32_t i = 0; i < p->cell_count; i++) {
        free(p->cells[i].lock);
        free(p->cells[i].value);
        json_decref(p->cells[i].found);
    }
    for (uint32_t i = 0; i < p->step_count; i++) {
        free(p->steps[i].result);
    }
    free(p->steps);
    free(p->input);
}

/* --- doing them --- */

static int set(txn_cell *c, const char *value, size_t bytes)
{
    char *copy = malloc(bytes + 1);

    if (copy == NULL) {
        return no_memory();
    }
    memcpy(copy, value, bytes);
    copy[bytes] = '\0';
    free(c->value);
    c->value = copy;
    c->bytes = bytes;
    c->there = c->changed = true;
    return -1;
}

static int add(txn_cell *c, const txn_step *s)
{
    int64_t more = 0, number = 0;
    char text[32];

    (void)whole_number(s->value, s->bytes, &more);
    if ((c->there && !whole_number(c->value, c->bytes, &number)) || __builtin_add_overflow(number, more, &number)) {
        fprintf(stderr, "cairn: kv: txn: '%s': nothing was done: its value is no whole number, or gets too large\n",
                s->text);
        return CAIRN_EXIT_FAILURE;
    }
    return set(c, text, (size_t)snprintf(text, sizeof text, "%" PRId64, number));
}

static int append(txn_cell *c, const txn_step *s)
{
    const char *why = NULL;
    char *value = txn_list_with(c, s->value, &why);

    if (value == NULL) {
        fprintf(stderr, "cairn: kv: txn: '%s': nothing was done: %s\n", s->text, why);
        return CAIRN_EXIT_FAILURE;
    }
    int code = set(c, value, strlen(value));

    free(value);
    return code;
}

/* As numbers, if both are some. */
static bool holds(const txn_cell *c, const txn_step *s)
{
    size_t least = c->bytes < s->bytes ? c->bytes : s->bytes;
    int64_t a, b;
    int order;

    if (s->sign >= TXN_MISSING || !c->there) {
        return s->sign == TXN_EXISTS ? c->there : s->sign == TXN_UNEQUAL || (s->sign == TXN_MISSING && !c->there);
    }
    if (whole_number(c->value, c->bytes, &a) && whole_number(s->value, s->bytes, &b)) {
        order = (a > b) - (a < b);
    } else {
        order = least == 0 ? 0 : memcmp(c->value, s->value, least);
        order = order != 0 ? order : (c->bytes > s->bytes) - (c->bytes < s->bytes);
    }
    return s->sign == TXN_EQUAL     ? order == 0
           : s->sign == TXN_UNEQUAL ? order != 0
           : s->sign == TXN_LESS    ? order < 0
           : s->sign == TXN_MOST    ? order <= 0
           : s->sign == TXN_MORE    ? order > 0
                                    : order >= 0;
}

static int get(const txn_cell *c, txn_step *s)
{
    free(s->result);
    s->result = c->there ? malloc(c->bytes + 1) : NULL;
    if (c->there && s->result == NULL) {
        return no_memory();
    }
    s->bytes = c->there ? c->bytes : 0;
    if (c->there) {
        memcpy(s->result, c->value, c->bytes);
    }
    return -1;
}

int txn_program_run(txn_program *p, const txn_step **failed)
{
    int code = -1;

    *failed = NULL;
    for (uint32_t i = 0; i < p->step_count && code < 0 && *failed == NULL; i++) {
        txn_step *s = &p->steps[i];
        txn_cell *c = &p->cells[s->cell];

        if (s->verb == TXN_GET) {
            code = get(c, s);
        } else if (s->verb == TXN_PUT) {
            code = set(c, s->value, s->bytes);
        } else if (s->verb == TXN_ADD) {
            code = add(c, s);
        } else if (s->verb == TXN_APPEND) {
            code = append(c, s);
        } else if (s->verb == TXN_DELETE) {
            c->changed = c->changed || c->there;
            c->there = false;
        } else if (!holds(c, s)) {
            *failed = s;
        }
    }
    for (uint32_t i = 0; i < p->cell_count && *failed != NULL; i++) {
        p->cells[i].changed = false;
    }
    return code;
}
