/* The plan of a read: which files, with which header, cut into which blocks. It depends on the
 * files alone, never on the number of processes.
 *
 * A block is a range of bytes [start, end) of a file. Its rows are those whose first byte lies in
 * it. Blocks have clamp(total / 256, 64 KiB, 4 MiB) bytes. In the last tenth of all bytes they have
 * a quarter of that, at least 64 KiB, so that the end of a run is divided finely.
 *
 * When quoted fields hold line breaks, nobody can tell from the middle of a file where a block's
 * first row starts. Most files have no such fields, so it is decided like this:
 *
 *   - A reader takes the first line feed at or behind start - 1 for the end of a row. The reader of
 *     the block before comes from a true border of rows, so it knows better. When its last row ends
 *     elsewhere than at the first line feed at or behind its end - 1, the guess was wrong. It says
 *     so (CAIRN_READ_WRONG). All that was read so far is thrown away, and the file is marked
 *     careful. By induction over the blocks of a file, an answer without that outcome is right.
 *   - A careful file is scanned for its quotes from the start (cairn_csv_scan, at the speed of
 *     memchr). Each of its blocks is handed out with the true state at its start. A file whose
 *     first 64 KiB show a quoted line break is careful from the start.
 *
 * A compressed file (compressed.h) is known by its first bytes. It is one block, since its text can
 * only be read from the start: many files are divided, a large one is not. So is a text that has to
 * be recoded (recode.h). An HDF5 file (hdf5/text.h) is cut into blocks of as many rows each, whose
 * texts begin anew.
 *
 * Replicas are folders that hold the same files under the same names. A file of the plan may then
 * be read from any place where it is: that is where it has as many bytes, and the same ones at its
 * beginning and end. The times of its copies do not matter, and the plan does not depend on which
 * of them were there. If they differ while the plan is made, what most of them agree on counts; if
 * that is nothing there is no plan. A replica "HOST:FOLDER" is on that host alone (by gethostname,
 * or its part before the first dot); elsewhere it is left alone. Whoever makes the plan needs each
 * file in one place that it can read.
 *
 * The catalogue of a table (catalogue.h) may name more replicas. It says what each shard is, too:
 * the copies whose seals say the same are the right ones, and those that lie on other hosts alone
 * need not be seen by whoever makes the plan. */
#ifndef CAIRN_DATASET_PLAN_PLAN_H
#define CAIRN_DATASET_PLAN_PLAN_H

#include "extras/scan/table/csv.h"
#include "extras/scan/table/dialect/dialect.h"
#include "extras/scan/table/hdf5/text.h"
#include "extras/scan/table/source.h"
#include "foundation/base/checksum.h"
#include "foundation/base/pack.h"

#define CAIRN_SAMPLE_BYTES    ((size_t)65536)
#define CAIRN_BLOCK_BYTES_MIN ((uint64_t)65536)
#define CAIRN_BLOCK_BYTES_MAX ((uint64_t)4 << 20)
#define CAIRN_BLOCK_OPEN_END  ((uint64_t)INT64_MAX) /* of the block that a compressed file is */
#define CAIRN_REPLICAS_MAX    32

typedef struct cairn_plan_file {
    char *path;
    uint64_t bytes, data_start;
    int64_t modified_s, modified_ns; /* 0 if there are replicas */
    /* Of its first and last bytes, if there are replicas. Of a sealed file: of its seal. */
    cairn_digest ends;
    uint32_t first_block, block_count;
    bool careful; /* as far as the sample shows */
    /* cairn_compression. `bytes` counts those of the file, and data_start those of its text. */
    uint8_t compression;
    /* Of the text. If it is not plain, data_start counts bytes of what it is recoded to. */
    cairn_form form;
    uint64_t rows;          /* HDF5 */
    bool is_shard;          /* shard.h */
    bool sealed;            /* named by a catalogue, which says what its seal has to be */
    uint32_t layout;        /* of a shard: layouts[layout - 1]; 0: none */
    cairn_time_unit *units; /* HDF5: [columns.count]; NULL: no column counts time */
} cairn_plan_file;

typedef struct cairn_block {
    uint32_t file;
    uint64_t start, end;
    uint64_t row, rows; /* HDF5: these, as a text with a header; start and end are of that text */
} cairn_block;

/* Its text can only be read from the start. */
static inline bool cairn_plan_is_stream(const cairn_plan_file *file)
{
    return file->compression != CAIRN_NOT_COMPRESSED || !cairn_form_is_plain(file->form);
}

/* What is said of the input before it is read, since it may be meant otherwise. */
typedef enum plan_remark {
    PLAN_FOLDER,
    PLAN_SUBFOLDER,
    PLAN_ENCODING,
    PLAN_DELIMITER,
    PLAN_QUOTES,
    PLAN_HEADER,
    PLAN_NAMES,
    PLAN_FIRST_ROW,
    PLAN_TOTALS,
    PLAN_REMARKS
} plan_remark;

/* Where the columns of a shard lie. */
typedef struct cairn_plan_layout {
    uint32_t count;
    cairn_hdf5_raw *column; /* [count] */
} cairn_plan_layout;

typedef struct cairn_plan {
    char delimiter;
    cairn_columns columns;
    cairn_holds *holds; /* [columns.count]: by the first bytes of each file */
    /* [columns.count]: what most of its texts are, if they are compared as texts and so in no order
     * that anybody wants; or NULL. All NULL but where the plan was made. */
    const char **disorder;
    /* [columns.count]: why its values may be meant otherwise than they are read; as above. */
    const char **doubt;
    bool trims;        /* spaces around values are dropped */
    cairn_edits edits; /* `missing` is owned, and "" if there are none */
    /* What `inside` could be to read a grid beside the columns of the first file, the smallest grid
 * first; only where the plan was made. */
    cairn_columns grids;
    uint32_t file_count, block_count;
    cairn_plan_file *files;
    cairn_block *blocks;
    uint64_t bytes; /* of all blocks */
    uint64_t block_bytes;
    char *inside;   /* the group or dataset that is read of HDF5 files; "" is the root */
    char **replica; /* [replica_count]: FOLDER or HOST:FOLDER */
    uint32_t replica_count;
    cairn_plan_layout *layouts;
    uint32_t layout_count;
    char *encoding;              /* that was asked for; "" */
    char *remarks[PLAN_REMARKS]; /* or NULL; only where the plan was made */
    uint32_t totals_column;      /* the one that the remark PLAN_TOTALS names */
} cairn_plan;

typedef struct cairn_plan_options {
    char delimiter;       /* 0: find it in the first file */
    uint64_t block_bytes; /* 0: as above; other values are for tests */
    const char *inside;   /* NULL: the root */
    /* Names of the columns, comma between, of files without a header row. NULL: they have one. */
    const char *columns;
    char *const *replica; /* [replica_count] */
    size_t replica_count;
    cairn_text_options text;
    bool as_is; /* for tests: to the letter of csv.h, whatever the bytes are */
} cairn_plan_options;

/* Make the plan of these files, folders (of a folder: its *.csv, *.tsv, *.txt, and these with .gz
 * or .zst behind, *.h5 and *.hdf5, sorted by name, not of its subfolders; with replicas also what
 * only they have of such files) and patterns (glob(7); what has the very name is no pattern).
 * Errors, naming the file: CAIRN_E_NOT_FOUND, CAIRN_E_ACCESS, CAIRN_E_IO, CAIRN_E_INVALID (no such
 * files in a folder, a header that differs, nothing but empty files; with replicas: two files of
 * one name, two folders, copies that differ), CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status cairn_plan_make(cairn_plan *plan, char *const *paths, size_t path_count,
                                              const cairn_plan_options *options, cairn_error *error);
void cairn_plan_free(cairn_plan *plan); /* safe on zeros */
/* What cairn_field_clean is to do to the values of a column. */
static inline unsigned cairn_plan_cleaning(const cairn_plan *plan, uint32_t column)
{
    return (plan->trims ? CAIRN_CLEAN_SPACES : 0) |
           (plan->holds != NULL && cairn_holds_absent(plan->holds[column]) ? CAIRN_CLEAN_ABSENT : 0);
}

/* The text that is printed of an HDF5 file has a blank row where all values are missing. */
static inline bool cairn_plan_skips_blank_rows(const cairn_plan *plan, uint32_t file)
{
    return plan->edits.skips_blank_rows && plan->files[file].compression != CAIRN_HDF5;
}

/* The places of a file: 0 is its path, the others are in the replicas. */
#define CAIRN_PLAN_PATH_BYTES 4096
uint32_t cairn_plan_places(const cairn_plan *plan);
void cairn_plan_place(const cairn_plan *plan, uint32_t file, uint32_t place, char path[CAIRN_PLAN_PATH_BYTES]);
/* A place is of this host alone, of all hosts, or of another one. */
typedef enum cairn_place_is { CAIRN_PLACE_SHARED, CAIRN_PLACE_NEAR, CAIRN_PLACE_FAR } cairn_place_is;
cairn_place_is cairn_plan_place_is(const cairn_plan *plan, uint32_t place);
bool cairn_plan_has_hosts(const cairn_plan *plan); /* some place is of one host alone */
/* Of "HOST:FOLDER"; *folder gets FOLDER. A text without a host, or with a slash before the
 * colon, is a folder. */
cairn_place_is cairn_place_parse(const char *replica, const char **folder);
/* How many files hold no text, not even a header row, and which one is the first. They have no
 * rows. For files that ought to have a header. */
uint32_t cairn_plan_empty(const cairn_plan *plan, const char **first);
/* How to read a block of a file that is a stream. It points into the plan. */
cairn_source_what cairn_plan_source(const cairn_plan *plan, uint32_t block);
/* The rows of a block can only be told from damaged ones when all of it was read: they go into a
 * table of their own. */
bool cairn_plan_is_apart(const cairn_plan *plan, uint32_t block);
/* Digest of what tells the copies of this file from other files; fd has file->bytes bytes.
 * CAIRN_E_IO, and of a sealed one CAIRN_E_CORRUPT and CAIRN_E_VERSION, name path. */
CAIRN_MUST_CHECK cairn_status cairn_plan_ends(const cairn_plan_file *file, int fd, const char *path, cairn_digest *ends,
                                              cairn_error *error);
/* These bytes of a file that has them in the plan. CAIRN_E_MISMATCH: it became shorter;
 * CAIRN_E_IO. */
CAIRN_MUST_CHECK cairn_status cairn_plan_read(int fd, void *to, size_t bytes, uint64_t offset, const char *path,
                                              cairn_error *error);
/* Where the columns of a shard lie, [columns.count]; NULL: its file has to be asked. */
const cairn_hdf5_raw *cairn_plan_columns_of(const cairn_plan *plan, uint32_t file);
/* Of the file, for saying how far one is. */
uint64_t cairn_plan_block_bytes(const cairn_plan *plan, uint32_t block);

/* The same but where columns lie, which is only known of shards that were seen: what a plan is
 * of, whoever made it. */
void cairn_plan_pack_input(const cairn_plan *plan, cairn_pack *pack);
/* How values are read, as far as plans of version 0.1 did not say it. */
void cairn_plan_pack_rules(const cairn_plan *plan, cairn_pack *pack);

/* Equal plans pack to equal bytes. unpack: CAIRN_E_CORRUPT, CAIRN_E_VERSION, CAIRN_E_NOMEM;
 * *plan is empty then. */
void cairn_plan_pack(const cairn_plan *plan, cairn_pack *pack);
CAIRN_MUST_CHECK cairn_status cairn_plan_unpack(cairn_plan *plan, cairn_unpack *unpack);

/* CAIRN_OK when `now` reads the same as `then`; else CAIRN_E_MISMATCH, and error names the first
 * file that differs and how. */
CAIRN_MUST_CHECK cairn_status cairn_plan_compare(const cairn_plan *then, const cairn_plan *now, cairn_error *error);
/* The same for the files alone, however they are read. */
CAIRN_MUST_CHECK cairn_status cairn_plan_compare_files(const cairn_plan *then, const cairn_plan *now,
                                                       cairn_error *error);

#endif
