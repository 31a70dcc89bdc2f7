/* Goal: the text of a file is what people see in the program that wrote it, whatever that program
 * makes of delimiters, quotes, lines and letters. Method: small texts as spreadsheets, databases
 * and people write them, with the right reading; recoded in one piece and cut at every byte. */
#include "extras/scan/table/amount.h"
#include "extras/scan/table/date.h"
#include "extras/scan/table/dialect/dialect.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static cairn_sample sample_of(const char *text)
{
    return (cairn_sample){text, strlen(text), true};
}

static void delimiters(void)
{
    static const struct {
        const char *text;
        char favour, delimiter, other;
    } cases[] = {
        {"City, state\tpeople\nAustin, TX\t961855\nReno, NV\t264165\n", 0, '\t', ','},
        {"2024-01-01;3,5;7,25\n2024-01-02;4,5;8,75\n", 0, ';', ','},
        {"1,5;2,5;3,5\n2,5;3,5;4,5\n", 0, ';', ','},
        {"Datum;Preis, netto\n2024-01-01;3,5\n2024-01-02;4,5\n", 0, ';', ','},
        {"id,tags\n1,a;b\n2,c;d\n", 0, ',', 0},
        {"a,b|c\n1,2|3\n", 0, ',', '|'},
        {"a,b|c\n1,2|3\n", '|', '|', ','},
        {"id;name;price\n1;\"A, B\";3,50\n2;\"C, D\";4,50\n", 0, ';', 0},
        {"word\tkind\n\"abc\tx\n\"def\tx\n", 0, '\t', 0},
        {"Sales of 2024\nid;who;sum\n1;a;2,5\n2;b;3,5\n", 0, ';', 0},
        {"note\nhello, world\nwell\n", 0, ',', 0},
        {"a;b\n1,5;2;\n2,5;3;\n", 0, ';', 0},                               /* delimiters at the end of rows */
        {"\"x\"\t\"y\"\n\"1\"\t5\t\"a,b\"\n\"2\"\t6\t\"c\"\n", 0, '\t', 0}, /* R's rows have names */
        {"\"x\" \"y\"\n\"1\" 5 \"a b\"\n\"2\" 6 \"c\"\n", 0, ' ', 0},
        {"\"a b\"\n\"c d e\"\n", 0, ',', 0},
        {"x y\n1 2.5\n3 4e5\n", 0, ' ', 0},
        {"1 2.5\r\n3 4e5\r\n", 0, ' ', 0},
        {"# x y\n1 2.5\n3 4e5\n", 0, ' ', 0},
        {"x   y\n1   2\n10 20\n", 0, ' ', 0}, /* aligned */
        {" 1 2\n 3 4\n", 0, ' ', 0},
        {"# run 5, T=300\n# x y\n1 2\n3 4\n", 0, ' ', 0},
        {"atom  x\nFe  1.5\nO   NaN\n", 0, ' ', 0},
        {"street address\n12 Main\n5 Oak\n", 0, ',', 0},
        {"a b, c\n1 2, 3\n4 5, 6\n", 0, ',', 0},
        {"full name\nAnn Lee\nBob Ray\n", 0, ',', 0},
        {"phone\n555 1234\n555 1235\n", 0, ',', 0},
        {"", 0, ',', 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char other = '?', found = cairn_find_delimiter(sample_of(cases[i].text), cases[i].favour, false, &other);

        if (found != cases[i].delimiter || other != cases[i].other) {
            fprintf(stderr, "%s: found %c, other %c\n", cases[i].text, found, other == 0 ? '0' : other);
            CU_FAIL("another delimiter");
        }
    }
}

static void amounts(void)
{
    static const char *const are[] = {"9,5",    "1,234", "1,234.50",   "1.234,50 \u20ac", "$8.00",   "12 kg", "10%",
                                      "(3.00)", "1 234", "1\u00a0234", "1'234.5",         "\u22125", "5-"};
    static const char *const are_none[] = {"",     "abc", "3,5,7",   "1.10.2", "10.0.0.1", "555 1234", "12 Main Street",
                                           "A320", "-",   "747-400", "5 x 4"};

    for (size_t i = 0; i < sizeof are / sizeof are[0]; i++) {
        CU_ASSERT(cairn_is_amount(are[i], strlen(are[i])));
    }
    for (size_t i = 0; i < sizeof are_none / sizeof are_none[0]; i++) {
        CU_ASSERT(!cairn_is_amount(are_none[i], strlen(are_none[i])));
    }
}

/* With --decimal comma. */
static void decimals(void)
{
    static const struct {
        const char *text;
        char delimiter;
    } cases[] = {
        {"price\n1,5\n2,75\n", ';'},
        {"1,5\n2,75\n", ';'},
        {"1,5", ';'},
        {"price, net\n1.234,5\n-2\n", ';'},
        {"id,price\n1,\"2,5\"\n2,\"3,5\"\n", ','},
        {"a;b\n1,5;2,5\n", ';'},
        {"a\tb\n1,5\t2,5\n", '\t'},
        {"a,b,c\n1,2,3\n", ','},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char other, found = cairn_find_delimiter(sample_of(cases[i].text), 0, true, &other);

        if (found != cases[i].delimiter) {
            fprintf(stderr, "%s: found %c\n", cases[i].text, found);
            CU_FAIL("another delimiter");
        }
    }
}

static void rows_with_names(void)
{
    static const struct {
        const char *rows;
        char delimiter;
        uint32_t names;
        bool lacks;
    } cases[] = {
        {"\"1\",5,\"x\"\n\"2\",6,\"y\"\n", ',', 2, true},
        {"Mazda\t5\nFord\t6\n", '\t', 1, true},
        {"1,5\n2,75\n", ',', 1, false},    /* decimals */
        {"1,5,x\n1,6,y\n", ',', 2, false}, /* names of rows are different ones */
        {"1,5,\n2,6,\n", ',', 2, false},   /* a delimiter at the end */
        {"1,5,x\n2,6\n", ',', 2, false},
        {"1,5\n2,6\n", ',', 2, false},
        {"", ',', 2, false},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t rows = cairn_rows_with_names(sample_of(cases[i].rows), 0, cases[i].delimiter, cases[i].names);

        if (rows != (cases[i].lacks ? 2 : 0)) {
            fprintf(stderr, "%s\n", cases[i].rows);
            CU_FAIL("other names");
        }
    }
}

static void dates(void)
{
    static const char *const are[] = {
        "2024-01-31", "2024-01-31 12:30", "2024-01-31T12:30:00.5Z", "31.01.2024", "1/31/24",
        "12:30",      "31-Jan-2024",      "Jan 31, 2024",           "2024/1/1",   "1/31/2024 9:30:00 AM"};
    static const char *const in_order[] = {"2024-01-31", "2024/01/31 12:30", "2024-01-31T12:30:00.5Z",
                                           "09:30",      "20240131T1230",    "1.10.2",
                                           "10.0.0.1",   "1.10.20"};
    static const char *const not_in_order[] = {"31.01.2024", "1.2.2024",    "31.01.24",        "1/31/24",
                                               "01/31/2024", "31-Jan-2024", "Jan 31, 2024",    "2024/1/1",
                                               "9:30",       "09:30 PM",    "2024-01-31 9:30", "31-01-2024"};
    static const char *const are_none[] = {"",    "2024",  "12.5",      "-5",     "a",     "maybe",   "1-2",
                                           "Mar", "May 1", "B-52-1-20", "id:123", "3,5,7", "555 1234"};

    for (size_t i = 0; i < sizeof are / sizeof are[0]; i++) {
        CU_ASSERT(cairn_is_date(are[i], strlen(are[i])));
    }
    for (size_t i = 0; i < sizeof are_none / sizeof are_none[0]; i++) {
        CU_ASSERT(!cairn_is_date(are_none[i], strlen(are_none[i])));
    }
    for (size_t i = 0; i < sizeof in_order / sizeof in_order[0]; i++) {
        CU_ASSERT(cairn_date_is_in_order(in_order[i], strlen(in_order[i])));
    }
    for (size_t i = 0; i < sizeof not_in_order / sizeof not_in_order[0]; i++) {
        CU_ASSERT(!cairn_date_is_in_order(not_in_order[i], strlen(not_in_order[i])));
    }
}

static void quotes(void)
{
    static const struct {
        const char *text;
        char delimiter;
        cairn_quotes quotes;
        uint64_t row;
    } cases[] = {
        {"a\tb\n1\t\"x y\"\n2\t\"x\"\"y\"\n", '\t', CAIRN_QUOTES_RFC, 0},
        {"a\tb\n1\t\"x\ny\"\n2\tz\n", '\t', CAIRN_QUOTES_RFC, 2},
        {"n\tword\tkind\n1\tabc\tx\n2\t\"efg\ty\n3\thij\tz\n4\t\"klm\"\tx\n", '\t', CAIRN_QUOTES_NONE, 3},
        {"n\tword\n1\t\"efg\n2\thij\n3\tklm\"\n", '\t', CAIRN_QUOTES_NONE, 2},
        {"n,size\n1,\"5\" pipe\n2,6\n", ',', CAIRN_QUOTES_NONE, 2},
        {"user,id,name\nb,9,\"dean,\\\"Jo\"\ng,2,\"Lara, Gray\"\n", ',', CAIRN_QUOTES_BACKSLASH, 2},
        {"a,b\n1,\"Ana \"nan\" Costa\"\n2,\"Li, Wu\"\n", ',', CAIRN_QUOTES_RFC, 2},
        {"a,b\n1,\"C:\\dir\\\"\n2,\"D:\\\"\n", ',', CAIRN_QUOTES_RFC, 0},
        {"a,b\n1,\"x\ny\"\n", ',', CAIRN_QUOTES_RFC, 0},
        {"a,b\n1,\"x\n2,y\n", ',', CAIRN_QUOTES_RFC, 2},
        {"a,b\n1, \"x,y\"\n2, \"z\"\n", ',', CAIRN_QUOTES_SPACED, 2},
        {"a, \"b\"\n1,2\n", ',', CAIRN_QUOTES_SPACED, 1},
        {"a,b\n1, \"x\" and \"y\"\n", ',', CAIRN_QUOTES_RFC, 0}, /* text that begins with a quote */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t row = 99;
        cairn_quotes found = cairn_find_quotes(sample_of(cases[i].text), cases[i].delimiter, &row);

        if (found != cases[i].quotes || row != cases[i].row) {
            fprintf(stderr, "%s: found %d, row %llu\n", cases[i].text, (int)found, (unsigned long long)row);
            CU_FAIL("other quotes");
        }
    }
}

static void headers(void)
{
    static const struct {
        const char *text, *header;
        uint32_t titles;
        bool doubtful;
    } cases[] = {
        {"a,b\n1,2\n", "a,b", 0, false},
        {"\xef\xbb\xbf"
         "a,b\n1,2\n",
         "a,b", 0, false},
        {"\n\r\na,b\n1,2\n", "a,b", 0, false},
        {",,\na,b,c\n1,2,3\n", "a,b,c", 0, false},
        {"sep=,\r\na,b\r\n1,2\r\n", "a,b", 0, false},
        {"Sales report,,\nid,who,x\n1,a,2\n2,b,3\n", "id,who,x", 1, false},
        {"Sales report\nof 2024\n\nid,who,x\n1,a,2\n2,b,3\n", "id,who,x", 2, false},
        {"# made by x, y, z\nid,who\n1,a\n2,b\n", "id,who", 1, false},
        {"# id,who\n1,a\n2,b\n", "# id,who", 0, false},
        {",a,b\n0,1,2\n1,3,4\n", ",a,b", 0, false}, /* as pandas writes an index */
        {"a\n1,2\n3,4\n", "a", 0, false},           /* rows with too many fields, which are told of */
        {"name\nx\ny\n", "name", 0, false},
        {"a,,\n1,2,3\n4,5,6\n", "a,,", 0, true},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cairn_header_place place = cairn_find_header(sample_of(cases[i].text), ',', 0);
        const char *found = cases[i].text + place.at;

        if (strncmp(found, cases[i].header, strlen(cases[i].header)) != 0 || place.titles != cases[i].titles ||
            place.doubtful != cases[i].doubtful) {
            fprintf(stderr, "%s: at %zu, %u titles, doubtful %d\n", cases[i].text, place.at, place.titles,
                    place.doubtful);
            CU_FAIL("another header");
        }
    }
}

static void binaries(void)
{
    static const char utf16[] = "a\0,\0b\0\n\0"
                                "1\0,\0"
                                "2\0\n\0";
    char noise[400];

    for (size_t i = 0; i < sizeof noise; i++) {
        noise[i] = (char)(i * 7919 >> 3);
    }
    CU_ASSERT(cairn_why_no_text("a,b\n1,2\n", 8) == NULL);
    CU_ASSERT(cairn_why_no_text("", 0) == NULL);
    CU_ASSERT(cairn_why_no_text("K\xf6ln,\x01\n", 7) == NULL);
    CU_ASSERT(cairn_why_no_text(noise, sizeof noise) != NULL);
    const char *why = cairn_why_no_text(utf16, sizeof utf16 - 1);
    CU_ASSERT(why != NULL && strstr(why, "UTF-16LE") != NULL);
    static const char *const others[] = {"<!DOCTYPE html>\n<html>", "\n <Table border=1><tr>",
                                         "\xef\xbb\xbf<?xml version=\"1.0\"?>", "[\n  {\"a\": 1}\n]",
                                         "{\"a\":1}\n{\"a\":2}\n"};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        CU_ASSERT(cairn_why_no_text(others[i], strlen(others[i])) != NULL);
    }
    CU_ASSERT(cairn_why_no_text("[m],{x}\n1,2\n", 12) == NULL);
    CU_ASSERT(cairn_why_no_text("<5,>5\n1,2\n", 10) == NULL);
}

/* In pieces of so many bytes; to be freed. NULL: it was refused. */
static char *recode(cairn_form form, const char *encoding, const char *text, size_t bytes, size_t piece)
{
    cairn_recoder *recoder = NULL;
    cairn_error error = {CAIRN_OK, ""};
    char *all = calloc(1, 4 * bytes + 64);
    size_t used = 0;
    cairn_status status = cairn_recoder_open(&recoder, form, encoding, ';', &error);

    for (size_t at = 0; all != NULL && status == CAIRN_OK && at <= bytes; at += piece) {
        size_t some = bytes - at < piece ? bytes - at : piece, got = 0;
        const char *made = NULL;

        status = cairn_recoder_put(recoder, text + at, some, at + piece > bytes, "a.csv", &made, &got, &error);
        if (status == CAIRN_OK && got > 0) {
            memcpy(all + used, made, got);
            used += got;
        }
    }
    cairn_recoder_close(recoder);
    if (status != CAIRN_OK) {
        free(all);
        return NULL;
    }
    return all;
}

static void texts_are_recoded_however_they_are_cut(void)
{
#define TEXT(x) x, sizeof(x) - 1
    static const struct {
        cairn_form form;
        const char *encoding, *text;
        size_t bytes;
        const char *made; /* NULL: refused */
    } cases[] = {
        {{.charset = CAIRN_CHARSET_UTF16_LE},
         "",
         TEXT("\xff\xfe"
              "a\0;\0\xf6\0\n\0\x3d\xd8\x00\xde"),
         "\xef\xbb\xbf"
         "a;\xc3\xb6\n\xf0\x9f\x98\x80"},
        {{.charset = CAIRN_CHARSET_UTF16_BE}, "", TEXT("\0a\0;\x20\xac\0\n"), "a;\xe2\x82\xac\n"},
        {{.charset = CAIRN_CHARSET_UTF16_LE}, "", TEXT("a\0\x00\xdc"), NULL},
        {{.charset = CAIRN_CHARSET_NAMED},
         "windows-1252",
         TEXT("K\xf6ln;\x80\nK\xc3\xb6ln;1\nx;K\xe4ln"),
         "K\xc3\xb6ln;\xe2\x82\xac\nK\xc3\xb6ln;1\nx;K\xc3\xa4ln"},
        {{.charset = CAIRN_CHARSET_NAMED}, "UTF-16BE", TEXT("\0a\0;\0b"), "a;b"},
        {{.charset = CAIRN_CHARSET_NAMED}, "no-such-letters", TEXT("a"), NULL},
        {{.quotes = CAIRN_QUOTES_NONE},
         "",
         TEXT("\"a;b\";c\"d\r\n\"\";\"x\r\n;\"\n\"y"),
         "\"\"\"a\";b\";c\"d\n\"\"\"\"\"\";\"\"\"x\"\n;\"\"\"\"\n\"\"\"y\""},
        {{.quotes = CAIRN_QUOTES_BACKSLASH},
         "",
         TEXT("\"a\\\"b\";\"c\\\\\";\"d\\n\"\"e\";\\x\n"),
         "\"a\"\"b\";\"c\\\";\"d\\n\"\"e\";\\x\n"},
        {{.quotes = CAIRN_QUOTES_SPACED},
         "",
         TEXT("a;  \"b;c\" ;d\n \"x\"  \r\n  y ; \"u \"\"v\"\"\";  \n \"w\" "),
         "a;\"b;c\";d\n\"x\"\n  y ;\"u \"\"v\"\"\";  \n\"w\""},
        {{.lines = CAIRN_LINES_RETURNS}, "", TEXT("a;b\r\r\n1;\"x\r\r\ny\"\r\r\n2;3"), "a;b\n1;\"x\r\r\ny\"\n2;3"},
        {{.lines = CAIRN_LINES_RETURNS}, "", TEXT("a;b\r1;\"x\ry\"\r2;3\r"), "a;b\n1;\"x\ry\"\n2;3\n"},
        {{.comma = true},
         "",
         TEXT("3,5;-1.234,5;\"7,25\";1,2,3;a,5;1.23,4;12;,5;5,\n1.234.567,8"),
         "3.5;-1234.5;\"7.25\";1,2,3;a,5;1.23,4;12;,5;5,\n1234567.8"},
        {{.comma = true}, /* dots part thousands there, but not in addresses, dates and what begins with 0 */
         "",
         TEXT("1.000;-12.345.678;\"1.000\";0.125;1.25;192.168.100.200;24.12.2026;1.234.567.890\n"),
         "1000;-12345678;\"1000\";0.125;1.25;192.168.100.200;24.12.2026;1234567890\n"},
        {{.comma = true},
         "",
         TEXT(
             "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa3,5\n"),
         "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa3,5\n"},
    };
#undef TEXT

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        for (size_t piece = 1; piece <= cases[i].bytes + 1; piece++) {
            char *made = recode(cases[i].form, cases[i].encoding, cases[i].text, cases[i].bytes, piece);
            bool same =
                made == NULL || cases[i].made == NULL ? made == cases[i].made : strcmp(made, cases[i].made) == 0;

            if (!same) {
                fprintf(stderr, "case %zu in pieces of %zu:\n%s\ninstead of\n%s\n", i, piece,
                        made == NULL ? "(refused)" : made, cases[i].made == NULL ? "(refused)" : cases[i].made);
                CU_FAIL("recoded otherwise");
                piece = cases[i].bytes + 1;
            }
            free(made);
        }
    }
}

static void forms_fit_in_a_byte(void)
{
    uint32_t good = 0;

    for (unsigned byte = 0; byte < 256; byte++) {
        cairn_form form;

        if (cairn_form_unpack((uint8_t)byte, &form)) {
            good++;
            CU_ASSERT(cairn_form_pack(form) == byte);
        }
    }
    CU_ASSERT(good == 6 * 4 * 2 * 2);
}

UNIT_MAIN("text_forms", {"delimiters", delimiters}, {"decimals", decimals}, {"amounts", amounts},
          {"names of rows", rows_with_names}, {"dates", dates}, {"quotes", quotes}, {"headers", headers},
          {"binaries", binaries}, {"texts are recoded however they are cut", texts_are_recoded_however_they_are_cut},
          {"forms fit in a byte", forms_fit_in_a_byte})
