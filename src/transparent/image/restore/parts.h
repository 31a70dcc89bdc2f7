/* A restore. restore.c has its steps, shape.c creates the processes, identity.c gives them what
 * /proc has shown of them, attributes.c sets limits and affinities, and batch.c talks to the
 * loaders. memory.c rebuilds the memory of a process: mapping.c maps, fill.c moves pages, and
 * inherit.c shares them again. place.c moves the loader out of the way, and containers.c starts the
 * containers. */
#ifndef CAIRN_IMAGE_RESTORE_PARTS_H
#define CAIRN_IMAGE_RESTORE_PARTS_H

#include "transparent/image/container/paths.h"
#include "transparent/image/container/request.h"
#include "transparent/image/descriptors/descriptors.h"
#include "transparent/image/format.h"
#include "transparent/image/host/files.h"
#include "transparent/image/loader/orders.h"
#include "transparent/image/origin.h"
#include "transparent/image/reader.h"
#include "transparent/image/tree_parts.h"

#include <sys/syscall.h>
#include <sys/uio.h>

/* Orders that have not been sent yet. After a failure nothing is sent any more, so callers ask
 * once. */
typedef struct cairn_batch {
    int socket;  /* of the loader that they are for */
    int pipe[2]; /* to all loaders */
    cairn_status status;
    cairn_error *error;
    cairn_order orders[CAIRN_BATCH_ORDERS];
    const char *steps[CAIRN_BATCH_ORDERS]; /* what each is for, in an error */
    struct iovec data[CAIRN_BATCH_ORDERS];
    int fds[CAIRN_BATCH_FDS];
    size_t order_count, data_count, fd_count;
} cairn_batch;

/* Sends what there is, and then addresses another loader. */
void cairn_batch_select(cairn_batch *batch, int socket);
void cairn_batch_add(cairn_batch *batch, const char *step, cairn_order order);
#define CAIRN_BATCH_CALL(batch, step, number, ...)                                                                     \
    cairn_batch_add(batch, step, (cairn_order){CAIRN_ORDER_CALL, number, {__VA_ARGS__}})
#define CAIRN_BATCH_TRY(batch, number, ...)                                                                            \
    cairn_batch_add(batch, "", (cairn_order){CAIRN_ORDER_TRY, number, {__VA_ARGS__}})
/* Returns the index of a descriptor for the next order. */
uint64_t cairn_batch_descriptor(cairn_batch *batch, int fd);
/* The data must not change until the batch has been executed. */
void cairn_batch_fill(cairn_batch *batch, uint64_t address, const void *data, size_t bytes);
/* Sends the orders and waits for their execution. Returns whether all so far have succeeded. */
bool cairn_batch_execute(cairn_batch *batch);
/* The same in two steps, between which no order may be added. The first returns their number. */
size_t cairn_batch_begin(cairn_batch *batch);
bool cairn_batch_await(cairn_batch *batch, size_t count);
/* Sends orders to which no reply comes. */
bool cairn_batch_post(cairn_batch *batch);
/* Creates the sockets for a new loader. The first is the owner's. */
bool cairn_batch_connect(cairn_batch *batch, int ends[2]);
/* Receives the reply with which it begins, and sets its id in the owner's PID namespace. */
bool cairn_batch_greet(cairn_batch *batch, int socket, cairn_order_reply *reply, pid_t *pid);

/* The pages of the section INHERITED that a loader has, as inherited runs by rising addresses. */
typedef struct cairn_held_pages {
    cairn_image_run *runs;
    size_t count;
} cairn_held_pages;

typedef struct cairn_restored_process {
    int socket;
    pid_t pid, inner_id;   /* 0: it has not been created */
    int32_t session;       /* the one that it is in now, as in cairn_origin_process */
    int32_t first_session; /* the one that it must be forked in */
    size_t first_thread;
    cairn_held_pages held;      /* the `preloaded` of some process, or none */
    cairn_held_pages preloaded; /* what its parent held after its preloads, if it has any */
} cairn_restored_process;

typedef struct cairn_restored_container {
    const uint8_t *recipe; /* in the image */
    size_t recipe_bytes;
    cairn_container_request request;
} cairn_restored_container;

typedef struct cairn_image_restore {
    const cairn_tree_options *options;
    cairn_image image;
    cairn_image_reader reader;
    cairn_origin origin;
    uint64_t user_end;    /* of this kernel's address space */
    size_t running_count; /* the processes but for zombies */
    cairn_restored_container *containers;
    cairn_holder_change *holders; /* one for each container */
    size_t container_count;
    cairn_descriptors *descriptors;
    cairn_mapped_files_opened files;
    cairn_kernel_vdso vdso;
    bool has_same_vdso;
    bool has_guards;     /* the kernel has MADV_GUARD_INSTALL */
    bool has_huge_pages; /* the loaders do not inherit PR_SET_THP_DISABLE */
    bool collapses;      /* the host has huge pages, but only for those who ask */

    cairn_tree *tree;
    cairn_batch batch;
    cairn_restored_process first_loader; /* it is the keeper's child, and makes the keeper's other children */
    int32_t spare_id;                    /* the last one that a loader got which is not to stay */
    cairn_restored_process *processes;
    int *objects;
    bool *is_inherited; /* by mapping; may be NULL */

    /* What cairn_restore_memory takes next. */
    const cairn_image_mapping *mapping;
    const cairn_image_run *run;
} cairn_image_restore;

/* Points the reader at a section of the bulk. */
static inline void cairn_restore_seek(cairn_image_restore *restore, cairn_image_section section)
{
    cairn_image_reader_seek(&restore->reader, restore->image.offsets[section], restore->image.bytes[section]);
}

/* The address at which a loader has space for the arguments of system calls. */
static inline uint64_t cairn_restore_scratch(const cairn_image_restore *restore)
{
    return restore->tree->loader + CAIRN_LOADER_SCRATCH;
}

/* Calls options->warn. */
void cairn_restore_warn(const cairn_image_restore *restore, const char *format, ...) CAIRN_PRINTF(2, 3);

cairn_status cairn_restore_read_containers(cairn_image_restore *restore, cairn_error *error);
/* It needs the tree's control block, and precedes the reading of all paths. */
cairn_status cairn_restore_start_containers(cairn_image_restore *restore, cairn_error *error);
/* Moves the selected loader into the container of a process, if that has one. */
void cairn_restore_join_container(cairn_image_restore *restore, size_t index);
void cairn_restore_release_containers(cairn_image_restore *restore);

/* Asks for a namespace if the image and the options allow one. */
void cairn_restore_request_namespace(cairn_image_restore *restore);
/* A bare process needs the namespaces. The first asks the host, and the second fails the batch if
 * the loaders have not got them after all. */
cairn_status cairn_restore_check_bare(const cairn_image_restore *restore, cairn_error *error);
void cairn_restore_confirm_bare(cairn_image_restore *restore);
/* Once the agents run: refuses a process that needs the old id of a child, and cannot have it. */
cairn_status cairn_restore_check_parents(const cairn_image_restore *restore, cairn_error *error);
/* Returns an id that nothing of the image has, and that it has not returned before. */
int32_t cairn_restore_spare_id(cairn_image_restore *restore);
/* Starts the keeper, and makes a loader for each process, with its parent, session and group. */
void cairn_restore_shape(cairn_image_restore *restore);
/* Makes the selected loader's /proc/self/exe the process's executable, if that is possible. */
void cairn_restore_executable(cairn_image_restore *restore, size_t index);
/* When all threads exist. */
void cairn_restore_identities(cairn_image_restore *restore);

/* Sets a soft and a hard limit, as far as the present hard limit allows. */
void cairn_restore_limit(pid_t pid, unsigned resource, const uint64_t wanted[2]);
/* When all threads exist: their limits and affinities. */
void cairn_restore_attributes(const cairn_image_restore *restore);

/* Moves the first loader, which is selected, to addresses that the image does not use. */
void cairn_restore_place_loader(cairn_image_restore *restore);
/* Makes the selected loader unmap all of a range but itself. */
void cairn_restore_unmap(cairn_image_restore *restore, uint64_t start, uint64_t end);
/* Leaves the selected loader nothing but itself and its vDSO, which is at this address so far. */
void cairn_restore_clear(cairn_image_restore *restore, uint64_t vdso);
/* Gives the selected loader the memory of the next process. Returns the address of its vDSO. */
uint64_t cairn_restore_memory(cairn_image_restore *restore, size_t index);
/* Opens the descriptors, and all that the mappings refer to. */
cairn_status cairn_restore_open_sources(cairn_image_restore *restore, cairn_error *error);
/* Returns the descriptor of a mapping that has one, or -1. */
int cairn_restore_source(const cairn_image_restore *restore, const cairn_image_mapping *mapping);

/* Sets has_huge_pages and collapses. */
void cairn_restore_choose_pages(cairn_image_restore *restore);

/* These three give orders to the selected loader. */
void cairn_restore_map(cairn_image_restore *restore, const cairn_image_mapping *mapping);
void cairn_restore_advise(cairn_image_restore *restore, const cairn_image_mapping *mapping);
/* The range is writable, and gets the reader's next bytes. */
void cairn_restore_fill(cairn_image_restore *restore, const cairn_image_mapping *mapping, uint64_t start, uint64_t end);

/* Gives the selected loader, the first, the areas in which pages are inherited. */
void cairn_restore_map_areas(cairn_image_restore *restore);
/* Whether a mapping is a part of such an area, and is not mapped anew. */
bool cairn_restore_is_inherited(const cairn_image_restore *restore, const cairn_image_mapping *mapping);
/* Before `parent` forks a process. */
void cairn_restore_preload(cairn_image_restore *restore, size_t index, cairn_restored_process *parent);
/* Leaves the selected loader only those parts and pages of the areas that the next process has. */
void cairn_restore_trim(cairn_image_restore *restore, size_t index);
/* Whether the page of an inherited run at `at` is held. The answer is the same up to *end. */
bool cairn_restore_holds(const cairn_held_pages *held, const cairn_image_run *run, uint64_t at, uint64_t *end);

/* The processors for a thread that had `own` when its tree was allowed `before`, and is allowed
 * `now`. */
void cairn_affinity_translate(const cairn_image_affinity *own, const cairn_image_affinity *before,
                              const cairn_image_affinity *now, cairn_image_affinity *result);

#endif
