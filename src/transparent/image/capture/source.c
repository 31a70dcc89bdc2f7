/* The image of a stopped tree as a source of bytes. Its metadata is in memory, and its bulk is read
 * from the tree when it is asked for. */
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "transparent/image/capture/parts.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <sys/shm.h>

#define KERNEL_FLAG_EXITING 4 /* PF_EXITING */

/* ---------------------------------------------------------------- making it */

void cairn_capture_piece(cairn_image_capture *capture, cairn_image_section section, cairn_capture_origin origin,
                         uint32_t index, uint64_t from, uint64_t bytes)
{
    cairn_pack *pieces = &capture->sections[section];
    cairn_image_piece *last = cairn_capture_last(pieces, sizeof *last);

    if (last != NULL && last->origin == origin && last->index == index && last->from + last->bytes == from) {
        last->bytes += bytes;
    } else if (bytes > 0) {
        cairn_pack_bytes(pieces, &(cairn_image_piece){.from = from, .bytes = bytes, .origin = origin, .index = index},
                         sizeof *last);
    }
}

static bool add_pieces(cairn_tree_image *image, const cairn_pack *pieces, uint64_t *bytes)
{
    const size_t count = pieces->bytes / sizeof *image->pieces;

    if (!cairn_pack_ok(pieces) || !CAIRN_RESIZE(image->pieces, image->piece_count + count)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        cairn_image_piece *piece = &image->pieces[image->piece_count++];

        memcpy(piece, pieces->data + (i * sizeof *piece), sizeof *piece);
        piece->offset = image->bytes;
        image->bytes += piece->bytes;
        *bytes += piece->bytes;
    }
    return true;
}

cairn_tree_image *cairn_capture_image(const cairn_image_capture *capture)
{
    const bool has_containers = capture->sections[CAIRN_SECTION_TREE].bytes > sizeof(cairn_image_tree);
    cairn_image_header header = {.version = has_containers ? CAIRN_IMAGE_VERSION : 3,
                                 .machine = cairn_image_this_machine()};
    cairn_tree_image *image = calloc(1, sizeof *image);
    uint64_t offsets[CAIRN_SECTIONS] = {0};
    bool ok = image != NULL;

    memcpy(header.magic, CAIRN_IMAGE_MAGIC, sizeof header.magic);
    for (size_t i = 0; ok && i < CAIRN_SECTIONS; i++) {
        const cairn_image_section section = cairn_image_section_at(header.version, i);

        if (cairn_image_is_bulk(section)) {
            ok = add_pieces(image, &capture->sections[section], &header.bytes[section]);
        } else {
            header.bytes[section] = capture->sections[section].bytes;
            ok = cairn_pack_ok(&capture->sections[section]);
        }
    }
    const uint64_t bytes = ok ? cairn_image_layout(&header, offsets) : 0;
    if (bytes == 0 || (image->head = calloc(1, bytes - image->bytes)) == NULL) {
        cairn_tree_image_free(image);
        return NULL;
    }
    image->head_bytes = bytes - image->bytes;
    image->bytes = bytes;
    memcpy(image->head, &header, sizeof header);
    for (cairn_image_section i = 0; i < CAIRN_SECTIONS; i++) {
        if (!cairn_image_is_bulk(i) && header.bytes[i] > 0) {
            memcpy(image->head + offsets[i], capture->sections[i].data, header.bytes[i]);
        }
    }
    return image;
}

uint64_t cairn_tree_image_bytes(const cairn_tree_image *image)
{
    return image->bytes;
}

void cairn_tree_image_free(cairn_tree_image *image)
{
    if (image == NULL) {
        return;
    }
    cairn_tree_lock();
    if (image->tree != NULL) {
        image->tree->image_link = NULL;
    }
    cairn_tree_unlock();
    free(image->head);
    free(image->pieces);
    free(image);
}

/* ---------------------------------------------------------------- reading it */

/* It also is not if it has been killed and has yet to end, or if another has taken its id. */
static bool is_alive(const cairn_tree_process *process)
{
    cairn_tree_stat stat;

    return cairn_tree_read_stat(process->live, &stat) && stat.fields[CAIRN_STAT_STARTED] == process->started &&
           (stat.fields[CAIRN_STAT_FLAGS] & KERNEL_FLAG_EXITING) == 0 &&
           (stat.fields[CAIRN_STAT_PENDING] >> (SIGKILL - 1) & 1) == 0;
}

/* What was read before this has succeeded is what these processes had when they stopped. */
static cairn_status check_alive(const cairn_tree *tree, size_t first, size_t end, cairn_error *error)
{
    for (size_t i = first; i < end; i++) {
        if (!tree->processes[i].is_zombie && !is_alive(&tree->processes[i])) {
            return cairn_capture_fail_death(i, error);
        }
    }
    return CAIRN_OK;
}

/* The part of the bulk that a view still lacks. */
typedef struct request {
    const cairn_image_piece *piece; /* the one that has `offset` */
    uint64_t offset, end;
    unsigned char *into;
} request;

/* Returns what the request needs of its next piece, as a range of that piece's origin. */
static struct iovec take_piece(request *left)
{
    const cairn_image_piece *piece = left->piece++;
    const uint64_t end = piece->offset + piece->bytes < left->end ? piece->offset + piece->bytes : left->end;
    const struct iovec range = {(void *)(piece->from + (left->offset - piece->offset)), end - left->offset};

    left->offset = end;
    left->into += range.iov_len;
    return range;
}

/* Takes as many pieces of one process as one system call can read. */
static cairn_status read_memory(cairn_tree *tree, request *left, cairn_error *error)
{
    const cairn_image_piece *first = left->piece;
    unsigned char *into = left->into;
    struct iovec ranges[IOV_MAX];
    size_t count = 0;

    while (count < IOV_MAX && left->offset < left->end && left->piece->origin == first->origin &&
           left->piece->index == first->index) {
        ranges[count++] = take_piece(left);
    }
    return cairn_tree_read_ranges(tree, first->index, into, ranges, count)
               ? CAIRN_OK
               : cairn_tree_fail_reading(tree, first->index, "memory", error);
}

/* The segment is not kept attached, because the program would count that. */
static cairn_status read_segment(int id, uint64_t offset, void *into, size_t bytes, cairn_error *error)
{
    const unsigned char *memory = shmat(id, NULL, SHM_RDONLY);

    if ((intptr_t)memory == -1) {
        return cairn_fail(error, CAIRN_E_AGAIN, "cannot read System V shared memory (id %d): %s", id, strerror(errno));
    }
    memcpy(into, memory + offset, bytes);
    (void)shmdt(memory);
    return CAIRN_OK;
}

static cairn_status read_piece(cairn_tree *tree, request *left, cairn_error *error)
{
    const cairn_image_piece *piece = left->piece;
    unsigned char *into = left->into;
    cairn_error why;

    if (piece->origin == CAIRN_ORIGIN_PRIVATE || piece->origin == CAIRN_ORIGIN_OBJECT) {
        return read_memory(tree, left, error);
    }
    const struct iovec range = take_piece(left);
    if (piece->origin == CAIRN_ORIGIN_FORKED) {
        return cairn_tree_read_forked(tree, piece->index, into, (uint64_t)range.iov_base, range.iov_len)
                   ? CAIRN_OK
                   : cairn_tree_fail_reading(tree, piece->index, "memory", error);
    }
    if (piece->origin == CAIRN_ORIGIN_SEGMENT) {
        return read_segment((int)piece->index, (uint64_t)range.iov_base, into, range.iov_len, error);
    }
    if (piece->origin == CAIRN_ORIGIN_PADDING) {
        memset(into, 0, range.iov_len);
    } else if (cairn_read_at(tree->unnamed[piece->index], into, range.iov_len, (uint64_t)range.iov_base,
                             "a deleted file of the program", &why) != CAIRN_OK) {
        return cairn_fail(error, CAIRN_E_STATE, "%s", why.text);
    }
    return CAIRN_OK;
}

static const cairn_image_piece *find_piece(const cairn_tree_image *image, uint64_t offset)
{
    size_t low = 0;

    for (size_t high = image->piece_count; high - low > 1;) {
        const size_t middle = low + ((high - low) / 2);

        *(image->pieces[middle].offset <= offset ? &low : &high) = middle;
    }
    return &image->pieces[low];
}

/* A process that is killed changes shared memory as it ends: the kernel marks its robust mutexes.
 * So after anything that is shared, all processes are checked. */
static cairn_status read_bulk(cairn_tree *tree, request left, cairn_error *error)
{
    cairn_status status = CAIRN_OK;
    size_t first = tree->process_count;
    size_t end = 0;

    while (status == CAIRN_OK && left.offset < left.end) {
        const bool is_private = left.piece->origin <= CAIRN_ORIGIN_FORKED;
        const size_t index = left.piece->index;

        first = !is_private ? 0 : index < first ? index : first;
        end = !is_private ? tree->process_count : index >= end ? index + 1 : end;
        status = read_piece(tree, &left, error);
    }
    const cairn_status alive = check_alive(tree, first, end, error);
    return alive != CAIRN_OK ? alive : status;
}

static const void *view(void *context, uint64_t offset, size_t bytes, void *buffer, cairn_error *error)
{
    const cairn_tree_image *image = context;
    const uint64_t head_left = offset < image->head_bytes ? image->head_bytes - offset : 0;
    const size_t of_head = bytes < head_left ? bytes : head_left;
    cairn_status status = CAIRN_OK;

    if (offset > image->bytes || bytes > image->bytes - offset) {
        (void)cairn_fail(error, CAIRN_E_INVALID, "a read behind the end of the program's image");
        return NULL;
    }
    if (of_head > 0) {
        memcpy(buffer, image->head + offset, of_head);
    }
    if (of_head < bytes) {
        const uint64_t start = offset + of_head - image->head_bytes;
        const request all = {find_piece(image, start), start, start + bytes - of_head,
                             (unsigned char *)buffer + of_head};

        cairn_tree_lock();
        status = image->tree != NULL
                     ? read_bulk(image->tree, all, error)
                     : cairn_fail(error, CAIRN_E_PEER, "the program has continued or ended before it was saved");
        cairn_tree_unlock();
    }
    return status == CAIRN_OK ? buffer : NULL;
}

cairn_byte_source cairn_tree_image_source(cairn_tree_image *image)
{
    return (cairn_byte_source){.view = view, .context = image};
}
