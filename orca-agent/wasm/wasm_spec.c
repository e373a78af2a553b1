#include "orca-agent/wasm/wasm_spec.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/alloc.h"
#include "common/bus/pb.h"
#include "common/spec/rules/spec_wasm.h"
#include "common/spec/spec.h"

#define USER "65534:65534" /* nobody */

/* Program arguments. */
struct words {
  char **list;
  size_t count, size;
};

static void add(struct words *w, const char *word) {
  ARRAY_PUSH(w->list, w->count, w->size) = xstrdup(word);
}

static void add_number(struct words *w, const char *option, uint64_t value) {
  char text[24];
  snprintf(text, sizeof text, "%" PRIu64, value);
  add(w, option);
  add(w, text);
}

static struct words arguments(const Model__ServiceSpec *spec) {
  const Model__WasmRules none = MODEL__WASM_RULES__INIT, *rules = spec->wasm ? spec->wasm : &none;
  struct words w = {0};
  add(&w, "serve");
  add_number(&w, "--port", SPEC_WASM_PORT);
  add_number(&w, "--trigger-port", SPEC_WASM_TRIGGER_PORT);
  if (rules->has_memory)
    add_number(&w, "--memory", rules->memory);
  add_number(&w, "--timeout-ms", PB_GET(rules, timeout_ms, SPEC_WASM_TIMEOUT_MS));
  if (rules->has_fuel)
    add_number(&w, "--fuel", rules->fuel);
  for (size_t i = 0; i < spec->n_mounts + spec->n_volumes; i++) {
    const char *target = i < spec->n_mounts ? spec->mounts[i]->target : spec->volumes[i - spec->n_mounts]->target;
    if (strcmp(PB_STR(target), SPEC_WASM_TARGET) == 0)
      continue;
    add(&w, "--folder");
    add(&w, PB_STR(target));
  }
  if (spec->n_secret_files) {
    add(&w, "--folder");
    add(&w, "/run/secrets");
  }
  add(&w, SPEC_WASM_TARGET);
  for (size_t i = 0; i < spec->n_command; i++)
    add(&w, spec->command[i]);
  return w;
}

/* Takes the place of a string. */
static void replace(char **string, const char *by) {
  free(*string);
  *string = xstrdup(by);
}

void wasm_spec_expand(Node__Assignment *assigned, const char *image) {
  Model__ServiceSpec *spec = assigned->revision ? assigned->revision->spec : NULL;
  struct err err;
  if (!spec || !spec_is_wasm(spec) || spec->job || spec_check_stored(spec, &err) < 0)
    return;
  struct words words = arguments(spec), entrypoint = {0};
  add(&entrypoint, "/orca-wasm");
  free_strings(spec->command, spec->n_command);
  spec->command = words.list;
  spec->n_command = words.count;
  spec->entrypoint = entrypoint.list; /* the check allows none of its own */
  spec->n_entrypoint = entrypoint.count;
  free(spec->module);
  free(spec->module_sha256);
  free_strings(spec->triggers, spec->n_triggers);
  pb_free(spec->wasm);
  spec->module = spec->module_sha256 = NULL;
  spec->triggers = NULL;
  spec->n_triggers = 0;
  spec->wasm = NULL;
  spec->has_runtime = 0;
  spec->runtime = MODEL__RUNTIME__RUNTIME_CONTAINER;
  /* Given as if a master had resolved it: this node's image is its own, and no other node needs to know. */
  replace(&assigned->image, image);
  replace(&spec->image, image);
  replace(&spec->user, USER);
  if (!spec->readiness) { /* its port is open once the module is compiled */
    spec->readiness = pb_new(&model__probe__descriptor);
    PB_SET(spec->readiness, tcp, 1);
  }
}
