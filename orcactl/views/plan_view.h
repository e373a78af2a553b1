/* Prints the plan of a deploy, the response of a dry run. Threads: none. */
#ifndef ORCA_ORCACTL_PLAN_VIEW_H
#define ORCA_ORCACTL_PLAN_VIEW_H

#include "orcactl/core/ctl.h"

/* Prints the plan's warnings to stderr. */
void plan_warn(const json_t *plan);
/* Prints which settings the cluster keeps because cluster.toml has no such section. */
void plan_print_kept(const json_t *plan);
void plan_print_replaced_settings(const json_t *plan);
void plan_print_changes(struct ctl *ctl, const json_t *changes); /* each with its diff */
void plan_print_steps(struct ctl *ctl, const json_t *plan);      /* which instances would be created, moved and stopped */
void plan_print(struct ctl *ctl, const json_t *plan);
/* Prints the entries of commands.toml that the deploy runs, and returns their number. */
size_t plan_print_commands(const json_t *plan);

#endif
