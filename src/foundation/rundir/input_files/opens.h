/* RUNDIR_OPENS: the files that the ranks of a program with named state have read and changed. No
 * companion watches such a rank, so a preloaded library (transparent/opens) appends a record for each
 * to the file of its host. The supervisor reads them before a launch (input_files/opened.h).
 *
 * A record is a cairn_open_record and two names, each with its NUL: the one that the program has given,
 * and the one without symbolic links. A name is relative to the run's working directory, unless the file
 * is elsewhere or the program has given an absolute one. Each record begins with the mark, so a torn one
 * spoils no other. */
#ifndef CAIRN_RUNDIR_INPUT_FILES_OPENS_H
#define CAIRN_RUNDIR_INPUT_FILES_OPENS_H

#include "foundation/base/checksum.h"

#define CAIRN_OPENS_LIBRARY "libcairn-opens.so"
#define CAIRN_OPENS_MARK    "\nopens1" /* with its NUL; the digit is the format */

/* An empty file beside those of the hosts. It gets the second name when the record of a read is lost. */
#define CAIRN_OPENS_WHOLE ".whole"
#define CAIRN_OPENS_LOST  ".lost"

/* libcairn calls this function of the library, with a uint64_t, after the first step and at each later cut. */
#define CAIRN_OPENS_CUT "cairn_opens_cut"

/* A directory beside them, in a run whose output is guarded (transparent/opens/outputs.c). It has a mark for
 * each file that the steps continue, and the other two entries. */
#define CAIRN_OUTPUTS         ".outputs"
#define CAIRN_OUTPUTS_SAVED   "saved"   /* a setup that begins now may continue from a snapshot */
#define CAIRN_OUTPUTS_REFUSED "refused" /* has the name of the file that a setup would have emptied */

/* Another directory beside them has a mark for each file of a stopped run that this one must not overwrite.
 * A process that would do so links the mark as CAIRN_OUTPUTS_REFUSED, whose text then tells the user why. */
#define CAIRN_OPENS_FOREIGN ".foreign"

/* A file's key is XXH64 of the name that its records have, with the NUL. Its mark is named by that. */
typedef struct cairn_open_mark {
    char name[(2 * sizeof(uint64_t)) + 1];
} cairn_open_mark;

static inline cairn_open_mark cairn_open_mark_of(uint64_t key)
{
    cairn_open_mark mark = {};

    for (size_t i = 0; i + 1 < sizeof mark.name; i++) { /* snprintf would need a large stack */
        mark.name[i] = "0123456789abcdef"[(key >> (4 * i)) & 0xf];
    }
    return mark;
}

/* libcairn calls this one with 0 at the first safe point, and with the attempt at each cut. */
#define CAIRN_OUTPUTS_PASS "cairn_outputs_pass"

/* These letters are stored. */
typedef enum cairn_open_kind {
    CAIRN_OPEN_SETUP = 's',   /* a read until the end of the first step, which each launch may repeat */
    CAIRN_OPEN_STEP = 'r',    /* a later one; `number` is the attempt of the rank's last cut */
    CAIRN_OPEN_LISTING = 'l', /* of a directory in the setup; the names end with a slash, and `number` is the time */
    CAIRN_OPEN_PROGRAM = 'x', /* the executable; `number` is the launch */
    CAIRN_OPEN_CHANGE = 'w'   /* the job writes, moves or removes it, so neither it nor anything below is an input */
} cairn_open_kind;

typedef struct cairn_open_record {
    char mark[sizeof CAIRN_OPENS_MARK];
    uint64_t kind, number;
    uint64_t size, modified_ns;
    cairn_digest digest; /* zeros: the file is too large */
} cairn_open_record;

static_assert(sizeof(cairn_open_record) == 56);

#endif
