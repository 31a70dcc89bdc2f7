/* Where one stream of a run is shown. It collects the ranks' text, and decides when that is written
 * (writer.h) and recorded (shown.h). A pipe or a terminal gets each text at once. For a regular file
 * a thread writes and syncs batches, so that the supervision never waits for a disk. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_DESTINATION_H
#define CAIRN_SUPERVISOR_OUTPUT_DESTINATION_H

#include "command/supervisor/console.h"
#include "command/supervisor/output/batch.h"
#include "command/supervisor/output/messages.h"
#include "command/supervisor/output/pieces.h"
#include "foundation/base/checksum.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/sums.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

/* The order in which output is shown again: each step continues a rank's up to a line. */
typedef struct cairn_output_plan_step {
    uint32_t rank;
    uint64_t lines, bytes; /* the latter as it was the last time */
} cairn_output_plan_step;

typedef struct cairn_output_plan {
    cairn_output_plan_step *steps;
    size_t next, count, capacity;
} cairn_output_plan;

typedef struct cairn_destination {
    /* The caller sets these, and leaves the rest zero. */
    cairn_console *console;
    const char *directory; /* of the ranks' files */
    const char *name;      /* for messages */
    int fd;
    uint32_t count;           /* of ranks */
    bool only_grows;          /* it is a step's file, which the script may have read */
    bool is_forced;           /* the user accepts that lines which the ranks have dropped are missing */
    cairn_direct *direct;     /* the record of a script's stream, or NULL */
    cairn_messages *messages; /* in its file; or NULL likewise */

    cairn_output_reader *readers;  /* the caller advances one, and adds to `text` what that shows */
    cairn_output_position *agreed; /* up to here, what was shown is what the rank's file has now */
    cairn_pack text;
    bool may_gather; /* the caller sets it: nobody waits for each line */
    bool is_terminal, is_file;
    bool has_lost_reader; /* a write has failed for that reason */
    bool is_shared;       /* cairn_neighbours_may_append */
    bool may_collide;     /* cairn_appenders_may_collide */
    bool has_errors;      /* the console's standard error is the same file */

    /* For takeover.h and offer.h. */
    bool was_taken_over;          /* in this supervisor's own launch */
    int reopened;                 /* what the program gets in place of `fd`, or -1 */
    cairn_output_position tailed; /* `cairn tail` has the lines up to here, which a rollback has removed */
    char path[CAIRN_PATH_BYTES];  /* of the file, when it was last looked at */

    bool may_lack_earlier; /* a pipe gets only new lines, and may need the others too (pipe.h) */
    bool repeats_earlier;  /* it gets all lines again */

    /* For rewind.h. */
    cairn_output_plan plan;
    bool has_damaged_source; /* a rank's file is damaged, so nothing is replaced by its contents */
    bool begins_anew;        /* the file lacked all of the earlier output */
    bool was_changed;        /* by somebody else, or without a record, so that it is not known what it lacks */
    uint64_t base_size;      /* of the file, without what the console has written to it */
    const char *job_id;      /* if the file is that job's own log (notices.h); or NULL */
    uint64_t first_size;     /* of the file; what precedes it was not written by this supervisor */

    char shown_path[CAIRN_PATH_BYTES];
    int shown_file;        /* open until the readers are settled, and flushed after writing */
    cairn_digest settled;  /* of that file's contents, if they are durable; otherwise zeros */
    uint32_t stored_count; /* of readers in it */
    bool owes_flush;
    bool has_warned_of_record;
    bool is_stale;                  /* RUNDIR_SHOWN_STALE exists */
    bool was_stale;                 /* an earlier supervisor has left it */
    double flows_since, noticed_at; /* the ranks have printed all the time between these */

    /* While `is_busy`, the thread owns `text` and these. */
    cairn_batch_log log;
    cairn_sums sums; /* with `only_grows` */
    cairn_piece_list pieces;
    cairn_output_piece *added; /* those of `text`, with offsets in it; for a pipe, the last one */
    size_t added_count, added_capacity;
    bool has_grown;         /* the piece of a pipe, since it was stored */
    cairn_pack state;       /* the contents of RUNDIR_SHOWN after the batch */
    uint64_t direct_offset; /* where the program has written `text`; UINT64_MAX: it has not */
    double gather_seconds;
    bool is_name_durable;
    bool owes_sync; /* the last batch is recorded and written, and on its way to the disk */
    bool has_appended;
    bool has_missed_lock; /* the last wait for the file's lock was in vain, so the next does not wait */
    cairn_error failure;  /* of the file; it lasts, and a resumed run finds out what has arrived */
    cairn_error record_failure;

    pthread_t thread;
    bool is_busy;
    int timer;             /* readable: the thread has ended, and the next batch may begin */
    atomic_bool is_urgent; /* there is no pause between batches */
} cairn_destination;

/* Loads the readers, and into `text` what an earlier supervisor has left unwritten. Close it after
 * a failure too. */
cairn_status cairn_destination_open(cairn_destination *d, cairn_error *error);
/* Writes that text. */
cairn_status cairn_destination_complete_batch(cairn_destination *d, cairn_error *error);
void cairn_destination_close(cairn_destination *d);

/* Whether the program writes the file itself, so that text is only recorded (takeover.h). */
bool cairn_destination_is_direct(const cairn_destination *d);
/* Gives `cairn tail` what is new in a text that begins at this position of the only rank. */
void cairn_destination_tail(cairn_destination *d, cairn_output_position from, const char *text, size_t bytes);
/* The flags of all readers together. */
uint64_t cairn_destination_flags(const cairn_destination *d);
/* Whether the file of a rank that has shown output has given way on a full disk. */
bool cairn_destination_lacks_copy(const cairn_destination *d);
/* Returns CAIRN_E_CORRUPT, and says that the destination needs such lines. */
cairn_status cairn_destination_refuse(const cairn_destination *d, cairn_error *error);
/* Names the copy of the only rank that has printed, or those of all by a pattern. Returns `path`. */
const char *cairn_destination_name_copies(const cairn_destination *d, char path[static CAIRN_PATH_BYTES]);
/* Records that it is not exact (rundir/inexact.h). `why` continues a sentence that begins with its name. */
void cairn_destination_record_inexact(const cairn_destination *d, const char *why);
/* Whether no rank's output has been shown. */
bool cairn_destination_is_unused(const cairn_destination *d);
/* The size of the file if only this supervisor has written to it since its size was noted. The
 * thread must be idle. */
uint64_t cairn_destination_expected_size(const cairn_destination *d);
void cairn_destination_note_size(cairn_destination *d);
/* The bytes that this supervisor's console has written to the file. */
uint64_t cairn_destination_console_bytes(const cairn_destination *d);
/* Whether other jobs are known to append to the file. The thread must be idle. */
bool cairn_destination_has_neighbours(const cairn_destination *d);

/* For poll(2): what to await until cairn_destination_capacity is worth a call. */
struct pollfd cairn_destination_event(const cairn_destination *d);
/* How many bytes can be added to `text` now, and be written without blocking. */
cairn_status cairn_destination_capacity(cairn_destination *d, size_t *bytes, cairn_error *error);
/* Output of this rank, from that position on, has been added to `text` at `start`. */
cairn_status cairn_destination_add(cairn_destination *d, uint32_t rank, cairn_output_position from, size_t start,
                                   cairn_error *error);
/* Nothing more is added for now. */
cairn_status cairn_destination_flush(cairn_destination *d, cairn_error *error);
void cairn_destination_set_urgent(cairn_destination *d, bool is_urgent);

/* Waits for the thread. */
cairn_status cairn_destination_wait(cairn_destination *d, cairn_error *error);
/* The same, and then stores the readers durably in RUNDIR_SHOWN. */
cairn_status cairn_destination_settle(cairn_destination *d, cairn_error *error);

/* Call it whenever a rank has printed. */
void cairn_destination_note_flow(cairn_destination *d);

#endif
