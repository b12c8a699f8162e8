/* restore_mail.c - the backup is read as it lies there, and what is missing goes to the murder by CREATE and APPEND. A
 * message is there already if one with its EMAILID is, as often as the backup has it.
 *
 * A new folder inherits its parent's rights, which may be wider than its own were. So it is prepared under a temporary
 * name and renamed when it has the right ones; only then does it get messages. An INBOX, which starts with its owner's
 * rights alone, is created directly.
 *
 * BUGS: private annotations and metadata, which IMAP lets nobody set for others, are left out. */
#include "restore_mail.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <openssl/evp.h>
#include <xxhash.h>

#include "acl.h"
#include "alloc.h"
#include "backup_reader.h"
#include "backup_set.h"
#include "base64.h"
#include "body.h"
#include "cluster.h"
#include "cyrus_ids.h"
#include "imap_admin.h"
#include "imap_date.h"
#include "imap_flags.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "location.h"
#include "map.h"
#include "mime.h"
#include "names.h"
#include "restore_settings.h"
#include "restore_typed.h"
#include "store_view.h"
#include "view_scripts.h"

#define FIND_MS 10000
#define EMAIL_ID_BYTES 24 /* of the SHA-256 (email_id.c) */

struct restoring {
	const struct cluster *cluster;
	struct imap_client *to;
	struct store_view *v;
	struct names names;
	struct map there; /* how often a message is in the mailbox, by EMAILID */
	struct buffer extern_name, command;
	bool has_owner_seen; /* every daemon stores \Seen for the owner */
	uint64_t seen_added;
};

/* VERB and the mailbox. */
static void begin(struct restoring *r, const char *verb)
{
	buffer_clear(&r->command);
	buffer_add_str(&r->command, verb);
	buffer_add_u8(&r->command, ' ');
	imap_write_string(&r->command, buffer_bytes(&r->extern_name), true);
}

static void select_name(struct restoring *r, struct bytes internal)
{
	buffer_clear(&r->extern_name);
	names_to_external(&r->names, internal, &r->extern_name);
}

static bool ask(struct restoring *r, imap_untagged_fn *answered, void *arg, struct fault *why)
{
	return imap_client_run(r->to, buffer_bytes(&r->command), answered, arg, why);
}

static void add_literal(struct buffer *to, struct bytes value)
{
	buffer_addf(to, "%s{%zu+}\r\n", bytes_find(value, '\0') < value.n ? "~" : "", value.n);
	buffer_add(to, value);
}

/* "* 1 FETCH (UID 1 EMAILID (S...))" */
static void take_id(void *arg, struct bytes line)
{
	struct restoring *r = arg;
	const struct bytes word = BYTES_LIT("EMAILID (");
	size_t at = bytes_search(line, word);
	struct bytes id;

	if (at >= line.n)
		return;
	id = bytes_from(line, at + word.n);
	id = bytes_sub(id, 0, bytes_find(id, ')'));
	(void)map_put(&r->there, id, (void *)((uintptr_t)map_get(&r->there, id) + 1));
}

/* Whether message ID is there; each counts once. */
static bool take_one(struct restoring *r, struct bytes id)
{
	uintptr_t count = (uintptr_t)map_take(&r->there, id);

	if (count > 1)
		(void)map_put(&r->there, id, (void *)(count - 1));
	return count > 0;
}

static bool is_there_from_cyrus(struct restoring *r, struct bytes body)
{
	uint8_t hash[EVP_MAX_MD_SIZE];
	struct cyrus_ids ids = { 0 };
	char id[CYRUS_ID_MAX];

	if (r->there.n == 0 || EVP_Digest(body.p, body.n, hash, NULL, EVP_sha1(), NULL) != 1)
		return false;
	memcpy(ids.email, hash, sizeof(ids.email));
	cyrus_email_id_write(&ids, id);
	return take_one(r, bytes_of(id));
}

static bool is_there(struct restoring *r, const struct body_handle *h, struct bytes body)
{
	uint8_t hash[EVP_MAX_MD_SIZE];
	struct buffer id = { 0 };
	char text[32];
	bool is;

	buffer_add_u8(&id, 'S');
	if (EVP_Digest(body.p, body.n, hash, NULL, EVP_sha256(), NULL) == 1)
		base64_encode(&id, bytes_make(hash, EMAIL_ID_BYTES));
	for (size_t i = 1; i < id.n; i++)
		id.p[i] = id.p[i] == '+' ? '-' : id.p[i] == '/' ? '_' : id.p[i];
	is = take_one(r, buffer_bytes(&id)) || is_there_from_cyrus(r, body);
	buffer_fini(&id);
	if (is)
		return true;
	(void)snprintf(text, sizeof(text), "E%016llx", (unsigned long long)h->hash); /* it came under an old version */
	return take_one(r, bytes_of(text));
}

static void add_flags(struct restoring *r, const struct mailbox *box, const struct message *m)
{
	static const struct {
		uint32_t flag;
		const char *name;
	} flags[] = { { IMAP_FLAG_ANSWERED, "\\Answered " },
		      { IMAP_FLAG_FLAGGED, "\\Flagged " },
		      { IMAP_FLAG_DELETED, "\\Deleted " },
		      { IMAP_FLAG_SEEN, "\\Seen " },
		      { IMAP_FLAG_DRAFT, "\\Draft " } };

	buffer_add_str(&r->command, " (");
	for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]); i++) {
		if ((m->flags & flags[i].flag) != 0)
			buffer_add_str(&r->command, flags[i].name);
	}
	for (unsigned i = 0; i < box->keyword_count; i++) {
		if ((m->keywords >> i & 1) != 0) {
			buffer_add(&r->command, box->keywords[i]);
			buffer_add_u8(&r->command, ' ');
		}
	}
	if (r->command.p[r->command.n - 1] == ' ')
		r->command.n--;
	buffer_add_u8(&r->command, ')');
}

/* " ANNOTATION (/comment (value.shared ...))", if there are any. */
static void add_annotations(struct restoring *r, mailbox_id_t mailbox, uint32_t uid)
{
	struct view_attributes it;
	struct attribute of;
	bool has = false;

	store_view_attributes(r->v, mailbox, uid, BYTES_NONE, &it);
	while (view_attributes_next(&it, &of)) {
		buffer_add_str(&r->command, has ? " " : " ANNOTATION (");
		buffer_add(&r->command, of.name);
		buffer_add_str(&r->command, " (value.shared ");
		add_literal(&r->command, of.value);
		buffer_add_u8(&r->command, ')');
		has = true;
	}
	view_attributes_end(&it);
	if (has)
		buffer_add_u8(&r->command, ')');
}

/* IDS may be NULL. */
static bool append_restored(struct restoring *r, const struct mailbox *box, const struct message *m, struct bytes body,
                            const struct cyrus_ids *ids, struct fault *why)
{
	begin(r, "APPEND");
	add_flags(r, box, m);
	buffer_add_u8(&r->command, ' ');
	imap_datetime_write(&r->command, m->internaldate);
	add_annotations(r, box->id, m->uid);
	buffer_add_u8(&r->command, ' ');
	if (ids != NULL)
		cyrus_ids_write_append(&r->command, ids);
	buffer_addf(&r->command, "~{%zu+}\r\n", body.n); /* the line ends of a literal8 are kept */
	buffer_add(&r->command, body);
	return ask(r, NULL, NULL, why);
}

static bool add_message(struct restoring *r, const struct mailbox *box, const struct message *m, bool *added_r,
                        struct fault *why)
{
	struct buffer body = { 0 };
	struct bytes structure;
	struct cyrus_ids ids;
	struct body_handle h;
	bool ok = body_find(r->v, m->body, &h, why) == BODY_OK &&
	          body_read_blocking(&h, BODY_ALL, &body, why) == BODY_OK;
	const bool has_ids = ok && store_view_structure(r->v, m->body, &structure, why) == STORE_OK &&
	                     mime_blob_cyrus_ids(structure, &ids);

	*added_r = ok && !is_there(r, &h, buffer_bytes(&body));
	if (*added_r)
		ok = append_restored(r, box, m, buffer_bytes(&body), has_ids ? &ids : NULL, why);
	/* Older daemons do not know XCYRUSIDS. */
	if (!ok && has_ids && strstr(why->what, " says: BAD ") != NULL)
		ok = append_restored(r, box, m, buffer_bytes(&body), NULL, why);
	buffer_fini(&body);
	return ok;
}

struct identifiers {
	struct bytes acl;     /* of the backup */
	struct buffer others; /* that only the live mailbox has, each with NUL */
	size_t equal;         /* how many have the same rights in both */
};

/* Whether LETTERS, from a response to GETACL, are the rights of WHO in ACL. */
static bool has_same_rights(struct bytes acl, struct bytes who, struct bytes letters)
{
	struct buffer own = { 0 };
	bool is_same;

	acl_rights_write(&own, acl_get(acl, who), true);
	is_same = bytes_equal(buffer_bytes(&own), letters);
	buffer_fini(&own);
	return is_same;
}

/* "* ACL name identifier rights identifier rights" */
static void take_acl(void *arg, struct bytes line)
{
	struct identifiers *i = arg;
	struct cursor c = cursor_of(line);
	struct arena a = { 0 };
	struct bytes word, rights;
	struct fault why;

	if (cursor_take_nocase(&c, BYTES_LIT("* ACL ")) && imap_take_astring(&c, &a, &word, &why)) {
		while (cursor_take(&c, ' ') && imap_take_astring(&c, &a, &word, &why) && cursor_take(&c, ' ') &&
		       imap_take_astring(&c, &a, &rights, &why)) {
			i->equal += has_same_rights(i->acl, word, rights);
			if (acl_get(i->acl, word) == 0) {
				buffer_add(&i->others, word);
				buffer_add_u8(&i->others, '\0');
			}
		}
	}
	arena_fini(&a);
}

/* Negative rights come first, so that nobody has more than in ACL at any moment. */
static bool grant_rights(struct restoring *r, struct bytes acl, struct fault *why)
{
	bool ok = true;

	for (int pass = 0; pass < 2; pass++) {
		struct bytes rest = acl, who;
		acl_rights_t rights;

		while (ok && acl_next(&rest, &who, &rights)) {
			if (bytes_starts(who, BYTES_LIT("-")) != (pass == 0))
				continue;
			begin(r, "SETACL");
			buffer_add_u8(&r->command, ' ');
			imap_write_string(&r->command, who, true);
			buffer_add_u8(&r->command, ' ');
			acl_rights_write(&r->command, rights, false);
			ok = ask(r, NULL, NULL, why);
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

	begin(r, "GETACL");
	ok = ask(r, take_acl, &i, why);
	while (acl_next(&rest, &who, &rights))
		count++;
	if (ok && (i.others.n > 0 || i.equal != count))
		(void)printf("%.*s: its rights differ from those in the backup and are left unchanged\n",
		             BYTES_FMT(box->name));
	buffer_fini(&i.others);
	return ok;
}

static bool set_rights(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct identifiers i = { .acl = box->acl };
	struct bytes rest;
	bool ok;

	begin(r, "GETACL");
	ok = ask(r, take_acl, &i, why) && grant_rights(r, box->acl, why);
	rest = buffer_bytes(&i.others);
	while (ok && rest.n > 0) {
		size_t end = bytes_find(rest, '\0');

		begin(r, "DELETEACL");
		buffer_add_u8(&r->command, ' ');
		imap_write_string(&r->command, bytes_sub(rest, 0, end), true);
		ok = ask(r, NULL, NULL, why);
		rest = bytes_from(rest, end + 1);
	}
	buffer_fini(&i.others);
	return ok;
}

/* The shared entries, and what the owner has set the folder to be for. */
static bool set_metadata(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct buffer owner = { 0 };
	struct view_attributes it;
	struct attribute of;
	bool ok = true;

	(void)names_owner(&r->names, box->name, &owner);
	for (int pass = 0; ok && pass < 2; pass++) {
		store_view_attributes(r->v, box->id, 0, pass == 0 ? BYTES_NONE : buffer_bytes(&owner), &it);
		while (ok && view_attributes_next(&it, &of)) {
			if (pass == 0 ? !bytes_starts(of.name, BYTES_LIT("/shared/"))
			              : !bytes_equal_str(of.name, "/private/specialuse"))
				continue;
			if (bytes_starts(of.name, BYTES_LIT("/shared/vendor/cmu/cyrus-httpd/"))) {
				(void)printf("%.*s: left out: the DAV property %.*s\n", BYTES_FMT(box->name),
				             BYTES_FMT(of.name));
				continue;
			}
			begin(r, "SETMETADATA");
			buffer_add_str(&r->command, " (");
			buffer_add(&r->command, of.name);
			buffer_add_u8(&r->command, ' ');
			add_literal(&r->command, of.value);
			buffer_add_u8(&r->command, ')');
			/* Another folder may be for that now. A backup may hold entries of Cyrus's that cannot be set.
			 */
			ok = ask(r, NULL, NULL, why) || strstr(why->what, "[USEATTR]") != NULL ||
			     (bytes_starts(of.name, BYTES_LIT("/shared/vendor/cmu/")) &&
			      strstr(why->what, "[CANNOT]") != NULL);
		}
		view_attributes_end(&it);
	}
	buffer_fini(&owner);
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
		select_name(r, buffer_bytes(&temporary));
		buffer_fini(&temporary);
		begin(r, "CREATE");
		ok = ask(r, NULL, NULL, why) || strstr(why->what, "[ALREADYEXISTS]") != NULL;
		beside = names_above(beside);
	} while (!ok && beside.n > 0 && strstr(why->what, "is not for mail") != NULL);
	ok = ok && set_rights(r, box, why) && set_metadata(r, box, why);
	begin(r, "RENAME");
	select_name(r, box->name);
	buffer_add_u8(&r->command, ' ');
	imap_write_string(&r->command, buffer_bytes(&r->extern_name), true);
	return ok && ask(r, NULL, NULL, why);
}

struct examined {
	uint64_t uidvalidity, uidnext;
};

static void read_code(struct bytes line, struct bytes start, uint64_t *number_r)
{
	struct bytes rest = bytes_from(line, start.n);

	if (bytes_starts(line, start))
		(void)bytes_to_u64(bytes_sub(rest, 0, bytes_find(rest, ']')), UINT32_MAX, number_r);
}

static void read_examined(void *arg, struct bytes line)
{
	struct examined *e = arg;

	read_code(line, BYTES_LIT("* OK [UIDVALIDITY "), &e->uidvalidity);
	read_code(line, BYTES_LIT("* OK [UIDNEXT "), &e->uidnext);
}

/* Have it there, with what it has in R->there. */
static bool have_mailbox(struct restoring *r, const struct mailbox *box, bool *is_new_r, struct fault *why)
{
	const bool is_inbox = names_is_user_root(box->name);
	struct examined live = { 0 };

	map_fini(&r->there);
	begin(r, "EXAMINE");
	*is_new_r = !ask(r, read_examined, &live, why);
	if (*is_new_r) {
		if (strstr(why->what, "[NONEXISTENT]") == NULL)
			return false;
		if (!is_inbox)
			return create_folder(r, box, why);
		begin(r, "CREATE");
		return ask(r, NULL, NULL, why) && set_rights(r, box, why) && set_metadata(r, box, why);
	}
	if (!imap_client_run(r->to, BYTES_LIT("UID FETCH 1:* (EMAILID)"), take_id, r, why) ||
	    !imap_client_run(r->to, BYTES_LIT("UNSELECT"), NULL, NULL, why))
		return false;
	if (live.uidvalidity == box->uidvalidity)
		return true;
	/* An INBOX that was created again and has never held a message may be that of an interrupted run. */
	if (is_inbox && live.uidnext == 1)
		return grant_rights(r, box->acl, why) && set_metadata(r, box, why);
	return report_other_rights(r, box, why);
}

/* A script that is there under its name stays as it is. */
static bool restore_scripts(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct view_scripts it;
	size_t added = 0, all = 0;
	bool ok = true;

	select_name(r, box->name);
	for (store_view_scripts(r->v, box->id, &it); ok && view_scripts_next(&it); all++) {
		begin(r, "XADDSCRIPT");
		buffer_add_u8(&r->command, ' ');
		add_literal(&r->command, it.name);
		buffer_add_u8(&r->command, ' ');
		add_literal(&r->command, it.text);
		buffer_add_str(&r->command, it.is_active ? " ACTIVE" : "");
		if (ask(r, NULL, NULL, why))
			added++;
		else
			ok = strstr(why->what, "[ALREADYEXISTS]") != NULL;
	}
	if (view_scripts_end(&it) != STORE_OK)
		ok = fault_set(why, FAULT_OPERATOR, "the backup's scripts cannot be read");
	if (all > 0)
		(void)printf("%.*s: %zu of %zu scripts added\n", BYTES_FMT(box->name), added, all);
	return ok;
}

static bool restore_folder(struct restoring *r, const struct mailbox *box, struct fault *why)
{
	struct view_messages it;
	struct message m;
	uint64_t added = 0;
	bool is_new = false, is_added, ok = have_mailbox(r, box, &is_new, why);

	store_view_messages(r->v, box->id, 1, &it);
	while (ok && view_messages_next(&it, &m)) {
		ok = add_message(r, box, &m, &is_added, why);
		added += ok && is_added;
		r->seen_added += ok && is_added && (m.flags & IMAP_FLAG_SEEN) != 0;
	}
	view_messages_end(&it);
	if (ok && it.result != STORE_OK)
		ok = fault_set(why, FAULT_OPERATOR, "the backup's messages cannot be read");
	if (!ok)
		return false;
	(void)printf("%.*s%s: %llu of %llu messages added\n", BYTES_FMT(box->name), is_new ? " was created" : "",
	             (unsigned long long)added, (unsigned long long)box->exists);
	return true;
}

static void note_server(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	(void)name;
	(void)acl;
	if (is_active)
		buffer_add(arg, location_of(location).server);
}

/* The master of the server that has NAME, or the nearest mailbox above it; else that of the first server. */
static const struct services *find_master(struct restoring *r, struct bytes name, struct fault *why)
{
	const struct cluster *c = r->cluster;
	const struct services *at = NULL;
	struct buffer server = { 0 };
	bool ok = true;

	for (; ok && server.n == 0 && name.n > 0; name = names_above(name))
		ok = cluster_command(r->names.config, "FIND", &name, 1, FIND_MS, note_server, &server, why);
	for (size_t i = 0; ok && at == NULL && i < c->server_count; i++) {
		if (server.n > 0 && !bytes_equal_nocase_str(buffer_bytes(&server), c->servers[i].name))
			continue;
		for (size_t k = 0; k < c->member_count; k++) {
			if (strcmp(c->members[k].server, c->servers[i].name) == 0 &&
			    strcmp(c->members[k].name, c->servers[i].master) == 0)
				at = &c->members[k].at;
		}
	}
	if (ok && at == NULL)
		(void)fault_set(why, FAULT_TRANSIENT, "its server has no master, or is not a Roost server");
	buffer_fini(&server);
	return at;
}

static bool restore_at_master(struct restoring *r, const struct mailbox *box, const struct type_repair *repair,
                              struct fault *why)
{
	const struct services *at = find_master(r, box->name, why);
	struct imap_client *master = at == NULL ? NULL : imap_admin_new(r->names.config, at, why);
	const bool ok = master != NULL && restore_typed(master, buffer_bytes(&r->extern_name), r->v, box, repair, why);

	imap_client_free(&master);
	return ok;
}

/* An earlier version may have written the backup, with calendars as mail. */
static bool restore_mailbox(struct restoring *r, mailbox_id_t id, struct fault *why)
{
	struct arena a = { 0 };
	struct type_repair repair;
	struct mailbox box;
	bool ok;

	if (store_view_mailbox_by_id(r->v, id, &box, why) != STORE_OK)
		return false;
	repair = imported_type_repair(r->v, &box, &a);
	box.acl = repair.acl;
	select_name(r, box.name);
	ok = mailbox_is_mail(box.acl) ? restore_folder(r, &box, why) : restore_at_master(r, &box, &repair, why);
	arena_fini(&a);
	return ok ||
	       fault_context(why, "the restore stopped at %.*s and is incomplete; run it again", BYTES_FMT(box.name));
}

static bool restore_tree(struct restoring *r, struct bytes root, struct fault *why)
{
	struct view_names it;
	struct mailbox top;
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
	/* Last, so that a daemon too old for scripts does not keep mail from coming back. */
	if (ok && store_view_mailbox(r->v, root, &top, why) == STORE_OK)
		ok = restore_scripts(r, &top, why);
	return count > 0 ? ok : fault_set(why, FAULT_CLIENT, "the backup has no mailbox %.*s", BYTES_FMT(root));
}

/* A frontend, which knows where everything is; without one the first server's master. */
static const struct services *choose_daemon(const struct cluster *c)
{
	for (size_t i = 0; i < c->front_count; i++) {
		if (c->fronts[i].is_up)
			return &c->fronts[i].at;
	}
	for (size_t i = 0; i < c->member_count; i++) {
		if (c->server_count > 0 && strcmp(c->members[i].name, c->servers[0].master) == 0)
			return &c->members[i].at;
	}
	return NULL;
}

static bool restore_to(const struct config *config, const struct cluster *c, const struct services *at,
                       struct store_set *backup, const char *user, const char *mailbox, struct fault *why)
{
	struct restoring r = { .cluster = c, .names = names_of(config, BYTES_NONE, true) };
	struct buffer root = { 0 };
	bool ok;

	r.names.virt = user != NULL ? strchr(user, '@') != NULL : strchr(mailbox, '!') != NULL;
	if (user != NULL)
		names_inbox(&r.names, bytes_of(user), &root);
	else
		buffer_add_str(&root, mailbox);
	r.v = store_set_view(backup, why);
	r.to = r.v == NULL ? NULL : imap_admin_new(config, at, why);
	ok = r.to != NULL && imap_client_separator(r.to, &r.names.sep, why) &&
	     imap_admin_use_owner_seen(r.to, &r.has_owner_seen, why);
	r.names.unix_sep = r.names.sep == '/';
	ok = ok && restore_tree(&r, buffer_bytes(&root), why) &&
	     restore_quotas(r.to, &r.names, r.v, buffer_bytes(&root), why);
	if (ok && names_is_user_root(buffer_bytes(&root)))
		ok = restore_subscriptions(at, &r.names, r.v, buffer_bytes(&root), why);
	if (!r.has_owner_seen && r.seen_added > 0)
		(void)printf("%llu messages that had been read may now be unread, because a daemon is Cyrus or an "
		             "earlier version of Roost\n",
		             (unsigned long long)r.seen_added);
	imap_client_free(&r.to);
	store_view_close(&r.v);
	map_fini(&r.there);
	buffer_fini(&r.extern_name);
	buffer_fini(&r.command);
	buffer_fini(&root);
	return ok;
}

/* PATH is given. */
static bool add_backup_reader(struct store_set *set, char *path, lsn_t lsn, struct fault *why)
{
	const char *tmp = getenv("TMPDIR");
	char *scratch = must_printf("%s/roost-restore.XXXXXX", tmp == NULL ? "/var/tmp" : tmp);
	bool ok = mkdtemp(scratch) != NULL ||
	          fault_set(why, FAULT_OPERATOR, "cannot create %s: set TMPDIR to a writable directory", scratch);

	ok = ok && (set->stores[set->count] = backup_reader_open(path, scratch, lsn, why)) != NULL;
	set->count += ok;
	free(scratch);
	free(path);
	return ok;
}

static bool open_named_backup(const struct restore_selection *a, struct store_set *set, struct fault *why)
{
	char *path = backup_set_path(a->from, 1, a->partition);
	struct backup_cut cut;

	if (access(path, F_OK) == 0)
		return add_backup_reader(set, path, a->lsn, why);
	free(path);
	if (!backup_cut_read(a->from, &cut, why))
		return false;
	if (cut.count > 0 && strcmp(cut.at[0].name, a->partition) != 0)
		return fault_set(why, FAULT_CLIENT, "the backup has no partition %s", a->partition);
	return add_backup_reader(set, must_strdup(a->from), a->lsn, why);
}

/* All partitions are read, as a user's folders may be on several. */
static bool open_backup(const struct restore_selection *a, struct store_set *set, struct fault *why)
{
	struct backup_cut cut;
	bool ok;

	if (a->partition != NULL)
		return open_named_backup(a, set, why);
	ok = backup_set_read(a->from, a->lsn, &cut, why);
	for (size_t i = 0; ok && i < cut.count; i++)
		ok = add_backup_reader(set, backup_set_path(a->from, i, cut.at[i].name), cut.at[i].lsn, why);
	return ok;
}

bool restore_mail(const struct restore_selection *a, struct fault *why)
{
	struct store_set backup = { .config = a->config };
	struct cluster c = { 0 };
	bool ok = cluster_read(a->config, &c, why);
	const struct services *at = ok ? choose_daemon(&c) : NULL;

	if (ok && at == NULL)
		ok = fault_set(why, FAULT_TRANSIENT, "no frontend is up, and no server has a master");
	ok = ok && open_backup(a, &backup, why) && restore_to(a->config, &c, at, &backup, a->user, a->mailbox, why);
	for (size_t i = 0; i < backup.count; i++)
		backup_reader_close(&backup.stores[i]);
	cluster_fini(&c);
	return ok;
}
