/* RUNDIR_INPUT_NOTES: the manifest, which has the files that a run relies on. All processes
 * of a host append rows to one file there. docs/internals/inputs.md has the format.
 *
 * A name is relative to the run's working directory, or absolute if the file is elsewhere. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_NOTES_H
#define CAIRN_RUNDIR_INPUT_FILES_NOTES_H

#include "foundation/base/pack.h"
#include "foundation/rundir/input_files/compare.h"
#include "foundation/rundir/workdir.h"

/* These letters are stored. */
typedef enum cairn_input_kind {
    CAIRN_NOTED_READ = 'r',      /* a transparent job has read the file, or its command names it */
    CAIRN_NOTED_OVERTAKEN = 'o', /* the job has read it, and it has changed before it was examined */
    CAIRN_NOTED_STANDARD = 'i',  /* it is the job's standard input */
    CAIRN_NOTED_WRITTEN = 'w',   /* the job has changed it, so neither it nor anything below is an input */
    CAIRN_NOTED_APPENDED = 'p',  /* the job has appended to it, as others may do too */
    CAIRN_NOTED_LEFT = 'l',      /* of release 1576480a: the job has left it so when it ended */
    /* These three are for jobs whose writes are not seen. */
    CAIRN_NOTED_ARGUMENT = 'a',  /* the command names it */
    CAIRN_NOTED_UNSETTLED = 'u', /* it has changed while the job ran */
    CAIRN_NOTED_ENDED = 'e',     /* the job has ended, and all such files are noted */
    /* The rest needs format 2. */
    CAIRN_NOTED_TEMPORARY = 't',  /* the job has read it in a place that is cleaned */
    CAIRN_NOTED_MARK = 'm',       /* the writer may change it from now on */
    CAIRN_NOTED_CLOSED = 'c',     /* the writer has left it so; without facts nothing is to be compared */
    CAIRN_NOTED_LINKED = 'h',     /* it has had another name, under which the job may change it unmarked */
    CAIRN_NOTED_INODE = 'j',      /* the name is the inode of a file with several links that the job writes */
    CAIRN_NOTED_MODE = 'k',       /* the job has set its mode or its times */
    CAIRN_NOTED_MOVED = 'd',      /* a directory is moved from or to here, which voids the rows below */
    CAIRN_NOTED_RETIRED = 'x',    /* another writer has taken over this one's marks */
    CAIRN_NOTED_STREAM = 's',     /* Cairn writes the job's output to it, and checks that itself */
    CAIRN_NOTED_CONTESTED = 'n',  /* the stopped run has left it so, and another run may write it */
    CAIRN_NOTED_TAKEN_BACK = 'v', /* a rollback has taken back the writer's reads from this attempt on */
    CAIRN_NOTED_PACKAGES = 'g',   /* it has read installed packages again, whose files have rows already */
    CAIRN_NOTED_LISTING = 'y',    /* it has listed this directory (listings.h) */
    CAIRN_NOTED_FOLLOWED = 'b',   /* it has read the symbolic link that is the target; the name adds an @ */
    CAIRN_NOTED_FORGIVEN = 'f',   /* the user has gone on with as many damaged lines as its size says */
    /* These three need format 3. */
    CAIRN_NOTED_AT_END = 'E',  /* it has met the end of the target, which was open at its cut; the name adds a $ */
    CAIRN_NOTED_RENAMED = 'R', /* it has renamed the target, which was so before; the name adds a > */
    CAIRN_NOTED_TAILED = 'T',  /* it waits for the file to grow, as `tail -f` does */
    CAIRN_NOTED_BEFORE = 'A',  /* is in no row, and sorts before all */
    CAIRN_NOTED_BEYOND = 'z'   /* is in no row, and sorts after all */
} cairn_input_kind;

#define CAIRN_NO_NAME "." /* of a row that is about no file */

/* Says why a run may not overwrite the name of a row of RUNDIR_FOREIGN_NOTES, and then takes its target. */
#define CAIRN_FOREIGN_FILE_FORMAT                                                                                      \
    "%s belongs to the stopped run in %s. Resume that run, remove it with `cairn rm`, or add --force to overwrite "    \
    "its files"

/* How a read was made. These bits are stored. */
enum {
    CAIRN_WAY_COUNTED = 1,  /* the row stands for one open, and not for any number since the cut */
    CAIRN_WAY_EXECUTED = 2, /* that was an execve */
    CAIRN_WAY_BORROWED = 4, /* it has repeated the read of another rank */
    CAIRN_WAY_UNOPENED = 8  /* it has used the file without an open, so no copy can stand in */
};

/* The writer of a row. In that of an input `host` is 0 or a cairn_disk_host, and the command's files
 * have nothing else. */
typedef struct cairn_note_origin {
    uint64_t host;
    uint64_t writer;  /* a random number for a rank between two rollbacks */
    uint64_t step;    /* 0: the run itself */
    uint64_t attempt; /* of the writer's last cut */
    uint64_t time_ns;
    uint64_t way, mode;       /* of a read, and of its file; from here on they need format 3 */
    cairn_directory_id place; /* of the working directory, if the row has an identity; zeros: the present one */
} cairn_note_origin;

typedef struct cairn_input_note {
    cairn_input_kind kind;
    cairn_file_facts facts;
    const char *name;
    const char *target; /* the name without symbolic links */
    cairn_note_origin origin;
} cairn_input_note;

/* ---------------------------------------------------------------- writing */

/* The functions that take it as const, and cairn_input_notes_sync, are thread-safe. */
typedef struct cairn_input_notes {
    char dir[CAIRN_PATH_BYTES], workdir[CAIRN_PATH_BYTES]; /* real paths */
    cairn_workdir view;       /* for a rank: the other paths that `workdir` has after a move */
    cairn_directory_id place; /* of `workdir` */
    char run[CAIRN_RUN_BYTES];
    char directory[CAIRN_PATH_BYTES], path[CAIRN_PATH_BYTES];
    _Atomic int fd; /* -1 until the first line is written */
    _Atomic bool is_unsynced, is_named_durably;
    cairn_pack lines;             /* that are not written yet */
    _Atomic uint64_t digested[2]; /* in the working directory, and outside it */
} cairn_input_notes;

/* `dir` is the DIR of the whole run, also for a step. With `run_id` NULL it is that of its record.
 * The working directory is that of RUNDIR_WORKDIR, or else the present one. Nothing is created yet.
 * Close the notes in any case. */
cairn_status cairn_input_notes_open(cairn_input_notes *notes, const char *dir, const char *run_id, bool is_rank,
                                    cairn_error *error);
void cairn_input_notes_close(cairn_input_notes *notes);

/* Whether a path means something else in each process, or at each moment. */
bool cairn_input_is_of_kernel(const char *path);
/* The name of an absolute path. It points into the path or into `buffer`, which may be the same. */
const char *cairn_input_name_of(const cairn_input_notes *notes, const char *path, char buffer[CAIRN_PATH_BYTES]);
/* The name of an absolute path as it is spelled, whether or not it leads to a file, or NULL. */
const char *cairn_input_name_given(const cairn_input_notes *notes, const char *path, char buffer[CAIRN_PATH_BYTES]);
/* The reverse of the first. Returns the name or `buffer`. */
const char *cairn_input_path_of(const cairn_input_notes *notes, const char *name, char buffer[CAIRN_PATH_BYTES]);
/* Whether a real path is that of one of Cairn's files in DIR. */
bool cairn_input_is_in_dir(const cairn_input_notes *notes, const char *path);
/* Finds the names of the file that the absolute `path` leads to. They point into the buffers.
 * Returns false if there is none, or if it is Cairn's own or the kernel's. */
bool cairn_input_locate(const cairn_input_notes *notes, const char *path, char buffers[2][CAIRN_PATH_BYTES],
                        cairn_input_note *note);
/* cairn_facts_measure within the limits on what one process digests. A file that is changing
 * becomes CAIRN_NOTED_OVERTAKEN. Returns false if it cannot be read. Thread-safe. */
bool cairn_input_describe(cairn_input_notes *notes, const char *path, cairn_input_note *note);

void cairn_input_notes_add(cairn_input_notes *notes, const cairn_input_note *note);
/* Appends the added lines to the file. After a failure they are kept for the next call. */
cairn_status cairn_input_notes_flush(cairn_input_notes *notes, cairn_error *error);
/* Makes durable what has been flushed. */
cairn_status cairn_input_notes_sync(cairn_input_notes *notes, cairn_error *error);
/* Does both. */
cairn_status cairn_input_notes_store(cairn_input_notes *notes, cairn_error *error);

/* ---------------------------------------------------------------- reading */

/* For qsort: by name, kind, writer and time. */
int cairn_input_note_order(const void *left, const void *right);

typedef struct cairn_input_list {
    cairn_input_note *items; /* in that order */
    size_t count, capacity;
    char **texts; /* into which the names point */
    size_t text_count, text_capacity;
    size_t damaged;   /* the lines and files that could not be read */
    bool is_dropped;  /* on a nearly full disk, so that it has only the rows about reads */
    bool lacks_reads; /* not even those have fitted */
} cairn_input_list;

/* Reads the notes of all hosts. A run of an earlier release has none. CAIRN_E_CORRUPT and
 * CAIRN_E_VERSION name the file, and the list then has all other notes. Free it in any case. */
cairn_status cairn_input_list_read(const char *dir, const char *run_id, cairn_input_list *list, cairn_error *error);
/* Appends the notes of one file, unsorted. */
cairn_status cairn_input_list_add_file(cairn_input_list *list, const char *path, cairn_error *error);
/* The user goes on without the rows that the list has lost. The caller stores the notes. */
void cairn_input_notes_forgive(cairn_input_notes *notes, const cairn_input_list *list);
/* The list takes over an allocated text, which may be NULL. Returns it, or NULL without memory. */
const char *cairn_input_list_own(cairn_input_list *list, char *text);
void cairn_input_list_free(cairn_input_list *list);

#endif
