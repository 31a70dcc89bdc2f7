#include "foundation/os/rank/filebuf.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/uses/uses.h"

#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define OPTIONAL(symbol) __asm__(symbol) __attribute__((weak))
#define CHUNK_WORDS      32768

extern const uintptr_t filebuf_vtable[] OPTIONAL("_ZTVSt13basic_filebufIcSt11char_traitsIcEE");
extern int filebuf_sync(void *filebuf) OPTIONAL("_ZNSt13basic_filebufIcSt11char_traitsIcEE4syncEv");
extern void *standard_cout[] OPTIONAL("_ZSt4cout");
extern void *ostream_flush(void *ostream) OPTIONAL("_ZNSo5flushEv");

/* The beginning of a std::filebuf in the ABI of libstdc++.so.6. */
typedef struct filebuf_head {
    uintptr_t vtable;
    uintptr_t streambuf[7];
    pthread_mutex_t lock;
    uintptr_t stream;
} filebuf_head;
#define VTABLE_START 2 /* the index of its first function */

typedef struct region {
    uint64_t from, to;
} region;

typedef struct known_file {
    const FILE *stream;
    ino_t inode;
    uintptr_t filebuf; /* 0: there is none */
} known_file;

static known_file *known; /* by descriptor */
static size_t known_capacity;

/* Memory is read through /proc, since another thread may unmap it. */
static bool is_owner(int memory, uintptr_t address, const FILE *stream)
{
    filebuf_head head;
    const bool owns = cairn_pread_all(memory, &head, sizeof head, address) == sizeof head &&
                      head.vtable == (uintptr_t)&filebuf_vtable[VTABLE_START] && head.stream == (uintptr_t)stream;

    explicit_bzero(&head, sizeof head); /* a later search must not find this copy */
    return owns;
}

static uintptr_t search_region(int memory, region in, const FILE *stream, uintptr_t *chunk)
{
    const size_t chunk_bytes = CHUNK_WORDS * sizeof *chunk;

    for (uint64_t at = in.from; at < in.to; at += chunk_bytes) {
        const ssize_t got = cairn_pread_all(memory, chunk, in.to - at < chunk_bytes ? in.to - at : chunk_bytes, at);

        for (ssize_t i = 0; i < got / (ssize_t)sizeof *chunk; i++) {
            const uintptr_t address = at + ((size_t)i * sizeof *chunk);

            if (chunk[i] == (uintptr_t)&filebuf_vtable[VTABLE_START] && address - (uintptr_t)chunk >= chunk_bytes &&
                is_owner(memory, address, stream)) {
                return address;
            }
        }
    }
    return 0;
}

/* Devices are left out, since reading the memory of a network card may have effects. */
static bool is_ordinary_memory(const cairn_maps_entry *mapping)
{
    const bool is_device = cairn_starts_with(mapping->path, "/dev/") && !cairn_starts_with(mapping->path, "/dev/shm/");

    return !mapping->is_shared && mapping->protection == (PROT_READ | PROT_WRITE) && !is_device;
}

static int smallest_first(const void *left, const void *right)
{
    const region *a = left;
    const region *b = right;

    return (a->to - a->from > b->to - b->from) - (a->to - a->from < b->to - b->from);
}

/* Streams are on the stack, in static data or in the heap, and seldom among the large arrays. */
static uintptr_t search(int memory, const FILE *stream)
{
    region *regions = NULL;
    size_t count = 0;
    size_t capacity = 0;
    uintptr_t found = 0;

    CAIRN_USES_EACH(use, getpid(), CAIRN_USES_MAPPINGS) {
        if (is_ordinary_memory(&use.mapping) && CAIRN_RESERVE(regions, capacity, count + 1)) {
            regions[count++] = (region){use.mapping.start, use.mapping.end};
        }
    }
    uintptr_t *chunk = calloc(CHUNK_WORDS, sizeof *chunk);

    if (chunk != NULL && regions != NULL) {
        qsort(regions, count, sizeof *regions, smallest_first);
        for (size_t i = 0; i < count && found == 0; i++) {
            found = search_region(memory, regions[i], stream, chunk);
        }
        explicit_bzero(chunk, CHUNK_WORDS * sizeof *chunk);
    }
    free(regions);
    free(chunk);
    return found;
}

void *cairn_filebuf_find(FILE *stream)
{
    const int fd = fileno(stream);
    struct stat file;

    if (filebuf_vtable == NULL || filebuf_sync == NULL || fstat(fd, &file) != 0 ||
        !CAIRN_RESERVE_ZEROED(known, known_capacity, (size_t)fd + 1)) {
        return NULL;
    }
    known_file *own = &known[fd];
    int memory = cairn_peek_open_own();

    if (own->stream != stream || own->inode != file.st_ino ||
        (own->filebuf != 0 && !is_owner(memory, own->filebuf, stream))) {
        *own = (known_file){stream, file.st_ino, search(memory, stream)};
    }
    cairn_close(&memory);
    return (void *)own->filebuf; // NOLINT(performance-no-int-to-ptr): the address was found in /proc
}

bool cairn_filebuf_flush(void *filebuf)
{
    return filebuf_sync(filebuf) == 0;
}

void cairn_flush_cout(void)
{
    if (standard_cout != NULL && ostream_flush != NULL && standard_cout[0] != NULL) { /* it is constructed */
        (void)ostream_flush((void *)standard_cout);
    }
}
