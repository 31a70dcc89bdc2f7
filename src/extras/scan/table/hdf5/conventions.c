/* What writers of HDF5 files say of a column in attributes.
 *
 * netCDF (CF): elements equal to _FillValue or missing_value are missing, and numbers are element *
 * scale_factor + add_offset. With _Unsigned = "true" whole numbers are unsigned, whatever their
 * type. Without _FillValue the netCDF library fills with a value of its own, which the dataset
 * knows. Elements outside of valid_range, valid_min and valid_max are missing too. `units` and
 * `calendar` say which times the numbers count.
 *
 * MATLAB: MATLAB_class is "char" where numbers are the characters of a text.
 *
 * pandas: missing values, and the names of columns that it has put together. Its tables
 * (format="table") keep all columns of a type in one member, "values_block_0", as an array; the
 * attribute "values_block_0_kind" of the dataset is the list of their names as Python 2's pickle
 * wrote it, in text: ( l p 0 \n V NAME \n p 1 \n a V NAME \n p 2 \n a . V and S are texts, I and L
 * whole numbers, p and g put into and get from a memory of texts, a appends. */
#include "extras/scan/table/hdf5/columns.h"

#include "extras/scan/number/number.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { LIST_BYTES_MAX = 1 << 20, NAME_ROOM = 512 };

/* The attribute as text, which is to be freed; NULL: there is none. */
static char *read_attribute(hid_t dataset, const char *name)
{
    hid_t attribute = H5Aexists(dataset, name) > 0 ? H5Aopen(dataset, name, H5P_DEFAULT) : H5I_INVALID_HID;
    hid_t type = attribute < 0 ? H5I_INVALID_HID : H5Aget_type(attribute);
    hid_t space = attribute < 0 ? H5I_INVALID_HID : H5Aget_space(attribute);
    char *text = NULL;

    if (attribute < 0) {
        return NULL;
    }
    if (H5Tget_class(type) == H5T_STRING && H5Tis_variable_str(type) == 0 && H5Tget_size(type) <= LIST_BYTES_MAX &&
        H5Sget_simple_extent_npoints(space) == 1) {
        text = calloc(1, H5Tget_size(type) + 1);
        if (text != NULL && H5Aread(attribute, type, text) < 0) {
            text[0] = '\0';
        }
    } else if (H5Tget_class(type) == H5T_STRING && H5Tis_variable_str(type) > 0 &&
               H5Sget_simple_extent_npoints(space) == 1) {
        char *made = NULL;

        text = H5Aread(attribute, type, (void *)&made) >= 0 && made != NULL ? strdup(made) : NULL;
        (void)H5free_memory(made);
    }
    (void)H5Sclose(space);
    (void)H5Tclose(type);
    (void)H5Aclose(attribute);
    return text;
}

/* An attribute of up to `room` numbers of 8 bytes in memory. Returns how many there are. */
static uint32_t read_numbers(hid_t dataset, const char *name, hid_t as, void *values, uint32_t room)
{
    hid_t attribute = H5Aexists(dataset, name) > 0 ? H5Aopen(dataset, name, H5P_DEFAULT) : H5I_INVALID_HID;
    hid_t type = attribute < 0 ? H5I_INVALID_HID : H5Aget_type(attribute);
    hid_t space = attribute < 0 ? H5I_INVALID_HID : H5Aget_space(attribute);
    uint32_t found = 0;

    if (attribute >= 0) {
        H5T_class_t class = H5Tget_class(type);
        hssize_t count = H5Sget_simple_extent_npoints(space);

        if ((class == H5T_INTEGER || class == H5T_FLOAT) && count > 0 && count <= (hssize_t)room &&
            H5Aread(attribute, as, values) >= 0) {
            found = (uint32_t)count;
        }
        (void)H5Sclose(space);
        (void)H5Tclose(type);
        (void)H5Aclose(attribute);
    }
    return found;
}

/* The netCDF library wrote it, and has filled with its own value what nobody wrote: not bytes, of
 * which all values are used. */
static bool has_own_filling(const hdf5_column *c, void *value)
{
    hid_t file = H5Iget_file_id(c->dataset), list = H5Dget_create_plist(c->dataset), type = H5Dget_type(c->dataset);
    H5D_fill_value_t defined = H5D_FILL_VALUE_UNDEFINED;
    bool has = H5Aexists_by_name(file, "/", "_NCProperties", H5P_DEFAULT) > 0 && H5Tget_size(type) > 1 &&
               H5Pfill_value_defined(list, &defined) >= 0 && defined == H5D_FILL_VALUE_USER_DEFINED &&
               H5Pget_fill_value(list, c->memory, value) >= 0;

    (void)H5Tclose(type);
    (void)H5Pclose(list);
    (void)H5Fclose(file);
    return has;
}

/* Whole numbers that are meant without a sign. */
static void take_unsigned(hdf5_column *c)
{
    char *text = c->kind == HDF5_WHOLE ? read_attribute(c->dataset, "_Unsigned") : NULL;

    if (text != NULL && strcasecmp(text, "true") == 0) {
        hid_t type = H5Dget_type(c->dataset);
        size_t bytes = H5Tget_size(type);

        c->kind = HDF5_NATURAL;
        c->kept = bytes >= sizeof c->kept ? UINT64_MAX : (UINT64_C(1) << 8 * bytes) - 1;
        (void)H5Tclose(type);
    }
    free(text);
}

/* The numbers of an attribute, whatever type its writer gave it. */
typedef struct attribute_numbers {
    uint32_t count;
    double value[HDF5_MISSING_MAX];
    bool is_whole; /* of an integer type: then */
    bool is_signed;
    uint64_t whole[HDF5_MISSING_MAX]; /* has all their bits */
} attribute_numbers;

/* A float counts as its shortest decimal. Some writers put a number into a string. */
static attribute_numbers read_any_numbers(hid_t dataset, const char *name)
{
    attribute_numbers found = {0};

    if (H5Aexists(dataset, name) <= 0) {
        return found;
    }
    hid_t attribute = H5Aopen(dataset, name, H5P_DEFAULT);
    hid_t type = H5Aget_type(attribute);
    int bits = hdf5_short_bits(type);
    char *text = read_attribute(dataset, name);
    cairn_number number = cairn_number_parse(text == NULL ? "" : text, text == NULL ? 0 : strlen(text));

    found.count = read_numbers(dataset, name, H5T_NATIVE_DOUBLE, found.value, HDF5_MISSING_MAX);
    for (uint32_t i = 0; i < found.count && bits > 0; i++) {
        found.value[i] = cairn_double_widen(found.value[i], bits);
    }
    found.is_whole = H5Tget_class(type) == H5T_INTEGER;
    found.is_signed = found.is_whole && H5Tget_sign(type) != H5T_SGN_NONE;
    if (found.is_whole) {
        (void)read_numbers(dataset, name, found.is_signed ? H5T_NATIVE_INT64 : H5T_NATIVE_UINT64, found.whole,
                           HDF5_MISSING_MAX);
    } else if (number.kind != CAIRN_NUMBER_NONE) {
        found.value[found.count++] =
            number.kind == CAIRN_NUMBER_WIDE ? number.wide : cairn_fixed_to_double(number.fixed);
    }
    free(text);
    (void)H5Tclose(type);
    (void)H5Aclose(attribute);
    return found;
}

/* The nearest number with a mantissa of so many bits; 0: those of a double. */
static double narrow(double value, int bits)
{
    int exponent;

    if (bits == 0 || !isfinite(value)) {
        return value;
    }
    double mantissa = nearbyint(ldexp(frexp(value, &exponent), bits));

    return ldexp(mantissa, exponent - bits);
}

static void add_missing(hdf5_column *c, const void *element)
{
    if (c->missing_count < HDF5_MISSING_MAX - 1) {
        memcpy(&c->missing[c->missing_count++], element, sizeof c->missing[0]);
    }
}

/* 1e20 as a float and as a double differ, and writers mix them up: both are missing. */
static void take_missing(hdf5_column *c, const char *name)
{
    const attribute_numbers said = read_any_numbers(c->dataset, name);

    for (uint32_t i = 0; i < said.count; i++) {
        double value = said.value[i];

        if (c->kind == HDF5_REAL) {
            double own = narrow(value, c->bits);
            double single = narrow(value, FLT_MANT_DIG);

            add_missing(c, &own);
            if (c->bits == 0 && single != own && cairn_double_widen(single, FLT_MANT_DIG) == value) {
                add_missing(c, &single);
            }
        } else if (said.is_whole) {
            add_missing(c, &said.whole[i]);
        } else if (value == trunc(value) && fabs(value) < 0x1p63) {
            add_missing(c, &(int64_t){(int64_t)value});
        }
    }
}

/* The range is of the elements. Some writers (NCEP) give that of packed integers as the numbers that
 * they stand for: it is of a floating point type then, and has a fraction or goes with an offset. */
static void take_bound(hdf5_column *c, const attribute_numbers *said, uint32_t i, double *bound)
{
    if (i < said->count) {
        c->has_range = true;
        c->range_is_scaled = c->range_is_scaled || (c->is_scaled && c->kind != HDF5_REAL && !said->is_whole &&
                                                    (c->offset != 0 || said->value[i] != trunc(said->value[i])));
        *bound = c->kept != 0 && said->is_signed ? (double)(said->whole[i] & c->kept) : narrow(said->value[i], c->bits);
    }
}

static void take_range(hdf5_column *c)
{
    const attribute_numbers range = read_any_numbers(c->dataset, "valid_range");
    const attribute_numbers low = read_any_numbers(c->dataset, "valid_min");
    const attribute_numbers high = read_any_numbers(c->dataset, "valid_max");

    c->valid_min = -INFINITY;
    c->valid_max = INFINITY;
    take_bound(c, range.count == 2 ? &range : &low, 0, &c->valid_min);
    take_bound(c, range.count == 2 ? &range : &high, range.count == 2, &c->valid_max);
    c->has_range = c->has_range && c->valid_min <= c->valid_max;
}

static bool is_decimal(double value, int64_t *fixed)
{
    char text[CAIRN_NUMBER_TEXT];

    cairn_double_print(value, text);
    cairn_number number = cairn_number_parse(text, strlen(text));

    *fixed = number.fixed;
    return number.kind == CAIRN_NUMBER_FIXED;
}

static void take_scale(hdf5_column *c)
{
    const attribute_numbers scale = read_any_numbers(c->dataset, "scale_factor");
    const attribute_numbers offset = read_any_numbers(c->dataset, "add_offset");

    c->is_scaled = scale.count == 1 || offset.count == 1;
    c->scale = scale.count == 1 ? scale.value[0] : 1;
    c->offset = offset.count == 1 ? offset.value[0] : 0;
    c->is_decimal = c->is_scaled && c->kind != HDF5_REAL && is_decimal(c->scale, &c->fixed_scale) &&
                    is_decimal(c->offset, &c->fixed_offset);
}

static void take_units(hdf5_column *c)
{
    char *units = read_attribute(c->dataset, "units");
    char *calendar = units == NULL ? NULL : read_attribute(c->dataset, "calendar");

    if (units != NULL && cairn_time_unit_parse(units, calendar, &c->unit)) {
        c->bits = 0; /* 86400.5 days is exact; its shortest decimal may be minutes off */
    }
    free(units);
    free(calendar);
}

bool hdf5_is_chars(hid_t dataset)
{
    hid_t type = H5Dget_type(dataset), space = H5Dget_space(dataset);
    hsize_t shape[H5S_MAX_RANK];
    int rank = H5Sget_simple_extent_dims(space, shape, NULL);
    bool is = H5Tget_class(type) == H5T_STRING && H5Tis_variable_str(type) == 0 && H5Tget_size(type) == 1 && rank > 1 &&
              shape[rank - 1] > 0 && shape[rank - 1] <= LIST_BYTES_MAX && H5Aexists(dataset, "DIMENSION_LIST") > 0;

    (void)H5Sclose(space);
    (void)H5Tclose(type);
    return is;
}

bool hdf5_is_bare_dimension(hid_t dataset)
{
    static const char bare[] = "This is a netCDF dimension but not a netCDF variable";
    char *name = read_attribute(dataset, "NAME");
    bool is = name != NULL && strncmp(name, bare, sizeof bare - 1) == 0;

    free(name);
    return is;
}

cairn_status hdf5_take_conventions(hdf5_column *c)
{
    char *class = read_attribute(c->dataset, "MATLAB_class");
    bool is_text = class != NULL && strcmp(class, "char") == 0;

    free(class);
    if (is_text) {
        return hdf5_leave_out(c, "is a MATLAB string, which has a number for each character");
    }
    if (c->why != NULL || c->is_array || (c->kind != HDF5_WHOLE && c->kind != HDF5_NATURAL && c->kind != HDF5_REAL)) {
        return CAIRN_OK;
    }
    take_missing(c, "_FillValue");
    take_missing(c, "missing_value");
    if (H5Aexists(c->dataset, "_FillValue") <= 0) {
        c->missing_count += has_own_filling(c, &c->missing[c->missing_count]);
    }
    take_unsigned(c);
    for (uint32_t i = 0; i < c->missing_count && c->kept != 0; i++) {
        c->missing[i] &= c->kept;
    }
    take_scale(c);
    take_range(c);
    take_units(c);
    return CAIRN_OK;
}

/* Of the group that the dataset is in. */
static char *read_above(hid_t dataset, const char *name)
{
    char path[4096];
    ssize_t length = H5Iget_name(dataset, path, sizeof path);
    char *slash = length > 0 && (size_t)length < sizeof path ? strrchr(path, '/') : NULL;
    char *text = NULL;

    if (slash != NULL) {
        slash[slash == path] = '\0';
        hid_t file = H5Iget_file_id(dataset), group = H5Oopen(file, path, H5P_DEFAULT);

        if (group >= 0) {
            text = read_attribute(group, name);
            (void)H5Oclose(group);
        }
        (void)H5Fclose(file);
    }
    return text;
}

/* The value of each row of a small table, as text; *count: how many. NULL: there are none. */
static char **read_values(hid_t file, const char *path, uint32_t *count)
{
    hid_t dataset = H5Dopen2(file, path, H5P_DEFAULT);
    hid_t type = dataset < 0 ? H5I_INVALID_HID : H5Dget_type(dataset), space = H5I_INVALID_HID;
    int member = type < 0 || H5Tget_class(type) != H5T_COMPOUND ? -1 : H5Tget_member_index(type, "values");
    hid_t own = member < 0 ? H5I_INVALID_HID : H5Tget_member_type(type, (unsigned)member), one = H5I_INVALID_HID;
    H5T_class_t class = own < 0 ? H5T_NO_CLASS : H5Tget_class(own);
    hid_t as = class == H5T_INTEGER ? H5T_NATIVE_INT64 : class == H5T_FLOAT ? H5T_NATIVE_DOUBLE : own;
    size_t size = own < 0 ? 0 : H5Tget_size(as);
    char **values = NULL, *read = NULL;
    hssize_t rows = 0;

    *count = 0;
    if (size > 0 && (class != H5T_STRING || H5Tis_variable_str(own) == 0) && class != H5T_NO_CLASS) {
        space = H5Dget_space(dataset);
        rows = H5Sget_simple_extent_npoints(space);
        one = H5Tcreate(H5T_COMPOUND, size);
        values = rows <= 0 || rows > INT32_MAX ? NULL : calloc((size_t)rows, sizeof *values);
        read = values == NULL ? NULL : calloc((size_t)rows, size);
    }
    if (read != NULL && H5Tinsert(one, "values", 0, as) >= 0 &&
        H5Dread(dataset, one, H5S_ALL, H5S_ALL, H5P_DEFAULT, read) >= 0) {
        for (; *count < rows; ++*count) {
            const char *at = read + *count * size;
            char text[CAIRN_NUMBER_TEXT] = "";
            int64_t whole;
            double real;

            if (class == H5T_INTEGER) {
                memcpy(&whole, at, sizeof whole);
                text[cairn_whole_print(whole, text)] = '\0';
            } else if (class == H5T_FLOAT) {
                memcpy(&real, at, sizeof real);
                cairn_double_print(real, text);
            }
            values[*count] = class == H5T_STRING ? strndup(at, size) : strdup(text);
            if (values[*count] == NULL) {
                break;
            }
        }
    }
    free(read);
    hid_t types[] = {one, own, type};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        (void)(types[i] < 0 ? 0 : H5Tclose(types[i]));
    }
    (void)(space < 0 ? 0 : H5Sclose(space));
    (void)(dataset < 0 ? 0 : H5Dclose(dataset));
    return values;
}

/* A categorical column is numbers, whose names are in a table beside it; -1 is no value. */
static cairn_status take_categories(hdf5_column *c, const char *member)
{
    char path[4096];
    ssize_t length = H5Iget_name(c->dataset, path, sizeof path);
    char *slash = length > 0 && (size_t)length < sizeof path ? strrchr(path, '/') : NULL;
    size_t room = slash == NULL ? 0 : sizeof path - (size_t)(slash - path);

    if (slash != NULL && (size_t)snprintf(slash, room, "/meta/%s/meta/table", member) < room) {
        hid_t file = H5Iget_file_id(c->dataset);

        c->names.name = read_values(file, path, &c->names.count);
        (void)H5Fclose(file);
    }
    c->names.value = calloc((size_t)c->names.count + 1, sizeof *c->names.value);
    for (uint32_t i = 0; i < c->names.count && c->names.value != NULL; i++) {
        c->names.value[i] = i;
    }
    c->kind = HDF5_NAMED;
    c->missing[c->missing_count++] = UINT64_MAX;
    return c->names.value == NULL ? CAIRN_E_NOMEM
           : c->names.count == 0  ? hdf5_leave_out(c, "holds categories of pandas, whose names are not found")
                                  : CAIRN_OK;
}

/* "datetime64[us, UTC]"; without a unit it is nanoseconds. The numbers are UTC in any case. */
static cairn_time_unit pandas_unit(const char *type)
{
    const char *bracket = strchr(type, '[');
    cairn_time_unit unit = {0};
    char units[40];

    (void)snprintf(units, sizeof units, "%.*s since 1970-01-01", bracket == NULL ? 2 : (int)strcspn(bracket + 1, ",]"),
                   bracket == NULL ? "ns" : bracket + 1);
    return strncmp(type, "datetime64", 10) == 0 && cairn_time_unit_parse(units, NULL, &unit) ? unit
                                                                                             : (cairn_time_unit){0};
}

/* NaT is the lowest whole number, and None a text. */
cairn_status hdf5_take_pandas(hdf5_column *c, const char *member)
{
    char attribute[NAME_ROOM];
    bool is_index = strcmp(member, "index") == 0;

    if (c->why != NULL) {
        return CAIRN_OK;
    }
    if (c->kind == HDF5_FIXED) {
        char *type = read_above(c->dataset, "pandas_type");

        c->no_text = type == NULL ? NULL : read_above(c->dataset, "nan_rep");
        free(type);
    }
    if (c->kind == HDF5_WHOLE && (size_t)snprintf(attribute, sizeof attribute, "%s_%s", member,
                                                  is_index ? "kind" : "dtype") < sizeof attribute) {
        char *type = read_attribute(c->dataset, attribute);

        if (type != NULL && (strncmp(type, "datetime", 8) == 0 || strncmp(type, "timedelta", 9) == 0)) {
            c->missing[c->missing_count++] = (uint64_t)INT64_MIN;
            c->unit = pandas_unit(type);
        }
        free(type);
    }
    if (c->kind == HDF5_WHOLE && (size_t)snprintf(attribute, sizeof attribute, "%s_meta", member) < sizeof attribute) {
        char *meta = read_attribute(c->dataset, attribute);
        bool is_category = meta != NULL && strcmp(meta, "category") == 0;

        free(meta);
        return is_category ? take_categories(c, member) : CAIRN_OK;
    }
    return CAIRN_OK;
}

bool hdf5_is_fixed_pandas(hid_t group)
{
    char *type = read_attribute(group, "pandas_type");
    bool is = type != NULL && (strcmp(type, "frame") == 0 || strcmp(type, "series") == 0);

    free(type);
    return is;
}

/* The next text of the list, and what is behind it; NULL: it ends, or has something else. Names
 * that a memory gives are not looked up: then there are too few. */
static const char *next_name(const char *at, char name[NAME_ROOM])
{
    while (*at == '(' || *at == 'l' || *at == 'a' || *at == 'p') {
        at = *at == 'p' ? strchr(at, '\n') : at;
        if (at == NULL) {
            return NULL;
        }
        at++;
    }
    const char *end = strchr(at, '\n');
    size_t bytes = end == NULL ? 0 : (size_t)(end - at) - 1;

    if (end == NULL || strchr("VSIL", *at) == NULL || *at == '\0' || bytes >= NAME_ROOM ||
        memchr(at, '\\', bytes + 1) != NULL) {
        return NULL;
    }
    memcpy(name, at + 1, bytes);
    name[bytes] = '\0';
    if (*at == 'S' && bytes >= 2) { /* in quotes */
        memmove(name, name + 1, bytes - 2);
        name[bytes - 2] = '\0';
    } else if (*at == 'L' && bytes >= 1) {
        name[bytes - 1] = '\0';
    }
    return end + 1;
}

cairn_status hdf5_name_fields(hdf5_column *c)
{
    char attribute[NAME_ROOM], name[NAME_ROOM];
    bool fits = (size_t)snprintf(attribute, sizeof attribute, "%s_kind", c->name) < sizeof attribute;
    char *list = fits && strncmp(c->name, "values_block_", 13) == 0 ? read_attribute(c->dataset, attribute) : NULL;
    const char *at = list;
    uint32_t named = 0;

    c->fields = calloc(c->width, sizeof *c->fields);
    while (c->fields != NULL && at != NULL && named < c->width && (at = next_name(at, name)) != NULL) {
        c->fields[named] = strdup(name);
        named += c->fields[named] != NULL;
    }
    free(list);
    for (uint32_t i = 0; c->fields != NULL && named < c->width && i < c->width; i++) {
        free(c->fields[i]);
        (void)snprintf(name, sizeof name, c->width == 1 ? "%.480s" : "%.480s.%u", c->name, i);
        c->fields[i] = strdup(name);
        if (c->fields[i] == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    return c->fields == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}
