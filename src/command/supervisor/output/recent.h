/* The words of a rank's last lines. A failure often leaves lines, such as a shell's "Killed" or a
 * traceback, that do not come again after the rollback. The lines in their place are new, and must
 * not be left out as repeats. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_RECENT_H
#define CAIRN_SUPERVISOR_OUTPUT_RECENT_H

#include "foundation/rundir/output.h"

typedef struct cairn_recent_line {
    uint64_t number;         /* from 1; 0: the line is unknown */
    uint64_t letters, exact; /* hashes */
    bool is_binary;
    bool comes_again; /* for pool.c */
} cairn_recent_line;

/* These take a line without its newline. */
uint64_t cairn_recent_exact(const char *line, size_t bytes);
cairn_recent_line cairn_recent_describe(uint64_t number, const char *line, size_t bytes);

typedef struct cairn_recent_lines {
    bool differs; /* the repeat does, from `since` on */
    cairn_output_position since;
    uint64_t same_count; /* lines in a row that were as before */
    uint64_t balance;    /* 0: the compared lines are the earlier ones in some order */
    uint64_t capacity;
    cairn_recent_line lines[];
} cairn_recent_lines;

/* The caller frees it. NULL: no memory. */
cairn_recent_lines *cairn_recent_new(bool is_script);
/* Remembers the lines that an earlier supervisor has shown, if the rank's file still has them.
 * Call it before the ranks start. */
void cairn_recent_load(cairn_recent_lines *recent, const char *directory, uint32_t rank,
                       const cairn_output_reader *reader);
/* A repeat begins. */
void cairn_recent_begin(cairn_recent_lines *recent);
/* Whether the repeat ends as the output did before, or has only changed its order, as the lines of
 * several steps do. No line is missing then. */
bool cairn_recent_is_in_step(const cairn_recent_lines *recent);

/* `data` has been shown, and has moved the reader from `start` to `end`. */
void cairn_recent_remember(cairn_recent_lines *recent, const cairn_output_position *start,
                           const cairn_output_position *end, const char *data);
/* cairn_output_skip, which also compares each line with the one that was shown. */
size_t cairn_recent_skip(cairn_recent_lines *recent, cairn_output_reader *reader, const char *data, size_t bytes);

#endif
