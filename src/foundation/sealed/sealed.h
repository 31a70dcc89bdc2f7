/* Sealed HDF5 files: what parts and commit records of snapshots, shards of tables, and images of
 * the store have in common. Other rooms get hdf5.h through this header.
 *
 * HDF5 keeps the names, shapes and attributes. The elements go to and come from the file by pwrite
 * and pread, at the place that HDF5 gave the dataset (contiguous, allocated early, never filled).
 * So errors of the disk have an errno, and elements are hashed while they are in the cache. No byte
 * is read whose place was not checked against the size of the file. */
#ifndef CAIRN_SEALED_SEALED_H
#define CAIRN_SEALED_SEALED_H

#include "foundation/os/durable.h"
#include "foundation/sealed/hdf5_lock.h"
#include "foundation/sealed/pieces.h"
#include "foundation/sealed/seal.h"
#include "foundation/sealed/uncached.h"
#include "foundation/sealed/unfreed.h"
#include "foundation/sealed/writeback.h"

#include <cairn/collective.h>
#include <cairn/snapshot.h>
#include <hdf5.h>
#include <stdatomic.h>

#if !H5_VERSION_GE(1, 10, 7) || (H5_VERSION_GE(1, 11, 0) && !H5_VERSION_GE(1, 12, 1))
/* These versions lock their files unless the environment has HDF5_USE_FILE_LOCKING=FALSE. That
 * matters only on a file system without locks (docs/reference/install.md). */
#define H5Pset_file_locking(list, use, ignore_when_disabled) ((herr_t)0)
#endif

/* HDF5 is asked between begin and end only, which may be nested. Its printing of errors belongs to
 * the application, and is off there. Where HDF5 is for one thread at a time (hdf5_lock.h), the
 * others wait outside. */
typedef struct cairn_quiet {
    bool outermost;
} cairn_quiet;
cairn_quiet cairn_quiet_begin(void);
void cairn_quiet_end(cairn_quiet quiet);
/* Let others in for as long as something else takes: HDF5 is not asked between pause and resume. */
unsigned cairn_quiet_pause(void);
void cairn_quiet_resume(unsigned held);

/* "path: what: HDF5's innermost words", with the status of the errno in HDF5's error stack, else
 * `otherwise`. */
cairn_status cairn_h5_fail(cairn_error *error, cairn_status otherwise, const char *path, const char *what);

/* The little-endian file type of an element. Not to be closed. */
hid_t cairn_h5_type(cairn_type type);

/* Writing. A writer is zeroed by begin; after finish or abandon it holds nothing. */
typedef struct cairn_extent {
    uint64_t offset, bytes;
    const void *data;
} cairn_extent;

/* Elements that stay in the caller's hands until the writer is finished. */
typedef struct cairn_lasting {
    uint64_t offset;
    cairn_pieces pieces;
    const char *deferred; /* the name of their dataset; NULL: they are written already */
    cairn_digest digest;  /* of deferred ones */
} cairn_lasting;

typedef struct cairn_sealed_writer {
    hid_t file;
    int fd;
    int metadata; /* of HDF5, in memory until the end */
    char path[CAIRN_PATH_BYTES];
    char temporary[CAIRN_PATH_BYTES];
    const atomic_bool *unwanted; /* true: give up. Or NULL */
    /* Writing rests until then: microseconds of CLOCK_MONOTONIC. NULL: it never does */
    const atomic_uint_least64_t *rests_until;
    cairn_unfreed *unfreed; /* for the file's room, if it is abandoned. Or NULL */
    uint64_t size_limit;    /* RLIMIT_FSIZE; UINT64_MAX: there is none */
    bool spares_cache;      /* the file is not read soon, and is written as writeback.h says */
    cairn_writeback writeback;
    uint64_t unsent;          /* otherwise: bytes written since writeback was last begun */
    cairn_uncached *uncached; /* nullptr: all goes through the cache. Whoever opens it flushes it at the end. */
    cairn_lasting *lasting;
    size_t lasting_count, lasting_capacity;
    cairn_extent *elements; /* of all datasets: we write them, and HDF5 all the rest */
    size_t element_count;
} cairn_sealed_writer;

/* Make path.tmp. */
cairn_status cairn_sealed_begin(cairn_sealed_writer *writer, const char *path, cairn_error *error);
/* The same for a data set of the user's, which is not private. The root knows in which order its
 * links were made, but not when: the same contents make the same bytes. */
cairn_status cairn_sealed_begin_ordered(cairn_sealed_writer *writer, const char *path, cairn_error *error);
/* Seal it, make it durable and rename it to path. On error nothing is left under either name. */
cairn_status cairn_sealed_finish(cairn_sealed_writer *writer, cairn_sealed_kind kind, cairn_part_seal *seal,
                                 cairn_error *error);
void cairn_sealed_abandon(cairn_sealed_writer *writer);

/* For a file whose bytes Cairn places itself, perhaps from several processes. These do not call
 * HDF5, which comes last (overlay.h). cairn_sealed_create makes an empty path.tmp. */
cairn_status cairn_sealed_create(cairn_sealed_writer *writer, const char *path, bool is_private, cairn_error *error);
/* Opens the path.tmp of another writer. It ends with cairn_sealed_leave. */
cairn_status cairn_sealed_join(cairn_sealed_writer *writer, const char *path, cairn_error *error);
void cairn_sealed_leave(cairn_sealed_writer *writer);
/* Writes at the writer's pace, in pieces that end at multiples of CAIRN_WRITE_BYTES: the kernel
 * keeps whole ones of these in large pages. */
#define CAIRN_WRITE_BYTES ((size_t)2 << 20)
cairn_status cairn_sealed_write(cairn_sealed_writer *writer, cairn_extent extent, cairn_error *error);
/* Writes the seal, and then does as cairn_sealed_finish. After an error the caller abandons it. */
cairn_status cairn_sealed_publish(cairn_sealed_writer *writer, cairn_sealed_kind kind, cairn_part_seal seal,
                                  cairn_error *error);
/* Lets HDF5 open a created file, with object headers of version 1. Its superblock and root group
 * take the first CAIRN_SEALED_ROOT_BYTES, which must be unused. */
#define CAIRN_SEALED_ROOT_BYTES 4096
cairn_status cairn_sealed_begin_late(cairn_sealed_writer *writer, cairn_error *error);

cairn_status cairn_put_u64(cairn_sealed_writer *writer, hid_t object, const char *name, uint64_t value,
                           cairn_error *error);
cairn_status cairn_put_u32(cairn_sealed_writer *writer, hid_t object, const char *name, uint32_t value,
                           cairn_error *error);
cairn_status cairn_put_u64s(cairn_sealed_writer *writer, hid_t object, const char *name, const uint64_t *values,
                            size_t count, cairn_error *error);
cairn_status cairn_put_text(cairn_sealed_writer *writer, hid_t object, const char *name, const char *text,
                            cairn_error *error);

/* A dataset that is written in pieces: begin, any number of appends of together exactly its
 * bytes, end (which puts the attribute xxh3). The dataset stays open (output->dataset) for
 * attributes between begin and end. end also after errors. */
typedef struct cairn_output {
    hid_t dataset;
    uint64_t offset;
    uint64_t at, bytes;
    void *state; /* of the hash */
    char name[160];
} cairn_output;
cairn_status cairn_output_begin(cairn_sealed_writer *writer, cairn_output *output, hid_t parent, const char *name,
                                hid_t type, uint32_t rank, const uint64_t *shape, cairn_error *error);
/* lasting: data stays as it is until the writer is finished, so it need not be read back from
 * the file. */
cairn_status cairn_output_append(cairn_sealed_writer *writer, cairn_output *output, const void *data, size_t bytes,
                                 bool lasting, cairn_error *error);
/* In place of all appends. Only hashes the bytes; cairn_sealed_finish writes and releases them. The
 * seal covers the file from its start, where their digest will be, so it takes these two passes. It
 * fails if the bytes of a source differ between them. `name` is borrowed until then. */
cairn_status cairn_output_defer(cairn_sealed_writer *writer, cairn_output *output, const char *name,
                                cairn_pieces pieces, cairn_error *error);
cairn_status cairn_output_end(cairn_sealed_writer *writer, cairn_output *output, cairn_status status,
                              cairn_error *error);
/* All at once. */
cairn_status cairn_put_dataset(cairn_sealed_writer *writer, hid_t parent, const char *name, hid_t type, uint32_t rank,
                               const uint64_t *shape, const void *data, uint64_t bytes, cairn_error *error);
/* The same for data that may be freed as soon as the call returns. */
cairn_status cairn_put_transient(cairn_sealed_writer *writer, hid_t parent, const char *name, hid_t type, uint32_t rank,
                                 const uint64_t *shape, const void *data, uint64_t bytes, cairn_error *error);

/* Fails if the limit on file sizes does not allow one more object of this size. */
cairn_status cairn_sealed_check_size(const cairn_sealed_writer *writer, uint64_t bytes, cairn_error *error);

/* Reading. */
typedef struct cairn_sealed_reader {
    hid_t file;
    int fd;
    uint64_t bytes;
    cairn_digest digest; /* of the seal */
    unsigned format;     /* the same */
    const char *path;    /* borrowed */
} cairn_sealed_reader;

/* Open, check the seal (and with `whole` every byte), then let HDF5 open it. Of a part file of
 * format 3 only the seal is checked, and HDF5 does not see it. */
cairn_status cairn_sealed_open(cairn_sealed_reader *reader, const char *path, cairn_sealed_kind kind,
                               const cairn_part_seal *expected, bool whole, cairn_part_seal *seal, cairn_error *error);
/* End HDF5's part of it; the descriptor stays. */
void cairn_sealed_release(cairn_sealed_reader *reader);
void cairn_sealed_close(cairn_sealed_reader *reader);

cairn_status cairn_get_u64(const cairn_sealed_reader *reader, hid_t object, const char *name, uint64_t *value,
                           cairn_error *error);
cairn_status cairn_get_u32(const cairn_sealed_reader *reader, hid_t object, const char *name, uint32_t *value,
                           cairn_error *error);
/* Exactly count values. */
cairn_status cairn_get_u64s(const cairn_sealed_reader *reader, hid_t object, const char *name, uint64_t *values,
                            size_t count, cairn_error *error);
/* A text of fewer than `bytes` bytes. */
cairn_status cairn_get_text(const cairn_sealed_reader *reader, hid_t object, const char *name, char *text, size_t bytes,
                            cairn_error *error);
/* Checks that the root's attribute "format" is from 1 to `known` (base/format.h). */
cairn_status cairn_get_format(const cairn_sealed_reader *reader, unsigned known, cairn_error *error);
bool cairn_has_attribute(hid_t object, const char *name);

/* What a dataset is and where its elements lie: checked to be inside the file, plain and
 * contiguous. */
typedef struct cairn_input {
    char name[160]; /* for errors */
    uint32_t rank;
    uint64_t shape[CAIRN_DIMENSIONS_MAX];
    size_t element_bytes;
    bool text;       /* elements are fixed-length strings of element_bytes    */
    cairn_type type; /* when !text                                            */
    uint64_t offset, bytes;
    cairn_digest digest;
} cairn_input;
/* dataset: where to leave the open dataset for its attributes, or NULL. */
cairn_status cairn_input_open(const cairn_sealed_reader *reader, hid_t parent, const char *parent_name,
                              const char *name, cairn_input *input, hid_t *dataset, cairn_error *error);
/* Hash it without keeping it. */
cairn_status cairn_input_check(const cairn_sealed_reader *reader, const cairn_input *input, cairn_error *error);
/* Read all of it and check it. data: malloc'ed, never NULL on success; the caller frees it. */
cairn_status cairn_input_load(const cairn_sealed_reader *reader, const cairn_input *input, void **data,
                              cairn_error *error);
/* Loads a dataset of this type, rank and shape. An extent of CAIRN_ANY_EXTENT is replaced by the
 * one that is found. The caller frees *data. */
#define CAIRN_ANY_EXTENT UINT64_MAX
cairn_status cairn_get_array(const cairn_sealed_reader *reader, hid_t parent, const char *parent_name, const char *name,
                             cairn_type type, uint32_t rank, uint64_t *shape, void **data, cairn_error *error);
/* A dataset of u64, of exactly these dimensions. */
cairn_status cairn_get_table(const cairn_sealed_reader *reader, hid_t parent, const char *parent_name, const char *name,
                             uint64_t rows, uint64_t columns, uint64_t **values, cairn_error *error);

/* Names of the links of a group, in the order of names: hard links only, at most `most`. Free
 * with cairn_h5_names_free. */
cairn_status cairn_group_names(const cairn_sealed_reader *reader, hid_t parent, const char *group, uint64_t most,
                               char ***names, size_t *count, cairn_error *error);
void cairn_h5_names_free(char **names, size_t count);
/* A dataset below parent that is a hard link; negative when there is none. */
hid_t cairn_dataset_open(hid_t parent, const char *name);
/* A group below parent that is a hard link. Negative with error set when there is none. */
hid_t cairn_group_open(const cairn_sealed_reader *reader, hid_t parent, const char *name, cairn_error *error);

#endif
