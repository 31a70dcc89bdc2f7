/* Shows the output with --transparent or --undo-files: each line of the ranks' files once, through
 * rollbacks, relaunches and supervisors (rundir/output.h). The files are the buffer, so a slow
 * reader delays neither the job nor the supervisor.
 *
 * That is standard output, and for a script or a step standard error too. If the two have one
 * destination when the run begins, they are one stream for good.
 *
 *   output/slot.c         chooses where a stream goes, and says if that is not exact
 *   output/stream.c       reads the ranks' files, and leaves out what they repeat
 *   output/takeover.c     records what a command without a launcher has written to its file itself
 *   output/offer.c        gives it that file again in a later launch
 *   output/messages.c     keeps Cairn's messages from harming that file
 *   output/rewind.c       completes and corrects a regular file
 *   output/emptied.c      repairs one that a second start has emptied
 *   output/pipe.c         decides whether a pipe gets the earlier lines again
 *   output/consumers.c    finds where a pipe leads
 *   output/wrapper.c      passes on what a wrapper prints around a program with named state
 *   output/exact.c        joins the ranks' files of a step
 *   output/step_logs.c    puts that in place of the step's lines in its script's log
 *   output/disturbed.c    tells whether a failure or a stop can have caused a difference
 *   output/destination.c  decides when the text that is to be shown is written
 *   output/writer.c       writes it, in step with its records
 *   output/shown.c        records how much was shown, and recovers that after a crash
 *   output/batch.c        lets a file get everything exactly once
 *   output/pieces.c       knows where each piece of output has gone
 *   output/file.c         remembers the file for a resumed run
 *   output/duplicate.c    removes the ranks' files once a finished run's file has them
 *   output/notices.c      removes Slurm's notices from the end of a job's log
 *   output/passed.c       for any other run, notices a file that was emptied */
#ifndef CAIRN_SUPERVISOR_OUTPUT_H
#define CAIRN_SUPERVISOR_OUTPUT_H

#include "command/supervisor/options.h"
#include "command/supervisor/output/stream.h"

#define CAIRN_OUTPUT_STREAMS 2

typedef struct cairn_job_output cairn_job_output;

/* `directory` is the run's RUNDIR_OUTPUT, which exists. */
cairn_status cairn_output_open(cairn_job_output **out, const char *directory, const cairn_run_options *options,
                               cairn_console *console, cairn_error *error);
/* Accepts NULL. */
void cairn_output_close(cairn_job_output *output);
/* Whether any output has been shown, by this supervisor or an earlier one. */
bool cairn_output_has_shown(const cairn_job_output *output);

/* Takes the launcher's standard output. output/wrapper.h says where other text than notices goes.
 * Call the second function before a launch whose ranks keep a journal, and the third after any. */
void cairn_output_take_notices(cairn_job_output *output, const char *data, size_t bytes);
void cairn_output_pass_others(cairn_job_output *output, bool is_first_launch);
cairn_status cairn_output_end_others(cairn_job_output *output, bool has_run_ended, cairn_error *error);

/* Call it before each launch, in which the program may then write its files itself. */
cairn_status cairn_output_offer(cairn_job_output *output, cairn_error *error);
/* Call it often during the launch, for such files. Accepts NULL. */
void cairn_output_tend(cairn_job_output *output);
/* Call it when a launch has ended, in which the program may have written its files itself. */
cairn_status cairn_output_take_over(cairn_job_output *output, cairn_error *error);

/* Whether the reader of a script's pipe has left, and the program has not been told. Accepts NULL. */
bool cairn_output_has_lost_reader(const cairn_job_output *output);
/* After a failure to show a script's output: if a reader has left, tells the program as a pipe
 * would, shows no more of that stream, and returns true. Accepts NULL. */
bool cairn_output_break_pipe(cairn_job_output *output);
/* Whether output was lost to such a reader, and the program has ended before it could be told. */
bool cairn_output_owes_sigpipe(const cairn_job_output *output);
/* Call it when a run has failed. If a reader has left, records that, so that the same command line
 * begins a new run (output/file.h). Accepts NULL. */
void cairn_output_note_lost_reader(const cairn_job_output *output);

/* The script has closed standard output or standard error, which `fd` names. Passes on what the
 * reader takes now, and returns whether that was all. The next cairn_output_show reports an
 * error. */
bool cairn_output_catch_up(cairn_job_output *output, int fd);

/* Enters a phase. Unless it is CAIRN_OUTPUT_RUNNING, looks for output whose notice was lost. */
cairn_status cairn_output_enter(cairn_job_output *output, cairn_output_phase phase, cairn_error *error);

/* Returns whether there is output to show, and for poll(2) the events that allow it. Accepts
 * NULL. */
bool cairn_output_watch(const cairn_job_output *output, double now, struct pollfd events[static CAIRN_OUTPUT_STREAMS]);
/* Shows a limited amount of it, without waiting for a destination. */
cairn_status cairn_output_show(cairn_job_output *output, double now, cairn_error *error);
/* Waits until files have got what was shown. */
cairn_status cairn_output_wait(cairn_job_output *output, cairn_error *error);

/* Makes the destinations durable if they are files, and then the record of what was shown. `output`
 * is NULL in a run that has none. Call it when no launch follows. */
cairn_status cairn_output_sync(cairn_job_output *output, const cairn_console *console, cairn_error *error);

/* For a script that is done, before CAIRN_OUTPUT_ENDED: lets its log have the steps' exact output. */
void cairn_output_correct_steps(cairn_job_output *output);
/* For a script whose command returns before the run ends: records what is not exact by now. */
void cairn_output_record_differences(cairn_job_output *output);
/* After the run has ended, records it if what was shown is not the exact output (rundir/inexact.h). */
void cairn_output_check_end(cairn_job_output *output, bool has_failed);
/* Call it after cairn_output_sync. It makes the copy in DIR durable, unless the run is about to
 * finish for good and a file has the exact output. */
cairn_status cairn_output_sync_copies(cairn_job_output *output, bool is_for_good, cairn_error *error);
/* Removes the copies that were found to be needless, once the end of the run is recorded. */
void cairn_output_remove_duplicates(cairn_job_output *output);
/* A resumed run shall show all that follows its snapshot. After a failure of the program's own,
 * that is either the same error message or new output in its place. With `is_other_attempt` there
 * is nothing to resume, so what was shown stays in a file, as it would without Cairn. */
void cairn_output_allow_repeats(cairn_job_output *output, bool is_other_attempt);

/* For a reopened step: takes back what its streams have beyond these offsets. */
cairn_status cairn_output_take_back(cairn_job_output *output, const uint64_t kept[static CAIRN_OUTPUT_STREAMS],
                                    cairn_error *error);

#endif
