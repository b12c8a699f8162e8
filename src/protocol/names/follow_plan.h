/* follow_plan.h - decides how a user's subscriptions follow the folders that other people share and rename. Pure.
 *
 * A subscription is only a name. The user's home therefore also stores a *record* for each followed folder: the
 * folder's identity, the name under which the user last saw it, and whether they were subscribed. Comparing the records
 * with the folders that the user can see now shows which are new, renamed or gone. Comparing them with the
 * subscriptions shows what the user has chosen since. docs/internals/subscriptions.md has the reasons. */
#ifndef ROOST_PROTOCOL_NAMES_FOLLOW_PLAN_H
#define ROOST_PROTOCOL_NAMES_FOLLOW_PLAN_H

#include "arena.h"
#include "buffer.h"

#define FOLLOW_MAX_RECORDS 20000
/* A server lists at most so many folders that are granted to the user, and as many that are only public. */
#define FOLLOW_MAX_LISTED 10000
#define FOLLOW_MAX_LIST_BYTES (4u << 20)

/* A folder that the user can look up. */
struct seen_folder {
	uint64_t id;       /* it stays with a rename or a move */
	bool is_granted;   /* the user can read it, and has an entry of their own or of a group */
	struct bytes name; /* internal */
};

/* Append F to a list, as one line. Lists of several servers can be concatenated. */
void follow_list_add(struct buffer *list, const struct seen_folder *f);

enum follow_scope {
	FOLLOW_ALL,         /* the user is about to read their subscriptions */
	FOLLOW_SUBSCRIBE,   /* they are about to subscribe to one name */
	FOLLOW_UNSUBSCRIBE, /* they are about to unsubscribe from it */
};

#define FOLLOW_COUNT_UNKNOWN UINT32_MAX

struct follow_request {
	enum follow_scope scope;
	struct bytes name; /* unless the scope is FOLLOW_ALL */
	struct bytes list; /* the folders in the scope; malformed lines are skipped */
	/* The number of folders in the scope outside the user's own tree, according to the directory. If the list has
	 * fewer, a server has not answered, and no folder counts as gone. */
	uint32_t expected;
};

struct follow_state {
	struct bytes inbox;   /* the user's */
	struct bytes records; /* as stored */
	const struct bytes *subscriptions;
	size_t subscription_count;
};

/* Its names are borrowed from the request and the state. Everything else is in the arena. */
struct follow_plan {
	struct bytes records;
	struct bytes *added, *removed; /* subscriptions */
	size_t added_count, removed_count;
};

struct follow_plan follow_plan_make(const struct follow_request *request, const struct follow_state *state,
                                    struct arena *a);

enum follow_origin {
	FOLLOW_UNRECORDED,
	FOLLOW_BY_USER,   /* the user has subscribed or unsubscribed */
	FOLLOW_BY_SERVER, /* the server has subscribed them; they may have unsubscribed since */
};

/* What stored RECORDS say about the folder that the user last saw as NAME. */
enum follow_origin follow_origin_of(struct bytes records, struct bytes name);

#endif
