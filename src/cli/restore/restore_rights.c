/* restore_rights.c - the deletion of a user removes the name from every ACL. A right returns only in the very folder
 * that had it, and not in another one that has its name now. A backup may have rights that were revoked before the
 * deletion, so it is used only if the servers no longer keep the user's remains (docs/internals/accounts.md). */
#include <stdio.h>
#include <strings.h>

#include "imap_writer.h"
#include "restore_private.h"
#include "restore_source.h"

#define US_PER_S 1000000
#define MAX_SKIPPED_POINTS 5
#define RIGHTS_LIST_MS 30000

/* "* STATUS name (UIDVALIDITY 1)" */
static void read_uidvalidity(void *arg, const struct imap_value *word)
{
	if (imap_value_is(word, "STATUS"))
		*(uint64_t *)arg = imap_value_number(imap_value_get(imap_value_after(word, 2), "UIDVALIDITY"),
		                                     UINT32_MAX);
}

static acl_rights_t former_rights(struct restoring *r, struct bytes acl, const char *sign)
{
	struct buffer who = { 0 };
	acl_rights_t rights;

	buffer_addf(&who, "%s%.*s", sign, BYTES_FMT(r->id.from_owner));
	rights = acl_get_for(acl, r->id.config, buffer_bytes(&who));
	buffer_fini(&who);
	return rights;
}

static bool add_rights(struct restoring *r, const char *sign, acl_rights_t rights, struct fault *why)
{
	if (rights == 0)
		return true;
	restore_begin(r, "SETACL");
	buffer_add_u8(&r->command, ' ');
	imap_write_string(&r->command, bytes_of(arena_printf(&r->id.arena, "%s%.*s", sign, BYTES_FMT(r->id.to_owner))),
	                  true);
	buffer_add_str(&r->command, " +");
	acl_rights_write(&r->command, rights);
	return restore_send(r, NULL, NULL, why);
}

/* NAME is the present name of the backup's BOX. */
static bool give_rights_back(struct restoring *r, const struct mailbox *box, struct bytes name, struct fault *why)
{
	uint64_t uidvalidity = 0;

	restore_select_name(r, name);
	restore_begin(r, "STATUS");
	buffer_add_str(&r->command, " (UIDVALIDITY)");
	if (!restore_send(r, read_uidvalidity, &uidvalidity, why))
		return false;
	if (uidvalidity != box->uidvalidity)
		return fault_set(why, FAULT_CLIENT, "the folder was created or restored after the backup");
	return add_rights(r, "-", former_rights(r, box->acl, "-"), why) &&
	       add_rights(r, "", former_rights(r, box->acl, ""), why);
}

static void report_restored_rights(struct restoring *r, struct bytes name)
{
	r->report.rights++;
	printer_text(r->out, "%.*s: rights of %.*s restored\n", BYTES_FMT(name), BYTES_FMT(r->id.to_owner));
}

struct rights_comparison {
	struct restoring *r;
	struct bytes name, former_acl;
};

static bool has_former_rights(const struct rights_comparison *c, struct bytes acl, const char *sign)
{
	struct restore_identity *id = &c->r->id;
	const struct bytes who = bytes_of(arena_printf(&id->arena, "%s%.*s", sign, BYTES_FMT(id->to_owner)));

	return (former_rights(c->r, c->former_acl, sign) & ~acl_get_for(acl, id->config, who)) == 0;
}

static void compare_rights(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct rights_comparison *c = arg;

	(void)location;
	if (!is_active || !bytes_equal(name, c->name))
		return;
	if (has_former_rights(c, acl, "") && has_former_rights(c, acl, "-"))
		report_restored_rights(c->r, name);
	else
		restore_note(
			c->r, name,
			arena_printf(&c->r->id.arena,
		                     "left out: rights that %.*s had in the backup, but not when the user was deleted",
		                     BYTES_FMT(c->r->id.to_owner)));
}

static bool restore_rights_in(struct restoring *r, mailbox_id_t id, struct fault *why)
{
	struct mailbox box;
	struct fault failure;
	struct bytes name;

	if (store_view_mailbox_by_id(r->v, id, &box, why) != STORE_OK)
		return false;
	if ((former_rights(r, box.acl, "") | former_rights(r, box.acl, "-")) == 0)
		return true;
	if (!restore_identity_mailbox(&r->id, box.name, &name, why))
		return false;
	if (name.n == 0)
		return true;
	if (r->has_remains)
		return cluster_list_tree(r->id.config, name, RIGHTS_LIST_MS, compare_rights,
		                         &(struct rights_comparison){ r, name, box.acl }, why);
	if (give_rights_back(r, &box, name, &failure)) {
		report_restored_rights(r, name);
	} else {
		restore_note(r, name,
		             arena_printf(&r->id.arena, "left out: the rights of %.*s: %s", BYTES_FMT(r->id.to_owner),
		                          failure.what));
	}
	return true;
}

static bool restore_rights_in_view(struct restoring *r, struct fault *why)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = true;

	for (store_view_names(r->v, BYTES_NONE, &it); ok && view_names_next(&it, &name, &id);) {
		if (!names_is_in_tree(name, r->id.from) && !names_is_deleted(name, NULL, NULL))
			ok = restore_rights_in(r, id, why);
	}
	view_names_end(&it);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the backup's mailboxes cannot be read"));
}

/* Open SERVER's last backup from before the deletion. The times only narrow the search, because clocks may differ. */
static struct store_view *open_before_deletion(struct restoring *r, const char *server, struct restore_source *index,
                                               struct fault *why)
{
	const uint64_t asked = r->selection->until, deletion = r->id.deletion / US_PER_S;
	const uint64_t until = asked != 0 && (deletion == 0 || asked < deletion) ? asked : deletion;

	for (size_t skip = 0; skip < MAX_SKIPPED_POINTS; skip++) {
		struct store_view *v = restore_source_open_index(index, r->selection, server, until, skip, why)
		                               ? store_set_view(&index->stores, why)
		                               : NULL;

		if (v == NULL || restore_identity_precedes_deletion(&r->id, v, index->time))
			return v;
		store_view_close(&v);
		restore_source_close(index);
		*index = (struct restore_source){ .time = 0 };
	}
	(void)fault_set(why, FAULT_CLIENT, "no backup from before the deletion was found");
	return NULL;
}

static bool restore_rights_on(struct restoring *r, const char *server, struct fault *why)
{
	struct restore_source index;
	struct store_view *own = r->v, *other = open_before_deletion(r, server, &index, why);
	bool ok = other != NULL &&
	          (restore_identity_has_same_name(&r->id, other, index.time) ||
	           fault_set(why, FAULT_CLIENT, "its backup is from a time when the user had another name"));

	r->v = other;
	ok = ok && restore_rights_in_view(r, why);
	r->v = own;
	store_view_close(&other);
	restore_source_close(&index);
	return ok;
}

static bool restore_rights_in_backups(struct restoring *r, struct fault *why)
{
	const struct cluster *c = r->cluster;
	struct fault failure;

	if (!restore_rights_in_view(r, why))
		return false;
	if (r->server == NULL && !r->has_remains && c->server_count > 1 && !r->out->is_json)
		(void)fprintf(
			stderr,
			"roost restore: this backup lacks the rights in folders on other servers, which return only within `expunge_delay` of a deletion without --purge\n");
	for (size_t i = 0; r->server != NULL && i < c->server_count; i++) {
		const char *server = c->servers[i].name;

		if (strcasecmp(server, r->server) != 0 && !restore_rights_on(r, server, &failure) && !r->has_remains)
			restore_note(r, r->id.to,
			             arena_printf(&r->id.arena,
			                          "the rights in folders on %s are not restored from a backup: %s",
			                          server, failure.what));
	}
	return true;
}

void restore_rights_begin(struct restoring *r)
{
	struct restore_identity *id = &r->id;

	r->has_remains = id->last_deletion != 0 &&
	                 user_data_has_remains(id->config, arena_str(&id->arena, id->to_owner), id->deleted_inbox,
	                                       id->last_deletion);
}

bool restore_rights_elsewhere(struct restoring *r, struct fault *why)
{
	return r->has_remains || restore_rights_in_backups(r, why);
}

bool restore_rights_end(struct restoring *r, struct fault *why)
{
	const bool are_back = user_data_return_remains(r->id.config, arena_str(&r->id.arena, r->id.to_owner),
	                                               restore_omissions(r));

	return !r->has_remains || !are_back || restore_rights_in_backups(r, why);
}
