/* Goal: the spanning tree reaches every present node once, in few steps, whichever are absent.
 * Method: walk down from the root, and compare with what each node takes for its parent. */
#include "protocols/spanning/spanning.h"

#include "support/unit.h"

typedef struct census {
    uint32_t nodes, wrong_parents, most_children, height;
} census;

// NOLINTNEXTLINE(misc-no-recursion): as deep as the tree
static void walk(const spanning_tree *tree, uint32_t node, uint32_t depth, census *found)
{
    uint32_t children = 0;

    found->nodes++;
    found->height = depth > found->height ? depth : found->height;
    for (uint32_t child = node; (child = spanning_next_child(tree, node, child)) != SPANNING_NONE; children++) {
        found->wrong_parents += spanning_parent(tree, child) != node ? 1 : 0;
        walk(tree, child, depth + 1, found);
    }
    found->most_children = children > found->most_children ? children : found->most_children;
}

static census check(const spanning_tree *tree, uint32_t present)
{
    census found = {0};

    CU_ASSERT_EQUAL(spanning_parent(tree, spanning_root(tree)), SPANNING_NONE);
    walk(tree, spanning_root(tree), 0, &found);
    CU_ASSERT_EQUAL(found.nodes, present);
    CU_ASSERT_EQUAL(found.wrong_parents, 0);
    return found;
}

static void complete_trees_are_low_and_narrow(void)
{
    const spanning_tree large = spanning_of(65536);

    for (uint32_t count = 1; count < 300; count++) {
        const spanning_tree tree = spanning_of(count);

        CU_ASSERT(check(&tree, count).most_children <= SPANNING_FANOUT);
    }
    CU_ASSERT_EQUAL(check(&large, large.count).height, 8);
    CU_ASSERT_EQUAL(spanning_depth(&large, 8), 8);
}

static bool is_in_mask(const void *mask, uint32_t node)
{
    return (*(const uint32_t *)mask >> node & 1U) != 0;
}

static void any_nodes_may_be_absent(void)
{
    uint32_t mask;
    const spanning_tree tree = {.count = 11, .fanout = 2, .is_absent = is_in_mask, .context = &mask};

    for (mask = 0; mask + 1 < 1U << tree.count; mask++) {
        (void)check(&tree, tree.count - (uint32_t)__builtin_popcount(mask));
    }
    CU_ASSERT_EQUAL(spanning_root(&tree), SPANNING_NONE);
}

static bool is_on_host(const void *host, uint32_t node)
{
    return node / 128 == *(const uint32_t *)host;
}

static void a_lost_host_leaves_few_orphans(void)
{
    uint32_t host;
    const spanning_tree tree = {.count = 4096, .fanout = SPANNING_FANOUT, .is_absent = is_on_host, .context = &host};

    for (host = 0; host < 32; host++) {
        CU_ASSERT(check(&tree, tree.count - 128).most_children <= 6 * SPANNING_FANOUT);
    }
}

UNIT_MAIN("spanning", {"complete trees are low and narrow", complete_trees_are_low_and_narrow},
          {"any nodes may be absent", any_nodes_may_be_absent},
          {"a lost host leaves few orphans", a_lost_host_leaves_few_orphans})
