/* YAML to a tree, by libyaml. Anchors, aliases and merge keys (<<) are resolved. Aliases count as if they were written out, so a small file cannot
 * become a huge one. Threads: one owner of the tree. */
#ifndef ORCA_COMMON_YAML_YAML_READ_H
#define ORCA_COMMON_YAML_YAML_READ_H

#include "common/err.h"
#include "common/file_source.h"
#include "common/yaml/tree.h"

#define YAML_FILE_MAX ((size_t)1 << 20)

/* The list of the documents that are not empty; there is at least one. NULL: err names the line. `file` must live as long as the tree. */
const struct tree_node *yaml_read_all(struct tree *tree, const struct tree_file *file, const char *text, size_t len, struct err *err);
/* The only document of a file, whose relative paths begin at the top of the source. */
const struct tree_node *yaml_read_file(struct tree *tree, const struct file_source *source, const char *path, struct err *err);

#endif
