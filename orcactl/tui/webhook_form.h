/* The form of `orcactl tui` that adds or edits a webhook. Threads: none. */
#ifndef ORCA_ORCACTL_WEBHOOK_FORM_H
#define ORCA_ORCACTL_WEBHOOK_FORM_H

#include <jansson.h>

#include "common/err.h"
#include "orcactl/tui/form.h"

/* hook: a row of GET /webhooks; NULL: a new one. */
void webhook_form_open(struct form *form, const json_t *hook);
void webhook_form_key(struct form *form, int key);
/* The body of POST or PUT; the caller frees it. NULL: err says what is missing, and that field has the focus. */
json_t *webhook_form_body(struct form *form, struct err *err);
/* What is to be entered at the git host, as lines of text, from the response. The caller frees it. */
char *webhook_form_result(const json_t *reply);

#endif
