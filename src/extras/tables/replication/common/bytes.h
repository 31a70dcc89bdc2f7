/* What clients ask of a table, what they are answered, and what the consensus store says of a
 * table, as bytes: for the Unix socket, and between processes. Decoding trusts nothing. */
#ifndef CAIRN_REPLICATE_BYTES_H
#define CAIRN_REPLICATE_BYTES_H

#include "extras/tables/replication/common/table.h"

#define TB_NAME_MAX    128  /* bytes of a table's name */
#define TB_COMMAND_MAX 1024 /* of a command that merges values */

/* --- in the consensus store --- */

/* The value of the key TB_RECORDS NAME. The key's `created` revision tells tables of one name
 * apart. */
#define TB_RECORDS "cairn/table/"

typedef struct tb_record {
    tb_mode mode;
    tb_merge merge;
    uint32_t copies; /* the first so many processes have one; 0: all, at most TB_REPLICAS_MAX */
    tb_view view;
    char command[TB_COMMAND_MAX + 1]; /* TB_SIBLINGS: merges them (replication/merger/merge_command.h); "": none */
} tb_record;

void tb_record_encode(cairn_pack *pack, const tb_record *record);
bool tb_record_decode(const void *data, size_t bytes, tb_record *record);

/* "eager primary" and so on, and "siblings" and so on. */
const char *tb_mode_name(tb_mode mode);
const char *tb_merge_name(tb_merge merge);
/* A table's name: 1 to TB_NAME_MAX bytes of letters, digits, '.', '_' and '-', and not only dots. */
bool tb_name_is_good(const char *name);

/* --- questions and answers --- */

typedef enum tb_topic {
    TB_TOPIC_DATA = 1, /* request                                              */
    TB_TOPIC_CREATE,   /* mode, merge, copies, command                         */
    TB_TOPIC_DROP,     /*                                                      */
    TB_TOPIC_STATUS    /* of the copy at process `at`: values are names and texts */
} tb_topic;

typedef struct tb_question {
    tb_topic topic;
    char table[TB_NAME_MAX + 1];
    uint32_t at;       /* TB_NOBODY: whoever can answer it            */
    uint32_t patience; /* milliseconds until E_AGAIN is an answer */
    tb_mode mode;
    tb_merge merge;
    uint32_t copies;
    const char *command; /* or NULL */
    tb_request request;  /* its tag is not told */
} tb_question;

/* What a decoded question points to, besides the bytes. */
typedef struct tb_parts {
    tb_token token;
    tb_write writes[TB_WRITES_MAX];
} tb_parts;

void tb_question_encode(cairn_pack *pack, const tb_question *question);
bool tb_question_decode(const void *data, size_t bytes, tb_question *question, tb_parts *parts);

/* Begins as zeros; free() the list. */
typedef struct tb_values {
    tb_value *list;
    size_t room;
} tb_values;

void tb_answer_encode(cairn_pack *pack, const tb_answer *answer);
/* answer->text ends with a NUL. */
bool tb_answer_decode(const void *data, size_t bytes, tb_answer *answer, tb_values *values);

#endif
