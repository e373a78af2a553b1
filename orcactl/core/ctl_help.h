/* Prints the help of orcactl and of its verbs, from the command table. Threads: none. */
#ifndef ORCA_ORCACTL_CTL_HELP_H
#define ORCA_ORCACTL_CTL_HELP_H

#include <stdio.h>

#include "common/buf.h"
#include "orcactl/core/ctl.h"

void ctl_help_all(const struct ctl *ctl);
void ctl_help_one(const struct ctl *ctl, const struct ctl_command *c);
/* "orcactl scale [options] NAME N" */
void ctl_print_usage(const struct ctl_command *c, FILE *to);
/* The second word of a verb that belongs to the group, else NULL. */
const char *ctl_sub_verb(const struct ctl_command *c, const char *group);
/* "list, run, history" */
void ctl_list_subs(const char *group, struct buf *to);

#endif
