/* The floor of a script or a step is the oldest snapshot that it may roll back to. Another part of
 * the run relies on what it had done by then, and would not roll back with it. */
#ifndef CAIRN_RUNDIR_STEPS_FLOOR_H
#define CAIRN_RUNDIR_STEPS_FLOOR_H

#include <cairn/status.h>
#include <stdint.h>

/* Durable, and safe among several processes. A lower number changes nothing. */
cairn_status cairn_floor_raise(const char *dir, uint64_t snapshot, cairn_error *error);
/* 0: the run may roll back to its start. */
cairn_status cairn_floor_read(const char *dir, uint64_t *snapshot, cairn_error *error);
/* The same for another file that holds a snapshot's number in this way. */
cairn_status cairn_floor_file_raise(const char *path, uint64_t snapshot, cairn_error *error);
cairn_status cairn_floor_file_read(const char *path, uint64_t *snapshot, cairn_error *error);

#endif
