/* Tells programs that cannot call MPI, such as the shell and its usual commands. Loading Open MPI
 * into one of them would take several times as long as running it. A static program is not among
 * them: it has no agent, which could pass the library on to its children (preload.c). */
#include "transparent/image/agent/parts.h"

#include <elf.h>
#include <fcntl.h>
#include <string.h>

#define HEADERS_MAX 16
#define TAGS_MAX    48
#define CHUNK_BYTES 1024 /* the stack may be a small thread's */
#define NAME_BYTES  24

static bool read_at(long fd, void *data, size_t bytes, uint64_t offset)
{
    return CAIRN_SYSTEM_CALL(SYS_pread64, fd, data, bytes, offset) == (long)bytes;
}

static bool is_plain_library(long fd, uint64_t offset)
{
    static const char *const known[] = {
        "libc.so.",    "ld-linux-x86-64.so.", "libm.so.",     "libpthread.so.", "librt.so.",
        "libdl.so.",   "libacl.so.",          "libattr.so.",  "libselinux.so.", "libcap.so.",
        "libpcre.so.", "libpcre2-8.so.",      "libtinfo.so.", "libz.so."};
    char name[NAME_BYTES] = "";
    bool is_known = false;

    (void)read_at(fd, name, sizeof name - 1, offset);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        is_known |= strncmp(name, known[i], strlen(known[i])) == 0;
    }
    return is_known;
}

/* Whether the names of its symbols show that it may load a library, or leaves MPI to a preloaded
 * one. */
static bool may_reach_mpi(long fd, uint64_t offset, uint64_t bytes)
{
    static const char *const signs[] = {"dlopen", "dlmopen", "dlsym", "dlvsym", "MPI_", "mpi_"};
    char chunk[CHUNK_BYTES];

    for (uint64_t at = 0; at < bytes; at += sizeof chunk - NAME_BYTES) {
        const size_t count = bytes - at < sizeof chunk ? bytes - at : sizeof chunk;
        bool is_found = !read_at(fd, chunk, count, offset + at);

        for (size_t i = 0; !is_found && i < sizeof signs / sizeof *signs; i++) {
            is_found = memmem(chunk, count, signs[i], strlen(signs[i])) != NULL;
        }
        if (is_found) {
            return true;
        }
    }
    return false;
}

static uint64_t value_of(const Elf64_Dyn *tags, size_t count, int64_t tag)
{
    for (size_t i = 0; i < count; i++) {
        if (tags[i].d_tag == tag) {
            return tags[i].d_un.d_val;
        }
    }
    return 0;
}

/* `load` is the first loaded segment, in which the usual linkers put the names. */
static bool has_plain_tags(long fd, const Elf64_Phdr *dynamic, const Elf64_Phdr *load, bool is_shell)
{
    Elf64_Dyn tags[TAGS_MAX] = {0};
    const size_t count = dynamic->p_filesz / sizeof *tags;

    if (count > TAGS_MAX || !read_at(fd, tags, count * sizeof *tags, dynamic->p_offset)) {
        return false;
    }
    const uint64_t within = value_of(tags, count, DT_STRTAB) - load->p_vaddr;
    const uint64_t names = load->p_offset + within;
    bool is_plain = within < load->p_filesz && value_of(tags, count, DT_NEEDED) != 0;

    for (size_t i = 0; is_plain && i < count; i++) {
        is_plain = tags[i].d_tag != DT_NEEDED || is_plain_library(fd, names + tags[i].d_un.d_val);
    }
    return is_plain && (is_shell || !may_reach_mpi(fd, names, value_of(tags, count, DT_STRSZ)));
}

static bool is_plain_file(long fd, bool is_shell)
{
    Elf64_Ehdr file = {0};
    Elf64_Phdr headers[HEADERS_MAX] = {0};
    const Elf64_Phdr *dynamic = NULL;
    const Elf64_Phdr *load = NULL;

    if (!read_at(fd, &file, sizeof file, 0) || memcmp(file.e_ident, ELFMAG, SELFMAG) != 0 ||
        file.e_machine != EM_X86_64 || file.e_phentsize != sizeof *headers || file.e_phnum > HEADERS_MAX ||
        !read_at(fd, headers, file.e_phnum * sizeof *headers, file.e_phoff)) {
        return false;
    }
    for (size_t i = file.e_phnum; i-- > 0;) {
        dynamic = headers[i].p_type == PT_DYNAMIC ? &headers[i] : dynamic;
        load = headers[i].p_type == PT_LOAD ? &headers[i] : load;
    }
    return dynamic != NULL && load != NULL && has_plain_tags(fd, dynamic, load, is_shell);
}

/* A relative path may lead elsewhere after the actions of posix_spawn. /bin/sh is bash on many
 * systems, which loads libraries only for `enable -f`. */
bool cairn_is_plain_program(const char *path)
{
    if (path == NULL || !cairn_is_readable(path, 1) || path[0] != '/') {
        return false;
    }
    const long fd = CAIRN_SYSTEM_CALL(SYS_open, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    const bool is_plain = fd >= 0 && is_plain_file(fd, strcmp(path, "/bin/sh") == 0);

    if (fd >= 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_close, fd);
    }
    return is_plain;
}
