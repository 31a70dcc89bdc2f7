/* The user's LD_PRELOAD is for the program. A profiler in one of Cairn's own processes would report
 * on that process, or crash it if it was built for another MPI. Those processes load only the
 * libraries that CONFIG_OWN_PRELOAD names. */
#ifndef CAIRN_RUNDIR_PRELOADS_H
#define CAIRN_RUNDIR_PRELOADS_H

#define CAIRN_PRELOAD "LD_PRELOAD"
/* Has the user's list across an exec. */
#define CAIRN_HELD_PRELOAD "CAIRN_HELD_LD_PRELOAD"

/* For the file with the `main` of a tool that a launcher starts in place of the user's program. The
 * tool executes itself again without the user's libraries, before any of their constructors has run,
 * and then finds its environment as the launcher has made it. So no launcher's way of setting the
 * variable has to be known. A process that has Cairn's agent is left as it is. */
#define CAIRN_SHEDS_PRELOADS CAIRN_BEFORE_LIBRARIES(cairn_preloads_shed)
#define CAIRN_BEFORE_LIBRARIES(function)                                                                               \
    __attribute__((used, section(".preinit_array"))) static void (*first)(int, char **, char **) = (function)

void cairn_preloads_shed(int argc, char **argv, char **variables);

/* Removes the user's libraries from this process's environment, for the sake of its children. */
void cairn_preloads_withhold(void);

#endif
