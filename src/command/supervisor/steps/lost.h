/* What follows when a script's steps lose a host. They share the hosts that are left only if the
 * job continues there, and no step has left temporary files on any host but the script's. Otherwise
 * a rank would miss its files or find another's, so the run stops until it has all its hosts. */
#ifndef CAIRN_SUPERVISOR_STEPS_LOST_H
#define CAIRN_SUPERVISOR_STEPS_LOST_H

#include "command/supervisor/console.h"
#include "command/supervisor/launcher/job_kind.h"
#include "command/supervisor/options.h"

#define CAIRN_SUPPLIER_TOOL "cairn-supplier"

/* Adds the hosts that steps have lost in this allocation, unless `hosts` has them. */
void cairn_steps_read_lost(const char *dir, cairn_strings *hosts);
/* Whether the run has, or may have, temporary files on another host than the script's. */
bool cairn_step_has_files_elsewhere(const char *step);
/* In the child, before it starts ranks. Tells the other parts and the user of the
 * `lost` hosts. If it returns false, the child exits with CAIRN_EXIT_STOPPED. */
bool cairn_step_continues_without(const char *step, cairn_job_kind job, const cairn_strings *lost);
/* The same before a relaunch, for the hosts that this step has lost. */
bool cairn_step_relaunches(const cairn_run_options *options, const cairn_hosts *hosts);
/* In the script's supervisor: makes events of the losses after the first `*recorded`. */
void cairn_steps_record_lost(const char *dir, bool is_stopping, size_t *recorded, cairn_console *console);

#endif
