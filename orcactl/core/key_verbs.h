/* The verbs that replace keys, and those that make machines and contexts trust the new ones. */
#ifndef ORCA_ORCACTL_KEY_VERBS_H
#define ORCA_ORCACTL_KEY_VERBS_H

#include "orcactl/core/ctl.h"

int cmd_keys_show(struct ctl *ctl);
int cmd_keys_rotate(struct ctl *ctl);
int cmd_keys_rotate_ca(struct ctl *ctl);
int cmd_keys_fetch(struct ctl *ctl);
int cmd_context_trust(struct ctl *ctl);

#endif
