/* A capture. capture.c has its steps, processes.c describes the processes, and mappings.c decides
 * what becomes of each mapping. pages.c finds the private pages to save, objects.c the shared ones,
 * and forks.c those that several processes have. source.c makes the image and yields its bytes, and
 * access.c reads from the stopped processes. guests.c finds what is left out. */
#ifndef CAIRN_IMAGE_CAPTURE_PARTS_H
#define CAIRN_IMAGE_CAPTURE_PARTS_H

#include "foundation/base/pack.h"
#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/format.h"
#include "transparent/image/guest_table.h"
#include "transparent/image/tree_parts.h"

#include <sys/uio.h>

typedef struct cairn_capture_external {
    cairn_inode inode;
    uint64_t id;
} cairn_capture_external;

/* A range of shared memory whose contents the image has. */
typedef struct cairn_capture_share {
    cairn_inode inode;
    uint64_t object, offset, bytes;
} cairn_capture_share;

/* Where a piece of the bulk is, and the meaning of its `index` and `from`. */
typedef enum cairn_capture_origin {
    CAIRN_ORIGIN_PRIVATE, /* a process and an address */
    CAIRN_ORIGIN_FORKED,  /* the same, for cairn_tree_read_forked */
    CAIRN_ORIGIN_OBJECT,  /* the same, in shared memory */
    CAIRN_ORIGIN_UNNAMED, /* an index in the tree's `unnamed`, and an offset */
    CAIRN_ORIGIN_SEGMENT, /* the id of a System V segment, and an offset */
    CAIRN_ORIGIN_PADDING
} cairn_capture_origin;

typedef struct cairn_image_piece {
    uint64_t offset; /* in the bulk */
    uint64_t from, bytes;
    uint32_t origin, index;
} cairn_image_piece;

struct cairn_tree_image {
    cairn_tree *tree;    /* NULL once it is revoked; under cairn_tree_lock */
    unsigned char *head; /* all before the bulk */
    uint64_t head_bytes, bytes;
    cairn_image_piece *pieces;
    size_t piece_count;
};

typedef struct cairn_capture_guest {
    cairn_guest_table *table; /* a copy; NULL if the process has never had a guest */
    int *descriptors;
    size_t descriptor_count;
} cairn_capture_guest;

typedef struct cairn_image_capture {
    cairn_tree *tree;
    cairn_error *error;
    bool only_looks;                     /* for obstacles: no page is listed, and no image is made */
    cairn_pack sections[CAIRN_SECTIONS]; /* those of the bulk have their pieces */
    cairn_descriptors *descriptors;
    cairn_tree_files *files;
    cairn_inode control;
    cairn_capture_external *externals;
    size_t external_count;
    cairn_capture_share *shares;
    size_t share_count, share_capacity;
    cairn_capture_guest *guests; /* one for each process */
} cairn_image_capture;

/* The last element of a section that is an array, or NULL. */
static inline void *cairn_capture_last(const cairn_pack *section, size_t element_bytes)
{
    return section->bytes > 0 && cairn_pack_ok(section) ? section->data + section->bytes - element_bytes : NULL;
}

/* Appends to a section of the bulk. */
void cairn_capture_piece(cairn_image_capture *capture, cairn_image_section section, cairn_capture_origin origin,
                         uint32_t index, uint64_t from, uint64_t bytes);
/* Makes an image of the sections, which has no tree yet. NULL: no memory. */
cairn_tree_image *cairn_capture_image(const cairn_image_capture *capture);

/* Sets the holder of each process. */
void cairn_capture_find_holders(cairn_tree *tree);
/* Appends to the section TREE, which must have its cairn_image_tree. */
cairn_status cairn_capture_containers(cairn_image_capture *capture);
/* Refuses a container with files of its own. It comes first, since those files would look removed. */
cairn_status cairn_capture_check_containers(const cairn_tree *tree, cairn_error *error);

/* Adds a process with its threads and mappings. */
cairn_status cairn_capture_process(cairn_image_capture *capture, size_t index);
/* Returns the index of a thread's affinity. A thread of which it is unknown gets the keeper's. */
uint32_t cairn_capture_affinity(cairn_image_capture *capture, pid_t id);

/* Fills the process's entry of `guests`. */
cairn_status cairn_capture_find_guest(cairn_image_capture *capture, size_t index);
bool cairn_capture_is_of_guest(const cairn_image_capture *capture, size_t index, const cairn_maps_entry *entry);
void cairn_capture_free_guests(cairn_image_capture *capture);

/* Adds the mappings of a process and their runs, and sets its mapping_count and vdso. */
cairn_status cairn_capture_mappings(cairn_image_capture *capture, size_t index, cairn_image_process *process);

/* How the pages of one process are found. */
typedef struct cairn_page_map {
    int fd;
    bool can_scan; /* PAGEMAP_SCAN of Linux 6.7, until it has failed */
    bool can_scan_guards;
    size_t process; /* its index in the tree */
} cairn_page_map;

/* The contents of a run until cairn_capture_place_pages: another process may have the same pages,
 * or they may be the kernel's page of zeros. */
#define CAIRN_RUN_NOT_EXCLUSIVE (CAIRN_RUN_INHERITED + 1)

/* Adds a run to the mapping, which will be the next one in the image. */
void cairn_capture_run(cairn_image_capture *capture, cairn_image_mapping *mapping, cairn_image_run run);
/* Adds the runs of a private mapping that differ from its file, or from zeros. False, with errno
 * set. */
bool cairn_capture_own_pages(cairn_image_capture *capture, cairn_page_map *map, const cairn_maps_entry *entry,
                             cairn_image_mapping *mapping);
/* Adds the runs of a mapping of shared memory or of a deleted file, up to `end`. */
void cairn_capture_object_pages(cairn_image_capture *capture, size_t index, const cairn_maps_entry *entry,
                                cairn_image_mapping *mapping, uint64_t end);
/* When all processes are added: gives the runs their final form, and fills the sections PRELOADS,
 * INHERITED and PAGES. */
cairn_status cairn_capture_place_pages(cairn_image_capture *capture);

/* Copies ranges of a stopped process's memory, whatever their protection, one behind the other. It
 * changes the array, which has at most IOV_MAX ranges. False, with errno set. */
bool cairn_tree_read_ranges(cairn_tree *tree, size_t process, void *into, struct iovec *ranges, size_t count);
bool cairn_tree_read(cairn_tree *tree, size_t process, void *into, uint64_t address, size_t bytes);
/* The same for pages that others may share. process_vm_readv is faster, but since Linux 5.19 it
 * gives the process a copy of its own. */
bool cairn_tree_read_forked(cairn_tree *tree, size_t process, void *into, uint64_t address, size_t bytes);
/* Returns whether the process's agent has filled the control block's `residency` for this range. */
bool cairn_tree_ask_residency(cairn_tree *tree, size_t process, uint64_t start, uint64_t bytes);
/* The error for errno, after something of a process could not be read. */
cairn_status cairn_tree_fail_reading(const cairn_tree *tree, size_t index, const char *what, cairn_error *error);
cairn_status cairn_capture_fail_reading(const cairn_image_capture *capture, size_t index, const char *what);
/* The error for a process that was killed while it was stopped. */
cairn_status cairn_capture_fail_death(size_t index, cairn_error *error);
/* For cairn_descriptors_tree.borrow, with the tree as its context. */
int cairn_tree_borrow(void *context, size_t process, int number);

#endif
