/* Finds the pages that processes still share after a fork, so that each is saved once, and plans
 * when a restore loads them. Page frame numbers need a privilege, so pages count as one if they are
 * not exclusive, and have the same address and digest. */
#include "foundation/base/array.h"
#include "transparent/image/capture/parts.h"

#define READ_PAGES 32 /* at a time; they stay in the processor's cache */
#define NONE       CAIRN_IMAGE_NONE

/* A process, in the order of depth first, in which a restore creates them. Its position in that
 * order is its place. */
typedef struct member {
    uint32_t process;
    uint32_t parent, end; /* places; `end` is behind its last descendant */
} member;

typedef struct distinct_page {
    cairn_digest digest;
    uint64_t address;
    uint32_t process, mapping;    /* where it was found first */
    uint32_t first, second, last; /* the places of the processes that have it */
    uint32_t position;            /* in the section INHERITED, or NONE */
} distinct_page;

typedef struct search {
    cairn_image_capture *capture;
    member *members;
    uint32_t *places; /* by process */
    distinct_page *pages;
    uint32_t page_count, page_capacity;
    uint32_t *slots; /* a hash table of indexes in `pages`, plus 1 */
    size_t slot_count;
    unsigned char *buffer;
    /* What is being rewritten. */
    uint32_t process, mapping_index;
    cairn_image_mapping *mapping;
} search;

static cairn_status no_memory(const search *s)
{
    (void)cairn_fail(s->capture->error, CAIRN_E_NOMEM, "no memory to list the program's pages");
    return CAIRN_E_NOMEM;
}

/* Lets a function add new runs in place of each of the old ones. */
static cairn_status rewrite_runs(search *s, cairn_status (*rewrite)(search *, const cairn_image_run *))
{
    cairn_pack *sections = s->capture->sections;
    const cairn_image_process *processes = (const void *)sections[CAIRN_SECTION_PROCESSES].data;
    cairn_image_run *old = (void *)sections[CAIRN_SECTION_RUNS].data;
    cairn_status status = CAIRN_OK;
    size_t next = 0;

    sections[CAIRN_SECTION_RUNS] = (cairn_pack){0};
    s->mapping = (void *)sections[CAIRN_SECTION_MAPPINGS].data;
    s->mapping_index = 0;
    for (s->process = 0; s->process < s->capture->tree->process_count; s->process++) {
        for (uint32_t i = 0; i < processes[s->process].mapping_count; i++, s->mapping++, s->mapping_index++) {
            const size_t end = next + s->mapping->run_count;

            s->mapping->run_count = 0;
            for (; next < end && status == CAIRN_OK; next++) {
                status = rewrite(s, &old[next]);
            }
        }
    }
    free(old);
    return status != CAIRN_OK || cairn_pack_ok(&sections[CAIRN_SECTION_RUNS]) ? status : no_memory(s);
}

/* ---------------------------------------------------------------- comparing */

/* A parent comes before its children in the tree's list too. */
static bool order_members(search *s)
{
    const cairn_tree *tree = s->capture->tree;
    uint32_t *descendants = calloc(tree->process_count, sizeof *descendants);
    uint32_t top_end = 0;

    s->members = calloc(tree->process_count, sizeof *s->members);
    s->places = calloc(tree->process_count, sizeof *s->places);
    const bool ok = descendants != NULL && s->members != NULL && s->places != NULL;
    for (size_t i = tree->process_count; ok && i-- > 0;) {
        if (tree->processes[i].parent != CAIRN_TREE_NONE) {
            descendants[tree->processes[i].parent] += descendants[i] + 1;
        }
    }
    for (uint32_t i = 0; ok && i < tree->process_count; i++) {
        const uint32_t parent =
            tree->processes[i].parent != CAIRN_TREE_NONE ? s->places[tree->processes[i].parent] : NONE;
        uint32_t *end = parent != NONE ? &s->members[parent].end : &top_end;

        s->places[i] = *end;
        s->members[*end] = (member){i, parent, *end + 1};
        *end += descendants[i] + 1;
    }
    free(descendants);
    return ok;
}

static uint32_t *find_slot(const search *s, cairn_digest digest, uint64_t address)
{
    for (size_t at = digest.low + (address / CAIRN_PAGE_BYTES * UINT64_C(0x9e3779b97f4a7c15));; at++) {
        uint32_t *slot = &s->slots[at & (s->slot_count - 1)];

        if (*slot == 0 ||
            (s->pages[*slot - 1].address == address && cairn_digest_equal(s->pages[*slot - 1].digest, digest))) {
            return slot;
        }
    }
}

static bool reserve_page(search *s)
{
    if (!CAIRN_RESERVE(s->pages, s->page_capacity, (size_t)s->page_count + 1)) {
        return false;
    }
    if (s->page_count < s->slot_count / 2) {
        return true;
    }
    free(s->slots);
    s->slot_count = s->slot_count > 0 ? 2 * s->slot_count : 1024;
    s->slots = calloc(s->slot_count, sizeof *s->slots);
    for (uint32_t i = 0; s->slots != NULL && i < s->page_count; i++) {
        *find_slot(s, s->pages[i].digest, s->pages[i].address) = i + 1;
    }
    return s->slots != NULL;
}

/* Adds a run whose offset stands for the page's index, until its position is known. */
static bool add_page(search *s, uint64_t address, const unsigned char *contents)
{
    const cairn_digest digest = cairn_digest_of(contents, CAIRN_PAGE_BYTES);
    const uint32_t place = s->places[s->process];

    if (!reserve_page(s)) {
        return false;
    }
    uint32_t *slot = find_slot(s, digest, address);
    if (*slot == 0) {
        s->pages[s->page_count] = (distinct_page){digest, address, s->process, s->mapping_index, NONE, NONE, 0, NONE};
        *slot = ++s->page_count;
    }
    distinct_page *page = &s->pages[*slot - 1];
    page->second = place < page->first ? page->first : place < page->second ? place : page->second;
    page->first = place < page->first ? place : page->first;
    page->last = place > page->last ? place : page->last;
    cairn_capture_run(s->capture, s->mapping,
                      cairn_inherited_run(address, CAIRN_PAGE_BYTES, (*slot - 1) * CAIRN_PAGE_BYTES));
    return true;
}

/* The kernel's page of zeros is not exclusive either, and only its contents tell it before Linux
 * 6.7. */
static cairn_status compare_run(search *s, const cairn_image_run *run)
{
    const bool has_file = cairn_mapping_is_private_file(s->mapping->kind);

    if (run->contents != CAIRN_RUN_NOT_EXCLUSIVE) {
        cairn_capture_run(s->capture, s->mapping, *run);
        return CAIRN_OK;
    }
    for (uint64_t at = run->start; at < run->end; at += READ_PAGES * CAIRN_PAGE_BYTES) {
        const uint64_t bytes =
            run->end - at < READ_PAGES * CAIRN_PAGE_BYTES ? run->end - at : READ_PAGES * CAIRN_PAGE_BYTES;

        if (!cairn_tree_read_forked(s->capture->tree, s->process, s->buffer, at, bytes)) {
            return cairn_capture_fail_reading(s->capture, s->process, "memory");
        }
        for (uint64_t i = 0; i < bytes; i += CAIRN_PAGE_BYTES) {
            if ((has_file || !cairn_page_is_zero(s->buffer + i)) && !add_page(s, at + i, s->buffer + i)) {
                return no_memory(s);
            }
        }
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- planning */

/* A page is loaded by the nearest common ancestor of those that have it. Returns the place of the
 * first child of that ancestor which needs it, for itself or for a descendant. */
static uint32_t first_heir(const search *s, const distinct_page *page)
{
    uint32_t place = page->last < s->members[page->first].end ? page->second : page->first;

    for (uint32_t parent = s->members[place].parent;
         parent != NONE && (parent > page->first || s->members[parent].end <= page->last);
         parent = s->members[parent].parent) {
        place = parent;
    }
    return place;
}

typedef struct planned_page {
    uint64_t address;
    uint32_t heir, page;
} planned_page;

static int by_heir(const void *left, const void *right)
{
    const planned_page *a = left;
    const planned_page *b = right;

    if (a->heir != b->heir) {
        return a->heir < b->heir ? -1 : 1;
    }
    return a->address != b->address ? (a->address < b->address ? -1 : 1) : (a->page > b->page) - (a->page < b->page);
}

static void add_preload(cairn_pack *preloads, const distinct_page *page, uint32_t child)
{
    cairn_image_preload *last = cairn_capture_last(preloads, sizeof *last);
    const cairn_image_preload next = {page->address, page->address + CAIRN_PAGE_BYTES, page->mapping, child};

    if (last != NULL && last->end == next.start && last->mapping == next.mapping && last->child == child) {
        last->end = next.end;
    } else {
        cairn_pack_bytes(preloads, &next, sizeof next);
    }
}

/* One fork passes on only one page at an address. Others that are due there are saved for each of
 * their processes. */
static cairn_status plan(search *s)
{
    planned_page *planned = calloc((size_t)s->page_count + 1, sizeof *planned);
    uint32_t position = 0;
    size_t count = 0;

    if (planned == NULL) {
        return no_memory(s);
    }
    for (uint32_t i = 0; i < s->page_count; i++) {
        if (s->pages[i].second != NONE) {
            planned[count++] = (planned_page){s->pages[i].address, first_heir(s, &s->pages[i]), i};
        }
    }
    qsort(planned, count, sizeof *planned, by_heir);
    for (size_t i = 0; i < count; i++) {
        distinct_page *page = &s->pages[planned[i].page];

        if (i == 0 || planned[i].heir != planned[i - 1].heir || planned[i].address != planned[i - 1].address) {
            page->position = position++;
            add_preload(&s->capture->sections[CAIRN_SECTION_PRELOADS], page, s->members[planned[i].heir].process);
            cairn_capture_piece(s->capture, CAIRN_SECTION_INHERITED, CAIRN_ORIGIN_FORKED, page->process, page->address,
                                CAIRN_PAGE_BYTES);
        }
    }
    free(planned);
    return CAIRN_OK;
}

static void add_own(search *s, cairn_capture_origin origin, uint64_t start, uint64_t end)
{
    cairn_capture_run(s->capture, s->mapping, (cairn_image_run){start, end, CAIRN_RUN_OWN});
    cairn_capture_piece(s->capture, CAIRN_SECTION_PAGES, origin, s->process, start, end - start);
}

static cairn_status place_run(search *s, const cairn_image_run *run)
{
    if (run->contents == CAIRN_RUN_GUARD) {
        cairn_capture_run(s->capture, s->mapping, *run);
    } else if (run->contents == CAIRN_RUN_OWN) {
        add_own(s, s->mapping->kind == CAIRN_MAPPING_OBJECT ? CAIRN_ORIGIN_OBJECT : CAIRN_ORIGIN_PRIVATE, run->start,
                run->end);
    }
    for (uint64_t at = run->start; cairn_run_is_inherited(run) && at < run->end; at += CAIRN_PAGE_BYTES) {
        const uint32_t position = s->pages[cairn_run_offset(run, at) / CAIRN_PAGE_BYTES].position;

        if (position == NONE) {
            add_own(s, CAIRN_ORIGIN_FORKED, at, at + CAIRN_PAGE_BYTES);
        } else {
            cairn_capture_run(s->capture, s->mapping,
                              cairn_inherited_run(at, CAIRN_PAGE_BYTES, position * CAIRN_PAGE_BYTES));
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_capture_place_pages(cairn_image_capture *capture)
{
    search s = {.capture = capture, .buffer = malloc(READ_PAGES * CAIRN_PAGE_BYTES)};
    cairn_status status =
        s.buffer != NULL && order_members(&s) && reserve_page(&s) ? rewrite_runs(&s, compare_run) : no_memory(&s);

    free(s.slots);
    status = status == CAIRN_OK ? plan(&s) : status;
    status = status == CAIRN_OK ? rewrite_runs(&s, place_run) : status;
    free(s.buffer);
    free(s.members);
    free(s.places);
    free(s.pages);
    return status;
}
