#include "foundation/rundir/input_files/places.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

typedef enum holder { USER, SYSTEM, FILE_OWNER } holder;

/* The first match counts. */
static const struct {
    const char *directory;
    holder holder;
} tops[] = {
    {"/usr/bin", SYSTEM},   {"/usr/sbin", SYSTEM},    {"/usr/lib", SYSTEM},     {"/usr/lib64", SYSTEM},
    {"/usr/share", SYSTEM}, {"/usr/libexec", SYSTEM}, {"/usr/include", SYSTEM}, {"/usr", FILE_OWNER},
    {"/bin", SYSTEM},       {"/sbin", SYSTEM},        {"/lib", SYSTEM},         {"/lib64", SYSTEM},
    {"/etc", SYSTEM},       {"/opt", FILE_OWNER},     {"/snap", SYSTEM},        {"/nix/store", SYSTEM},
    {"/run/media", USER},   {"/run", SYSTEM},         {"/var/spool", SYSTEM},   {"/var/cache", SYSTEM},
    {"/var/log", SYSTEM},   {"/var/lib", SYSTEM},     {"/sys", SYSTEM},
};

/* A container's programs often run in its root directory. */
static bool is_in_workdir(const char *workdir, const char *path)
{
    return workdir[1] != '\0' && cairn_path_is_within(path, workdir);
}

static bool is_of_cairn(const char *path)
{
    const char *const base = cairn_path_base(path);

    return strstr(path, "/libexec/cairn/") != NULL || cairn_starts_with(base, "libcairn") || strcmp(base, "cairn") == 0;
}

static holder holder_of(const char *path)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(tops); i++) {
        if (cairn_path_is_within(path, tops[i].directory)) {
            return tops[i].holder;
        }
    }
    return USER;
}

bool cairn_place_is_system(const char *workdir, const char *path)
{
    struct stat about;

    if (is_in_workdir(workdir, path)) {
        return false;
    }
    const holder found = is_of_cairn(path) ? SYSTEM : holder_of(path);

    if (found == FILE_OWNER) {
        return stat(path, &about) == 0 && about.st_uid != geteuid();
    }
    return found == SYSTEM;
}

bool cairn_place_is_package(const char *path)
{
    return strstr(path, "/site-packages/") != NULL || strstr(path, "/lib/python") != NULL;
}

/* Poetry and uv keep whole environments in ~/.cache. */
static bool has_part(const char *workdir, const char *path, const char *part)
{
    return strstr(path, part) != NULL && strstr(workdir, part) == NULL && !cairn_place_is_package(path);
}

bool cairn_place_is_of_tool(const char *workdir, const char *path)
{
    static const char *const parts[] = {"/.ccache/",  "/.nv/",        "/.triton/", "/.julia/compiled/", "/.julia/logs/",
                                        "/.lsbatch/", "/.Xauthority", "/.ssh/",    "/krb5cc_",          "/hsperfdata_"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(parts); i++) {
        if (has_part(workdir, path, parts[i])) {
            return true;
        }
    }
    return strstr(path, CAIRN_PYTHON_CACHE) != NULL;
}

bool cairn_place_is_cache(const char *workdir, const char *path)
{
    return cairn_place_is_of_tool(workdir, path) || has_part(workdir, path, "/.cache/") ||
           has_part(workdir, path, "/.git/");
}

bool cairn_place_is_temporary(const char *workdir, const char *path)
{
    if (is_in_workdir(workdir, path)) {
        return false;
    }
    return cairn_path_is_within(path, "/tmp") || cairn_path_is_within(path, "/var/tmp") ||
           cairn_path_is_within(path, "/dev/shm");
}

const char *cairn_place_source_of(const char *path, char source[static CAIRN_PATH_BYTES])
{
    const char *const base = cairn_path_base(path);
    const size_t directory = (size_t)(base - path);

    if (directory < strlen(CAIRN_PYTHON_CACHE) ||
        !cairn_starts_with(base - strlen(CAIRN_PYTHON_CACHE), CAIRN_PYTHON_CACHE)) {
        return path;
    }
    (void)cairn_path_format(source, NULL, "%.*s/%.*s.py", (int)(directory - strlen(CAIRN_PYTHON_CACHE)), path,
                            (int)strcspn(base, "."), base);
    return source;
}

/* Open MPI calls its session directory ompi.HOST.UID. */
bool cairn_place_names_session(const char *name, size_t length)
{
    char end[16];

    if (length <= strlen("ompi.") || !cairn_starts_with(name, "ompi.")) {
        return false;
    }
    const size_t bytes = (size_t)snprintf(end, sizeof end, ".%u", (unsigned)geteuid());

    return bytes < length && memcmp(name + length - bytes, end, bytes) == 0;
}

bool cairn_place_is_in_session(const char *path)
{
    for (const char *at = path; at != NULL; at = strchr(at + 1, '/')) {
        if (cairn_place_names_session(at + 1, strcspn(at + 1, "/"))) {
            return true;
        }
    }
    return false;
}
