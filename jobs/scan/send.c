/* Messages between the processes of a scan, and what an error means for the exit status. */
#include "protocol.h"

/* Bad input is the user's to mend, and no restart helps. */
int scan_exit_code(cairn_status status)
{
    switch (status) {
    case CAIRN_E_INVALID:
    case CAIRN_E_MISMATCH:
    case CAIRN_E_VERSION:
    case CAIRN_E_NOT_FOUND:
    case CAIRN_E_ACCESS:
        return CAIRN_EXIT_JOB_USAGE;
    default:
        return cairn_exit_code(status);
    }
}

cairn_status scan_send(scan *s, uint32_t to, uint32_t tag, cairn_pack *pack)
{
    cairn_status status =
        cairn_pack_ok(pack) ? cairn_send(s->process, to, tag, pack->data, pack->bytes) : CAIRN_E_NOMEM;

    free(pack->data);
    *pack = (cairn_pack){0};
    return status;
}

cairn_status scan_send_numbers(scan *s, uint32_t to, uint32_t tag, uint32_t a, uint32_t b, uint64_t c)
{
    cairn_pack pack = {0};

    cairn_pack_u32(&pack, a);
    cairn_pack_u32(&pack, b);
    cairn_pack_u64(&pack, c);
    return scan_send(s, to, tag, &pack);
}

cairn_status scan_tell_error(scan *s, cairn_status why, const cairn_error *error)
{
    cairn_pack pack = {0};

    s->failed = true;
    cairn_pack_u32(&pack, s->epoch);
    cairn_pack_u32(&pack, (uint32_t)scan_exit_code(why));
    cairn_pack_text(&pack, error->text, strlen(error->text));
    return scan_send(s, 0, TAG_ERROR, &pack);
}
