/* The probes of `cairn check` that need only this host (site/local.h), at the start of a run. */
#ifndef CAIRN_SUPERVISOR_SITE_H
#define CAIRN_SUPERVISOR_SITE_H

#include "command/supervisor/launcher/launcher.h"

/* Sets traits->host_lacks. CAIRN_E_INVALID: the ranks run on this host, whose kernel makes the
 * run's mode impossible. */
cairn_status cairn_probe_examine(const cairn_run_options *options, cairn_launcher_traits *traits, cairn_error *error);
/* Writes all results to RUNDIR_SITE, and warns of those that are not ok in the run's mode. */
void cairn_probe_log(const cairn_run_options *options, const cairn_launcher_traits *traits, cairn_console *console);

#endif
