/* mail_metadata.c - which attribute an entry is, and who may change it. */
#include "mail_metadata.h"

#include "mail_call.h"
#include "metadata_cyrus.h"
#include "registry.h"
#include "server_entries.h"
#include "site_table.h"

bool mail_metadata_is_private(struct bytes entry)
{
	return bytes_starts(entry, BYTES_LIT("/private"));
}

/* Empty unless U administers the mailbox NAME and it has an owner. */
static struct bytes administered_owner(const struct mail_user *u, struct bytes name, struct arena *a)
{
	struct bytes user = BYTES_NONE;
	struct buffer owner = { 0 };

	if (names_administers(&u->names, name) && names_owner(&u->names, name, &owner))
		user = arena_copy(a, buffer_bytes(&owner));
	buffer_fini(&owner);
	return user;
}

struct bytes mail_metadata_user(const struct mail_user *u, struct bytes name, struct bytes entry, struct arena *a)
{
	const bool is_login = bytes_equal_str(entry, METADATA_LAST_LOGIN);
	const struct bytes owner = is_login || bytes_equal_str(entry, METADATA_SPECIAL_USE)
	                                   ? administered_owner(u, name, a)
	                                   : BYTES_NONE;

	if (owner.n > 0 && (!is_login || names_is_inbox(&u->names, name, owner)))
		return owner;
	return mail_metadata_is_private(entry) ? u->names.user : BYTES_NONE;
}

struct bytes mail_metadata_value(const struct mail_user *u, struct store_view *v, mailbox_id_t mailbox,
                                 struct server_entries *site, const struct attribute *of, struct buffer *scratch)
{
	const struct attribute login = { .user = of->user, .name = BYTES_LIT(LAST_LOGIN_ATTRIBUTE) };
	const bool is_login = bytes_equal_str(of->name, METADATA_LAST_LOGIN);
	struct bytes value;

	buffer_clear(scratch);
	if (metadata_cyrus_value(u, v, mailbox, of->name, scratch))
		return buffer_bytes(scratch);
	if (mailbox == 0 && bytes_equal_str(of->name, METADATA_ADMIN))
		return bytes_of(config_string(u->server->cfg, "metadata_admin"));
	if (site != NULL && !is_login)
		return server_entries_value(site, of->name, scratch);
	if (store_view_attribute(v, is_login ? 0 : mailbox, is_login ? &login : of, &value, NULL) != STORE_OK)
		return BYTES_NONE;
	return value.n == 0 ? BYTES_LIT("") : value;
}

bool mail_metadata_is_stored_here(const struct mail_user *u, const struct mail_entry *entries, size_t count,
                                  struct mail_error *e)
{
	const char *home = config_string(u->server->cfg, "metadata_server");

	if (!registry_suits(REGISTRY_TO_READ))
		return mail_unavailable(e, CAUSE_DIRECTORY, "this server has not received the site's entries yet");
	return home == NULL || site_metadata_is_migrated() || bytes_equal_nocase_str(bytes_of(home), u->server->name) ||
	       (count == 1 && bytes_equal_str(entries[0].name, METADATA_EVENT_SCRIPT)) ||
	       mail_fail(e, MAIL_CANNOT, "the entries of the server are kept by another one: ask a frontend");
}

void mail_special_uses(const struct names *names, struct store_view *v, struct special_uses *uses)
{
	const struct attribute of = { .user = names->user, .name = BYTES_LIT(METADATA_SPECIAL_USE) };
	struct buffer inbox = { 0 };
	struct view_names it;
	struct bytes name, value;
	mailbox_id_t id;
	unsigned set;

	names_inbox(names, of.user, &inbox);
	buffer_add_u8(&inbox, '.');
	store_view_names(v, buffer_bytes(&inbox), &it);
	while (view_names_next(&it, &name, &id)) {
		if (names_is_below(name, bytes_sub(buffer_bytes(&inbox), 0, inbox.n - 1)) &&
		    store_view_attribute(v, id, &of, &value, NULL) == STORE_OK && special_use_parse(value, &set))
			special_uses_add(uses, name, set);
	}
	view_names_end(&it);
	buffer_fini(&inbox);
}

bool mail_metadata_may_set(const struct mail_user *u, struct bytes name, acl_rights_t rights,
                           const struct mail_entry *entries, size_t count, struct mail_error *e)
{
	bool names_script = false;

	if (!mail_allows(MAY_USE_METADATA, rights, e))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (!access_sets_entry(entries[i].name, rights))
			return mail_fail(e, MAIL_DENIED, "%s",
			                 (rights & ACL_WRITE) == 0
			                         ? "you may not set shared entries"
			                         : "only who administers a mailbox may choose its Sieve script");
		names_script = names_script || bytes_equal_str(entries[i].name, METADATA_EVENT_SCRIPT);
	}
	/* That script runs with the owner's rights. */
	return !names_script || names_administers(&u->names, name) || names_is_owner(&u->names, name, u->names.user) ||
	       mail_fail(e, MAIL_DENIED, "only the owner and administrators may change " METADATA_EVENT_SCRIPT);
}

static bool is_settable(const struct mail_user *u, struct bytes name, const struct mail_entry *entry,
                        struct mail_error *e)
{
	const struct config *cfg = u->server->cfg;

	if (name.n == 0 && bytes_equal_str(entry->name, METADATA_ADMIN))
		return mail_fail(e, MAIL_CANNOT, METADATA_ADMIN " is read-only: metadata_admin sets it");
	if (bytes_equal_str(entry->name, METADATA_LAST_LOGIN))
		return mail_fail(e, MAIL_CANNOT, METADATA_LAST_LOGIN " is read-only");
	if (entry->value.p != NULL && metadata_cyrus_is_computed(entry->name))
		return mail_fail(e, MAIL_CANNOT, "the entry is read-only");
	if (name.n == 0 && !mail_metadata_is_private(entry->name) && !u->names.is_admin)
		return mail_fail(e, MAIL_DENIED, "you may not set shared entries");
	return mail_is_within(cfg, "metadata_max_name", entry->name.n, "an entry's name is too long", e) &&
	       mail_is_within(cfg, "metadata_max_value", entry->value.n, "the value is too long", e);
}

static bool may_set_in_mailbox(const struct mail_user *u, struct bytes name, const struct mail_entry *entries,
                               size_t count, struct mail_error *e)
{
	struct fault why;
	struct store_view *v = mail_view(u, &why);
	acl_rights_t rights;
	struct mailbox m;
	bool is_found;

	if (v == NULL)
		return mail_fail_with(e, &why);
	is_found = mail_find(u, v, name, MAY_USE_METADATA, &m, &rights, e);
	store_view_close(&v);
	return is_found && mail_metadata_may_set(u, name, rights, entries, count, e);
}

bool mail_metadata_change(const struct mail_user *u, struct bytes name, const struct mail_entry *entry, struct arena *a,
                          struct attribute_change *change_r, struct mail_error *e)
{
	const struct bytes user = arena_copy(a, mail_metadata_user(u, name, entry->name, a));
	struct buffer text = { 0 };
	unsigned uses;

	*change_r = (struct attribute_change){ .user = user,
		                               .name = arena_copy(a, entry->name),
		                               .value = arena_copy(a, entry->value),
		                               .is_set = entry->value.p != NULL };
	if (name.n == 0 || !change_r->is_set || !bytes_equal_str(entry->name, METADATA_SPECIAL_USE))
		return true;
	if (!special_use_parse(entry->value, &uses) || !names_is_owner(&u->names, name, user) ||
	    names_is_inbox(&u->names, name, user))
		return mail_fail(e, MAIL_BAD_SPECIAL_USE, "no such special use, or not of this mailbox");
	special_use_write(&text, uses);
	change_r->value = arena_adopt(a, &text);
	change_r->words_unique_below = names_inbox_in(a, &u->names, user);
	return true;
}

static void metadata_committed(struct client *c, struct submission *sub)
{
	struct mail_result r = mail_result_of(sub);

	if (r.answer->result == STORE_CONFLICT)
		(void)mail_fail(&r.error, MAIL_BAD_SPECIAL_USE, "another mailbox has that special use");
	sub->done(c, &r);
}

void mail_metadata_set(const struct mail_user *u, struct bytes name, const struct mail_entry *entries, size_t count,
                       mail_done_fn *done)
{
	struct submission *sub = submission_new(u->client);
	struct attribute_change *changes = arena_array(&sub->arena, count, sizeof(*changes));
	struct mail_error e;
	bool ok = name.n == 0 ? mail_metadata_is_stored_here(u, entries, count, &e)
	                      : may_set_in_mailbox(u, name, entries, count, &e);

	for (size_t i = 0; ok && i < count; i++)
		ok = is_settable(u, name, &entries[i], &e);
	for (size_t i = 0; ok && i < count; i++)
		ok = mail_metadata_change(u, name, &entries[i], &sub->arena, &changes[i], &e);
	if (!ok) {
		submission_free(sub);
		mail_refuse(u, &e, done);
		return;
	}
	if (name.n == 0 && server_entries_are_the_sites(entries, count)) {
		submission_free(sub);
		server_entries_set(u, entries, count, done);
		return;
	}
	sub->intent.op = INTENT_ATTRIBUTE;
	sub->intent.attribute.name = arena_copy(&sub->arena, name);
	sub->intent.attribute.changes = (struct attribute_changes){
		changes, count, (size_t)config_number(u->server->cfg, "metadata_max_entries")
	};
	sub->done = done;
	client_submit(u->client, sub, metadata_committed);
}
