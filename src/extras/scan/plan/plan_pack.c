/* A plan as bytes, and two of them compared. */
#include "extras/scan/plan/plan_parts.h"

/* Plans of texts that are as csv.h reads them are written as "CPL9", without a word about that. */
enum { PLAN_MAGIC = 0x394c5043, PLAN_MAGIC_FORMS = 0x414c5043 }; /* "CPL9", "CPLA" */
/* Before either of them, if rules follow the plan. */
enum { PLAN_MAGIC_RULES = 0x424c5043 }; /* "CPLB" */
enum { RULE_TRIMS = 1, RULE_SKIPS_BLANK_ROWS = 2 };

static bool has_forms(const cairn_plan *plan)
{
    bool has = false;

    for (uint32_t i = 0; i < plan->file_count && !has; i++) {
        has = !cairn_form_is_plain(plan->files[i].form);
    }
    return has;
}

/* As it is since version 0.1: what a column holds that is unknown is only told by who packs all. */
static void pack_input(const cairn_plan *plan, bool all, cairn_pack *pack)
{
    bool forms = has_forms(plan);

    cairn_pack_u32(pack, forms ? PLAN_MAGIC_FORMS : PLAN_MAGIC);
    if (forms) {
        cairn_pack_text(pack, plan->encoding, strlen(plan->encoding));
    }
    cairn_pack_u8(pack, (uint8_t)plan->delimiter);
    cairn_pack_u64(pack, plan->block_bytes);
    cairn_pack_u32(pack, plan->columns.count);
    for (uint32_t i = 0; i < plan->columns.count; i++) {
        cairn_pack_text(pack, plan->columns.name[i], strlen(plan->columns.name[i]));
        cairn_pack_u8(pack, cairn_holds_basic(plan->holds[i]) == CAIRN_HOLDS_NUMBERS);
        cairn_pack_u8(pack, cairn_holds_basic(plan->holds[i]) == CAIRN_HOLDS_TEXTS ? 1
                            : all && plan->holds[i] == CAIRN_HOLDS_UNKNOWN         ? 2
                                                                                   : 0);
    }
    cairn_pack_u32(pack, plan->file_count);
    for (uint32_t i = 0; i < plan->file_count; i++) {
        const cairn_plan_file *file = &plan->files[i];
        cairn_pack_text(pack, file->path, strlen(file->path));
        cairn_pack_u64(pack, file->bytes);
        cairn_pack_u64(pack, file->data_start);
        cairn_pack_u64(pack, (uint64_t)file->modified_s);
        cairn_pack_u64(pack, (uint64_t)file->modified_ns);
        cairn_pack_u64(pack, file->ends.high);
        cairn_pack_u64(pack, file->ends.low);
        cairn_pack_u8(pack, file->careful);
        cairn_pack_u8(pack, file->compression);
        cairn_pack_u64(pack, file->rows);
        cairn_pack_u8(pack, file->is_shard);
        cairn_pack_u8(pack, file->sealed);
        if (forms) {
            cairn_pack_u8(pack, cairn_form_pack(file->form));
        }
    }
    cairn_pack_text(pack, plan->inside, strlen(plan->inside));
    cairn_pack_u32(pack, plan->replica_count);
    for (uint32_t i = 0; i < plan->replica_count; i++) {
        cairn_pack_text(pack, plan->replica[i], strlen(plan->replica[i]));
    }
}

void cairn_plan_pack_input(const cairn_plan *plan, cairn_pack *pack)
{
    pack_input(plan, false, pack);
}

void cairn_plan_pack_rules(const cairn_plan *plan, cairn_pack *pack)
{
    const char *missing = plan->edits.missing == NULL ? "" : plan->edits.missing;

    cairn_pack_u8(pack, (plan->trims ? RULE_TRIMS : 0) | (plan->edits.skips_blank_rows ? RULE_SKIPS_BLANK_ROWS : 0));
    cairn_pack_u8(pack, (uint8_t)plan->edits.comment);
    cairn_pack_u8(pack, (uint8_t)plan->edits.thousands);
    cairn_pack_text(pack, missing, strlen(missing));
    for (uint32_t i = 0; i < plan->columns.count; i++) {
        cairn_pack_u8(pack, (uint8_t)plan->holds[i]);
    }
    for (uint32_t i = 0; i < plan->file_count; i++) {
        const cairn_plan_file *file = &plan->files[i];

        cairn_pack_u8(pack, file->form.aligned);
        cairn_pack_u8(pack, file->form.edited);
        cairn_pack_u8(pack, file->units != NULL);
        for (uint32_t k = 0; file->units != NULL && k < plan->columns.count; k++) {
            cairn_pack_u64(pack, (uint64_t)file->units[k].tick);
            cairn_pack_u64(pack, (uint64_t)file->units[k].seconds);
            cairn_pack_u32(pack, (uint32_t)file->units[k].nanoseconds);
            cairn_pack_u32(pack, (uint32_t)file->units[k].year_days);
        }
    }
}

void cairn_plan_pack(const cairn_plan *plan, cairn_pack *pack)
{
    cairn_pack_u32(pack, PLAN_MAGIC_RULES);
    pack_input(plan, true, pack);
    plan_pack_layouts(plan, pack);
    cairn_plan_pack_rules(plan, pack);
}

/* A text as a new string; NULL when there is none or no memory. */
static char *unpack_string(cairn_unpack *unpack)
{
    size_t bytes;
    const uint8_t *text = cairn_unpack_text(unpack, &bytes);
    char *copy = text == NULL || memchr(text, 0, bytes) != NULL ? NULL : malloc(bytes + 1);

    if (copy == NULL) {
        unpack->bad = true;
        return NULL;
    }
    memcpy(copy, text, bytes);
    copy[bytes] = '\0';
    return copy;
}

static void unpack_file(cairn_plan_file *file, bool forms, cairn_unpack *unpack)
{
    file->path = unpack_string(unpack);
    file->bytes = cairn_unpack_u64(unpack);
    file->data_start = cairn_unpack_u64(unpack);
    file->modified_s = (int64_t)cairn_unpack_u64(unpack);
    file->modified_ns = (int64_t)cairn_unpack_u64(unpack);
    file->ends.high = cairn_unpack_u64(unpack);
    file->ends.low = cairn_unpack_u64(unpack);
    file->careful = cairn_unpack_u8(unpack) != 0;
    file->compression = cairn_unpack_u8(unpack);
    file->rows = cairn_unpack_u64(unpack);
    file->is_shard = cairn_unpack_u8(unpack) != 0;
    file->sealed = cairn_unpack_u8(unpack) != 0;
    if (forms && !cairn_form_unpack(cairn_unpack_u8(unpack), &file->form)) {
        unpack->bad = true;
    }
    if (file->compression > CAIRN_HDF5 || file->bytes > (uint64_t)INT64_MAX ||
        file->data_start > (cairn_plan_is_stream(file) ? PLAN_SAMPLE_MAX : file->bytes)) {
        unpack->bad = true;
    }
}

static void unpack_units(cairn_plan_file *file, uint32_t columns, cairn_unpack *unpack)
{
    file->units = calloc(columns, sizeof *file->units);
    unpack->bad = unpack->bad || file->units == NULL;
    for (uint32_t k = 0; k < columns && !unpack->bad; k++) {
        file->units[k].tick = (int64_t)cairn_unpack_u64(unpack);
        file->units[k].seconds = (int64_t)cairn_unpack_u64(unpack);
        file->units[k].nanoseconds = (int32_t)cairn_unpack_u32(unpack);
        file->units[k].year_days = (int32_t)cairn_unpack_u32(unpack);
    }
}

static void unpack_rules(cairn_plan *plan, cairn_unpack *unpack)
{
    const uint8_t rules = cairn_unpack_u8(unpack);

    plan->trims = (rules & RULE_TRIMS) != 0;
    plan->edits.skips_blank_rows = (rules & RULE_SKIPS_BLANK_ROWS) != 0;
    plan->edits.comment = (char)cairn_unpack_u8(unpack);
    plan->edits.thousands = (char)cairn_unpack_u8(unpack);
    plan->edits.missing = unpack_string(unpack);
    for (uint32_t i = 0; i < plan->columns.count; i++) {
        plan->holds[i] = (cairn_holds)cairn_unpack_u8(unpack);
        unpack->bad = unpack->bad || plan->holds[i] >= CAIRN_HOLDS_KINDS;
    }
    for (uint32_t i = 0; i < plan->file_count && !unpack->bad; i++) {
        plan->files[i].form.aligned = cairn_unpack_u8(unpack) != 0;
        plan->files[i].form.edited = cairn_unpack_u8(unpack) != 0;
        if (cairn_unpack_u8(unpack) != 0) {
            unpack_units(&plan->files[i], plan->columns.count, unpack);
        }
    }
}

cairn_status cairn_plan_unpack(cairn_plan *plan, cairn_unpack *unpack)
{
    uint64_t total = 0;

    memset(plan, 0, sizeof *plan);
    uint32_t magic = cairn_unpack_u32(unpack);
    bool rules = magic == PLAN_MAGIC_RULES;

    magic = rules ? cairn_unpack_u32(unpack) : magic;
    bool forms = magic == PLAN_MAGIC_FORMS;
    plan->encoding = forms ? unpack_string(unpack) : strdup("");
    plan->delimiter = (char)cairn_unpack_u8(unpack);
    plan->block_bytes = cairn_unpack_u64(unpack);
    uint32_t columns = cairn_unpack_u32(unpack);
    bool other = !unpack->bad && magic != PLAN_MAGIC && !forms;
    if (other || unpack->bad || plan->encoding == NULL || plan->block_bytes == 0 || columns == 0 ||
        columns > CAIRN_COLUMNS_MAX) {
        cairn_plan_free(plan);
        return other ? CAIRN_E_VERSION : CAIRN_E_CORRUPT;
    }
    plan->columns.name = calloc(columns, sizeof *plan->columns.name);
    plan->holds = calloc(columns, sizeof *plan->holds);
    unpack->bad = unpack->bad || plan->columns.name == NULL || plan->holds == NULL;
    for (uint32_t i = 0; i < columns && !unpack->bad; i++) {
        plan->columns.name[plan->columns.count++] = unpack_string(unpack);
        bool numbers = cairn_unpack_u8(unpack) != 0;
        uint8_t texts = cairn_unpack_u8(unpack);

        plan->holds[i] = numbers      ? CAIRN_HOLDS_NUMBERS
                         : texts == 1 ? CAIRN_HOLDS_TEXTS
                         : texts == 2 ? CAIRN_HOLDS_UNKNOWN
                                      : CAIRN_HOLDS_BOTH;
    }
    uint32_t files = cairn_unpack_u32(unpack);
    if (files > cairn_unpack_left(unpack) / 63) { /* each takes that many bytes at least */
        unpack->bad = true;
    }
    plan->files = unpack->bad ? NULL : calloc(files + (size_t)1, sizeof *plan->files);
    for (uint32_t i = 0; plan->files != NULL && i < files && !unpack->bad; i++) {
        unpack_file(&plan->files[plan->file_count++], forms, unpack);
        total += plan->files[i].bytes / plan->block_bytes;
    }
    plan->inside = unpack_string(unpack);
    uint32_t replicas = cairn_unpack_u32(unpack);
    if (replicas > CAIRN_REPLICAS_MAX) {
        unpack->bad = true;
    }
    plan->replica = unpack->bad ? NULL : calloc(replicas + (size_t)1, sizeof *plan->replica);
    for (uint32_t i = 0; plan->replica != NULL && i < replicas && !unpack->bad; i++) {
        plan->replica[plan->replica_count++] = unpack_string(unpack);
    }
    if (!unpack->bad) {
        plan_unpack_layouts(plan, unpack);
    }
    if (!unpack->bad && rules) {
        unpack_rules(plan, unpack);
    }
    if (unpack->bad || plan->files == NULL || plan->inside == NULL || plan->replica == NULL || total > 1u << 29 ||
        plan_make_blocks(plan, NULL) != CAIRN_OK) {
        cairn_plan_free(plan);
        return CAIRN_E_CORRUPT;
    }
    return CAIRN_OK;
}

static bool has_path(const cairn_plan *plan, const char *path)
{
    bool has = false;

    for (uint32_t i = 0; i < plan->file_count && !has; i++) {
        has = strcmp(plan->files[i].path, path) == 0;
    }
    return has;
}

/* Two files that stand at the same place of both plans. */
static cairn_status tell_other_path(const cairn_plan *then, const cairn_plan *now, const char *was, const char *is,
                                    cairn_error *error)
{
    if (!has_path(then, is)) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was added since the snapshot was taken", is);
    }
    return has_path(now, was)
               ? cairn_fail(error, CAIRN_E_MISMATCH, "%s: came after %s when the snapshot was taken", is, was)
               : cairn_fail(error, CAIRN_E_MISMATCH, "%s: was removed since the snapshot was taken", was);
}

cairn_status cairn_plan_compare_files(const cairn_plan *then, const cairn_plan *now, cairn_error *error)
{
    for (uint32_t i = 0; i < then->file_count && i < now->file_count; i++) {
        const cairn_plan_file *a = &then->files[i], *b = &now->files[i];
        if (strcmp(a->path, b->path) != 0) {
            return tell_other_path(then, now, a->path, b->path, error);
        }
        if (a->bytes != b->bytes) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "%s: has %llu bytes, but had %llu when the snapshot was taken",
                              b->path, (unsigned long long)b->bytes, (unsigned long long)a->bytes);
        }
        if (a->modified_s != b->modified_s || a->modified_ns != b->modified_ns ||
            !cairn_digest_equal(a->ends, b->ends)) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was changed since the snapshot was taken", b->path);
        }
    }
    if (then->file_count != now->file_count) {
        const cairn_plan *longer = then->file_count > now->file_count ? then : now;
        uint32_t index = then->file_count > now->file_count ? now->file_count : then->file_count;
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was %s since the snapshot was taken", longer->files[index].path,
                          longer == now ? "added" : "taken away");
    }
    return CAIRN_OK;
}

cairn_status cairn_plan_compare(const cairn_plan *then, const cairn_plan *now, cairn_error *error)
{
    cairn_status status = cairn_plan_compare_files(then, now, error);

    if (status != CAIRN_OK) {
        return status;
    }
    for (uint32_t i = 0; i < now->file_count; i++) {
        const cairn_plan_file *a = &then->files[i], *b = &now->files[i];

        if (cairn_form_pack(a->form) != cairn_form_pack(b->form) || a->form.aligned != b->form.aligned ||
            a->form.edited != b->form.edited) {
            return cairn_fail(
                error, CAIRN_E_MISMATCH,
                "%s: its quotes, line ends, encoding or values were parsed differently when the snapshot was taken",
                b->path);
        }
        if (a->data_start != b->data_start) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was changed since the snapshot was taken", b->path);
        }
    }
    if (then->delimiter != now->delimiter || then->block_bytes != now->block_bytes) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "the delimiter or the block size differs from the snapshot's");
    }
    return CAIRN_OK;
}
