/* The files of the journal, as lists of records of which a lost host keeps only the synced ones. */
#include "foundation/base/array.h"
#include "world.h"

#include <errno.h>
#include <inttypes.h>

static uint64_t stamp(void *context)
{
    const source *s = context;

    return *s->clock = jn_max(*s->clock + 1, (uint64_t)(the.now++ + the.skew[s->host]));
}

static uint64_t put(void *context, const jn_entry *entry, const void *payload, uint64_t log_offset)
{
    source *s = context;

    if (!jn_entry_is_valid(entry, payload) || entry->payload_bytes > FILE_BYTES) {
        fail("format", "an entry of kind %u would be read as damaged", entry->kind);
    } else if (!page_allows(entry, s->about.is_undo)) {
        fail("flags", "page.c has no form for an entry of kind %u with the flags %x", entry->kind, entry->flags);
    } else if (may_step() && log_offset != 0) {
        s->records[log_offset - 1].entry = *entry;
    } else if (the.steps_left != 0 && CAIRN_RESERVE(s->records, s->capacity, s->count + 1)) {
        s->records[s->count] = (record){.entry = *entry, .durable = *entry};
        memcpy(s->records[s->count++].payload, entry->payload_bytes > 0 ? payload : "", entry->payload_bytes);
    }
    if (entry->kind == JN_ALIAS) {
        job_follow_alias(entry);
    }
    tell("    %s%u: kind %u flags %x node %" PRIu64 " in %" PRIu64 " '%.*s' %" PRIu64 "+%" PRIu64 " size %" PRIu64
         " at %" PRIu64,
         s->about.is_undo ? "undo " : "", s->about.rank, entry->kind, entry->flags, entry->node.inode % 1000,
         entry->parent.inode % 1000, (int)entry->payload_bytes, entry->payload_bytes > 0 ? (const char *)payload : "",
         entry->offset, entry->length % 1000, entry->size, entry->stamp);
    return log_offset != 0 ? log_offset : s->count;
}

void source_sync(source *s)
{
    for (size_t i = 0; i < s->count; i++) {
        s->records[i].durable = s->records[i].entry;
    }
    s->synced = s->count;
}

static int commit(void *context, bool sync)
{
    source *s = context;

    if (!may_step()) {
        return EIO;
    }
    if (sync || s->synced_at == 0 || the.now - s->synced_at > JN_LEASE) {
        source_sync(s);
        s->synced_at = s->about.mtime = the.now;
    }
    return 0;
}

static const char *keep(void *context, const char *path, uint64_t inode)
{
    source *s = context;

    (void)snprintf(s->link, sizeof s->link, "%s/%016" PRIx64, s->kept, inode);
    if (!the.can_keep || !may_step() || fs_find(path) != inode ||
        fs_link((uint32_t)inode, ROOT, s->link + 1) == ENOSPC) {
        return NULL;
    }
    fs_sync(ROOT);
    return s->link;
}

source *source_new(jn_source about, uint32_t host, uint64_t *clock)
{
    source *s = &the.sources[the.source_count];

    *s = (source){.log = {s, stamp, put, commit, keep}, .about = about, .host = host, .clock = clock};
    (void)snprintf(s->kept, sizeof s->kept, "/k%u", the.source_count++);
    s->about.kept = s->kept;
    return s;
}

void source_end(source *s)
{
    s->about.is_ended |= commit(s, true) == 0;
}

void source_lose(source *s)
{
    s->about.is_distant = true;
    s->count = s->synced + (one_in(2) ? 0 : below(s->count - s->synced + 1));
    s->synced = s->count;
    for (size_t i = 0; i < s->count; i++) {
        record *r = &s->records[i];

        r->entry = r->durable = one_in(2) ? r->entry : r->durable;
    }
}

void source_remove(source *s)
{
    char prefix[NAME_BYTES + 1];
    const size_t length = (size_t)snprintf(prefix, sizeof prefix, "%s/", s->kept + 1);

    for (const name *at = the.fs.names; at < the.fs.names + the.fs.name_count; at++) {
        if (at->node != 0 && at->parent == ROOT && strncmp(at->text, prefix, length) == 0) {
            (void)fs_remove(ROOT, at->text);
        }
    }
    s->is_pruned = true;
}
