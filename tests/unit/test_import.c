/* Goal: every field of a file reaches an import as it stands there, wherever the text is cut into pieces; a number is taken for one
 * only if nothing of it is lost; and texts of any length are in the table as they were, in shards that fit in memory, on any number of
 * threads.
 * Method: a file of several pieces, made of known fields by chance and read back by one thread; texts with what they must become; a
 * table of long texts, read by HDF5 alone and as a scan does, whole and with a byte of it changed. */
#include "extras/scan/import/import.h"
#include "extras/scan/import/import_value.h"
#include "extras/scan/import/import_vectors.h"
#include "extras/scan/import/rows.h"
#include "support/unit.h"

#include <fcntl.h>
#include <hdf5.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { COLUMNS = 3, ROWS = 200000 };

static uint64_t rng_state = 0x853c49e6748fea9bu;
static uint64_t rng(void)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return rng_state;
}

typedef struct cell {
    const char *written, *meant;
} cell;

/* Plain ones, those in simple quotes, and others. */
static const cell cells[] = {
    {"", ""},
    {"a", "a"},
    {"-12.5", "-12.5"},
    {"a text that is longer than one word and than two", "a text that is longer than one word and than two"},
    {"\"a,b\"", "a,b"},
    {"\"\"", ""},
    {"\"two\nlines\"", "two\nlines"},
    {"\"\n\"", "\n"},
    {"\"\r\n\"", "\r\n"},
    {"x\"y\"", "x\"y\""},
    {"\"say \"\"so\"\"\"", "say \"so\""},
    {"\"ab\"cd", "abcd"}};

enum { PLAIN_CELLS = 4, SIMPLE_CELLS = 9, STRETCH = 5000 };

/* Which of them a row may have: plain ones alone for many rows, and then others. */
static const cell *any_cell(uint64_t row)
{
    const size_t among[] = {PLAIN_CELLS, SIMPLE_CELLS, sizeof cells / sizeof cells[0]};

    return &cells[rng() % among[row / STRETCH % 3]];
}

static void write_file(const char *path)
{
    FILE *file = fopen(path, "w");

    CU_ASSERT_FATAL(file != NULL);
    fprintf(file, "a,b,c\n");
    for (int i = 0; i < ROWS; i++) {
        const cell *a = any_cell((uint64_t)i), *b = any_cell((uint64_t)i), *c = any_cell((uint64_t)i);

        fprintf(file, "%s,%s,%s%s", a->written, b->written, c->written, i == ROWS - 1 ? "" : rng() % 2 ? "\n" : "\r\n");
        if (rng() % 50 == 0 && i < ROWS - 1 && i / STRETCH % 3 == 2) {
            fprintf(file, "\n"); /* an empty line is no row */
        }
    }
    CU_ASSERT_FATAL(fclose(file) == 0);
}

/* The same choices again. */
static bool check_rows(const cairn_rows *rows, size_t count, uint64_t from)
{
    for (size_t i = 0; i < count; i++) {
        for (uint32_t k = 0; k < COLUMNS; k++) {
            const char *meant = any_cell(from + i)->meant;
            size_t at = k * rows->room + i;

            if (rows->bytes[at] != strlen(meant) || memcmp(rows->text + rows->begin[at], meant, strlen(meant)) != 0) {
                fprintf(stderr, "row %llu, column %u: '%.*s' instead of '%s'\n", (unsigned long long)(from + i), k,
                        (int)rows->bytes[at], rows->text + rows->begin[at], meant);
                return false;
            }
        }
        if (from + i < ROWS - 1) {
            (void)rng();
        }
        (void)rng();
    }
    return true;
}

static void pieces(void)
{
    char path[] = "/tmp/cairn-import-XXXXXX";
    char *paths[] = {path};
    cairn_plan plan;
    cairn_pieces *all;
    cairn_piece piece = {0};
    cairn_rows rows;
    uint64_t seed = rng_state, row = 0, number = 0;
    int fd = mkstemp(path);
    bool same = true;

    CU_ASSERT_FATAL(fd >= 0 && close(fd) == 0);
    write_file(path);
    rng_state = seed;
    CU_ASSERT_FATAL(cairn_plan_make(&plan, paths, 1, &(cairn_plan_options){.delimiter = ','}, NULL) == CAIRN_OK);
    plan.edits.skips_blank_rows = false; /* a row may have only empty cells */
    CU_ASSERT_FATAL(cairn_pieces_open(&all, &plan) == CAIRN_OK && cairn_rows_open(&rows, &plan) == CAIRN_OK);
    while (same && cairn_pieces_next(all, &piece, NULL) == CAIRN_OK && piece.bytes > 0) {
        CU_ASSERT(piece.number == number++);
        cairn_rows_begin(&rows, &piece);
        for (size_t some; same && (some = cairn_rows_next(&rows)) > 0; row += some) {
            same = check_rows(&rows, some, row);
        }
        CU_ASSERT(rows.fault == CAIRN_ROW_GOOD);
    }
    CU_ASSERT(same && row == ROWS && number > 2 && rows.few == 0);
    cairn_rows_close(&rows);
    cairn_piece_free(&piece);
    cairn_pieces_close(all);
    cairn_plan_free(&plan);
    (void)unlink(path);
}

/* Rows of a column too few and of one too many, which make up for each other, are found among many plain ones. */
static void fields_too_many(void)
{
    char path[] = "/tmp/cairn-import-XXXXXX";
    char *paths[] = {path};
    cairn_plan plan;
    cairn_pieces *all;
    cairn_piece piece = {0};
    cairn_rows rows;
    uint64_t row = 0;
    int fd = mkstemp(path);
    FILE *file = fdopen(fd, "w");

    CU_ASSERT_FATAL(file != NULL);
    fprintf(file, "a,b,c\n");
    for (int i = 0; i < 10000; i++) {
        fprintf(file, i == 7777 ? "1,2\n" : i == 7778 ? "1,2,3,4\n" : "1,2,3\n");
    }
    CU_ASSERT_FATAL(fclose(file) == 0);
    CU_ASSERT_FATAL(cairn_plan_make(&plan, paths, 1, &(cairn_plan_options){.delimiter = ','}, NULL) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_pieces_open(&all, &plan) == CAIRN_OK && cairn_rows_open(&rows, &plan) == CAIRN_OK);
    CU_ASSERT_FATAL(cairn_pieces_next(all, &piece, NULL) == CAIRN_OK);
    cairn_rows_begin(&rows, &piece);
    for (size_t some; (some = cairn_rows_next(&rows)) > 0;) {
        row += some;
    }
    CU_ASSERT(row == 7778 && rows.fault == CAIRN_ROW_TOO_MANY && rows.found == 4 && rows.few == 1);
    cairn_rows_close(&rows);
    cairn_piece_free(&piece);
    cairn_pieces_close(all);
    cairn_plan_free(&plan);
    (void)unlink(path);
}

static void values(void)
{
    static const struct {
        const char *text;
        bool whole, real;
    } expected[] = {{"0", true, true},
                    {"7", true, true},
                    {"-7", true, true},
                    {"12345678", true, true},
                    {"-1234567", true, true},
                    {"-12345678", true, true},
                    {"123456789012345678", true, false},
                    {"9007199254740991", true, true},
                    {"9007199254740993", true, false},
                    {"1234567890123456789", false, false},
                    {"-0", false, false},
                    {"007", false, false},
                    {"-01", false, false},
                    {"+1", false, false},
                    {" 1", false, false},
                    {"1 ", false, false},
                    {".5", false, false},
                    {"-.5", false, false},
                    {"0.5", false, true},
                    {"1.50", false, true},
                    {"00.5", false, false},
                    {"0.000", false, true},
                    {"1e3", false, true},
                    {"1e400", false, false},
                    {"1e-400", false, false},
                    {"52.5200065999999", false, true},
                    {"0.30000000000000004", false, true},
                    {"0.30000000000000001", false, false},
                    {"123456789.123456789", false, false},
                    {"-", false, false},
                    {"1-2", false, false},
                    {"1.2.3", false, false},
                    {"2001-01-01", false, false},
                    {"nan", false, false}};

    for (size_t i = 0; i < sizeof expected / sizeof expected[0]; i++) {
        char text[32 + CAIRN_CSV_SLACK] = "";
        size_t bytes = strlen(expected[i].text);
        int64_t whole;
        double real = 0;

        memcpy(text, expected[i].text, bytes);
        import_real is = import_real_of(text, bytes, &real);
        bool same = is == IMPORT_SAME_REAL || (is == IMPORT_CLOSE_REAL && import_prints_same(text, bytes, real));
        if (import_whole(text, bytes, &whole) != expected[i].whole || same != expected[i].real ||
            (expected[i].whole && whole != strtoll(text, NULL, 10)) || (same && real != strtod(text, NULL))) {
            fprintf(stderr, "'%s': whole %d, real %d\n", text, import_whole(text, bytes, &whole), same);
            CU_FAIL("another kind of number");
        }
    }
}

/* Whatever the vectors take is what the general way says; here a column of one text, or of many. */
static bool check_vectors(const import_vectors *vectors, const import_fields *f, bool *taken)
{
    enum { MOST = 64 };
    int64_t wholes[MOST], whole = 0;
    double reals[MOST], real = 0;
    uint8_t odd[2][MOST];
    bool good = true, any = vectors->wholes(f, wholes, odd[0]), any_real = vectors->reals(f, reals, odd[1]);

    for (size_t i = 0; i < f->count; i++) {
        const char *text = f->text + f->begin[i];

        if (!odd[0][i]) {
            good = good && import_whole(text, f->bytes[i], &whole) && whole == wholes[i];
        }
        if (!odd[1][i] && f->bytes[i] > 0) {
            good = good && import_real_of(text, f->bytes[i], &real) == IMPORT_SAME_REAL &&
                   memcmp(&real, &reals[i], sizeof real) == 0;
        }
        good = good && (f->bytes[i] > 0 || isnan(reals[i])) && (!odd[0][i] || any) && (!odd[1][i] || any_real);
        *taken = *taken || (!odd[1][i] && f->bytes[i] > 8);
        if (!good) {
            fprintf(stderr, "'%.*s': whole %lld, real %.17g\n", (int)f->bytes[i], text, (long long)wholes[i], reals[i]);
            return false;
        }
    }
    return true;
}

static void vectors(void)
{
    static const char letters[] = "00112345678999...-+ e";
    char text[64 * 24 + CAIRN_CSV_SLACK] = "";
    bool good = true, taken = false, plain_taken = false;

    for (int round = 0; round < 100000 && good; round++) {
        uint32_t begin[64], bytes[64], at = 0;
        size_t count = 1 + rng() % 9;

        for (size_t i = 0; i < count; i++) {
            begin[i] = at;
            bytes[i] = (uint32_t)(rng() % 20);
            for (uint32_t k = 0; k < bytes[i]; k++) { /* mostly digits, so that many are numbers */
                text[at++] = letters[rng() % (rng() % 6 == 0 ? sizeof letters - 1 : 14)];
            }
            text[at++] = ',';
        }
        import_fields fields = {text, begin, bytes, count};
        good = check_vectors(import_vectors_best(), &fields, &taken) &&
               check_vectors(import_vectors_plain(), &fields, &plain_taken);
    }
    CU_ASSERT(good);
    CU_ASSERT(taken || import_vectors_best() == import_vectors_plain());
}

/* Nothing is written behind the last text. */
static void padding(void)
{
    enum { COUNT = 50, WIDEST = 80 };
    static char text[COUNT * WIDEST + CAIRN_CSV_SLACK], made[2][COUNT * WIDEST + CAIRN_CSV_SLACK];
    bool same = true;

    for (size_t i = 0; i < sizeof text; i++) {
        text[i] = (char)('a' + i % 26);
    }
    for (uint32_t round = 0; round < 20000 && same; round++) {
        uint32_t begin[COUNT], bytes[COUNT], longest = 0, missing = 0, width = 1 + round % WIDEST;
        import_fields fields = {text, begin, bytes, rng() % COUNT};
        uint64_t sum = 0;

        for (size_t i = 0; i < COUNT; i++) {
            begin[i] = (uint32_t)(rng() % (COUNT * WIDEST - WIDEST));
            bytes[i] = (uint32_t)(rng() % (width + 1));
            if (i < fields.count) {
                longest = bytes[i] > longest ? bytes[i] : longest;
                missing += bytes[i] == 0;
                sum += bytes[i];
            }
        }
        memset(made, 'X', sizeof made);
        import_lengths lengths = import_vectors_best()->lengths(bytes, fields.count);
        same = lengths.longest == longest && lengths.missing == missing && lengths.sum == sum &&
               import_vectors_best()->texts(&fields, width, made[0]) &&
               import_vectors_plain()->texts(&fields, width, made[1]) && memcmp(made[0], made[1], sizeof made[0]) == 0;
        if (fields.count > 0) {
            bytes[rng() % fields.count] = width + 1;
            same = same && !import_vectors_best()->texts(&fields, width, made[0]) &&
                   !import_vectors_plain()->texts(&fields, width, made[1]);
        }
    }
    CU_ASSERT(same);
}

/* Against strtod, and against what is printed. */
static void rounding(void)
{
    unsigned long wrong = 0, short_ones = 0;

    for (int i = 0; i < 100000; i++) {
        char text[CAIRN_NUMBER_TEXT + CAIRN_CSV_SLACK] = "", shortest[CAIRN_NUMBER_TEXT];
        uint64_t chance = rng();
        double size = ldexp((double)(rng() >> 11), -(int)(chance % 90)), value = 0;
        int digits = 14 + (int)(chance >> 32) % 4;

        (void)snprintf(text, sizeof text, "%.*f", (int)(chance >> 40) % 21, size);
        if (chance % 3 != 0) { /* as others print doubles */
            (void)snprintf(text, sizeof text, "%.*g", digits, size);
        }
        size_t bytes = strlen(text);
        import_real is = import_real_of(text, bytes, &value);
        bool same = is == IMPORT_SAME_REAL || (is == IMPORT_CLOSE_REAL && import_prints_same(text, bytes, value));
        cairn_double_print(strtod(text, NULL), shortest);
        cairn_decimal a = {0}, b = {0};
        bool read = cairn_decimal_read(text, bytes, &a) && cairn_decimal_read(shortest, strlen(shortest), &b);
        for (; a.digits > 0 && a.digits % 10 == 0; a.exponent++) {
            a.digits /= 10;
        }
        for (; b.digits > 0 && b.digits % 10 == 0; b.exponent++) {
            b.digits /= 10;
        }
        bool expected = read && !a.too_long && a.digits == b.digits && (a.digits == 0 || a.exponent == b.exponent);
        short_ones += expected;
        if (is == IMPORT_NO_REAL || value != strtod(text, NULL) || same != expected) {
            if (wrong++ < 10) {
                fprintf(stderr, "'%s' is %.17g, same %d, shortest '%s'\n", text, value, same, shortest);
            }
        }
    }
    CU_ASSERT(wrong == 0);
    CU_ASSERT(short_ones > 25000 && short_ones < 98000);
}

/* ---------------------------------------------------------------- long texts */

enum { TEXT_ROWS = 20000, TEXT_BYTES = 100000 };

static char table[] = "import-XXXXXX", csv[60], shard_path[160];
static char *texts; /* [TEXT_ROWS], one behind the other */
static uint64_t text_end[TEXT_ROWS];

static void make_texts(void)
{
    static const char letters[] = "abcdefgh ,\"\n\r;0123456789";
    size_t room = 0, at = 0;

    for (int i = 0; i < TEXT_ROWS; i++) {
        uint64_t chance = rng() % 1000;
        size_t bytes = chance < 100 ? 0 : chance < 990 ? rng() % 60 : chance < 995 ? rng() % 3000 : rng() % TEXT_BYTES;

        if (i == 5 || i == 8191 || i == TEXT_ROWS - 1) {
            bytes = TEXT_BYTES;
        }
        if (at + bytes > room) {
            room = 2 * (at + bytes);
            texts = realloc(texts, room);
            CU_ASSERT_FATAL(texts != NULL);
        }
        for (size_t k = 0; k < bytes; k++) {
            texts[at++] = letters[rng() % (sizeof letters - 1)];
        }
        text_end[i] = at;
    }
}

static size_t begin_of(int row)
{
    return row == 0 ? 0 : (size_t)text_end[row - 1];
}

/* All texts have quotes, so this is what a reader makes of them, too, if they need them. */
static void write_texts(void)
{
    FILE *file = fopen(csv, "w");

    CU_ASSERT_FATAL(file != NULL);
    fprintf(file, "row,text,short\n");
    for (int i = 0; i < TEXT_ROWS; i++) {
        fprintf(file, "%d,\"", i);
        for (size_t at = begin_of(i); at < text_end[i]; at++) {
            fprintf(file, texts[at] == '"' ? "\"\"" : "%c", texts[at]);
        }
        fprintf(file, "\",s%d\n", i % 7);
    }
    CU_ASSERT_FATAL(fclose(file) == 0);
}

static void *read_whole(hid_t file, const char *name, hid_t type, hsize_t *count)
{
    hid_t dataset = H5Dopen2(file, name, H5P_DEFAULT), space = H5Dget_space(dataset);
    size_t width = H5Tget_size(type);
    void *data;

    *count = (hsize_t)H5Sget_simple_extent_npoints(space);
    data = malloc((size_t)*count * width + 1);
    CU_ASSERT_FATAL(data != NULL && H5Dread(dataset, type, H5S_ALL, H5S_ALL, H5P_DEFAULT, data) >= 0);
    (void)H5Sclose(space);
    (void)H5Dclose(dataset);
    return data;
}

/* By HDF5 alone, as any tool would. Returns the rows. */
static uint64_t check_long_shard(uint64_t first, uint64_t *byte_count)
{
    hid_t file = H5Fopen(shard_path, H5F_ACC_RDONLY, H5P_DEFAULT);
    hsize_t rows, bytes;
    uint64_t *ends, begin = 0;
    char *data;
    bool same = true;

    CU_ASSERT_FATAL(file >= 0);
    ends = read_whole(file, "text/ends", H5T_NATIVE_UINT64, &rows);
    data = read_whole(file, "text/bytes", H5T_NATIVE_UINT8, &bytes);
    CU_ASSERT_FATAL(rows > 0 && first + rows <= TEXT_ROWS && ends[rows - 1] == bytes);
    for (uint64_t i = 0; i < rows && same; i++) {
        size_t from = begin_of((int)(first + i)), length = (size_t)text_end[first + i] - from;

        same = ends[i] - begin == length && memcmp(data + begin, texts + from, length) == 0;
        begin = ends[i];
    }
    CU_ASSERT(same);
    free(ends);
    free(data);
    (void)H5Fclose(file);
    *byte_count = bytes;
    return rows;
}

static void name_shard(const char *name)
{
    (void)snprintf(shard_path, sizeof shard_path, "%s/%s", table, name);
}

static void remove_table(cairn_import *made)
{
    for (uint32_t i = 0; i < made->catalogue.shard_count; i++) {
        name_shard(made->catalogue.shards[i].file);
        CU_ASSERT(unlink(shard_path) == 0);
    }
    name_shard(CAIRN_CATALOGUE_NAME);
    CU_ASSERT(unlink(shard_path) == 0);
    cairn_import_free(made);
}

static void make_table(cairn_import *made, const cairn_import_options *how)
{
    char *paths[] = {csv};
    cairn_error error = {CAIRN_OK, ""};
    cairn_plan plan;

    CU_ASSERT_FATAL(cairn_plan_make(&plan, paths, 1, &(cairn_plan_options){.delimiter = ','}, &error) == CAIRN_OK);
    cairn_status status = cairn_import_run(made, &plan, table, how, &error);
    if (status != CAIRN_OK) {
        fprintf(stderr, "%s\n", error.text);
    }
    CU_ASSERT_FATAL(status == CAIRN_OK && made->rows == TEXT_ROWS);
    cairn_plan_free(&plan);
}

static void long_texts(void)
{
    static const cairn_import_options how[] = {
        {0}, {.bytes = 3 << 20}, {.rows = 1777, .bytes = 5 << 20}, {.rows = 8192}};

    for (size_t i = 0; i < sizeof how / sizeof how[0]; i++) {
        cairn_digest seal[TEXT_ROWS / 100] = {{0}};

        for (uint32_t jobs = 1; jobs <= 4; jobs++) {
            cairn_import_options options = how[i];
            cairn_import made;
            uint64_t rows = 0, bytes;

            options.jobs = jobs;
            make_table(&made, &options);
            CU_ASSERT(made.columns[0].type == CAIRN_SHARD_I64 && made.columns[2].type == CAIRN_SHARD_TEXT);
            CU_ASSERT(made.columns[1].type == CAIRN_SHARD_LONG && made.columns[1].width == TEXT_BYTES);
            CU_ASSERT_FATAL(made.catalogue.shard_count <= sizeof seal / sizeof seal[0]);
            CU_ASSERT(how[i].bytes + how[i].rows == 0 || made.catalogue.shard_count > 2);
            for (uint32_t s = 0; s < made.catalogue.shard_count; s++) {
                name_shard(made.catalogue.shards[s].file);
                if (jobs == 1) {
                    seal[s] = made.catalogue.shards[s].seal.digest;
                    rows += check_long_shard(rows, &bytes);
                    CU_ASSERT(how[i].bytes == 0 || bytes < how[i].bytes);
                }
                CU_ASSERT(cairn_digest_equal(seal[s], made.catalogue.shards[s].seal.digest));
            }
            CU_ASSERT(jobs > 1 || rows == TEXT_ROWS);
            remove_table(&made);
        }
    }
}

/* The text of rows [first, first + rows) of the shard; NULL: an error. */
static char *read_rows(uint64_t first, uint64_t rows, size_t *bytes)
{
    cairn_hdf5_text *t;
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = cairn_hdf5_text_open(&t, shard_path, "", ',', first, rows, &error);
    size_t room = 2 * (size_t)text_end[TEXT_ROWS - 1] + TEXT_ROWS * 32;
    char *text = malloc(room);

    CU_ASSERT_FATAL(text != NULL);
    if (status == CAIRN_OK) {
        status = cairn_hdf5_text_read(t, text, room, bytes, &error);
        cairn_hdf5_text_close(t);
    }
    if (status != CAIRN_OK) {
        CU_ASSERT(status == CAIRN_E_INVALID && strstr(error.text, shard_path) != NULL);
        CU_ASSERT(strstr(error.text, "column text, rows") != NULL);
        free(text);
        return NULL;
    }
    return text;
}

static bool is_as_written(const char *text, size_t bytes, int first, int rows)
{
    const char *at = memchr(text, '\n', bytes), *end = text + bytes;
    char number[32];
    bool same = at != NULL;

    at++;
    for (int i = first; i < first + rows && same; i++) {
        size_t length = (size_t)snprintf(number, sizeof number, "%d,", i), used = 0;
        size_t from = begin_of(i), wanted = (size_t)text_end[i] - from;
        cairn_field field = {at + length, 0};
        const char *behind = field.text;
        cairn_quote_fault fault = CAIRN_QUOTE_GOOD;
        char *room = malloc(wanted + 256);

        same = room != NULL && (size_t)(end - at) > length && memcmp(at, number, length) == 0;
        if (same && *field.text == '"') {
            same = cairn_csv_quoted(field.text, end, true, ',', room, &used, &field, &behind, &fault);
        } else if (same) {
            behind = memchr(field.text, ',', (size_t)(end - field.text));
            field.bytes = (size_t)(behind - field.text);
        }
        same = same && field.bytes == wanted && memcmp(field.text, texts + from, wanted) == 0 && *behind == ',';
        free(room);
        at = behind + 4; /* ,sN and the line feed */
    }
    return same && at == end;
}

static void change_byte(uint64_t offset)
{
    int fd = open(shard_path, O_RDWR);
    char byte = 0;

    CU_ASSERT_FATAL(fd >= 0 && pread(fd, &byte, 1, (off_t)offset) == 1);
    byte ^= 1;
    CU_ASSERT_FATAL(pwrite(fd, &byte, 1, (off_t)offset) == 1 && close(fd) == 0);
}

static uint64_t place_of(const char *dataset)
{
    hid_t file = H5Fopen(shard_path, H5F_ACC_RDONLY, H5P_DEFAULT), found = H5Dopen2(file, dataset, H5P_DEFAULT);
    uint64_t offset = H5Dget_offset(found);

    (void)H5Dclose(found);
    (void)H5Fclose(file);
    return offset;
}

static void long_texts_read(void)
{
    static const struct {
        int first, rows;
    } parts[] = {{0, TEXT_ROWS}, {0, 1}, {8191, 2}, {8192, 8192}, {16384, TEXT_ROWS - 16384}, {12345, 0}, {5, 1}};
    cairn_import made;
    size_t bytes = 0;

    make_table(&made, &(cairn_import_options){.jobs = 2});
    name_shard(made.catalogue.shards[0].file);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        char *text = read_rows((uint64_t)parts[i].first, (uint64_t)parts[i].rows, &bytes);

        CU_ASSERT_FATAL(text != NULL);
        CU_ASSERT(is_as_written(text, bytes, parts[i].first, parts[i].rows));
        free(text);
    }
    /* Of row 8192 nothing is left to trust when the end of the one before it is another one. */
    const uint64_t places[] = {place_of("text/bytes") + text_end[8191] + 1, place_of("text/ends") + 8191 * 8,
                               place_of("text/ends") + 8192 * 8};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        uint64_t rows;

        change_byte(places[i]);
        CU_ASSERT(read_rows(8192, 4000, &bytes) == NULL);
        CU_ASSERT(cairn_shard_check(shard_path, &made.catalogue.shards[0].seal, &rows, NULL) == CAIRN_E_CORRUPT);
        change_byte(places[i]);
    }
    remove_table(&made);
}

static void begin_long(void)
{
    CU_ASSERT_FATAL(mkdtemp(table) != NULL);
    (void)snprintf(csv, sizeof csv, "%s.csv", table);
    make_texts();
    write_texts();
    long_texts();
}

static void end_long(void)
{
    long_texts_read();
    CU_ASSERT(unlink(csv) == 0 && rmdir(table) == 0);
    free(texts);
}

UNIT_MAIN("import", {"fields are the same wherever the text is cut", pieces},
          {"fields that are too many", fields_too_many}, {"what is a number", values},
          {"many numbers at once", vectors}, {"many texts at once", padding},
          {"doubles of any number of digits", rounding}, {"long texts are in shards as they were", begin_long},
          {"long texts are read and checked", end_long})
