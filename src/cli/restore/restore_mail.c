/* restore_mail.c - the backup is read where it is, and what is missing is sent to the cluster by IMAP. */
#include "restore_mail.h"

#include <stdio.h>
#include <stdlib.h>

#include "dav_path.h"
#include "hidden_names.h"
#include "restore_private.h"
#include "restore_source.h"
#include "user_data.h"

/* The master of the server that has NAME, or the nearest mailbox above it; else that of the first server. */
static const struct services *find_master(struct restoring *r, struct bytes name, struct fault *why)
{
	const struct cluster *c = r->cluster;
	const struct cluster_node *master = NULL;
	struct cluster_record found = { 0 };

	for (; !found.is_active && name.n > 0; name = names_above(name)) {
		if (!cluster_look_up(r->names.config, name, &found, why))
			return NULL;
	}
	if (found.is_active)
		master = cluster_master(c, bytes_of(found.server));
	for (size_t i = 0; !found.is_active && master == NULL && i < c->server_count; i++)
		master = cluster_master(c, bytes_of(c->servers[i].name));
	if (master == NULL)
		(void)fault_set(why, FAULT_TRANSIENT, "its server has no master, or is not a Roost server");
	return master != NULL ? &master->at : NULL;
}

static bool restore_at_master(struct restoring *r, const struct mailbox *box, const struct type_repair *repair,
                              struct fault *why)
{
	const struct services *at = find_master(r, box->name, why);
	struct imap_client *master = at == NULL ? NULL : imap_admin_open(r->names.config, at, NULL, why);
	const bool ok = master != NULL && restore_typed(r, master, box, repair, why);

	imap_client_free(&master);
	return ok;
}

static bool restore_mail_folder(struct restoring *r, const struct mailbox *box, struct bytes old_acl, struct fault *why)
{
	bool is_new;

	if (!restore_folder(r, box, &is_new, why))
		return false;
	/* This cannot wait: once the INBOX exists, the next run no longer sees a deleted user. */
	if (r->id.was_deleted && bytes_equal(box->name, r->id.to) && !restore_rights_elsewhere(r, why))
		return false;
	restore_select_name(r, box->name);
	if (!restore_messages(r, box, is_new, why))
		return false;
	restore_report_mailbox(r, box, is_new, r->added_count);
	if (is_new)
		(void)map_put(&r->created, box->name, r);
	printer_text(r->out, "%.*s%s: %zu of %u messages added\n", BYTES_FMT(box->name), is_new ? " was created" : "",
	             r->added_count, box->exists);
	if (r->filed_count > 0)
		restore_note(
			r, box->name,
			arena_printf(
				&r->id.arena,
				"%zu messages are in other folders now, and are not added again; --mailbox adds them",
				r->filed_count));
	return restore_readers(r, box, old_acl, is_new, why);
}

/* Uploads are temporary, and mail that was waiting may have been sent or canceled since. */
static void leave_out_hidden(struct restoring *r, const struct mailbox *box, struct bytes acl)
{
	if (mailbox_type_of(acl) == HIDDEN_SUBMISSIONS && box->exists > 0)
		restore_note(
			r, r->id.to,
			"the backup has mail that was waiting to be sent by JMAP; it is neither restored nor sent");
}

/* An earlier version may have written the backup, with calendars as mail. */
static bool restore_mailbox(struct restoring *r, mailbox_id_t id, struct fault *why)
{
	struct arena a = { 0 };
	struct type_repair repair;
	struct mailbox box;
	struct bytes old_acl;
	bool ok;

	if (store_view_mailbox_by_id(r->v, id, &box, why) != STORE_OK)
		return false;
	repair = imported_type_repair(r->v, &box, &a);
	if (hidden_is_mailbox(box.name, repair.acl) && !bytes_equal(box.name, r->id.from)) {
		leave_out_hidden(r, &box, repair.acl);
		arena_fini(&a);
		return true;
	}
	old_acl = repair.acl;
	ok = restore_identity_mailbox(&r->id, box.name, &box.name, why) &&
	     restore_identity_acl(&r->id, old_acl, &repair.acl, why);
	box.acl = repair.acl;
	restore_select_name(r, box.name);
	ok = ok && (mailbox_is_mail(box.acl) ? restore_mail_folder(r, &box, old_acl, why)
	                                     : restore_at_master(r, &box, &repair, why));
	arena_fini(&a);
	return ok ||
	       fault_context(why, "the restore stopped at %.*s and is incomplete; run it again", BYTES_FMT(box.name));
}

static bool restore_tree(struct restoring *r, struct fault *why)
{
	const struct bytes root = r->id.from;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	size_t count = 0;
	bool ok = true;

	store_view_names(r->v, root, &it);
	while (ok && view_names_next(&it, &name, &id)) {
		if (!names_is_in_tree(name, root))
			continue;
		ok = restore_mailbox(r, id, why);
		count++;
	}
	view_names_end(&it);
	if (ok && it.result != STORE_OK)
		return fault_set(why, FAULT_OPERATOR, "the backup's mailboxes cannot be read");
	return count > 0 ? ok : fault_set(why, FAULT_CLIENT, "the backup has no mailbox %.*s", BYTES_FMT(root));
}

/* A frontend, which knows where everything is; without one the first server's master. */
static const struct services *choose_daemon(const struct cluster *c, bool *is_frontend_r)
{
	const struct cluster_node *daemon = cluster_connected_frontend(c);

	*is_frontend_r = daemon != NULL;
	if (daemon == NULL && c->server_count > 0)
		daemon = cluster_master(c, bytes_of(c->servers[0].name));
	return daemon != NULL ? &daemon->at : NULL;
}

/* A user who still has their INBOX has not lost this kind of data. */
static void note_left_out(struct restoring *r, enum user_data kind, bool (*is_in_backup)(struct restoring *r))
{
	if (map_get(&r->created, r->id.to) != NULL && is_in_backup(r))
		restore_note(r, r->id.to, arena_printf(&r->id.arena, "left out: %s", user_data_row(kind).name));
}

static void note_cancelled_meetings(struct restoring *r)
{
	const struct bytes outbox = dav_collection_name(r->id.to, MAILBOX_CALENDAR, DAV_OUTBOX, &r->id.arena);

	if (r->id.was_deleted && !bytes_equal(r->id.from, r->id.to) && map_get(&r->created, outbox) != NULL)
		restore_note(r, r->id.to,
		             "meetings under the old address stay cancelled or declined for the other participants");
}

static void note_missing_password(const struct restoring *r)
{
	if (r->id.lacks_password && !r->out->is_json)
		(void)fprintf(
			stderr,
			"%.*s has no password in the cluster. Unless the login is kept elsewhere, set one with `roost user passwd`.\n",
			BYTES_FMT(r->id.to_owner));
}

static bool restore_kind(struct restoring *r, enum user_data kind, struct fault *why)
{
	const bool is_user = names_is_user_root(r->id.from) && names_is_user_root(r->id.to);

	switch (kind) {
	case USER_MAIL:
		return restore_tree(r, why);
	case USER_SCRIPTS:
		return restore_scripts(r, why);
	case USER_QUOTA:
		return restore_quotas(r, why);
	case USER_SUBSCRIPTIONS:
		return !is_user || restore_subscriptions(r, why);
	case USER_SERVER_ENTRIES:
		return !is_user || restore_server_entries(r, why);
	case USER_RULES:
		return !is_user || restore_rules(r, why);
	case USER_ALIASES:
		return !r->id.is_revived || restore_aliases(r, why);
	case USER_GROUPS:
		return !r->id.is_revived || restore_groups(r, why);
	case USER_DEPUTIES:
		return !r->id.is_revived || restore_deputies(r, why);
	case USER_IDENTITIES:
		return !is_user || restore_identities(r, why);
	case USER_FEEDS:
		return r->id.to_owner.n == 0 || restore_feeds(r, why);
	case USER_CALENDARS:
		note_cancelled_meetings(r);
		break;
	case USER_PASSWORDS:
		note_missing_password(r);
		break;
	case USER_KEPT_MAIL:
		if (is_user)
			note_left_out(r, kind, restore_has_kept_mail);
		break;
	case USER_PUSH:
		note_left_out(r, kind, restore_has_push);
		break;
	case USER_SIEVE_MEMORY:
		note_left_out(r, kind, restore_has_sieve_memory);
		break;
	case USER_URL_KEYS:
		note_left_out(r, kind, restore_has_url_keys);
		break;
	case USER_RIGHTS:
		if (r->id.was_deleted && !restore_rights_end(r, why))
			return false;
		return !is_user || restore_hidden_folders(r, why);
	/* These are not read from backups. */
	case USER_FOLLOWERS:
	case USER_PRIVATE_STATE:
	case USER_SHARE_NOTICES:
		if (r->id.is_revived)
			buffer_addf(&r->only_remains, "%s%s", r->only_remains.n > 0 ? "; " : "",
			            user_data_row(kind).name);
		break;
	/* Other users' lists keep the account's id, also through a purge. */
	case USER_SEND_AS:
	/* restore_tree() restores or reports these with each mailbox. */
	case USER_SHARING:
	case USER_METADATA:
	case USER_READERS:
	case USER_ADDRESS_BOOKS:
	case USER_WAITING_MAIL:
		break;
	}
	return true;
}

/* The mail comes first, so that a daemon that is too old for scripts does not prevent its restore. */
static bool restore_everything(struct restoring *r, struct fault *why)
{
	bool ok = true;

	if (!bytes_equal(r->id.from, r->id.to))
		printer_text(r->out, "%.*s in the backup is restored as %.*s\n", BYTES_FMT(r->id.from),
		             BYTES_FMT(r->id.to));
	if (r->id.was_deleted)
		restore_rights_begin(r);
	for (enum user_data kind = 0; ok && kind < USER_DATA_KINDS; kind++)
		ok = restore_kind(r, kind, why);
	if (r->only_remains.n > 0 && !r->out->is_json)
		(void)fprintf(
			stderr,
			"roost restore: these are not read from backups, and are lost after a purge or `expunge_delay`: %.*s\n",
			BYTES_FMT(buffer_bytes(&r->only_remains)));
	if (!r->has_owner_seen && r->seen_added > 0)
		restore_note(
			r, r->id.to,
			arena_printf(
				&r->id.arena,
				"%llu messages that had been read may now be unread, because a daemon is Cyrus or an earlier version of Roost",
				(unsigned long long)r->seen_added));
	restore_report_end(r);
	if (ok && r->lost_in_archive > 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "%llu archived messages are missing, and the other readable mail was restored: %s",
		                 (unsigned long long)r->lost_in_archive, r->archive_fault.what);
	return ok &&
	       (r->unreadable == 0 ||
	        fault_set(
			why, FAULT_OPERATOR,
			"%llu messages are damaged in the backup, and everything else was restored; an earlier full backup may have them (--until)",
			(unsigned long long)r->unreadable));
}

static void end_restoring(struct restoring *r)
{
	restore_sessions_end(r);
	imap_client_free(&r->to);
	store_view_close(&r->v);
	restore_identity_fini(&r->id);
	map_fini(&r->created);
	map_fini(&r->there);
	restore_filed_fini(&r->filed);
	buffer_fini(&r->only_remains);
	number_set_fini(&r->readable);
	number_set_fini(&r->damaged);
	free(r->added);
	buffer_fini(&r->extern_name);
	buffer_fini(&r->command);
}

bool restore_mail(const struct restore_selection *a, struct fault *why)
{
	struct restore_source backup = { 0 };
	struct cluster c = { 0 };
	struct restoring r = {
		.selection = a, .out = a->out, .cluster = &c, .names = names_of(a->config, BYTES_NONE, true)
	};
	bool ok = cluster_read(a->config, &c, why);

	if (ok && (r.at = choose_daemon(&c, &r.is_frontend)) == NULL)
		ok = fault_set(why, FAULT_TRANSIENT, "no frontend is connected, and no server has a master");
	ok = ok && restore_source_open(&backup, a, why);
	r.archive = backup.archive;
	r.server = backup.server;
	ok = ok && (r.v = store_set_view(&backup.stores, why)) != NULL &&
	     restore_identity_find(&r.id, a, r.v, backup.time, why) && restore_connect(&r, why) &&
	     restore_everything(&r, why);
	end_restoring(&r);
	restore_source_close(&backup);
	cluster_fini(&c);
	return ok;
}
