/* What the files of the reader share. The way of a row:
 *
 *   reader.c           leases: which part of a block comes next
 *   reader_window.c    bytes of text          reader_columns.c   columns of an HDF5 file
 *   batch_plain.c, batch_any.c                  batch_columns.c     sources of rows (batch.h)
 *   filter.c  ->  group.c  ->  accumulate.c                      what is done with rows
 *
 * reader_files.c knows where files are, and which are open. */
#ifndef CAIRN_DATASET_READ_READER_PARTS_H
#define CAIRN_DATASET_READ_READER_PARTS_H

#include "extras/scan/read/ahead.h"
#include "extras/scan/read/reader.h"
#include "extras/scan/table/hdf5/text.h"
#include "foundation/os/memory/mapped.h"

enum {
    OPEN_MAX = 8,
    SLOTS_MAX = CAIRN_GROUP_COLUMNS_MAX + CAIRN_VALUE_COLUMNS_MAX + CAIRN_EXPR_COLUMNS_MAX,
    BORDER_BYTES = 128 /* that are read behind a block: its last row mostly ends there */
};

/* What is done with the values of a column. */
typedef enum value_use {
    USE_NUMBER,  /* they are added as numbers */
    USE_SQUARES, /* their squares as well, for a variance */
    USE_COUNT,   /* they are counted, whatever they are */
    USE_ANY      /* cairn_groups_add does it */
} value_use;

typedef struct open_file {
    uint32_t file;
    int fd; /* -1: free */
    uint64_t used;
} open_file;

/* Bytes [start, start + bytes) of a file's text. */
typedef struct text_window {
    char *text;
    size_t bytes, room;
    uint64_t start;
    uint32_t file;         /* UINT32_MAX: of none */
    uint32_t block;        /* of a stream: of which block */
    cairn_source *stream;  /* or NULL */
    uint32_t stream_block; /* which `stream` gives */
} text_window;

/* One column of an HDF5 file that the query names. */
typedef struct column_state {
    cairn_hdf5_raw raw;
    char *data; /* some rows of it, unless the file is mapped */
    size_t room;
} column_state;

typedef struct columns_state {
    uint32_t file; /* UINT32_MAX: of none yet */
    uint8_t place;
    bool possible; /* all columns lie in the file as this machine has them */
    uint64_t rows;
    column_state *slot; /* [reader->slots] */
    char *text;         /* [reader->slots][rows in hand][CAIRN_NUMBER_TEXT]: numbers as text */
    /* The key of a group is made of what lies in its columns: column i at key_at[i]. */
    bool has_keys;
    uint32_t key_bytes, key_at[CAIRN_GROUP_COLUMNS_MAX];
    uint32_t added;       /* rows since sums in front were carried */
    cairn_mapped *mapped; /* the file, or NULL */
    /* Of files that were mapped: bytes read, and page faults. */
    uint64_t mapped_bytes, mapped_faults;
    uint64_t bytes_before, faults_before; /* when this one was mapped */
} columns_state;

struct cairn_reader {
    const cairn_plan *plan;
    const cairn_query *query;
    open_file open[OPEN_MAX];
    uint64_t clock; /* of uses of open files */
    uint64_t bytes_read, replica_bytes, near_bytes;
    uint8_t place_is[1 + CAIRN_REPLICAS_MAX]; /* cairn_place_is */
    uint8_t *place;                           /* [files]: where it is read from */
    /* [files]: a bit for each place where it could not be read. */
    uint64_t *tried;
    cairn_reader_moved *moved;
    void *moved_context;
    text_window window;
    cairn_ahead *ahead; /* or NULL */
    /* Columns that the query names have a slot each. */
    uint32_t slots;
    uint32_t *slot_of; /* [columns]; `slots`: nobody wants it */
    bool *wanted;      /* [columns] */
    uint32_t column_of[SLOTS_MAX];
    uint8_t cleaning[SLOTS_MAX]; /* for cairn_field_clean */
    uint32_t group_slot[CAIRN_GROUP_COLUMNS_MAX], value_slot[CAIRN_VALUE_COLUMNS_MAX];
    uint32_t where_slot[CAIRN_EXPR_COLUMNS_MAX];
    value_use use[CAIRN_VALUE_COLUMNS_MAX];
    struct row_work *work;   /* batch.h */
    struct row_front *front; /* front.h */
    struct plain_text *plain;
    struct any_text *any;
    columns_state columns;
};

/* --- reader_window.c --- */
/* Makes the window hold bytes [from, to) of a block's text. It reads only what the window does not
 * hold. *text points at `from`. A stream's text may end before `to`, and the window does then.
 * CAIRN_E_AGAIN: what was read of a stream was damaged, and the next replica's turn has come. */
CAIRN_MUST_CHECK cairn_status reader_look_at(cairn_reader *reader, uint32_t block, uint64_t from, uint64_t to,
                                             const char **text, cairn_error *error);
void reader_free_window(cairn_reader *reader);

/* --- reader_files.c --- */
/* Files that are on this host are read there. */
void reader_find_near(cairn_reader *reader);
/* errno's story. */
cairn_status reader_fail(const char *path, cairn_error *error);
void reader_count(cairn_reader *reader, uint32_t file, uint64_t bytes);
/* Where it is read now, or at the next place that has it. fd stays the reader's. */
cairn_status reader_open_file(cairn_reader *reader, uint32_t index, int *fd, cairn_error *error);
/* It cannot be read where it was: on to the next place. false: there is none, and error says so. */
bool reader_move_on(cairn_reader *reader, uint32_t index, cairn_error *error);
void reader_close_files(cairn_reader *reader);

/* --- reader_columns.c --- */
/* false: no memory. */
bool reader_open_columns(cairn_reader *reader);
void reader_free_columns(cairn_reader *reader);
/* A whole block of an HDF5 file. CAIRN_E_AGAIN: its columns do not lie there as they must. */
cairn_status reader_step_columns(cairn_reader *reader, cairn_lease *lease, cairn_groups *groups, cairn_outcome *outcome,
                                 cairn_error *error);

#endif
