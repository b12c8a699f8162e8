/* message_flags.c - flags and removals, each a single intent. */
#include "imap_flags.h"
#include "message_change.h"

bool mail_store_is_allowed(acl_rights_t rights, const struct flag_change *change, struct mail_error *e)
{
	const uint32_t allowed = access_flags(rights);
	const bool names_any = change->flags != 0 || change->keyword_count > 0;
	const bool names_allowed = (change->flags & allowed) != 0 ||
	                           (change->keyword_count > 0 && (rights & ACL_WRITE) != 0);

	return (allowed != 0 && (change->how == INTENT_FLAGS_REPLACE || names_allowed || !names_any)) ||
	       mail_fail(e, MAIL_DENIED, "you may not change these flags");
}

static void mark_flag_event(const struct mail_user *u, mailbox_id_t mailbox, struct submission *sub)
{
	struct store_view *v = store_set_view(u->server->stores, NULL);
	struct mailbox m;

	if (v != NULL && store_view_mailbox_by_id(v, mailbox, &m, NULL) == STORE_OK)
		message_change_mark_event(u, v, &m, EVENT_FLAG, sub);
	store_view_close(&v);
}

void mail_store(const struct mail_user *u, const struct message_set *set, const struct flag_change *change,
                mail_done_fn *done)
{
	const acl_rights_t rights = set->mailbox.rights;
	const bool sets_keywords = (rights & ACL_WRITE) != 0;
	const size_t keyword_count = sets_keywords ? change->keyword_count : 0;
	struct submission *sub;
	struct mail_error e;

	if (!mail_store_is_allowed(rights, change, &e)) {
		mail_refuse(u, &e, done);
		return;
	}
	sub = submission_new(u->client);
	sub->intent.op = INTENT_STORE;
	sub->intent.store = (struct intent_store){
		.mailbox = set->mailbox.id,
		.uids = message_set_copy_uids(set, &sub->arena),
		.uid_count = set->uid_count,
		.how = change->how,
		.flags = change->flags & access_flags(rights),
		.keywords = message_keywords_copy(change->keywords, keyword_count, &sub->arena),
		.keyword_count = keyword_count,
		.is_conditional = set->is_conditional,
		.unchanged_since = set->unchanged_since,
		.reader = arena_copy(&sub->arena, set->mailbox.reader),
		.kept_flags = IMAP_FLAGS_ALL & ~access_flags(rights),
		.keeps_keywords = !sets_keywords,
	};
	mark_flag_event(u, set->mailbox.id, sub);
	mail_submit(u, sub, done);
}

static void submit_removal(const struct mail_user *u, const struct message_set *set, struct intent_expunge in,
                           mail_done_fn *done)
{
	struct submission *sub;
	struct mail_error e;

	if (!mail_allows(in.only_deleted ? MAY_EXPUNGE : MAY_TAKE, set->mailbox.rights, &e)) {
		mail_refuse(u, &e, done);
		return;
	}
	sub = submission_new(u->client);
	in.mailbox = set->mailbox.id;
	in.uids = message_set_copy_uids(set, &sub->arena);
	in.uid_count = set->uid_count;
	sub->intent.op = INTENT_EXPUNGE;
	sub->intent.expunge = in;
	mail_submit(u, sub, done);
}

void mail_expunge(const struct mail_user *u, const struct message_set *set, bool only_deleted, mail_done_fn *done)
{
	submit_removal(u, set, (struct intent_expunge){ .most = set->max_count, .only_deleted = only_deleted }, done);
}

void mail_expunge_all(const struct mail_user *u, const struct mail_handle *mailbox, size_t max_count,
                      mail_done_fn *done)
{
	submit_removal(u, &(struct message_set){ .mailbox = *mailbox },
	               (struct intent_expunge){ .is_all = true, .most = max_count, .only_deleted = true }, done);
}
