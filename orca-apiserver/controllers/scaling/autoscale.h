/* How many instances a service with replicas = "auto" should have: a pure function of its figures.
 *
 * Up: as many as the load needs, in one step. Down: one at a time, when every figure has been below half of its target for the cooldown, and the
 * remaining instances would stay clearly below it. A figure that is missing or absurd adds no instance, and while one is missing none is removed.
 * Threads: none. Times: Unix ms. */
#ifndef ORCA_APISERVER_AUTOSCALE_H
#define ORCA_APISERVER_AUTOSCALE_H

#include <stdbool.h>
#include <stdint.h>

#include "proto/model.pb-c.h"

enum autoscale_figure { AUTOSCALE_CPU, AUTOSCALE_NODE_CPU, AUTOSCALE_MEMORY, AUTOSCALE_RPS, AUTOSCALE_LATENCY, AUTOSCALE_FIGURES };

struct autoscale_input {
  const Model__ScaleRules *rules;
  uint32_t min;                      /* by the rules or their schedule */
  uint32_t current;                  /* wanted now */
  uint32_t measured;                 /* ready instances, over which the figures are averages */
  double figures[AUTOSCALE_FIGURES]; /* per instance, in the units of the rules; negative: not known */
  uint32_t waiting;                  /* requests that wait for an instance */
  bool requests_known;
  int64_t last_request_ms; /* 0: none since this master counts */
};

/* What the next decision needs to know; all zero at first. */
struct autoscale_memory {
  int64_t low_since_ms; /* since when every figure is low; 0: they are not */
  int64_t grown_ms;     /* when instances were last added */
};

#define AUTOSCALE_REASON 160
/* Returns the number of instances, and in `reason` the figure that decided when it is not `current`. */
uint32_t autoscale_decide(const struct autoscale_input *in, struct autoscale_memory *memory, int64_t now_ms, char reason[AUTOSCALE_REASON]);

#endif
