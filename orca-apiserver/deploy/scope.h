/* What a spec may reach for a caller who is limited to some projects. A service keeps what one of its revisions has: somebody who could has given it.
 * Threads: pure functions of the cache. */
#ifndef ORCA_APISERVER_SCOPE_H
#define ORCA_APISERVER_SCOPE_H

#include "common/spec/node_config.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/auth.h"

struct scope {
  const struct api_cache *cache;
  const struct api_principal *who;
  const struct spec_set *set;     /* the files that came with the spec */
  const struct node_config *node; /* for the ports of the proxies; NULL: the spec is a task's, which has no node_ports */
  bool by_commit;                 /* the spec goes into the infra repository, and can name its files */
  bool dry_run;                   /* nothing is stored, so the parts of modules need not be there yet */
};

/* Adds a fault for each value that the caller may not use. place: begins their paths, like "services[3]."; may be "". */
void scope_check(const struct scope *scope, const Model__ServiceSpec *spec, const char *place, struct spec_faults *faults);
/* The same for each ${secrets.X} of a text that may become a template of the spec. */
void scope_check_template(const struct scope *scope, const Model__ServiceSpec *spec, const char *text, const char *place, struct spec_faults *faults);

#endif
