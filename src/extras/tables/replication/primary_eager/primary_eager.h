/* What the files of the core primary_eager share. Nobody else includes this. */
#ifndef CAIRN_REPLICATE_PRIMARY_EAGER_H
#define CAIRN_REPLICATE_PRIMARY_EAGER_H

#include "extras/tables/replication/common/ordered.h"

enum { PE_SILENT_MOST = 5 }; /* repeats become rarer until they are 2^5 times as far apart */

/* What begins a record of the REDO log. */
enum { PE_WRITE = 1, PE_VIEW, PE_COUNTED, PE_COPY };

/* What begins a message. Then follow the epoch (u64) and the primary's start (u32; 0: not known yet). */
enum {
    PE_RECORDS = 1, /* from the primary: a pe_news, what is before them, and records */
    PE_PIECE,       /* from the primary: a pe_news, and a piece of a copy of the table */
    PE_HAVE,        /* to the primary: how far this one is */
    PE_GOT          /* to the primary: pieces that are here */
};

/* A primary's time in a view. It begins anew when the process was restarted. Whoever writes record n
 * writes it once in its reign. So a number and a reign name one record. */
typedef struct pe_reign {
    uint64_t epoch;
    uint32_t start; /* counts from 1 how often this process has begun in this view */
} pe_reign;

/* A record of the log of writes, PacificA's "prepared list". data: as it is logged and sent. */
typedef struct pe_record {
    pe_reign reign;
    uint64_t logged; /* number of the REDO log; 0: it was read from there */
    uint64_t tag;    /* of who waits for it, if it is open */
    uint64_t seen;   /* by the client */
    bool open;
    uint8_t *data;
    size_t bytes;
} pe_record;

/* Records first .. last, of which those up to the table's number are committed and applied. The ones
 * before that are kept for who is behind. */
typedef struct pe_list {
    pe_record *ring;
    size_t room; /* a power of two */
    uint64_t first, last;
    pe_reign before; /* of record first - 1 */
    size_t bytes;
} pe_list;

/* What the primary knows of another member. */
typedef struct pe_peer {
    uint32_t id;
    bool needed;      /* it is a member, or was said to have caught up */
    uint64_t counted; /* number in the REDO log of the record that says so */
    uint64_t said_at; /* caught_up was called */
    uint64_t match;   /* it has these on disk, and they are the primary's */
    uint64_t next;    /* to send */
    uint64_t told;    /* the commit number that it was sent */
    uint64_t sent_at;
    uint32_t silent; /* repeats since it was heard */
    uint32_t start;  /* of its newest message, and the time in it */
    uint64_t stamp;
    cairn_pack copy; /* of the table, while it is sent */
    uint64_t copy_number;
    size_t copied;
} pe_peer;

typedef struct pe_read {
    struct pe_read *next;
    tb_request request; /* with a copy of its texts behind this struct */
    tb_token token;
    uint64_t since;
    uint64_t number; /* the table must have this */
    uint64_t stamp;  /* strong: and the primary must have heard of this time; 0: it has */
} pe_read;

typedef enum pe_role { PE_NONE, PE_BACKUP, PE_PRIMARY } pe_role;

struct tb_replica {
    tb_options options;
    tb_host host;
    tb_ordered table; /* committed writes only */
    pe_list list;

    tb_view view; /* epoch 0: none yet */
    pe_role role;
    pe_reign own;    /* of this process, whatever its role is */
    uint64_t viewed; /* number in the REDO log of the record that says so */
    uint64_t lease;
    uint64_t counted; /* joining members that are waited for: bits by place in the view */

    uint64_t durable; /* of the REDO log */
    uint64_t stable;  /* records up to here are on disk */
    uint64_t copied;  /* number in the REDO log of the last piece of a copy that came */

    /* The primary's. */
    pe_peer peers[TB_REPLICAS_MAX];
    uint32_t peer_count;
    uint64_t inherited; /* the last record when the reign began: what is committed is known from there on */

    /* A backup's. */
    uint32_t reign;      /* start of the primary, as far as it was heard of */
    uint64_t matched;    /* records up to here are the primary's */
    uint64_t stamp;      /* of the newest message: its time, or one more than the last one */
    uint64_t ahead;      /* so much a stamp was later than its time, at most */
    uint64_t fresh;      /* what was answered before this time is in the table; 0: not known */
    uint64_t fresh_next; /* the same, as soon as the table has fresh_number */
    uint64_t fresh_number;
    uint64_t asked_at, heard_at;
    uint64_t known;      /* the newest record that the primary told of */
    cairn_pack incoming; /* a copy of the table that comes */
    uint64_t incoming_number;
    uint64_t incoming_bytes;

    pe_read *reads, **reads_end; /* that wait */
    cairn_pack out;              /* the message that is being written */
    tb_stats stats;
};

/* --- list.c --- */

pe_record *pe_at(const pe_list *list, uint64_t number);     /* first .. last */
pe_reign pe_reign_at(const pe_list *list, uint64_t number); /* first - 1 .. last */
bool pe_same(pe_reign a, pe_reign b);
/* Add a record; takes data, also if there is no memory. */
bool pe_append(pe_list *list, const pe_record *record);
void pe_cut(pe_list *list, uint64_t number);  /* removes the records from number on */
void pe_trim(pe_list *list, uint64_t number); /* removes those before number */
void pe_list_free(pe_list *list);

/* --- disk.c --- */

/* The head of a record of a write; its body follows. */
typedef struct pe_head {
    pe_reign reign;
    uint64_t number;
    uint64_t committed; /* when it was written */
    const uint8_t *body;
    size_t bytes;
} pe_head;

bool pe_read_head(const void *data, size_t bytes, pe_head *head); /* false: it is no such record */
cairn_status pe_load(tb_replica *r, const void *image, size_t bytes);
cairn_status pe_redo(tb_replica *r, const void *record, size_t bytes);
cairn_status pe_save(tb_replica *r, cairn_pack *pack);
void pe_log_view(tb_replica *r);
uint64_t pe_log_counted(tb_replica *r, uint32_t place);

/* --- read.c --- */

bool pe_ask_read(tb_replica *r, const tb_request *request, uint64_t now);
/* Something has changed: answer what can be answered. */
bool pe_look_at_reads(tb_replica *r, uint64_t now);
/* The primary said at `stamp` or later what is committed. */
void pe_news(tb_replica *r, uint64_t stamp, uint64_t committed);
uint64_t pe_reads_due(const tb_replica *r);
bool pe_forget_read(tb_replica *r, uint64_t tag);
void pe_drop_reads(tb_replica *r);
void pe_refuse(const tb_replica *r, const tb_request *request, cairn_status status, const char *text);
void pe_see(tb_token *token, const tb_replica *r, const tb_token *seen, uint64_t number);

/* --- copy.c --- */

bool pe_send_copy(tb_replica *r, pe_peer *peer, uint64_t now);
bool pe_hear_piece(tb_replica *r, uint32_t from, cairn_unpack *in, uint64_t now);
bool pe_hear_got(tb_replica *r, pe_peer *peer, cairn_unpack *in, uint64_t now);
/* The copy that came becomes the table. */
cairn_status pe_take_copy(tb_replica *r);

/* --- backup.c --- */

/* want: the first record that is missing; 0: none. */
void pe_say_have(tb_replica *r, uint64_t want, bool asks, uint64_t now);
uint64_t pe_on_disk(tb_replica *r); /* matched records that are on disk */
bool pe_hear_primary(tb_replica *r, uint8_t kind, uint32_t from, uint32_t reign, cairn_unpack *in, uint64_t now);

/* --- write.c --- */

void pe_begin(tb_replica *r, uint8_t kind);
void pe_write_news(tb_replica *r, pe_peer *peer, uint64_t now);
bool pe_finish(tb_replica *r, uint32_t to);
bool pe_send_records(tb_replica *r, pe_peer *peer, uint64_t now);
bool pe_ask_write(tb_replica *r, const tb_request *request, uint64_t now);
bool pe_hear_have(tb_replica *r, pe_peer *peer, uint32_t reign, cairn_unpack *in, uint64_t now);
void pe_advance_stable(tb_replica *r);      /* the REDO log has got further */
bool pe_count(tb_replica *r, uint64_t now); /* E1: commits what all that are waited for have on disk */
/* Apply all up to number that are in the list, and answer who waits for them. */
bool pe_commit(tb_replica *r, uint64_t number, uint64_t now);

/* --- view.c --- */

bool pe_in_view(const tb_replica *r);             /* E6 */
bool pe_settled(const tb_replica *r);             /* this is the primary, and knows what is committed */
bool pe_leads(const tb_replica *r, uint64_t now); /* and nobody else can be it */
bool pe_view(tb_replica *r, const tb_view *v, uint64_t now);
/* The first thing in a view: each side tells the other, and whoever is there later is heard. */
bool pe_enter(tb_replica *r, uint64_t now);
void pe_drop_peers(tb_replica *r);

#endif
