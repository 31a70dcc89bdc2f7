/* The processor on which a program has started: a section of its image. Libraries choose their code
 * by the processor's features when they start, so a restored program needs all that it had. */
#ifndef CAIRN_IMAGE_HOST_CPU_H
#define CAIRN_IMAGE_HOST_CPU_H

#include "foundation/base/pack.h"

#include <cairn/status.h>

#define CAIRN_CPU_NAMES_BYTES 300

/* Appends the section for this host. */
void cairn_cpu_pack(cairn_pack *pack);
/* CAIRN_E_MISMATCH: this host cannot run the image, and the error names what it lacks.
 * CAIRN_E_CORRUPT: the section is damaged. With `ignores_features` only the registers count. */
cairn_status cairn_cpu_check(const void *section, size_t bytes, bool ignores_features, cairn_error *error);
/* Whether this host lacks features of the section. Each of their names follows a space. */
bool cairn_cpu_lacks(const void *section, size_t bytes, char names[static CAIRN_CPU_NAMES_BYTES]);

#endif
