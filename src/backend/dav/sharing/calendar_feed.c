/* calendar_feed.c - the secret address at which a calendar can be read without a login. */
#include <openssl/crypto.h>

#include "account.h"
#include "account_history.h"
#include "dav_handlers.h"
#include "dav_records.h"
#include "registry.h"
#include "sharing.h"

/* A guest who knew the address could continue to read the calendar after their rights have ended. */
static bool may_manage_feed(const struct collection *c)
{
	return (c->rights & ACL_ADMIN) != 0 && (c->is_own || !names_is_user_root(names_top(c->mailbox.name)));
}

static bool read_feed_secret(struct mail_task *t, const struct collection *c, struct bytes *secret_r,
                             struct mail_error *e)
{
	return collection_attribute(t, c, BYTES_LIT(COLLECTION_USER), BYTES_LIT(DAV_FEED), secret_r, e);
}

/* The path has the id of the owner's account, so it survives a rename, and does not reveal the name. */
static bool make_feed_path(struct mail_task *t, const struct collection *c, struct bytes secret, struct bytes *path_r,
                           struct mail_error *e)
{
	struct registry_txn *txn = registry_read();
	struct account account;
	const bool is_found = history_holder(txn, t->user.server->cfg, c->mailbox.name, &account);

	if (is_found)
		*path_r = bytes_of(arena_printf(&t->arena, DAV_FEEDS "%s/%.*s.ics", account.id, BYTES_FMT(secret)));
	registry_end(&txn);
	return is_found || mail_unavailable(e, CAUSE_DIRECTORY, "this server has not received the owner's account yet");
}

bool collection_feed_path(struct mail_task *t, const struct collection *c, struct bytes *path_r, struct mail_error *e)
{
	struct bytes secret;

	*path_r = BYTES_NONE;
	return !may_manage_feed(c) ||
	       (read_feed_secret(t, c, &secret, e) && (secret.n == 0 || make_feed_path(t, c, secret, path_r, e)));
}

bool collection_set_feed(struct mail_task *t, const struct collection *c, bool has_feed,
                         const struct operation_id *operation, struct mail_error *e)
{
	struct attribute_change change = { .user = BYTES_LIT(COLLECTION_USER),
		                           .name = BYTES_LIT(DAV_FEED),
		                           .is_set = has_feed };
	char secret[ACCOUNT_ID_LENGTH + 1];

	if (!may_manage_feed(c))
		return mail_fail(e, MAIL_DENIED, "only its owner can publish a calendar");
	if (c->type != MAILBOX_CALENDAR || c->role != COLLECTION_PLAIN ||
	    !names_is_user_root(names_top(c->mailbox.name)))
		return mail_fail(e, MAIL_CANNOT, "only a user's calendar can have a feed");
	account_new_id(secret);
	change.value = has_feed ? bytes_of(secret) : BYTES_NONE;
	return collection_set_attributes(t, c, (struct attribute_changes){ .at = &change, .count = 1 }, operation, e);
}

static bool send_feed(struct dav_request *r)
{
	const struct bytes given = json_get_bytes(r->call->head.arguments, "secret");
	struct collection *all;
	struct mail_error e;
	size_t count = 0;

	r->head = (struct dav_head){ .method = "GET", .fields = json_object_get(r->call->head.arguments, "fields") };
	if (!collection_list(r->task, r->call->root, MAILBOX_CALENDAR, &all, &count, &e))
		return dav_fail_with(r, &e);
	for (size_t i = 0; i < count && given.n == ACCOUNT_ID_LENGTH && ical_is_built(); i++) {
		struct collection *c = &all[i];
		struct bytes secret;

		if (!read_feed_secret(r->task, c, &secret, &e))
			return dav_fail_with(r, &e);
		if (secret.n != given.n || CRYPTO_memcmp(secret.p, given.p, given.n) != 0)
			continue;
		/* A subscriber sees what a guest does. */
		c->is_own = false;
		c->rights = COLLECTION_READ;
		return dav_send_collection(r, c);
	}
	return dav_fail(r, 404, NULL, "there is no such feed");
}

bool dav_serve_feed(struct call *c)
{
	return dav_run(c, send_feed);
}
