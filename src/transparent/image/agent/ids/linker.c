/* The dynamic linker takes a file for a loaded object if it has the same device and inode. That is
 * right only while the object's mapping holds that inode. So after a restore each object gets the
 * numbers of the file from which it is mapped now (docs/internals/inodes.md). */
#include "foundation/os/rank/symbols.h"
#include "transparent/image/agent/parts.h"

#include <link.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#define NAMESPACES        16
#define MAX_OBJECTS       (1 << 20)
#define SEARCHED_BYTES    2048 /* more than a link map has */
#define FIRST_MAPS_BYTES  65536
#define SCOPE_WORDS_AHEAD 2 /* of the numbers: a pointer into the same link map */

/* All zeros is what the linker has for the objects that the kernel has loaded. */
typedef struct file_id {
    uint64_t device, inode;
} file_id;

static const file_id no_file = {.device = UINT64_MAX};

/* How glibc's link map begins. */
typedef struct object {
    struct link_map map;
    const struct object *real;
    Lmid_t space;
} object;

/* The lines of /proc/self/maps, each as a string. */
typedef struct mappings {
    cairn_agent_buffer text;
    size_t bytes;
} mappings;

static const uintptr_t *linker_words; /* _rtld_global */
static size_t linker_word_count, id_offset;
static _Atomic uint32_t settled_restores;

static bool is_same(file_id a, file_id b)
{
    return a.device == b.device && a.inode == b.inode;
}

/* With AT_EMPTY_PATH the call passes the journal's filter. */
static file_id id_of_path(const char *path)
{
    struct stat about = {0};

    if (path[0] != '/' || CAIRN_SYSTEM_CALL(SYS_newfstatat, AT_FDCWD, path, &about, AT_EMPTY_PATH) != 0) {
        return no_file;
    }
    return (file_id){about.st_dev, about.st_ino};
}

/* ---------------------------------------------------------------- the linker's structures */

/* Returns NULL unless the link map looks as if it has its numbers there. */
static file_id *id_at(struct link_map *map, size_t offset)
{
    uintptr_t *place = (uintptr_t *)((uintptr_t)map + offset);
    const object *whole = (const object *)map;

    return whole->real == whole && place[-SCOPE_WORDS_AHEAD] - (uintptr_t)map < offset ? (file_id *)place : NULL;
}

/* Returns the first object of a namespace if this word points to it, or else NULL. The linker's
 * words begin with an array of namespaces, and each of those with its list and the list's length.
 * The length sets a list apart from the pointers that a closed namespace leaves behind. */
static struct link_map *list_at(size_t word)
{
    object *first = (object *)linker_words[word];
    const uintptr_t length = linker_words[word + 1];

    if (length == 0 || length > MAX_OBJECTS || linker_words[word] % sizeof(uintptr_t) != 0) {
        return NULL;
    }
    if (!cairn_is_readable(first, sizeof *first) || first->real != first || first->map.l_prev != NULL) {
        return NULL;
    }
    const size_t space = (size_t)first->space;
    const bool is_in_place = space == 0 ? word == 0 : space < NAMESPACES && word % space == 0;

    return is_in_place ? &first->map : NULL;
}

/* Returns 0 unless the link map has the numbers of the file that it names. */
static size_t find_offset(struct link_map *map)
{
    const file_id wanted = id_of_path(map->l_name);
    const size_t in_page = CAIRN_PAGE_BYTES - ((uintptr_t)map % CAIRN_PAGE_BYTES);

    if (is_same(wanted, no_file)) {
        return 0;
    }
    const size_t bytes = cairn_is_readable(map, SEARCHED_BYTES) ? SEARCHED_BYTES : in_page;

    for (size_t offset = sizeof(object); offset + sizeof wanted <= bytes; offset += sizeof(uintptr_t)) {
        const file_id *found = id_at(map, offset);

        if (found != NULL && is_same(*found, wanted)) {
            return offset;
        }
    }
    return 0;
}

bool cairn_linker_examine(void)
{
    const Elf64_Sym *symbol = NULL;
    Dl_info info;

    linker_words = cairn_symbols_search(NULL, "_rtld_global", NULL);
    if (dladdr1(linker_words, &info, (void **)&symbol, RTLD_DL_SYMENT) == 0 || symbol == NULL) {
        return false;
    }
    linker_word_count = symbol->st_size / sizeof *linker_words;
    for (struct link_map *map = list_at(0); map != NULL && id_offset == 0; map = map->l_next) {
        id_offset = find_offset(map);
    }
    return id_offset != 0;
}

/* ---------------------------------------------------------------- what is mapped */

/* There are no lines after a failure. */
static mappings read_mappings(void)
{
    mappings all = {0};

    while (cairn_agent_reserve(&all.text, all.text.capacity + FIRST_MAPS_BYTES)) {
        const long bytes = cairn_agent_read("/proc/thread-self/maps", all.text.data, all.text.capacity);

        if (bytes < (long)all.text.capacity - 1) {
            all.bytes = bytes > 0 ? (size_t)bytes : 0;
            break;
        }
    }
    for (char *rest = all.text.data; rest != NULL;) {
        (void)strsep(&rest, "\n");
    }
    return all;
}

static const char *behind(const char *text, char separator)
{
    text = strchrnul(text, separator);
    while (*text == separator) {
        text++;
    }
    return text;
}

/* Returns NULL if nothing is mapped there. */
static const char *line_of(const mappings *all, uint64_t address)
{
    const char *text = all->text.data;

    for (size_t low = 0, high = all->bytes; low < high;) {
        size_t at = low + ((high - low) / 2);

        while (at > low && text[at - 1] != '\0') {
            at--;
        }
        if (address < cairn_agent_number(text + at, 16)) {
            high = at;
        } else if (address >= cairn_agent_number(behind(text + at, '-'), 16)) {
            low = at + strlen(text + at) + 1;
        } else {
            return text + at;
        }
    }
    return NULL;
}

/* "7f00-7f10 r--p 00001000 fe:00 1234      /usr/lib/libc.so.6". On overlayfs and btrfs these numbers
 * are not those of stat(2). */
static file_id id_of_line(const char *line, file_id remembered)
{
    const char *device = behind(behind(behind(line, ' '), ' '), ' ');
    const char *inode = behind(device, ' ');
    const file_id listed = {
        makedev((unsigned)cairn_agent_number(device, 16), (unsigned)cairn_agent_number(behind(device, ':'), 16)),
        cairn_agent_number(inode, 10)};

    if (listed.inode == 0) {
        return no_file;
    }
    if (is_same(listed, remembered)) {
        return remembered;
    }
    const file_id named = id_of_path(behind(inode, ' '));

    return named.inode != 0 && (named.inode == listed.inode || named.inode == remembered.inode) ? named : listed;
}

/* ---------------------------------------------------------------- the correction */

static void correct_object(struct link_map *map, const mappings *all, bool only_clears)
{
    file_id *remembered = id_at(map, id_offset);

    if (remembered == NULL || is_same(*remembered, (file_id){0})) {
        return;
    }
    const char *line = line_of(all, (uint64_t)map->l_ld);
    const file_id now = line != NULL ? id_of_line(line, *remembered) : no_file;

    if (!is_same(now, *remembered)) {
        *remembered = only_clears ? no_file : now;
    }
}

/* A thread that is stopped in the linker's code may be about to compare a file's old numbers, which
 * another object may have now. The lists are whole at each instruction. */
bool cairn_linker_correct(const cairn_thread_state *stopped)
{
    const mappings all = read_mappings();
    const char *linker_code = line_of(&all, _r_debug.r_brk);
    bool may_be_comparing = false;

    for (; stopped != NULL; stopped = stopped->next) {
        may_be_comparing |= line_of(&all, CAIRN_ARCH_INSTRUCTION(stopped->context)) == linker_code;
    }
    for (size_t word = 0; word + 1 < linker_word_count; word++) {
        for (struct link_map *map = list_at(word); map != NULL; map = map->l_next) {
            correct_object(map, &all, may_be_comparing);
        }
    }
    (void)CAIRN_SYSTEM_CALL(SYS_munmap, all.text.data, all.text.capacity);
    return all.bytes > 0;
}

/* dl_iterate_phdr locks the lists of all namespaces, and the mask keeps a stop away. */
static int correct_under_lock(struct dl_phdr_info *first, size_t bytes, void *restores)
{
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);

    (void)first;
    (void)bytes;
    if (cairn_linker_correct(NULL)) {
        settled_restores = *(const uint32_t *)restores;
    }
    (void)cairn_agent_set_mask(mask);
    return 1;
}

/* A dlopen that the snapshot has interrupted may add an object with old numbers. dladdr waits for
 * the end of that call. */
void cairn_linker_settle(void)
{
    uint32_t restores = cairn_self.restores;

    if (settled_restores != restores) {
        (void)dladdr(linker_words, &(Dl_info){0});
        (void)dl_iterate_phdr(correct_under_lock, &restores);
    }
}
