/* The files that a tree has mapped: a section of its image, and copies in the directory `files`.
 * cairn_tree_files_keep and cairn_tree_files_free (image/tree.h) are implemented here too. */
#ifndef CAIRN_IMAGE_HOST_FILES_H
#define CAIRN_IMAGE_HOST_FILES_H

#include "foundation/base/limits.h"
#include "foundation/base/pack.h"
#include "transparent/image/tree.h"

/* Begins the list of one capture. */
cairn_status cairn_mapped_files_begin(cairn_tree_files **out, const char *directory, cairn_error *error);

#define CAIRN_GPU_CURE "if the program can do without, hide it with CUDA_VISIBLE_DEVICES= or the like"

#define CAIRN_MAPPED_FILES_NONE UINT32_MAX

/* Adds the file of a mapping, with the path and inode that /proc/PID/maps shows. The same file gets
 * the same index. CAIRN_MAPPED_FILES_NONE: it was deleted or replaced, or is not a readable regular
 * file, so the image must have all pages of the mapping. Nothing is read or copied here. */
cairn_status cairn_mapped_files_add(cairn_tree_files *files, const char *path, uint64_t inode, uint32_t *index,
                                    cairn_error *error);
/* Adds a file that is open for reading, if an update of the system's packages may replace it. */
cairn_status cairn_mapped_files_add_open(cairn_tree_files *files, const char *path, cairn_error *error);
/* The file is mapped shared and writable. Its contents are the owner's to roll back, and a restore
 * opens whatever has its path. */
void cairn_mapped_files_set_written(cairn_tree_files *files, uint32_t index);
/* Closes a descriptor when the list is freed, which is after the files have been copied. Returns
 * false if it is -1, or had to be closed at once for lack of memory. */
bool cairn_mapped_files_adopt(cairn_tree_files *files, int fd);
/* Appends the section. No file is added afterwards. */
void cairn_mapped_files_pack(cairn_tree_files *files, cairn_pack *pack);

/* After cairn_tree_files_keep has found the disk full: removes the copies that it has made. No other
 * tree may use the directory. */
void cairn_mapped_files_take_back(cairn_tree_files *files);

/* The owner may vouch for files that it has brought back, or that other trees were writing when
 * this one was captured. A restore asks before it refuses or replaces an open or mapped file that
 * differs from the image's description. This holds for all trees of the process. */
void cairn_mapped_files_trust(bool (*is_restored)(void *context, const char *path), void *context);
bool cairn_mapped_files_is_restored(const char *path);
/* The owner may know that an input is another, although it has the size and the time of the image. */
void cairn_mapped_files_doubt(bool (*is_replaced)(void *context, const char *path, uint64_t size,
                                                  uint64_t modified_ns));
bool cairn_mapped_files_is_replaced(const char *path, uint64_t size, uint64_t modified_ns);
/* The owner may also have a copy of an input that has changed. `find` gives the path of the one with
 * this size and time. The second function opens that, or returns -1, as it always does with --force. */
void cairn_mapped_files_use_kept(bool (*find)(void *context, const char *path, uint64_t size, uint64_t modified_ns,
                                              char copy[static CAIRN_PATH_BYTES]));
int cairn_mapped_files_open_kept(const char *path, uint64_t size, uint64_t modified_ns, int flags);
/* As cairn_descriptors_force, which calls it. */
void cairn_mapped_files_force(bool is_forced);

/* By index, a read-only descriptor with the contents that the file had, which can be mapped for
 * execution: the original if it is unchanged, and otherwise its verified copy. That of a written
 * file is open for writing too. */
typedef struct cairn_mapped_files_opened {
    int *fds;
    uint32_t count;
    uint64_t earlier_limit; /* for cairn_mapped_files_close */
    cairn_tree_files *list;
} cairn_mapped_files_opened;

/* CAIRN_E_CORRUPT: the section is damaged, or a needed copy is damaged or missing.
 * CAIRN_E_MISMATCH: a data file that was not copied has changed. Without `with_data` such files
 * are not judged, and may have no descriptor: the journal may yet bring them back. */
cairn_status cairn_mapped_files_open(cairn_mapped_files_opened *out, const char *directory, const void *section,
                                     size_t bytes, bool with_data, cairn_error *error);
/* The descriptor of a file of cairn_mapped_files_add_open, or -1. */
int cairn_mapped_files_find_open(const cairn_mapped_files_opened *opened, const char *path);
/* The path of a changed data file that only --force has let pass, or NULL. */
const char *cairn_mapped_files_find_forced(const cairn_mapped_files_opened *opened);
void cairn_mapped_files_close(cairn_mapped_files_opened *opened);

#endif
