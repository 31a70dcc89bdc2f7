/* cairn kv txn: a list is a value in JSON, an array of texts. A missing key is an empty list. */
#include "cli/kv/txn.h"

#include <stdlib.h>
#include <string.h>

json_t *txn_list_of(const txn_cell *c)
{
    json_t *list = c->there ? json_loadb(c->value, c->bytes, 0, NULL) : NULL;
    bool good = json_is_array(list);

    for (size_t i = 0; good && i < json_array_size(list); i++) {
        good = json_is_string(json_array_get(list, i));
    }
    if (!good) {
        json_decref(list);
    }
    return good ? list : NULL;
}

bool txn_is_element(const char *text)
{
    json_t *element = json_string(text);
    bool good = element != NULL;

    json_decref(element);
    return good;
}

char *txn_list_with(const txn_cell *c, const char *element, const char **why)
{
    json_t *list = c->there ? txn_list_of(c) : json_array();
    char *value = NULL;

    *why = c->there && list == NULL ? "its value is no list" : "out of memory";
    if (list != NULL && json_array_append_new(list, json_string(element)) == 0) {
        value = json_dumps(list, JSON_COMPACT);
    }
    json_decref(list);
    if (value != NULL && strlen(value) > TB_VALUE_MAX) {
        *why = "a list has at most 32768 bytes";
        free(value);
        return NULL;
    }
    return value;
}

json_t *txn_appended(const txn_program *program, uint32_t cell)
{
    json_t *list = NULL;

    for (uint32_t i = 0; i < program->step_count; i++) {
        const txn_step *s = &program->steps[i];

        if (s->cell != cell || s->verb == TXN_GET || s->verb == TXN_IF) {
            continue;
        }
        if (s->verb != TXN_APPEND) {
            json_decref(list);
            return NULL;
        }
        list = list == NULL ? json_array() : list;
        (void)json_array_append_new(list, json_string(s->value));
    }
    return list;
}
