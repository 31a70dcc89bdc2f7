/* What a run does with one of its two streams beyond showing it: it continues the file of an
 * earlier start, and tells the user if a destination is not exact. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_SLOT_H
#define CAIRN_SUPERVISOR_OUTPUT_SLOT_H

#include "command/supervisor/output/stream.h"

typedef struct cairn_output_slot {
    /* The caller sets these. */
    cairn_stream_setup setup;
    char directory[CAIRN_PATH_BYTES];
    int file; /* that the options name, or -1 */
    bool is_errors, is_quiet;
    bool is_corrected_by_standin; /* the script has sent this stream of a step to a regular file */

    cairn_stream *stream;             /* NULL: there is none to show */
    char left_path[CAIRN_PATH_BYTES]; /* the file that is brought up to date at the end, or "" */
    uint64_t left_size;               /* as it was at the start */
    bool has_known_readers;           /* the pipe beside it had only standard filters then */
    bool is_left_to_reader;           /* one of its readers appended to it then */
    bool is_duplicate;                /* by cairn_duplicate_prove */
    cairn_direct direct;              /* of a script */
    cairn_messages messages;          /* in the file that it writes itself */
    bool has_pipe;                    /* a script prints to a pipe or a socket, whose reader may leave */
    bool is_unread;                   /* it has, and RUNDIR_UNREAD tells the companion so */
    cairn_error left_failure;         /* why the file of an earlier start could not be continued */
} cairn_output_slot;

/* Opens the stream. With `continues`, the file that it last went to takes the place of a terminal,
 * and is left for cairn_output_slot_catch_up if the stream goes to a pipe. A file that the program
 * has renamed also takes the place of an empty one with its old name. */
cairn_status cairn_output_slot_open(cairn_output_slot *slot, bool continues, cairn_error *error);
/* Gives that file what the pipe has got. Nothing can be shown afterwards. It fails only if the
 * file is left wrong and DIR has no whole copy. */
cairn_status cairn_output_slot_catch_up(cairn_output_slot *slot, bool has_ended, cairn_error *error);

/* At the end of the run: records it if the destination is not exact, or only warns if the program
 * `has_failed`. A step stores its exact output instead, for its script's supervisor, or with
 * `may_correct` for its stand-in. */
void cairn_output_slot_report(cairn_output_slot *slot, bool has_failed, bool may_correct);
/* Records only what has differed so far. */
void cairn_output_slot_record_difference(const cairn_output_slot *slot);

#endif
