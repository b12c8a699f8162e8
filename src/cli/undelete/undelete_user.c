/* undelete_user.c - the servers know which mailboxes were deleted together with the user, and keep the rest of the
 * user's data as remains (docs/internals/accounts.md). */
#include "undelete_user.h"

#include <string.h>

#include "hidden_names.h"
#include "json_values.h"
#include "undelete_items.h"
#include "user_data.h"
#include "user_data_remote.h"

static const struct deleted_mailbox *wanted_inbox(const struct undelete_owner *o)
{
	const struct deleted_mailbox *inbox = NULL;

	for (size_t i = 0; i < o->list->count; i++) {
		if (o->list->at[i].is_wanted && bytes_equal(o->list->at[i].name, o->inbox))
			inbox = &o->list->at[i];
	}
	return inbox;
}

/* NULL if the server is of an earlier release or does not answer. All its mailboxes are restored then. */
static json_t *read_deletions(struct master_call *call, const struct undelete_owner *o, const char *server)
{
	struct fault why;

	master_call_choose_server(call, server);
	return user_data_send(call, "deletions", json_pack("{so}", "tree", jmap_string(o->inbox)), &why);
}

static uint64_t deletion_of(const json_t *deletions, const struct deleted_mailbox *k)
{
	return (uint64_t)json_integer_value(jmap_get_member(json_object_get(deletions, "mailboxes"), k->internal));
}

static bool keeps_wanted_mailboxes(const struct deleted_list *l, const char *server)
{
	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].is_wanted && strcmp(l->at[i].server, server) == 0)
			return true;
	}
	return false;
}

static void leave_earlier_deleted(struct user_undelete *u, struct master_call *call, uint64_t deletion)
{
	struct deleted_list *l = u->owner->list;

	for (size_t s = 0; s < l->masters.cluster.server_count; s++) {
		const char *server = l->masters.cluster.servers[s].name;
		json_t *deletions = keeps_wanted_mailboxes(l, server) ? read_deletions(call, u->owner, server) : NULL;

		for (size_t i = 0; deletions != NULL && i < l->count; i++) {
			struct deleted_mailbox *k = &l->at[i];

			if (k->is_wanted && strcmp(k->server, server) == 0 && deletion_of(deletions, k) != deletion) {
				k->is_wanted = false;
				u->left_deleted++;
			}
		}
		json_decref(deletions);
	}
}

void undelete_user_begin(struct user_undelete *u, bool only_live)
{
	const struct undelete_owner *o = u->owner;
	const struct deleted_mailbox *inbox = wanted_inbox(o);
	struct masters *m = &o->list->masters;
	struct buffer user = { 0 };
	struct master_call call;
	json_t *deletions = NULL;
	uint64_t deletion;
	struct fault why;

	(void)names_owner(&o->list->names, o->as.n > 0 ? o->as : o->inbox, &user);
	u->user = arena_adopt_str(&m->arena, &user);
	if (master_call_open(&call, m->config, u->user, &why) && inbox != NULL)
		deletions = read_deletions(&call, o, inbox->server);
	deletion = deletions != NULL ? deletion_of(deletions, inbox) : 0;
	u->has_remains = deletion != 0 && deletion >= json_get_number(deletions, "kept_since");
	if (deletion != 0 && only_live)
		leave_earlier_deleted(u, &call, deletion);
	json_decref(deletions);
	master_call_close(&call);
}

static void print_undelete_note(void *arg, const char *text)
{
	static const struct table_column columns[] = { { .key = "text" }, { 0 } };
	struct user_undelete *u = arg;

	if (u->note_count++ == 0)
		printer_list(u->out, "notes", columns);
	PRINTER_ROW(u->out, cell_str(text));
	if (!u->out->is_json)
		(void)fprintf(stderr, "roost undelete: %s\n", text);
}

static bool has_waiting_mail(const struct deleted_list *l)
{
	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].is_wanted && l->at[i].messages > 0 &&
		    bytes_ends(l->at[i].name, hidden_suffix(HIDDEN_SUBMISSIONS)))
			return true;
	}
	return false;
}

static bool has_undeleted_events(const struct deleted_list *l)
{
	for (size_t i = 0; i < l->count; i++) {
		if (l->at[i].is_wanted && l->at[i].messages > 0 && undelete_is_calendar(l->at[i].name))
			return true;
	}
	return false;
}

/* LOST collects the names of the kinds that the deletion has not kept. */
static void undelete_kind(struct user_undelete *u, enum user_data kind, struct buffer *lost)
{
	struct masters *m = &u->owner->list->masters;

	switch (kind) {
	case USER_KEPT_MAIL:
		if (u->left_deleted > 0)
			print_undelete_note(
				u,
				arena_printf(
					&m->arena,
					"%zu folders that were deleted before the user stay deleted; `roost undelete %.*s --list` shows them",
					u->left_deleted, BYTES_FMT(u->owner->inbox)));
		break;
	case USER_WAITING_MAIL:
		if (has_waiting_mail(u->owner->list))
			print_undelete_note(
				u,
				"mail that waits to be sent is not sent, and the INBOX gets a notice that includes it");
		break;
	case USER_CALENDARS:
		if (u->owner->as.n > 0 && !bytes_equal(u->owner->as, u->owner->inbox) &&
		    has_undeleted_events(u->owner->list))
			print_undelete_note(
				u,
				"meetings under the old address stay cancelled or declined for the other participants");
		break;
	case USER_SUBSCRIPTIONS:
	case USER_RIGHTS:
	case USER_FOLLOWERS:
	case USER_PRIVATE_STATE:
		if (!u->has_remains)
			buffer_addf(lost, "%s%s", lost->n > 0 ? "; " : "", user_data_row(kind).name);
		break;
	/* These are back with the mailboxes. */
	case USER_SHARING:
	case USER_MAIL:
	case USER_METADATA:
	case USER_READERS:
	case USER_ADDRESS_BOOKS:
	case USER_SCRIPTS:
	case USER_QUOTA:
	case USER_IDENTITIES:
	case USER_FEEDS:
	case USER_PUSH:
	case USER_SIEVE_MEMORY:
	case USER_URL_KEYS:
	/* These have stayed with the account. */
	case USER_SERVER_ENTRIES:
	case USER_RULES:
	case USER_ALIASES:
	case USER_GROUPS:
	case USER_DEPUTIES:
	case USER_SEND_AS:
	case USER_PASSWORDS:
	case USER_SHARE_NOTICES:
		break;
	}
}

void undelete_user_end(struct user_undelete *u)
{
	struct masters *m = &u->owner->list->masters;
	struct buffer lost = { 0 };

	(void)user_data_return_remains(m->config, u->user, (struct omission_sink){ print_undelete_note, u });
	for (enum user_data kind = 0; kind < USER_DATA_KINDS; kind++)
		undelete_kind(u, kind, &lost);
	if (lost.n > 0)
		print_undelete_note(
			u, arena_printf(
				   &m->arena,
				   "left out, because the deletion is too old or was made by an earlier version: %.*s",
				   BYTES_FMT(buffer_bytes(&lost))));
	buffer_fini(&lost);
}
