/* Prints the journal's entries as text, for `cairn show --journal` and the debug log. A line has
 * the kind, the node's inode, the directory and name if there are any, the range, the size and the
 * flags:
 *
 *   SEEN   #3 in #2 "log"
 *   CHANGE #3 at 2..4 size 4 WRITE APPEND
 *
 * These say that the name "log" in directory 2 leads to file 3, and that two bytes are appended to
 * it. core/entry.h explains each kind and flag. Some fields mean different things in different
 * kinds, which is why their labels depend on the kind. */
#include "transparent/journal/print.h"

#include "foundation/base/array.h"

#include <inttypes.h>

#define SHOWN_BYTES 16 /* of a file's old contents, attributes or reserved blocks */

/* clang-format off */
#define KIND(name) [JN_##name] = #name
#define FLAG(name) {JN_##name, #name}

static const char *const kinds[JN_KINDS] = {
    KIND(ROOT), KIND(SEEN), KIND(NAME), KIND(KEPT), KIND(MODE), KIND(FILE), KIND(BYTES), KIND(CHANGE), KIND(ALIAS),
    KIND(PROCESS), KIND(TEMPORARY), KIND(RESERVED), KIND(AHEAD)};

static const struct {
    uint32_t bit;
    const char *name;
} flag_names[] = {
    FLAG(PRIVATE), FLAG(REMOTE), FLAG(CREATES), FLAG(REMOVES), FLAG(FREES), FLAG(GUARD), FLAG(STILL), FLAG(LINKED),
    FLAG(UNMAPPED), FLAG(NAMELESS), FLAG(ZEROS), FLAG(HOLE), FLAG(WRITE), FLAG(APPEND), FLAG(POSITION), FLAG(RESIZE),
    FLAG(ANY_SIZE), FLAG(UNTIMED), FLAG(DIGEST), FLAG(MAPPED), FLAG(BORN), FLAG(SHRINKS), FLAG(DONE), FLAG(SETTLED),
    FLAG(OVERLAPPED), FLAG(MIXED), FLAG(RESIZED_BY_OTHER), FLAG(TOUCHED_BY_OTHER), FLAG(ADOPTED), FLAG(BY_PATH),
    FLAG(PROMISES), FLAG(OMITTED)};
/* clang-format on */

_Static_assert(CAIRN_COUNT_OF(flag_names) == 32, "each flag has a name");

const char *jn_kind_name(uint32_t kind)
{
    return kind < JN_KINDS && kinds[kind] != NULL ? kinds[kind] : "?";
}

const char *jn_take_flag(uint32_t *flags)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(flag_names); i++) {
        if ((*flags & flag_names[i].bit) != 0) {
            *flags &= ~flag_names[i].bit;
            return flag_names[i].name;
        }
    }
    return NULL;
}

void jn_print_flags(FILE *out, uint32_t flags)
{
    for (const char *name = jn_take_flag(&flags); name != NULL; name = jn_take_flag(&flags)) {
        fprintf(out, " %s", name);
    }
}

void jn_print_quoted(FILE *out, const char *text, size_t bytes)
{
    fprintf(out, " \"");
    for (size_t i = 0; i < bytes; i++) {
        const unsigned char byte = (unsigned char)text[i];
        const bool is_printable = byte >= ' ' && byte <= '~';

        fprintf(out, is_printable && byte != '"' && byte != '\\' ? "%c" : "\\%03o", byte);
    }
    fprintf(out, "\"");
}

/* A range that is all zeros is left out, and so is the end of one that has none. */
static void print_range(FILE *out, const char *label, jn_range range)
{
    if (range.from == 0 && range.to == 0) {
        return;
    }
    fprintf(out, " %s %" PRIu64 "..", label, range.from);
    if (range.to != JN_END) {
        fprintf(out, "%" PRIu64, range.to);
    }
}

void jn_print_entry(FILE *out, const jn_entry *entry, const char *payload)
{
    const bool has_contents = entry->kind == JN_BYTES && jn_type(entry->node) == S_IFREG;
    const bool is_data = has_contents || entry->kind == JN_MODE || entry->kind == JN_FILE;
    const size_t shown = is_data ? jn_min(entry->payload_bytes, SHOWN_BYTES) : entry->payload_bytes;

    fprintf(out, "%-6s ", jn_kind_name(entry->kind));
    if (entry->kind == JN_PROCESS) {
        fprintf(out, "%" PRIu64 " started %" PRIu64, entry->offset, entry->length);
        return;
    }
    fprintf(out, "#%" PRIu64, entry->node.inode);
    if (entry->parent.inode != 0 && entry->kind != JN_CHANGE) { /* that has a digest there */
        fprintf(out, " %s #%" PRIu64, entry->kind == JN_ALIAS ? "is" : "in", entry->parent.inode);
    }
    if (payload != NULL && shown > 0) {
        jn_print_quoted(out, payload, shown);
        fprintf(out, "%s", shown < entry->payload_bytes ? "..." : "");
    }
    print_range(out, "at", jn_range_of(entry));
    if (entry->kind == JN_FILE || entry->kind == JN_CHANGE) {
        fprintf(out, " size %" PRIu64, entry->size);
    }
    jn_print_flags(out, entry->flags);
}

void jn_print_details(FILE *out, const jn_entry *entry)
{
    const bool is_about_contents = entry->kind == JN_FILE || entry->kind == JN_CHANGE;

    print_range(out, "replaces", entry->replaced);
    if (entry->size != 0 && !is_about_contents) {
        fprintf(out, " size %" PRIu64, entry->size);
    }
    if (entry->mode != 0) { /* some kinds have a count or a rank there, which is not octal */
        fprintf(out, is_about_contents || entry->kind == JN_AHEAD ? " mode %u" : " mode %#o", entry->mode);
    }
    if (entry->mtime != 0) {
        fprintf(out, " mtime %" PRId64, entry->mtime);
    }
    if (entry->digest != 0) {
        fprintf(out, entry->kind == JN_NAME ? " gets #%" PRIu64 : " digest %016" PRIx64, entry->digest);
    }
    fprintf(out, " stamp %" PRIu64, entry->stamp);
}
