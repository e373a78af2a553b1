/* orcactl port-forward: each connection to a local port becomes a stream of the API, carried by a process of its own. */
#include <arpa/inet.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "orcactl/core/api.h"
#include "orcactl/streams/exec_client.h"

#define CONNECTIONS_MAX 100

static bool port_of(const char *text, size_t len, uint16_t *ret) {
  char digits[8] = "", *end;
  if (!len || len >= sizeof digits)
    return false;
  memcpy(digits, text, len);
  long port = strtol(digits, &end, 10);
  *ret = (uint16_t)port;
  return !*end && port > 0 && port <= UINT16_MAX && *digits != '+';
}

static int listen_on(uint16_t port, struct err *err) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), yes = 1;
  if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) == 0 && bind(fd, (struct sockaddr *)&at, sizeof at) == 0 &&
      listen(fd, 64) == 0)
    return fd;
  err_errno(err, errno, "127.0.0.1:%u", port);
  if (fd >= 0)
    close(fd);
  return -1;
}

static int carry(struct ctl *ctl, const char *path, int connection) {
  const struct exec_options options = {.stdin_open = true, .redirected = true, .in = connection, .out = connection};
  return exec_client_run(ctl, path, &options);
}

int cmd_port_forward(struct ctl *ctl) {
  const char *ports = ctl->argv[1], *colon = strchr(ports, ':');
  uint16_t local, remote;
  char path[512], query[32];
  struct err err;
  if (!port_of(ports, colon ? (size_t)(colon - ports) : strlen(ports), &local) ||
      !port_of(colon ? colon + 1 : ports, strlen(colon ? colon + 1 : ports), &remote))
    return ctl_usage(ctl, "%s: expected LOCAL:PORT or PORT", ports);
  snprintf(query, sizeof query, "port=%u", remote);
  if (api_service_path(ctl->argv[0], "/port-forward", query, path, &err) < 0)
    return ctl_fail(ctl, &err);
  int listener = listen_on(local, &err);
  if (listener < 0)
    return ctl_fail(ctl, &err);
  fprintf(stderr, "Forwarding 127.0.0.1:%u to port %u of %s; press Ctrl-C to stop\n", local, remote, ctl->argv[0]);
  api_end(ctl); /* processes can't share a connection */
  for (int open = 0;;) {
    while (open && waitpid(-1, NULL, open >= CONNECTIONS_MAX ? 0 : WNOHANG) > 0)
      open--;
    int connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (connection < 0 && errno != EINTR && errno != ECONNABORTED)
      break;
    pid_t parent = getpid(), pid = connection < 0 ? -1 : fork();
    if (pid == 0) {
      close(listener);
      prctl(PR_SET_PDEATHSIG, SIGTERM);
      _exit(getppid() == parent ? carry(ctl, path, connection) : CTL_FAILED);
    }
    open += pid > 0;
    if (connection >= 0)
      close(connection);
  }
  err_errno(&err, errno, "127.0.0.1:%u", local);
  close(listener);
  return ctl_fail(ctl, &err);
}
