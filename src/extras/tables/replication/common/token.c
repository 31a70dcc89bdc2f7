/* What clients have seen, as they carry it from replica to replica. */
#include "extras/tables/replication/common/table.h"

void tb_token_see(tb_token *token, uint32_t id, uint32_t generation, uint64_t number)
{
    uint64_t replica = (uint64_t)generation << 32 | id;
    uint32_t at = 0;

    while (at < token->count && token->seen[at] != replica) {
        at += 2;
    }
    if (at + 2 > TB_REPLICAS_MAX) {
        token->epoch = TB_TOKEN_FULL;
        return;
    }
    if (at == token->count) {
        token->seen[at] = replica;
        token->seen[at + 1] = 0;
        token->count += 2;
    }
    token->seen[at + 1] = number > token->seen[at + 1] ? number : token->seen[at + 1];
}

void tb_token_join(tb_token *token, const tb_token *other)
{
    uint64_t epoch = other->epoch > token->epoch ? other->epoch : token->epoch;

    if (other->count == 0 && other->epoch != TB_TOKEN_FULL) {
        return;
    }
    if (other->count == 1) { /* one number */
        token->seen[0] = token->count == 1 && token->seen[0] > other->seen[0] ? token->seen[0] : other->seen[0];
        token->count = 1;
        token->epoch = epoch;
        return;
    }
    for (uint32_t i = 0; i + 1 < other->count; i += 2) {
        tb_token_see(token, (uint32_t)other->seen[i], (uint32_t)(other->seen[i] >> 32), other->seen[i + 1]);
    }
    token->epoch = epoch > token->epoch ? epoch : token->epoch;
}
