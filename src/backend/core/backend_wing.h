/* backend_wing.h - the row by which JMAP or DAV plugs into a backend.
 *
 * The program passes the rows to backend_set_wings(). Every member is optional, and the core also works if no row sets
 * it. Lists end with NULL. */
#ifndef ROOST_BACKEND_CORE_BACKEND_WING_H
#define ROOST_BACKEND_CORE_BACKEND_WING_H

#include "backend_private.h"

struct account_watcher;
struct book_list_request;
struct call;
struct json_t;
struct mail_task;
struct sieve_members;

/* An action of user_data_wire.h. A table ends with a NULL name. */
struct user_data_action {
	const char *name;
	bool (*run)(struct call *c, struct json_t *response);
	bool needs_home; /* the call's account must be the user's own */
};

struct backend_wing {
	const struct call_handler *const *calls; /* tables of call.h */
	const struct user_data_action *user_data_actions;
	struct background_job *const *jobs; /* background.h */
	/* Kinds of job_queue.h whose sources are calendar homes. Without them, those jobs remain stored. */
	const struct job_kind *const *calendar_job_kinds;
	config_check_fn *const *checks;

	/* On the main thread. BEGIN is called when B has its shards, and CLOSE after their loops have ended. STOP and
	 * CLOSE are also called if the backend fails before BEGIN. */
	void (*begin)(struct backend *b);
	void (*stop)(struct backend *b);
	void (*close)(struct backend *b);
	/* The member begins or ceases to serve. On a writer's thread. */
	void (*set_serving)(struct backend *b, bool may_serve);
	/* Append members to the status. Any thread. */
	void (*status_json)(struct backend *b, struct buffer *to);

	/* LMTP is about to submit IN. Targets that are added live in A. Any thread. */
	void (*add_to_delivery)(struct backend *b, struct intent_append *in, struct arena *a);

	/* At most one row sets each of the remaining hooks. */

	/* For XJMAPWATCH, as in account_watch.h. */
	void (*start_watcher)(struct account_watcher *w, struct shard *s, struct bytes root, struct bytes user);
	void (*stop_watcher)(struct account_watcher *w);
	/* For lists_book_members(). NAME is the part of the list's name that follows ":addrbook:". */
	bool (*book_members)(struct backend *b, struct book_list_request *q, struct bytes name,
	                     struct sieve_members *members_r, struct fault *why);
	/* For replication from Cyrus and for restores, as in imported_resource.h. */
	bool (*resource_facts)(struct bytes message, enum mailbox_type type, struct attribute_change *change_r,
	                       struct arena *a);
	bool (*add_resource)(struct mail_task *t, struct bytes name, struct bytes message, int64_t internaldate,
	                     bool *is_added_r, struct mail_error *e);
};

/* Run the following statement for each WING of B that sets MEMBER. */
#define BACKEND_WINGS_EACH(wing, b, member) \
	for (const struct backend_wing *const *row_ = (b)->wings, *wing; (wing = *row_) != NULL; row_++) \
		if (wing->member != NULL)

#endif
