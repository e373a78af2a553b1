/* Applies the rules of [service.proxy] to a request, before it becomes an exchange: whoever may not enter costs neither a buffer nor an instance. */
#include "orca-proxy/http/ask.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "orca-proxy/http/team_login.h"

struct request {
  struct worker *w;
  const struct client *c;
  struct head *h;
  const struct target *t;
  const struct table_service *s;
  const struct rules *r;
  bool https;
  struct refusal *no;
};

static bool refuse(const struct request *q, unsigned status, const char *why, const char *fields) {
  *q->no = (struct refusal){.status = status, .why = why, .fields = fields};
  if (q->r)
    q->no->html = rules_page(q->r, status);
  return false;
}

static bool refuse_for(const struct request *q, unsigned status, const char *why, uint32_t seconds) {
  snprintf(q->w->fields, sizeof q->w->fields, "Retry-After: %u\r\n", seconds);
  return refuse(q, status, why, q->w->fields);
}

static bool check_client(const struct request *q) {
  uint8_t addr[16];
  if (!q->r->allow_count && !q->r->from->n_allow && !q->r->rate.gap_us)
    return true;
  rules_client_address(q->h, q->w->table->trusted, q->w->table->trusted_count, q->c->addr, addr);
  if (q->r->from->n_allow && !cidr_has(q->r->allow, q->r->allow_count, addr))
    return refuse(q, 403, "access from your IP address is not allowed", NULL);
  uint32_t wait = q->r->rate.gap_us ? rate_take(q->w->shared->rates, &q->r->rate, q->s->id, addr, q->w->now_us) : 0;
  return !wait || refuse_for(q, 429, "too many requests from your IP address", wait);
}

static bool redirect(const struct request *q) {
  static const char field[] = "Location: ";
  char *out = q->w->fields;
  for (unsigned i = 0; i < q->r->redirect_count; i++) {
    const struct path_rule *r = &q->r->redirects[i];
    size_t at = sizeof field - 1, len = path_rule_apply(r, q->https, q->t->host, q->t->path, q->t->query, out + at, sizeof q->w->fields - at - 3);
    if (!len)
      continue;
    memcpy(out, field, at);
    memcpy(out + at + len, "\r\n", 3);
    refuse(q, r->status, "this URL has moved", out);
    return true;
  }
  return false;
}

static void rewrite(const struct request *q, struct span *path) {
  for (unsigned i = 0; i < q->r->rewrite_count; i++) {
    size_t len = path_rule_apply(&q->r->rewrites[i], q->https, q->t->host, *path, (struct span){NULL, 0}, q->w->fields, sizeof q->w->fields);
    if (len) {
      *path = (struct span){(const uint8_t *)q->w->fields, len};
      return;
    }
  }
}

/* The users who may enter; NULL: their secret is missing. */
static const char *users_of(const struct request *q) {
  static const char mark[] = "${secrets.";
  const char *text = q->r->from->basic_auth;
  if (strncmp(text, mark, sizeof mark - 1) != 0)
    return text;
  return q->w->sites ? sites_secret(q->w->sites, q->s->name, text + sizeof mark - 1) : NULL;
}

/* The address that queue limits apply to. An IPv6 client has all addresses of a /64. */
static void client_network(const struct worker *w, const struct client *c, const struct head *h, uint8_t out[16]) {
  rules_client_address(h, w->table->trusted, w->table->trusted_count, c->addr, out);
  if (memcmp(out, "\0\0\0\0\0\0\0\0\0\0\xff\xff", 12) != 0)
    memset(out + 8, 0, 8);
}

static bool check_password(const struct request *q, struct admission *a) {
  const char *users = users_of(q);
  if (!users)
    return refuse(q, 503, "the basic authentication secret for this service is missing", NULL);
  struct password_check *check = password_check_new(head_named_value(q->h, "authorization"), users);
  if (!check)
    return refuse(q, 401, "a username and password are required", PASSWORD_CHALLENGE);
  if (password_cache_has(&q->w->passwords, check->digest)) {
    password_check_free(check);
    return true;
  }
  check->worker = q->w;
  check->service = q->s->id;
  client_network(q->w, q->c, q->h, check->client);
  a->check = check;
  return true;
}

static uint64_t sticky_of(const struct request *q) {
  struct span value = head_cookie(q->h, q->r->cookie);
  char text[17];
  if (value.len != 16)
    return 0;
  memcpy(text, value.at, 16);
  text[16] = 0;
  return strtoull(text, NULL, 16);
}

static bool check_breaker(const struct request *q) {
  struct service_state *state = q->r->breaker.errors_percent ? state_of(q->w, q->s->id) : NULL;
  uint32_t wait = state ? breaker_refuses(&state->breaker, &q->r->breaker, q->w->now_ms) : 0;
  return !wait || refuse_for(q, 503, "the service is temporarily unavailable after repeated failures", wait);
}

/* What the instance learns of forward_auth, a client must not be able to say itself. */
static bool prepare_question(const struct request *q, struct admission *a, const struct serial_peer *peer) {
  if (!q->r->auth_addr.sa.sa_family)
    return refuse(q, 503, "the authentication service is not ready", NULL);
  a->ask = ask_new(q->w, q->r, q->h, q->t, peer);
  for (size_t i = 0; i < q->r->from->n_forward_auth_headers; i++)
    rules_drop_field(q->h, q->r->from->forward_auth_headers[i]);
  return a->ask || refuse(q, 431, "the request headers are too large", NULL);
}

static bool prepare_team_login(const struct request *q, struct admission *a) {
  struct team_request request;
  team_request_read(&request, q->h, q->t, q->s->name, q->https);
  client_network(q->w, q->c, q->h, request.client);
  if (team_request_is_cross_origin(&request, q->h))
    return refuse(q, 403, "the team login does not allow requests from other origins", NULL);

  a->team = ask_new_team(&request);
  return a->team || refuse(q, 503, "out of memory", NULL);
}

bool admit_callback(struct worker *w, const struct client *c, struct head *h, const struct target *t, struct admission *a, struct refusal *no) {
  struct serial_peer peer = exchange_peer(w, c);
  return prepare_team_login(&(struct request){.w = w, .c = c, .h = h, .t = t, .s = w->table->api, .https = serial_is_https(h, &peer), .no = no}, a);
}

void admission_free(struct worker *w, struct admission *a) {
  password_check_free(a->check);
  ask_free(w, a->team);
  ask_free(w, a->ask);
}

bool admit(struct worker *w, const struct client *c, struct head *h, const struct target *t, const struct table_service *s, struct admission *a,
           struct refusal *no) {
  struct serial_peer peer = exchange_peer(w, c);
  struct request q = {.w = w, .c = c, .h = h, .t = t, .s = s, .r = s->rules, .https = serial_is_https(h, &peer), .no = no};
  if (h->size > q.r->max_header)
    return refuse(&q, 431, "the request headers exceed this service's size limit", NULL);
  if (q.r->from->client_ca &&
      c->certified_for != crypto_table_hash(t->host, t->host_len)) /* 421: the client tries again on a connection of its own */
    return refuse(&q, q.https ? 421 : 403, "this service requires HTTPS with a client certificate", NULL);
  if (!check_client(&q) || redirect(&q))
    return false;
  if (PB_GET(q.r->from, maintenance, false))
    return refuse_for(&q, 503, "this service is under maintenance", 60);
  if (q.r->team && !prepare_team_login(&q, a))
    return false;

  team_strip_credentials(h, w->cookies); /* before forward_auth gets the cookies */
  if ((q.r->from->basic_auth && !check_password(&q, a)) || !check_breaker(&q) || (q.r->forward_auth && !prepare_question(&q, a, &peer))) {
    admission_free(w, a);
    return false;
  }
  if (q.r->cookie)
    a->sticky = sticky_of(&q);
  rewrite(&q, &a->path);
  return true;
}
