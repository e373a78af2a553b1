/* Prints the help of orcactl and of its verbs, from the command table. Threads: none. */
#ifndef ORCA_ORCACTL_CTL_HELP_H
#define ORCA_ORCACTL_CTL_HELP_H

#include <stdio.h>

#include "common/buf.h"
#include "orcactl/core/ctl.h"

struct ctl_help_entry {
  const char *name, *text;
};

/* Each ends with an empty entry. The text of a section is a space-separated list of its top-level commands. */
extern const struct ctl_help_entry ctl_sections[], ctl_topics[], ctl_exit_codes[], ctl_variables[], ctl_files[];

/* Returns NULL for an unknown name or an alias. */
const struct ctl_command *ctl_command_named(const char *name);
/* Appends the other spellings of a command: "`orcactl apply`, `orcactl up`". */
void ctl_list_aliases(const struct ctl_command *c, struct buf *to);

/* The everyday commands, on one 80x24 screen. */
void ctl_help_common(const struct ctl *ctl);
void ctl_help_all(const struct ctl *ctl);
void ctl_help_one(const struct ctl *ctl, const struct ctl_command *c);
/* "orcactl scale [options] NAME N" */
void ctl_print_usage(const struct ctl_command *c, FILE *to);
/* The second word of a verb that belongs to the group, else NULL. */
const char *ctl_sub_verb(const struct ctl_command *c, const char *group);
/* "list, run, history" */
void ctl_list_subs(const char *group, struct buf *to);

#endif
