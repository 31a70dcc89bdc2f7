/* Where the files of a plan are: places, hosts, and which of several copies is to be believed. */
#include "extras/scan/plan/plan_parts.h"

#include "extras/scan/table/shard.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/path.h"
#include "foundation/sealed/seal.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { END_BYTES = 1 << 16 };

cairn_status plan_join(char path[PATH_BYTES_MAX], const char *folder, const char *name, cairn_error *error)
{
    return cairn_path_format(path, error, "%s%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/", name);
}

/* n1 is n1.cluster. */
static bool is_this_host(const char *name, size_t bytes)
{
    char own[CAIRN_HOST_NAME_BYTES];
    const char *dot = memchr(name, '.', bytes);

    if (cairn_host_name(own)[0] == '\0') {
        return false;
    }
    if (strlen(own) == bytes && memcmp(own, name, bytes) == 0) {
        return true;
    }
    if (dot != NULL && strchr(own, '.') != NULL) {
        return false; /* both are whole names, of two hosts */
    }
    bytes = dot == NULL ? bytes : (size_t)(dot - name);
    return strcspn(own, ".") == bytes && memcmp(own, name, bytes) == 0;
}

cairn_place_is cairn_place_parse(const char *replica, const char **folder)
{
    size_t bytes = strcspn(replica, ":/");

    *folder = replica;
    if (bytes == 0 || replica[bytes] != ':') {
        return CAIRN_PLACE_SHARED;
    }
    *folder = replica + bytes + 1;
    return is_this_host(replica, bytes) ? CAIRN_PLACE_NEAR : CAIRN_PLACE_FAR;
}

cairn_place_is cairn_plan_place_is(const cairn_plan *plan, uint32_t place)
{
    const char *folder;

    return place == 0 ? CAIRN_PLACE_SHARED : cairn_place_parse(plan->replica[place - 1], &folder);
}

bool cairn_plan_has_hosts(const cairn_plan *plan)
{
    bool has = false;

    for (uint32_t i = 1; i < cairn_plan_places(plan); i++) {
        has = has || cairn_plan_place_is(plan, i) != CAIRN_PLACE_SHARED;
    }
    return has;
}

const char *plan_folder_here(const cairn_plan *plan, uint32_t replica)
{
    const char *folder;

    return cairn_place_parse(plan->replica[replica], &folder) == CAIRN_PLACE_FAR ? NULL : folder;
}

uint32_t cairn_plan_places(const cairn_plan *plan)
{
    return 1 + plan->replica_count;
}

void cairn_plan_place(const cairn_plan *plan, uint32_t file, uint32_t place, char path[CAIRN_PLAN_PATH_BYTES])
{
    const char *own = plan->files[file].path;

    if (place == 0) {
        (void)cairn_path_format(path, NULL, "%s", own);
    } else {
        const char *folder;

        (void)cairn_place_parse(plan->replica[place - 1], &folder);
        (void)cairn_path_join(path, folder, cairn_path_base(own));
    }
}

cairn_status cairn_plan_read(int fd, void *to, size_t bytes, uint64_t offset, const char *path, cairn_error *error)
{
    cairn_status status = cairn_read_at(fd, to, bytes, offset, path, error);

    return status == CAIRN_E_CORRUPT ? cairn_fail(error, CAIRN_E_MISMATCH, "%s: became shorter while it was read", path)
                                     : status;
}

cairn_status plan_read_sample(int fd, void *to, size_t bytes, uint64_t offset, const char *path, cairn_error *error)
{
    const ssize_t got = cairn_pread_all(fd, to, bytes, offset);

    return got == (ssize_t)bytes ? CAIRN_OK
                                 : cairn_fail(error, got < 0 ? cairn_errno_status(errno) : CAIRN_E_IO, "%s: %s", path,
                                              got < 0 ? strerror(errno) : "became shorter while it was read");
}

static cairn_status digest_ends(int fd, uint64_t bytes, const char *path, cairn_digest *ends, cairn_error *error)
{
    size_t one = bytes < END_BYTES ? (size_t)bytes : (size_t)END_BYTES;
    char *both = malloc(2 * (size_t)END_BYTES);
    cairn_status status = both == NULL ? cairn_fail(error, CAIRN_E_NOMEM, "%s: sample", path) : CAIRN_OK;

    for (int end = 0; end < 2 && status == CAIRN_OK; end++) {
        status = plan_read_sample(fd, both + (size_t)end * one, one, end == 0 ? 0 : bytes - one, path, error);
    }
    if (status == CAIRN_OK) {
        *ends = cairn_digest_of(both, 2 * one);
    }
    free(both);
    return status;
}

cairn_status cairn_plan_ends(const cairn_plan_file *file, int fd, const char *path, cairn_digest *ends,
                             cairn_error *error)
{
    cairn_part_seal seal;

    if (!file->sealed) {
        return digest_ends(fd, file->bytes, path, ends, error);
    }
    cairn_status status = cairn_seal_read(fd, path, CAIRN_SEALED_SHARD, &seal, error);
    if (status == CAIRN_OK) {
        *ends = seal.digest;
    }
    return status;
}

cairn_status plan_check_sealed(const cairn_plan_file *file, int fd, uint64_t bytes, const char *path,
                               cairn_error *error)
{
    cairn_digest ends;

    if (cairn_shard_check_version(fd, path, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    if (bytes != file->bytes) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: has %llu bytes, but the catalogue says %llu", path,
                          (unsigned long long)bytes, (unsigned long long)file->bytes);
    }
    cairn_status status = cairn_plan_ends(file, fd, path, &ends, error);
    if (status == CAIRN_E_CORRUPT) { /* it is not what was asked for */
        error->status = status = CAIRN_E_MISMATCH;
    }
    return status == CAIRN_OK && !cairn_digest_equal(ends, file->ends)
               ? cairn_fail(error, CAIRN_E_MISMATCH, "%s: is not the shard that the catalogue names", path)
               : status;
}

/* What a file is like in each of its places. */
typedef struct places {
    bool there[1 + CAIRN_REPLICAS_MAX];
    uint64_t bytes[1 + CAIRN_REPLICAS_MAX];
    cairn_digest ends[1 + CAIRN_REPLICAS_MAX];
} places;

/* Of a sealed file only what is as the catalogue says counts. */
static cairn_status measure(const cairn_plan *plan, uint32_t index, uint32_t place, places *p, cairn_error *error)
{
    cairn_plan_file file = plan->files[index];
    char path[PATH_BYTES_MAX];
    struct stat about;
    cairn_status status;
    int fd;

    cairn_plan_place(plan, index, place, path);
    if (cairn_plan_place_is(plan, place) == CAIRN_PLACE_FAR) {
        return cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: on another host", path);
    }
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &about) != 0 || !S_ISREG(about.st_mode)) {
        status = cairn_fail(error, fd < 0 ? cairn_errno_status(errno) : CAIRN_E_INVALID, "%s: %s", path,
                            fd < 0 ? strerror(errno) : "is not a regular file");
    } else {
        p->bytes[place] = (uint64_t)about.st_size;
        p->ends[place] = file.ends;
        if (file.sealed) {
            status = plan_check_sealed(&file, fd, p->bytes[place], path, error);
        } else {
            file.bytes = p->bytes[place];
            status = cairn_plan_ends(&file, fd, path, &p->ends[place], error);
        }
        p->there[place] = status == CAIRN_OK;
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return status;
}

/* A compressed file says itself whether it is whole: all of it is read. */
static bool is_whole(const cairn_plan *plan, uint32_t file, uint32_t place, char *piece)
{
    char path[PATH_BYTES_MAX];
    cairn_error error;
    cairn_compressed *compressed = NULL;
    cairn_compression compression;
    ssize_t head;
    size_t got = CAIRN_SAMPLE_BYTES;
    bool whole = true;
    int fd;

    cairn_plan_place(plan, file, place, path);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    head = fd < 0 ? -1 : pread(fd, piece, CAIRN_SAMPLE_BYTES, 0);
    compression = head < 0 ? CAIRN_NOT_COMPRESSED : cairn_compression_of(piece, (size_t)head);
    if (compression != CAIRN_NOT_COMPRESSED && compression != CAIRN_HDF5 &&
        cairn_compressed_open(&compressed, compression, NULL) == CAIRN_OK) {
        while (whole && got == CAIRN_SAMPLE_BYTES) {
            whole = cairn_compressed_read(compressed, fd, path, piece, CAIRN_SAMPLE_BYTES, &got, &error) == CAIRN_OK;
        }
    }
    cairn_compressed_close(compressed);
    if (fd >= 0) {
        (void)close(fd);
    }
    return whole;
}

static bool agree(const places *p, uint32_t a, uint32_t b)
{
    return p->there[a] && p->there[b] && p->bytes[a] == p->bytes[b] && cairn_digest_equal(p->ends[a], p->ends[b]);
}

/* The one with which most of the places agree, itself too. Is that more than half of them? Else
 * *other differs. */
static bool find_majority(const places *p, uint32_t count, uint32_t *chosen, uint32_t *other)
{
    uint32_t there = 0, best = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t same = 0;
        for (uint32_t k = 0; k < count; k++) {
            same += agree(p, i, k);
        }
        there += p->there[i];
        *chosen = same > best ? i : *chosen;
        best = same > best ? same : best;
    }
    for (uint32_t k = 0; k < count; k++) {
        *other = p->there[k] && !agree(p, *chosen, k) ? k : *other;
    }
    return 2 * best > there;
}

/* The place to go by: where they differ the one that most of them agree with. If there is none,
 * compressed files that are damaged do not count; and then nobody can tell which of them is
 * right. */
cairn_status plan_choose_place(const cairn_plan *plan, uint32_t file, char *piece, uint32_t *chosen, cairn_error *error)
{
    char paths[2][PATH_BYTES_MAX];
    uint32_t count = cairn_plan_places(plan), there = 0, other = 0;
    cairn_error first = {CAIRN_OK, ""};
    places p = {{false}, {0}, {{0, 0}}};

    for (uint32_t i = 0; i < count; i++) {
        cairn_status status = measure(plan, file, i, &p, error);
        if (status == CAIRN_E_NOMEM) {
            return status;
        }
        first = i == 0 && status != CAIRN_OK ? *error : first;
        there += p.there[i];
    }
    if (there == 0) {
        *error = first;
        return cairn_wrap(error, first.status, "no replica has it");
    }
    if (find_majority(&p, count, chosen, &other)) {
        return CAIRN_OK;
    }
    for (uint32_t i = 0; i < count; i++) {
        p.there[i] = p.there[i] && is_whole(plan, file, i, piece);
    }
    if (find_majority(&p, count, chosen, &other)) {
        return CAIRN_OK;
    }
    cairn_plan_place(plan, file, *chosen, paths[0]);
    cairn_plan_place(plan, file, other, paths[1]);
    return cairn_fail(error, CAIRN_E_INVALID, "%.1000s and %.1000s are different files: which one is right?", paths[0],
                      paths[1]);
}
