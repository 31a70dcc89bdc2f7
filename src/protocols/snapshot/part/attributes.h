/* The HDF5 attributes that parts of all formats have (part.h). */
#ifndef CAIRN_SNAPSHOT_ATTRIBUTES_H
#define CAIRN_SNAPSHOT_ATTRIBUTES_H

#include "foundation/sealed/sealed.h"
#include "protocols/snapshot/part/part.h"

/* The values of the attribute `kind`; captured state has none. */
extern const char *const cairn_state_kind_texts[CAIRN_STATE_CAPTURED];

/* Those that are the same for all processes. */
cairn_status cairn_put_snapshot_attributes(cairn_sealed_writer *writer, hid_t object, const cairn_part_head *head,
                                           uint32_t format, cairn_error *error);
cairn_status cairn_put_process_attributes(cairn_sealed_writer *writer, hid_t object, const cairn_part_head *head,
                                          cairn_error *error);
cairn_status cairn_put_state_attributes(cairn_sealed_writer *writer, hid_t dataset, const cairn_state *state,
                                        cairn_error *error);

#endif
