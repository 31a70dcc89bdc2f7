/* cairn-standin takes the place of a launcher in a job script (image/agent/launchers.c). It asks
 * the supervisor for a step, and connects the step's files to its own streams, signals and exit
 * status. docs/internals/steps.md has the protocol.
 *
 *     main.c     the start, the wait and signals      request.c  describes the call
 *     dir.c      sections; snapshots of the script    output.c   standard output and error
 *     input.c    standard input                       broadcast.c  sbcast
 *     joined/    runs the ranks of a step that has joined the script
 *
 * It is saved and rolled back with the script, and the files of the step are not. So whatever it
 * does to them can be repeated, and its positions in them are in its memory. */
#ifndef CAIRN_STANDIN_STANDIN_H
#define CAIRN_STANDIN_STANDIN_H

#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/steps/step.h"

#include <poll.h>

/* ---------------------------------------------------------------- dir.c */

/* All work in DIR is done in sections, which no snapshot interrupts. So an image has neither an
 * open file of DIR nor a path that is still to be used, and DIR may be moved. Only the step's
 * standard output stays open between sections, and the agent closes it before a snapshot. */
typedef struct section {
    const char *dir;
    char step[CAIRN_PATH_BYTES];
    bool has_lost_dir; /* so the files are those of its substitute (rundir/lost.h) */
    cairn_error error;
} section;

void section_begin(section *s, uint64_t number);
/* Writes the path of one of the step's files, and returns `path`. */
const char *section_path(const section *s, cairn_rundir_entry entry, char path[CAIRN_PATH_BYTES]);
/* The size of one of them, or -1 if it does not exist. Other failures are left in s->error. */
int64_t section_size(section *s, cairn_rundir_entry entry);
/* If s->error is set, this ends the run, which can be resumed: the script must not take a failure
 * of Cairn's for one of its program. */
void section_end(section *s);
/* For a step that has its request. Returns whether DIR has just been lost, and then clears s->error. */
bool section_notices_loss(section *s);
bool is_dir_lost(void);

/* Returns when the script can no longer be rolled back to before this call. `effect` and `index`
 * name the step's file that is written next. Returns false if the script could not be saved. A step
 * that `is_revocable` is then provisional (rundir/steps/provisional.h). After any other effect the
 * script cannot be restored at all, until it is saved. */
bool make_permanent(uint64_t number, cairn_rundir_entry effect, uint64_t index, bool is_revocable);
/* After the request of a step that is not provisional. */
void confirm_rivals(section *s);
/* Tries that again, and returns whether it has succeeded. */
bool save_script(uint64_t number);
/* The pause between two looks at DIR, when nothing has happened since then (cairn_monotonic). */
double pause_after(double since);

/* ---------------------------------------------------------------- request.c */

/* Call it just before the request is written. */
cairn_step_joins request_choose_joining(void);
/* Free the request after a failure too. */
cairn_status request_describe(cairn_step_request *request, char **argv, cairn_error *error);

/* ---------------------------------------------------------------- broadcast.c */

typedef struct broadcast {
    bool is_on; /* the launcher is sbcast; otherwise these functions do nothing */
    bool replaces, keeps_times;
    int source;
    char destination[CAIRN_PATH_BYTES];
} broadcast;

cairn_status broadcast_begin(broadcast *b, const cairn_step_request *request, int argc, char **argv,
                             cairn_error *error);
/* Before the request is written: turns it into one of srun. */
void broadcast_prepare(const broadcast *b, section *s, cairn_step_request *request);
/* The step has a result. */
void broadcast_end(const broadcast *b, uint64_t number);

/* ---------------------------------------------------------------- output.c */

#define OUTPUT_BYTES (256 << 10)

typedef struct output {
    int fd;
    cairn_rundir_entry entry;
    int file;                 /* that entry, or -1 */
    uint64_t offset, durable; /* in the step's file: read so far, and synced */
    uint32_t restores;        /* of this process, when the file was last known to be valid */
    double next_sync;
    cairn_spool spool;
    bool has_more;       /* the file had more than was read */
    uint64_t lost_lines; /* to a pipe without a reader */
    size_t start, end;   /* what is yet to be written */
    char buffer[OUTPUT_BYTES];
} output;

/* Fills an empty buffer. `is_final`: the step has a result, so its files are durable. */
void output_fetch(output *o, section *s, bool is_final);
/* Writes what the descriptor takes without a wait. Returns whether it took anything. */
bool output_write(output *o, uint64_t number);
/* On a nearly full disk, saves the script and drops what it has read. */
void output_give_way(output *o, uint64_t number);
bool output_is_drained(const output *o);
/* Whether a launcher would now end its job. */
bool output_has_lost_reader(const output *o);
bool output_is_file(int fd);
/* When all is written: if the step's output has differed after a rollback, replaces it in a regular
 * file by the exact one, or leaves that to the script's supervisor. */
void output_correct(output *o, uint64_t number, bool has_failed);

/* ---------------------------------------------------------------- input.c */

#define INPUT_BYTES (1 << 20)

typedef struct input {
    uint64_t offset; /* bytes that were consumed */
    uint64_t limit;  /* how far it may be consumed now */
    uint64_t stored; /* the size of the step's file; more than `offset` after a rollback */
    bool has_ended;
    char buffer[INPUT_BYTES];
} input;

/* Before the request: ends input that is known to be empty. */
void input_begin(input *in, section *s);
/* Learns how much the step wants. */
void input_review(input *in, section *s, bool has_result);
bool input_is_wanted(const input *in);
/* Passes on what can be read without a wait. Returns whether there was anything. */
bool input_pass(input *in, uint64_t number, bool has_result);

#endif
