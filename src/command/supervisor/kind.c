#include "command/supervisor/kind.h"

#define TRANSPARENT .saves_processes = true, .has_journal = true

const cairn_run_kind cairn_named_run = {0};
const cairn_run_kind cairn_undo_files_run = {.has_journal = true, .ranks_keep_journal = true};
const cairn_run_kind cairn_transparent_run = {TRANSPARENT};
const cairn_run_kind cairn_script_run = {TRANSPARENT, .is_part = true, .is_script = true};
const cairn_run_kind cairn_launcher_run = {TRANSPARENT, .is_part = true, .is_launcher = true};
const cairn_run_kind cairn_script_step = {TRANSPARENT, .is_part = true, .is_step = true};
