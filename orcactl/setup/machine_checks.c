#include "orcactl/setup/machine_checks.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <errno.h>
#include <ifaddrs.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/alloc.h"
#include "common/file.h"
#include "common/json.h"
#include "common/socket_address.h"

#define ANSWER_MAX ((size_t)16 << 20)
#define DOCKER_WAIT_S 30L /* systemd may start it at the first connection */
#define CONNECT_WAIT_S 5

struct machine_network *machine_read_network(struct err *err) {
  struct ifaddrs *all;
  struct buf routes = BUF_INIT(ANSWER_MAX);
  if (getifaddrs(&all) < 0) {
    err_errno(err, errno, "failed to list this server's IP addresses");
    return NULL;
  }
  struct machine_network *network = xcalloc(1, sizeof *network);
  for (const struct ifaddrs *one = all; one; one = one->ifa_next) {
    const union socket_address *at = (const void *)one->ifa_addr, *mask = (const void *)one->ifa_netmask;
    char text[INET6_ADDRSTRLEN];
    if (at && mask && at->sa.sa_family == AF_INET && inet_ntop(AF_INET, &at->in.sin_addr, text, sizeof text))
      machine_network_add_address(network, one->ifa_name, text, (unsigned)__builtin_popcount(mask->in.sin_addr.s_addr));
    else if (at && at->sa.sa_family == AF_INET6 && inet_ntop(AF_INET6, &at->in6.sin6_addr, text, sizeof text))
      machine_network_add_address(network, one->ifa_name, text, 0);
  }
  freeifaddrs(all);
  if (file_read("/proc/net/route", 0, &routes, err) == 0) {
    machine_network_parse(network, buf_str(&routes));
  } else {
    free(network);
    network = NULL;
  }
  buf_free(&routes);
  return network;
}

/* ---- Docker ---- */

static size_t on_data(char *data, size_t one, size_t len, void *arg) {
  (void)one;
  return buf_add(arg, data, len) == 0 ? len : 0;
}

/* Without an API version in the path, the engine uses its own. */
static int ask_docker(const char *socket_path, const char *path, struct buf *answer, struct err *err) {
  char url[256];
  long status = 0, why = 0;
  CURL *curl = allocated(curl_easy_init());
  snprintf(url, sizeof url, "http://docker%.200s", path);
  curl_easy_setopt(curl, CURLOPT_URL, url);
  curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket_path);
  curl_easy_setopt(curl, CURLOPT_PROXY, "");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, DOCKER_WAIT_S);
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, on_data);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
  CURLcode rc = curl_easy_perform(curl);
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &why);
  curl_easy_cleanup(curl);
  if (rc == CURLE_OK && status == 200)
    return 0;
  return err_set(err, ERR_CONFLICT,
                 "cannot connect to Docker at %.150s (%s). Install it (apt-get install docker.io) and start it (systemctl enable --now docker), or "
                 "specify its socket with --docker SOCKET",
                 socket_path,
                 why              ? strerror((int)why)
                 : rc != CURLE_OK ? curl_easy_strerror(rc)
                                  : "it reports an error");
}

static int judge_docker(const char *answer, struct err *err) {
  json_t *version = json_loads(answer, 0, NULL);
  const char *api = json_text(version, "ApiVersion");
  int rc = 0;
  if (strstr(answer, "Podman Engine"))
    rc = err_set(err, ERR_UNSUPPORTED, "the Docker socket belongs to Podman, which orca does not support: run `apt-get install docker.io`");
  else if (!*api || (strncmp(api, "1.", 2) == 0 && strtoul(api + 2, NULL, 10) < 41))
    rc = err_set(err, ERR_UNSUPPORTED, "Docker %.40s is too old: install 20.10 or newer", json_text(version, "Version"));
  json_decref(version);
  return rc;
}

int machine_check_docker(const char *socket_path, struct err *err) {
  struct buf answer = BUF_INIT(ANSWER_MAX);
  int rc = ask_docker(socket_path, "/version", &answer, err) < 0 ? -1 : judge_docker(buf_str(&answer), err);
  buf_free(&answer);
  return rc;
}

int machine_check_program(const char *program, const char *package, struct err *err) {
  static const char *const folders[] = {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"};
  for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%.100s", folders[i], program);
    if (access(path, X_OK) == 0)
      return 0;
  }
  return err_set(err, ERR_CONFLICT, "nodes in this cluster require `%s`: install the package %s", program, package);
}

/* ---- the private network ---- */

/* own_networks: Docker's list of this cluster's networks, which names their bridges; NULL: all are. */
static bool is_of_cluster(const struct machine_entry *entry, const char *cluster_id, const char *own_networks) {
  char quoted[sizeof entry->device + 2];
  snprintf(quoted, sizeof quoted, "\"%s\"", entry->device);
  if (strncmp(entry->device, "orcavx-", 7) == 0 || strncmp(entry->device, "orcawg-", 7) == 0)
    return strncmp(entry->device + 7, cluster_id, 8) == 0;
  return strncmp(entry->device, "orca-", 5) == 0 && (!own_networks || strstr(own_networks, quoted));
}

static int refuse_overlap(const struct machine_network *network, struct overlay_range subnet, const struct machine_entry *entry, struct err *err) {
  char wanted[20], taken[64], other[20], remedy[300];
  struct overlay_range free_range;
  overlay_print(subnet, wanted);
  machine_entry_print(entry, taken);
  if (strncmp(entry->device, "orca-", 5) == 0) {
    snprintf(remedy, sizeof remedy,
             "This Docker network is from an earlier cluster. Remove its containers (`docker ps --filter label=orca.cluster`), then run `docker "
             "network prune --filter label=orca.cluster`");
  } else if (strncmp(entry->device, "orca", 4) == 0) {
    snprintf(remedy, sizeof remedy, "This device is from an earlier cluster: run `ip link delete %s`", entry->device);
  } else if (machine_networks_free_range(&network, 1, subnet.prefix, &free_range)) {
    overlay_print(free_range, other);
    snprintf(remedy, sizeof remedy, "Remove it, or set [overlay] subnet in cluster.toml to a range that no node uses: %s is free here", other);
  } else {
    snprintf(remedy, sizeof remedy, "Remove it: no other private range is free here");
  }
  return err_set(err, ERR_CONFLICT, "the container subnet %s overlaps %s. %s", wanted, taken, remedy);
}

int machine_check_subnet(const struct machine_network *network, const char *subnet, const char *cluster_id, const char *docker, struct err *err) {
  struct overlay_range range;
  struct buf own = BUF_INIT(ANSWER_MAX);
  char path[160];
  if (overlay_parse(subnet, &range, err) < 0)
    return -1;
  const struct machine_entry *entry = machine_network_overlap(network, range, NULL);
  snprintf(path, sizeof path, "/networks?filters=%%7B%%22label%%22:%%5B%%22orca.cluster=%.32s%%22%%5D%%7D", cluster_id);
  int rc = entry && docker ? ask_docker(docker, path, &own, err) : 0;
  while (rc == 0 && entry && is_of_cluster(entry, cluster_id, docker ? buf_str(&own) : NULL))
    entry = machine_network_overlap(network, range, entry);
  buf_free(&own);
  return rc == 0 && entry ? refuse_overlap(network, range, entry, err) : rc;
}

int machine_try_port(const char *address, uint16_t port) {
  union socket_address at;
  struct timeval wait = {.tv_sec = CONNECT_WAIT_S}; /* also applies to connect() */
  if (!socket_address_set(&at, address, port))
    return EINVAL;
  int fd = socket(at.sa.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  bool connected = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof wait) == 0 && connect(fd, &at.sa, socket_address_len(&at)) == 0;
  int why = connected ? 0 : errno == EINPROGRESS ? ETIMEDOUT : errno;
  if (fd >= 0)
    close(fd);
  return why;
}
