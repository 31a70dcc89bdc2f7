/* What an open part is, for the files that read it. */
#ifndef CAIRN_SNAPSHOT_PART_OPENED_H
#define CAIRN_SNAPSHOT_PART_OPENED_H

#include "foundation/sealed/chunked.h"
#include "protocols/snapshot/part/read/held_image.h"

struct cairn_part {
    char *path;
    unsigned sharers; /* that close it too, beside its opener */
    cairn_sealed_reader reader;
    cairn_part_head head;
    char waits[CAIRN_WAITS_BYTES], left_out[CAIRN_LEFT_OUT_BYTES]; /* of a deadlock */
    uint64_t *vector;
    cairn_channel_list channels;
    cairn_state *states; /* [state_count], in the order of names  */
    cairn_input *inputs; /* [state_count], where their bytes lie  */
    size_t state_count;
    const cairn_state *captured; /* one of them, or NULL */
    cairn_chunked compressed;    /* where its bytes lie */
    cairn_in_flight *messages;
    size_t message_count;
    void **payloads; /* one for each sender that has any */
    size_t payload_count;
    cairn_index index;        /* format 3 */
    cairn_stored_part stored; /* the same; it then owns the states and the messages */
    cairn_held_image held;    /* the same */
};

/* read.c: fills a part of format 1 or 2 from its open reader. */
cairn_status cairn_part_get_from_hdf5(cairn_part *part, cairn_sealed_kind kind, cairn_part_depth depth,
                                      cairn_error *error);

static inline bool cairn_part_is_indexed(const cairn_part *part)
{
    return part->reader.format == CAIRN_FORMAT_INDEXED;
}

#endif
