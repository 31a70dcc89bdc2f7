/* What clients have asked for already, so that a repeated write is done once. A client names its
 * requests by rising sequences, and may have many under way, in any order.
 *
 * For each client the newest TB_SEQUENCES (limits.h) are remembered, and at least the TB_CLIENTS
 * clients that wrote last. */
#ifndef CAIRN_REPLICATE_CLIENTS_H
#define CAIRN_REPLICATE_CLIENTS_H

#include "extras/tables/replication/common/map.h"
#include "foundation/base/pack.h"

#define TB_CLIENTS 8192

typedef struct tb_done {
    uint64_t sequence; /* 0: none */
    uint64_t number;   /* of its record */
    uint32_t status;   /* that it was answered with */
} tb_done;

typedef struct tb_client {
    tb_entry entry;         /* its key: the 8 bytes of the client's number */
    uint64_t highest, last; /* last: when it wrote */
    uint32_t room;          /* a power of two */
    tb_done *done;          /* that of a sequence is at sequence % room */
} tb_client;

/* Begins as zeros. */
typedef struct tb_clients {
    tb_map map;
    bool counts; /* numbers do not rise from record to record: who wrote last is counted by `writes` */
    uint64_t writes;
    tb_client *newest; /* that wrote last, and mostly is the next one; NULL: none */
} tb_clients;

typedef enum tb_known { TB_UNKNOWN, TB_KNOWN, TB_TOO_OLD /* to be remembered */ } tb_known;

tb_known tb_clients_find(const tb_clients *clients, uint64_t client, uint64_t sequence, tb_done *done);
bool tb_clients_add(tb_clients *clients, uint64_t client, const tb_done *done); /* false: no memory */
/* This record was taken back: what it did may be asked for again. */
void tb_clients_undo(tb_clients *clients, uint64_t client, uint64_t sequence, uint64_t number);
void tb_clients_save(const tb_clients *clients, uint64_t upto, cairn_pack *pack); /* records up to this number */
bool tb_clients_load(tb_clients *clients, cairn_unpack *unpack);                  /* false: no memory, or unpack->bad */
void tb_clients_free(tb_clients *clients);

#endif
