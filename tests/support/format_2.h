/* Writes parts of format 2 (protocols/snapshot/part/part.h), for the tests of their reader. Release
 * 0.2.0 stored process images in that format. */
#ifndef CAIRN_TESTS_FORMAT_2_H
#define CAIRN_TESTS_FORMAT_2_H

#include "protocols/snapshot/part/part.h"

/* As cairn_part_write, but exactly one of the states is a captured one, whose bytes lie in memory.
 * `dir` exists. The part is that of a job of one rank, which has sent no messages. */
cairn_status format_2_write(const char *dir, const cairn_part_head *head, const cairn_state *states, size_t count,
                            cairn_part_seal *seal, cairn_error *error);

#endif
