/* The section IDENTITIES: what a program can learn about itself and its host, and a restore has to
 * give back. It has a cairn_origin_tree, a cairn_origin_process for each process, and the processor
 * of the capture as arch/arch.h packs it. It is empty if the tree has agents of version 1, which
 * cannot run in a PID namespace. All ids are stable ones. */
#ifndef CAIRN_IMAGE_ORIGIN_H
#define CAIRN_IMAGE_ORIGIN_H

#include "transparent/image/format.h"
#include "transparent/image/tree_clocks.h"

typedef struct cairn_origin_tree {
    int64_t clocks[CAIRN_TREE_CLOCKS]; /* the kernel's, as the tree has read them */
    int32_t session;                   /* around the tree */
    uint32_t zero;
} cairn_origin_tree;

typedef struct cairn_origin_process {
    uint64_t started;       /* as in /proc/PID/stat */
    int32_t group, session; /* their leaders may have ended; 0: it is the one around the tree */
    char executable[4095];  /* "" for a zombie */
    uint8_t converts;       /* its agent has shown CAIRN_FRAMES_CONVERTED, or it is a zombie */
} cairn_origin_process;

typedef struct cairn_origin {
    cairn_origin_tree tree;
    cairn_origin_process *processes; /* to be freed; NULL: the section is empty */
    const unsigned char *cpu;
    size_t cpu_bytes;
} cairn_origin;

struct cairn_image_capture;

/* After all processes: fills the sections IDENTITIES and CPU, and sets the keeper's id. */
void cairn_origin_capture(struct cairn_image_capture *capture, cairn_image_tree *whole);
/* Trusts nothing. CAIRN_E_CORRUPT. */
cairn_status cairn_origin_read(cairn_origin *origin, const cairn_image *image, cairn_error *error);
/* Whether all `count` processes can take their registers to a processor with another layout. */
bool cairn_origin_converts(const cairn_origin *origin, size_t count);

#endif
