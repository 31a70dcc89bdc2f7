/* The file streams of libstdc++. Each std::filebuf opens a stdio stream and uses only its
 * descriptor. Nothing lists the filebufs, so one is found by searching memory for its stream. */
#ifndef CAIRN_OS_FILEBUF_H
#define CAIRN_OS_FILEBUF_H

#include <stdbool.h>
#include <stdio.h>

/* Returns the std::filebuf that owns the stream, or NULL. The result is remembered, so only the
 * first call for an open file searches. */
void *cairn_filebuf_find(FILE *stream);
/* Returns false if the write has failed. */
bool cairn_filebuf_flush(void *filebuf);
/* Does nothing in a program without std::cout. */
void cairn_flush_cout(void);

#endif
