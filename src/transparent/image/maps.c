#include "transparent/image/maps.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/proc.h"
#include "transparent/image/vdso.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

static const char *cut_line(char **at)
{
    char *line = *at;
    char *end = strchrnul(line, '\n');

    *at = *end != '\0' ? end + 1 : end;
    *end = '\0';
    return line;
}

/* "7f00-7f10 r-xp 00001000 fe:00 1234      /usr/lib/libc.so.6" */
static bool parse_head(const char *at, cairn_maps_entry *entry)
{
    uint64_t major = 0;
    uint64_t minor = 0;

    if (!cairn_take_hex(&at, &entry->start) || !cairn_take_text(&at, "-") || !cairn_take_hex(&at, &entry->end) ||
        strnlen(at, 6) < 6) {
        return false;
    }
    entry->protection =
        (at[1] == 'r' ? PROT_READ : 0) | (at[2] == 'w' ? PROT_WRITE : 0) | (at[3] == 'x' ? PROT_EXEC : 0);
    entry->is_shared = at[4] == 's';
    at += 6;
    if (!cairn_take_hex(&at, &entry->offset) || !cairn_take_spaces(&at) || !cairn_take_hex(&at, &major) ||
        !cairn_take_text(&at, ":") || !cairn_take_hex(&at, &minor) || !cairn_take_spaces(&at) ||
        !cairn_take_u64(&at, &entry->inode.number)) {
        return false;
    }
    entry->inode.device = makedev((unsigned)major, (unsigned)minor);
    entry->path = at + strspn(at, " ");
    return true;
}

bool cairn_maps_next(char **at, cairn_maps_entry *entry)
{
    static char unreadable[] = "?";

    *entry = (cairn_maps_entry){.flags = ""};
    if (**at == '\0') {
        return false;
    }
    if (!parse_head(cut_line(at), entry)) {
        *at = unreadable;
        return false;
    }
    while (**at >= 'A' && **at <= 'Z') {
        const char *line = cut_line(at);

        if (cairn_take_text(&line, "Anonymous:")) {
            entry->has_own_pages |= cairn_leading_u64(line, 1) != 0;
        } else if (cairn_take_text(&line, "Swap:")) {
            entry->has_swapped_pages = cairn_leading_u64(line, 1) != 0;
            entry->has_own_pages |= entry->has_swapped_pages;
        } else if (cairn_take_text(&line, "Shared_Clean:") || cairn_take_text(&line, "Shared_Dirty:") ||
                   cairn_take_text(&line, "Shared_Hugetlb:")) {
            entry->has_shared_pages |= cairn_leading_u64(line, 1) != 0;
        } else if (cairn_take_text(&line, "Rss:")) {
            entry->resident_bytes = cairn_leading_u64(line, 0) * 1024;
        } else if (cairn_take_text(&line, "ProtectionKey:")) {
            entry->has_key = cairn_leading_u64(line, 0) != 0;
        } else if (cairn_take_text(&line, "VmFlags:")) {
            entry->flags = line;
            entry->protection |= cairn_maps_has_flag(entry, "bt") ? CAIRN_ARCH_PROT_LANDING_PADS : 0;
        }
    }
    return true;
}

/* All names have two letters. */
bool cairn_maps_has_flag(const cairn_maps_entry *entry, const char *name)
{
    return strstr(entry->flags, name) != NULL;
}

cairn_tree_inode cairn_inode_of(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 ? (cairn_tree_inode){status.st_dev, status.st_ino}
                                   : (cairn_tree_inode){0, UINT64_MAX};
}

bool cairn_maps_shares(pid_t pid, cairn_tree_inode inode)
{
    char *text = cairn_proc_read(pid, "maps", NULL);
    cairn_maps_entry entry;
    bool shares = false;

    for (char *at = text; text != NULL && !shares && cairn_maps_next(&at, &entry);) {
        shares = entry.is_shared && cairn_is_same_inode(entry.inode, inode);
    }
    free(text);
    return shares;
}

cairn_status cairn_kernel_vdso_read(cairn_kernel_vdso *vdso, cairn_error *error)
{
    char *text = cairn_proc_read(getpid(), "maps", NULL);
    cairn_maps_entry entry;
    uint64_t first = 0;

    memset(vdso, 0, sizeof *vdso);
    if (text == NULL) {
        return cairn_fail(error, CAIRN_E_IO, "cannot read the mappings of this process");
    }
    for (char *at = text; cairn_maps_next(&at, &entry) && vdso->part_count < CAIRN_COUNT_OF(vdso->parts);) {
        const bool is_code = strcmp(entry.path, "[vdso]") == 0;

        if (is_code || cairn_starts_with(entry.path, "[vvar")) {
            first = first != 0 ? first : entry.start;
            vdso->parts[vdso->part_count].offset = entry.start - first;
            vdso->parts[vdso->part_count++].bytes = entry.end - entry.start;
        }
        if (is_code) {
            vdso->code_offset = entry.start - first;
            vdso->code_bytes = entry.end - entry.start;
            vdso->digest = cairn_digest_of((const void *)entry.start, vdso->code_bytes);
            (void)cairn_vdso_find((const char *)entry.start, vdso->functions);
        }
    }
    free(text);
    vdso->digest = cairn_digest_of(vdso, sizeof *vdso);
    return CAIRN_OK;
}
