/* The stop of a run that a build tool has started (command/supervisor/build_tool.h). The tool
 * deletes its target at one of three times:
 *
 *   after the cut                        The journal keeps a link to each open output.
 *   before it                            The image has the open file (journal/lost_names.h).
 *   before the program creates it anew   The new file lacks the earlier contents. It is moved aside,
 *                                        or make would take it for complete, and no resume follows. */
#ifndef CAIRN_COMPANION_BUILD_TOOL_H
#define CAIRN_COMPANION_BUILD_TOOL_H

#include "transparent/companion/companion.h"

/* Follows each cut of the journal, while the program is stopped. */
void build_tool_after_cut(companion *c);

#endif
