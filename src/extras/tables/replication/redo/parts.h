/* What the files of the REDO log share.
 *
 *   redo.c         opening, and what is found
 *   write.c   gathering and writing
 *   bundle.c  records that are compressed together
 *   image.c   images */
#ifndef CAIRN_REDO_REDO_PARTS_H
#define CAIRN_REDO_REDO_PARTS_H

#include "extras/tables/replication/redo/redo.h"
#include "protocols/paxos/log/log.h"

#define PIECE_MAX (64u << 10) /* with its flags */

enum { PIECE_FIRST = 1, PIECE_LAST = 2 };

/* Begins as zeros. */
typedef struct redo_compressor {
    struct ZSTD_CCtx_s *context;
    cairn_pack frame; /* the last one that it made */
} redo_compressor;

struct redo {
    uint32_t owner;
    bool born;
    uint64_t image_slot;
    uint64_t counted, imaged; /* `appended` after the last write, and at the newest image */
    cairn_pack gathered;      /* for the next write: each u8 kind, u64 table, text */
    size_t bundle_at;         /* where the text of the open bundle begins in it; 0: none is open */
    redo_compressor ahead;
    bool unwritten; /* the group-commit log has records that were not sealed yet */

    /* From redo_seal to redo_written these belong to the thread that writes. */
    cairn_disk disk;
    cairn_log *log;
    cairn_pack sealed;     /* as `gathered` */
    uint64_t slot, record; /* the last ones */
    uint64_t appended;     /* bytes in all */
    bool gapped;           /* a record was left out for lack of memory: nothing may follow it */
    cairn_pack piece;      /* a record that is being put together or taken apart */
    redo_compressor compressor;

    /* What was found. */
    void *image; /* tables point into it */
    redo_table *tables;
    size_t table_count;
};

redo_table *redo_find(redo *log, uint64_t created, bool make); /* NULL: none, or no memory */

/* A record of a core was found. */
cairn_status redo_take_one(redo *log, uint64_t table, const void *data, size_t bytes);

/* write.c. Gives slots to what was gathered, between two writes. false: no memory. */
bool redo_number_gathered(redo *log);

/* bundle.c */
bool redo_compress(redo_compressor *c, const void *data, size_t bytes); /* false: no memory */
void redo_end_compressor(redo_compressor *c);
cairn_status redo_take_bundle(redo *log, const void *data, size_t bytes);

/* image.c. CAIRN_E_NOT_FOUND: there is none */
cairn_status redo_image_read(redo *log, const char *folder, cairn_error *error);
cairn_status redo_image_check_format(const char *folder, cairn_error *error);
cairn_status redo_image_set_aside(const char *folder, cairn_error *error);

#endif
