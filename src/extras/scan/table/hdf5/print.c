/* Elements of HDF5 columns as text: fields, parted and quoted as CSV is. */
#include "extras/scan/number/number.h"
#include "extras/scan/table/csv.h"
#include "extras/scan/table/hdf5/columns.h"
#include "foundation/base/array.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void put(hdf5_lines *l, const char *text, size_t bytes)
{
    if (!CAIRN_RESERVE(l->text, l->room, l->bytes + bytes)) {
        l->failed = true;
        return;
    }
    memcpy(l->text + l->bytes, text, bytes);
    l->bytes += bytes;
}

static void put_field(hdf5_lines *l, const char *text, size_t bytes)
{
    if (cairn_csv_is_plain(text, bytes, l->delimiter)) {
        put(l, text, bytes);
        return;
    }
    put(l, "\"", 1);
    for (const char *quote; (quote = memchr(text, '"', bytes)) != NULL;) {
        size_t some = (size_t)(quote - text) + 1;

        put(l, text, some);
        put(l, "\"", 1);
        text += some;
        bytes -= some;
    }
    put(l, text, bytes);
    put(l, "\"", 1);
}

/* A number that has no name is printed as it is. */
static void put_named(hdf5_lines *l, const hdf5_names *names, int64_t value)
{
    char text[CAIRN_NUMBER_TEXT];
    /* Mostly they are 0, 1, 2, ... */
    uint32_t i = value >= 0 && value < names->count && names->value[value] == value ? (uint32_t)value : 0;

    while (i < names->count && names->value[i] != value) {
        i++;
    }
    if (i < names->count) {
        put_field(l, names->name[i], strlen(names->name[i]));
    } else {
        put(l, text, cairn_whole_print(value, text));
    }
}

static cairn_i128 whole_of(const hdf5_column *c, const char *at)
{
    uint64_t element;

    memcpy(&element, at, sizeof element);
    return c->kind == HDF5_WHOLE ? (cairn_i128)(int64_t)element
                                 : (cairn_i128)(c->kept == 0 ? element : element & c->kept);
}

static double element_of(const hdf5_column *c, const char *at)
{
    double real;

    memcpy(&real, at, sizeof real);
    return c->kind == HDF5_REAL ? real : (double)whole_of(c, at);
}

/* 3 times 0.1 is 0.3 where scale and offset are short decimals. */
static double scaled_of(const hdf5_column *c, const char *at)
{
    double element = element_of(c, at);

    if (c->is_decimal && fabs(element) < 0x1p53) {
        return cairn_fixed_to_double(whole_of(c, at) * c->fixed_scale + c->fixed_offset);
    }
    return (c->bits > 0 ? cairn_double_widen(element, c->bits) : element) * c->scale + c->offset;
}

/* Its attributes say that this element is no value. */
static bool is_missing(const hdf5_column *c, const char *at)
{
    uint64_t element;

    if (c->no_text != NULL) {
        size_t bytes = strnlen(at, c->size);

        return bytes == strlen(c->no_text) && memcmp(at, c->no_text, bytes) == 0;
    }
    for (uint32_t i = 0; i < c->missing_count; i++) {
        memcpy(&element, at, sizeof element);
        if ((c->kept == 0 ? element : element & c->kept) == c->missing[i]) {
            return true;
        }
    }
    if (c->has_range) {
        double value = c->range_is_scaled ? scaled_of(c, at) : element_of(c, at);

        return value < c->valid_min || value > c->valid_max;
    }
    return false;
}

static void put_scaled(hdf5_lines *l, const hdf5_column *c, const char *at)
{
    char text[CAIRN_NUMBER_TEXT];
    double real = scaled_of(c, at);

    if (!isnan(real)) {
        cairn_double_print(real, text);
        put(l, text, strlen(text));
    }
}

static void put_value(hdf5_lines *l, const hdf5_column *c, const char *at)
{
    char text[CAIRN_NUMBER_TEXT] = "";
    const char *string = at;
    size_t bytes = c->size;
    uint64_t ends[2] = {c->from, 0};
    int64_t whole;
    uint64_t natural;
    double real;

    switch (c->kind) {
    case HDF5_WHOLE:
        memcpy(&whole, at, sizeof whole);
        put(l, text, cairn_whole_print(whole, text));
        break;
    case HDF5_NATURAL:
        memcpy(&natural, at, sizeof natural);
        natural = c->kept == 0 ? natural : natural & c->kept;
        put(l, text, (size_t)snprintf(text, sizeof text, "%llu", (unsigned long long)natural));
        break;
    case HDF5_REAL:
        memcpy(&real, at, sizeof real);
        real = c->bits > 0 ? cairn_double_widen(real, c->bits) : real;
        if (!isnan(real)) {
            cairn_double_print(real, text);
            put(l, text, strlen(text));
        }
        break;
    case HDF5_NAMED:
        memcpy(&whole, at, sizeof whole);
        put_named(l, &c->names, whole);
        break;
    case HDF5_VARIABLE:
        memcpy(&string, at, sizeof string);
        put_field(l, string == NULL ? "" : string, string == NULL ? 0 : strlen(string));
        break;
    case HDF5_FIXED:
        bytes = memchr(at, '\0', bytes) == NULL ? bytes : strlen(at);
        while (c->padded && bytes > 0 && at[bytes - 1] == ' ') {
            bytes--;
        }
        put_field(l, at, bytes);
        break;
    case HDF5_LONG:
        if (at > c->data) {
            memcpy(ends, at - sizeof ends[0], sizeof ends[0]);
        }
        memcpy(&ends[1], at, sizeof ends[1]);
        put_field(l, c->texts_at + (ends[0] - c->from), (size_t)(ends[1] - ends[0]));
        break;
    }
}

void hdf5_print_header(hdf5_lines *l, const hdf5_column *column, uint32_t count)
{
    char number[32];

    for (uint32_t i = 0; i < count; i++) {
        const hdf5_column *c = &column[i];

        for (uint32_t k = 0; k < c->width; k++) {
            if (i + k > 0) {
                put(l, &l->delimiter, 1);
            }
            if (c->fields != NULL) {
                put_field(l, c->fields[k], strlen(c->fields[k]));
            } else if (c->name != NULL) {
                put_field(l, c->name, strlen(c->name));
            } else {
                put(l, number, (size_t)snprintf(number, sizeof number, "c%u", k));
            }
        }
    }
    put(l, "\n", 1);
}

void hdf5_print_rows(hdf5_lines *l, const hdf5_table *table, uint64_t count)
{
    for (uint64_t row = 0; row < count; row++) {
        for (uint32_t i = 0; i < table->count; i++) {
            const hdf5_column *c = &table->column[i];

            for (uint32_t k = 0; k < c->width; k++) {
                if (i + k > 0) {
                    put(l, &l->delimiter, 1);
                }
                const char *at = c->data + ((size_t)row * c->width + k) * c->size;

                if (c->unwanted[k] || is_missing(c, at)) {
                    continue;
                }
                if (c->is_scaled) {
                    put_scaled(l, c, at);
                } else {
                    put_value(l, c, at);
                }
            }
        }
        put(l, "\n", 1);
    }
}
