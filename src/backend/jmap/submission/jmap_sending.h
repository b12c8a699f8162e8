/* jmap_sending.h - what the files of this folder share. Errors are reported as jmap_call.h describes. */
#ifndef ROOST_BACKEND_JMAP_SUBMISSION_SENDING_H
#define ROOST_BACKEND_JMAP_SUBMISSION_SENDING_H

#include "jmap_type.h"
#include "submission_store.h"

#define SUBMISSION_MAX_RECIPIENTS 1000

extern const struct jmap_type jmap_identity_type, jmap_submission_type, jmap_vacation_type;

/* identity.c: the Identity ID, which lasts as long as the call. NULL: there is none, or the call has failed. */
json_t *identity_find(struct call *c, struct bytes id);
/* Whether the user may send from ADDRESS. */
bool identity_is_allowed(struct call *c, struct bytes address);
/* Whether ADDRESS is that of IDENTITY, with any detail. */
bool identity_has_address(const json_t *identity, struct bytes address);
/* The actions "identities" and "add_identities" of user_data_wire.h. They fill RESPONSE. */
bool identity_read_records(struct call *c, json_t *response);
bool identity_add_records(struct call *c, json_t *response);
/* A new string with the address of the alias NAME. An alias of all domains gets DOMAIN. */
json_t *identity_alias_address(struct bytes name, struct bytes domain);

/* identity_shared.c: the array of addresses that was last found. It lasts as long as the call. */
json_t *identity_shared_addresses(struct call *c);
/* For struct call_handler. They look for those addresses first. */
bool identity_get(struct call *c);
bool identity_changes(struct call *c);

/* submission_type.c: for struct call_handler. */
bool submission_query(struct call *c);
bool submission_query_changes(struct call *c);
bool submission_set(struct call *c);
/* Read and check onSuccessUpdateEmail, as call_argument() does. */
bool submission_patches_argument(struct call *c, json_t **patches);

/* submission_create.c: `create` of struct jmap_type. */
json_t *submission_create(struct call *c, unsigned object, json_t *given);

/* submission_envelope.c: the results are new references, and NULL after a refusal. */
json_t *envelope_from_client(struct call *c, json_t *given);
/* SENDER is an address, and RECIPIENTS an array of them. */
json_t *envelope_from_addresses(struct call *c, struct bytes sender, json_t *recipients);
/* Add the delay that the parameters of ENVELOPE ask for to *TIME. */
bool envelope_add_delay(struct call *c, const json_t *envelope, int64_t *time);
/* An array, which lasts as long as the call, of the distinct addresses in those fields of HEADER whose names are among
 * the words of NAMES. It has at most one more than SUBMISSION_MAX_RECIPIENTS. */
json_t *addresses_in_header(struct call *c, struct bytes header, const char *names);

/* submission_enqueue.c: read the account's submissions into A. The mailbox is 0 if there never were any. */
bool submissions_of_account(struct call *c, struct arena *a, struct submissions *all_r);
/* Append the message of the ledger's EMAIL to TO, unless it is too large to be sent. The call's context is a uint64_t
 * that counts the bytes read. */
bool submission_read_email(struct call *c, const struct ledger_email *email, struct buffer *to);
struct new_submission {
	json_t *object; /* an EmailSubmission with its id and envelope; the properties about its state are added */
	struct bytes message;
	int64_t release;
	bool is_unlisted;
};
/* Commit S as action 0 of OBJECT, within the user's limits. The ledger is open. */
bool submission_enqueue(struct call *c, unsigned object, const struct new_submission *s);

/* mdn_send.c and mdn_parse.c: for struct call_handler. */
bool jmap_mdn_send(struct call *c);
bool jmap_mdn_parse(struct call *c);

#endif
