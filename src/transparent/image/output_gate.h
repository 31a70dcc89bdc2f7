/* Lets appends to the regular file of a standard stream pass the journal's filter. The owner of the
 * tree saves that file itself, and must see only the other changes. This is part of the control
 * block. */
#ifndef CAIRN_IMAGE_OUTPUT_GATE_H
#define CAIRN_IMAGE_OUTPUT_GATE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_OUTPUT_GATES 2 /* standard output and standard error; one file has the first */

typedef struct cairn_output_gate {
    uint64_t device, inode;     /* zeros: the stream is no regular file */
    _Atomic uint64_t passed;    /* bytes; an agent adds them before it writes */
    _Atomic uint64_t allowed;   /* a write that would take `passed` beyond this is stopped */
    _Atomic uint64_t announced; /* the owner sets it; with `passed`, it is the place of the file's end */
    /* Where the newest write that has passed ends, so that the next one need not ask for the file's
     * size. The owner resets it to 0 when anything else changes the file. */
    _Atomic uint64_t next_offset;
    _Atomic bool checks_size; /* others may append, so each write asks for the size all the same */
    _Atomic int32_t failure;  /* the errno of a write that has found no space */
    /* Unlike the control block, this file outlasts a kill of all processes. Agents map it, and note
     * each write in it (cairn_direct_progress). "": there is none. */
    char progress_path[4096];
} cairn_output_gate;

#endif
