/* Notes the program's listings of directories. A job that processes `*.dat` must not find a further
 * file when it repeats that work. So a listing is a counted read, whose copy has the names of the
 * entries, and relisting.c makes a repeated one equal to it. Any further listing is new work, so a
 * program that waits for a file still sees it come. */
#include "foundation/rundir/input_files/listings.h"
#include "foundation/os/dir.h"
#include "transparent/companion/inputs/parts.h"

#define RELISTS_MAX 8 /* further listings of a directory that may still get its earlier names */

/* Leaves out Cairn's entries, and those that this rank has changed. */
static void list_present(cairn_inputs *inputs, const char *directory, const char *name, cairn_strings *entries)
{
    char buffer[CAIRN_PATH_BYTES];
    cairn_names all = {0};

    entries->has_failed = cairn_dir_list(directory, NULL, &all, NULL) != CAIRN_OK;
    (void)pthread_mutex_lock(&inputs->lock);
    for (size_t i = 0; i < all.count; i++) {
        if (!inputs_is_written(inputs, cairn_listing_name_in(name, all.names[i], buffer)) &&
            !cairn_input_is_in_dir(&inputs->notes, cairn_path_join(buffer, directory, all.names[i]))) {
            cairn_strings_add(entries, "%s", all.names[i]);
        }
    }
    (void)pthread_mutex_unlock(&inputs->lock);
    cairn_names_free(&all);
}

/* Python lists a directory once more if its time has changed, and so uses up a pending listing. So a
 * further one is new work only after the read that had followed the last. The caller holds `lock`. */
static const cairn_pending_read *find_relisted(cairn_inputs *inputs, const char *name)
{
    const cairn_pending_read *const last = cairn_pending_last(&inputs->pending, name);
    const uint32_t count = names_get(&inputs->relists, name);

    if (last == NULL || count >= RELISTS_MAX || !cairn_pending_awaits_sequel(&inputs->pending, last)) {
        return NULL;
    }
    names_set(&inputs->relists, name, count + 1);
    return last;
}

/* Of a directory that is polled, only the first listings count, and those that find it changed. The
 * caller holds `lock`. */
static bool may_count_listing(cairn_inputs *inputs, const char *name, const struct stat *about)
{
    const uint32_t count = names_get(&inputs->counts, name);
    const uint32_t time = (uint32_t)cairn_digest_of(&about->st_ctim, sizeof about->st_ctim).low | 1U;

    if (inputs->count_of_listings >= COUNTED_MAX || inputs_is_written(inputs, name) ||
        (count >= CAIRN_READS_COUNTED && time == names_get(&inputs->listed, name))) {
        return false;
    }
    names_set(&inputs->counts, name, count + 1);
    names_set(&inputs->listed, name, time);
    inputs->count_of_listings++;
    return true;
}

/* If the earlier names cannot be given, the rollback has looked for new inputs in the directory. */
static void count_listing(cairn_inputs *inputs, const char *directory, const char *name, cairn_listing_edit *edit)
{
    cairn_input_note note = {
        .kind = CAIRN_NOTED_LISTING, .name = name, .target = name, .origin.way = CAIRN_WAY_COUNTED};
    cairn_strings present = {0};
    struct stat about;

    if (stat(directory, &about) != 0) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    const cairn_pending_read *const first = repeated != NULL ? repeated : find_relisted(inputs, name);
    const bool is_counted = may_count_listing(inputs, name, &about) || first != NULL;
    (void)pthread_mutex_unlock(&inputs->lock);

    if (!is_counted) {
        return;
    }
    const cairn_relisting relisting = {.notes = &inputs->notes,
                                       .step = inputs->reader.step,
                                       .directory = directory,
                                       .first = first != NULL ? &first->row : NULL,
                                       .present = &present,
                                       .changed_by = &inputs->changed_by};

    list_present(inputs, directory, name, &present);
    if (first != NULL && inputs->may_give && cairn_relisting_edit(&relisting, edit)) {
        note = first->row;
    } else {
        cairn_listing_keep(&inputs->notes, &note, &present);
    }
    cairn_strings_free(&present);
    (void)pthread_mutex_lock(&inputs->lock);
    inputs_add_counted(inputs, note, repeated);
    inputs_rouse(inputs);
    (void)pthread_mutex_unlock(&inputs->lock);
}

static bool has_text(const cairn_strings *texts, const char *text)
{
    for (size_t i = 0; i < texts->count; i++) {
        if (strcmp(texts->items[i], text) == 0) {
            return true;
        }
    }
    return false;
}

/* A file that is gone is listed while its copy is yet to be read, even if the job has made it. The
 * caller holds `lock`. */
static void add_given(const cairn_inputs *inputs, const char *directory, cairn_strings *added)
{
    char path[CAIRN_PATH_BYTES];
    char buffer[CAIRN_PATH_BYTES];
    struct stat about;

    for (size_t i = 0; i < inputs->pending.count; i++) {
        const cairn_pending_read *const read = &inputs->pending.items[i];
        const char *const name = read->row.name;
        const char *const entry = cairn_path_base(name);

        if (read->is_given && read == cairn_pending_next(&inputs->pending, name) &&
            strcmp(name, cairn_input_name_of(&inputs->notes, cairn_path_join(path, directory, entry), buffer)) == 0 &&
            lstat(path, &about) != 0 && !has_text(added, entry)) {
            cairn_strings_add(added, "%s", entry);
        }
    }
}

bool cairn_inputs_note_listing(cairn_inputs *inputs, const char *directory, cairn_listing_edit *edit)
{
    char path[CAIRN_PATH_BYTES];
    char name[CAIRN_PATH_BYTES];

    if (cairn_path_format(path, NULL, "%s/", directory[1] != '\0' ? directory : "") == CAIRN_OK &&
        inputs_is_of_user(inputs, path)) {
        count_listing(inputs, directory, cairn_listing_name(&inputs->notes, path, name), edit);
    }
    (void)pthread_mutex_lock(&inputs->lock);
    if (inputs->pending.has_given) {
        add_given(inputs, directory, &edit->added);
    }
    const bool wants_more =
        inputs->count_of_listings < COUNTED_MAX || inputs->pending.listings_left > 0 || inputs->pending.has_given;
    (void)pthread_mutex_unlock(&inputs->lock);
    return wants_more;
}
