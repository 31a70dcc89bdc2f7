/* Whatever bytes a file begins with: how it is written is found without harm, and what it is
 * recoded to does not depend on how it was cut. The first byte chooses a form, the second the size
 * of the pieces; the rest is the text. */
#include "extras/scan/table/dialect/dialect.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void look(cairn_sample sample)
{
    size_t behind;
    uint64_t row;
    char other, text[48];
    char delimiter = cairn_find_delimiter(sample, 0, sample.bytes % 2 == 0, &other);
    cairn_header_place header = cairn_find_header(sample, delimiter, delimiter == ';' ? '#' : 0);

    (void)cairn_why_no_text(sample.text, sample.bytes);
    (void)cairn_find_charset(sample.text, sample.bytes);
    (void)cairn_find_line_ends(sample);
    (void)cairn_find_separator_line(sample, &behind);
    (void)cairn_find_quotes(sample, delimiter, &row);
    (void)cairn_find_other_text(sample, text);
    if (header.at > sample.bytes) {
        abort();
    }
}

/* To be freed. NULL: it was refused. */
static char *recode(cairn_form form, const char *text, size_t bytes, size_t piece, size_t *used)
{
    cairn_recoder *recoder = NULL;
    cairn_error error = {CAIRN_OK, ""};
    char *all = calloc(1, 8 * bytes + 64);
    cairn_status status = cairn_recoder_open(&recoder, form, "windows-1252", ',', &error);

    *used = 0;
    for (size_t at = 0; all != NULL && status == CAIRN_OK && at <= bytes; at += piece) {
        size_t some = bytes - at < piece ? bytes - at : piece, got = 0;
        const char *made = NULL;

        status = cairn_recoder_put(recoder, text + at, some, at + piece > bytes, "a.csv", &made, &got, &error);
        if (status == CAIRN_OK && got > 0) {
            memcpy(all + *used, made, got);
            *used += got;
        }
    }
    cairn_recoder_close(recoder);
    if (status != CAIRN_OK) {
        free(all);
        all = NULL;
    }
    return all;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    cairn_form form;
    size_t whole_bytes, cut_bytes;

    if (bytes < 2 || bytes > 4096) {
        return 0;
    }
    char *text = malloc(bytes - 2 + 1); /* of its size: what is read behind it is seen */
    if (text == NULL) {
        return 0;
    }
    memcpy(text, data + 2, bytes - 2);
    look((cairn_sample){text, bytes - 2, true});
    look((cairn_sample){text, bytes - 2, false});
    if (cairn_form_unpack(data[0] & 127, &form)) {
        char *whole = recode(form, text, bytes - 2, bytes, &whole_bytes);
        char *cut = recode(form, text, bytes - 2, (size_t)data[1] + 1, &cut_bytes);

        if ((whole == NULL) != (cut == NULL) ||
            (whole != NULL && (whole_bytes != cut_bytes || memcmp(whole, cut, whole_bytes) != 0))) {
            fprintf(stderr, "recoded otherwise in pieces of %u\n", data[1] + 1U);
            abort();
        }
        free(whole);
        free(cut);
    }
    free(text);
    return 0;
}
