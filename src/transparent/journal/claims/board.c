/* The *board* is where all parts of a job script see each other's claims (core/claims.h). The parts
 * run on different hosts and share only DIR, so a claim is a name in a directory there:
 *
 *   RUNDIR_CLAIMS/BUCKET/KEY.MODE.PART.RANK.LABEL
 *
 * KEY is the digest of the claimed path, and chooses one of the buckets. MODE is a letter, in upper
 * case for a wish. The name is a hard link of the part's *anchor*, an empty file, so it takes no
 * inode. No name ever stands for another claim, so any part may remove one that is over.
 *
 * A rank lists the claims of a path, adds its own, and lists them again. Of two parts, at least one
 * then sees the other, without any lock. That holds on NFS too, since a client lists a directory
 * anew when it has created a name there.
 *
 * The directory RUNDIR_CLAIMS/part-N has the anchor of part N, and the notes that others leave for
 * its rollback. A note is a file NOTE.LABEL.KEY that contains the path. A *cut mark* is an empty
 * file of the same form, whose time is that of the part's cut.
 *
 * Part 0 is the script. LABEL is the number of the part's last cut before the claim. A *wish* is a
 * claim that still waits, and has the time at which it began as its label. */
#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "transparent/journal/claims/sharing.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <unistd.h>

#define BUCKETS    1024
#define KEY_DIGITS 16

/* The letters of the modes, in the order of jn_claim_mode: for claims, and for wishes. */
static const char letters[2][JN_CLAIM_MODES + 1] = {"prawoimy", "PRAWOIMY"};
static const char *const note_names[JN_NOTES + 1] = {"appended", "changed", "grown", "seen", "mixed", "cut"};

static const char *bucket_of(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint64_t key)
{
    (void)cairn_path_format(path, NULL, "%s/%03x", sharing->claims, (unsigned)(key % BUCKETS));
    return path;
}

static const char *path_of(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, const jn_claim *claim)
{
    (void)cairn_path_format(path, NULL, "%s/%03x/%016" PRIx64 ".%c.%" PRIu32 ".%" PRIu32 ".%" PRIu64, sharing->claims,
                            (unsigned)(claim->key % BUCKETS), claim->key, letters[claim->is_wish][claim->mode],
                            claim->part, claim->rank, claim->label);
    return path;
}

/* Takes a dot and the number after it. */
static bool take_field(const char **name, uint32_t *number)
{
    return cairn_take_text(name, ".") && cairn_take_u32(name, number);
}

static bool parse_claim(const char *name, jn_claim *claim)
{
    if (!cairn_take_hex(&name, &claim->key) || !cairn_take_text(&name, ".") || *name == '\0') {
        return false;
    }
    claim->is_wish = strchr(letters[1], *name) != NULL;
    const char *letter = strchr(letters[claim->is_wish], *name++);

    if (letter == NULL) {
        return false;
    }
    claim->mode = (jn_claim_mode)(letter - letters[claim->is_wish]);
    if (!take_field(&name, &claim->part) || !take_field(&name, &claim->rank)) {
        return false;
    }
    return cairn_take_text(&name, ".") && cairn_take_u64(&name, &claim->label) && *name == '\0';
}

static int list(void *context, uint64_t key, const jn_claim **claims, size_t *count)
{
    jn_sharing *sharing = context;
    char path[CAIRN_PATH_BYTES];
    char start[KEY_DIGITS + 1];
    cairn_dir dir = cairn_dir_open(bucket_of(path, sharing, key));
    int failure = 0;
    jn_claim claim;

    (void)snprintf(start, sizeof start, "%016" PRIx64, key);
    sharing->round++; /* parts.c must read the other parts' states anew */
    *count = 0;
    while (failure == 0 && cairn_dir_next(&dir)) {
        if (strncmp(dir.name, start, KEY_DIGITS) != 0 || !parse_claim(dir.name, &claim)) {
            continue;
        }
        if (CAIRN_RESERVE(sharing->listed, sharing->listed_capacity, *count + 1)) {
            sharing->listed[(*count)++] = claim;
        } else {
            failure = ENOMEM;
        }
    }
    cairn_dir_close(&dir);
    *claims = sharing->listed;
    if (failure != 0) {
        return failure;
    }
    return dir.error == ENOENT ? 0 : dir.error; /* a bucket is made by its first claim */
}

int jn_touch(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    const int failure = fd < 0 || futimens(fd, NULL) != 0 ? errno : 0;

    cairn_close(&fd);
    return failure;
}

uint64_t jn_time_of(const char *path)
{
    struct statx about;

    if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_FORCE_SYNC, STATX_MTIME, &about) != 0) {
        return 0;
    }
    return ((uint64_t)about.stx_mtime.tv_sec * JN_SECOND) + about.stx_mtime.tv_nsec;
}

/* The anchor's time tells a rollback until when the part has read files (sharing.h). */
void jn_date_anchor(jn_sharing *sharing)
{
    const double now = cairn_monotonic();

    if (now >= sharing->next_dating) {
        (void)utimensat(AT_FDCWD, sharing->anchor, NULL, 0);
        sharing->next_dating = now + fmax(JN_DATING_SECONDS, JN_DATING_SHARE * (now - sharing->cut_at));
    }
}

static int add(void *context, const jn_claim *claim)
{
    jn_sharing *sharing = context;
    char path[CAIRN_PATH_BYTES];
    char bucket[CAIRN_PATH_BYTES];
    bool is_made = link(sharing->anchor, path_of(path, sharing, claim)) == 0 || errno == EEXIST;

    if (!is_made && errno == ENOENT && (mkdir(bucket_of(bucket, sharing, claim->key), 0700) == 0 || errno == EEXIST)) {
        is_made = link(sharing->anchor, path) == 0 || errno == EEXIST;
    }
    if (is_made) {
        jn_date_anchor(sharing);
        return 0;
    }
    /* The file system has no hard links, or no more for that file. Or the anchor is missing. */
    (void)jn_touch(sharing->anchor);
    return jn_touch(path);
}

static void remove_claim(void *context, const jn_claim *claim)
{
    char path[CAIRN_PATH_BYTES];

    (void)unlink(path_of(path, context, claim));
}

int jn_each_claim(const jn_sharing *sharing, int (*each)(void *context, const jn_claim *claim), void *context)
{
    char path[CAIRN_PATH_BYTES];
    int failure = 0;
    jn_claim claim;

    CAIRN_DIR_EACH(bucket, sharing->claims) {
        if (strlen(bucket.name) != 3) {
            continue;
        }
        CAIRN_DIR_EACH(entry, cairn_path_join(path, sharing->claims, bucket.name)) {
            if (failure == 0 && parse_claim(entry.name, &claim)) {
                failure = each(context, &claim);
            }
        }
    }
    return failure;
}

/* ---------------------------------------------------------------- notes */

const char *jn_part_notes(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint32_t part)
{
    (void)cairn_path_format(path, NULL, "%s/part-%" PRIu32, sharing->claims, part);
    return path;
}

static const char *note_path(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, const jn_claim *of,
                             jn_note note)
{
    (void)cairn_path_format(path, NULL, "%s/%s.%" PRIu64 ".%" PRIx64, jn_part_notes(path, sharing, of->part),
                            note_names[note], of->label, of->key);
    return path;
}

const char *jn_cut_mark(char path[static CAIRN_PATH_BYTES], const jn_sharing *sharing, uint32_t part, uint64_t label)
{
    return note_path(path, sharing, &(jn_claim){.part = part, .label = label}, JN_NOTES);
}

bool jn_parse_note(const char *name, jn_note *note, uint64_t *label, uint64_t *key)
{
    for (*note = 0; *note <= JN_NOTES; ++*note) {
        if (cairn_take_text(&name, note_names[*note])) {
            return cairn_take_text(&name, ".") && cairn_take_u64(&name, label) && cairn_take_text(&name, ".") &&
                   cairn_take_hex(&name, key);
        }
    }
    return false;
}

/* Leaves a note for the part that has the claim `of`. Its directory is gone if that part has just
 * ended. The text is the path, and a note counts even if the disk has no space for that. The claim
 * of a directory covers all files in it, but each one that was seen needs a note of its own. */
static int put_note(void *context, const jn_claim *of, jn_note note, const char *about)
{
    const size_t length = strlen(about);
    char path[CAIRN_PATH_BYTES];
    jn_claim named = *of;

    if (note == JN_NOTE_SEEN) {
        named.key = cairn_digest_of(about, length).low;
    }
    int fd = open(note_path(path, context, &named, note), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0) {
        return errno == EEXIST || errno == ENOENT || errno == ESTALE ? 0 : errno;
    }
    (void)!write(fd, about, length);
    cairn_close(&fd);
    return 0;
}

void jn_stored_path(const char *directory, const char *name, const char *otherwise, char *text, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];
    const ssize_t length = readlink(cairn_path_join(path, directory, name), text, capacity - 1);

    if (length > 0) {
        text[length] = '\0';
    } else if (cairn_file_read_start(path, text, capacity) <= 0) {
        (void)snprintf(text, capacity, "%s", otherwise);
    }
}

static uint64_t digest(const void *data, size_t bytes)
{
    return cairn_digest_of(data, bytes).low;
}

void jn_board_init(jn_sharing *sharing)
{
    sharing->board = (jn_board){
        .context = sharing, .digest = digest, .list = list, .add = add, .remove = remove_claim, .note = put_note};
}
