/* The files of the web UI, which are compiled into the command. page/Embed.cmake writes their
 * table. */
#ifndef CAIRN_SERVE_PAGE_H
#define CAIRN_SERVE_PAGE_H

#include <stddef.h>

typedef struct serve_page_file {
    const char *name, *type;
    const char *tag; /* a checksum of the text */
    const unsigned char *text;
    size_t bytes;
} serve_page_file;

extern const serve_page_file serve_page_files[]; /* ends with a NULL name */

#endif
