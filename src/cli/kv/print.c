/* cairn kv: keys and values on standard output. */
#include "cli/kv/kv.h"

#include "base/json.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void kv_print_bytes(const void *data, size_t bytes)
{
    if (bytes > 0) {
        (void)fwrite(data, 1, bytes, stdout);
    }
}

void kv_json_bytes(json_t *object, const char *name, const void *data, size_t bytes)
{
    cairn_json_bytes(object, name, data, bytes);
}

void kv_json_number(json_t *object, const char *name, uint64_t value)
{
    (void)json_object_set_new(object, name, json_integer((json_int_t)value));
}

json_t *kv_json(const cairn_kv *entry)
{
    json_t *object = json_object();

    if (object != NULL) {
        kv_json_bytes(object, "key", entry->key, strlen(entry->key));
        kv_json_bytes(object, "value", entry->value, entry->bytes);
        kv_json_number(object, "created", entry->created);
        kv_json_number(object, "modified", entry->modified);
        kv_json_number(object, "version", entry->version);
        kv_json_number(object, "lease", entry->lease);
    }
    return object;
}

int kv_flush(int code)
{
    cairn_error error;

    if (fflush(stdout) == 0 && ferror(stdout) == 0) {
        return code;
    }
    (void)cairn_fail(&error, CAIRN_E_IO, "standard output: %s", strerror(errno));
    return cairn_cli_fail("kv", &error);
}

int kv_print_json(json_t *object, int code)
{
    cairn_error error;

    if (object == NULL) {
        (void)cairn_fail(&error, CAIRN_E_NOMEM, "out of memory");
        return cairn_cli_fail("kv", &error);
    }
    if (json_dumpf(object, stdout, JSON_COMPACT) == 0) {
        (void)putchar('\n');
    }
    json_decref(object);
    return kv_flush(code);
}
