/* The stored form of an image: a header, then its sections in order, each padded to 64 bytes. All
 * numbers are little-endian, and the structures here are stored as they are.
 *
 * A process's threads and mappings, and a mapping's runs, follow those of the one before it. The
 * section PAGES has the contents of all own runs in their order. Pages that several processes have
 * from a fork are in the section INHERITED once, in the order of the preloads.
 *
 * The bulk is the sections that have the program's data. From version 3 on they consist of whole
 * pages and come last, in the order in which a restore reads them. */
#ifndef CAIRN_IMAGE_FORMAT_H
#define CAIRN_IMAGE_FORMAT_H

#include "foundation/arch/arch.h"
#include "foundation/base/byte_source.h"
#include "foundation/base/checksum.h"
#include "transparent/image/control.h"

#include <string.h>

#define CAIRN_IMAGE_VERSION 4 /* an image without containers is written as version 3 */
#define CAIRN_IMAGE_MAGIC   "CAIRNIMG"
#define CAIRN_IMAGE_NONE    UINT32_MAX

typedef enum cairn_image_section {
    CAIRN_SECTION_TREE,
    CAIRN_SECTION_PROCESSES,
    CAIRN_SECTION_THREADS,
    CAIRN_SECTION_MAPPINGS,
    CAIRN_SECTION_RUNS,
    CAIRN_SECTION_OBJECTS,     /* the size of each, as a uint64_t */
    CAIRN_SECTION_AFFINITIES,  /* the first is that of the keeper */
    CAIRN_SECTION_CPU,         /* arch/arch.h */
    CAIRN_SECTION_FILES,       /* host/files.h */
    CAIRN_SECTION_DESCRIPTORS, /* descriptors/descriptors.h */
    CAIRN_SECTION_PAGES,
    /* Version 1 ends here. Each of the others may be empty. */
    CAIRN_SECTION_IDENTITIES, /* origin.h */
    CAIRN_SECTION_SYSTEM_V,   /* ipc/ipc.h */
    /* Version 2 ends here. */
    CAIRN_SECTION_PRELOADS,
    CAIRN_SECTION_SEGMENTS, /* the bytes of System V segments, which version 2 has in SYSTEM_V */
    CAIRN_SECTION_UNNAMED,  /* those of unnamed files, which version 2 has in DESCRIPTORS */
    CAIRN_SECTION_INHERITED,
    CAIRN_SECTIONS
} cairn_image_section;

static inline bool cairn_image_is_bulk(cairn_image_section section)
{
    return section == CAIRN_SECTION_PAGES || section >= CAIRN_SECTION_SEGMENTS;
}

static inline uint64_t cairn_whole_pages(uint64_t bytes)
{
    return (bytes + CAIRN_PAGE_BYTES - 1) / CAIRN_PAGE_BYTES * CAIRN_PAGE_BYTES;
}

static inline bool cairn_page_is_zero(const unsigned char *page)
{
    return page[0] == 0 && memcmp(page, page + 1, CAIRN_PAGE_BYTES - 1) == 0;
}

/* Where an image was taken. All of it but the header depends on this. Zeros mean x86-64 with pages
 * of 4 KiB, where all images were taken before they had this record. */
typedef struct cairn_image_machine {
    uint16_t architecture; /* 0: x86_64; 1: aarch64 */
    uint16_t page_shift;   /* a page has 4 KiB, shifted left by this */
} cairn_image_machine;

cairn_image_machine cairn_image_this_machine(void);
/* CAIRN_E_MISMATCH: it is not this one, and the error names both. */
cairn_status cairn_image_check_machine(cairn_image_machine saved, cairn_error *error);

typedef struct cairn_image_header {
    char magic[8];
    uint32_t version;
    cairn_image_machine machine;
    uint64_t bytes[CAIRN_SECTIONS];
} cairn_image_header;

/* In version 4 the containers follow it in its section: for each process a u32, which is the id of
 * its holder or 0, and then for each holder that id and its recipe as a text
 * (container/request.h). */
typedef struct cairn_image_tree {
    cairn_digest vdso; /* of the kernel's vDSO and its layout */
    int32_t keeper;    /* its stable id */
    uint32_t zero;
    unsigned char clocks[CAIRN_CONTROL_CLOCK_BYTES];
} cairn_image_tree;

enum {
    CAIRN_PROCESS_ZOMBIE = 1,      /* it has one thread, with nothing but ids, and no mapping */
    CAIRN_PROCESS_MAIN_EXITED = 2, /* its first thread has nothing but ids */
    CAIRN_PROCESS_LEADS_SESSION = 4,
    CAIRN_PROCESS_FLAGS = 7
};

#define CAIRN_IMAGE_LIMITS 16
#define CAIRN_IMAGE_BOUNDS 11 /* the addresses of struct prctl_mm_map */

typedef struct cairn_image_process {
    uint32_t parent; /* an earlier process, or NONE for the keeper. The first one is the program. */
    uint32_t group;  /* the leader of its process group, or NONE */
    uint32_t flags;
    int32_t wait_status;
    uint32_t thread_count, mapping_count;
    uint32_t own_limits; /* a bit for each resource whose limit is not the host's to choose */
    uint32_t auxv_bytes;
    uint64_t sent; /* cairn_tree_control_sent_to: it may yet die of one of these signals */
    uint64_t entry, thread_pointer;
    uint64_t vdso;                                 /* the kernel's */
    uint64_t first_vdso;                           /* glibc's, which is plain memory if the kernel has changed since */
    uint64_t vdso_functions[CAIRN_VDSO_FUNCTIONS]; /* offsets in the first one */
    uint64_t bounds[CAIRN_IMAGE_BOUNDS];
    uint64_t limits[CAIRN_IMAGE_LIMITS][2];
    uint64_t auxv[96];
    char directory[4096];
    uint64_t keys[CAIRN_ARCH_KEY_WORDS]; /* x86-64 has none */
} cairn_image_process;

typedef struct cairn_image_thread {
    int32_t stable, previous, library; /* as in cairn_tree_control_id */
    uint32_t affinity;
} cairn_image_thread;

typedef struct cairn_image_affinity {
    uint64_t words[8192 / 64]; /* the most processors that Linux supports */
} cairn_image_affinity;

typedef enum cairn_mapping_kind {
    CAIRN_MAPPING_ANONYMOUS,
    CAIRN_MAPPING_STACK,
    CAIRN_MAPPING_VDSO,
    CAIRN_MAPPING_FILE,        /* private; `source` is an index in FILES */
    CAIRN_MAPPING_SHARED_FILE, /* the image has none of its pages */
    CAIRN_MAPPING_OBJECT,      /* memory that the tree shares; an index in OBJECTS */
    CAIRN_MAPPING_UNNAMED,     /* the same with an open descriptor; an index in DESCRIPTORS */
    CAIRN_MAPPING_EXTERNAL,    /* its id */
    CAIRN_MAPPING_CONTROL,
    CAIRN_MAPPING_SYSTEM_V,        /* an attached segment; ipc/ipc.h has the meaning of `source` */
    CAIRN_MAPPING_PRIVATE_UNNAMED, /* private, of a deleted file that is open; an index in DESCRIPTORS */
    CAIRN_MAPPING_KINDS
} cairn_mapping_kind;

/* Whether the pages that the image lacks are those of a file. */
static inline bool cairn_mapping_is_private_file(uint32_t kind)
{
    return kind == CAIRN_MAPPING_FILE || kind == CAIRN_MAPPING_PRIVATE_UNNAMED;
}

/* Whether its runs can be inherited. */
static inline bool cairn_mapping_is_private(uint32_t kind)
{
    return kind <= CAIRN_MAPPING_STACK || cairn_mapping_is_private_file(kind);
}

/* The bits of `advice`, lowest first: the name in /proc/PID/smaps, and the argument of madvise. The
 * last three stand for mlock, MAP_DROPPABLE and mseal. */
#define CAIRN_ADVICE_LIST(X)                                                                                           \
    X("sr", 2)                                                                                                         \
    X("rr", 1)                                                                                                         \
    X("dc", 10) X("mg", 12) X("hg", 14) X("nh", 15) X("dd", 16) X("wf", 18) X("lo", -1) X("dp", -1) X("sl", -1)
#define CAIRN_ADVICE_COUNT      11
#define CAIRN_ADVICE_LOCKED     (1U << 8)
#define CAIRN_ADVICE_DROPPABLE  (1U << 9)
#define CAIRN_ADVICE_SEALED     (1U << 10)
#define CAIRN_ADVICE_HUGE_PAGES (3U << 4) /* "hg" and "nh" */

typedef struct cairn_image_mapping {
    uint64_t start, end, offset, source;
    uint32_t kind, protection, advice, run_count;
} cairn_image_mapping;

/* Pages that differ from what a new mapping has. */
typedef struct cairn_image_run {
    uint64_t start, end;
    uint64_t contents;
} cairn_image_run;

enum {
    CAIRN_RUN_OWN,      /* the next bytes of the section PAGES */
    CAIRN_RUN_GUARD,    /* none, and an access faults */
    CAIRN_RUN_INHERITED /* plus the offset of a page in the section INHERITED */
};

#define CAIRN_MADV_GUARD_INSTALL 102 /* of Linux 6.13, which makes such pages */

static inline cairn_image_run cairn_inherited_run(uint64_t start, uint64_t bytes, uint64_t offset)
{
    return (cairn_image_run){start, start + bytes, offset + CAIRN_RUN_INHERITED};
}

static inline bool cairn_run_is_inherited(const cairn_image_run *run)
{
    return run->contents % CAIRN_PAGE_BYTES == CAIRN_RUN_INHERITED;
}

/* Where an address of an inherited run is in the section INHERITED. */
static inline uint64_t cairn_run_offset(const cairn_image_run *run, uint64_t address)
{
    return run->contents - CAIRN_RUN_INHERITED + (address - run->start);
}

/* Pages that a restore gives the parent of a process just before it forks that process. Those of
 * one child are adjacent, by rising addresses. */
typedef struct cairn_image_preload {
    uint64_t start, end;
    uint32_t mapping; /* one that contains them, of any process */
    uint32_t child;
} cairn_image_preload;

/* An image whose form has been checked, without its bulk. The arrays are its sections. */
typedef struct cairn_image {
    cairn_image_tree *tree;
    cairn_image_process *processes;
    cairn_image_thread *threads;
    cairn_image_mapping *mappings;
    cairn_image_run *runs;
    uint64_t *objects;
    cairn_image_affinity *affinities;
    cairn_image_preload *preloads;
    size_t process_count, thread_count, mapping_count, run_count, object_count, affinity_count, preload_count;
    unsigned char *sections[CAIRN_SECTIONS]; /* NULL for the bulk */
    uint64_t offsets[CAIRN_SECTIONS];
    size_t bytes[CAIRN_SECTIONS];
} cairn_image;

/* The section at a position of the stored order. */
cairn_image_section cairn_image_section_at(uint32_t version, size_t position);

/* Sets where each section begins, and returns the size of the image; 0 if that overflows. */
uint64_t cairn_image_layout(const cairn_image_header *header, uint64_t offsets[CAIRN_SECTIONS]);

/* Trusts nothing: every count, index and address of the arrays is checked. The other sections have
 * their own readers. CAIRN_E_CORRUPT, CAIRN_E_VERSION, CAIRN_E_MISMATCH for an image of another
 * machine, and the source's errors. */
cairn_status cairn_image_parse(cairn_image *image, const cairn_byte_source *source, uint64_t bytes, cairn_error *error);
void cairn_image_release(cairn_image *image);

#endif
