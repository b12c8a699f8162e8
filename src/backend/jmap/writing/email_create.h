/* email_create.h - stores new emails for Email/set and Email/import, and builds the responses of both. */
#ifndef ROOST_BACKEND_JMAP_WRITING_EMAIL_CREATE_H
#define ROOST_BACKEND_JMAP_WRITING_EMAIL_CREATE_H

#include "jmap_call.h"

struct email_outcome {
	json_t *response; /* its lists are missing while they are empty */
	json_t *own_ids;  /* for jmap_add_states() */
	size_t steps;     /* changes of mailboxes that the call has planned */
	uint64_t work;    /* bytes that it has read and composed */
};

/* Both objects last as long as the call. */
struct email_outcome email_outcome_new(struct call *c);
/* Add VALUE, which is given, to the object LIST of the response. */
void email_outcome_add(struct email_outcome *o, const char *list, struct bytes key, json_t *value);
/* Add the states, set the missing LISTS, which are separated by spaces, to null, and respond as NAME. */
bool email_outcome_respond(struct call *c, struct email_outcome *o, const char *name, json_t *old_state,
                           const char *lists);
/* The call has failed. Make its error serverPartialFail if it may have changed something. Returns false. */
bool email_outcome_fail(struct call *c, const struct email_outcome *o);

/* Put the message that GIVEN describes into the empty buffer TO, exactly as it is to be stored. The bytes are the same
 * in each attempt. *RECEIVED is the time of the call, and may be changed. The bytes that are examined are added to
 * *WORK. False: it is refused, or the call has failed. */
typedef bool email_source_fn(struct call *c, unsigned object, json_t *given, struct buffer *to, int64_t *received,
                             uint64_t *work);
/* Add the other invalid properties of GIVEN to the refusal of its mailboxIds or keywords. It may be NULL. */
typedef bool email_check_fn(struct call *c, json_t *given);

/* Create an email for each member of the object GIVEN, which may be NULL. They are the objects from 0 on. The ledger is
 * open, and is up to date afterwards. False: the call has failed. */
bool email_create_all(struct call *c, json_t *given, email_source_fn *source, email_check_fn *check,
                      struct email_outcome *o);

/* The limit of a new message, in bytes. */
size_t email_max_size(const struct call *c);

/* For struct call_handler. */
bool jmap_email_set(struct call *c);
bool jmap_email_import(struct call *c);
bool jmap_email_import_copy(struct call *c);

#endif
