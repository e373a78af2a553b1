#include "orca-apiserver/rest/token_use.h"

#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/log.h"
#include "orca-apiserver/rest/api.h"

#define AT_ONCE 200
#define SOON (NS_PER_SEC)

struct api_token_use {
  int64_t last_ms;
  uint8_t from[API_TOKEN_USE_PLACES][16];
  unsigned places, next;
};

static void write_uses(void *arg);

void api_token_uses_init(struct api_token_uses *u, struct api *api) {
  *u = (struct api_token_uses){.api = api, .timer = {.cb = write_uses, .arg = u}};
}

void api_token_uses_fini(struct api_token_uses *u) {
  loop_timer_cancel(u->api->loop, &u->timer);
  api_smap_clear(&u->all, free);
}

static void set_timer(struct api_token_uses *u) {
  int64_t wait = u->written_ms + API_TOKEN_USE_EVERY_MS - api_now_ms(u->api);
  if (wait > API_TOKEN_USE_EVERY_MS) /* the clock was set back */
    wait = API_TOKEN_USE_EVERY_MS;
  wait = u->written_ms && wait > 0 ? wait * NS_PER_MS : SOON;
  if (!u->writing && !loop_timer_is_set(&u->timer))
    loop_timer_in(u->api->loop, &u->timer, wait);
}

bool api_token_used_from(const struct api_token_uses *u, const char *id, const uint8_t from[16]) {
  const struct api_token_use *use = api_smap_get(&u->all, id);
  for (unsigned i = 0; use && i < use->places; i++)
    if (memcmp(use->from[i], from, 16) == 0)
      return true;
  return false;
}

void api_token_used(struct api_token_uses *u, const char *id, const uint8_t from[16]) {
  struct api_token_use *use = api_smap_record(&u->all, id, sizeof *use);
  use->last_ms = api_now_ms(u->api);
  if (!api_token_used_from(u, id, from)) {
    memcpy(use->from[use->next], from, 16);
    use->next = (use->next + 1) % API_TOKEN_USE_PLACES;
    use->places += use->places < API_TOKEN_USE_PLACES;
  }
  set_timer(u);
}

int64_t api_token_last_used(const struct api_token_uses *u, const char *id) {
  const struct api_token_use *use = api_smap_get(&u->all, id);
  return use ? use->last_ms : 0;
}

static void on_uses_written(void *arg, bool succeeded, uint64_t revision, const struct err *err) {
  struct api *api = arg;
  (void)revision;
  api->uses.writing = false; /* on a conflict, the next use is written again */
  if (err || !succeeded)
    log_debug("the last use of tokens was not stored", "why", err ? err->msg : "a token was changed at the same time");
}

static void write_uses(void *arg) {
  struct api_token_uses *u = arg;
  struct api *api = u->api;
  struct storec_txn *txn = api->store_connected ? storec_txn_new() : NULL;
  u->written_ms = api_now_ms(api);
  if (!txn)
    return; /* the next use starts the timer again */
  for (size_t i = 0; i < u->all.count && storec_txn_ops(txn) < AT_ONCE;) {
    uint64_t mod;
    const struct api_token_use *use = u->all.list[i].value;
    const Model__Token *token = api_record(&api->cache, API_TOKENS, u->all.list[i].key, &mod);
    if (!token) {
      free(api_smap_take(&u->all, u->all.list[i].key));
      continue;
    }
    Model__Token used = *token; /* shares its texts */
    PB_SET(&used, last_used_ms, use->last_ms);
    if (use->last_ms > token->last_used_ms)
      api_put(txn, API_TOKENS, token->id, mod, &used.base);
    i++;
  }
  if (!storec_txn_ops(txn)) {
    storec_txn_free(txn);
    return;
  }
  u->writing = true;
  api_commit(api, txn, on_uses_written, api);
}
