/* The only parser of /proc/PID/maps and smaps outside the agent, which cannot allocate. Both files
 * have this line for each mapping, with its addresses, permissions, offset, device, inode and path:
 *
 *   7f00-7f10 r-xp 00001000 fe:00 1234      /usr/lib/libc.so.6
 *
 * In smaps, lines such as "Rss: 64 kB" follow it, which all begin with a capital letter. */
#include "foundation/os/uses/maps.h"

#include "foundation/base/parse.h"
#include "foundation/os/proc.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

char *cairn_maps_read(pid_t pid)
{
    return cairn_proc_read(pid, "maps", NULL);
}

char *cairn_smaps_read(pid_t pid)
{
    return cairn_proc_read(pid, "smaps", NULL);
}

static const char *cut_line(char **at)
{
    char *line = *at;
    char *end = strchrnul(line, '\n');

    *at = *end != '\0' ? end + 1 : end;
    *end = '\0';
    return line;
}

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
        }
    }
    return true;
}

/* All names have two letters. */
bool cairn_maps_has_flag(const cairn_maps_entry *entry, const char *name)
{
    return strstr(entry->flags, name) != NULL;
}

cairn_inode cairn_inode_of(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 ? (cairn_inode){status.st_dev, status.st_ino} : (cairn_inode){0, UINT64_MAX};
}

bool cairn_maps_shares(pid_t pid, cairn_inode inode)
{
    char *text = cairn_maps_read(pid);
    cairn_maps_entry entry;
    bool shares = false;

    for (char *at = text; text != NULL && !shares && cairn_maps_next(&at, &entry);) {
        shares = entry.is_shared && cairn_is_same_inode(entry.inode, inode);
    }
    free(text);
    return shares;
}
