/* The spanning tree over which ranks start, agree and report, so that no rank talks to all others.
 *
 * Nodes are numbered in preorder: node 0 is the root, and the subtree of a node is the range of
 * numbers from its own up to spanning_end. So ranks that a launcher places on one host mostly share
 * a subtree. The rest of a range is divided evenly among at most `fanout` children. The shape
 * depends on `count` and `fanout` alone, and needs no memory: each call takes O(log count) steps.
 *
 * Nodes may be absent. The children of an absent node belong to its nearest ancestor that is
 * present. If there is none they belong to the lowest present node, which is the root then. */
#ifndef CAIRN_SPANNING_SPANNING_H
#define CAIRN_SPANNING_SPANNING_H

#include <stdbool.h>
#include <stdint.h>

#define SPANNING_FANOUT 4U
#define SPANNING_NONE   UINT32_MAX

/* A subtree: its root is `begin`. */
typedef struct spanning_range {
    uint32_t begin, end;
} spanning_range;

/* The subtree of the root's child `index`, from 0 to fanout - 1. It is empty if there is none. */
spanning_range spanning_branch(spanning_range subtree, uint32_t fanout, uint32_t index);

typedef struct spanning_tree {
    uint32_t count, fanout;
    bool (*is_absent)(const void *context, uint32_t node); /* NULL: all are present */
    const void *context;
} spanning_tree;

static inline spanning_tree spanning_of(uint32_t count)
{
    return (spanning_tree){.count = count, .fanout = SPANNING_FANOUT};
}

/* The end of a node's subtree and its distance from node 0, both as if all nodes were present. */
uint32_t spanning_end(const spanning_tree *tree, uint32_t node);
uint32_t spanning_depth(const spanning_tree *tree, uint32_t node);

/* These return a node that is present, or SPANNING_NONE. */
uint32_t spanning_root(const spanning_tree *tree);
uint32_t spanning_parent(const spanning_tree *tree, uint32_t node);
/* The children in rising order: `previous` is `node` for the first one. */
uint32_t spanning_next_child(const spanning_tree *tree, uint32_t node, uint32_t previous);

#endif
