/* restore_folder.c - a new folder inherits its parent's rights, which may be wider than its own were. So it is prepared
 * under a temporary name and renamed when it has the right ones; only then does it get messages. An INBOX, which starts
 * with its owner's rights alone, is created directly. */

#include <xxhash.h>

#include "acl_words.h"
#include "imap_writer.h"
#include "released_texts.h"
#include "restore_private.h"

struct identifiers {
	struct bytes acl;     /* of the backup */
	struct buffer others; /* that only the live mailbox has, each with NUL */
	size_t equal;         /* how many have the same rights in both */
};

/* "* ACL name identifier rights identifier rights" */
static void take_acl(void *arg, const struct imap_value *word)
{
	struct identifiers *i = arg;

	if (!imap_value_is(word, "ACL"))
		return;
	for (const struct imap_value *v = imap_value_after(word, 2); v != NULL && v->next != NULL; v = v->next->next) {
		i->equal += acl_get(i->acl, v->text) == acl_rights_stored(NULL, v->next->text);
		if (acl_get(i->acl, v->text) == 0) {
			buffer_add(&i->others, v->text);
			buffer_add_u8(&i->others, '\0');
		}
	}
}

/* After SETACL was refused. The entry of a group that has been deleted would have no effect, and is left out. */
static bool skip_unknown_group(struct restoring *r, const struct mailbox *box, struct bytes who)
{
	if (!imap_client_is_done(r->to) || !released_text_is(r->to->response.text, RELEASED_NO_GROUP))
		return false;
	restore_note(r, box->name,
	             arena_printf(&r->id.arena, "the rights of %.*s are not restored: " ACL_NO_SUCH_GROUP,
	                          BYTES_FMT(who)));
	return true;
}

/* Negative rights come first, so that nobody has more than in the backup at any moment. */
static bool grant_rights(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	bool ok = true;

	for (int pass = 0; pass < 2; pass++) {
		struct bytes rest = box->acl, who;
		acl_rights_t rights;

		while (ok && acl_next_with(r->id.config, &rest, &who, &rights)) {
			if (bytes_starts(who, BYTES_LIT("-")) != (pass == 0))
				continue;
			restore_begin(r, "SETACL");
			buffer_add_u8(&r->command, ' ');
			imap_write_string(&r->command, who, true);
			buffer_add_u8(&r->command, ' ');
			acl_rights_write(&r->command, rights);
			ok = restore_send(r, NULL, NULL, why) || skip_unknown_group(r, box, who);
		}
	}
	return ok;
}

/* Print a line unless the mailbox has the rights that the backup has. */
static bool report_other_rights(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct identifiers i = { .acl = box->acl };
	struct bytes rest = box->acl, who;
	acl_rights_t rights;
	size_t count = 0;
	bool ok;

	restore_begin(r, "GETACL");
	ok = restore_send(r, take_acl, &i, why);
	while (acl_next(&rest, &who, &rights))
		count++;
	if (ok && (i.others.n > 0 || i.equal != count))
		restore_note(r, box->name, "its rights differ from those in the backup and are left unchanged");
	buffer_fini(&i.others);
	return ok;
}

static bool set_rights(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct identifiers i = { .acl = box->acl };
	struct bytes rest;
	bool ok;

	restore_begin(r, "GETACL");
	ok = restore_send(r, take_acl, &i, why) && grant_rights(r, box, why);
	rest = buffer_bytes(&i.others);
	while (ok && rest.n > 0) {
		size_t end = bytes_find(rest, '\0');

		restore_begin(r, "DELETEACL");
		buffer_add_u8(&r->command, ' ');
		imap_write_string(&r->command, bytes_sub(rest, 0, end), true);
		ok = restore_send(r, NULL, NULL, why);
		rest = bytes_from(rest, end + 1);
	}
	buffer_fini(&i.others);
	return ok;
}

/* The shared entries, and what the owner has set the folder to be for. */
static bool set_metadata(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct view_attributes it;
	struct attribute of;
	bool ok = true;

	for (int pass = 0; ok && pass < 2; pass++) {
		store_view_attributes(r->v, box->id, 0, pass == 0 ? BYTES_NONE : r->id.from_owner, &it);
		while (ok && view_attributes_next(&it, &of)) {
			if (pass == 0 ? !bytes_starts(of.name, BYTES_LIT("/shared/"))
			              : !bytes_equal_str(of.name, "/private/specialuse"))
				continue;
			if (bytes_starts(of.name, BYTES_LIT("/shared/vendor/cmu/cyrus-httpd/"))) {
				restore_note(r, box->name,
				             arena_printf(&r->id.arena, "left out: the DAV property %.*s",
				                          BYTES_FMT(of.name)));
				continue;
			}
			restore_begin(r, "SETMETADATA");
			buffer_add_str(&r->command, " (");
			buffer_add(&r->command, of.name);
			buffer_add_u8(&r->command, ' ');
			restore_add_literal(&r->command, of.value);
			buffer_add_u8(&r->command, ')');
			/* Another folder may be for that now. A backup may hold entries of Cyrus's that cannot be set.
			 */
			ok = restore_send(r, NULL, NULL, why) || why->code == IMAP_ERROR_USE_ATTRIBUTE ||
			     (bytes_starts(of.name, BYTES_LIT("/shared/vendor/cmu/")) &&
			      why->code == IMAP_ERROR_CANNOT);
		}
		view_attributes_end(&it);
	}
	return ok;
}

/* A name beside INTERNAL that is the same in every run. */
static void add_temporary_name(struct bytes internal, struct buffer *to)
{
	size_t dot = bytes_rfind(internal, '.'), domain = bytes_find(internal, '!');
	size_t start = domain < internal.n ? domain + 1 : 0;

	buffer_add(to, bytes_sub(internal, 0, dot < internal.n && dot >= start ? dot + 1 : start));
	buffer_addf(to, "restoring-%08x", (unsigned)(XXH3_64bits(internal.p, internal.n) & 0xffffffffu));
}

/* An interrupted run may have left the temporary folder. */
static bool create_folder(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct bytes beside = box->name;
	bool ok;

	/* Nothing can be created below a calendar, but a folder can be renamed to there. */
	do {
		struct buffer temporary = { 0 };

		add_temporary_name(beside, &temporary);
		restore_select_name(r, buffer_bytes(&temporary));
		buffer_fini(&temporary);
		restore_begin(r, "CREATE");
		ok = restore_send(r, NULL, NULL, why) || why->code == IMAP_ERROR_ALREADY_EXISTS;
		beside = names_above(beside);
	} while (!ok && beside.n > 0 && why->code == IMAP_ERROR_PARENT_NOT_MAIL);
	ok = ok && set_rights(r, box, why) && set_metadata(r, box, why);
	restore_begin(r, "RENAME");
	restore_select_name(r, box->name);
	buffer_add_u8(&r->command, ' ');
	imap_write_string(&r->command, buffer_bytes(&r->extern_name), true);
	return ok && restore_send(r, NULL, NULL, why);
}

struct examined {
	uint64_t uidvalidity, uidnext;
};

static void read_examined(void *arg, const struct imap_value *word)
{
	struct examined *e = arg;
	const struct imap_value *code = imap_value_is(word, "OK") ? imap_value_first(word->next) : NULL;

	if (imap_value_is(code, "UIDVALIDITY"))
		e->uidvalidity = imap_value_number(imap_value_after(code, 1), UINT32_MAX);
	else if (imap_value_is(code, "UIDNEXT"))
		e->uidnext = imap_value_number(imap_value_after(code, 1), UINT32_MAX);
}

/* An account whose INBOX is missing gets it on its own server. */
static bool create_inbox(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	restore_begin(r, "CREATE");
	if (r->is_frontend && cluster_connected_member(r->cluster, r->id.home) != NULL) {
		buffer_add_u8(&r->command, ' ');
		imap_write_string(&r->command, r->id.home, true);
	}
	return restore_send(r, NULL, NULL, why) && set_rights(r, box, why) && set_metadata(r, box, why);
}

bool restore_folder(struct restoring *r, const struct mailbox *box, bool *is_new_r, struct fault *why)
{
	const bool is_inbox = names_is_user_root(box->name);
	struct examined live = { 0 };

	restore_begin(r, "EXAMINE");
	*is_new_r = !restore_send(r, read_examined, &live, why);
	if (*is_new_r)
		return why->code == IMAP_ERROR_NONEXISTENT &&
		       (is_inbox ? create_inbox(r, box, why) : create_folder(r, box, why));
	if (!imap_client_run(r->to, BYTES_LIT("UNSELECT"), NULL, NULL, why))
		return false;
	if (live.uidvalidity == box->uidvalidity)
		return true;
	/* An INBOX that was created again and has never held a message may be that of an interrupted run. */
	if (is_inbox && live.uidnext == 1)
		return grant_rights(r, box, why) && set_metadata(r, box, why);
	return report_other_rights(r, box, why);
}
