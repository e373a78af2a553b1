#include "orca-proxy/http/passwords.h"

#include <crypt.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "common/crypto/crypto.h"

#define WAIT_S 2

struct passwords {
  pthread_mutex_t lock;
  pthread_cond_t ended;
  struct password_check *first;
  bool running, skipping;
  void (*done)(struct password_check *c);
};

void password_check_free(struct password_check *c) {
  if (c)
    crypto_wipe(c, sizeof *c);
  free(c);
}

struct passwords *passwords_new(void (*done)(struct password_check *c)) {
  struct passwords *p = calloc(1, sizeof *p);
  if (!p)
    return NULL;
  pthread_mutex_init(&p->lock, NULL);
  pthread_cond_init(&p->ended, NULL);
  p->done = done;
  return p;
}

void passwords_wait(struct passwords *p) {
  struct timespec until;
  clock_gettime(CLOCK_MONOTONIC, &until);
  until.tv_sec += WAIT_S;
  pthread_mutex_lock(&p->lock);
  while (p->running && !p->skipping)
    p->skipping = pthread_cond_clockwait(&p->ended, &p->lock, CLOCK_MONOTONIC, &until) != 0;
  while (p->running)
    pthread_cond_wait(&p->ended, &p->lock);
  p->skipping = false;
  pthread_mutex_unlock(&p->lock);
}

void passwords_free(struct passwords *p) {
  if (!p)
    return;
  passwords_wait(p);
  pthread_cond_destroy(&p->ended);
  pthread_mutex_destroy(&p->lock);
  free(p);
}

static bool is_right(const struct password_check *c, struct crypt_data *data) {
  const char *hash = crypt_rn(c->password, c->hash, data, sizeof *data);
  return hash && c->known && strlen(hash) == strlen(c->hash) && crypto_equal(hash, c->hash, strlen(hash));
}

static bool same_client(const struct password_check *a, const struct password_check *b) {
  return memcmp(a->client, b->client, sizeof a->client) == 0;
}

/* After a check, the others of its service go to the end of the queue, those of its client last. Takes out and returns those that it has answered. */
static struct password_check *end_turn(struct passwords *p, const struct password_check *checked) {
  enum { OTHERS, SERVICE, CLIENT, ANSWERED, LISTS };
  struct password_check *first[LISTS] = {0}, **end[LISTS] = {&first[OTHERS], &first[SERVICE], &first[CLIENT], &first[ANSWERED]};
  for (struct password_check *c = p->first; c; c = c->next) {
    int list = same_client(c, checked) ? CLIENT : SERVICE;
    if (c->service != checked->service)
      list = OTHERS;
    else if (crypto_equal(c->digest, checked->digest, sizeof c->digest))
      list = ANSWERED;
    *end[list] = c;
    end[list] = &c->next;
  }
  *end[ANSWERED] = *end[CLIENT] = NULL;
  *end[SERVICE] = first[CLIENT];
  *end[OTHERS] = first[SERVICE];
  p->first = first[OTHERS];
  return first[ANSWERED];
}

static void *run(void *arg) {
  struct passwords *p = arg;
  struct crypt_data *data = calloc(1, sizeof *data);
  pthread_mutex_lock(&p->lock);
  while (p->first) {
    struct password_check *c = p->first;
    p->first = c->next;
    bool skipped = p->skipping || !data;
    pthread_mutex_unlock(&p->lock);
    bool right = !skipped && is_right(c, data);
    pthread_mutex_lock(&p->lock);
    c->next = end_turn(p, c);
    pthread_mutex_unlock(&p->lock);
    for (struct password_check *next; c; c = next) {
      next = c->next;
      c->right = right;
      c->skipped = skipped;
      p->done(c);
    }
    pthread_mutex_lock(&p->lock);
  }
  p->running = false;
  pthread_cond_broadcast(&p->ended);
  pthread_mutex_unlock(&p->lock);
  if (data)
    crypto_wipe(data, sizeof *data);
  free(data);
  return NULL;
}

bool passwords_check(struct passwords *p, struct password_check *c) {
  pthread_t thread;
  unsigned all = 0, of_service = 0, of_client = 0;
  c->next = NULL;
  pthread_mutex_lock(&p->lock);
  struct password_check **end = &p->first;
  for (; *end; end = &(*end)->next) {
    all++;
    of_service += (*end)->service == c->service;
    of_client += same_client(*end, c);
  }
  c->behind = p->running;
  if (!p->running && pthread_create(&thread, NULL, run, p) == 0) {
    pthread_detach(thread);
    p->running = true;
  }
  bool taken = p->running && all < PASSWORDS_WAITING_MAX && of_service < PASSWORDS_OF_SERVICE_MAX && of_client < PASSWORDS_OF_CLIENT_MAX;
  if (taken)
    *end = c;
  pthread_mutex_unlock(&p->lock);
  return taken;
}

void passwords_abandon(struct passwords *p, struct password_check *c) {
  c->exchange = NULL;
  pthread_mutex_lock(&p->lock);
  struct password_check **at = &p->first;
  while (*at && *at != c)
    at = &(*at)->next;
  if (*at) {
    *at = c->next;
    password_check_free(c);
  }
  pthread_mutex_unlock(&p->lock);
}

/* ---- names and passwords ---- */

void password_cache_add(struct password_cache *cache, const uint8_t digest[32]) {
  memcpy(cache->digests[cache->next++ % 64], digest, 32);
}

bool password_cache_has(const struct password_cache *cache, const uint8_t digest[32]) {
  for (unsigned i = 0; i < 64 && i < cache->next; i++)
    if (crypto_equal(cache->digests[i], digest, 32))
      return true;
  return false;
}

/* The hash of the user's line. Without such a user, that of the first one: the check takes as long, and fails. */
static bool find_hash(const char *users, const char *user, size_t user_len, char hash[64]) {
  hash[0] = 0;
  for (const char *at = users; *at;) {
    size_t len = strcspn(at, ",\r\n");
    const char *colon = memchr(at, ':', len);
    size_t name = colon ? (size_t)(colon - at) : len, hash_len = colon ? len - name - 1 : 0;
    bool same = name == user_len && memcmp(at, user, name) == 0;
    if (hash_len == 60 && memcmp(colon + 1, "$2", 2) == 0 && memcmp(colon + 5, "14", 2) <= 0 && (same || !hash[0])) {
      memcpy(hash, colon + 1, hash_len);
      hash[hash_len] = 0;
      if (same)
        return true;
    }
    at += len;
    at += strspn(at, ",\r\n ");
  }
  return false;
}

struct password_check *password_check_new(struct span authorization, const char *users) {
  char text[512];
  size_t len;
  if (authorization.len < 7 || strncasecmp((const char *)authorization.at, "basic ", 6) != 0)
    return NULL;
  struct span code = {authorization.at + 6, authorization.len - 6};
  for (; code.len && *code.at == ' '; code.len--)
    code.at++;
  if (crypto_from_base64((const char *)code.at, code.len, text, sizeof text - 1, &len) < 0)
    return NULL;
  text[len] = 0;
  char *colon = strchr(text, ':');
  struct password_check *c = colon && strlen(text) == len && strlen(colon + 1) < PASSWORD_MAX ? calloc(1, sizeof *c) : NULL;
  if (c) {
    memcpy(c->password, colon + 1, strlen(colon + 1)); /* shorter than PASSWORD_MAX; calloc() has ended it */
    c->known = find_hash(users, text, (size_t)(colon - text), c->hash);
    struct crypto_sha256 digest;
    crypto_sha256_start(&digest);
    crypto_sha256_add(&digest, c->known ? "known" : "other", 5);
    crypto_sha256_add(&digest, text, (size_t)(colon - text) + 1); /* else names that are unknown would share a check, and show by their speed */
    crypto_sha256_add(&digest, c->hash, sizeof c->hash);
    crypto_sha256_add(&digest, c->password, sizeof c->password);
    crypto_sha256_end(&digest, c->digest);
  }
  crypto_wipe(text, sizeof text);
  return c;
}
