/* jmap_email_set.h - creating, changing and destroying emails. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_SET_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_SET_H

#include "jmap_call.h"

/* Run an implicit Email/set with the borrowed UPDATE and DESTROY, either of which may be NULL, and add its response.
 * Its objects are numbered from FIRST_OBJECT on. False: the call has failed. */
bool jmap_email_set_implicit(struct call *c, unsigned first_object, json_t *update, json_t *destroy);
/* Check PATCH for EMAIL, of the open ledger, and change nothing. The bytes that this examines are added to *WORK.
 * False: it is refused as an update would be. */
bool jmap_email_check_patch(struct call *c, uint32_t email, json_t *patch, uint64_t *work);

#endif
