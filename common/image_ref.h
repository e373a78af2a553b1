/* Parses names of images as Docker does: REGISTRY/PATH:TAG@DIGEST.
 * Threads: pure functions. */
#ifndef ORCA_COMMON_IMAGE_REF_H
#define ORCA_COMMON_IMAGE_REF_H

#include <stdbool.h>
#include <stddef.h>

struct image_ref {
  char registry[256]; /* "docker.io", "registry.example.com:5000" */
  char path[256];     /* "library/busybox" */
  char tag[129];      /* "" when there is a digest and no tag; "latest" when nothing is said */
  char digest[72];    /* "sha256:…" or "" */
};
/* -1: not a name of an image. */
int image_ref_parse(const char *text, struct image_ref *ret);
/* Images that the cluster has built: PREFIX PROJECT/NAME:NUMBER@ID. The ID is that of the image, not a registry's digest; they are in no registry,
 * and nodes get them from each other. */
#define IMAGE_REF_BUILT "orca.internal/"
bool image_ref_is_built(const char *text);
/* sha256:HEX alone: an image's id. */
bool image_ref_is_id(const char *text);
/* Returns whether the tag is "latest" or missing, and there is no digest. */
bool image_ref_floats(const char *text);
/* The same repository? "busybox" and "docker.io/library/busybox@sha256:…" are. */
bool image_ref_same_repository(const char *a, const char *b);
/* Also compares tag and digest: "busybox" is "docker.io/library/busybox:latest". */
bool image_ref_same(const char *a, const char *b);
/* A registry as people name it for a login: "https://index.docker.io/v1/" becomes "docker.io"; others lose their scheme and path. false: it is none.
 */
#define IMAGE_REF_HOST_MAX 128
bool image_ref_registry_host(const char *text, char out[IMAGE_REF_HOST_MAX]);

/* Returns whether Docker's error reports a registry's rate limit, which says nothing against the image being published there. */
bool image_error_is_rate_limit(const char *error);

#endif
