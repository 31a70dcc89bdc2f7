/* Sizes that all modules share. */
#ifndef CAIRN_BASE_LIMITS_H
#define CAIRN_BASE_LIMITS_H

#define CAIRN_PATH_BYTES 4096
#define CAIRN_RUN_BYTES  17 /* the id of a run: 16 hex digits and the terminator */

/* The modes of Cairn's own files. Whatever the umask, only their owner can change or remove them. */
#define CAIRN_FILE_MODE      0644
#define CAIRN_DIRECTORY_MODE 0755

#endif
