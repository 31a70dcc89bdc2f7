/* Entries by key, for the cores of this directory. What an entry holds is the core's: it begins
 * with a tb_entry. */
#ifndef CAIRN_REPLICATE_MAP_H
#define CAIRN_REPLICATE_MAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct tb_entry {
    struct tb_entry *next; /* of the same bucket */
    uint64_t hash;
    size_t key_bytes;
    char *key; /* with a NUL behind it; behind the core's part of the entry */
} tb_entry;

/* Begins as zeros. */
typedef struct tb_map {
    tb_entry **buckets;
    size_t bucket_count, count;
} tb_map;

tb_entry *tb_map_find(const tb_map *map, const char *key, size_t key_bytes); /* NULL: none */
/* The entry of key; made, with `bytes` bytes of zeros behind tb_entry's own, if there is none. NULL:
 * no memory. bytes: of the core's struct, which begins with the tb_entry. */
tb_entry *tb_map_make(tb_map *map, const char *key, size_t key_bytes, size_t bytes);
void tb_map_remove(tb_map *map, tb_entry *entry); /* and frees it */
/* Each entry, in no order. at begins as NULL. Ask for the next one before you remove this one. */
tb_entry *tb_map_next(const tb_map *map, const tb_entry *at);
/* All entries whose key begins with prefix and is behind `after` (NULL: none), in order of their
 * bytes; *count says how many. free() it. NULL: none (*count 0), or no memory (*count 1). */
tb_entry **tb_map_sorted(const tb_map *map, const char *prefix, size_t prefix_bytes, const char *after,
                         size_t after_bytes, size_t *count);
void tb_map_free(tb_map *map); /* all entries; what they point to is the core's to free before */

uint64_t tb_hash(const void *data, size_t bytes);
uint64_t tb_hash_value(const void *data, size_t bytes); /* another one: faster for long data, and never stored */

#endif
