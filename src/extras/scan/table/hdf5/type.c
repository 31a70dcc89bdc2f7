/* Types of HDF5 as values that can be printed. */
#include "extras/scan/table/hdf5/columns.h"

#include "extras/scan/table/csv.h"

#include <float.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { WIDEST_WHOLE = 8, ENUM_ROOM = 64 };

cairn_status hdf5_leave_out(hdf5_column *c, const char *format, ...)
{
    char text[400];
    va_list arguments;

    if (c->why != NULL) {
        return CAIRN_OK; /* one reason is enough */
    }
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    c->why = strdup(text);
    return c->why == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

/* ---------------------------------------------------------------- enumerations */

static cairn_status take_names(hdf5_column *c, hid_t type)
{
    int count = H5Tget_nmembers(type);
    hid_t whole = H5Tget_super(type);
    cairn_status status = CAIRN_OK;

    c->names.value = calloc((size_t)(count < 0 ? 0 : count) + 1, sizeof *c->names.value);
    c->names.name = calloc((size_t)(count < 0 ? 0 : count) + 1, sizeof *c->names.name);
    if (c->names.value == NULL || c->names.name == NULL) {
        status = CAIRN_E_NOMEM;
    }
    for (int i = 0; i < count && status == CAIRN_OK; i++) {
        char value[ENUM_ROOM] = {0};
        char *name = H5Tget_member_name(type, (unsigned)i);

        if (name != NULL && H5Tget_size(type) <= WIDEST_WHOLE && H5Tget_member_value(type, (unsigned)i, value) >= 0 &&
            H5Tconvert(whole, H5T_NATIVE_INT64, 1, value, NULL, H5P_DEFAULT) >= 0) {
            memcpy(&c->names.value[c->names.count], value, sizeof(int64_t));
            c->names.name[c->names.count] = strdup(name);
            status = c->names.name[c->names.count++] == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
        }
        (void)H5free_memory(name);
    }
    (void)H5Tclose(whole);
    return status;
}

/* PyTables writes booleans as bits, without names. */
static cairn_status take_booleans(hdf5_column *c)
{
    static const char *const names[] = {"FALSE", "TRUE"};

    c->names = (hdf5_names){.value = calloc(2, sizeof(int64_t)), .name = calloc(2, sizeof(char *))};
    for (int i = 0; i < 2 && c->names.value != NULL && c->names.name != NULL; i++) {
        c->names.value[i] = i;
        c->names.name[i] = strdup(names[i]);
        c->names.count += c->names.name[i] != NULL;
    }
    return c->names.count == 2 ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* ---------------------------------------------------------------- all of them */

/* Each element is an array: its values are columns. */
static cairn_status take_array(hdf5_column *c, hid_t type)
{
    hid_t base = H5Tget_super(type);
    hsize_t length = 0;
    cairn_status status = CAIRN_OK;

    if (H5Tget_array_ndims(type) == 1 && H5Tget_array_dims2(type, &length) == 1 && length > 0 &&
        length <= CAIRN_COLUMNS_MAX && H5Tget_class(base) != H5T_ARRAY) {
        status = hdf5_take_type(c, base);
    } else {
        status = hdf5_leave_out(c, "holds arrays of several dimensions, or too long ones");
    }
    if (status == CAIRN_OK && c->why == NULL) {
        hid_t element = c->memory;

        c->memory = H5Tarray_create2(element, 1, &length);
        c->width = (uint32_t)length;
        c->is_array = true;
        (void)H5Tclose(element);
    }
    (void)H5Tclose(base);
    return status;
}

static cairn_status take_string(hdf5_column *c, hid_t type)
{
    c->kind = H5Tis_variable_str(type) > 0 ? HDF5_VARIABLE : HDF5_FIXED;
    c->memory = H5Tcopy(type);
    c->padded = H5Tget_strpad(type) == H5T_STR_SPACEPAD;
    c->size = c->kind == HDF5_VARIABLE ? sizeof(char *) : H5Tget_size(type);
    return CAIRN_OK;
}

int hdf5_short_bits(hid_t type)
{
    size_t mantissa = 0;
    bool is_float = H5Tget_class(type) == H5T_FLOAT && H5Tget_fields(type, NULL, NULL, NULL, NULL, &mantissa) >= 0;

    return is_float && mantissa < FLT_MANT_DIG ? (int)mantissa + 1 : 0;
}

cairn_status hdf5_take_type(hdf5_column *c, hid_t type)
{
    H5T_class_t class = H5Tget_class(type);

    c->size = WIDEST_WHOLE;
    switch (class) {
    case H5T_INTEGER:
        if (H5Tget_size(type) > WIDEST_WHOLE) {
            return hdf5_leave_out(c, "holds integers of more than 64 bits");
        }
        c->kind = H5Tget_sign(type) == H5T_SGN_NONE ? HDF5_NATURAL : HDF5_WHOLE;
        c->memory = H5Tcopy(c->kind == HDF5_NATURAL ? H5T_NATIVE_UINT64 : H5T_NATIVE_INT64);
        return CAIRN_OK;
    case H5T_FLOAT:
        c->kind = HDF5_REAL;
        c->bits = hdf5_short_bits(type);
        c->memory = H5Tcopy(H5T_NATIVE_DOUBLE);
        return CAIRN_OK;
    case H5T_STRING:
        return take_string(c, type);
    case H5T_ENUM:
        c->kind = HDF5_NAMED;
        c->memory = H5Tcopy(H5T_NATIVE_INT64);
        return take_names(c, type);
    case H5T_BITFIELD:
        if (H5Tget_size(type) > WIDEST_WHOLE) {
            return hdf5_leave_out(c, "holds more than 64 bits in an element");
        }
        c->kind = H5Tget_size(type) == 1 ? HDF5_NAMED : HDF5_NATURAL;
        c->memory = H5Tcopy(H5T_NATIVE_B64);
        return c->kind == HDF5_NAMED ? take_booleans(c) : CAIRN_OK;
    case H5T_ARRAY:
        return take_array(c, type);
    case H5T_REFERENCE:
        return hdf5_leave_out(c, "holds references to other data, and neither numbers nor text");
    case H5T_OPAQUE:
        return hdf5_leave_out(c, "holds bytes of a kind that only its writer knows (opaque), neither numbers nor text");
    case H5T_VLEN:
        return hdf5_leave_out(c, "holds lists of different lengths, neither numbers nor text");
    case H5T_TIME:
        return hdf5_leave_out(c, "holds times of HDF5's own type, which it cannot convert: neither numbers nor text");
    default:
        return hdf5_leave_out(c, "holds neither numbers nor text");
    }
}
