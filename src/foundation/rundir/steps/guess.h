/* A job that shows neither a launcher nor a sign of ranks is run as a script on a guess. An empty
 * file in DIR says so, until the script calls a launcher or is resumed with --script. While it
 * exists, MPI_Init ends the run: the job is then probably a rank's wrapper.
 *
 * The name is a literal, because the agent links nothing of Cairn. */
#ifndef CAIRN_RUNDIR_STEPS_GUESS_H
#define CAIRN_RUNDIR_STEPS_GUESS_H

#define CAIRN_GUESS_FILE "steps/guessed"

#endif
