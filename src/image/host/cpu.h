/* The processor on which an image was taken: a section of the image. Libraries choose their code by
 * the processor's features when they start, so a restored program needs all that it had. */
#ifndef CAIRN_IMAGE_HOST_CPU_H
#define CAIRN_IMAGE_HOST_CPU_H

#include "base/pack.h"

#include <cairn/status.h>

/* Appends the section for this host. */
void cairn_cpu_pack(cairn_pack *pack);
/* CAIRN_E_MISMATCH: this host cannot run the image, and the error names what it lacks.
 * CAIRN_E_CORRUPT: the section is damaged. */
cairn_status cairn_cpu_check(const void *section, size_t bytes, cairn_error *error);

#endif
