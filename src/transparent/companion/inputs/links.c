/* Notes the symbolic links that the program has resolved without an open, as by `cd` or `realpath`.
 * It goes on under the name of the target, so no row of a file would show that the link was switched.
 * The agents report the path, and the thread looks for links in each of its beginnings, and in the
 * texts of those links. Each gets a row with the digest of its text. */
#include "foundation/base/string_list.h"
#include "transparent/companion/inputs/parts.h"

/* The other links say where things are on this host or in this allocation: those of the administrator,
 * those on the way to the working directory, and those to a temporary place. */
static bool is_users_link(const cairn_inputs *inputs, const char *link)
{
    const char *const workdir = inputs->notes.workdir;
    char real[CAIRN_PATH_BYTES];
    struct stat about;

    if (!inputs_is_of_user(inputs, link) || inputs_is_temporary(inputs, link) || lstat(link, &about) != 0) {
        return false;
    }
    if (about.st_uid == 0 && geteuid() != 0 && !cairn_path_is_within(link, workdir)) {
        return false;
    }
    return realpath(link, real) == NULL || !(cairn_path_is_within(workdir, real) || inputs_is_temporary(inputs, real));
}

static void note_link(cairn_inputs *inputs, const opened_file *file, const char *link)
{
    char name[CAIRN_PATH_BYTES];
    char target[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_input_note note = {.kind = CAIRN_NOTED_FOLLOWED,
                             .name = name,
                             .target = cairn_input_name_of(&inputs->notes, link, target),
                             .origin = inputs_origin_of(inputs, file->attempt)};

    if (!is_users_link(inputs, link) || cairn_facts_measure_link(link, &note.facts) != 0 ||
        cairn_path_format(name, NULL, "%s@", note.target) != CAIRN_OK) {
        return;
    }
    (void)pthread_mutex_lock(&inputs->lock);
    const bool is_own = inputs_is_written(inputs, note.target);
    const cairn_pending_read *const repeated = cairn_pending_next(&inputs->pending, name);
    (void)pthread_mutex_unlock(&inputs->lock);

    if (is_own) {
        return;
    }
    if (inputs_is_overtaken(file, &note.facts)) { /* its earlier text is unknown, unless it was read before */
        note.facts = repeated != NULL ? repeated->row.facts : (cairn_file_facts){0};
    }
    if (repeated != NULL && !cairn_digest_equal(repeated->row.facts.digest, note.facts.digest) &&
        !inputs_confirm(inputs, repeated)) {
        return;
    }
    inputs_add_unopened(inputs, cairn_path_parent(parent, link), note);
}

/* If the path ends in a link, sets its real path, and adds to `paths` where it leads. */
static bool follow(const char *path, char link[static CAIRN_PATH_BYTES], cairn_strings *paths)
{
    char text[CAIRN_PATH_BYTES];
    char directory[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(path, text, sizeof text);

    if (length <= 0 || realpath(cairn_path_parent(link, path), directory) == NULL) {
        return false;
    }
    (void)cairn_path_join(link, directory[1] != '\0' ? directory : "", cairn_path_base(path));
    cairn_strings_add(paths, "%s/%.*s", text[0] != '/' ? directory : "", (int)length, text);
    return true;
}

void inputs_examine_links(cairn_inputs *inputs, opened_file file)
{
    char start[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];
    cairn_strings paths = {0};

    if (inputs->followed_attempt != file.attempt) {
        inputs->followed_attempt = file.attempt;
        names_clear(&inputs->followed);
    }
    cairn_strings_add(&paths, "%s", file.path);
    for (size_t i = 0; i < paths.count; i++) {
        const char *const whole = paths.items[i];

        for (size_t length = 0; whole[length] != '\0';) {
            length += 1 + strcspn(whole + length + 1, "/");
            if (cairn_path_format(start, NULL, "%.*s", (int)length, whole) != CAIRN_OK ||
                names_get(&inputs->followed, start) != 0) {
                continue;
            }
            names_set(&inputs->followed, start, 1);
            if (follow(start, link, &paths)) {
                note_link(inputs, &file, link);
            }
        }
    }
    cairn_strings_free(&paths);
}
