#include "orca-apiserver/controllers/previews/preview_secrets.h"

#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/spec/spec.h"
#include "orca-apiserver/access/rule_secrets.h"
#include "orca-apiserver/access/secrets.h"

#define RANDOM_LEN 32 /* characters */

struct adding {
  const struct controller_context *ctx;
  const Model__Preview *preview;
  struct storec_txn *txn;
  struct api_smap names; /* those that are added */
  struct secrets_room room;
  struct err *err;
};

/* One that the preview has stays: it may have been changed there. */
static int add(struct adding *a, const char *name, const struct buf *value) {
  if (secrets_get(a->ctx->cache, a->preview->name, name, NULL))
    return 0;
  a->room.count++;
  a->room.bytes += secrets_cost(a->preview->name, name, value->len);
  if (secrets_room_check(&a->room, a->err) < 0)
    return err_context(a->err, "the preview's secrets");
  return secrets_put_internal(a->ctx->cache, a->ctx->keyring, a->preview->name, name, value, controller_now_ms(a->ctx), a->txn, a->err);
}

static int copy_secrets(struct adding *a) {
  struct api_records all = api_records(a->ctx->cache, API_SECRETS);
  int rc = 0;
  for (const Model__Secret *secret; rc == 0 && (secret = api_next(&all));) {
    struct buf value = BUF_INIT(SECRETS_VALUE_MAX);
    if (!*PB_STR(secret->name) || strcmp(PB_STR(secret->project), a->preview->from) != 0)
      continue;
    rc = secrets_open(a->ctx->keyring, secret, &value, a->err);
    if (rc == 0)
      rc = add(a, secret->name, &value);
    buf_wipe(&value);
  }
  return rc;
}

/* Also for those of the whole cluster: one of the project comes before them. */
static int add_random(void *arg, const char *name, bool file) {
  struct adding *a = arg;
  struct buf value = BUF_INIT(RANDOM_LEN + 1);
  char text[RANDOM_LEN + 1];
  (void)file;
  void **slot = api_smap_slot(&a->names, name);
  if (*slot)
    return 0;
  *slot = a;
  if (crypto_random_id(text, RANDOM_LEN, a->err) < 0)
    return -1;
  buf_add_str(&value, text);
  int rc = add(a, name, &value);
  buf_wipe(&value);
  return rc;
}

static int make_secrets(struct adding *a) {
  struct api_records all = api_records(a->ctx->cache, API_SERVICES);
  for (const Model__Service *s; (s = api_next(&all));) {
    const Model__Revision *r = api_cache_revision(a->ctx->cache, s->project, s->name, s->revision);
    char rule[65];
    if (strcmp(s->project, a->preview->from) != 0 || !r || !r->spec)
      continue;
    if (spec_secret_names(r->spec, add_random, a) < 0 || (rule_secret_name(r->spec, rule) && add_random(a, rule, false) < 0))
      return -1;
  }
  return 0;
}

int preview_add_secrets(const struct controller_context *ctx, const Model__Preview *preview, struct storec_txn *txn, struct err *err) {
  struct adding a = {.ctx = ctx, .preview = preview, .txn = txn, .room = secrets_room_used(ctx->cache), .err = err};
  int rc = preview->fork ? make_secrets(&a) : copy_secrets(&a);
  api_smap_clear(&a.names, NULL);
  return rc;
}
