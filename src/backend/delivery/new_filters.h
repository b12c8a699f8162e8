/* new_filters.h - a master trains each spam filter that lacks this server's lessons (docs/reference/spam.md, "A new
 * filter"). */
#ifndef ROOST_BACKEND_DELIVERY_NEW_FILTERS_H
#define ROOST_BACKEND_DELIVERY_NEW_FILTERS_H

#include "background.h"

extern struct background_job new_filters;

/* Append "learning_filters" to a master's JSON object, if there are any. Any thread. */
void new_filters_status_json(struct backend *b, struct buffer *to);

#endif
