#include "foundation/os/rank/site.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <inttypes.h>
#include <link.h>
#include <unwind.h>

#define CACHED_SEGMENTS 8
#define OFFSET_BITS     32U /* of a packed site; the others identify the segment */

/* libcairn.a has its code in this section (package/Libraries.cmake), which tells it from the code of
 * the program that it is linked into. A shared library has no such section. */
extern const char section_start[] __asm__("__start_cairn_text") __attribute__((weak, visibility("hidden")));
extern const char section_end[] __asm__("__stop_cairn_text") __attribute__((weak, visibility("hidden")));

typedef enum owner { OWNER_UNKNOWN, OWNER_PROGRAM, OWNER_CAIRN, OWNER_MPI, OWNER_SYSTEM } owner;

/* The loaded code of a file. */
typedef struct segment {
    uintptr_t begin, end;
    uintptr_t bias;   /* what the loader has added to the file's addresses */
    const char *path; /* "": the executable */
    const unsigned char *build;
    uint32_t id; /* the same in every process that has loaded the file */
    owner owner;
} segment;

static owner owner_of_file(const char *path)
{
    static const struct {
        const char *prefix;
        owner owner;
    } libraries[] = {
        {"libcairn", OWNER_CAIRN},    {"libmpi.", OWNER_MPI},       {"libmpi_", OWNER_MPI},
        {"libompi", OWNER_MPI},       {"libopen-", OWNER_MPI},      {"libmca_", OWNER_MPI},
        {"mca_", OWNER_MPI},          {"libpmix", OWNER_MPI},       {"libc.so", OWNER_SYSTEM},
        {"libc-", OWNER_SYSTEM},      {"libm.so", OWNER_SYSTEM},    {"libpthread", OWNER_SYSTEM},
        {"ld-", OWNER_SYSTEM},        {"linux-vdso", OWNER_SYSTEM}, {"libgcc_s", OWNER_SYSTEM},
        {"libstdc++.", OWNER_SYSTEM}, {"libgomp.", OWNER_SYSTEM},   {"libgfortran.", OWNER_SYSTEM},
        {"libasan.", OWNER_SYSTEM},   {"libtsan.", OWNER_SYSTEM},
    };

    for (size_t i = 0; i < CAIRN_COUNT_OF(libraries); i++) {
        if (cairn_starts_with(cairn_path_base(path), libraries[i].prefix)) {
            return libraries[i].owner;
        }
    }
    return OWNER_PROGRAM;
}

static const unsigned char *find_build_id(const struct dl_phdr_info *file)
{
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *const header = &file->dlpi_phdr[i];
        const unsigned char *const notes = (const unsigned char *)(file->dlpi_addr + header->p_vaddr);
        const size_t padding = header->p_align == 8 ? 7 : 3;

        for (size_t at = 0; header->p_type == PT_NOTE && at + sizeof(ElfW(Nhdr)) <= header->p_memsz;) {
            const ElfW(Nhdr) *const note = (const void *)(notes + at);
            const size_t contents = (at + sizeof *note + note->n_namesz + padding) & ~padding;

            if (note->n_type == NT_GNU_BUILD_ID && note->n_namesz == sizeof "GNU" &&
                note->n_descsz >= CAIRN_SITE_BUILD_BYTES) {
                return notes + contents;
            }
            at = (contents + note->n_descsz + padding) & ~padding;
        }
    }
    return NULL;
}

static segment describe_segment(const struct dl_phdr_info *file, const ElfW(Phdr) * header)
{
    const unsigned char *const build = find_build_id(file);
    const uintptr_t begin = file->dlpi_addr + header->p_vaddr;
    uint32_t id = 0;

    if (build != NULL) {
        memcpy(&id, build, sizeof id);
    }
    return (segment){.begin = begin,
                     .end = begin + header->p_memsz,
                     .bias = file->dlpi_addr,
                     .path = file->dlpi_name,
                     .build = build,
                     .id = id ^ (uint32_t)header->p_memsz,
                     .owner = owner_of_file(file->dlpi_name)};
}

/* The search is for the address in `begin`, or else for `id`. */
static int visit_file(struct dl_phdr_info *file, size_t size, void *context)
{
    segment *const wanted = context;

    (void)size;
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *const header = &file->dlpi_phdr[i];

        if (header->p_type == PT_LOAD && (header->p_flags & PF_X) != 0 &&
            (wanted->begin != 0 ? wanted->begin - file->dlpi_addr - header->p_vaddr < header->p_memsz
                                : describe_segment(file, header).id == wanted->id)) {
            *wanted = describe_segment(file, header);
            return 1;
        }
    }
    return 0;
}

/* Its `path` is NULL if there is none. */
static segment find_segment(segment wanted)
{
    (void)dl_iterate_phdr(visit_file, &wanted);
    return wanted;
}

/* The library may have been unloaded since, so the pointers in it must not be followed. */
static const segment *cached_segment(uintptr_t address)
{
    static _Thread_local segment cache[CACHED_SEGMENTS];
    static _Thread_local size_t misses;

    for (size_t i = 0; i < CACHED_SEGMENTS; i++) {
        if (address >= cache[i].begin && address < cache[i].end) {
            return &cache[i];
        }
    }
    segment *const entry = &cache[misses++ % CACHED_SEGMENTS];

    *entry = address == 0 ? (segment){0} : find_segment((segment){.begin = address});
    return entry;
}

static owner owner_of(uintptr_t address)
{
    const bool is_linked_in = address >= (uintptr_t)section_start && address < (uintptr_t)section_end;

    return is_linked_in ? OWNER_CAIRN : cached_segment(address)->owner;
}

bool cairn_site_is_program(uintptr_t address)
{
    return owner_of(address) == OWNER_PROGRAM;
}

uint64_t cairn_site_pack(const void *address)
{
    const segment *const in = cached_segment((uintptr_t)address);

    return in->path == NULL ? 0 : ((uint64_t)in->id << OFFSET_BITS) | (uint32_t)((uintptr_t)address - in->begin);
}

const void *cairn_site_unpack(uint64_t packed)
{
    const segment in = packed == 0 ? (segment){0} : find_segment((segment){.id = (uint32_t)(packed >> OFFSET_BITS)});

    return (uint32_t)packed < in.end - in.begin ? (const void *)(in.begin + (uint32_t)packed) : NULL;
}

/* ---------------------------------------------------------------- text */

typedef struct writer {
    char *text;
    size_t capacity;
    const char *path; /* of the last frame */
} writer;

/* Returns false, having written nothing, if the frame does not fit. */
static bool append_frame(writer *out, const char *prefix, uintptr_t address)
{
    const segment in = find_segment((segment){.begin = address});
    const size_t length = strlen(out->text);
    char path[CAIRN_PATH_BYTES] = "";
    char build[(2 * CAIRN_SITE_BUILD_BYTES) + 2] = "";

    if (in.path == NULL) {
        return false;
    }
    if (in.path != out->path) {
        if (in.path[0] == '\0' ? !cairn_proc_program(0, path) : cairn_path_absolute(path, in.path, NULL) != CAIRN_OK) {
            return false;
        }
        for (size_t i = 0; in.build != NULL && i < CAIRN_SITE_BUILD_BYTES; i++) {
            (void)cairn_text_append(build, sizeof build, "%s%02x", i == 0 ? "#" : "", in.build[i]);
        }
    }
    if (!cairn_text_append(out->text, out->capacity - strlen("]]"), "%s%s%s%s+0x%" PRIxPTR, length == 0 ? "[[" : "|",
                           prefix, path, build, address - in.bias)) {
        out->text[length] = '\0';
        return false;
    }
    out->path = in.path;
    return true;
}

void cairn_site_format(const uintptr_t *addresses, size_t count, char *text, size_t capacity)
{
    writer out = {.text = text, .capacity = capacity};
    size_t first = 0;
    size_t called = count;

    text[0] = '\0';
    if (capacity <= sizeof "[[]]") {
        return;
    }
    /* Cairn's function is the one that a Fortran binding stands for. */
    for (; first < count && owner_of(addresses[first]) != OWNER_PROGRAM; first++) {
        const owner by = owner_of(addresses[first]);

        if (by != OWNER_UNKNOWN &&
            (by == OWNER_CAIRN || called == count || owner_of(addresses[called]) != OWNER_CAIRN)) {
            called = first;
        }
    }
    if (called < count) {
        (void)append_frame(&out, "<", addresses[called]);
    }
    /* The C library's frames above the program's only start a process or a thread. */
    for (size_t i = first, written = 0; i < count && written < CAIRN_SITE_FRAMES_MAX; i++) {
        const owner by = owner_of(addresses[i]);

        if (by == OWNER_SYSTEM || (by == OWNER_PROGRAM && !append_frame(&out, "", addresses[i]))) {
            break;
        }
        written += by == OWNER_PROGRAM;
    }
    if (text[0] != '\0') {
        (void)cairn_text_append(text, capacity, "]]");
    }
}

void cairn_site_text(const void *address, char *text, size_t capacity)
{
    cairn_site_format(&(uintptr_t){(uintptr_t)address - 1}, address != NULL, text, capacity);
}

/* ---------------------------------------------------------------- unwinding */

typedef struct walk {
    uintptr_t start;   /* the return address of the first frame that counts; 0: it was reached */
    bool needs_caller; /* the walk ends at the first frame of the program */
    size_t count;
    uintptr_t addresses[CAIRN_SITE_DEPTH_MAX];
} walk;

static _Unwind_Reason_Code visit_frame(struct _Unwind_Context *frame, void *context)
{
    walk *const w = context;
    const uintptr_t address = _Unwind_GetIP(frame);

    if (address == 0 || (w->start != 0 && address != w->start)) {
        return _URC_NO_REASON;
    }
    w->start = 0;
    w->addresses[w->count++] = address - 1;
    return w->count == CAIRN_SITE_DEPTH_MAX || (w->needs_caller && owner_of(address - 1) == OWNER_PROGRAM)
               ? _URC_END_OF_STACK
               : _URC_NO_REASON;
}

void cairn_site_stack(char *text, size_t capacity)
{
    walk w = {.start = (uintptr_t)__builtin_return_address(0)};

    (void)_Unwind_Backtrace(visit_frame, &w);
    cairn_site_format(w.addresses, w.count, text, capacity);
}

const void *cairn_site_caller(const void *return_address)
{
    if (return_address != NULL && owner_of((uintptr_t)return_address) == OWNER_PROGRAM) {
        return return_address;
    }
    walk w = {.start = (uintptr_t)__builtin_return_address(0), .needs_caller = true};

    (void)_Unwind_Backtrace(visit_frame, &w);
    const uintptr_t last = w.count > 0 ? w.addresses[w.count - 1] : 0;
    return owner_of(last) == OWNER_PROGRAM ? (const void *)(last + 1) : NULL;
}
