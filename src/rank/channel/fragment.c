#include "rank/channel/fragment.h"

const void *cairn_reassemble(cairn_reassembly *reassembly, const cairn_envelope *fragment, const void *payload)
{
    cairn_pack *received = &reassembly->received;
    const size_t offset = (uint32_t)fragment->sequence;

    if (offset == 0 && fragment->bytes == fragment->tag) {
        return payload;
    }
    if (offset == 0) {
        received->bytes = 0;
        received->failed = false;
        reassembly->total = fragment->tag;
    }
    if (fragment->tag != reassembly->total || offset != received->bytes || offset + fragment->bytes > fragment->tag) {
        reassembly->total = 0; /* a fragment is missing */
        return NULL;
    }
    cairn_pack_bytes(received, payload, (size_t)fragment->bytes);
    if (received->bytes < reassembly->total) {
        return NULL;
    }
    reassembly->total = 0;
    return received->data;
}

void cairn_reassemblies_free(cairn_reassembly *reassemblies, uint32_t count)
{
    for (uint32_t i = 0; reassemblies != NULL && i < count; i++) {
        free(reassemblies[i].received.data);
    }
    free(reassemblies);
}
