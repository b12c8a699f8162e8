/* jmap_email_set.h - creating, changing and destroying emails. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_SET_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_SET_H

#include "jmap_call.h"

/* Run an implicit Email/set with the borrowed UPDATE and DESTROY, either of which may be NULL, and add its response.
 * Its objects are numbered from FIRST_OBJECT on. False: the call has failed. */
bool jmap_email_set_implicit(struct jmap_call *c, unsigned first_object, json_t *update, json_t *destroy);

#endif
