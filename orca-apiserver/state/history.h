/* The metrics history of nodes and services, in three tiers: 15 seconds for an hour, 5 minutes for a day, and an hour for 30 days.
 *
 * A cell has the mean, the peak and the sample count of one metric in one interval. A segment has HISTORY_SEGMENT_ROWS consecutive intervals of
 * one tier for all subjects, and is the unit that is saved and copied between masters.
 *
 * Merging two cells keeps the mean with more samples, then the higher mean, and the higher peak. The order of merges does not matter, so masters
 * converge. The higher mean wins because a master that misses a node's reports computes totals that are too low.
 *
 * Time alone erases nothing: a segment stays until a new one needs its slot. A clock that is briefly wrong therefore loses no history.
 * Threads: pure functions; one owner. */
#ifndef ORCA_APISERVER_HISTORY_H
#define ORCA_APISERVER_HISTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "orca-apiserver/state/smap.h"

#define HISTORY_SUBJECTS_MAX 1024u
#define HISTORY_KEY_MAX 140u /* with the NUL */
#define HISTORY_METRICS 7u
#define HISTORY_SAMPLE_MS INT64_C(15000)
#define HISTORY_TIERS 3u
#define HISTORY_SEGMENT_ROWS 24
#define HISTORY_SLOTS 58 /* of all tiers */
#define HISTORY_NODE "node/"
#define HISTORY_SERVICE "service/"

extern const char *const history_node_metrics[HISTORY_METRICS];    /* "cpu_percent" … */
extern const char *const history_service_metrics[HISTORY_METRICS]; /* "requests_rate" … */

struct history_tier {
  const char *name;
  int64_t interval_ms;
  int64_t retention; /* in intervals */
  int first_slot, end_slot;
};
extern const struct history_tier history_tiers[HISTORY_TIERS]; /* the finest first */

/* The cells of one interval. Values are bfloat16, which is accurate to 0.4 %. They are finite and not negative, so they compare as integers. */
struct history_row {
  uint16_t mean[HISTORY_METRICS], peak[HISTORY_METRICS];
  uint8_t samples[HISTORY_METRICS]; /* 0: unknown */
};
struct history_block {
  struct history_row rows[HISTORY_SEGMENT_ROWS];
};

/* A node or a service. */
struct history_subject {
  int64_t created_ms;                          /* distinguishes services of the same name; 0 for a node */
  int64_t sampled[HISTORY_METRICS];            /* the interval in which history_put() last stored each metric */
  struct history_block *blocks[HISTORY_SLOTS]; /* NULL: no values in that slot's segment */
};

enum history_save {
  HISTORY_SAVED,
  HISTORY_SAVE_LATER, /* the changes can be computed again from a finer tier */
  HISTORY_SAVE_NOW,
};
struct history_segment {
  bool used;
  int64_t number; /* its first interval / HISTORY_SEGMENT_ROWS */
  enum history_save save;
  uint32_t checksum; /* cached by history_codec.c; 0 after a change */
};

struct history {            /* zeroed: empty */
  struct api_smap subjects; /* "node/NAME", "service/PROJECT/NAME" → struct history_subject */
  struct history_segment slots[HISTORY_SLOTS];
  int64_t now_ms;
  int64_t stepped_back_ms; /* the time to which the clock was last set back; 0: never */
};

void history_fini(struct history *h);
void history_node_key(char key[HISTORY_KEY_MAX], const char *node);
void history_service_key(char key[HISTORY_KEY_MAX], const char *project, const char *name);

/* ---- recording ---- */

void history_set_time(struct history *h, int64_t now_ms);
/* Records an observation; NAN: unknown. The first one in an interval is its sample, and later ones only raise its peak. A different created_ms
 * erases the key's history. A new subject is ignored while the history is full. */
void history_put(struct history *h, const char *key, int64_t created_ms, const double values[HISTORY_METRICS]);
bool history_is_full(const struct history *h);

typedef bool history_filter_fn(const void *arg, const char *key, int64_t created_ms);
/* Erases the subjects that `keep` rejects, and those without values. */
void history_prune(struct history *h, history_filter_fn *keep, const void *arg);

/* ---- reading ---- */

struct history_range {
  unsigned tier;
  int64_t first; /* Unix time / interval */
  size_t count;
};
struct history_point {
  double mean, peak; /* NAN: unknown */
};

/* Returns NULL if there is no history for this key and creation time. */
const struct history_subject *history_find(const struct history *h, const char *key, int64_t created_ms);
/* Returns the intervals from from_ms to now, in the finest tier that covers them. */
struct history_range history_range(const struct history *h, int64_t from_ms);
int64_t history_interval_ms(const struct history_range *range);
/* subject may be NULL. */
struct history_point history_point(const struct history *h, const struct history_subject *subject, unsigned metric, const struct history_range *range,
                                   size_t index);

/* ---- segments ---- */

unsigned history_slot_tier(int slot);
/* Returns whether the segment overlaps its tier's retention period. */
bool history_retains(const struct history *h, unsigned tier, int64_t number);
int history_find_slot(const struct history *h, unsigned tier, int64_t number); /* -1: no such segment */
/* Like history_find_slot(), but creates a missing segment if history_retains() it. */
int history_claim_slot(struct history *h, unsigned tier, int64_t number);
/* Merges a block into a used slot, and updates the coarser tiers. Of two subjects with one key, the one created later stays. Returns false if the
 * block was ignored. */
bool history_merge(struct history *h, int slot, const char *key, int64_t created_ms, const struct history_block *block);

#endif
