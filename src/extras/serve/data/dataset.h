/* The data sets that are served: imported ones in DIR, and in the directories of --data also text
 * and HDF5 files, and directories of such files. All of this blocks, so it belongs on a worker. */
#ifndef CAIRN_SERVE_DATA_DATASET_H
#define CAIRN_SERVE_DATA_DATASET_H

#include "extras/serve/http/request.h"
#include "foundation/os/path.h"

#define SERVE_DATA_TAG_BYTES 33

typedef struct serve_dataset {
    char path[CAIRN_PATH_BYTES];
    char tag[SERVE_DATA_TAG_BYTES]; /* changes with the data; "": a file is too recent to tell */
    uint64_t bytes;
    uint32_t files;
    bool imported; /* by `cairn data import` */
} serve_dataset;

/* `name` may be NULL. Neither function reads any rows. */
bool serve_dataset_find(serve_request *r, const char *name, serve_dataset *dataset);
/* Whether it has a tag, and still has the same one. */
bool serve_dataset_is_unchanged(const serve_dataset *dataset);

/* Writes the checksum of the pack, or "" if that has failed, and frees it. */
void serve_data_tag(char tag[SERVE_DATA_TAG_BYTES], cairn_pack *pack);

#endif
