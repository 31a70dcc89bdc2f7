/* A script that was moved knows its working directory by the old path. So do the programs of its
 * steps, and the tool that reports for them. Its launchers and this process are outside that view. */
#include "command/supervisor/translation/parts.h"

#include "command/supervisor/restart/move.h"
#include "command/supervisor/steps/command.h"
#include "foundation/base/fail.h"

cairn_status translation_find_workdir(cairn_translation *t, cairn_error *error)
{
    const cairn_status status = cairn_workdir_read(t->dir, &t->workdir, error);

    return status == CAIRN_OK && t->workdir.moves > 0 && cairn_workdir_has_view(&t->workdir)
               ? cairn_move_find_tool(t->view, error)
               : status;
}

static const char *escape(char pattern[CAIRN_PATH_BYTES], const char *path)
{
    size_t length = 0;

    for (; *path != '\0' && length + 2 < CAIRN_PATH_BYTES; path++) {
        pattern[length++] = *path;
        if (*path == '%') {
            pattern[length++] = '%';
        }
    }
    pattern[length] = '\0';
    return pattern;
}

const char *translation_pattern_outside(cairn_translation *t, const char *pattern)
{
    cairn_workdir escaped = {.moves = t->workdir.moves};
    char buffer[CAIRN_PATH_BYTES];

    if (pattern == NULL || t->workdir.moves == 0) {
        return pattern;
    }
    (void)escape(escaped.place, t->workdir.place);
    for (size_t i = 0; i < t->workdir.names.count; i++) {
        cairn_strings_add(&escaped.names, "%s", escape(buffer, t->workdir.names.items[i]));
    }
    cairn_strings_add(&t->texts, "%s", cairn_workdir_outside(&escaped, pattern, buffer));
    t->texts.has_failed |= escaped.names.has_failed;
    cairn_workdir_free(&escaped);
    return t->texts.has_failed ? "" : t->texts.items[t->texts.count - 1];
}

cairn_status cairn_translate_paths(const char *step, cairn_step_request *request, cairn_error *error)
{
    cairn_workdir workdir;
    const cairn_status status = cairn_workdir_read(step, &workdir, error);
    const bool is_done =
        status != CAIRN_OK ||
        (cairn_workdir_replace_word(&workdir, &request->launcher) &&
         (!cairn_step_request_is_command(request) || (cairn_workdir_replace_word(&workdir, &request->workdir) &&
                                                      cairn_workdir_replace_words(&workdir, &request->arguments) &&
                                                      cairn_workdir_replace_words(&workdir, &request->environment))));

    cairn_workdir_free(&workdir);
    return is_done ? status : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the step's paths");
}
