/* restore_readers.c - IMAP lets nobody set another user's private state, so each user gets a session, which is opened
 * only if the backup has something for that user. */
#include "imap_flags.h"
#include "restore_private.h"
#include "user_name.h"

#define MAX_SET_BYTES 4000 /* of the UIDs in one STORE */

struct reader_restore {
	struct restoring *r;
	const struct mailbox *box;
	struct bytes old_name, name; /* of the user */
	struct restore_session *session;
	bool is_selected;
};

static bool send_in_mailbox(struct reader_restore *x, struct buffer *command, struct fault *why)
{
	bool ok = (x->session = restore_session(x->r, x->name, why)) != NULL;

	if (ok && !x->is_selected)
		ok = x->is_selected = restore_send_for(x->session->client, &x->session->names, "SELECT", x->box->name,
		                                       BYTES_NONE, why);
	ok = ok && imap_client_run(x->session->client, buffer_bytes(command), NULL, NULL, why);
	buffer_fini(command);
	return ok;
}

static bool restore_private_metadata(struct reader_restore *x, struct fault *why)
{
	struct view_attributes it;
	struct attribute of;
	bool ok = true;

	store_view_attributes(x->r->v, x->box->id, 0, x->old_name, &it);
	while (ok && view_attributes_next(&it, &of)) {
		struct buffer rest = { 0 };

		/* restore_folder() has set the special use. */
		if (!bytes_starts(of.name, BYTES_LIT("/private/")) || bytes_equal_str(of.name, "/private/specialuse"))
			continue;
		buffer_add_str(&rest, " (");
		restore_add_literal(&rest, of.name);
		buffer_add_u8(&rest, ' ');
		restore_add_literal(&rest, of.value);
		buffer_add_u8(&rest, ')');
		ok = (x->session = restore_session(x->r, x->name, why)) != NULL &&
		     restore_send_for(x->session->client, &x->session->names, "SETMETADATA", x->box->name,
		                      buffer_bytes(&rest), why);
		buffer_fini(&rest);
	}
	view_attributes_end(&it);
	return ok;
}

static bool restore_private_annotations(struct reader_restore *x, const struct restored_uid *uid, struct fault *why)
{
	struct view_attributes it;
	struct attribute of;
	bool ok = true;

	store_view_attributes(x->r->v, x->box->id, uid->in_backup, x->old_name, &it);
	while (ok && view_attributes_next(&it, &of)) {
		struct buffer command = { 0 };

		if (!bytes_starts(of.name, BYTES_LIT("/")))
			continue;
		buffer_addf(&command, "UID STORE %u ANNOTATION (", uid->now);
		restore_add_literal(&command, of.name);
		buffer_add_str(&command, " (value.priv ");
		restore_add_literal(&command, of.value);
		buffer_add_str(&command, "))");
		ok = send_in_mailbox(x, &command, why);
	}
	view_attributes_end(&it);
	return ok;
}

/* Set or clear \Seen of the added messages that have that state in the view. */
static bool store_seen(struct reader_restore *x, bool is_seen, struct fault *why)
{
	const struct restoring *r = x->r;
	struct buffer command = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && i < r->added_count; i++) {
		struct message m;

		ok = store_view_message(r->v, x->box->id, r->added[i].in_backup, &m, why) == STORE_OK;
		if (ok && ((m.flags & IMAP_FLAG_SEEN) != 0) == is_seen)
			buffer_addf(&command, "%s%u", command.n == 0 ? "UID STORE " : ",", r->added[i].now);
		if (ok && command.n > 0 && (command.n > MAX_SET_BYTES || i + 1 == r->added_count)) {
			buffer_addf(&command, " %cFLAGS.SILENT (\\Seen)", is_seen ? '+' : '-');
			ok = send_in_mailbox(x, &command, why);
			command = (struct buffer){ 0 };
		}
	}
	buffer_fini(&command);
	return ok;
}

static bool restore_own_seen(struct reader_restore *x, struct fault *why)
{
	struct names names = names_of(x->r->names.config, x->old_name, false);
	bool ok;

	names.virt = x->r->names.virt;
	store_view_as(x->r->v, &names);
	ok = !store_view_has_own_seen(x->r->v, x->box->id) || (store_seen(x, true, why) && store_seen(x, false, why));
	store_view_as(x->r->v, NULL);
	return ok;
}

static bool restore_reader(struct reader_restore *x, bool is_new, bool has_own_seen, struct fault *why)
{
	struct restoring *r = x->r;
	struct fault failure;
	bool ok;

	if (!restore_identity_user(&r->id, x->old_name, &x->name, why))
		return false;
	if (x->name.n == 0)
		return true;
	ok = (!is_new || restore_private_metadata(x, &failure)) && (!has_own_seen || restore_own_seen(x, &failure));
	for (size_t i = 0; ok && i < r->added_count; i++)
		ok = r->added[i].now == 0 || restore_private_annotations(x, &r->added[i], &failure);
	if (x->is_selected && x->session != NULL)
		(void)imap_client_run(x->session->client, BYTES_LIT("UNSELECT"), NULL, NULL, why);
	if (!ok)
		restore_note(r, x->box->name,
		             arena_printf(&r->id.arena, "left out: the private state of %.*s: %s", BYTES_FMT(x->name),
		                          failure.what));
	return true;
}

bool restore_readers(struct restoring *r, const struct mailbox *box, struct bytes old_acl, bool is_new,
                     struct fault *why)
{
	const struct bytes owner = r->id.from_owner;
	struct bytes who;
	acl_rights_t rights;
	bool ok = owner.n == 0 ||
	          restore_reader(&(struct reader_restore){ .r = r, .box = box, .old_name = owner }, is_new, false, why);

	while (ok && acl_next(&old_acl, &who, &rights)) {
		if (!user_name_is_acl_keyword(who) && !bytes_equal(who, owner))
			ok = restore_reader(&(struct reader_restore){ .r = r, .box = box, .old_name = who }, is_new,
			                    (rights & ACL_SEEN) != 0, why);
	}
	return ok;
}
