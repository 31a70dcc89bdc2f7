#include "protocols/spanning/spanning.h"

#include <stddef.h>

/* The nodes of each branch but the last. For a leaf it is large, and no branch begins within it. */
static uint32_t branch_size(spanning_range subtree, uint32_t fanout)
{
    const uint32_t below = subtree.end - subtree.begin - 1;

    return ((below - 1) / fanout) + 1;
}

spanning_range spanning_branch(spanning_range subtree, uint32_t fanout, uint32_t index)
{
    const uint64_t size = branch_size(subtree, fanout);
    const uint64_t begin = subtree.begin + 1 + (index * size);

    if (begin >= subtree.end) {
        return (spanning_range){subtree.end, subtree.end};
    }
    return (spanning_range){(uint32_t)begin, begin + size < subtree.end ? (uint32_t)(begin + size) : subtree.end};
}

/* The branch that has `node`, which is below the subtree's root. */
static spanning_range branch_with(spanning_range subtree, uint32_t fanout, uint32_t node)
{
    return spanning_branch(subtree, fanout, (node - subtree.begin - 1) / branch_size(subtree, fanout));
}

static bool is_present(const spanning_tree *tree, uint32_t node)
{
    return tree->is_absent == NULL || !tree->is_absent(tree->context, node);
}

uint32_t spanning_end(const spanning_tree *tree, uint32_t node)
{
    spanning_range subtree = {0, tree->count};

    while (subtree.begin != node) {
        subtree = branch_with(subtree, tree->fanout, node);
    }
    return subtree.end;
}

uint32_t spanning_depth(const spanning_tree *tree, uint32_t node)
{
    uint32_t depth = 0;

    for (spanning_range subtree = {0, tree->count}; subtree.begin != node; depth++) {
        subtree = branch_with(subtree, tree->fanout, node);
    }
    return depth;
}

static uint32_t first_present(const spanning_tree *tree, uint32_t begin, uint32_t end)
{
    while (begin < end && !is_present(tree, begin)) {
        begin++;
    }
    return begin < end ? begin : SPANNING_NONE;
}

uint32_t spanning_root(const spanning_tree *tree)
{
    return first_present(tree, 0, tree->count);
}

uint32_t spanning_parent(const spanning_tree *tree, uint32_t node)
{
    uint32_t parent = SPANNING_NONE;

    for (spanning_range subtree = {0, tree->count}; subtree.begin != node;) {
        parent = is_present(tree, subtree.begin) ? subtree.begin : parent;
        subtree = branch_with(subtree, tree->fanout, node);
    }
    return parent != SPANNING_NONE ? parent : first_present(tree, 0, node);
}

uint32_t spanning_next_child(const spanning_tree *tree, uint32_t node, uint32_t previous)
{
    const uint32_t end = node == spanning_root(tree) ? tree->count : spanning_end(tree, node);

    return first_present(tree, previous == node ? node + 1 : spanning_end(tree, previous), end);
}
