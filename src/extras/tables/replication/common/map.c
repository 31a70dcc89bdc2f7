/* Entries by key: a hash table with chains. */
#include "extras/tables/replication/common/map.h"

#include <stdlib.h>
#include <string.h>

enum { BUCKETS_FIRST = 64 }; /* their number is a power of two */

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * 0xbf58476d1ce4e5b9U;
    hash = (hash ^ (hash >> 29)) * 0x94d049bb133111ebU;
    return hash ^ (hash >> 32);
}

static uint64_t word_at(const unsigned char *at)
{
    uint64_t word;

    memcpy(&word, at, sizeof word);
    return word;
}

/* Fewer than eight bytes, with zeros behind them. */
static uint64_t short_word_at(const unsigned char *at, size_t bytes)
{
    uint64_t word = 0;

#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    for (size_t i = 0; i < bytes; i++) { /* a word that memcpy has just made is slow to load */
        word |= (uint64_t)at[i] << (8 * i);
    }
#else
    memcpy(&word, at, bytes);
#endif
    return word;
}

/* Eight bytes at a time, mixed as splitmix64 does. Images on disk end with it. */
uint64_t tb_hash(const void *data, size_t bytes)
{
    const unsigned char *at = data;
    uint64_t hash = 0x9e3779b97f4a7c15U ^ bytes;

    for (; bytes >= sizeof hash; at += sizeof hash, bytes -= sizeof hash) {
        hash = mix(hash, word_at(at));
    }
    return bytes > 0 ? mix(hash, short_word_at(at, bytes)) : hash;
}

/* Four sums side by side: none waits for another one's multiplications. */
uint64_t tb_hash_value(const void *data, size_t bytes)
{
    enum { LANES = 4, STRIPE = LANES * sizeof(uint64_t) };
    uint64_t lanes[LANES + 1] = {1, 2, 3, 4, 0};
    const unsigned char *at = data;
    size_t left = bytes;

    for (; left >= STRIPE; at += STRIPE, left -= STRIPE) {
        for (size_t i = 0; i < LANES; i++) {
            lanes[i] = mix(lanes[i], word_at(at + i * sizeof(uint64_t)));
        }
    }
    lanes[LANES] = tb_hash(at, left);
    return bytes < STRIPE ? lanes[LANES] : tb_hash(lanes, sizeof lanes);
}

static int order(const char *a, size_t a_bytes, const char *b, size_t b_bytes)
{
    int first = memcmp(a, b, a_bytes < b_bytes ? a_bytes : b_bytes);

    return first != 0 ? first : (a_bytes > b_bytes) - (a_bytes < b_bytes);
}

tb_entry *tb_map_find(const tb_map *map, const char *key, size_t key_bytes)
{
    uint64_t hash = tb_hash(key, key_bytes);
    tb_entry *entry = map->bucket_count == 0 ? NULL : map->buckets[hash & (map->bucket_count - 1)];

    while (entry != NULL &&
           (entry->hash != hash || entry->key_bytes != key_bytes || memcmp(entry->key, key, key_bytes) != 0)) {
        entry = entry->next;
    }
    return entry;
}

static bool grow(tb_map *map)
{
    size_t wanted = map->bucket_count == 0 ? BUCKETS_FIRST : map->bucket_count * 2;
    tb_entry **buckets = calloc(wanted, sizeof(tb_entry *));

    if (buckets == NULL) {
        return false;
    }
    for (size_t i = 0; i < map->bucket_count; i++) {
        for (tb_entry *entry = map->buckets[i], *next = NULL; entry != NULL; entry = next) {
            next = entry->next;
            entry->next = buckets[entry->hash & (wanted - 1)];
            buckets[entry->hash & (wanted - 1)] = entry;
        }
    }
    free(map->buckets);
    map->buckets = buckets;
    map->bucket_count = wanted;
    return true;
}

tb_entry *tb_map_make(tb_map *map, const char *key, size_t key_bytes, size_t bytes)
{
    tb_entry *entry = tb_map_find(map, key, key_bytes);

    if (entry != NULL || (map->count >= map->bucket_count && !grow(map))) {
        return entry;
    }
    entry = calloc(1, bytes + key_bytes + 1);
    if (entry == NULL) {
        return NULL;
    }
    entry->hash = tb_hash(key, key_bytes);
    entry->key_bytes = key_bytes;
    entry->key = (char *)entry + bytes;
    memcpy(entry->key, key, key_bytes);
    entry->next = map->buckets[entry->hash & (map->bucket_count - 1)];
    map->buckets[entry->hash & (map->bucket_count - 1)] = entry;
    map->count++;
    return entry;
}

void tb_map_remove(tb_map *map, tb_entry *entry)
{
    tb_entry **at = &map->buckets[entry->hash & (map->bucket_count - 1)];

    while (*at != entry) {
        at = &(*at)->next;
    }
    *at = entry->next;
    map->count--;
    free(entry);
}

tb_entry *tb_map_next(const tb_map *map, const tb_entry *at)
{
    size_t bucket = 0;

    if (at != NULL) {
        if (at->next != NULL) {
            return at->next;
        }
        bucket = (at->hash & (map->bucket_count - 1)) + 1;
    }
    while (bucket < map->bucket_count && map->buckets[bucket] == NULL) {
        bucket++;
    }
    return bucket < map->bucket_count ? map->buckets[bucket] : NULL;
}

static int by_key(const void *a, const void *b)
{
    const tb_entry *const *one = a;
    const tb_entry *const *other = b;

    return order((*one)->key, (*one)->key_bytes, (*other)->key, (*other)->key_bytes);
}

tb_entry **tb_map_sorted(const tb_map *map, const char *prefix, size_t prefix_bytes, const char *after,
                         size_t after_bytes, size_t *count)
{
    tb_entry **found = map->count == 0 ? NULL : malloc(map->count * sizeof(tb_entry *));

    *count = found == NULL && map->count > 0;
    for (tb_entry *entry = tb_map_next(map, NULL); found != NULL && entry != NULL; entry = tb_map_next(map, entry)) {
        if (entry->key_bytes >= prefix_bytes && memcmp(entry->key, prefix, prefix_bytes) == 0 &&
            (after == NULL || order(entry->key, entry->key_bytes, after, after_bytes) > 0)) {
            found[(*count)++] = entry;
        }
    }
    if (found != NULL && *count == 0) {
        free(found);
        found = NULL;
    }
    if (found != NULL) {
        qsort(found, *count, sizeof(tb_entry *), by_key);
    }
    return found;
}

void tb_map_free(tb_map *map)
{
    for (tb_entry *entry = tb_map_next(map, NULL), *next = NULL; entry != NULL; entry = next) {
        next = tb_map_next(map, entry);
        free(entry);
    }
    free(map->buckets);
    *map = (tb_map){0};
}
