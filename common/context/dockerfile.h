/* Finds the images that a Dockerfile names in FROM, COPY --from and RUN --mount. BuildKit remains the judge of the syntax: any text is accepted.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_CONTEXT_DOCKERFILE_H
#define ORCA_COMMON_CONTEXT_DOCKERFILE_H

#include <jansson.h>
#include <stddef.h>

/* Builds refuse larger Dockerfiles. */
#define DOCKERFILE_MAX ((size_t)1 << 20)
#define DOCKERFILE_IMAGES_MAX 1000

struct dockerfile_image {
  char *name;        /* with build arguments expanded */
  size_t start, end; /* of the name as it is written */
  unsigned line;     /* of its instruction */
};

struct dockerfile_images {
  struct dockerfile_image *list; /* in the order of the text, without stages and `scratch` */
  size_t count, size;
};

/* args: the build arguments as an object of strings, or NULL. */
struct dockerfile_images dockerfile_images_find(const char *text, size_t len, const json_t *args);
void dockerfile_images_free(struct dockerfile_images *images);

/* Returns the first TCP port that the last stage with an EXPOSE names by a number, or 0. */
unsigned dockerfile_exposed_port(const char *dockerfile);

#endif
