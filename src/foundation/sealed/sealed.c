/* What writing and reading sealed files share: quiet HDF5, its errors as ours, its types. */
#include "foundation/sealed/sealed.h"

#include "foundation/base/parse.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#if !defined(__BYTE_ORDER__) || __BYTE_ORDER__ != __ORDER_LITTLE_ENDIAN__
#error "elements are written as they lie in memory: little-endian machines only"
#endif

/* How the application has errors printed, while this thread has that switched off. */
typedef struct printing {
    bool off;
    H5E_auto2_t function;
    void *data;
} printing;
static _Thread_local printing outside;

static void switch_off(void)
{
    (void)H5Eget_auto2(H5E_DEFAULT, &outside.function, &outside.data);
    (void)H5Eset_auto2(H5E_DEFAULT, NULL, NULL);
}

cairn_quiet cairn_quiet_begin(void)
{
    cairn_quiet quiet = {.outermost = !outside.off};

    cairn_hdf5_begin();
    if (quiet.outermost) {
        switch_off();
        outside.off = true;
    }
    return quiet;
}

void cairn_quiet_end(cairn_quiet quiet)
{
    (void)H5Eclear2(H5E_DEFAULT);
    if (quiet.outermost) {
        (void)H5Eset_auto2(H5E_DEFAULT, outside.function, outside.data);
        outside.off = false;
    }
    cairn_hdf5_end();
}

/* Without threads HDF5 has one way of printing for all of them. */
unsigned cairn_quiet_pause(void)
{
    if (cairn_hdf5_is_for_threads()) {
        return 0;
    }
    if (outside.off) {
        (void)H5Eset_auto2(H5E_DEFAULT, outside.function, outside.data);
    }
    return cairn_hdf5_pause();
}

void cairn_quiet_resume(unsigned held)
{
    cairn_hdf5_resume(held);
    if (held > 0 && outside.off) {
        switch_off();
    }
}

typedef struct h5_story {
    char words[160];
    int error_number;
} h5_story;

static herr_t listen(unsigned index, const H5E_error2_t *entry, void *context)
{
    h5_story *story = context;
    const char *number = entry->desc != NULL ? strstr(entry->desc, "errno = ") : NULL;

    if (index == 0 && entry->desc != NULL) {
        (void)snprintf(story->words, sizeof story->words, "%s", entry->desc);
    }
    if (number != NULL && story->error_number == 0) {
        story->error_number = (int)cairn_leading_i64(number + strlen("errno = "), 0);
    }
    return 0;
}

cairn_status cairn_h5_fail(cairn_error *error, cairn_status otherwise, const char *path, const char *what)
{
    h5_story story = {"HDF5 says no more", 0};

    (void)H5Ewalk2(H5E_DEFAULT, H5E_WALK_UPWARD, listen, &story);
    (void)H5Eclear2(H5E_DEFAULT);
    if (story.error_number != 0) {
        return cairn_fail_errno(error, story.error_number, path, what);
    }
    return cairn_fail(error, otherwise, "%s: %s: %s", path, what, story.words);
}

hid_t cairn_h5_type(cairn_type type)
{
    switch (type) {
    case CAIRN_U8:
        return H5T_STD_U8LE;
    case CAIRN_I32:
        return H5T_STD_I32LE;
    case CAIRN_U32:
        return H5T_STD_U32LE;
    case CAIRN_I64:
        return H5T_STD_I64LE;
    case CAIRN_U64:
        return H5T_STD_U64LE;
    case CAIRN_F32:
        return H5T_IEEE_F32LE;
    case CAIRN_F64:
        return H5T_IEEE_F64LE;
    }
    return H5I_INVALID_HID;
}
