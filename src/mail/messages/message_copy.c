/* message_copy.c - within a partition a copy or move is a single intent, and the bodies are shared. */
#include "copy_across.h"
#include "imap_flags.h"
#include "message_change.h"

/* Flags and annotations that the user may not set in the target are not copied (RFC 4314 section 4, RFC 5257 section
 * 4.6). */
static struct submission *make_copy_intent(const struct mail_user *u, const struct mail_copy *copy, acl_rights_t rights)
{
	struct submission *sub = submission_new(u->client);
	struct arena *a = &sub->arena;

	sub->intent.op = copy->is_move ? INTENT_MOVE : INTENT_COPY;
	sub->intent.copy = (struct intent_copy){
		.mailbox = copy->source.mailbox.id,
		.uids = message_set_copy_uids(&copy->source, a),
		.uid_count = copy->source.uid_count,
		.target = arena_copy(a, copy->target),
		.least = copy->required,
		.withheld = IMAP_FLAGS_ALL & ~access_flags(rights),
		.withholds_keywords = (rights & ACL_WRITE) == 0,
		.user = arena_copy(a, u->names.user),
		.leaves_shared = (rights & ACL_ANNOTATE) == 0,
		.reader = arena_copy(a, copy->source.mailbox.reader),
		.target_reader = arena_copy(a, mail_reader(u, copy->target)),
	};
	return sub;
}

/* *SUB_R stays NULL if the target is on another partition. */
static bool plan_copy(const struct mail_user *u, const struct mail_copy *copy, struct submission **sub_r,
                      struct mail_error *e)
{
	const struct mail_handle *source = &copy->source.mailbox;
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	acl_rights_t rights;
	struct mailbox m;
	bool ok;

	if (v == NULL)
		return mail_fail_with(e, &why);
	ok = mail_find(u, v, copy->target, MAY_INSERT, &m, &rights, e) && mail_allows(MAY_READ, source->rights, e) &&
	     (!copy->is_move || mail_allows(MAY_TAKE, source->rights, e));
	if (ok && partition_of(m.id) == partition_of(source->id)) {
		*sub_r = make_copy_intent(u, copy, rights);
		message_change_mark_event(u, v, &m, EVENT_COPY, *sub_r);
	}
	store_view_close(&v);
	return ok;
}

void mail_copy(const struct mail_user *u, const struct mail_copy *copy, mail_done_fn *done)
{
	const struct message_arrival arrival = { .from = copy->source.mailbox.id, .is_move = copy->is_move };
	const bool is_repeated = u->client->is_repeated;
	struct submission *sub = NULL;
	struct mail_error e;

	if (is_repeated && u->server->stores->count == 1)
		message_change_repeat(u, copy->is_move ? INTENT_MOVE : INTENT_COPY, &arrival, done);
	else if (!is_repeated && !plan_copy(u, copy, &sub, &e))
		mail_refuse(u, &e, done);
	else if (sub != NULL)
		message_change_submit(u, sub, &arrival, done);
	else
		copy_across(u, copy, done); /* also a repeated one, which may be half done */
}
