/* What the files that make plans share. plan.h is what others call.
 *
 *   plan.c         a plan is made, and cut into blocks
 *   plan_table.c   which files there are; tables of shards, as their catalogue names them
 *   plan_place.c   places, hosts, and which of several copies is to be believed
 *   plan_sample.c  the first bytes of all files
 *   plan_text.c    what the first bytes of a text say: how it is written, header, kinds of columns
 *   plan_kinds.c   what the samples of all files say of each column
 *   plan_totals.c  whether the last row of a text holds totals
 *   plan_remark.c  what is said about the input before it is read
 *   plan_layout.c  where the columns of shards lie
 *   plan_pack.c    a plan as bytes; two plans compared */
#ifndef CAIRN_DATASET_PLAN_PLAN_PARTS_H
#define CAIRN_DATASET_PLAN_PLAN_PARTS_H

#include "extras/scan/plan/plan.h"
#include "extras/scan/table/dialect/dialect.h"
#include "foundation/base/fail.h"
#include "foundation/os/path.h"

enum { PATH_BYTES_MAX = CAIRN_PLAN_PATH_BYTES };
#define PLAN_SAMPLE_MAX ((size_t)64 << 20) /* for a row that is longer than CAIRN_SAMPLE_BYTES */

/* As cairn_path_join, but adds no second slash: the path is shown, and stored in snapshots. */
cairn_status plan_join(char path[PATH_BYTES_MAX], const char *folder, const char *name, cairn_error *error);
/* Reads exactly these bytes while the plan is made. */
cairn_status plan_read_sample(int fd, void *to, size_t bytes, uint64_t offset, const char *path, cairn_error *error);
/* The folder of a replica; NULL: it is on another host. */
const char *plan_folder_here(const cairn_plan *plan, uint32_t replica);
/* The place of a file to go by while the plan is made. piece: CAIRN_SAMPLE_BYTES. */
cairn_status plan_choose_place(const cairn_plan *plan, uint32_t file, char *piece, uint32_t *chosen,
                               cairn_error *error);
/* Is this open file of so many bytes the sealed one? CAIRN_E_MISMATCH: no; CAIRN_E_IO. */
cairn_status plan_check_sealed(const cairn_plan_file *file, int fd, uint64_t bytes, const char *path,
                               cairn_error *error);
/* --- plan_table.c --- */
cairn_status plan_add_path(cairn_plan *plan, const char *path);
/* Once. */
cairn_status plan_add_replica(cairn_plan *plan, const char *replica, cairn_error *error);
/* A table of shards: those that its catalogue names, and no others. *taken: there is a
 * catalogue. */
cairn_status plan_add_table(cairn_plan *plan, const char *folder, bool *taken, cairn_error *error);
/* What the catalogue says of the table that this shard belongs to: the header that its files
 * have as text, and of each column one value of the kind that it holds. Both are to be freed. */
cairn_status plan_ask_table(const cairn_plan *plan, const char *shard, char **header, size_t *bytes,
                            cairn_kinds **kinds, cairn_error *error);

/* --- plan_sample.c --- */
/* While the plan is made: what the first bytes of the files say. */
typedef struct plan_sampled {
    const cairn_plan_options *options;
    char *bytes; /* [room], and CAIRN_CSV_SLACK */
    size_t room;
    cairn_kinds *kinds; /* [columns] */
    bool headless;      /* files begin with their first row */
    cairn_quotes quotes;
    bool quotes_known; /* asked for, or found */
    bool had_quotes;   /* before they were known */
    bool aligned;      /* asked for, or found in a file */
    bool padded;       /* a file has spaces around its values */
} plan_sampled;
/* Its columns are what the catalogue says. */
static inline bool plan_has_catalogue(const cairn_plan *plan, const cairn_plan_file *file)
{
    return file->sealed && plan->inside[0] == '\0';
}
cairn_status plan_look_at_files(cairn_plan *plan, plan_sampled *sampled, cairn_error *error);

/* --- plan_remark.c --- */
/* Once each. */
void plan_say(cairn_plan *plan, plan_remark remark, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* --- plan_text.c --- */
/* .csv and .CSV */
bool plan_ends_with(const char *name, size_t bytes, const char *ending);
/* text: the first bytes of the file, decompressed. *enough: false: more are needed to see a whole
 * row. */
cairn_status plan_look_at_text(cairn_plan *plan, cairn_plan_file *file, plan_sampled *s, cairn_sample text,
                               bool *enough, cairn_error *error);

/* --- plan_kinds.c --- */

/* What the columns of an HDF5 file count, and which grids it has. CAIRN_E_NOMEM. */
cairn_status plan_take_units(cairn_plan *plan, cairn_plan_file *file, const cairn_hdf5_text *text);
/* When all files were seen: holds, disorder, doubt and trims. CAIRN_E_NOMEM. */
cairn_status plan_judge_columns(cairn_plan *plan, const plan_sampled *s);

/* --- plan_totals.c --- */
/* `text` is the end of the file's text. The file's sample has been counted. */
void plan_look_at_last_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, cairn_field text);
/* The same for a file that is longer than its sample, if its end can be read directly. */
void plan_read_last_row(cairn_plan *plan, const cairn_plan_file *file, const plan_sampled *s, int fd);

/* --- plan_layout.c --- */
cairn_status plan_take_layout(cairn_plan *plan, cairn_plan_file *file, const cairn_hdf5_text *text);
void plan_free_layouts(cairn_plan *plan);
void plan_pack_layouts(const cairn_plan *plan, cairn_pack *pack);
void plan_unpack_layouts(cairn_plan *plan, cairn_unpack *unpack); /* when the files are there */

/* From files and block_bytes. */
cairn_status plan_make_blocks(cairn_plan *plan, cairn_error *error);

#endif
