/* Standard output under --transparent, between a rank's companion and the supervisor. With
 * --undo-files the rank itself stands for the companion.
 *
 * The companion appends to RUNDIR_RANK_OUTPUT, and prints a notice on its own standard output, so
 * that the supervisor polls no file. A rollback truncates the file, then replaces the record in
 * RUNDIR_ROLLBACK, and only then appends again. So bytes that were read between two readings of the
 * same epoch belong to that epoch.
 *
 * Repeated output is recognised by its line numbers, and a hash tells whether its bytes differ.
 * The records are little-endian, and the file `format` of the directory has their version.
 *
 * The standard error of a script or a step goes the same way (steps/streams.h). */
#ifndef CAIRN_RUNDIR_OUTPUT_H
#define CAIRN_RUNDIR_OUTPUT_H

#include "foundation/base/format.h"
#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stddef.h>

#define CAIRN_OUTPUT_FORMAT    ((cairn_directory_format){"output", 2})
#define CAIRN_PIPED_FORMAT     ((cairn_directory_format){"output", 1}) /* no stream has RUNDIR_DIRECT */
#define CAIRN_OUTPUT_NOTICE    "cairn-output "                         /* followed by the rank and a newline; */
#define CAIRN_OUTPUT_OF_ERRORS " errors" /* before the newline, if it is about RUNDIR_ERRORS */
#define CAIRN_OUTPUT_IS_NEAR   " near"   /* after that, if the writer has set `is_near` */
/* The whole notice of a rank with named state that has begun to print into DIR. */
#define CAIRN_OUTPUT_JOINED CAIRN_OUTPUT_NOTICE "joined\n"

/* The path of the RUNDIR_SERVED_RUN for the run `served`, in the directory of the run `owner`. It says
 * that this journal and output continue those of `served`, and holds that run's working directory.
 * Returns `path`. */
const char *cairn_output_served_path(char path[static CAIRN_PATH_BYTES], const char *dir, const char *owner,
                                     const char *served);

/* Seconds between two notices of a rank. They grow with the job, to spare the file system. */
double cairn_output_notice_interval(uint32_t ranks);

/* All zeros is the beginning. */
typedef struct cairn_output_position {
    uint64_t bytes;
    uint64_t lines;  /* that are complete; the highest byte tells the kind of hash */
    uint64_t column; /* bytes after them */
    uint64_t hash;   /* of all bytes before the position */
} cairn_output_position;

void cairn_output_advance(cairn_output_position *position, const char *data, size_t bytes);
uint64_t cairn_output_lines(const cairn_output_position *position);
/* The length of the first lines of `data`, or all of it if it has fewer. */
size_t cairn_output_first_lines(const char *data, size_t bytes, uint64_t lines);
/* Earlier releases hashed only letters. Such a hash stays useless when its position advances. */
bool cairn_output_has_hash(const cairn_output_position *position);
/* Whether the same bytes precede both positions, as far as their hashes can tell. */
bool cairn_output_is_same(const cairn_output_position *position, const cairn_output_position *other);
/* Advances over a rank's file up to the offset `end`. False: it is shorter, or cannot be read. */
bool cairn_output_measure(const char *directory, uint32_t rank, uint64_t end, cairn_output_position *position);
/* Compares lines and columns. */
bool cairn_output_is_before(const cairn_output_position *position, const cairn_output_position *other);
/* Advances over the bytes that repeat what has been shown, and returns their number. If a line that
 * was shown in part is shorter now, its newline is not skipped, and shown->column is lowered. */
size_t cairn_output_skip(cairn_output_position *position, cairn_output_position *shown, const char *data, size_t bytes);

/* A rank's newest rollback. All zeros: there was none. */
typedef struct cairn_output_rollback {
    uint64_t epoch; /* random */
    uint64_t previous_epoch;
    cairn_output_position to;
} cairn_output_rollback;

/* A damaged record reads as a rollback to the beginning, which costs the reader time only. */
cairn_status cairn_output_read_rollback(const char *directory, uint32_t rank, cairn_output_rollback *rollback,
                                        cairn_error *error);
/* The same through *fd, which is opened if it is -1, and which the caller closes. Only an open
 * shows what another host has written. */
cairn_status cairn_output_reread_rollback(const char *directory, uint32_t rank, int *fd,
                                          cairn_output_rollback *rollback, cairn_error *error);
/* Records a rollback to `to`, and returns its epoch. */
cairn_status cairn_output_write_rollback(const char *directory, uint32_t rank, cairn_output_position to,
                                         uint64_t *epoch, cairn_error *error);

/* The writer's side. */
typedef struct cairn_output_file {
    char directory[CAIRN_PATH_BYTES], path[CAIRN_PATH_BYTES];
    uint32_t rank;
    bool is_errors;
    bool is_near;   /* it is on the supervisor's host, and no spare can replace it */
    int fd;         /* the writer opens and closes it */
    uint64_t epoch; /* of its last rollback */
} cairn_output_file;

/* A path that is too long fails when it is opened. */
void cairn_output_name(cairn_output_file *file, const char *dir, const char *run, uint32_t rank);
void cairn_output_name_errors(cairn_output_file *file, const char *dir, const char *run, uint32_t rank);
/* Truncates the file, sets its position to the end, and records the rollback. A position of an
 * earlier release gets a hash. */
cairn_status cairn_output_roll_back(cairn_output_file *file, cairn_output_position *to, cairn_error *error);
/* Records that the file is durable up to here, so that damage to that part can be found. */
void cairn_output_note_synced(const cairn_output_file *file, cairn_output_position synced);
/* Makes what was written visible to other hosts, as a notice requires. False sets errno. */
bool cairn_output_flush(const cairn_output_file *file);
/* False: the launcher does not read, and must get the notice later. One that is gone needs none. */
bool cairn_output_notify(const cairn_output_file *file, int launcher);

/* A rank's file is a spool (spool.h). Its writer records durably where the file will begin, and
 * only then drops what precedes that. So a reader that has found zeros must ask afterwards. */
bool cairn_output_note_start(const cairn_output_file *file, cairn_output_position start);
cairn_output_position cairn_output_read_start(const char *directory, uint32_t rank);

/* How much of a rank's file is durable. A missing or damaged record says that nothing is. */
cairn_output_position cairn_output_read_synced(const char *directory, uint32_t rank);
/* CAIRN_E_CORRUPT: a rank's file of this directory has lost or changed bytes that were durable. It
 * changes nothing, and reads all of the output. */
cairn_status cairn_output_check_ranks(const char *directory, cairn_error *error);

/* The flags of a reader. */
enum {
    CAIRN_READER_REPEATS = 1,         /* the lines that the next rollback takes away are not left out again */
    CAIRN_READER_RESTARTS = 2,        /* the same, and they were those of another attempt */
    CAIRN_READER_DIFFERS_IN_FILE = 4, /* a regular file has lines that the rank's file does not */
    CAIRN_READER_DIFFERS_IN_PIPE = 8, /* another destination has got such lines */
    CAIRN_READER_IS_DATA = 16,        /* they were binary data */
    CAIRN_READER_IS_VOID = 32,        /* nothing more is shown until the rank has rolled back */
    CAIRN_READER_IS_MIXED = 64,       /* lines of other processes are among those shown, so none is replaced */
    CAIRN_READER_IS_WRITING = 128,    /* a pipe may have got more than is shown */
    CAIRN_READER_DIFFERS = CAIRN_READER_DIFFERS_IN_FILE | CAIRN_READER_DIFFERS_IN_PIPE
};

/* How far the supervisor has read a rank's file, and how much it has shown in any epoch. */
typedef struct cairn_output_reader {
    uint64_t epoch;
    cairn_output_position read, shown;
    uint64_t flags;
} cairn_output_reader;

/* RUNDIR_SHOWN is an array of these. */
typedef struct cairn_output_stored_reader {
    cairn_output_reader reader;
    uint64_t checksum;
} cairn_output_stored_reader;

cairn_output_stored_reader cairn_output_store_reader(const cairn_output_reader *reader);
/* While the supervisor writes to a file, this is current only for a script. */
cairn_output_reader cairn_output_read_shown(const char *directory, uint32_t rank);

/* Moves the reader to a position that is valid in the rollback's epoch, and not after `shown`. */
void cairn_output_follow(cairn_output_reader *reader, const cairn_output_rollback *rollback);

#endif
