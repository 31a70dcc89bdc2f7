/* How much the cores of this directory keep, and send at once. The simulator's tables are small:
 * with TB_SMALL they reach these limits, too (sim.tables_MODE_small). */
#ifndef CAIRN_REPLICATE_LIMITS_H
#define CAIRN_REPLICATE_LIMITS_H

#ifdef TB_SMALL
#define TB_MESSAGE_MAX 500u
enum {
    TB_PIECE = 300,
    TB_KEEP_RECORDS = 4,
    TB_KEEP_BYTES = 300,
    TB_BLOCK_BYTES = 100,
    TB_MOST_BYTES = 3000,
    TB_IMAGE_KEPT = 100,
    TB_SEQUENCES = 4,
    TB_REMEMBERED = 64
};
#else
#define TB_MESSAGE_MAX (256u << 10) /* bytes, but for one that carries a single larger record */
enum {
    TB_PIECE = 128 << 10,      /* bytes of a copy of the table */
    TB_KEEP_RECORDS = 1024,    /* that all have, for members that are a little behind; */
    TB_KEEP_BYTES = 4 << 20,   /* the same */
    TB_BLOCK_BYTES = 64 << 10, /* of memory for records */
    TB_MOST_BYTES = 64 << 20,  /* of records: a member that lacks more gets a copy of the table */
    TB_IMAGE_KEPT = 1 << 20,   /* bytes of records that an image always has room for */
    TB_SEQUENCES = 256,        /* newest requests of a client, and */
    TB_REMEMBERED = 65536      /* writes of an eager primary's table: repeats of them are known */
};
#endif

#endif
