#include "orca-agent/network/proxy_check.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

static void disconnect(struct proxy_check *check) {
  if (check->fd >= 0)
    close(check->fd);
  check->fd = -1;
}

void proxy_check_stop(struct proxy_check *check) {
  disconnect(check);
  *check = PROXY_CHECK_INIT;
}

/* Closes this side once the connection is established. */
static void close_own_side(struct proxy_check *check) {
  struct pollfd connection = {.fd = check->fd, .events = POLLOUT};
  if (check->fd < 0 || check->has_closed || poll(&connection, 1, 0) != 1)
    return;

  check->has_closed = connection.revents == POLLOUT && shutdown(check->fd, SHUT_WR) == 0;
  if (!check->has_closed)
    disconnect(check);
}

static void read_response(struct proxy_check *check) {
  char byte;
  if (check->fd < 0 || !check->has_closed)
    return;

  ssize_t len = recv(check->fd, &byte, 1, 0);
  if (len >= 0)
    check->silence = 0;
  if (len >= 0 || errno != EAGAIN)
    disconnect(check);
}

static void connect_to(struct proxy_check *check, uint32_t address, uint16_t port) {
  const struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(address)};

  disconnect(check);
  check->since_connect = 0;
  check->has_closed = false;
  check->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (check->fd >= 0 && connect(check->fd, (const struct sockaddr *)&to, sizeof to) < 0 && errno != EINPROGRESS)
    disconnect(check);
}

bool proxy_check_run(struct proxy_check *check, uint32_t address, uint16_t port) {
  check->silence += check->silence < PROXY_CHECK_DEAD;
  check->since_connect++;
  read_response(check);
  close_own_side(check);

  /* A slow proxy may still respond on its connection, while a handshake that takes so long has lost a packet. */
  bool awaits_proxy = check->fd >= 0 && check->has_closed;
  if (check->since_connect >= (awaits_proxy ? PROXY_CHECK_DEAD : PROXY_CHECK_EVERY)) {
    connect_to(check, address, port);
    close_own_side(check);
  }
  return check->silence < PROXY_CHECK_DEAD;
}
