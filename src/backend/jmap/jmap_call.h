/* jmap_call.h - what JMAP's methods need in addition to call.h: SetErrors, creation ids, the ledger and states.
 *
 * A function that returns false or NULL has either *failed* the call, with a method error, or *refused* the current
 * object of a /set, with a SetError. */
#ifndef ROOST_BACKEND_JMAP_CALL_H
#define ROOST_BACKEND_JMAP_CALL_H

#include "backend_private.h"
#include "call.h"
#include "jmap_limits.h"
#include "jmap_wire.h"
#include "ledger.h"

/* ---- objects of a /set ---- */

/* Refuse the current object. The caller may add members to c->refusal. All return false. */
bool jmap_refuse(struct call *c, const char *type, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* With invalidProperties. Further calls add their properties to it. */
bool jmap_refuse_property(struct call *c, const char *property, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* With the SetError for E, such as forbidden or overQuota. An error that is not about the object fails the call. */
bool jmap_refuse_with(struct call *c, const struct mail_error *e);
/* Take c->refusal. */
json_t *jmap_take_refusal(struct call *c);

/* ---- ids ---- */

/* Like call_argument(), for an array of at most MAX strings, or else requestTooLarge. *VALUE lasts as long as the call.
 * It has no duplicates, and known creation ids are resolved. */
bool jmap_ids_argument(struct call *c, const char *name, size_t max, json_t **value);
/* The id that "#creation id" stands for. Anything else is returned unchanged. */
struct bytes jmap_resolve_id(const struct call *c, struct bytes id);

/* ---- reading ---- */

/* The account's ledger, which is opened and brought up to date unless the call has it open. While it is open, the
 * user's other calls for this account wait. NULL: the call has failed. */
struct ledger *jmap_ledger(struct call *c);
/* The same, but it is always brought up to date: after the call's own changes. */
struct ledger *jmap_updated_ledger(struct call *c);
/* Close it, before slow work that does not need it. The end of the call does so, too. */
void jmap_close_ledger(struct call *c);
bool jmap_has_ledger(const struct call *c);
/* A new string with the state of TYPE in the open ledger. */
json_t *jmap_state(const struct call *c, const char *type);
/* { NAME: state } of TYPES, or of all if that is NULL, for as long as the call lasts. NULL: the call has failed. */
json_t *jmap_read_states(struct call *c, const json_t *types);
/* The handler of JMAP_STATES. */
bool jmap_states(struct call *c);

/* ---- changing ---- */

/* Run one call_step(). NULL: jmap_refuse_with() has been called with its error. */
const struct mail_step *jmap_change(struct call *c, struct call_place place, mail_step_fn *start, void *arg);

/* For a /set of TYPE with that many OBJECTS: open the ledger, and check ifInState unless an earlier attempt has passed
 * that check. Returns oldState, which lasts as long as the call, and is null if it is no longer known. A type of
 * jmap_type.h must have been listed first. NULL: the call has failed. */
json_t *jmap_check_state(struct call *c, const char *type, unsigned objects);
/* Set oldState and newState in RESPONSE, from the ledger, which the caller has updated. OWN_IDS is an object whose keys
 * are the ids that the call has changed. If other objects have changed as well, oldState becomes null, so that the
 * client does not skip those changes. */
void jmap_add_states(struct call *c, const char *type, json_t *old_state, const json_t *own_ids, json_t *response);

/* ---- /get, written as text because that is faster for long lists ---- */

/* Begin the response in TEXT, up to the first element of "list". It has the state of TYPE in the open ledger, unless
 * TYPE is NULL. */
void jmap_list_begin(struct call *c, struct buffer *text, const char *type);
/* Complete TEXT with the array NOT_FOUND, respond with it unless the call has failed, and free it. */
bool jmap_list_respond(struct call *c, struct buffer *text, const json_t *not_found);

/* ---- /changes ---- */

/* Respond to the /changes of TYPE from the open ledger. MINOR_PROPERTIES, which is borrowed, is the value of
 * updatedProperties if only minor hashes have changed; NULL: the response has no such member. */
bool jmap_respond_changes(struct call *c, const char *type, json_t *minor_properties);

#endif
