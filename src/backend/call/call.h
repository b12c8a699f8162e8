/* call.h - runs one call (call_wire.h) at the master of its account.
 *
 * JMAP, DAV and the administrators' commands supply tables of handlers. The receiver of a call finds the row of its
 * method, checks that the sender may use it, and starts a task (mail_task.h) that executes call_run(). A handler is
 * therefore sequential code that may wait for disks and commits. It reads the arguments, and adds responses or fails
 * the call. The receiver sends the responses when the task has ended.
 *
 * A call that changes something is sent again after a failover or a move, and then runs from its beginning. Each change
 * therefore has a *place*: the number of its object in the arguments, and a small number for what is done with that.
 * A change of a place takes effect once, and a repetition gets the first answer. Before a handler rejects an object
 * because of the store's state, it must ask call_was_done() whether an earlier attempt has caused that state. */
#ifndef ROOST_BACKEND_CALL_CALL_H
#define ROOST_BACKEND_CALL_CALL_H

#include <stdarg.h>

#include "call_wire.h"
#include "json_values.h"
#include "mail_task.h"

#define CALL_MAX_RESPONSE_BYTES (64u << 20)

enum call_memory { CALL_MEMORY_BLOB, CALL_MEMORY_RESPONSE, CALL_MEMORY_USES };

struct call {
	struct mail_task task; /* has the user, and an arena that lasts as long as the call */
	struct backend *backend;
	const struct call_handler *handler; /* NULL: the method is unknown */
	struct call_head head;              /* created_ids is not NULL; a /set adds to it */
	bool needs_ticket;                  /* the sender is not trusted to name the user */
	struct bytes root;                  /* head.root */
	struct bytes data;                  /* of the request */
	bool is_owner;                      /* the account is the user's own */
	struct buffer data_out;             /* of the reply */
	json_t *error;                      /* owned; NULL: the call has not failed */
	void *context;                      /* for the handler */

	/* Only JMAP's handlers use these. */
	struct ledger *ledger;     /* closed when the handler returns */
	json_t *refusal;           /* owned; a SetError that nobody has taken yet */
	uint64_t blob_bytes;       /* that jmap_blob_read() has examined */
	struct contacts *contacts; /* the address books, once they have been read */

	/* Private. */
	bool has_cause; /* the call, or a part of it, has failed temporarily */
	enum cause cause;
	enum mail_code interruption; /* the call must be sent again */
	struct buffer responses;
	json_t *kept;
	size_t charged[CALL_MEMORY_USES];
	struct inflight_share share;
};

/* Frontends may send every call. */
enum call_flag {
	CALL_PERSONAL = 1 << 0,    /* outside the user's own account it fails with accountNotSupportedByMethod */
	CALL_FOR_ADMINS = 1 << 1,  /* administrators may send it too */
	CALL_FOR_SERVERS = 1 << 2, /* other servers may send it too */
	CALL_DAV_TICKET = 1 << 3,  /* its ticket is from a login to DAV instead of JMAP */
	CALL_NO_TICKET = 1 << 4,   /* it needs none, because its handler demands a secret that only this server knows */
};

/* A row of a table that ends with a NULL method. */
struct call_handler {
	const char *method;
	bool (*run)(struct call *c);  /* false: the call has failed */
	const struct jmap_type *type; /* for JMAP's standard methods; otherwise NULL */
	unsigned flags;
};

/* ---- for the receiver ---- */

/* TABLES ends with NULL. Returns NULL if none of them has METHOD. */
const struct call_handler *call_find_handler(const struct call_handler *const *tables, const char *method);
/* Run the handler of C, on the thread of its task. Afterwards either c->interruption is set, or c->responses has the
 * untagged responses. */
void call_run(struct call *c);
/* Free what C owns. */
void call_fini(struct call *c);

/* ---- responses and errors ---- */

/* Add a response, after setting its accountId if the call has one. NAME is NULL for the call's method. ARGUMENTS is
 * given. False: it is too large. */
bool call_respond(struct call *c, const char *name, json_t *arguments);
/* The same for a complete JSON object that is already written, which is several times faster for long lists. */
bool call_respond_text(struct call *c, const char *name, struct bytes arguments);

/* Fail the call. The first error stays, and follows the responses that were added before. Both return false. */
bool call_fail(struct call *c, const char *type, const char *format, ...) __attribute__((format(printf, 3, 4)));
/* The same with the type serverUnavailable. */
bool call_unavailable(struct call *c, enum cause cause, const char *text);
/* Report CAUSE to the frontend, for a temporary error that is only a part of a response. It does not replace the cause
 * of a failure of the call. */
void call_note_cause(struct call *c, enum cause cause);
/* For an error of the mail layer. After NOT_MASTER and the like, the call is sent again instead. */
bool call_fail_with(struct call *c, const struct mail_error *e);
/* The same for a fault of the store. */
bool call_fail_with_fault(struct call *c, const struct fault *why);
bool call_has_failed(const struct call *c);
/* Discard the failure of an optional step. */
void call_forget_failure(struct call *c);
/* A new error object. A long description is truncated. */
json_t *call_new_error(const char *type, const char *format, va_list args) __attribute__((format(printf, 2, 0)));

/* VALUE, which is given, is released when the call ends. Returns VALUE. */
json_t *call_keep(struct call *c, json_t *value);
/* Count BYTES against the user's share of max_inflight. The largest number for each USE is held until the call ends.
 * False: there is no room, and the call has failed. */
bool call_charge(struct call *c, enum call_memory use, size_t bytes);
/* The same, but the call does not fail. */
bool call_try_charge(struct call *c, enum call_memory use, size_t bytes);

/* ---- arguments; false: the call has failed with invalidArguments. A missing or null one leaves *VALUE unchanged ----
 */

/* Check that there are no other arguments than accountId and NAMES, which are separated by spaces. */
bool call_allow_arguments(struct call *c, const char *names);
bool call_bool_argument(struct call *c, const char *name, bool *value);
bool call_int_argument(struct call *c, const char *name, int64_t min, int64_t *value);
/* KIND is JSON_STRING, JSON_OBJECT or JSON_ARRAY. *VALUE is borrowed. */
bool call_argument(struct call *c, const char *name, json_type kind, json_t **value);

/* ---- reading and changing ---- */

/* mail_view() of the user. Close it before a change. NULL: the call has failed. */
struct store_view *call_view(struct call *c);

#define CALL_MAX_ACTIONS 8
struct call_place {
	unsigned object; /* from 0, and the same in each attempt */
	unsigned action; /* below CALL_MAX_ACTIONS */
};

struct operation_id call_operation(const struct call *c, struct call_place place);
/* A step (mail_task.h) in the call's arena, with the operation id of PLACE and with is_repeated set. */
struct mail_step *call_step(struct call *c, struct call_place place, mail_step_fn *start, void *arg);
/* Whether an earlier attempt has made the change of PLACE; or any change of the first OBJECTS objects. */
bool call_was_done(struct call *c, struct call_place place);
bool call_has_begun(struct call *c, unsigned objects);
/* Bytes that no other place of any call has, and that are the same in each attempt: for ids of new objects. */
void call_place_key(const struct call *c, struct call_place place, uint8_t key_r[SESSION_ID_SIZE]);

/* Whether the head's ticket proves its user. If so, the credential in the head is replaced with the ticket's. */
bool call_check_ticket(struct call *c);

#endif
