/* Blocks and pipes of a worker, which are used again. */
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "orca-proxy/conn.h"

#define FREE_BLOCKS_MAX 256
#define FREE_PIPES_MAX 64

struct block *block_get(struct worker *w) {
  struct block *b = w->free_blocks;
  if (b) {
    w->free_blocks = b->next;
    w->free_block_count--;
    __builtin_prefetch(b->next, 1);
    return b;
  }
  if (w->block_count < BLOCKS_MAX && (b = malloc(sizeof *b))) {
    w->block_count++;
    return b;
  }
  if (w->heads.idle_next == &w->heads)
    return NULL;
  client_close(w, w->heads.idle_next); /* close the client that has been sending its head for the longest time: it holds a block */
  return block_get(w);
}

void block_put(struct worker *w, struct block *b) {
  if (w->free_block_count >= FREE_BLOCKS_MAX) {
    w->block_count--;
    free(b);
    return;
  }
  b->next = w->free_blocks;
  w->free_blocks = b;
  w->free_block_count++;
}

bool blocks_are_scarce(const struct worker *w) {
  return w->block_count - w->free_block_count > BLOCKS_MAX / 4 * 3;
}

struct pipe_pair *pipe_get(struct worker *w) {
  struct pipe_pair *p = w->free_pipes;
  if (p) {
    w->free_pipes = p->next;
    w->free_pipe_count--;
    return p;
  }
  if (!(p = calloc(1, sizeof *p)))
    return NULL;
  if (pipe2(p->fd, O_NONBLOCK | O_CLOEXEC) < 0) {
    free(p);
    return NULL; /* the caller copies instead */
  }
  (void)fcntl(p->fd[1], F_SETPIPE_SZ,
              (int)(w->pipe_count++ < LARGE_PIPES ? PIPE_SIZE : PIPE_SIZE_LATER)); /* beyond the user's limit the pipe keeps its default size */
  return p;
}

void pipe_put(struct worker *w, struct pipe_pair *p, bool empty) {
  if (empty && w->free_pipe_count < FREE_PIPES_MAX) {
    p->next = w->free_pipes;
    w->free_pipes = p;
    w->free_pipe_count++;
    return;
  }
  w->pipe_count--;
  close(p->fd[0]);
  close(p->fd[1]);
  free(p);
}
