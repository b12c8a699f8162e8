/* jmap_type.h - the standard methods (RFC 8620 section 5) for a type whose objects are few enough to be listed for each
 * call. The ledger compares each list with the one before, so a type needs no code for states and /changes. A
 * *large* type records its hashes itself, is read one object at a time, and has its own /get. */
#ifndef ROOST_BACKEND_JMAP_OBJECTS_TYPE_H
#define ROOST_BACKEND_JMAP_OBJECTS_TYPE_H

#include "jmap_call.h"

enum jmap_property_flag {
	JMAP_SERVER_SET = 1 << 0,    /* a client cannot give it to a new object, nor change it */
	JMAP_IMMUTABLE = 1 << 1,     /* a client cannot change it */
	JMAP_MINOR = 1 << 2,         /* it is named in updatedProperties of /changes, if only such properties changed */
	JMAP_REFERENCE = 1 << 3,     /* an id: a creation id is resolved, and its object is created first */
	JMAP_SORTABLE = 1 << 4,      /* a string, number or boolean by which /query can sort */
	JMAP_NULL_IS_EMPTY = 1 << 5, /* a map that is null when it is empty; a patch can add to it even then */
};

struct jmap_query;

struct jmap_property {
	const char *name;
	unsigned flags;
	const char *capability; /* it exists only in requests that use this; NULL: in all */
};

/* A type has LIST or the functions of a large type. The others are optional. Their JSON arguments are borrowed, and
 * they report errors as jmap_call.h describes. OBJECT is the number for call_place. During a /set the ledger is open.
 */
struct jmap_type {
	const char *name;
	const struct jmap_property *properties; /* including "id"; the last has a NULL name */
	bool hides_states;                      /* the responses of /get and /set have none */
	/* Other servers' properties that clients ask every server for, separated by spaces. /get omits them. */
	const char *foreign_properties;

	/* A new array of all objects with all properties, in the order of a /query without a sort. */
	json_t *(*list)(struct call *c);
	/* Change the array ALL for the capabilities of this request. States do not depend on that. */
	void (*adapt)(struct call *c, json_t *all);

	/* Of a large type. Its objects may lack properties, and may have others than PROPERTIES. TRACK calls
	 * ledger_track(). FIND returns a new object; NULL: there is none, or the call has failed. SELECT returns a new
	 * array of the objects that match the checked filter of Q, with their ids and the properties to sort by. */
	bool (*track)(struct call *c);
	json_t *(*find)(struct call *c, struct bytes id);
	json_t *(*select)(struct call *c, const struct jmap_query *q);

	/* Its state is pushed only once the user has called one of its methods, so that other clients pay nothing. */
	bool is_pushed_after_use;

	/* Further arguments of /set and of /query, separated by spaces. The functions below read them. */
	const char *set_arguments, *query_arguments;

	/* Check a FilterCondition, and fail with unsupportedFilter or invalidArguments; test an object against it. */
	bool (*check_condition)(struct call *c, json_t *condition);
	bool (*matches)(struct call *c, json_t *condition, json_t *object);
	/* Reorder or shorten the array RESULT of a /query. ALL has all objects, sorted in the same way. */
	bool (*arrange)(struct call *c, json_t *all, json_t *result);

	/* Returns the new id as a new string. GIVEN has no unknown and no server-set properties. The response gets the
	 * properties in which the listed object then differs from GIVEN. NULL function: creating is forbidden. */
	json_t *(*create)(struct call *c, unsigned object, json_t *given);
	/* AFTER is BEFORE with the patch applied; a property that was set to null is null. It is also called if the two
	 * are equal, because an earlier attempt may be incomplete. BEFORE was listed after the call's last creation,
	 * and for DESTROY after its last update. */
	bool (*update)(struct call *c, unsigned object, json_t *before, json_t *after);
	bool (*destroy)(struct call *c, unsigned object, json_t *before);
	/* Objects with a higher rank are destroyed first, such as children before their parents. */
	size_t (*destroy_rank)(struct call *c, json_t *object);
	/* Called after all changes and before the last list, with the response so far; and after the response has been
	 * added, for implicit calls. For the first, empty members such as notCreated are not yet null, "created" has
	 * only the ids, and further objects may be added to "updated". The first may change something only if no
	 * object has been refused. */
	bool (*before_response)(struct call *c, unsigned next_object, json_t *response);
	bool (*after_response)(struct call *c, unsigned next_object, json_t *response);
};

/* For struct call_handler. They serve the type of their row. */
bool jmap_get(struct call *c);
bool jmap_changes(struct call *c);
bool jmap_set(struct call *c);
bool jmap_query(struct call *c);
bool jmap_query_changes(struct call *c);

/* List TYPE, and record the list in the ledger, which stays open. The array lasts as long as the call. */
json_t *jmap_list(struct call *c, const struct jmap_type *type);
/* Only bring the state of TYPE up to date. It may be large. */
bool jmap_track(struct call *c, const struct jmap_type *type);

/* ---- records: small JSON objects that are stored with the account's INBOX, and move with it ---- */

/* A new array of the records of KIND, in the order of their ids. Each has its "id". */
json_t *jmap_records(struct call *c, const char *kind);
/* Store RECORD, which is borrowed, or remove it if that is NULL. It is refused with tooLarge or overQuota if it is
 * over JMAP_MAX_RECORD_BYTES, or would be one more than MAX. */
#define JMAP_MAX_RECORD_BYTES (64u << 10)
bool jmap_put_record(struct call *c, struct call_place place, const char *kind, struct bytes id, const json_t *record,
                     size_t max);
/* Replace the only record of KIND, which can be derived again. A failure, as on a full disk, is ignored. */
void jmap_cache_record(struct call *c, const char *kind, const json_t *record);
/* An id for an object that PLACE creates: PREFIX and 24 hexadecimal digits, in the call's arena. */
const char *jmap_new_id(struct call *c, struct call_place place, char prefix);

#endif
