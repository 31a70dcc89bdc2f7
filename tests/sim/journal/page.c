/* What docs/internals/journal.md takes from the code: the forms that an entry can have, to which
 * the simulator holds every entry, the invariants, and one undo. */
#include "foundation/base/array.h"
#include "transparent/journal/print.h"
#include "world.h"

#include <inttypes.h>
#include <stdarg.h>

/* The flags that the recorder may add to a JN_CHANGE of any call. The page writes "*" for them. */
#define ANY_CALL                                                                                                       \
    (JN_MAPPED | JN_SHRINKS | JN_DONE | JN_SETTLED | JN_OVERLAPPED | JN_RESIZED_BY_OTHER | JN_TOUCHED_BY_OTHER |       \
     JN_MIXED)

enum { RANK = 1, UNDO = 2, BOTH = 3 };

static const struct form {
    uint32_t kind, writers, always, optional;
    const char *subject;
} forms[] = {
    {JN_ROOT, RANK, 0, JN_PRIVATE | JN_REMOTE | JN_IN_MEMORY | JN_BY_PATH, "a mount point; MAPPED: in memory"},
    {JN_SEEN, BOTH, 0, 0, "a slot that leads to a node"},
    {JN_SEEN, BOTH, JN_CREATES, JN_RESIZE | JN_APPEND, "the result of a creation"},
    {JN_SEEN, RANK, JN_LINKED, JN_DONE | JN_OMITTED, "a hard link that a search has found"},
    {JN_NAME, BOTH, 0, 0, "a slot changes, and no node is lost"},
    {JN_NAME, BOTH, JN_CREATES, JN_RESIZE | JN_APPEND, "a creation; RESIZE is `O_TRUNC`"},
    {JN_NAME, RANK, JN_OMITTED, JN_CREATES | JN_RESIZE | JN_APPEND, "a new name in a directory that the rank has made"},
    {JN_NAME, RANK, JN_REMOVES, JN_FREES | JN_BY_PATH, "a removal of a node that no link keeps"},
    {JN_NAME, RANK, JN_BY_PATH, 0, "a node arrives by a rename or a link"},
    {JN_RESERVED, RANK, 0, 0, "a NAME is withdrawn, as another job was faster"},
    {JN_KEPT, RANK, 0, 0, "a hard link in the journal keeps a file"},
    {JN_MODE, BOTH, 0, JN_REMOVES, "the mode and attributes before a change or a removal"},
    {JN_FILE, RANK, 0, JN_NAMELESS | JN_DIGEST | JN_APPEND, "a file before a rank's first change"},
    {JN_FILE, RANK, JN_GUARD, JN_STILL | JN_DIGEST | JN_UNMAPPED | JN_APPEND, "a file that is open, or was mapped"},
    {JN_FILE, RANK, JN_GUARD | JN_LINKED, JN_DIGEST, "a file that KEPT keeps"},
    {JN_BYTES, RANK, 0, 0, "old bytes, or a symbolic link's target"},
    {JN_BYTES, RANK, JN_ZEROS, JN_HOLE, "old zeros"},
    {JN_CHANGE, RANK, JN_WRITE, JN_DIGEST | JN_POSITION | ANY_CALL, "a write, or `fallocate`"},
    {JN_CHANGE, RANK, JN_WRITE | JN_APPEND, JN_DIGEST | JN_POSITION | JN_PROMISES | JN_UNBROKEN | ANY_CALL,
     "an append"},
    {JN_CHANGE, RANK, JN_RESIZE, ANY_CALL, "a truncation"},
    {JN_CHANGE, RANK, JN_ANY_SIZE, ANY_CALL, "`fallocate` that may shift bytes"},
    {JN_CHANGE, RANK, JN_UNTIMED, ANY_CALL, "a call that sets the time"},
    {JN_CHANGE, RANK, JN_REMOVES, ANY_CALL, "a file is copied before its removal"},
    {JN_CHANGE, RANK, 0, ANY_CALL, "a mapping, or a punched hole"},
    {JN_CHANGE, RANK, JN_CREATES | JN_SETTLED, JN_RESIZE | JN_APPEND | JN_BORN,
     "a new file; BORN if empty, with one name"},
    {JN_CHANGE, RANK, JN_BORN | JN_SETTLED, 0, "a file without a name is given one"},
    {JN_CHANGE, UNDO, JN_UNTIMED, 0, "contents are being restored"},
    {JN_CHANGE, UNDO, JN_SETTLED, JN_BORN, "they are restored, or were accepted"},
    {JN_ALIAS, UNDO, 0, JN_FREES, "a node was created anew"},
    {JN_ALIAS, UNDO, JN_ADOPTED, JN_COPIED, "another inode was taken for it; DIGEST: a copy"},
    {JN_AHEAD, BOTH, 0, JN_CREATES | JN_REMOVES | JN_RESIZE, "what a rollback has left for other jobs"},
};

bool page_allows(const jn_entry *entry, bool is_undo)
{
    for (const struct form *form = forms; form < forms + CAIRN_COUNT_OF(forms); form++) {
        if (form->kind == entry->kind && (form->writers & (is_undo ? UNDO : RANK)) != 0 &&
            (entry->flags & ~form->optional) == form->always) {
            return true;
        }
    }
    return false;
}

static char block[8000]; /* lines that the page must have */
static FILE *lines;      /* writes to it */

__attribute__((format(printf, 1, 2))) static void put(const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vfprintf(lines, format, arguments);
    va_end(arguments);
}

static void put_forms(void)
{
    put("| kind | by | always | may have | written for |\n|---|---|---|---|---|\n");
    for (const struct form *form = forms; form < forms + CAIRN_COUNT_OF(forms); form++) {
        const bool is_call = (form->optional & ANY_CALL) == ANY_CALL;

        put("| %s | %s |", jn_kind_name(form->kind),
            form->writers == RANK   ? "rank"
            : form->writers == UNDO ? "undo"
                                    : "both");
        jn_print_flags(lines, form->always);
        put(" |");
        jn_print_flags(lines, is_call ? form->optional & ~(uint32_t)ANY_CALL : form->optional);
        put("%s | %s |\n", is_call ? " *" : "", form->subject);
    }
    put("\n`*` is");
    jn_print_flags(lines, ANY_CALL);
    put(".\n");
}

static void must(bool condition)
{
    if (!condition) {
        fail("example", "a step has failed after\n%.200s", block + strlen(block) - jn_min(strlen(block), 200));
    }
}

static void write_to(jn_recorder *recorder, const char *path, uint32_t flags, const char *data)
{
    jn_target target = {.path = path, .access = path};
    const size_t bytes = strlen(data);
    const jn_entry change = {.flags = JN_WRITE | JN_POSITION | JN_DIGEST | flags,
                             .length = bytes,
                             .digest = model_files.digest(data, bytes)};
    uint32_t file = 0;

    must(model_files.look(NULL, path, true, &target.state) == 0 &&
         jn_note_change(recorder, &target, change, &file) == 0);
    fs_write(fs_find(path), target.state.size, data, bytes);
    jn_finish(recorder, file, JN_SUCCEEDED);
    jn_settle(recorder, true);
}

static void put_calls(source *segment)
{
    jn_recorder recorder = {.files = &model_files, .log = &segment->log, .limits = the.limits};
    const char *calls[100] = {0}; /* by their first entries */
    jn_creation creation = {.truncates = true};

    calls[segment->count] = "append \"cd\" to log";
    write_to(&recorder, "/w/log", JN_APPEND, "cd");
    calls[segment->count] = "create tmp";
    must(jn_note_create(&recorder, SPOT("/w/tmp"), &creation) == 0 && fs_make(WORK, "tmp", S_IFREG | 0644, NULL) == 0 &&
         jn_created(&recorder, "/w/tmp", &creation) == 0);
    calls[segment->count] = "write \"v2\" to tmp";
    write_to(&recorder, "/w/tmp", 0, "v2");
    calls[segment->count] = "rename tmp to state";
    the.can_keep = true;
    must(jn_note_rename(&recorder, SPOT("/w/tmp"), SPOT("/w/state"), false) == 0 &&
         fs_rename(WORK, "tmp", WORK, "state", false) == 0);
    calls[segment->count] = "remove old";
    the.can_keep = false;
    must(jn_note_remove(&recorder, SPOT("/w/old")) == 0 && fs_remove(WORK, "old") == 0);
    jn_recorder_reset(&recorder);
    for (size_t i = 0; i < jn_min(segment->count, CAIRN_COUNT_OF(calls)); i++) {
        put("%-22s", calls[i] != NULL ? calls[i] : "");
        jn_print_entry(lines, &segment->records[i].entry, segment->records[i].payload);
        put("\n");
    }
}

static void put_plan(const jn_plan *plan)
{
    for (const jn_slot *slot = plan->slots + 1; slot <= plan->slots + plan->slot_count; slot++) {
        put("slot %-6s occupant #%" PRIu64, slot->name, plan->nodes[slot->occupant].id.inode);
        if (slot->is_changed) {
            put(", changed, target #%" PRIu64, plan->nodes[slot->target].id.inode);
        }
        put("\n");
    }
    for (uint32_t i = 1; i <= plan->node_count; i++) {
        const jn_node *n = &plan->nodes[i];
        char *path = jn_node_path(plan, i);

        put("node #%" PRIu64 "     %s%s%s%s%s%s", n->id.inode, n->state.mode != 0 ? path : "not found",
            n->origin == JN_ORIGIN_FIXED ? ", fixed" : "", n->is_kept ? ", kept" : "", jn_is_freed(n) ? ", freed" : "",
            n->is_born ? ", born" : "", jn_survives(n) ? ", survives" : "");
        if (jn_survives(n) && n->has_size) {
            put(" with size %" PRIu64 ", pieces: %zu", n->size, n->piece_count);
        }
        put("\n");
        free(path);
    }
}

/* STEP(NAME, PARAMETERS, ARGUMENTS, FORMAT...) prints a call to the file system, and makes it. */
#define STEP(name, parameters, arguments, ...)                                                                         \
    static int step_##name parameters                                                                                  \
    {                                                                                                                  \
        put("%-9s", #name);                                                                                            \
        put(__VA_ARGS__);                                                                                              \
        return model_files.name arguments;                                                                             \
    }

STEP(remove, (void *c, const char *path), (c, path), "%s\n", path)
STEP(link, (void *c, const char *from, const char *to), (c, from, to), "%s %s\n", from, to)
STEP(rename, (void *c, const char *from, const char *to), (c, from, to), "%s %s\n", from, to)
STEP(replace, (void *c, const char *from, const char *to), (c, from, to), "%s %s\n", from, to)
STEP(make, (void *c, const char *path, uint32_t mode, const char *to), (c, path, mode, to), "%s\n", path)
STEP(resize, (void *c, const char *path, uint64_t size), (c, path, size), "%s %" PRIu64 "\n", path, size)
STEP(cut_back, (void *c, const char *path, const jn_state *state, uint64_t size), (c, path, state, size),
     "%s %" PRIu64 "\n", path, size)
STEP(set_mode, (void *c, const char *path, uint32_t mode), (c, path, mode), "%s %o\n", path, mode)
STEP(set_time, (void *c, const char *path, int64_t mtime), (c, path, mtime), "%s\n", path)
STEP(write, (void *c, const char *path, uint64_t at, const void *data, size_t bytes), (c, path, at, data, bytes),
     "%s \"%.*s\"\n", path, (int)bytes, (const char *)data)

/* Whether the page has the block, with nothing added before `end`. Empties the block. */
static bool is_in(const char *page, const char *end)
{
    put("%s", end);
    const bool is_found = strstr(page, block) != NULL;

    if (!is_found) {
        printf("The page lacks these lines:\n%s", block);
    }
    memset(block, 0, sizeof block);
    (void)fseek(lines, 0, SEEK_SET);
    return is_found;
}

static bool has_example(const char *page)
{
    static const char *const old_files[][2] = {{"log", "ab"}, {"state", "v1"}, {"old", "xyz"}};
    static uint64_t clock;
    char before[PATH_BYTES];
    char after[PATH_BYTES];
    jn_files files = model_files;
    jn_plan plan;

    fs_begin();
    for (size_t i = 0; i < CAIRN_COUNT_OF(old_files); i++) {
        must(fs_make(WORK, old_files[i][0], S_IFREG | 0644, NULL) == 0);
        fs_write(fs_name(WORK, old_files[i][0])->node, 0, old_files[i][1], strlen(old_files[i][1]));
    }
    fs_picture(before, sizeof before);
    put("```text\n");
    put_calls(source_new((jn_source){0}, 0, &clock));
    bool ok = is_in(page, "```\n");

    plan_load(&plan, 0);
    must(jn_plan_check(&plan));
    put("```text\n");
    put_plan(&plan);
    ok = is_in(page, "```\n") && ok;

    files.remove = step_remove;
    files.link = step_link;
    files.rename = step_rename;
    files.replace = step_replace;
    files.make = step_make;
    files.resize = step_resize;
    files.cut_back = step_cut_back;
    files.set_mode = step_set_mode;
    files.set_time = step_set_time;
    files.write = step_write;
    plan.files = &files;
    put("```text\n");
    must(jn_plan_apply(&plan, &source_new((jn_source){.is_undo = true}, 0, &clock)->log));
    jn_plan_free(&plan);
    fs_picture(after, sizeof after);
    must(strcmp(before, after) == 0);
    return is_in(page, "```\n") && ok;
}

bool page_is_true(const char *path)
{
    static char page[1 << 16];
    static seeds_outcome outcome;
    static totals counts;
    FILE *file = fopen(path, "re");

    if (file == NULL || fread(page, 1, sizeof page - 1, file) == 0 || fclose(file) != 0) {
        perror(path);
        return false;
    }
    the = (world){.totals = &counts, .outcome = &outcome, .steps_left = -1, .hosts = 1, .limits = jn_default_limits};
    lines = fmemopen(block, sizeof block - 1, "w");
    if (lines == NULL) {
        return false;
    }
    (void)setvbuf(lines, NULL, _IONBF, 0);
    put_forms();
    bool ok = is_in(page, "");

    for (uint32_t number = 1; jn_invariant_text(number) != NULL; number++) {
        put("%u. %s.\n", number, jn_invariant_text(number));
    }
    ok = is_in(page, "\n") && ok;

    ok = has_example(page) && ok;
    (void)fclose(lines);
    if (outcome.broken != NULL) {
        printf("%s: %s\n", outcome.broken, outcome.detail);
    }
    return ok && outcome.broken == NULL;
}
