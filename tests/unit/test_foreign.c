/* What is neither text nor anything that Cairn reads is refused by its name, compressed or not; and
 * text that begins alike is text. Frames of Zstandard that pzstd and zstd --long write. */
#include "extras/scan/table/compressed.h"
#include "extras/scan/table/foreign.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#include <zstd.h>

static cairn_error error;

/* All of the text of a file of these bytes, or NULL. */
static char *read_text(const void *file, size_t bytes, size_t room)
{
    int fd = memfd_create("compressed", 0);
    char *text = calloc(1, room + 1);
    cairn_compressed *compressed = NULL;
    size_t got = 0;

    CU_ASSERT_FATAL(fd >= 0 && write(fd, file, bytes) == (ssize_t)bytes);
    CU_ASSERT_FATAL(cairn_compressed_open(&compressed, cairn_compression_of(file, bytes), NULL) == CAIRN_OK);
    if (cairn_compressed_read(compressed, fd, "the.file", text, room, &got, &error) != CAIRN_OK) {
        free(text);
        text = NULL;
    }
    cairn_compressed_close(compressed);
    (void)close(fd);
    return text;
}

static void known_by_their_names(void)
{
    static const struct {
        const char *head;
        size_t bytes;
        const char *word; /* NULL: it is text */
    } files[] = {{"BZh91AY&SY\x01\x02", 12, "bzip2"},
                 {"BZh,a\n1,2\n", 10, NULL},
                 {"\xfd"
                  "7zXZ\0\0\4",
                  8, "xz"},
                 {"PK\3\4\x14\0\6\0[Content_Types].xml", 27, "Excel"},
                 {"PK\3\4\x14\0\0\0mimetypeapplication/vnd.oasis.opendocument.spreadsheet", 62, "LibreOffice"},
                 {"PK\3\4\x14\0\0\0data.csv", 16, "zip"},
                 {"PAR1\x15\4\x15", 7, "Parquet"},
                 {"PAR1,PAR2\n1,2\n", 14, NULL},
                 {"SQLite format 3\0\x10", 17, "SQLite"},
                 {"CDF\1\0\0", 6, "netCDF"},
                 {"ORC,b\r\n1,2\r\n", 12, NULL},
                 {"\xff\xfeO\0R\0C\0", 8, NULL},
                 {"", 0, NULL}};

    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        const char *what = cairn_foreign(files[i].head, files[i].bytes);

        CU_ASSERT(files[i].word == NULL ? what == NULL : what != NULL && strstr(what, files[i].word) != NULL);
        CU_ASSERT(cairn_compression_of(files[i].head, files[i].bytes) ==
                  (files[i].word == NULL ? CAIRN_NOT_COMPRESSED : CAIRN_FOREIGN));
    }
    CU_ASSERT(read_text(files[0].head, files[0].bytes, 100) == NULL);
    CU_ASSERT(strstr(error.text, "the.file: is compressed by bzip2") != NULL);
}

static void compressed_ones_too(void)
{
    char tar[1024] = "table.csv", file[2048];

    memcpy(tar + 257, "ustar", sizeof "ustar");
    size_t bytes = ZSTD_compress(file, sizeof file, tar, sizeof tar, 1);
    CU_ASSERT(read_text(file, bytes, sizeof tar) == NULL);
    CU_ASSERT(strstr(error.text, "the.file: what is compressed in it is a tar archive") != NULL);
}

/* pzstd says in a frame to be skipped how long the next one is. */
static void frames_that_are_skipped(void)
{
    static const char skipped[] = {0x50, 0x2a, 0x4d, 0x18, 4, 0, 0, 0, 22, 0, 0, 0};
    static const char lz4[] = {0x04, 0x22, 0x4d, 0x18};
    char file[400];
    size_t bytes = 0;

    for (int i = 0; i < 3; i++) {
        memcpy(file + bytes, skipped, sizeof skipped);
        bytes += sizeof skipped;
        bytes += ZSTD_compress(file + bytes, sizeof file - bytes, &"a\n1\n2\n"[i * 2], 2, 1);
    }
    memcpy(file + bytes, skipped, sizeof skipped);
    for (size_t room = 6; room <= 100; room += 94) {
        char *text = read_text(file, bytes + sizeof skipped, room);

        CU_ASSERT(text != NULL && strcmp(text, "a\n1\n2\n") == 0);
        free(text);
    }
    CU_ASSERT(read_text(file, bytes + 9, 100) == NULL); /* cut off */
    CU_ASSERT(cairn_compression_of(file, 4) == CAIRN_NOT_COMPRESSED);
    CU_ASSERT(cairn_compression_of(file, sizeof skipped) == CAIRN_ZSTD);
    memcpy(file + sizeof skipped, lz4, sizeof lz4); /* lz4 has such frames, too */
    CU_ASSERT(cairn_compression_of(file, bytes) == CAIRN_FOREIGN);
    CU_ASSERT(read_text(file, bytes, 100) == NULL && strstr(error.text, "lz4") != NULL);
}

/* As zstd --long=28 writes it when it does not know the size: a reader needs that much memory. */
static void a_long_window(void)
{
    char file[200];
    ZSTD_CCtx *context = ZSTD_createCCtx();
    ZSTD_inBuffer in = {"a\n1\n", 4, 0};
    ZSTD_outBuffer out = {file, sizeof file, 0};

    (void)ZSTD_CCtx_setParameter(context, ZSTD_c_windowLog, 28);
    (void)ZSTD_compressStream2(context, &out, &in, ZSTD_e_flush);
    CU_ASSERT_EQUAL(ZSTD_compressStream2(context, &out, &in, ZSTD_e_end), 0);
    (void)ZSTD_freeCCtx(context);
    char *text = read_text(file, out.pos, 100);
    /* On a host with little memory it is refused, with what to do. */
    CU_ASSERT(text == NULL ? strstr(error.text, "--long=27") != NULL : strcmp(text, "a\n1\n") == 0);
    free(text);
}

UNIT_MAIN("foreign", {"known by their names", known_by_their_names}, {"compressed ones, too", compressed_ones_too},
          {"frames that are skipped", frames_that_are_skipped}, {"a long window", a_long_window})
