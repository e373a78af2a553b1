/* Whether a canary is good enough for its next weight, by its requests beside those of the old revision over the same time: a pure function.
 * Threads: none. Times: ms. */
#ifndef ORCA_APISERVER_CANARY_JUDGE_H
#define ORCA_APISERVER_CANARY_JUDGE_H

#include <stdint.h>

#include "orca-apiserver/state/stats.h"
#include "proto/model.pb-c.h"

enum canary_verdict { CANARY_WAITS, CANARY_GOOD, CANARY_BAD };

#define CANARY_REASON 200
#define CANARY_REQUESTS_MIN 20u /* fewer decide nothing */

/* canary, stable: counted since the canary got its weight, elapsed_ms ago. reason: of a bad one, or what it waits for. */
enum canary_verdict canary_judge(const Model__CanaryAnalysis *rules, const struct api_totals *canary, const struct api_totals *stable,
                                 int64_t elapsed_ms, char reason[CANARY_REASON]);

#endif
