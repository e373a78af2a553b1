/* Passes certificates of services from the apiserver to the workers, and saves them on disk, so that HTTPS works after a restart without a master. */
#include "common/bus/pb.h"
#include "common/crypto/crypto.h"
#include "common/log.h"
#include "orca-proxy/control/control_internal.h"

#include <string.h>

#define SITES_FILE "sites"
#define SITES_FILE_MAX ((size_t)64 << 20)

/* Encrypts the file with a key derived from the proxy's key: a copy of the folder alone cannot be decrypted. */
static int sealing_key(const struct control *c, const char *name, uint8_t key[CRYPTO_KEY_LEN], struct err *err) {
  static const char purpose[] = "orca-proxy certificates on disk";
  struct bus_key_pair pair;
  struct crypto_sha256 hash;
  if (bus_key_load(c->daemon->config.key_dir, name, &pair, err) < 0)
    return -1;
  crypto_sha256_start(&hash);
  crypto_sha256_add(&hash, purpose, sizeof purpose);
  crypto_sha256_add(&hash, pair.secret_key, sizeof pair.secret_key);
  crypto_sha256_end(&hash, key);
  crypto_wipe(&pair, sizeof pair);
  return 0;
}

static void save(const struct control *c, const Node__Sites *message) {
  uint8_t key[CRYPTO_KEY_LEN];
  struct err err;
  struct buf packed = BUF_INIT(SITES_FILE_MAX), file = BUF_INIT(SITES_FILE_MAX + 64);
  int rc = sealing_key(c, "proxy", key, &err);
  if (rc == 0 && pb_pack(&message->base, &packed) < 0)
    rc = err_set(&err, ERR_MEMORY, "out of memory");
  if (rc == 0)
    rc = crypto_seal(key, SITES_FILE, strlen(SITES_FILE), packed.data, packed.len, &file, &err);
  if (rc == 0)
    rc = state_write(c->state, SITES_FILE, &file, 0600, &err);
  if (rc < 0)
    log_error("failed to save the certificates", "error", err.msg);
  crypto_wipe(key, sizeof key);
  if (packed.data)
    crypto_wipe(packed.data, packed.size);
  buf_free(&packed);
  buf_free(&file);
}

/* ---- session tickets ---- */

#define TICKETS_FILE "tickets"
#define TICKETS_CHECK (600 * NS_PER_SEC)

/* The next process goes on with the same keys. On failure its clients only need whole handshakes. */
static void save_tickets(const struct control *c, const struct tls_ticket_keys *keys) {
  uint8_t key[CRYPTO_KEY_LEN];
  struct err err;
  struct buf file = BUF_INIT(1024);
  if (sealing_key(c, "proxy", key, &err) < 0 || crypto_seal(key, TICKETS_FILE, strlen(TICKETS_FILE), keys, sizeof *keys, &file, &err) < 0 ||
      state_write(c->state, TICKETS_FILE, &file, 0600, &err) < 0)
    log_warn("failed to save the TLS ticket keys", "error", err.msg);
  crypto_wipe(key, sizeof key);
  buf_free(&file);
}

static bool load_tickets(const struct control *c, struct tls_ticket_keys *ret) {
  uint8_t key[CRYPTO_KEY_LEN];
  struct err err;
  struct buf file = BUF_INIT(1024), keys = BUF_INIT(1024);
  bool found = state_read(c->state, TICKETS_FILE, &file, &err) == 0 && sealing_key(c, "proxy", key, &err) == 0 &&
               crypto_open(key, TICKETS_FILE, strlen(TICKETS_FILE), file.data, file.len, &keys, &err) == 0 && keys.len == sizeof *ret;
  if (found)
    memcpy(ret, keys.data, sizeof *ret);
  crypto_wipe(key, sizeof key);
  if (keys.data)
    crypto_wipe(keys.data, keys.size);
  buf_free(&keys);
  buf_free(&file);
  return found;
}

static void rotate_tickets(void *arg) {
  struct control *c = arg;
  struct tls_ticket_keys keys;
  struct err err;
  int rc = tls_tickets_rotate(c->tickets, loop_wall(c->loop) / NS_PER_SEC, &keys, &err);
  if (rc < 0)
    log_error("failed to rotate the TLS ticket key", "error", err.msg);
  if (rc > 0)
    save_tickets(c, &keys);
  crypto_wipe(&keys, sizeof keys);
  loop_timer_in(c->loop, &c->tickets_timer, TICKETS_CHECK);
}

int control_tickets_open(struct control *c, struct err *err) {
  struct tls_ticket_keys keys;
  bool kept = load_tickets(c, &keys);
  c->tickets = tls_tickets_new(kept ? &keys : NULL, err);
  crypto_wipe(&keys, sizeof keys);
  if (!c->tickets)
    return -1;
  c->tickets_timer = (struct loop_timer){.cb = rotate_tickets, .arg = c};
  rotate_tickets(c);
  return 0;
}

void control_tickets_close(struct control *c) {
  loop_timer_cancel(c->loop, &c->tickets_timer);
  tls_tickets_free(c->tickets);
}

/* ---- certificates ---- */

static int use_sites(struct control *c, const Node__Sites *message, struct err *err) {
  size_t skipped;
  struct sites *sites = sites_new(c->sites, message, &skipped, err);
  if (!sites)
    return -1;
  if (sites_tls(sites))
    tls_server_use_tickets(sites_tls(sites), c->tickets);
  if (skipped)
    log_warn("some certificates are unusable", "count", log_u64(skipped));
  sites_free(c->sites);
  c->sites = sites;
  return 0;
}

void control_sites_publish(struct control *c) {
  /* If no HTTPS port is open, redirect to the configured one. The listen error is reported. */
  uint16_t port = c->listen.https_port ? c->listen.https_port : control_https_port(c);
  atomic_store_explicit(&c->shared.https_port, port, memory_order_relaxed);

  for (unsigned i = 0; c->sites && i < c->worker_count; i++)
    worker_sites(c->workers[i], sites_ref(c->sites));
}

int control_sites_apply(struct control *c, const Node__Sites *message, struct err *err) {
  if (use_sites(c, message, err) < 0)
    return -1;
  control_listen_follow(c); /* also publishes the certificates */
  control_link_ack(c);
  save(c, message); /* last: writing takes longer than all the rest */
  return 0;
}

void control_sites_open(struct control *c) {
  uint8_t key[CRYPTO_KEY_LEN];
  struct err err;
  struct buf file = BUF_INIT(SITES_FILE_MAX + 64), packed = BUF_INIT(SITES_FILE_MAX);
  int rc = state_read(c->state, SITES_FILE, &file, &err);
  if (rc == 0)
    rc = sealing_key(c, "proxy", key, &err);
  if (rc == 0)
    rc = crypto_open(key, SITES_FILE, strlen(SITES_FILE), file.data, file.len, &packed, &err);
  if (rc < 0 && file.len && sealing_key(c, "proxy.old", key, NULL) == 0) /* kept by `orcactl keys rotate` until a master has sent them again */
    rc = crypto_open(key, SITES_FILE, strlen(SITES_FILE), file.data, file.len, &packed, &err);
  Node__Sites *message = rc == 0 ? (Node__Sites *)pb_unpack(&node__sites__descriptor, packed.data, packed.len, &err) : NULL;
  if (!message || use_sites(c, message, &err) < 0) {
    if (err.code != ERR_NOT_FOUND)
      log_error("failed to load the saved certificates", "error", err.msg);
  }
  if (message)
    node__sites__free_unpacked(message, NULL);
  crypto_wipe(key, sizeof key);
  if (packed.data)
    crypto_wipe(packed.data, packed.size);
  buf_free(&packed);
  buf_free(&file);
}
