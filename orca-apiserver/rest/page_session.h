/* The web page's session in requests and answers: a cookie that no script can read and that browsers send only to this host.
 *
 * Pages of other hosts below the same domain count as the same site, so the cookie alone proves little: a request that changes something also needs
 * the header `Orca-Page`, which other origins can't send without a permission that the API never gives. Threads: the loop's. */
#ifndef ORCA_APISERVER_PAGE_SESSION_H
#define ORCA_APISERVER_PAGE_SESSION_H

#include "orca-apiserver/rest/request.h"

#define PAGE_ORIGIN_MAX 320

/* The origin at which the client reached the API, such as https://orca.example.com. */
int page_origin(struct api_request *request, char out[PAGE_ORIGIN_MAX], struct err *err);
/* https://orca.DOMAIN if it has a certificate or a load balancer terminates TLS; otherwise "". */
void page_public_url(const struct api *api, char out[PAGE_ORIGIN_MAX]);
/* Whether another site may have made a browser send this request. */
bool page_request_is_forged(struct api_request *request);

/* A cookie of this host; over HTTPS its name has the prefix `__Host-`. Returns its value, which ends after *len bytes, or NULL. */
const char *page_cookie(struct api_request *request, const char *name, size_t *len);
void page_cookie_set(struct api_request *request, const char *name, const char *text, int64_t seconds, const char *same_site);

/* Authenticates a request without a token by its cookie. */
bool page_session_check(struct api_request *request);
/* Sets the cookie with the answer. text "": deletes it. */
void page_session_set_cookie(struct api_request *request, const char *text, int64_t seconds);

#endif
