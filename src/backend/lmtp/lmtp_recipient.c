/* lmtp_recipient.c - one recipient: routed, looked at for quota, and given an INBOX where one is to be made. */
#include "lmtp_recipient.h"

#include "account_address.h"
#include "holds.h"
#include "lmtp_quota.h"
#include "lmtp_route.h"
#include "log.h"
#include "mailbox_scripts.h"
#include "missing.h"
#include "registry.h"
#include "store_view.h"

static void find_scripts(struct backend *b, struct store_view *v, struct arena *a, struct lmtp_recipient *r)
{
	const struct mailbox_scripts scripts = mailbox_scripts_find(b, v, r->mailbox, r->id, a);

	r->spam_user = scripts.user;
	if (scripts.do_run)
		r->filtering_user = scripts.user;
}

static bool is_inbox_expected(const struct backend *b, struct bytes address)
{
	struct buffer user = { 0 };
	bool is_expected;

	lmtp_route_user(b, address, config_switch(b->cfg, "lmtp_downcase_rcpt"), &user);
	is_expected = account_expects_inbox(b->cfg, buffer_bytes(&user));
	buffer_fini(&user);
	return is_expected;
}

/* Whether the alias has followed its folder to another name since the frontend has looked, so that R's mailbox is a
 * new folder of the old name. */
static bool has_alias_left_folder(const struct backend *b, const struct lmtp_recipient *r)
{
	struct arena a = { 0 };
	struct address_targets targets = { .arena = &a };
	struct registry_txn *t;
	size_t offset;
	bool has_left;

	if (r->alias.n == 0 || names_owner_level(r->mailbox, &offset).n > 0)
		return false;
	t = registry_read();
	(void)account_alias_targets(t, b->cfg, r->alias, &targets);
	registry_end(&t);
	has_left = address_targets_count(&targets, TARGET_FOLDER) > 0;
	for (size_t i = 0; i < targets.count; i++) {
		if (targets.at[i].kind == TARGET_FOLDER && bytes_equal_str(r->mailbox, targets.at[i].value))
			has_left = false;
	}
	arena_fini(&a);
	return has_left;
}

const char *lmtp_recipient_find(struct client *c, struct bytes address, uint64_t size, struct arena *a,
                                struct lmtp_recipient *r, bool *is_unknown_r, enum cause *cause_r)
{
	struct backend *b = backend_of(c->shard);
	struct fault why;
	/* The gate may open between the look at the view and the next one at the gate. */
	const bool has_holds = !holds_are_empty(b->holds), was_moving = lmtp_route_has_moved(b, address);
	struct store_view *v = backend_view(b, &why);
	enum store_result result = STORE_FAILED;
	bool is_over = false;

	if (v != NULL)
		result = lmtp_route(b, v, address, r->alias.n > 0, a, &r->mailbox, &r->id, &why);
	if (result == STORE_OK)
		find_scripts(b, v, a, r);
	if (result == STORE_OK && r->filtering_user.n == 0) /* a script may store nothing */
		is_over = !r->ignores_quota && !r->may_be_again && lmtp_quota_is_over(b, v, r->mailbox, size);
	store_view_close(&v);
	*is_unknown_r = false;
	*cause_r = store_result_cause(result);
	if ((was_moving && has_holds) ||
	    (result == STORE_NO_MAILBOX && (was_moving || lmtp_route_has_moved(b, address)))) {
		*cause_r = CAUSE_MOVING;
		return "450 4.3.2 [XNOTMASTER] the mailbox is at another server now";
	}
	if (result == STORE_NO_MAILBOX && is_inbox_expected(b, address)) {
		*cause_r = CAUSE_NOT_READY;
		return "451 4.3.0 the mailbox is not ready, try again later";
	}
	if (result == STORE_OK && has_alias_left_folder(b, r)) {
		*cause_r = CAUSE_NOT_READY;
		return "451 4.3.0 a shared folder of this alias has been renamed, try again later";
	}
	*is_unknown_r = result == STORE_NO_MAILBOX;
	if (result == STORE_NO_MAILBOX)
		return "550 5.1.1 user unknown";
	if (result != STORE_OK) {
		log_event(LOG_ERROR, "lmtp.rcpt.failed", LOG_U64("conn", c->id), LOG_FAULT(&why));
		return "451 4.3.0 the mail store has a problem";
	}
	if (!is_over)
		return "250 2.1.5 ok";
	client_over_quota(c, "lmtp", "", r->mailbox);
	*cause_r = CAUSE_USER_LIMIT;
	return lmtp_quota_text(b);
}

bool lmtp_recipient_create(struct client *c, struct bytes address, bool is_from_frontend, mail_done_fn *ended)
{
	const enum autocreate_cause cause = is_from_frontend ? AUTOCREATE_FOR_FRONTENDS_MAIL : AUTOCREATE_FOR_MAIL;
	struct buffer user = { 0 };
	bool is_due;

	lmtp_route_user(backend_of(c->shard), address, false, &user);
	is_due = autocreate_is_due(c->shard->server, buffer_bytes(&user), cause);
	if (!is_due && config_switch(backend_of(c->shard)->cfg, "lmtp_downcase_rcpt")) {
		buffer_clear(&user);
		lmtp_route_user(backend_of(c->shard), address, true, &user);
		is_due = autocreate_is_due(c->shard->server, buffer_bytes(&user), cause);
	}
	if (is_due)
		autocreate_start(c, buffer_bytes(&user), ended);
	buffer_fini(&user);
	return is_due;
}
