#include "extras/scan/table/foreign.h"

#include <stdbool.h>
#include <stdint.h>
#include <string.h>

enum { LOOKED_AT = 512 };

typedef struct signature {
    const char *magic;
    uint16_t bytes, at;
    bool is_weak; /* text may begin so, too: some byte that text has not must follow */
    const char *what;
} signature;

#define MAGIC(text) (text), sizeof(text) - 1

static const signature signatures[] = {
    {MAGIC("BZh"), 0, true, "compressed by bzip2: bunzip2 it, or compress it with gzip or zstd instead"},
    {MAGIC("\xfd"
           "7zXZ\0"),
     0, false, "compressed by xz: unxz it, or compress it with gzip or zstd instead"},
    {MAGIC("\x5d\0\0"), 0, true, "compressed by lzma: unlzma it, or compress it with gzip or zstd instead"},
    {MAGIC("LZIP"), 0, true, "compressed by lzip: lunzip it, or compress it with gzip or zstd instead"},
    {MAGIC("\x04\x22\x4d\x18"), 0, false, "compressed by lz4: unlz4 it, or compress it with gzip or zstd instead"},
    {MAGIC("\x1f\x9d"), 0, false, "compressed by compress: uncompress it, or compress it with gzip or zstd instead"},
    {MAGIC("\xff\x06\0\0sNaPpY"), 0, false,
     "compressed by snappy: unpack it, or compress it with gzip or zstd instead"},
    {MAGIC("7z\xbc\xaf\x27\x1c"), 0, false, "an archive of 7-Zip: unpack it first"},
    {MAGIC("Rar!\x1a\x07"), 0, false, "a RAR archive: unpack it first"},
    {MAGIC("ustar"), 257, true, "a tar archive: unpack it first"},
    {MAGIC("\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"), 0, false,
     "a document of an old Excel or Word: save its sheet as CSV (UTF-8)"},
    {MAGIC("PAR1"), 0, true, "Parquet: write it as CSV or HDF5, by DuckDB or pandas for example"},
    {MAGIC("ARROW1\0\0"), 0, false, "Arrow (Feather): write it as CSV or HDF5, by DuckDB or pandas for example"},
    {MAGIC("FEA1"), 0, true, "Feather: write it as CSV or HDF5, by pandas for example"},
    {MAGIC("ORC"), 0, true, "ORC: write it as CSV or HDF5, by pandas for example"},
    {MAGIC("Obj\x01"), 0, false, "Avro: write it as CSV or HDF5 first"},
    {MAGIC("SQLite format 3\0"), 0, false, "an SQLite database: export the table as CSV (sqlite3 -header -csv)"},
    {MAGIC("CDF\x01"), 0, false, "classic netCDF: nccopy -k nc4 makes a netCDF-4 file of it, which is read"},
    {MAGIC("CDF\x02"), 0, false, "classic netCDF: nccopy -k nc4 makes a netCDF-4 file of it, which is read"},
    {MAGIC("CDF\x05"), 0, false, "classic netCDF: nccopy -k nc4 makes a netCDF-4 file of it, which is read"},
    {MAGIC("\x0e\x03\x13\x01"), 0, false, "HDF4: h4toh5 makes an HDF5 file of it, which is read"},
    {MAGIC("MATLAB 5.0 MAT-file"), 0, true, "an older MATLAB file: save it with -v7.3, which is read"},
    {MAGIC("\x93NUMPY"), 0, false, "an array of NumPy: write it as CSV (numpy.savetxt) or HDF5 (h5py)"},
    {MAGIC("\x80\x04\x95"), 0, false, "a pickle of Python: write it as CSV or HDF5 there"},
    {MAGIC("\x80\x05\x95"), 0, false, "a pickle of Python: write it as CSV or HDF5 there"},
    {MAGIC("RDX"), 0, true, "data of R: write.csv makes CSV of it"},
    {MAGIC("$FL2"), 0, true, "SPSS: save it as CSV there"},
    {MAGIC("<stata_dta>"), 0, true, "Stata: export delimited makes CSV of it"},
    {MAGIC("%PDF-"), 0, true, "a PDF document: it cannot be read as a table"},
    {MAGIC("\x89PNG\r\n\x1a\n"), 0, false, "a picture (PNG): it cannot be read as a table"},
    {MAGIC("\xff\xd8\xff"), 0, false, "a picture (JPEG): it cannot be read as a table"},
    {MAGIC("\x7f"
           "ELF"),
     0, false, "a program: it cannot be read as a table"},
};

static bool has(const char *head, size_t bytes, const char *word)
{
    return memmem(head, bytes, word, strlen(word)) != NULL;
}

/* Office documents are zip archives: their first entries tell them. */
static const char *which_archive(const char *head, size_t bytes)
{
    if (has(head, bytes, "opendocument.spreadsheet")) {
        return "a spreadsheet of LibreOffice: save its sheet as CSV (UTF-8)";
    }
    if (has(head, bytes, "[Content_Types].xml") || has(head, bytes, "_rels/") || has(head, bytes, "xl/") ||
        has(head, bytes, "docProps/")) {
        return "an Excel workbook (or another document of Office): save its sheet as CSV (UTF-8)";
    }
    return "a zip archive: unpack it first, or if it is a spreadsheet, save its sheet as CSV (UTF-8)";
}

/* Neither white space nor anything that an encoding of text uses. */
static bool has_binary(const char *head, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        if ((unsigned char)head[i] < '\t' || ((unsigned char)head[i] > '\r' && (unsigned char)head[i] < ' ')) {
            return true;
        }
    }
    return false;
}

const char *cairn_foreign(const void *head, size_t bytes)
{
    const char *text = head;
    size_t some = bytes < LOOKED_AT ? bytes : LOOKED_AT;

    if (bytes >= 4 && (memcmp(text, "PK\3\4", 4) == 0 || memcmp(text, "PK\5\6", 4) == 0)) {
        return which_archive(text, bytes);
    }
    for (size_t i = 0; i < sizeof signatures / sizeof signatures[0]; i++) {
        const signature *s = &signatures[i];

        if (some >= (size_t)s->at + s->bytes && memcmp(text + s->at, s->magic, s->bytes) == 0 &&
            (!s->is_weak || has_binary(text, some))) {
            return s->what;
        }
    }
    return NULL;
}
