/* cairn kv: helpers of all commands. Results go to standard output, failures to standard error. */
#include "extras/tables/cli/kv/kv.h"

#include "foundation/base/parse.h"

#include <errno.h>

int kv_word_index(const char *word, const char *list)
{
    for (int index = 1; *list != '\0'; index++) {
        const size_t length = strcspn(list, " ");

        if (length == strlen(word) && strncmp(list, word, length) == 0) {
            return index;
        }
        list += length + strspn(list + length, " ");
    }
    return 0;
}

int kv_report(int code, const char *format, ...)
{
    cairn_pack message = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&message, format, arguments);
    va_end(arguments);
    const char *text = cairn_pack_string(&message);

    fprintf(stderr, "cairn: kv: %s\n", text != NULL ? text : "out of memory");
    free(message.data);
    return code;
}

int kv_fail(const kv *k, const char *subject)
{
    const cairn_status status = k->error.status;

    if (status == CAIRN_E_NOT_FOUND) { /* no job: the text names DIR */
        return kv_report(CAIRN_EXIT_GAVE_UP, "%s", k->error.text);
    }
    return kv_report(status == CAIRN_E_MISMATCH ? CAIRN_EXIT_DAMAGED : cairn_exit_code(status), "%s%s%s", subject,
                     subject[0] == '\0' ? "" : ": ", k->error.text);
}

void kv_print_bytes(const void *data, size_t bytes)
{
    if (bytes > 0) {
        (void)fwrite(data, 1, bytes, stdout);
    }
}

int kv_flush(int code)
{
    return fflush(stdout) == 0 && ferror(stdout) == 0
               ? code
               : kv_report(CAIRN_EXIT_IO, "standard output: %s", strerror(errno));
}

int kv_print_json(json_t *object, int code)
{
    if (object == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "out of memory");
    }
    if (json_dumpf(object, stdout, JSON_COMPACT) == 0) {
        (void)putchar('\n');
    }
    json_decref(object);
    return kv_flush(code);
}

void kv_json_number(json_t *object, const char *name, uint64_t value)
{
    (void)json_object_set_new(object, name, json_integer((json_int_t)value));
}

void kv_json_bool(json_t *object, const char *name, bool value)
{
    (void)json_object_set_new(object, name, json_boolean(value));
}

void kv_json_text(json_t *object, const char *name, const char *text)
{
    cairn_json_bytes(object, name, text, strlen(text));
}

void kv_json_guess(json_t *object, const char *name, const void *text, size_t bytes)
{
    char digits[19] = ""; /* so many always fit a JSON integer */
    const char *at = digits;
    uint64_t number;

    if (bytes > 0 && bytes < sizeof digits) {
        memcpy(digits, text, bytes);
    }
    if (cairn_take_u64(&at, &number) && at == digits + bytes) {
        kv_json_number(object, name, number);
    } else {
        cairn_json_bytes(object, name, text, bytes);
    }
}
