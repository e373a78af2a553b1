/* Asks all connected nodes which built and pushed images they have. Threads: the loop's. */
#ifndef ORCA_APISERVER_CONTROLLERS_REPLICATION_IMAGE_SURVEY_H
#define ORCA_APISERVER_CONTROLLERS_REPLICATION_IMAGE_SURVEY_H

#include "orca-apiserver/controllers/controller.h"

struct image_survey {            /* all zeroes: none was started */
  struct controller *controller; /* is run when the last response has arrived */
  struct api_smap images;        /* the surveyed IDs, as keys */
  struct survey_query *queries;
  size_t pending;
};

void image_survey_start(struct image_survey *survey, struct controller *controller);
/* Updates a record of a surveyed image. A node that gave no response keeps its entries. Returns whether all queried nodes responded. */
bool image_survey_apply(const struct image_survey *survey, Model__ImageCopies *copies);
void image_survey_fini(struct image_survey *survey); /* cancels its calls, and zeroes it */

#endif
