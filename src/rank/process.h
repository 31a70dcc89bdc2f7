/* What process.c has for libcairnmpi, besides the public interface. */
#ifndef CAIRN_RANK_PROCESS_H
#define CAIRN_RANK_PROCESS_H

/* `cairn run` may have taken this program's wrapper for an unmodified program, and saves it whole.
 * This call then ends the run, and names the line for named state. Otherwise it does nothing. */
void cairn_refuse_if_saved_whole(void);

#endif
