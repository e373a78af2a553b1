#include "orca-agent/node/usage_average.h"

#include <sys/param.h>

#include "common/bus/pb.h"

#define MEMORY_SECONDS 120.0 /* time constants */
#define CPU_SECONDS 300.0
#define MEMORY_STEP 5u /* percentage points */
#define CPU_STEP 15u
#define HIGH_HYSTERESIS 2.0

static double smooth(double average, double sample, double seconds, double time_constant) {
  return average + (sample - average) * seconds / (seconds + time_constant);
}

/* The CPU average starts at 0: the agent's start coincides with bursts that say nothing about later load. */
static void update_averages(struct usage_average *average, const struct usage_sample *sample, const Model__NodeStatus *status) {
  double memory_percent = 100.0 * (double)sample->memory / (double)status->memory;
  double seconds = (double)(sample->at_ns - average->last.at_ns) / 1e9;

  if (!average->last.memory) {
    average->memory_percent = memory_percent;
  } else if (seconds > 0 && sample->cpu_ns >= average->last.cpu_ns) {
    double cores = (double)(sample->cpu_ns - average->last.cpu_ns) / 1e9 / seconds;
    double cpu_percent = 100 * cores * 1000 / MAX(status->cpu_milli, 1);
    average->memory_percent = smooth(average->memory_percent, memory_percent, seconds, MEMORY_SECONDS);
    average->cpu_percent = smooth(average->cpu_percent, MIN(cpu_percent, 100), seconds, CPU_SECONDS);
  }
  average->last = *sample;
}

static bool differs(uint32_t a, uint32_t b, uint32_t step) {
  return MAX(a, b) - MIN(a, b) >= step;
}

bool usage_average_add(struct usage_average *average, const struct usage_sample *sample, uint32_t high_percent, Model__NodeStatus *status) {
  if (!sample->memory || !status->memory)
    return false;
  update_averages(average, sample, status);

  uint32_t memory = (uint32_t)average->memory_percent, cpu = (uint32_t)average->cpu_percent;
  bool was_high = PB_GET(status, memory_high_since_ms, 0) != 0;
  bool high = was_high ? memory + HIGH_HYSTERESIS > high_percent : memory > high_percent;
  bool changed = high != was_high || differs(memory, status->memory_percent, MEMORY_STEP) || differs(cpu, status->cpu_percent, CPU_STEP);
  if (status->has_memory_percent && !changed)
    return false;

  PB_SET(status, memory_percent, memory);
  PB_SET(status, cpu_percent, cpu);
  if (high != was_high)
    PB_SET(status, memory_high_since_ms, high ? sample->wall_ms : 0);
  return true;
}
