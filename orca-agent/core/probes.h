/* Chooses the probes of an instance: those of its spec; without any, the HEALTHCHECK of the image; else a TCP connection to `port` or, with
 * wait_for_ports, to any of its ports.
 *
 * The last two apply only to containers that carry AGENT_LABEL_HEALTH. Those of earlier versions lack it: an upgrade doesn't make a running
 * service unready; its next rollout does, where the old instances can stay.
 * Threads: pure. */
#ifndef ORCA_AGENT_CORE_PROBES_H
#define ORCA_AGENT_CORE_PROBES_H

#include <jansson.h>

#include "orca-agent/core/core.h"

#define AGENT_HEALTH_PORT "port" /* AGENT_LABEL_HEALTH of a container without a HEALTHCHECK to run */

enum agent_probe_source {
  AGENT_PROBES_NONE, /* running is ready */
  AGENT_PROBES_SPEC,
  AGENT_PROBES_IMAGE, /* readiness and liveness */
  AGENT_PROBES_PORT,  /* startup only: it ends with the first connection, so that the service does not log one every few seconds */
};

struct agent_probes {
  enum agent_probe_source source;
  Model__Probe *startup, *readiness, *liveness; /* ports and defaults filled in; NULL: none; owned */
  uint64_t start_limit_ms; /* until a liveness probe has passed once, its failures count only after this time; 0: they count from the start */
};

/* -1: the container's label with the image's HEALTHCHECK is malformed. */
int agent_probes_of(const struct agent_instance *i, struct agent_probes *ret);
void agent_probes_fini(struct agent_probes *probes);
/* A role or a check of its spec, as the keeper gets it. The caller frees it. */
Model__Probe *agent_probe_filled(const struct agent_instance *i, const Model__Probe *named);

bool agent_has_startup(const struct agent_instance *i);   /* it counts as started only after a probe has passed */
bool agent_has_readiness(const struct agent_instance *i); /* likewise as ready */
bool agent_has_probes(const struct agent_instance *i);    /* any kind, including liveness */

/* Writes the AGENT_LABEL_HEALTH value for an image's JSON: its HEALTHCHECK, or "port" if it has none that can be used. */
void agent_health_label(const json_t *image, char out[AGENT_HEALTH_MAX]);
/* This may change while the container runs, as all rules of the proxy do. */
bool agent_probes_use_tls(const struct agent_instance *i);

#endif
