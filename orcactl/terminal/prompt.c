#include "orcactl/terminal/prompt.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "common/bus/pb.h"
#include "common/crypto/crypto.h"

#define CTRL_C 3

static int read_some(struct buf *to, bool one_line, struct err *err) {
  uint8_t piece[4096];
  int rc = 0;
  for (;;) {
    ssize_t n = read(STDIN_FILENO, piece, sizeof piece);
    if (n < 0 && errno == EINTR)
      continue;
    if (n < 0)
      rc = err_errno(err, errno, "stdin");
    if (n <= 0)
      break;
    /* The longest line that Linux accepts on a terminal; the rest is dropped. */
    if (one_line && n == sizeof piece) {
      rc = err_set(err, ERR_TOO_LARGE, "a terminal can't read lines of %zu characters or more: pass the value on stdin", sizeof piece - 1);
      break;
    }
    if (buf_add(to, piece, (size_t)n) < 0) {
      rc = err_set(err, ERR_TOO_LARGE, "more than %zu bytes", to->cap);
      break;
    }
    if (one_line) /* a terminal returns one line */
      break;
  }
  crypto_wipe(piece, sizeof piece);
  return rc;
}

static int read_hidden(const char *prompt, struct buf *to, struct err *err) {
  struct termios before, hidden;
  /* Allocate the maximum: a growing buffer leaves copies in memory. */
  if (buf_reserve(to, to->cap) < 0)
    return err_set(err, ERR_MEMORY, "out of memory");
  if (tcgetattr(STDIN_FILENO, &before) < 0)
    return read_some(to, false, err);
  sigset_t all, old;
  hidden = before;
  hidden.c_lflag &= ~(tcflag_t)ECHO;
  /* Disables signals, which would leave the terminal without echo: Ctrl-C is read as a character and ends the input. */
  hidden.c_lflag &= ~(tcflag_t)ISIG;
  hidden.c_cc[VEOL] = CTRL_C;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, &old);
  fprintf(stderr, "%s", prompt);
  fflush(stderr);
  tcsetattr(STDIN_FILENO, TCSAFLUSH, &hidden);
  int rc = read_some(to, true, err);
  tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
  sigprocmask(SIG_SETMASK, &old, NULL);
  fprintf(stderr, "\n");
  if (rc == 0 && to->len && memchr(to->data, CTRL_C, to->len))
    rc = err_set(err, ERR_CANCELLED, "nothing was done");
  return rc;
}

static size_t without_line_end(const struct buf *text) {
  size_t len = text->len - (text->len && text->data[text->len - 1] == '\n');
  return len - (len && text->data[len - 1] == '\r');
}

static void remove_line_end(struct buf *text) {
  if (text->len)
    text->data[text->len = without_line_end(text)] = 0;
}

static bool is_one_line(const struct buf *text) {
  size_t len = without_line_end(text);
  for (size_t i = 0; i < len; i++)
    if (text->data[i] < ' ' && text->data[i] != '\t')
      return false;
  return text->len && text->data[text->len - 1] == '\n' && pb_utf8_valid((const char *)text->data, len);
}

int prompt_hidden(const char *prompt, struct buf *to, struct err *err) {
  int rc = read_hidden(prompt, to, err);
  remove_line_end(to);
  return rc;
}

int prompt_value(const char *prompt, struct buf *to, struct err *err) {
  int rc = read_hidden(prompt, to, err);
  if (isatty(STDIN_FILENO) || is_one_line(to))
    remove_line_end(to);
  return rc;
}
