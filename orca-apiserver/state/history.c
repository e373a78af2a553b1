#include "orca-apiserver/state/history.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/alloc.h"

#define VALUE_MAX 1e38 /* still finite after rounding */

const char *const history_node_metrics[HISTORY_METRICS] = {"cpu",          "cpu_percent", "memory",     "memory_percent",
                                                           "disk_percent", "net_rx_rate", "net_tx_rate"};
const char *const history_service_metrics[HISTORY_METRICS] = {"cpu",           "memory",      "net_rx_rate", "net_tx_rate",
                                                              "requests_rate", "errors_rate", "p99_ms"};

/* Each tier has one slot more than its retention period can overlap, for the samples of a wrong clock. */
const struct history_tier history_tiers[HISTORY_TIERS] = {
    {.name = "15s", .interval_ms = HISTORY_SAMPLE_MS, .retention = 240, .first_slot = 0, .end_slot = 12},
    {.name = "5m", .interval_ms = 300000, .retention = 288, .first_slot = 12, .end_slot = 26},
    {.name = "1h", .interval_ms = 3600000, .retention = 720, .first_slot = 26, .end_slot = HISTORY_SLOTS},
};

static uint16_t pack(double value) {
  float f = (float)fabs(value); /* -0 has the sign bit */
  uint32_t bits;
  memcpy(&bits, &f, sizeof bits);
  return (uint16_t)((bits + 0x7fffu + (bits >> 16 & 1)) >> 16); /* round to nearest, ties to even */
}

static double unpack(uint16_t packed) {
  uint32_t bits = (uint32_t)packed << 16;
  float f;
  memcpy(&f, &bits, sizeof f);
  return (double)f;
}

/* ---- segments ---- */

static int64_t newest_interval(const struct history *h, unsigned tier) {
  return h->now_ms / history_tiers[tier].interval_ms;
}

static int64_t oldest_interval(const struct history *h, unsigned tier) {
  return MAX(0, newest_interval(h, tier) - history_tiers[tier].retention + 1);
}

static void mark_changed(struct history *h, int slot, enum history_save save) {
  h->slots[slot].checksum = 0;
  h->slots[slot].save = MAX(h->slots[slot].save, save);
}

unsigned history_slot_tier(int slot) {
  assert(slot >= 0 && slot < HISTORY_SLOTS);

  unsigned tier = 0;
  while (slot >= history_tiers[tier].end_slot)
    tier++;
  return tier;
}

bool history_retains(const struct history *h, unsigned tier, int64_t number) {
  return tier < HISTORY_TIERS && number >= oldest_interval(h, tier) / HISTORY_SEGMENT_ROWS &&
         number <= newest_interval(h, tier) / HISTORY_SEGMENT_ROWS;
}

int history_find_slot(const struct history *h, unsigned tier, int64_t number) {
  if (tier >= HISTORY_TIERS)
    return -1;

  for (int slot = history_tiers[tier].first_slot; slot < history_tiers[tier].end_slot; slot++)
    if (h->slots[slot].used && h->slots[slot].number == number)
      return slot;
  return -1;
}

/* Returns an unused slot, or that of the oldest segment outside the retention period. */
static int spare_slot(const struct history *h, unsigned tier) {
  int oldest = -1;
  for (int slot = history_tiers[tier].first_slot; slot < history_tiers[tier].end_slot; slot++) {
    const struct history_segment *segment = &h->slots[slot];
    if (!segment->used)
      return slot;
    if (!history_retains(h, tier, segment->number) && (oldest < 0 || segment->number < h->slots[oldest].number))
      oldest = slot;
  }

  assert(oldest >= 0);
  return oldest;
}

int history_claim_slot(struct history *h, unsigned tier, int64_t number) {
  int slot = history_find_slot(h, tier, number);
  if (slot >= 0 || !history_retains(h, tier, number))
    return slot;

  slot = spare_slot(h, tier);
  for (size_t i = 0; i < h->subjects.count; i++) {
    struct history_subject *subject = h->subjects.list[i].value;
    free(subject->blocks[slot]);
    subject->blocks[slot] = NULL;
  }

  h->slots[slot] = (struct history_segment){.used = true, .number = number, .save = HISTORY_SAVE_NOW};
  return slot;
}

/* ---- subjects ---- */

void history_node_key(char key[HISTORY_KEY_MAX], const char *node) {
  snprintf(key, HISTORY_KEY_MAX, HISTORY_NODE "%.128s", node);
}

void history_service_key(char key[HISTORY_KEY_MAX], const char *project, const char *name) {
  snprintf(key, HISTORY_KEY_MAX, HISTORY_SERVICE "%.64s/%.64s", project, name);
}

static void erase_values(struct history *h, struct history_subject *subject) {
  for (int slot = 0; slot < HISTORY_SLOTS; slot++) {
    if (subject->blocks[slot])
      mark_changed(h, slot, HISTORY_SAVE_NOW);
    free(subject->blocks[slot]);
  }
  *subject = (struct history_subject){0};
}

static bool has_values(const struct history_subject *subject) {
  for (int slot = 0; slot < HISTORY_SLOTS; slot++)
    if (subject->blocks[slot])
      return true;
  return false;
}

bool history_is_full(const struct history *h) {
  return h->subjects.count >= HISTORY_SUBJECTS_MAX;
}

/* Returns NULL if the subject is new and the history is full. */
static struct history_subject *claim_subject(struct history *h, const char *key, int64_t created_ms) {
  if (history_is_full(h) && !api_smap_has(&h->subjects, key))
    return NULL;

  struct history_subject *subject = api_smap_record(&h->subjects, key, sizeof *subject);
  if (subject->created_ms != created_ms)
    erase_values(h, subject);
  subject->created_ms = created_ms;
  return subject;
}

const struct history_subject *history_find(const struct history *h, const char *key, int64_t created_ms) {
  const struct history_subject *subject = api_smap_get(&h->subjects, key);
  return subject && subject->created_ms == created_ms ? subject : NULL;
}

void history_prune(struct history *h, history_filter_fn *keep, const void *arg) {
  for (size_t i = h->subjects.count; i-- > 0;) {
    const char *key = h->subjects.list[i].key;
    struct history_subject *subject = h->subjects.list[i].value;
    if (has_values(subject) && keep(arg, key, subject->created_ms))
      continue;

    erase_values(h, subject);
    free(api_smap_take(&h->subjects, key));
  }
}

void history_fini(struct history *h) {
  for (size_t i = 0; i < h->subjects.count; i++)
    erase_values(h, h->subjects.list[i].value);
  api_smap_clear(&h->subjects, free);
  *h = (struct history){0};
}

/* ---- rows ---- */

static const struct history_row *read_row(const struct history *h, const struct history_subject *subject, unsigned tier, int64_t interval) {
  static const struct history_row unknown;
  int slot = history_find_slot(h, tier, interval / HISTORY_SEGMENT_ROWS);
  if (slot < 0 || !subject || !subject->blocks[slot])
    return &unknown;
  return &subject->blocks[slot]->rows[interval % HISTORY_SEGMENT_ROWS];
}

/* Returns whether the row has changed. */
static bool write_row(struct history *h, struct history_subject *subject, unsigned tier, int64_t interval, const struct history_row *row,
                      enum history_save save) {
  const struct history_row *old = read_row(h, subject, tier, interval);
  bool differs = false;
  for (unsigned m = 0; m < HISTORY_METRICS; m++)
    differs |= old->samples[m] != row->samples[m] || old->mean[m] != row->mean[m] || old->peak[m] != row->peak[m];
  if (!differs)
    return false;

  int slot = history_claim_slot(h, tier, interval / HISTORY_SEGMENT_ROWS);
  if (slot < 0)
    return false;

  if (!subject->blocks[slot])
    subject->blocks[slot] = xcalloc(1, sizeof(struct history_block));
  subject->blocks[slot]->rows[interval % HISTORY_SEGMENT_ROWS] = *row;
  mark_changed(h, slot, save);
  return true;
}

static bool merge_row(struct history *h, struct history_subject *subject, unsigned tier, int64_t interval, const struct history_row *other,
                      enum history_save save) {
  struct history_row row = *read_row(h, subject, tier, interval);
  for (unsigned m = 0; m < HISTORY_METRICS; m++) {
    row.peak[m] = MAX(row.peak[m], other->peak[m]);
    if (other->samples[m] > row.samples[m] || (other->samples[m] == row.samples[m] && other->mean[m] > row.mean[m])) {
      row.samples[m] = other->samples[m];
      row.mean[m] = other->mean[m];
    }
  }

  return write_row(h, subject, tier, interval, &row, save);
}

static struct history_row summarize(const struct history *h, const struct history_subject *subject, unsigned tier, int64_t first, int64_t count) {
  struct history_row summary = {0};
  double sums[HISTORY_METRICS] = {0};

  for (int64_t interval = first; interval < first + count; interval++) {
    const struct history_row *row = read_row(h, subject, tier, interval);
    for (unsigned m = 0; m < HISTORY_METRICS; m++) {
      sums[m] += unpack(row->mean[m]) * row->samples[m];
      summary.samples[m] += row->samples[m];
      summary.peak[m] = MAX(summary.peak[m], row->peak[m]);
    }
  }

  for (unsigned m = 0; m < HISTORY_METRICS; m++)
    if (summary.samples[m])
      summary.mean[m] = pack(sums[m] / summary.samples[m]);
  return summary;
}

/* Updates the coarser tiers after the intervals from first to last have changed. A summary of partly expired rows has fewer samples than the
 * stored one, so merging it is harmless. */
static void roll_up(struct history *h, struct history_subject *subject, unsigned tier, int64_t first, int64_t last) {
  for (; tier + 1 < HISTORY_TIERS; tier++) {
    int64_t ratio = history_tiers[tier + 1].interval_ms / history_tiers[tier].interval_ms;
    first /= ratio;
    last /= ratio;

    for (int64_t interval = first; interval <= last; interval++) {
      const struct history_row summary = summarize(h, subject, tier, interval * ratio, ratio);
      merge_row(h, subject, tier + 1, interval, &summary, HISTORY_SAVE_LATER);
    }
  }
}

void history_set_time(struct history *h, int64_t now_ms) {
  assert(now_ms >= 0);

  if (now_ms < h->now_ms - HISTORY_SAMPLE_MS)
    h->stepped_back_ms = now_ms;
  h->now_ms = now_ms;
}

void history_put(struct history *h, const char *key, int64_t created_ms, const double values[HISTORY_METRICS]) {
  struct history_subject *subject = claim_subject(h, key, created_ms);
  if (!subject)
    return;

  int64_t interval = newest_interval(h, 0);
  struct history_row row = *read_row(h, subject, 0, interval);
  for (unsigned m = 0; m < HISTORY_METRICS; m++) {
    if (isnan(values[m]) || values[m] < 0 || values[m] > VALUE_MAX)
      continue;

    uint16_t value = pack(values[m]);
    if (row.samples[m] && subject->sampled[m] == interval) {
      row.peak[m] = MAX(row.peak[m], value);
      continue;
    }

    /* This also replaces a sample that was taken before the clock was set back. */
    row.mean[m] = row.peak[m] = value;
    row.samples[m] = 1;
    subject->sampled[m] = interval;
  }

  if (write_row(h, subject, 0, interval, &row, HISTORY_SAVE_NOW))
    roll_up(h, subject, 0, interval, interval);
}

bool history_merge(struct history *h, int slot, const char *key, int64_t created_ms, const struct history_block *block) {
  assert(h->slots[slot].used);

  const struct history_subject *current = api_smap_get(&h->subjects, key);
  if (current && current->created_ms > created_ms)
    return false;
  struct history_subject *subject = claim_subject(h, key, created_ms);
  if (!subject)
    return false;

  unsigned tier = history_slot_tier(slot);
  int64_t first = h->slots[slot].number * HISTORY_SEGMENT_ROWS;
  bool changed = false;
  for (int i = 0; i < HISTORY_SEGMENT_ROWS; i++)
    changed |= merge_row(h, subject, tier, first + i, &block->rows[i], HISTORY_SAVE_NOW);

  if (changed)
    roll_up(h, subject, tier, first, first + HISTORY_SEGMENT_ROWS - 1);
  return true;
}

/* ---- reading ---- */

int64_t history_interval_ms(const struct history_range *range) {
  return history_tiers[range->tier].interval_ms;
}

struct history_range history_range(const struct history *h, int64_t from_ms) {
  struct history_range range = {0};

  /* A request for exactly the retention period starts in the interval before the oldest. */
  while (range.tier + 1 < HISTORY_TIERS && from_ms / history_interval_ms(&range) < oldest_interval(h, range.tier) - 1)
    range.tier++;

  range.first = MAX(from_ms / history_interval_ms(&range), oldest_interval(h, range.tier));
  range.count = (size_t)MAX(0, newest_interval(h, range.tier) - range.first + 1);
  return range;
}

struct history_point history_point(const struct history *h, const struct history_subject *subject, unsigned metric, const struct history_range *range,
                                   size_t index) {
  const struct history_row *row = read_row(h, subject, range->tier, range->first + (int64_t)index);
  if (!row->samples[metric])
    return (struct history_point){NAN, NAN};
  return (struct history_point){unpack(row->mean[metric]), unpack(row->peak[metric])};
}
