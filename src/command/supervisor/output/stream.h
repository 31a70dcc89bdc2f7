/* One stream of a run, standard output or standard error: reads the ranks' files in turn, leaves
 * out what they repeat, and hands whole lines to the destination. A repeat that differs corrects a
 * regular file (rewind.h). Where that cannot be done, the rank's reader gets a flag. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_STREAM_H
#define CAIRN_SUPERVISOR_OUTPUT_STREAM_H

#include "command/supervisor/output/pipe.h"

typedef enum cairn_output_phase {
    CAIRN_OUTPUT_RUNNING,
    CAIRN_OUTPUT_PAUSED, /* no rank runs, so nothing is waited for; incomplete lines are kept back */
    CAIRN_OUTPUT_ENDED   /* incomplete lines are shown too */
} cairn_output_phase;

typedef struct cairn_stream cairn_stream;

/* The strings, but for `directory`, must outlive the stream. */
typedef struct cairn_stream_setup {
    cairn_console *console;
    const char *directory; /* of the ranks' files */
    const char *name;      /* for messages */
    int fd;
    uint32_t ranks;
    const char *label;        /* the pattern of what precedes each line, or NULL */
    bool only_grows;          /* as in cairn_destination */
    bool is_forced;           /* likewise */
    bool is_optional;         /* as for cairn_rewind_begin */
    cairn_pipe_wish wish;     /* which lines a pipe gets */
    bool may_be_data;         /* it is standard output, and standard error goes elsewhere */
    bool is_of_script;        /* which may wait for its own log */
    bool is_watched;          /* the stand-in of this step prints to a terminal */
    const char *step;         /* the step's directory; NULL: the run is no step */
    cairn_direct *direct;     /* as in cairn_destination */
    cairn_messages *messages; /* likewise */
} cairn_stream_setup;

cairn_status cairn_stream_open(cairn_stream **out, const cairn_stream_setup *setup, cairn_error *error);
/* Accepts NULL. */
void cairn_stream_close(cairn_stream *stream);
cairn_destination *cairn_stream_destination(cairn_stream *stream);

/* A rank's file has grown. */
void cairn_stream_notice(cairn_stream *stream, uint32_t rank);
/* Whether only this host writes the rank's files in this launch. Those of one such rank stay open
 * between reads. Others are opened each time, as NFS shows another host's changes only then. */
void cairn_stream_set_near(cairn_stream *stream, uint32_t rank, bool is_near);
/* output.h describes these. */
cairn_status cairn_stream_take_over(cairn_stream *stream, cairn_error *error);
cairn_status cairn_stream_offer(cairn_stream *stream, int number, cairn_error *error);
cairn_status cairn_stream_enter(cairn_stream *stream, cairn_output_phase phase, cairn_error *error);
bool cairn_stream_is_pending(const cairn_stream *stream, double now);
cairn_status cairn_stream_show(cairn_stream *stream, double now, cairn_error *error);

#endif
