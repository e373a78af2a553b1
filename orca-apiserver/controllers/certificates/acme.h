/* Orders and renews certificates for the domains of services, one at a time: site_certs.h determines the next domain, the program orca-acme carries
 * out the order, and the result is written to the store. If an order fails, the existing certificate stays and the order is repeated later. Threads:
 * the loop's. */
#ifndef ORCA_APISERVER_ACME_H
#define ORCA_APISERVER_ACME_H

#include "orca-apiserver/rest/api.h"

/* Sets api->acme. */
int acme_open(struct api *api, struct err *err);
/* Call it when services, settings or certificates have changed: an order may be due. */
void acme_changed(struct acme *acme);

#endif
