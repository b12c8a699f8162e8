/* receive_get.c - GET: what a sender has sent before. Mailboxes that were made here are left out, or it would delete
 * them. */
#include "receiver_private.h"

static void say_mailbox_head(struct receiver *r, struct bytes name, const struct csync_value *head)
{
	struct bytes text = head_text(r, head, "MBOXNAME", name_for_cyrus(r, name));

	if (head == NULL)
		return;
	if (bytes_equal(name, buffer_bytes(&r->doubted))) {
		text = head_text(r, head_parse(r, text), "HIGHESTMODSEQ", BYTES_LIT("0"));
		r->expects_all = true;
	}
	head_say(r, "MAILBOX", text);
}

/* An earlier version may have stored the mailbox of scripts as mail. If it is not reported, the scripts are sent again.
 */
static void say_copy(struct receiver *r, const struct copy *c)
{
	enum mailbox_type type;

	(void)mailbox_type_from_cyrus(csync_get_text(c->head, "MBOXTYPE"), &type);
	if (!c->is_spoiled && type != MAILBOX_SIEVE)
		say_mailbox_head(r, c->name, c->head);
}

static void say_script_mailbox(struct receiver *r, const struct copy *inbox)
{
	if (!inbox->is_spoiled)
		say_mailbox_head(r, script_mailbox_name(r, inbox), head_of(r, inbox->id, COPY_SIEVE_HEAD));
}

bool receive_get_meta(struct receiver *r, const struct csync_value *arg)
{
	const struct csync_value *names;
	struct copy inbox;

	if (!copy_open_inbox(r, arg->text, &inbox))
		return false;
	receive_say_seen(r, arg->text);
	if (inbox.head == NULL)
		return true;
	if (!inbox.is_spoiled)
		receive_say_scripts(r, &inbox);
	names = receive_subscriptions(r, &inbox);
	if (names == NULL || names->first == NULL)
		return names != NULL;
	csync_open_list(&r->writer, "* LSUB");
	for (const struct csync_value *v = names->first; v != NULL; v = v->next)
		csync_put_text(&r->writer, NULL, v->text);
	csync_close(&r->writer);
	csync_end_line(&r->writer);
	return true;
}

/* The sender is done with the user before. With the same one it starts again, and makes up for what was refused. */
static bool begin_user_push(struct receiver *r, struct bytes inbox)
{
	if (r->held.n != 1 || map_get(&r->held, inbox) == NULL)
		return receive_end_push(r) && hold_root(r, inbox);
	r->has_refused = false;
	spool_clear(&r->spool);
	return true;
}

bool receive_get_user(struct receiver *r, const struct csync_value *arg)
{
	struct copies all;
	struct bytes inbox;

	if (!receive_user(r, arg->text, &inbox) || !begin_user_push(r, inbox) || !copy_list(r, inbox, &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		say_copy(r, &all.at[i]);
		receive_say_quota(r, &all.at[i]);
		if (bytes_equal(all.at[i].name, inbox))
			say_script_mailbox(r, &all.at[i]);
	}
	return receive_get_meta(r, arg);
}

bool receive_get_mailboxes(struct receiver *r, const struct csync_value *arg)
{
	struct copy c;

	for (const struct csync_value *v = arg->first; v != NULL && r->code == NULL && copy_open(r, v->text, &c);
	     v = v->next) {
		struct copy inbox;

		say_copy(r, &c);
		if (copy_find(r, name_root(c.name), &inbox) && bytes_equal(c.name, script_mailbox_name(r, &inbox)))
			say_script_mailbox(r, &inbox);
	}
	return r->code == NULL;
}

bool receive_get_unique_ids(struct receiver *r, const struct csync_value *arg)
{
	struct copy c;

	for (const struct csync_value *v = arg->first; v != NULL && r->code == NULL && receive_find_id(r, v->text, &c);
	     v = v->next)
		say_copy(r, &c);
	return r->code == NULL;
}

/* Cyrus asks when it has forgotten expunges since the last push, and merges the answer into its own mailbox. An empty
 * one changes nothing there. It asks for the mailbox again, and is then made to list all its messages. */
bool receive_get_full(struct receiver *r, const struct csync_value *arg)
{
	buffer_clear(&r->doubted);
	buffer_add(&r->doubted, name_from_cyrus(r, arg->text));
	r->expects_all = false;
	head_say(r, "MAILBOX", BYTES_LIT("%(UIDVALIDITY 0 LAST_UID 0 HIGHESTMODSEQ 0 RECORD ())"));
	return true;
}

bool receive_get_quota(struct receiver *r, const struct csync_value *arg)
{
	struct copy c;

	if (copy_open(r, arg->text, &c))
		receive_say_quota(r, &c);
	return r->code == NULL;
}
