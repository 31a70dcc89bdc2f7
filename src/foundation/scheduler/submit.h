/* Slurm shows the path from which sbatch has read a script as the job's Command, and scripts find
 * their own directory by it. But the script that `cairn sbatch` submits is a wrapper, which has no
 * such path. So it preloads a library (transparent/submit) into sbatch, which adds the path of the
 * user's script to the arguments, and supplies the wrapper when sbatch opens that path.
 *
 * The wrapper is on standard input in any case. So wherever the library has no effect, sbatch
 * submits the same job without a Command, and never the user's script without Cairn. */
#ifndef CAIRN_SCHEDULER_SUBMIT_H
#define CAIRN_SCHEDULER_SUBMIT_H

/* It is the last item of LD_PRELOAD. The stand-in would drop a name that begins with libcairn. */
#define CAIRN_SUBMIT_NAME "cairn-submit.so"
/* Variables with the path, and with the script's arguments as one text. The job inherits
 * neither. */
#define CAIRN_SUBMIT_PATH      "cairn_submit_path"
#define CAIRN_SUBMIT_ARGUMENTS "cairn_submit_arguments"

#endif
