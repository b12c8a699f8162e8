/* jmap_call.h - one JMAP method call at the master of its account, and what handlers may do in it.
 *
 * A handler runs as a task (mail_task.h), so it is sequential code that may wait for disks and commits. A function that
 * returns false or NULL has either *failed* the call, with a method error, or *refused* the current object of a /set,
 * with a SetError.
 *
 * A call that changes something is sent again after a failover or a move, and then runs from its beginning. Each change
 * therefore has a *place*: the number of its object in the arguments, and a small number for what is done with that.
 * A change of a place takes effect once, and a repetition gets the first answer. Before a handler rejects an object
 * because of the store's state, it must ask jmap_was_done() whether an earlier attempt has caused that state. */
#ifndef ROOST_BACKEND_JMAP_CALL_H
#define ROOST_BACKEND_JMAP_CALL_H

#include "backend_private.h"
#include "jmap_json.h"
#include "jmap_limits.h"
#include "jmap_wire.h"
#include "ledger.h"

enum jmap_memory { JMAP_MEMORY_BLOB, JMAP_MEMORY_RESPONSE, JMAP_MEMORY_USES };

struct jmap_call {
	struct mail_task task; /* has the user, and an arena that lasts as long as the call */
	struct backend *backend;
	struct jmap_head head;     /* created_ids is not NULL; a /set adds to it */
	struct bytes root;         /* head.root */
	struct bytes data;         /* of an upload */
	bool is_owner;             /* the account is the user's own */
	struct buffer data_out;    /* of a download */
	uint64_t blob_bytes;       /* that jmap_blob_read() has examined */
	json_t *error;             /* owned; NULL: the call has not failed */
	json_t *refusal;           /* owned; a SetError that nobody has taken yet */
	void *context;             /* for the handler, and the functions of its type */
	struct contacts *contacts; /* the address books, once they have been read */

	/* Private. */
	struct ledger *ledger;
	enum mail_code interruption; /* the frontend is to send the call again */
	struct buffer responses;
	json_t *kept;
	size_t charged[JMAP_MEMORY_USES];
	struct inflight_share share;
};

struct jmap_type;

/* A row of a table that ends with a NULL name. */
struct jmap_handler {
	const char *method;
	bool (*run)(struct jmap_call *c, const struct jmap_type *type); /* false: the call has failed */
	const struct jmap_type *type;                                   /* for RUN; may be NULL */
	bool is_personal; /* in other accounts than the user's own it fails with accountNotSupportedByMethod */
};

/* ---- responses and errors ---- */

/* Add a response, after setting its accountId if the call has one. NAME is NULL for the call's method. ARGUMENTS is
 * given. False: it is too large. */
bool jmap_respond(struct jmap_call *c, const char *name, json_t *arguments);
/* The same for a complete JSON object that is already written, which is several times faster for long lists. */
bool jmap_respond_text(struct jmap_call *c, const char *name, struct bytes arguments);

/* Fail the call. The first error stays, and follows the responses that were added before. Both return false. */
bool jmap_fail(struct jmap_call *c, const char *type, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* For an error of the mail layer. After NOT_MASTER and the like, the frontend sends the call again instead. */
bool jmap_fail_with(struct jmap_call *c, const struct mail_error *e);
bool jmap_has_failed(const struct jmap_call *c);

/* Refuse the current object. The caller may add members to c->refusal. All return false. */
bool jmap_refuse(struct jmap_call *c, const char *type, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* With invalidProperties. Further calls add their properties to it. */
bool jmap_refuse_property(struct jmap_call *c, const char *property, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* With the SetError for E, such as forbidden or overQuota. An error that is not about the object fails the call. */
bool jmap_refuse_with(struct jmap_call *c, const struct mail_error *e);
/* Take c->refusal. */
json_t *jmap_take_refusal(struct jmap_call *c);

/* VALUE, which is given, is released when the call ends. Returns VALUE. */
json_t *jmap_keep(struct jmap_call *c, json_t *value);
/* Count BYTES against the user's share of max_inflight. The largest number for each USE is held until the call ends.
 * False: there is no room, and the call has failed. */
bool jmap_charge(struct jmap_call *c, enum jmap_memory use, size_t bytes);
/* The same, but the call does not fail. */
bool jmap_try_charge(struct jmap_call *c, enum jmap_memory use, size_t bytes);

/* ---- arguments; false: the call has failed with invalidArguments. A missing or null one leaves *VALUE unchanged ----
 */

/* Check that there are no other arguments than accountId and NAMES, which are separated by spaces. */
bool jmap_allow_arguments(struct jmap_call *c, const char *names);
bool jmap_bool_argument(struct jmap_call *c, const char *name, bool *value);
bool jmap_int_argument(struct jmap_call *c, const char *name, int64_t min, int64_t *value);
/* KIND is JSON_STRING, JSON_OBJECT or JSON_ARRAY. *VALUE is borrowed. */
bool jmap_argument(struct jmap_call *c, const char *name, json_type kind, json_t **value);
/* An array of at most MAX strings, or else requestTooLarge. *VALUE lasts as long as the call. It has no duplicates, and
 * known creation ids are resolved. */
bool jmap_ids_argument(struct jmap_call *c, const char *name, size_t max, json_t **value);
/* The id that "#creation id" stands for. Anything else is returned unchanged. */
struct bytes jmap_resolve_id(const struct jmap_call *c, struct bytes id);

/* ---- reading ---- */

/* The account's ledger, which is opened and brought up to date unless the call has it open. While it is open, the
 * user's other calls for this account wait. NULL: the call has failed. */
struct ledger *jmap_ledger(struct jmap_call *c);
/* The same, but it is always brought up to date: after the call's own changes. */
struct ledger *jmap_updated_ledger(struct jmap_call *c);
/* Close it, before slow work that does not need it. The end of the call does so, too. */
void jmap_close_ledger(struct jmap_call *c);
bool jmap_has_ledger(const struct jmap_call *c);
/* mail_view() of the user. Close it before a change. NULL: the call has failed. */
struct store_view *jmap_view(struct jmap_call *c);
/* A new string with the state of TYPE in the open ledger. */
json_t *jmap_state(const struct jmap_call *c, const char *type);

/* ---- changing ---- */

#define JMAP_MAX_ACTIONS 8
struct jmap_place {
	unsigned object; /* from 0, and the same in each attempt */
	unsigned action; /* below JMAP_MAX_ACTIONS */
};

struct operation_id jmap_operation(const struct jmap_call *c, struct jmap_place place);
/* A step (mail_task.h) in the call's arena, with the operation id of PLACE and with is_repeated set. */
struct mail_step *jmap_step(struct jmap_call *c, struct jmap_place place, mail_step_fn *start, void *arg);
/* Run one such step. NULL: jmap_refuse_with() has been called with its error. */
const struct mail_step *jmap_change(struct jmap_call *c, struct jmap_place place, mail_step_fn *start, void *arg);
/* Whether an earlier attempt has made the change of PLACE; or any change of the first OBJECTS objects. */
bool jmap_was_done(struct jmap_call *c, struct jmap_place place);
bool jmap_has_begun(struct jmap_call *c, unsigned objects);
/* Bytes that no other place of any call has, and that are the same in each attempt: for ids of new objects. */
void jmap_place_key(const struct jmap_call *c, struct jmap_place place, uint8_t key_r[SESSION_ID_SIZE]);

/* For a /set of TYPE with that many OBJECTS: open the ledger, and check ifInState unless an earlier attempt has passed
 * that check. Returns oldState, which lasts as long as the call, and is null if it is no longer known. A type of
 * jmap_type.h must have been listed first. NULL: the call has failed. */
json_t *jmap_check_state(struct jmap_call *c, const char *type, unsigned objects);
/* Set oldState and newState in RESPONSE, from the ledger, which the caller has updated. OWN_IDS is an object whose keys
 * are the ids that the call has changed. If other objects have changed as well, oldState becomes null, so that the
 * client does not skip those changes. */
void jmap_add_states(struct jmap_call *c, const char *type, json_t *old_state, const json_t *own_ids, json_t *response);

/* ---- /changes ---- */

/* Respond to the /changes of TYPE from the open ledger. MINOR_PROPERTIES, which is borrowed, is the value of
 * updatedProperties if only minor hashes have changed; NULL: the response has no such member. */
bool jmap_respond_changes(struct jmap_call *c, const char *type, json_t *minor_properties);

#endif
