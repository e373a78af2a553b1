#include "orca-scheduler/place/place_index.h"

#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"

#define NUMBER_BITS 28
#define SHARE_BITS 10
#define TOLERANCE_PERCENT 2
#define ROUNDING 1e-9 /* keeps a bound in floating point from falling below the caller's integer result */

struct subtree {
  uint64_t key;
  struct subtree *child[2];
  struct place_load most;
  uint64_t search; /* the search for which `bound` holds; 0: none */
  struct place_rank bound;
  uint8_t bits; /* its keys differ only in so many low bits; 0: a leaf */
  bool linked;  /* of a leaf */
};

struct place_index {
  struct subtree *root, *unused; /* unused: a list through child[0] */
  uint64_t search;
  struct subtree all[]; /* the leaves by number, then as many branches */
};

bool place_ranks_higher(struct place_rank a, struct place_rank b) {
  if (a.spread_count != b.spread_count)
    return a.spread_count < b.spread_count;
  return a.score != b.score ? a.score > b.score : a.own < b.own;
}

/* ---- the tree ---- */

static void release_branch(struct place_index *index, struct subtree *branch) {
  branch->child[0] = index->unused;
  index->unused = branch;
}

struct place_index *place_index_new(size_t count) {
  struct place_index *index = xcalloc(1, sizeof *index + 2 * count * sizeof *index->all);
  index->search = 1;
  for (size_t i = 0; i < count; i++)
    release_branch(index, &index->all[count + i]);
  return index;
}

void place_index_free(struct place_index *index) {
  free(index);
}

/* Four classes for each power of two: five bits of the exponent and two of the mantissa. */
static uint64_t size_class(double scale) {
  uint64_t bits;
  memcpy(&bits, &scale, sizeof bits);
  return bits >> 50 & 127;
}

static uint64_t key_of(const struct place_load *load, size_t number) {
  uint64_t key = 0;
  for (int r = 0; r < PLACE_RESOURCES; r++)
    key = key << 7 | size_class(load->scale[r]);
  for (int bit = SHARE_BITS; bit-- > 0;)
    for (int r = 0; r < PLACE_RESOURCES; r++)
      key = key << 1 | ((uint32_t)MIN(load->share[r], 1000) >> bit & 1);
  return key << NUMBER_BITS | number;
}

static unsigned side_of(const struct subtree *branch, const struct subtree *leaf) {
  return leaf->key >> (branch->bits - 1) & 1;
}

static struct subtree *summarize(struct subtree *branch) {
  const struct place_load *a = &branch->child[0]->most, *b = &branch->child[1]->most;
  for (int r = 0; r < PLACE_RESOURCES; r++) {
    branch->most.free[r] = MAX(a->free[r], b->free[r]);
    branch->most.share[r] = MAX(a->share[r], b->share[r]);
    branch->most.scale[r] = MAX(a->scale[r], b->scale[r]);
  }
  branch->most.vacancy = MAX(a->vacancy, b->vacancy);
  branch->most.labels = a->labels | b->labels;
  branch->search = 0;
  return branch;
}

/* These two return what takes the place of `tree`. The bits of a key limit the depth of all recursion here. */
static struct subtree *link_leaf(struct place_index *index, struct subtree *tree, struct subtree *leaf) {
  if (!tree)
    return leaf;
  uint64_t difference = tree->key ^ leaf->key;
  if (tree->bits && difference >> tree->bits == 0) {
    unsigned side = side_of(tree, leaf);
    tree->child[side] = link_leaf(index, tree->child[side], leaf);
    return summarize(tree);
  }
  struct subtree *branch = index->unused;
  index->unused = branch->child[0];
  branch->key = leaf->key;
  branch->bits = (uint8_t)(64 - __builtin_clzll(difference));
  unsigned side = side_of(branch, leaf);
  branch->child[side] = leaf;
  branch->child[!side] = tree;
  return summarize(branch);
}

static struct subtree *unlink_leaf(struct place_index *index, struct subtree *tree, const struct subtree *leaf) {
  if (tree == leaf)
    return NULL;
  unsigned side = side_of(tree, leaf);
  if ((tree->child[side] = unlink_leaf(index, tree->child[side], leaf)))
    return summarize(tree);
  struct subtree *sibling = tree->child[!side];
  release_branch(index, tree);
  return sibling;
}

void place_index_set(struct place_index *index, size_t number, const struct place_load *load) {
  struct subtree *leaf = &index->all[number];
  if (leaf->linked)
    index->root = unlink_leaf(index, index->root, leaf);
  leaf->linked = load != NULL;
  if (!load)
    return;
  leaf->key = key_of(load, number);
  leaf->most = *load;
  leaf->search = 0;
  index->root = link_leaf(index, index->root, leaf);
}

/* ---- the search ---- */

struct search {
  const struct place_index *index;
  const struct place_query *query;
  struct place_rank best;
  size_t number;
};

static void set_bound(const struct search *s, struct subtree *tree) {
  const struct place_query *query = s->query;
  bool learned = tree->search == s->index->search;
  if (learned && tree->bound.spread_count >= query->least_spread)
    return;
  tree->search = s->index->search;
  uint32_t sum = 0;
  bool may_fit = !(query->labels & ~tree->most.labels);
  for (int r = 0; r < PLACE_RESOURCES; r++) {
    may_fit &= query->need[r] <= tree->most.free[r];
    double share = tree->most.share[r] + query->need[r] * tree->most.scale[r] + ROUNDING;
    double limit = query->need[r] > 0 ? 1000 : 2000; /* a resource that the instance does not request may be overcommitted */
    sum += (uint32_t)MIN(share, limit);
  }
  bool reserves = query->need[PLACE_OF_MEMORY] > 0 || query->need[PLACE_OF_CPU] > 0;
  uint32_t score = reserves ? MIN(sum / 2, 1000) : tree->most.vacancy;
  tree->bound = !may_fit ? PLACE_EXCLUDED : (struct place_rank){query->least_spread, score, learned ? tree->bound.own : 0};
}

static bool is_clearly_better(struct place_rank bound, struct place_rank best) {
  if (bound.spread_count != best.spread_count)
    return bound.spread_count < best.spread_count;
  return bound.own < best.own ? bound.score >= best.score : (uint64_t)bound.score * (100 - TOLERANCE_PERCENT) > (uint64_t)best.score * 100;
}

static void visit(struct search *s, struct subtree *tree) {
  if (!tree->bits) {
    size_t number = (size_t)(tree - s->index->all);
    tree->bound = s->query->rank(s->query->arg, number);
    if (is_clearly_better(tree->bound, s->best)) {
      s->best = tree->bound;
      s->number = number;
    }
    return;
  }
  set_bound(s, tree->child[0]);
  set_bound(s, tree->child[1]);
  bool side = place_ranks_higher(tree->child[1]->bound, tree->child[0]->bound);
  struct subtree *first = tree->child[side], *second = tree->child[!side];
  if (is_clearly_better(first->bound, s->best))
    visit(s, first);
  if (is_clearly_better(second->bound, s->best))
    visit(s, second);
  tree->bound = place_ranks_higher(second->bound, first->bound) ? second->bound : first->bound;
  tree->bound.own = MIN(first->bound.own, second->bound.own);
}

size_t place_index_search(struct place_index *index, const struct place_query *query) {
  struct search s = {index, query, PLACE_EXCLUDED, SIZE_MAX};
  index->search += !query->continues;
  if (index->root) {
    set_bound(&s, index->root);
    visit(&s, index->root);
  }
  return s.number;
}
