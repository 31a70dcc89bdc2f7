#include "command/symbols/symbols.h"

#include "command/symbols/object.h"
#include "foundation/base/array.h"
#include "foundation/base/json.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/path.h"
#include "foundation/os/rank/site.h"

#include <dlfcn.h>
#include <inttypes.h>

#define INLINED_MAX 16

typedef struct open_file {
    char *name; /* as in a site, with its build id */
    char *path;
    symbols_object *object; /* NULL: it cannot be read, or has changed */
    bool has_changed;
} open_file;

typedef char *demangler(const char *mangled, char *buffer, size_t *capacity, int *status);

struct cairn_symbols {
    open_file *files;
    size_t count, capacity;
    json_t *results; /* by site */
    void *cxx_library;
};

cairn_symbols *cairn_symbols_new(void)
{
    cairn_symbols *const symbols = calloc(1, sizeof *symbols);

    if (symbols != NULL) {
        symbols->results = json_object();
    }
    return symbols;
}

void cairn_symbols_free(cairn_symbols *symbols)
{
    if (symbols == NULL) {
        return;
    }
    for (size_t i = 0; i < symbols->count; i++) {
        symbols_object_close(symbols->files[i].object);
        free(symbols->files[i].name);
        free(symbols->files[i].path);
    }
    free(symbols->files);
    json_decref(symbols->results);
    free(symbols);
}

/* `name` is "PATH" or "PATH#BUILD". Returns NULL if there is no memory. */
static const open_file *file_named(cairn_symbols *symbols, const char *name)
{
    const char *const hash = strrchr(name, '#');
    const char *at = hash;
    uint64_t build = 0;

    for (size_t i = 0; i < symbols->count; i++) {
        if (strcmp(symbols->files[i].name, name) == 0) {
            return &symbols->files[i];
        }
    }
    const bool has_build = cairn_take_text(&at, "#") && cairn_take_hex(&at, &build) && *at == '\0' &&
                           at - hash == 1 + (2 * CAIRN_SITE_BUILD_BYTES);
    open_file file = {.name = strdup(name), .path = strndup(name, has_build ? (size_t)(hash - name) : strlen(name))};

    if (file.name == NULL || file.path == NULL ||
        !CAIRN_RESERVE(symbols->files, symbols->capacity, symbols->count + 1)) {
        free(file.name);
        free(file.path);
        return NULL;
    }
    file.object = symbols_object_open(file.path);
    file.has_changed = file.object != NULL && has_build && !symbols_object_is_build(file.object, build);
    if (file.has_changed) {
        symbols_object_close(file.object);
        file.object = NULL;
    }
    symbols->files[symbols->count] = file;
    return &symbols->files[symbols->count++];
}

/* Removes "(int, char) const" from a demangled name. */
static void cut_parameters(char *name)
{
    char *at = strrchr(name, ')');

    for (int depth = 0; at != NULL && at > name; at--) {
        depth += (*at == ')') - (*at == '(');
        if (depth == 0) {
            *at = '\0';
            return;
        }
    }
}

/* The name as the source has it: demangled, and without a compiler's suffix such as ".part.0". */
static json_t *function_name(cairn_symbols *symbols, const char *symbol)
{
    char *const plain = symbol == NULL ? NULL : strndup(symbol, strcspn(symbol, ".@"));
    char *demangled = NULL;

    if (plain != NULL && cairn_starts_with(plain, "_Z")) { /* a C++ program's host has this library */
        if (symbols->cxx_library == NULL) {
            symbols->cxx_library = dlopen("libstdc++.so.6", RTLD_LAZY);
        }
        void *const demangle = symbols->cxx_library == NULL ? NULL : dlsym(symbols->cxx_library, "__cxa_demangle");

        demangled = demangle == NULL ? NULL : ((demangler *)(uintptr_t)demangle)(plain, NULL, NULL, &(int){0});
    }
    if (demangled != NULL) {
        cut_parameters(demangled);
    }
    json_t *const name = plain == NULL ? json_null() : cairn_json_text(demangled != NULL ? demangled : plain);
    free(plain);
    free(demangled);
    return name;
}

/* The Fortran module is compiled into the program, so a rank takes its frames for the program's. */
static bool is_of_fortran_module(const char *symbol)
{
    return symbol != NULL && (cairn_starts_with(symbol, "__cairn_MOD_") ||
                              cairn_starts_with(symbol, "cairn_fortran_") || cairn_starts_with(symbol, "cairn_f_"));
}

/* Returns false after main, and after the main program of Fortran. */
static bool add_frames(cairn_symbols *symbols, const open_file *file, uint64_t offset, json_t *frames)
{
    symbols_place places[INLINED_MAX] = {0};
    const size_t count = file->object == NULL ? 1 : symbols_object_find(file->object, offset, places, INLINED_MAX);
    const char *const symbol = file->object == NULL ? NULL : symbols_object_symbol(file->object, offset);

    for (size_t i = 0; i < count && !is_of_fortran_module(symbol); i++) {
        const bool has_line = places[i].file != NULL && places[i].line > 0;

        (void)json_array_append_new(
            frames, json_pack("{s:o, s:o, s:o, s:o, s:I, s:b}", "function", function_name(symbols, places[i].function),
                              "file", has_line ? cairn_json_text(places[i].file) : json_null(), "line",
                              has_line ? json_integer(places[i].line) : json_null(), "object",
                              cairn_json_text(file->path), "offset", (json_int_t)offset, "changed", file->has_changed));
    }
    return symbol == NULL || (strcmp(symbol, "main") != 0 && strcmp(symbol, "MAIN__") != 0);
}

/* `items` is a site without its brackets, and is overwritten. */
static json_t *resolve(cairn_symbols *symbols, char *items)
{
    json_t *const frames = json_array();
    const char *called = NULL;
    const open_file *file = NULL;
    char *rest = NULL;

    for (char *item = strtok_r(items, "|", &rest); item != NULL; item = strtok_r(NULL, "|", &rest)) {
        char *const plus = strrchr(item, '+');
        const char *at = plus;
        const char *const name = item + (item[0] == '<');
        uint64_t offset;

        if (!cairn_take_text(&at, "+0x") || !cairn_take_hex(&at, &offset) || *at != '\0') {
            break;
        }
        *plus = '\0';
        file = name[0] == '\0' ? file : file_named(symbols, name);
        if (file == NULL || (name == item && !add_frames(symbols, file, offset, frames))) {
            break;
        }
        if (name != item && file->object != NULL) {
            called = symbols_object_symbol(file->object, offset);
        }
    }
    return json_pack("{s:o, s:o}", "called", function_name(symbols, called), "frames", frames);
}

const json_t *cairn_symbols_resolve(cairn_symbols *symbols, const char *site)
{
    const size_t length = strlen(site);
    const bool is_site = length >= 4 && cairn_starts_with(site, "[[") && strcmp(site + length - 2, "]]") == 0;

    if (json_object_get(symbols->results, site) == NULL) {
        char *const items = is_site ? strndup(site + 2, length - 4) : strdup("");

        (void)json_object_set_new_nocheck(symbols->results, site, items == NULL ? NULL : resolve(symbols, items));
        free(items);
    }
    return json_object_get(symbols->results, site);
}

static void print_frame(const json_t *frame, cairn_pack *out)
{
    const char *const function = json_string_value(json_object_get(frame, "function"));
    const char *const file = json_string_value(json_object_get(frame, "file"));
    const char *const object = json_string_value(json_object_get(frame, "object"));

    if (file != NULL) {
        cairn_pack_printf(out, "%s:%" JSON_INTEGER_FORMAT, cairn_path_base(file),
                          json_integer_value(json_object_get(frame, "line")));
    } else {
        cairn_pack_printf(out, "%s+0x%" PRIx64 "%s", object == NULL ? "" : cairn_path_base(object),
                          (uint64_t)json_integer_value(json_object_get(frame, "offset")),
                          json_is_true(json_object_get(frame, "changed")) ? " (rebuilt since)" : "");
    }
    if (function != NULL) {
        cairn_pack_printf(out, " in %s", function);
    }
}

void cairn_symbols_print(const json_t *frames, size_t max, cairn_pack *out)
{
    for (size_t i = 0; i < json_array_size(frames) && i < max; i++) {
        cairn_pack_printf(out, "%s", i == 0 ? "" : ", from ");
        print_frame(json_array_get(frames, i), out);
    }
}
