/* How this program was started, so that a rank which it spawns is started in the same way. */
#ifndef CAIRN_PROCESS_RECOVER_ORIGIN_H
#define CAIRN_PROCESS_RECOVER_ORIGIN_H

typedef struct cairn_origin {
    const char *folder;
    char **words; /* the program and its arguments; NULL ends them */
} cairn_origin;

/* dir: of the run. It stays until the program ends. NULL: it cannot be told. */
const cairn_origin *cairn_origin_get(const char *dir);

#endif
