/* Finds what belongs to the guests of a stopped tree (image/guest_table.h). */
#include "foundation/base/array.h"
#include "transparent/image/capture/parts.h"

/* Sets 0 if the process has never had a guest. */
static bool read_address(cairn_tree *tree, size_t index, uint64_t *address)
{
    cairn_stopped_thread thread = {0};
    uint16_t has_table = 0;
    size_t slot = 0;

    while (slot < tree->thread_count && !(tree->threads[slot].is_listed && tree->threads[slot].process == index)) {
        slot++;
    }
    *address = 0;
    if (slot == tree->thread_count || tree->has_old_agents) {
        return true;
    }
    return cairn_tree_read(tree, index, &thread, tree->control->slots[slot] & ~(uint64_t)CAIRN_SLOT_FLAGS,
                           sizeof thread) &&
           cairn_tree_read(tree, index, &has_table, thread.process + offsetof(cairn_stopped_process, has_guest_table),
                           sizeof has_table) &&
           (has_table == 0 ||
            cairn_tree_read(tree, index, address, thread.process + offsetof(cairn_stopped_process, guest_table),
                            sizeof *address));
}

cairn_status cairn_capture_find_guest(cairn_image_capture *capture, size_t index)
{
    cairn_capture_guest *guest = &capture->guests[index];
    uint64_t address = 0;

    if (!read_address(capture->tree, index, &address)) {
        return cairn_capture_fail_reading(capture, index, "memory");
    }
    if (address == 0) {
        return CAIRN_OK;
    }
    guest->table = malloc(sizeof *guest->table);
    guest->descriptors = malloc(CAIRN_GUEST_DESCRIPTORS * sizeof *guest->descriptors);
    if (guest->table == NULL || guest->descriptors == NULL) {
        return cairn_fail(capture->error, CAIRN_E_NOMEM, "no memory for the image of the program");
    }
    if (!cairn_tree_read(capture->tree, index, guest->table, address, sizeof *guest->table)) {
        return cairn_capture_fail_reading(capture, index, "memory");
    }
    for (int fd = 0; fd < CAIRN_GUEST_DESCRIPTORS && (uint32_t)fd < guest->table->descriptor_end; fd++) {
        if (cairn_guest_lists_descriptor(guest->table, fd)) {
            guest->descriptors[guest->descriptor_count++] = fd;
        }
    }
    return CAIRN_OK;
}

bool cairn_capture_is_of_guest(const cairn_image_capture *capture, size_t index, const cairn_maps_entry *entry)
{
    const cairn_guest_table *table = capture->guests[index].table;

    return table != NULL && cairn_maps_has_flag(entry, "dc") &&
           cairn_guest_lists_range(table, entry->start, entry->end);
}

void cairn_capture_free_guests(cairn_image_capture *capture)
{
    for (size_t i = 0; capture->guests != NULL && i < capture->tree->process_count; i++) {
        free(capture->guests[i].table);
        free(capture->guests[i].descriptors);
    }
    free(capture->guests);
}
