/* See moment.c. */
#ifndef KILLS_MOMENT_H
#define KILLS_MOMENT_H

#ifdef __cplusplus
extern "C" {
#endif

/* process: this one's rank, or what launched_as says while MPI does not know it. */
void moment(int process);
int launched_as(void);

#ifdef __cplusplus
}
#endif

#endif
