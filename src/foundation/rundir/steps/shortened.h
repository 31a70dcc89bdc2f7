/* A step notes each file that its rollback shortens, so that the script's `tail -f` does not print
 * the file again (image/agent/tail.c). RUNDIR_SHORTENED is a link for each inode, whose text is the
 * largest size that the file has had before a rollback. It is removed with the step's state. The
 * agent cannot call paths.h, so it has these formats of paths. */
#ifndef CAIRN_RUNDIR_STEPS_SHORTENED_H
#define CAIRN_RUNDIR_STEPS_SHORTENED_H

#define CAIRN_STEP_FORMAT      "%s/steps/%06u"
#define CAIRN_SHORTENED_FORMAT CAIRN_STEP_FORMAT "/tasks/shortened-%llu"

#endif
