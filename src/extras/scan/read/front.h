/* Groups that stand in front of the table of groups while rows come in. All that a row needs of its
 * group is in one line of the cache. The table gets what they have before anybody looks at it.
 *
 * How numbers are added up, and what a key is made of, is up to the source of the rows. */
#ifndef CAIRN_DATASET_READ_FRONT_H
#define CAIRN_DATASET_READ_FRONT_H

#include "extras/scan/read/batch.h"

enum {
    FRONT_BITS = 13,
    FRONT = 1 << FRONT_BITS,
    KEY_BYTES = 16, /* of a key that is in two words */
    KEY_MOST = 128  /* of any key here */
};

typedef struct front_group {
    uint64_t first, second; /* the key, if it is in two words; else a hash of it */
    union {
        cairn_i128 sum;   /* of text */
        struct {          /* of columns: see batch_columns.c */
            int64_t part; /* billionths, or whole numbers */
            uint64_t part_rows;
        };
    };
    union {
        struct {
            int64_t low, high;
        };
        struct {
            double real_low, minus_high;
        };
    };
    union {
        uint64_t rows;
        int64_t carried;
    };
    uint32_t bytes; /* of the key; FRONT_FREE: there is none */
    uint32_t index; /* 1 + that in the table of groups; 0: it was not looked for */
} front_group;
_Static_assert(sizeof(front_group) == 64, "a line of the cache");
#define FRONT_FREE UINT32_MAX

/* What is up to the source. */
typedef struct front_form {
    void (*clear)(front_group *group); /* of no rows */
    uint64_t (*rows)(const front_group *group);
    /* The group in the table that has this key, behind which is slack. NULL: no memory. */
    cairn_group *(*find)(cairn_reader *reader, cairn_groups *groups, const char *key, uint32_t bytes);
    void (*add)(const cairn_reader *reader, cairn_group *to, const front_group *from);
    /* Finding a group in the table costs much. So groups stay in front even if there are too many
     * of them in several blocks, as long as those of one block have room. */
    bool stays;
} front_form;

typedef struct row_front {
    const front_form *form;
    front_group *group;     /* [FRONT]; NULL: not needed yet */
    char *long_keys;        /* [FRONT][KEY_MOST]; likewise */
    bool is_used;           /* there were not too many groups */
    uint32_t count, kept;   /* groups; and when it was emptied the last time */
    uint16_t at[FRONT / 2]; /* where they are */
} row_front;

row_front *reader_open_front(void);        /* NULL: no memory */
void reader_close_front(row_front *front); /* NULL-safe */
/* Whether rows of this form have groups in front. */
bool front_is_ready(row_front *front, const front_form *form);
/* What is in front goes to the table. CAIRN_E_NOMEM. */
CAIRN_MUST_CHECK cairn_status front_empty(cairn_reader *reader, cairn_groups *groups);
/* What is in front, keys too, is no more. */
void front_forget(row_front *front);
/* The group in the table that one in front is of. NULL: no memory. */
cairn_group *front_in_table(cairn_reader *reader, cairn_groups *groups, const front_group *group);

/* Before rows are added up: those whose number is odd go to work->aside, and the others are left,
 * with their numbers. Returns how many are aside; UINT32_MAX: too many are odd, and nothing is
 * done. */
uint32_t front_put_odd_aside(row_work *work, row_selection *some);

/* A group that is not where it is looked for first. NULL: it is not in front, and there is no
 * room. */
front_group *front_look_on(row_front *front, uint64_t first, uint64_t second, uint32_t bytes);
/* The same of a key that is not in two words. */
front_group *front_find_long(row_front *front, const char *key, uint32_t bytes);

/* table: front->group, which loops keep in a register. */
INSTANCE front_group *front_find(row_front *front, front_group *table, uint64_t first, uint64_t second, uint32_t bytes)
{
    front_group *group = table + cairn_groups_slot(first, second, 64 - FRONT_BITS);

    if (__builtin_expect(group->first != first || group->second != second || group->bytes != bytes, 0)) {
        return front_look_on(front, first, second, bytes);
    }
    return group;
}

#endif
