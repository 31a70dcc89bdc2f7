/* How the agent starts the stand-in for a launcher (transparent/standin). It has the launcher's
 * arguments, descriptors and environment, except as follows. */
#ifndef CAIRN_IMAGE_STANDIN_H
#define CAIRN_IMAGE_STANDIN_H

#define CAIRN_STANDIN_NAME "cairn-standin"
/* A variable with the path of the launcher's executable. */
#define CAIRN_STANDIN_LAUNCHER "cairn-launcher"
/* The dynamic loader's variables have this prefix, since they are meant for the step's programs. */
#define CAIRN_STANDIN_HIDDEN "cairn-hidden-"

/* The mode of the terminals that it makes for the ranks of a joined step. Like those of any rank, they
 * get other names at a restore without a warning. */
#define CAIRN_STANDIN_TERMINAL_MODE 0700

#endif
