/* migrate: copies the keys of the running store to the backend that another node.toml names. The running store is only read. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/crypto/crypto.h"
#include "common/file.h"
#include "common/spec/ids.h"
#include "orca-store/etcd/etcd.h"
#include "orca-store/storectl/storectl.h"

#define POLL_US 200000

static int count_keys(struct sctl *ctl, const Store__Reply *reply) {
  *(size_t *)ctl->data += reply->range->n_kvs;
  return 0;
}

/* Schedulers and apiservers have keys that are bound to their leases. Those of a killed one last for some seconds. */
static int wait_for_writers(struct sctl *ctl) {
  static const char *const prefixes[] = {KEY_SCHEDULER_LEADER, KEY_NODE_LINKS};
  struct err err;
  ctl->prefix = true;
  for (int64_t until = loop_now(ctl->loop) + ctl->timeout_ns; loop_now(ctl->loop) < until; usleep(POLL_US)) {
    size_t found = 0;
    int rc = 0;
    ctl->data = &found;
    for (size_t i = 0; rc == 0 && i < sizeof prefixes / sizeof *prefixes; i++) {
      Store__RangeRequest range = STORE__RANGE_REQUEST__INIT;
      Store__Call call = STORE__CALL__INIT;
      range.has_key = range.has_range_end = 1;
      sctl_key_range(ctl, prefixes[i], &range.key, &range.range_end);
      call.body_case = STORE__CALL__BODY_RANGE;
      call.range = &range;
      rc = sctl_call(ctl, &call, count_keys);
      free(range.key.data);
      free(range.range_end.data);
    }
    ctl->data = NULL;
    if (rc || !found)
      return rc;
  }
  err_set(&err, ERR_CONFLICT, "changes after the copy would be lost: run `systemctl stop orca-apiserver orca-scheduler` on every master first");
  return sctl_fail(&err);
}

static int keep(void *fd, const void *data, size_t len) {
  struct err err;
  if (file_write_all(*(int *)fd, data, len) == 0)
    return 0;
  err_errno(&err, errno, "copying the keys");
  return -sctl_fail(&err);
}

static void on_etcd_up(void *arg, const char *text) { /* calls wait for it by themselves */
  (void)arg;
  (void)text;
}

/* Runs the store's etcd backend in this process, for this process only. */
static int copy_to_etcd(const struct sctl *ctl, const struct node_config *config, int fd, uint64_t size) {
  struct sctl to = *ctl;
  struct bus_key_pair keys;
  struct acl acl = {0};
  struct err err;
  char endpoint[64];
  if (bus_key_load(ctl->config.key_dir, "admin", &keys, &err) < 0)
    return sctl_fail(&err);
  crypto_wipe(keys.secret_key, sizeof keys.secret_key);
  memcpy(acl.keys[ACL_ADMIN], keys.public_key, sizeof keys.public_key);
  snprintf(endpoint, sizeof endpoint, "ipc://@orca-migrate-%d", getpid());
  const struct etcd_options options = {.loop = ctl->loop, .bus = ctl->bus, .acl = &acl, .config = config, .listen = endpoint, .up = on_etcd_up};
  struct etcd *etcd = etcd_new(&options, &err);
  to.config = *config;
  to.store = etcd ? storec_new(ctl->bus, ctl->loop, &(struct bus_address){endpoint, keys.public_key}, 1, &err) : NULL;
  int rc = to.store ? sctl_restore_keys(&to, fd, size) : sctl_fail(&err);
  storec_free(to.store);
  etcd_free(etcd);
  return rc;
}

static int copy_keys(struct sctl *ctl, const struct node_config *config) {
  struct sctl to = *ctl;
  struct err err;
  uint64_t count;
  int fd = memfd_create("keys", MFD_CLOEXEC);
  if (fd < 0) {
    err_errno(&err, errno, "copying the keys");
    return sctl_fail(&err);
  }
  int rc = sctl_keys_save(ctl, keep, &fd, &count);
  uint64_t size = (uint64_t)lseek(fd, 0, SEEK_CUR);
  to.config = *config;
  if (rc == 0)
    rc = config->store_backend == STORE_ETCD ? copy_to_etcd(ctl, config, fd, size) : sctl_restore_keys(&to, fd, size);
  close(fd);
  return rc;
}

static const char *refusal(const struct node_config *from, const struct node_config *to) {
  if (strcmp(from->cluster_id, to->cluster_id) != 0 || strcmp(from->name, to->name) != 0)
    return "migrate: the file belongs to another node: copy this node's node.toml, and change only [store]";
  if (from->store_backend != STORE_ETCD && to->store_backend != STORE_ETCD)
    return "migrate: neither file has [store] backend = \"etcd\"";
  if (to->store_backend != STORE_ETCD && !node_config_founds(to))
    return "migrate: run this command on the first master listed in node.toml, because the others join its store";
  return NULL;
}

int sctl_migrate(struct sctl *ctl) {
  struct node_config config;
  if (ctl->argc != 1 || ctl->json)
    return sctl_usage("migrate: specify a copy of node.toml with the new [store] section; JSON output is not supported");
  if (sctl_read_config(ctl->argv[0], &config) < 0)
    return 1;
  const char *why = refusal(&ctl->config, &config);
  int rc = why ? sctl_usage(why) : wait_for_writers(ctl);
  if (rc == 0)
    rc = copy_keys(ctl, &config);
  if (rc == 0)
    printf("copied. On every master, update [store] in node.toml, then run `systemctl restart orca-master.target`\n");
  node_config_free(&config);
  return rc;
}
