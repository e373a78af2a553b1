/* The `min` of [service.scale] at a time: that of the schedule's entry that began last, else the rules' own.
 * Threads: its owner's. Times: Unix ms. */
#ifndef ORCA_APISERVER_SCALE_SCHEDULE_H
#define ORCA_APISERVER_SCALE_SCHEDULE_H

#include <stdint.h>

#include "proto/model.pb-c.h"

/* *ret_until: it is the same until then. */
uint32_t scale_schedule_min(const Model__ScaleRules *rules, int64_t now_ms, int64_t *ret_until);

#endif
