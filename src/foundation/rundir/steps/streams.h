/* What a job script and its steps add to the streams of a transparent run (rundir/output.h). */
#ifndef CAIRN_RUNDIR_STEPS_STREAMS_H
#define CAIRN_RUNDIR_STEPS_STREAMS_H

#include <cairn/status.h>
#include <stdint.h>

typedef enum cairn_errors_mode {
    CAIRN_ERRORS_PASSED, /* to the launcher; they do not roll back */
    CAIRN_ERRORS_MERGED, /* into standard output */
    CAIRN_ERRORS_APART   /* in RUNDIR_ERRORS */
} cairn_errors_mode;

typedef enum cairn_input_mode { CAIRN_INPUT_ONE, CAIRN_INPUT_ALL, CAIRN_INPUT_NONE } cairn_input_mode;

/* RUNDIR_STREAMS, from the supervisor to the companions. It never changes, since snapshots depend
 * on it. Any other run has none, and behaves as with all zeros. */
typedef struct cairn_stream_layout {
    cairn_errors_mode errors;
    cairn_input_mode input;
    uint32_t input_rank;
} cairn_stream_layout;

/* `directory` is the run's RUNDIR_OUTPUT. CAIRN_E_NOT_FOUND: none has been written. */
cairn_status cairn_stream_layout_read(const char *directory, cairn_stream_layout *layout, cairn_error *error);
cairn_status cairn_stream_layout_write(const char *directory, const cairn_stream_layout *layout, cairn_error *error);

#endif
