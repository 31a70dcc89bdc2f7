/* A process goes on seeing the inode and device numbers that it has seen. `rm -r`, tar and SQLite
 * compare them with those that they remember, and a restore may have made a file anew.
 *
 * Numbers are only ever exchanged, so two files never show the same ones. The table changes only in
 * a restore, which may come at any instruction of a reader. So an outgrown table stays mapped, and
 * the callers repeat a call during which the process was restored. */
#include "transparent/image/agent/parts.h"

#include <sys/mman.h>

#define SEEN_BITS      16
#define FIRST_CAPACITY 64

typedef struct cell {
    uint64_t device; /* as it is shown, or CAIRN_DEVICES */
    uint64_t number; /* 0: the cell is empty */
    uint64_t shown;  /* for the kernel's `number` */
    uint64_t real;   /* behind the shown `number` */
} cell;

typedef struct table {
    size_t count, capacity;
    cell cells[];
} table;

static table *_Atomic current;
/* A bit for the hash of each inode number that was shown. It keeps the table small. */
static _Atomic uint64_t seen[(1 << SEEN_BITS) / 64];

static uint32_t hash_of(uint64_t number)
{
    return (uint32_t)((number * UINT64_C(0x9e3779b97f4a7c15)) >> 32);
}

static bool may_have_seen(uint64_t inode)
{
    const uint32_t bit = hash_of(inode) >> (32 - SEEN_BITS);

    return (seen[bit / 64] >> (bit % 64) & 1) != 0;
}

static void note_seen(uint64_t inode)
{
    const uint32_t bit = hash_of(inode) >> (32 - SEEN_BITS);

    seen[bit / 64] |= UINT64_C(1) << (bit % 64);
}

/* Returns the number's cell, or else an empty one. A `device` of NULL stands for any. */
static cell *find(table *in, const uint64_t *device, uint64_t number)
{
    for (size_t at = hash_of(number);; at++) {
        cell *found = &in->cells[at & (in->capacity - 1)];

        if (found->number == 0 || (found->number == number && (device == NULL || found->device == *device))) {
            return found;
        }
    }
}

static cell look_up(uint64_t device, uint64_t number)
{
    table *in = current;
    const cell *found = in != NULL ? find(in, &device, number) : NULL;

    return found != NULL && found->number != 0 ? *found : (cell){device, number, number, number};
}

uint64_t cairn_inodes_show_device(uint64_t device)
{
    return look_up(CAIRN_DEVICES, device).shown;
}

uint64_t cairn_inodes_show(uint64_t shown_device, uint64_t inode)
{
    const uint64_t shown = look_up(shown_device, inode).shown;

    note_seen(shown);
    return shown;
}

bool cairn_inodes_pass(uint64_t inode)
{
    note_seen(inode);
    table *in = current;

    return in == NULL || find(in, NULL, inode)->number == 0;
}

/* ---------------------------------------------------------------- the restore */

static void *allocate(size_t bytes)
{
    const long address = CAIRN_SYSTEM_CALL(SYS_mmap, 0, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);

    cairn_agent_require(address, "cannot keep the inode numbers");
    return (void *)address;
}

static void grow(void)
{
    const table *old = current;
    const size_t capacity = old != NULL ? 2 * old->capacity : FIRST_CAPACITY;
    table *next = allocate(sizeof *next + (capacity * sizeof(cell)));

    next->capacity = capacity;
    for (size_t i = 0; old != NULL && i < old->capacity; i++) {
        if (old->cells[i].number != 0) {
            *find(next, &old->cells[i].device, old->cells[i].number) = old->cells[i];
            next->count++;
        }
    }
    current = next;
}

/* The cell is valid until the next call. */
static cell *enter(uint64_t device, uint64_t number)
{
    if (current == NULL || 2 * current->count >= current->capacity) {
        grow();
    }
    cell *found = find(current, &device, number);

    if (found->number == 0) {
        *found = (cell){device, number, number, number};
        current->count++;
    }
    return found;
}

/* Whatever has shown that number gets the one that becomes free. */
static void show_as(uint64_t device, uint64_t real, uint64_t shown)
{
    const uint64_t other = look_up(device, shown).real;
    const uint64_t freed = look_up(device, real).shown;

    if (other != real) {
        enter(device, real)->shown = shown;
        enter(device, shown)->real = real;
        enter(device, other)->shown = freed;
        enter(device, freed)->real = other;
    }
}

/* All old numbers are looked up first, since one file may have got that of another. */
static void follow(const cairn_renumbered *items, size_t count)
{
    if (count == 0) {
        return;
    }
    uint64_t *shown = allocate(count * sizeof *shown);

    for (size_t i = 0; i < count; i++) {
        shown[i] = look_up(cairn_inodes_show_device(items[i].device), items[i].was).shown;
    }
    for (size_t i = 0; i < count; i++) {
        if (items[i].device == CAIRN_DEVICES || may_have_seen(shown[i])) {
            show_as(cairn_inodes_show_device(items[i].device), items[i].is, shown[i]);
        }
    }
    (void)CAIRN_SYSTEM_CALL(SYS_munmap, shown, count * sizeof *shown);
}

void cairn_inodes_restore(void)
{
    const cairn_tree_control *control = cairn_self.control;
    size_t devices = 0;

    while (devices < control->renumbered_count && control->renumbered[devices].device == CAIRN_DEVICES) {
        devices++;
    }
    follow(control->renumbered, devices);
    follow(control->renumbered + devices, control->renumbered_count - devices);
}
