/* Files as h5py, PyTables, pandas, netCDF-4 and MATLAB write them: what is a table in them, how
 * their types read, and what is said of columns that cannot be read. */
#include "extras/scan/table/hdf5/text.h"
#include "support/snapshots.h"
#include "support/unit.h"

#include <hdf5.h>

static char folder[PATH_ROOM];
static char file[PATH_ROOM + 32];
static char text[1 << 16];
static cairn_error error;
static hid_t id;

static void begin(void)
{
    sample_folder(folder);
    (void)snprintf(file, sizeof file, "%s/table.h5", folder);
    id = H5Fcreate(file, H5F_ACC_TRUNC, H5P_DEFAULT, H5P_DEFAULT);
}

static void end(void)
{
    CU_ASSERT_EQUAL(H5Fget_obj_count((hid_t)H5F_OBJ_ALL, H5F_OBJ_ALL), 0); /* HDF5 holds nothing */
    sample_remove(folder);
}

/* All that is inside, of these columns ("101": the first and the third) or, with NULL, of those
 * that can be read. */
static cairn_status read_columns(const char *inside, const char *columns)
{
    cairn_hdf5_text *t = NULL;
    bool wanted[64] = {false};
    size_t got = 0;
    cairn_status status = cairn_hdf5_text_open(&t, file, inside, ',', 0, UINT64_MAX, &error);

    for (size_t i = 0; columns != NULL && columns[i] != '\0'; i++) {
        wanted[i] = columns[i] == '1';
    }
    if (status == CAIRN_OK && columns != NULL) {
        cairn_hdf5_text_want(t, wanted);
    }
    if (status == CAIRN_OK) {
        status = cairn_hdf5_text_read(t, text, sizeof text - 1, &got, &error);
    }
    text[got] = '\0';
    cairn_hdf5_text_close(t);
    return status;
}

/* data: NULL, nothing is written. list: how it is stored, and is closed. */
static void put_listed(hid_t where, const char *name, hid_t type, int rank, const hsize_t *shape, hid_t list,
                       const void *data)
{
    hid_t space = rank == 0 ? H5Screate(H5S_SCALAR) : H5Screate_simple(rank, shape, NULL);
    hid_t dataset = H5Dcreate2(where, name, type, space, H5P_DEFAULT, list, H5P_DEFAULT);

    CU_ASSERT(dataset >= 0 && (data == NULL || H5Dwrite(dataset, type, H5S_ALL, H5S_ALL, H5P_DEFAULT, data) >= 0));
    (void)H5Dclose(dataset);
    (void)H5Sclose(space);
    (void)H5Pclose(list);
}

static void put(hid_t where, const char *name, hid_t type, hsize_t rows, const void *data)
{
    put_listed(where, name, type, 1, &rows, H5Pcreate(H5P_DATASET_CREATE), data);
}

static void put_attribute(const char *dataset, const char *name, const char *value)
{
    hid_t type = H5Tcopy(H5T_C_S1), space = H5Screate(H5S_SCALAR);
    (void)H5Tset_size(type, strlen(value) + 1);
    hid_t attribute = H5Acreate_by_name(id, dataset, name, type, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);

    CU_ASSERT(attribute >= 0 && H5Awrite(attribute, type, value) >= 0);
    (void)H5Aclose(attribute);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
}

/* An enumeration, as h5py writes booleans. */
static hid_t booleans(void)
{
    hid_t type = H5Tenum_create(H5T_STD_I8LE);

    (void)H5Tenum_insert(type, "FALSE", &(int8_t){0});
    (void)H5Tenum_insert(type, "TRUE", &(int8_t){1});
    return type;
}

static void types_of_numbers(void)
{
    static const int8_t flags[] = {1, 0, 7};
    static const uint16_t halves[] = {0x3800, 0xc000, 0x7c00}; /* 0.5, -2, inf */
    static const uint8_t big[] = {0, 0, 1, 0, 0xff, 0xff, 0xff, 0xfe, 0, 0, 0, 7};
    hid_t type = booleans(), half = H5Tcopy(H5T_IEEE_F32LE);

    begin();
    put(id, "a", type, 3, flags);
    (void)H5Tset_fields(half, 15, 10, 5, 0, 10);
    (void)H5Tset_size(half, 2);
    (void)H5Tset_ebias(half, 15);
    put(id, "b", half, 3, halves);
    put(id, "c", H5T_STD_I32BE, 3, big);
    put(id, "d", H5T_STD_B8LE, 3, flags); /* booleans of PyTables */
    (void)H5Tclose(half);
    (void)H5Tclose(type);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c,d\nTRUE,0.5,256,TRUE\nFALSE,-2,-2,FALSE\n7,inf,7,7\n");
    end();
}

/* Rows that were never written are the fill value, whatever was read before them. */
static void what_was_never_written(void)
{
    enum { ROWS = 20000, WRITTEN = 64 };
    static const H5D_fill_time_t times[] = {H5D_FILL_TIME_NEVER, H5D_FILL_TIME_IFSET, H5D_FILL_TIME_ALLOC};
    const hsize_t rows = ROWS, chunk = WRITTEN, first = 0;
    int64_t fives[WRITTEN];

    for (int i = 0; i < WRITTEN; i++) {
        fives[i] = 5;
    }
    for (size_t i = 0; i < 6; i++) {
        int64_t filling = i < 3 ? 0 : 9, sum = 0;
        hid_t list = H5Pcreate(H5P_DATASET_CREATE);

        begin();
        (void)H5Pset_chunk(list, 1, &chunk);
        (void)H5Pset_fill_time(list, times[i % 3]);
        if (filling != 0) {
            (void)H5Pset_fill_value(list, H5T_NATIVE_INT64, &filling);
        }
        put_listed(id, "v", H5T_STD_I64LE, 1, &rows, list, NULL);
        hid_t dataset = H5Dopen2(id, "v", H5P_DEFAULT), space = H5Dget_space(dataset);
        hid_t memory = H5Screate_simple(1, &chunk, NULL);
        (void)H5Sselect_hyperslab(space, H5S_SELECT_SET, &first, NULL, &chunk, NULL);
        CU_ASSERT(H5Dwrite(dataset, H5T_NATIVE_INT64, memory, space, H5P_DEFAULT, fives) >= 0);
        (void)H5Sclose(memory);
        (void)H5Sclose(space);
        (void)H5Dclose(dataset);
        (void)H5Fclose(id);
        CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
        for (const char *at = text; (at = strchr(at, '\n')) != NULL && at[1] != '\0'; at++) {
            sum += at[1] - '0';
        }
        CU_ASSERT_EQUAL(sum, 5 * WRITTEN + filling * (ROWS - WRITTEN));
        end();
    }
}

/* Contiguous ones get their place when something is written first. */
static void what_has_no_place(void)
{
    hid_t strings = H5Tcopy(H5T_C_S1), list = H5Pcreate(H5P_DATASET_CREATE);
    const hsize_t rows = 2;

    begin();
    (void)H5Tset_size(strings, H5T_VARIABLE);
    (void)H5Pset_fill_time(list, H5D_FILL_TIME_NEVER);
    put_listed(id, "a", H5T_IEEE_F64LE, 1, &rows, list, NULL);
    put(id, "b", strings, 2, NULL);
    put(id, "c", H5T_STD_I64LE, 2, (int64_t[2]){3, 4});
    (void)H5Tclose(strings);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c\n0,,3\n0,,4\n");
    end();
}

typedef struct place {
    double x, y;
} place;

typedef struct row {
    int32_t id;
    char name[4];
    place at;
    float pair[2];
    int8_t good;
    hobj_ref_t link;
} row;

static hid_t row_type(void)
{
    const hsize_t two = 2;
    hid_t type = H5Tcreate(H5T_COMPOUND, sizeof(row)), at = H5Tcreate(H5T_COMPOUND, sizeof(place));
    hid_t name = H5Tcopy(H5T_C_S1), pair = H5Tarray_create2(H5T_NATIVE_FLOAT, 1, &two), good = booleans();

    (void)H5Tset_size(name, 4);
    (void)H5Tinsert(at, "x", offsetof(place, x), H5T_NATIVE_DOUBLE);
    (void)H5Tinsert(at, "y", offsetof(place, y), H5T_NATIVE_DOUBLE);
    (void)H5Tinsert(type, "id", offsetof(row, id), H5T_NATIVE_INT32);
    (void)H5Tinsert(type, "name", offsetof(row, name), name);
    (void)H5Tinsert(type, "at", offsetof(row, at), at);
    (void)H5Tinsert(type, "pair", offsetof(row, pair), pair);
    (void)H5Tinsert(type, "good", offsetof(row, good), good);
    (void)H5Tinsert(type, "link", offsetof(row, link), H5T_STD_REF_OBJ);
    (void)H5Tclose(at);
    (void)H5Tclose(name);
    (void)H5Tclose(pair);
    (void)H5Tclose(good);
    return type;
}

static void a_compound_dataset_is_a_table(void)
{
    static const char wanted[] = "id,name,at.x,at.y,pair.0,pair.1,good,link\n"
                                 "1,ab,0.5,2,3,4,TRUE,\n"
                                 "2,cde,1.5,3,5,6,FALSE,\n";
    const row rows[] = {{1, "ab", {0.5, 2}, {3, 4}, 1, 0}, {2, "cde", {1.5, 3}, {5, 6}, 0, 0}};
    hid_t type = row_type(), group;

    begin();
    group = H5Gcreate2(id, "deep", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    put(group, "table", type, 2, rows);
    (void)H5Gclose(group);
    (void)H5Fclose(id);
    for (int i = 0; i < 3; i++) { /* named, the only one of its group, the only one of the file */
        CU_ASSERT_EQUAL(read_columns(i == 0 ? "deep/table" : i == 1 ? "deep" : "", NULL), CAIRN_OK);
        CU_ASSERT_STRING_EQUAL(text, wanted);
    }
    CU_ASSERT_EQUAL(read_columns("deep", "00010000"), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(strchr(text, '\n'), "\n,,,2,,,,\n,,,3,,,,\n");
    CU_ASSERT_EQUAL(read_columns("deep", "00000001"), CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, "link holds references") != NULL);
    id = H5Fopen(file, H5F_ACC_RDWR, H5P_DEFAULT);
    put(id, "deep/n", H5T_STD_I64LE, 2, (int64_t[2]){7, 8}); /* then its members are told from the others */
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("deep", "1100000000"), CAIRN_OK);
    CU_ASSERT_EQUAL(strncmp(text, "n,table.id,table.name,table.at.x,", 33), 0);
    CU_ASSERT_STRING_EQUAL(strchr(text, '\n'), "\n7,1,,,,,,,\n8,2,,,,,,,\n");
    (void)H5Tclose(type);
    end();
}

/* pandas puts columns of one type together, and their names into an attribute. */
static void columns_have_the_names_that_pandas_gave_them(void)
{
    const hsize_t two = 2;
    hid_t type = H5Tcreate(H5T_COMPOUND, 24), pair = H5Tarray_create2(H5T_NATIVE_DOUBLE, 1, &two);
    const struct {
        int64_t index;
        double values[2];
    } rows[] = {{0, {1.5, 2}}, {1, {2.5, 3}}};

    begin();
    (void)H5Tinsert(type, "index", 0, H5T_NATIVE_INT64);
    (void)H5Tinsert(type, "values_block_0", 8, pair);
    put(id, "table", type, 2, rows);
    put_attribute("table", "values_block_0_kind", "(lp0\nVlow\np1\naVhigh, dry\np2\na.");
    (void)H5Tclose(pair);
    (void)H5Tclose(type);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "index,low,\"high, dry\"\n0,1.5,2\n1,2.5,3\n");
    end();
}

static void other_lengths_and_filters_are_named(void)
{
    const hsize_t rows = 3, chunk = 2;
    const int64_t numbers[3] = {1, 2, 3};
    hid_t list = H5Pcreate(H5P_DATASET_CREATE);

    begin();
    (void)H5Pset_chunk(list, 1, &chunk);
    (void)H5Pset_filter(list, 32000, H5Z_FLAG_OPTIONAL, 0, NULL);
    put(id, "a", H5T_STD_I64LE, 3, numbers);
    put(id, "b", H5T_STD_I64LE, 2, numbers);
    put(id, "c", H5T_STD_I64LE, 3, numbers);
    put_listed(id, "v", H5T_STD_I64LE, 1, &rows, list, NULL);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", "1010"), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c,v\n1,,1,\n2,,2,\n3,,3,\n");
    CU_ASSERT_EQUAL(read_columns("", "0100"), CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, "b has 2 rows, but the table has 3") != NULL);
    CU_ASSERT_EQUAL(read_columns("b", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "b\n1\n2\n");
    CU_ASSERT_EQUAL(read_columns("", "1001"), CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, "v is compressed by lzf (filter 32000), which this HDF5 library has not loaded") !=
              NULL);
    CU_ASSERT_EQUAL(read_columns("v", NULL), CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, "v is compressed by lzf (filter 32000), which this HDF5 library has not loaded") !=
              NULL);
    end();
}

/* MATLAB has no vectors but matrices with one row or one column. */
static void vectors_of_matlab(void)
{
    const hsize_t lying[2] = {1, 3}, standing[2] = {3, 1}, field[2] = {2, 3};
    const double numbers[6] = {1, 2.5, 4, 0, 0, 0};

    begin();
    put_listed(id, "x", H5T_IEEE_F64LE, 2, lying, H5Pcreate(H5P_DATASET_CREATE), numbers);
    put_listed(id, "y", H5T_IEEE_F64LE, 2, standing, H5Pcreate(H5P_DATASET_CREATE), numbers);
    put_listed(id, "z", H5T_IEEE_F64LE, 2, field, H5Pcreate(H5P_DATASET_CREATE), numbers);
    put_listed(id, "one", H5T_IEEE_F64LE, 0, NULL, H5Pcreate(H5P_DATASET_CREATE), numbers);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "x,y\n1,1\n2.5,2.5\n4,4\n");
    CU_ASSERT_EQUAL(read_columns("z", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "c0,c1,c2\n1,2.5,4\n0,0,0\n");
    CU_ASSERT_EQUAL(read_columns("one", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "one\n1\n");
    end();
}

static void put_number(const char *dataset, const char *name, hid_t type, const void *value)
{
    hid_t space = H5Screate(H5S_SCALAR);
    hid_t attribute = H5Acreate_by_name(id, dataset, name, type, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);

    CU_ASSERT(attribute >= 0 && H5Awrite(attribute, type, value) >= 0);
    (void)H5Aclose(attribute);
    (void)H5Sclose(space);
}

/* netCDF says in attributes which elements are missing, and how numbers were made small. */
static void missing_and_packed_numbers_of_netcdf(void)
{
    const int64_t large = INT64_MAX;
    const double tenth = 0.1, hundred = 100;

    begin();
    put(id, "a", H5T_IEEE_F32LE, 3, (float[3]){1.5F, -999.F, 2});
    put_number("a", "_FillValue", H5T_NATIVE_FLOAT, &(float){-999.F});
    put(id, "b", H5T_STD_I16LE, 3, (int16_t[3]){-32767, 1, 15});
    put_number("b", "missing_value", H5T_NATIVE_SHORT, &(int16_t){-32767});
    put_number("b", "scale_factor", H5T_NATIVE_DOUBLE, &tenth);
    put_number("b", "add_offset", H5T_NATIVE_DOUBLE, &hundred);
    put(id, "c", H5T_STD_I64LE, 3, (int64_t[3]){INT64_MAX, INT64_MAX - 1, 0});
    put_number("c", "_FillValue", H5T_NATIVE_INT64, &large);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c\n1.5,,\n,100.1,9223372036854775806\n2,101.5,0\n");
    end();
}

/* Signed types with numbers that have no sign, several missing values, and what the library has
 * filled. */
static void numbers_of_netcdf_without_a_sign(void)
{
    const hsize_t two = 2, rows = 3, first = 0;
    const int16_t filling = -32767;
    hid_t list = H5Pcreate(H5P_DATASET_CREATE), space = H5Screate_simple(1, &two, NULL), root;

    begin();
    put(id, "a", H5T_STD_I8LE, 3, (int8_t[3]){-1, 100, -56});
    put_attribute("a", "_Unsigned", "true");
    put_number("a", "_FillValue", H5T_NATIVE_SCHAR, &(int8_t){-1});
    put(id, "b", H5T_STD_I64LE, 3, (int64_t[3]){-1, 1, 2});
    put_attribute("b", "_Unsigned", "true");
    put(id, "c", H5T_STD_I16LE, 3, (int16_t[3]){-9, -8, 7});
    hid_t missing =
        H5Acreate_by_name(id, "c", "missing_value", H5T_STD_I16LE, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    CU_ASSERT(H5Awrite(missing, H5T_NATIVE_SHORT, (int16_t[2]){-9, -8}) >= 0);
    (void)H5Aclose(missing);
    (void)H5Pset_fill_value(list, H5T_NATIVE_SHORT, &filling);
    put_listed(id, "d", H5T_STD_I16LE, 1, &rows, list, NULL);
    hid_t dataset = H5Dopen2(id, "d", H5P_DEFAULT), file_space = H5Dget_space(dataset);
    (void)H5Sselect_hyperslab(file_space, H5S_SELECT_SET, &first, NULL, &two, NULL);
    CU_ASSERT(H5Dwrite(dataset, H5T_NATIVE_SHORT, space, file_space, H5P_DEFAULT, (int16_t[2]){5, 6}) >= 0);
    (void)H5Sclose(file_space);
    (void)H5Sclose(space);
    (void)H5Dclose(dataset);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c,d\n,18446744073709551615,,5\n100,1,,6\n200,2,7,-32767\n");
    id = H5Fopen(file, H5F_ACC_RDWR, H5P_DEFAULT);
    root = H5Gopen2(id, "/", H5P_DEFAULT);
    put_attribute("/", "_NCProperties", "version=2,netcdf=4.9.0");
    (void)H5Gclose(root);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c,d\n,18446744073709551615,,5\n100,1,,6\n200,2,7,\n");
    end();
}

/* NaT and None, as pandas writes them with format="table". */
static void missing_values_of_pandas(void)
{
    const struct {
        int64_t index, when, n;
        char name[8];
    } rows[] = {{5, INT64_MIN, INT64_MIN, "ab"}, {INT64_MIN, 7, 3, "nan"}};
    hid_t type = H5Tcreate(H5T_COMPOUND, sizeof rows[0]), name = H5Tcopy(H5T_C_S1), group;

    (void)H5Tset_size(name, 8);
    (void)H5Tinsert(type, "index", 0, H5T_NATIVE_INT64);
    (void)H5Tinsert(type, "when", 8, H5T_NATIVE_INT64);
    (void)H5Tinsert(type, "n", 16, H5T_NATIVE_INT64);
    (void)H5Tinsert(type, "name", 24, name);
    begin();
    group = H5Gcreate2(id, "df", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    put(group, "table", type, 2, rows);
    put_attribute("df", "pandas_type", "frame_table");
    put_attribute("df", "nan_rep", "nan");
    put_attribute("df/table", "index_kind", "datetime64");
    put_attribute("df/table", "when_dtype", "datetime64[ns]");
    put_attribute("df/table", "n_dtype", "int64");
    (void)H5Gclose(group);
    (void)H5Tclose(name);
    (void)H5Tclose(type);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "index,when,n,name\n5,,-9223372036854775808,ab\n,7,3,\n");
    end();
}

/* What has no rows is named, with what helps. */
static void categories_of_pandas(void)
{
    const struct {
        int64_t index;
        int8_t kind, year;
    } rows[] = {{0, 1, 0}, {1, -1, 1}, {2, 0, 0}};
    const struct {
        int64_t index;
        char values[4];
    } kinds[] = {{0, "air"}, {1, "sea"}};
    const struct {
        int64_t index, values;
    } years[] = {{0, 2024}, {1, 1999}};
    hid_t type = H5Tcreate(H5T_COMPOUND, sizeof rows[0]), name = H5Tcopy(H5T_C_S1);
    hid_t texts = H5Tcreate(H5T_COMPOUND, sizeof kinds[0]), numbers = H5Tcreate(H5T_COMPOUND, sizeof years[0]);
    hid_t above = H5Pcreate(H5P_LINK_CREATE), group, other;

    (void)H5Tset_size(name, 4);
    (void)H5Tinsert(type, "index", 0, H5T_NATIVE_INT64);
    (void)H5Tinsert(type, "kind", 8, H5T_NATIVE_INT8);
    (void)H5Tinsert(type, "year", 9, H5T_NATIVE_INT8);
    (void)H5Tinsert(texts, "index", 0, H5T_NATIVE_INT64);
    (void)H5Tinsert(texts, "values", 8, name);
    (void)H5Tinsert(numbers, "index", 0, H5T_NATIVE_INT64);
    (void)H5Tinsert(numbers, "values", 8, H5T_NATIVE_INT64);
    (void)H5Pset_create_intermediate_group(above, 1);
    begin();
    group = H5Gcreate2(id, "df/meta/kind/meta", above, H5P_DEFAULT, H5P_DEFAULT);
    other = H5Gcreate2(id, "df/meta/year/meta", above, H5P_DEFAULT, H5P_DEFAULT);
    put(group, "table", texts, 2, kinds);
    put(other, "table", numbers, 2, years);
    (void)H5Gclose(group);
    (void)H5Gclose(other);
    group = H5Gopen2(id, "df", H5P_DEFAULT);
    put(group, "table", type, 3, rows);
    put_attribute("df", "pandas_type", "frame_table");
    put_attribute("df/table", "kind_meta", "category");
    put_attribute("df/table", "year_meta", "category");
    (void)H5Gclose(group);
    (void)H5Pclose(above);
    (void)H5Tclose(name);
    (void)H5Tclose(numbers);
    (void)H5Tclose(texts);
    (void)H5Tclose(type);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "index,kind,year\n0,sea,2024\n1,,1999\n2,air,2024\n");
    end();
}

static void floats_are_their_shortest_decimals(void)
{
    begin();
    put(id, "x", H5T_IEEE_F32LE, 5, (float[5]){0.1F, -273.15F, 1.00000012F, 3e-30F, 16777216.F});
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "x\n0.1\n-273.15\n1.0000001\n3e-30\n16777216\n");
    end();
}

static void valid_ranges_and_missing_values_of_other_types(void)
{
    begin();
    put(id, "a", H5T_IEEE_F32LE, 3, (float[3]){-999.9F, 0.3F, 0.31F});
    put_number("a", "missing_value", H5T_NATIVE_DOUBLE, &(double){-999.9});
    put_number("a", "valid_max", H5T_NATIVE_DOUBLE, &(double){0.3});
    put(id, "b", H5T_IEEE_F64LE, 3, (double[3]){1e20, (double)1e20F, 2});
    put_number("b", "missing_value", H5T_NATIVE_FLOAT, &(float){1e20F});
    put(id, "c", H5T_STD_U8LE, 3, (uint8_t[3]){0, 7, 99});
    put_number("c", "_FillValue", H5T_NATIVE_INT, &(int){-1});
    put_attribute("c", "missing_value", "99");
    put(id, "d", H5T_STD_I16LE, 3, (int16_t[3]){-1, 3, 300});
    put_number("d", "scale_factor", H5T_NATIVE_FLOAT, &(float){0.1F});
    put_number("d", "valid_min", H5T_NATIVE_DOUBLE, &(double){3});
    put(id, "e", H5T_STD_I64LE, 3, (int64_t[3]){5, 6, 7});
    put_number("e", "valid_max", H5T_NATIVE_INT, &(int){6});
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "a,b,c,d,e\n,,0,,5\n0.3,,7,0.3,6\n,2,,30,\n");
    end();
}

/* As the netCDF library notes the dimensions of a variable. */
static void put_dimensions(const char *dataset, hsize_t count, const char *const *scales)
{
    hid_t type = H5Tvlen_create(H5T_STD_REF_OBJ);
    hid_t space = H5Screate_simple(1, &count, NULL);
    hid_t attribute =
        H5Acreate_by_name(id, dataset, "DIMENSION_LIST", type, space, H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    hobj_ref_t scale[3];
    hvl_t lists[3];

    for (hsize_t i = 0; i < count; i++) {
        CU_ASSERT(H5Rcreate(&scale[i], id, scales[i], H5R_OBJECT, -1) >= 0);
        lists[i] = (hvl_t){1, &scale[i]};
    }
    CU_ASSERT(H5Awrite(attribute, type, lists) >= 0);
    (void)H5Aclose(attribute);
    (void)H5Sclose(space);
    (void)H5Tclose(type);
}

static void characters_and_grids_of_netcdf(void)
{
    static const char bare[] = "This is a netCDF dimension but not a netCDF variable.   2";
    hid_t chunked = H5Pcreate(H5P_DATASET_CREATE);
    cairn_hdf5_text *t = NULL;
    cairn_time_unit *units = NULL;
    cairn_columns grids = {0};

    begin();
    put(id, "site", H5T_IEEE_F32BE, 2, NULL);
    put(id, "len", H5T_IEEE_F32BE, 4, NULL);
    put_attribute("site", "NAME", bare);
    put_attribute("len", "NAME", bare);
    put_listed(id, "name", H5T_C_S1, 2, (hsize_t[]){2, 4}, H5Pcreate(H5P_DATASET_CREATE), "OsloUlm ");
    put_dimensions("name", 2, (const char *[]){"site", "len"});
    put(id, "height", H5T_STD_I32LE, 2, (int32_t[]){23, 478});
    put_dimensions("height", 1, (const char *[]){"site"});
    put(id, "time", H5T_STD_I32LE, 3, (int32_t[]){0, 6, 12});
    put_attribute("time", "units", "hours since 1970-01-02");
    (void)H5Pset_chunk(chunked, 2, (hsize_t[]){2, 1});
    put_listed(id, "t", H5T_STD_I32LE, 2, (hsize_t[]){3, 2}, chunked, (int32_t[]){1, 2, 3, 4, 5, 6});
    put_dimensions("t", 2, (const char *[]){"time", "site"});
    put_listed(id, "u", H5T_STD_I32LE, 2, (hsize_t[]){2, 3}, H5Pcreate(H5P_DATASET_CREATE),
               (int32_t[]){10, 30, 50, 20, 40, 60});
    put_dimensions("u", 2, (const char *[]){"site", "time"});
    put_listed(id, "new", H5T_STD_I32LE, 2, (hsize_t[]){0, 2}, H5Pcreate(H5P_DATASET_CREATE), NULL); /* no step yet */
    put_dimensions("new", 2, (const char *[]){"time", "site"});
    put_listed(id, "cube", H5T_STD_I32LE, 3, (hsize_t[]){2, 1, 2}, H5Pcreate(H5P_DATASET_CREATE),
               (int32_t[]){7, 8, 9, 0});
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", "110"), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "height,name,time\n23,Oslo,\n478,Ulm,\n");
    CU_ASSERT_EQUAL(read_columns("new[]", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text,
                           "time,site,height,name,t,u,new\n0,0,23,Oslo,1,10,\n0,1,478,Ulm,2,20,\n6,0,23,Oslo,3,30,\n"
                           "6,1,478,Ulm,4,40,\n12,0,23,Oslo,5,50,\n12,1,478,Ulm,6,60,\n");
    CU_ASSERT_EQUAL(read_columns("cube", NULL), CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(text, "dim0,dim1,dim2,cube\n0,0,0,7\n0,0,1,8\n1,0,0,9\n1,0,1,0\n");
    CU_ASSERT_FATAL(cairn_hdf5_text_open(&t, file, "", ',', 0, 0, &error) == CAIRN_OK);
    CU_ASSERT(cairn_hdf5_text_grids(t, &grids) == CAIRN_OK && grids.count == 3 && strcmp(grids.name[1], "/t[]") == 0);
    CU_ASSERT(cairn_hdf5_text_units(t, &units) == CAIRN_OK && units != NULL && units[0].tick == 0 &&
              units[2].seconds == 86400);
    free(units);
    cairn_columns_free(&grids);
    cairn_hdf5_text_close(t);
    end();
}

static void what_is_no_table_is_named(void)
{
    const hsize_t field[2] = {2, 3};
    const double numbers[6] = {1, 2.5, 4, 0, 0, 0};
    hid_t group;

    begin();
    put_listed(id, "field", H5T_IEEE_F64LE, 2, field, H5Pcreate(H5P_DATASET_CREATE), numbers);
    (void)H5Fclose(id);
    CU_ASSERT_EQUAL(read_columns("", NULL), CAIRN_E_INVALID);
    CU_ASSERT(strstr(error.text, "field has two: --hdf5 '/field' reads it") != NULL);
    end();
    begin(); /* pandas' to_hdf without format="table" */
    group = H5Gcreate2(id, "df", H5P_DEFAULT, H5P_DEFAULT, H5P_DEFAULT);
    put(group, "axis0", H5T_IEEE_F64LE, 2, numbers);
    put(group, "axis1", H5T_IEEE_F64LE, 3, numbers);
    put_listed(group, "block0_values", H5T_IEEE_F64LE, 2, field, H5Pcreate(H5P_DATASET_CREATE), numbers);
    put_attribute("df", "pandas_type", "frame");
    (void)H5Gclose(group);
    (void)H5Fclose(id);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(read_columns(i == 0 ? "" : "df", NULL), CAIRN_E_INVALID);
        CU_ASSERT(strstr(error.text, "df: is a table of pandas in its fixed format") != NULL);
    }
    end();
}

UNIT_MAIN("hdf5 kinds", {"types of numbers", types_of_numbers}, {"what was never written", what_was_never_written},
          {"what has no place", what_has_no_place}, {"a compound dataset is a table", a_compound_dataset_is_a_table},
          {"columns have the names that pandas gave them", columns_have_the_names_that_pandas_gave_them},
          {"other lengths and filters are named", other_lengths_and_filters_are_named},
          {"vectors of MATLAB", vectors_of_matlab},
          {"missing and packed numbers of netCDF", missing_and_packed_numbers_of_netcdf},
          {"numbers of netCDF without a sign", numbers_of_netcdf_without_a_sign},
          {"missing values of pandas", missing_values_of_pandas}, {"categories of pandas", categories_of_pandas},
          {"floats are their shortest decimals", floats_are_their_shortest_decimals},
          {"valid ranges, and missing values of other types", valid_ranges_and_missing_values_of_other_types},
          {"characters and grids of netCDF", characters_and_grids_of_netcdf},
          {"what is no table is named", what_is_no_table_is_named})
