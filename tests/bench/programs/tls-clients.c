/* Clients of an HTTPS server on 127.0.0.1, by TLS 1.3 without resumption. Like browsers, they use X25519, whatever openssl.cnf prefers:
 *   tls-clients shake PORT NAME COUNT   COUNT connections that end after their handshake, 8 at a time; prints "done SECONDS"
 *   tls-clients idle PORT NAME COUNT    COUNT connections that stay open after one request; prints "ready", and ends with stdin
 *   tls-clients pace PORT NAME COUNT    COUNT requests on one connection, each a millisecond after the last answer; prints "p99 MICROSECONDS" */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define THREADS 8

static SSL_CTX *ctx;
static uint16_t port;
static char *name;
static bool stay;
static atomic_long left;

static void die(const char *what) {
  perror(what);
  ERR_print_errors_fp(stderr);
  exit(1);
}

static void ask_once(SSL *ssl) {
  char text[65536];
  int n = snprintf(text, sizeof text, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", name);
  if (SSL_write(ssl, text, n) != n || SSL_read(ssl, text, sizeof text) < 12 || strncmp(text + 8, " 200", 4) != 0)
    die("no answer");
}

static SSL *open_tls(void) {
  const struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  int one = 1, fd = socket(AF_INET, SOCK_STREAM, 0);
  if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one) < 0 || connect(fd, (const struct sockaddr *)&to, sizeof to) < 0)
    die("connect");
  SSL *ssl = SSL_new(ctx);
  if (!ssl || !SSL_set_tlsext_host_name(ssl, (char *)(uintptr_t)name) || !SSL_set_fd(ssl, fd) || SSL_connect(ssl) != 1)
    die("handshake");
  return ssl;
}

static double now_us(void) {
  struct timespec t;
  clock_gettime(CLOCK_MONOTONIC, &t);
  return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static int by_size(const void *a, const void *b) {
  double x = *(const double *)a, y = *(const double *)b;
  return (x > y) - (x < y);
}

static void pace(size_t count) {
  double *took = calloc(count + 1, sizeof *took);
  SSL *ssl = open_tls();
  if (!took)
    die("calloc");
  for (size_t i = 0; i < count; i++) {
    usleep(1000);
    double began = now_us();
    ask_once(ssl);
    took[i] = now_us() - began;
  }
  qsort(took, count, sizeof *took, by_size);
  printf("p99 %.1f\n", took[count * 99 / 100]);
  SSL_free(ssl);
  free(took);
}

static void *run(void *arg) {
  (void)arg;
  while (atomic_fetch_sub(&left, 1) > 0) {
    SSL *ssl = open_tls();
    int fd = SSL_get_fd(ssl);
    if (stay) {
      ask_once(ssl);
      SSL_free(ssl); /* the connection stays, and the server does not notice */
      continue;
    }
    SSL_set_quiet_shutdown(ssl, 1);
    SSL_free(ssl);
    close(fd);
  }
  return NULL;
}

int main(int argc, char **argv) {
  pthread_t threads[THREADS];
  struct rlimit files;
  if (argc != 5 || (strcmp(argv[1], "shake") != 0 && strcmp(argv[1], "idle") != 0 && strcmp(argv[1], "pace") != 0)) {
    fputs("usage: tls-clients shake|idle|pace PORT NAME COUNT\n", stderr);
    return 2;
  }
  signal(SIGPIPE, SIG_IGN);
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
  stay = strcmp(argv[1], "idle") == 0;
  port = (uint16_t)atoi(argv[2]);
  name = argv[3];
  atomic_init(&left, atol(argv[4]));
  ctx = SSL_CTX_new(TLS_client_method());
  if (!ctx || !SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) || !SSL_CTX_set1_groups_list(ctx, "X25519"))
    die("OpenSSL");
  SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
  if (strcmp(argv[1], "pace") == 0) {
    pace((size_t)atol(argv[4]));
    return 0;
  }
  double began = now_us();
  for (int i = 0; i < THREADS; i++)
    if (pthread_create(&threads[i], NULL, run, NULL) != 0)
      die("thread");
  for (int i = 0; i < THREADS; i++)
    pthread_join(threads[i], NULL);
  if (stay) {
    char byte;
    puts("ready");
    fflush(stdout);
    while (read(0, &byte, 1) > 0)
      ;
  } else {
    printf("done %.3f\n", (now_us() - began) / 1e6);
  }
  return 0;
}
