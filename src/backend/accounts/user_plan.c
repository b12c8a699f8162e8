/* user_plan.c - looks up a user's mailboxes, rights, subscriptions and attributes in one partition. */
#include "user_plan.h"

#include <stdlib.h>

#include "account_stamp.h"
#include "acl.h"
#include "arena_grow.h"
#include "backend_private.h"
#include "import_records.h"
#include "map.h"
#include "names.h"
#include "store_types.h"
#include "user_data.h"
#include "user_name.h"
#include "view_find.h"
#include "view_others.h"

/* So many mailboxes are one entry, which takes the writer some 10 ms. */
#define RENAMES_MAX 1000
#define IMPORT_NOTES_MAX 200
#define NAME_SUFFIX_SIZE 9 /* "~" and a hash */

static bool is_his(const struct user_change *c, struct bytes name)
{
	return names_is_in_tree(name, c->from_root);
}

/* A deleted mailbox of his that is kept. */
static bool is_his_deleted(const struct user_change *c, struct bytes name)
{
	struct bytes was;

	return names_is_deleted(name, &was, NULL) && is_his(c, was);
}

/* Whether the mailbox is a deleted one of an earlier user of the name. If nobody has the name, a purge is for all. */
static bool is_of_earlier_user(struct store_view *v, const struct user_change *c, mailbox_id_t id, struct bytes name)
{
	const struct bytes owner = is_his_deleted(c, name) ? former_owner_of(v, id, name) : BYTES_NONE;

	return owner.n > 0 && !bytes_equal(owner, c->account) && (c->account.n > 0 || !c->purges);
}

static void note_omission(struct user_plan *p, const char *what, struct bytes mailbox, struct bytes detail)
{
	p->omissions = arena_grow(&p->arena, p->omissions, p->omission_count, &p->omission_cap, sizeof(*p->omissions));
	p->omissions[p->omission_count++] = (struct user_omission){ what, arena_copy(&p->arena, mailbox),
		                                                    arena_copy(&p->arena, detail) };
}

/* Cuts NAME, a folder below a root of ROOT_SIZE bytes, so that a hash of it fits, and appends that hash. */
static void add_name_suffix(struct buffer *name, size_t root_size, uint32_t attempt)
{
	const uint32_t hash = (uint32_t)entry_hash(buffer_bytes(name)) + attempt;

	while (name->n > root_size + 1 &&
	       (name->n > NAMES_MAX - NAME_SUFFIX_SIZE || !names_is_mutf7(bytes_from(buffer_bytes(name), root_size))))
		name->n--;
	buffer_addf(name, "~%08x", hash);
}

/* As user_plan_new_name(); each ATTEMPT gives another name. True: it is the name of a folder, and has been altered. */
static bool write_new_name(const struct user_change *c, struct bytes name, uint32_t attempt, struct buffer *to)
{
	struct buffer new_name = { 0 };
	struct bytes was = name;
	int64_t time;
	bool is_deleted = names_is_deleted(name, &was, &time), is_altered;

	buffer_add(&new_name, c->to_root);
	buffer_add(&new_name, bytes_from(was, c->from_root.n));
	is_altered = !is_deleted && (new_name.n > NAMES_MAX || attempt > 0);
	if (is_altered)
		add_name_suffix(&new_name, c->to_root.n, attempt);
	if (is_deleted)
		names_add_deleted(buffer_bytes(&new_name), time + attempt, to);
	else
		buffer_add(to, buffer_bytes(&new_name));
	buffer_fini(&new_name);
	return is_altered;
}

void user_plan_new_name(const struct user_change *c, struct bytes name, struct buffer *to)
{
	(void)write_new_name(c, name, 0, to);
}

/* Sets TO to a new name for NAME that neither a mailbox nor the plan, in TAKEN, has yet. The INBOX has no choice. */
static void choose_new_name(struct store_view *v, const struct user_change *c, struct user_plan *p, struct bytes name,
                            struct map *taken, struct buffer *to)
{
	uint32_t attempt = 0;
	struct mailbox m;
	bool is_altered;

	do {
		buffer_clear(to);
		is_altered = write_new_name(c, name, attempt++, to);
	} while (!bytes_equal(name, c->from_root) && (store_view_mailbox(v, buffer_bytes(to), &m, NULL) == STORE_OK ||
	                                              map_put(taken, buffer_bytes(to), p) != NULL));
	if (is_altered)
		note_omission(p, "the folder's new name is too long or taken, so it got another", name,
		              buffer_bytes(to));
}

/* Replace identifier SIGN FROM by SIGN TO; what TO has already stays. */
static bool replace_identifier(const struct user_change *c, struct buffer *acl, const char *sign)
{
	struct bytes from = c->from, to = c->to;
	/* Whose new name has other capitals has that one, and no other, afterwards. */
	const struct config *config = c->config != NULL && user_name_same(c->config, from, to) ? NULL : c->config;
	struct buffer old_who = { 0 }, new_who = { 0 }, without = { 0 };
	acl_rights_t rights;

	buffer_add_str(&old_who, sign);
	buffer_add(&old_who, from);
	buffer_add_str(&new_who, sign);
	buffer_add(&new_who, to);
	rights = acl_get_for(buffer_bytes(acl), config, buffer_bytes(&old_who));
	if (rights != 0) {
		acl_set_for(&without, buffer_bytes(acl), config, buffer_bytes(&old_who), 0);
		buffer_clear(acl);
		if (to.n > 0)
			acl_set_for(acl, buffer_bytes(&without), config, buffer_bytes(&new_who),
			            rights | acl_get_for(buffer_bytes(&without), config, buffer_bytes(&new_who)));
		else
			buffer_add(acl, buffer_bytes(&without));
	}
	buffer_fini(&old_who);
	buffer_fini(&new_who);
	buffer_fini(&without);
	return rights != 0;
}

bool user_plan_new_acl(const struct user_change *c, struct bytes acl, struct buffer *new_acl)
{
	struct buffer now = { 0 };
	bool is_changed = false;

	buffer_add(&now, acl);
	is_changed = replace_identifier(c, &now, "");
	is_changed = replace_identifier(c, &now, "-") || is_changed;
	if (is_changed)
		buffer_add(new_acl, buffer_bytes(&now));
	buffer_fini(&now);
	return is_changed;
}

struct his {
	struct bytes *names, *acls;
	mailbox_id_t *ids;
	size_t count;
};

static struct bytes prefixed_root(const struct user_change *c, struct user_plan *p, const char *prefix)
{
	return bytes_of(arena_printf(&p->arena, "%s%.*s", prefix, BYTES_FMT(c->from_root)));
}

/* Add the user's mailboxes whose names have PREFIX, which marks deleted ones and standby copies. */
static void find_his(struct store_view *v, const struct user_change *c, struct user_plan *p, const char *prefix,
                     struct his *h)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	size_t names_cap = h->count, acls_cap = h->count, ids_cap = h->count;

	store_view_tree(v, prefixed_root(c, p, prefix), &it);
	it.with_moving = names_is_standby(bytes_of(prefix));
	while (view_names_next(&it, &name, &id)) {
		const struct bytes plain = bytes_from(name, names_is_standby(name));
		struct mailbox m;

		if ((!is_his(c, plain) && !is_his_deleted(c, plain)) || is_of_earlier_user(v, c, id, name))
			continue;
		h->names = arena_grow(&p->arena, h->names, h->count, &names_cap, sizeof(*h->names));
		h->acls = arena_grow(&p->arena, h->acls, h->count, &acls_cap, sizeof(*h->acls));
		h->ids = arena_grow(&p->arena, h->ids, h->count, &ids_cap, sizeof(*h->ids));
		h->ids[h->count] = id;
		h->names[h->count] = arena_copy(&p->arena, name);
		h->acls[h->count] = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK ? arena_copy(&p->arena, m.acl)
		                                                                          : BYTES_NONE;
		h->count++;
	}
	view_names_end(&it);
}

static void plan_mailboxes(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	struct his h = { 0 };
	struct map taken = { 0 };
	size_t n;

	find_his(v, c, p, "", &h);
	if (c->to_root.n > 0 || c->purges)
		find_his(v, c, p, "DELETED.", &h);
	if (c->to_root.n == 0 && c->purges) {
		find_his(v, c, p, NAMES_STANDBY "DELETED.", &h);
		find_his(v, c, p, NAMES_STANDBY, &h);
	}
	n = h.count < RENAMES_MAX ? h.count : RENAMES_MAX;
	p->mailboxes = arena_array(&p->arena, n, sizeof(*p->mailboxes));
	for (p->mailbox_count = 0; p->mailbox_count < n; p->mailbox_count++) {
		size_t from = h.count - 1 - p->mailbox_count;
		struct buffer to = { 0 };

		if (c->to_root.n > 0)
			choose_new_name(v, c, p, h.names[from], &taken, &to);
		else if (c->copy != NULL)
			quarantine_hide_name(c->copy, h.names[from], h.ids[from], &to);
		p->mailboxes[p->mailbox_count] = (struct user_mailbox){ { h.names[from], arena_adopt(&p->arena, &to) },
			                                                h.acls[from] };
	}
	map_fini(&taken);
}

static void plan_owner_marks(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	size_t cap = 0;

	if (c->to_root.n > 0 || c->purges || c->account.n == 0)
		return;
	store_view_tree(v, prefixed_root(c, p, "DELETED."), &it);
	while (p->unmarked_count < USER_PLAN_MAX_ITEMS && view_names_next(&it, &name, &id)) {
		if (!is_his_deleted(c, name) || names_is_stale(name, NULL) || former_owner_of(v, id, name).n > 0)
			continue;
		p->unmarked = arena_grow(&p->arena, p->unmarked, p->unmarked_count, &cap, sizeof(*p->unmarked));
		p->unmarked[p->unmarked_count++] = arena_copy(&p->arena, name);
	}
	view_names_end(&it);
}

/* The identifier that an ACL of MAILBOX can lose without giving anybody more rights: the last one that grants some. The
 * owner stays. If only negative entries are left, they have nothing to take away from others. */
static struct bytes expendable_identifier(const struct user_change *c, struct bytes mailbox, struct bytes acl)
{
	const struct names names = names_of(c->config, BYTES_NONE, true);
	struct bytes who, grant = BYTES_NONE, denial = BYTES_NONE;
	acl_rights_t rights;

	(void)names_is_deleted(mailbox, &mailbox, NULL);
	while (acl_next(&acl, &who, &rights)) {
		if (bytes_starts(who, BYTES_LIT("-")))
			denial = who;
		else if (!names_is_owner(&names, mailbox, who))
			grant = who;
	}
	return grant.n > 0 ? grant : denial;
}

/* The entry of the new name is the last one, so that is normally the only one to be removed. */
static void shrink_acl(const struct user_change *c, struct user_plan *p, struct bytes mailbox, struct buffer *acl)
{
	struct bytes who;

	while (acl->n > MAILBOX_ACL_MAX && (who = expendable_identifier(c, mailbox, buffer_bytes(acl))).n > 0) {
		struct buffer smaller = { 0 };

		note_omission(p, "the ACL is full, so an entry was removed", mailbox, who);
		acl_set(&smaller, buffer_bytes(acl), who, 0);
		buffer_fini(acl);
		*acl = smaller;
	}
}

/* An entry for anyone stands for a user who was once given that name only in that user's own, renamed mailboxes. */
static bool may_name_user(const struct user_change *c, struct bytes name)
{
	const struct user_change renamed = { .from_root = c->to_root };

	return !user_name_is_acl_keyword(c->from) ||
	       (c->to_root.n > 0 && (is_his(&renamed, name) || is_his_deleted(&renamed, name)));
}

void user_plan_add_acl(struct user_plan *p, const struct mailbox *m, struct bytes new_acl)
{
	p->acls = arena_grow(&p->arena, p->acls, p->acl_count, &p->acl_cap, sizeof(*p->acls));
	p->acls[p->acl_count++] = (struct user_acl){ arena_copy(&p->arena, m->name), arena_copy(&p->arena, m->acl),
		                                     arena_copy(&p->arena, new_acl) };
}

static void plan_acls(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	const struct found_mailboxes found = store_view_find_rights(v, c->config, c->from, &p->arena);

	for (size_t i = 0; p->acl_count < USER_PLAN_MAX_ITEMS && i < found.count; i++) {
		struct buffer acl = { 0 };
		struct mailbox m;

		if (store_view_mailbox_by_id(v, found.ids[i], &m, NULL) == STORE_OK && may_name_user(c, m.name) &&
		    !is_his(c, m.name) && !is_his_deleted(c, m.name) && !names_is_stale(m.name, NULL) &&
		    user_plan_new_acl(c, m.acl, &acl)) {
			shrink_acl(c, p, m.name, &acl);
			user_plan_add_acl(p, &m, buffer_bytes(&acl));
		}
		buffer_fini(&acl);
	}
}

void user_plan_add_subscription(struct user_plan *p, struct bytes user, struct bytes name, bool is_on)
{
	p->subscriptions = arena_grow(&p->arena, p->subscriptions, p->subscription_count, &p->subscription_cap,
	                              sizeof(*p->subscriptions));
	p->subscriptions[p->subscription_count++] = (struct user_subscription){ arena_copy(&p->arena, user),
		                                                                arena_copy(&p->arena, name), is_on };
}

/* His own, whatever they name, and those of others to what is his. */
static void plan_subscriptions(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	struct view_found it;
	struct bytes user, name;

	store_view_find_subscriptions(v, c->from, c->from_root, &p->arena, &it);
	while (p->subscription_count < USER_PLAN_MAX_ITEMS && view_found_subscription(&it, &user, &name)) {
		struct buffer to = { 0 };
		bool is_from_him = bytes_equal(user, c->from), is_to_him = !c->is_only_copy && is_his(c, name);
		const struct bytes subscriber = is_from_him ? c->to : user;

		if (is_from_him || is_to_him) {
			if (is_to_him)
				user_plan_new_name(c, name, &to);
			else
				buffer_add(&to, name);
			/* The new one first: what is interrupted is not lost. */
			if (c->to.n > 0 && subscriber.n + 1 + to.n > SUBSCRIPTION_KEY_MAX)
				note_omission(p, "the subscription is too long, so it was removed", name, subscriber);
			else if (c->to.n > 0)
				user_plan_add_subscription(p, subscriber, buffer_bytes(&to), true);
			user_plan_add_subscription(p, user, name, false);
		}
		buffer_fini(&to);
	}
	view_found_end(&it);
}

/* Whether the private data in MAILBOX stays as it is: the mailbox is deleted with the user, or is an earlier user's. */
static bool goes_along(struct store_view *v, const struct user_change *c, mailbox_id_t mailbox)
{
	struct mailbox m;

	if (mailbox == 0 || store_view_mailbox_by_id(v, mailbox, &m, NULL) != STORE_OK)
		return false;
	/* The copy that a move has left accepts no changes, and is being removed. */
	if (names_is_stale(m.name, NULL))
		return true;
	return c->to_root.n == 0 ? is_his(c, m.name) || is_his_deleted(c, m.name)
	                         : is_of_earlier_user(v, c, mailbox, m.name);
}

/* An empty VALUE removes it. */
static void add_import_note(struct user_plan *p, struct bytes user, struct bytes name, struct bytes value)
{
	if (name.n > ATTRIBUTE_NAME_MAX || user.n + name.n > ATTRIBUTE_USER_AND_NAME_MAX)
		return;
	p->notes = arena_grow(&p->arena, p->notes, p->note_count, &p->note_cap, sizeof(*p->notes));
	p->notes[p->note_count++] = (struct attribute_change){ .user = arena_copy(&p->arena, user),
		                                               .name = arena_copy(&p->arena, name),
		                                               .value = arena_copy(&p->arena, value),
		                                               .is_set = value.n > 0 };
}

/* What he has seen in mailboxes that have yet to come must not count for the next user of his name. */
static void plan_import_note(const struct user_change *c, struct user_plan *p, const struct attribute *of)
{
	const struct bytes by = BYTES_LIT(IMPORT_SEEN_BY);
	const bool is_seen = bytes_starts(of->user, by) && bytes_equal(bytes_from(of->user, by.n), c->from);
	const bool is_reader = bytes_starts(of->user, BYTES_LIT(IMPORT_READERS_OF)) && bytes_equal(of->name, c->from);
	const bool is_name = bytes_starts(of->user, BYTES_LIT(IMPORT_NAME_OF)) &&
	                     (is_his(c, of->value) || is_his_deleted(c, of->value));

	if (is_seen && c->to.n > 0)
		add_import_note(p, bytes_of(arena_printf(&p->arena, IMPORT_SEEN_BY "%.*s", BYTES_FMT(c->to))), of->name,
		                of->value);
	if (is_reader && c->to.n > 0)
		add_import_note(p, of->user, c->to, of->value);
	if (is_seen || is_reader || (is_name && c->purges))
		add_import_note(p, of->user, of->name, BYTES_NONE);
}

static void note_lost_attribute(struct store_view *v, struct user_plan *p, mailbox_id_t mailbox, struct bytes name)
{
	struct mailbox m;
	const bool has_mailbox = mailbox != 0 && store_view_mailbox_by_id(v, mailbox, &m, NULL) == STORE_OK;

	note_omission(p, "the private entry's name is too long, so it was removed", has_mailbox ? m.name : BYTES_NONE,
	              name);
}

void user_plan_add_place(struct user_plan *p, mailbox_id_t mailbox, uint32_t uid)
{
	if (p->place_count > 0 && p->places[p->place_count - 1].mailbox == mailbox &&
	    p->places[p->place_count - 1].uid == uid)
		return;
	p->places = arena_grow(&p->arena, p->places, p->place_count, &p->place_cap, sizeof(*p->places));
	p->places[p->place_count++] = (struct user_place){ mailbox, uid };
}

void user_plan_pass_private_state(struct store_view *v, struct bytes from, struct bytes to, struct user_plan *p)
{
	const bool is_reader = store_view_is_reader(v, from);

	if (p->place_count == 0 && !is_reader)
		return;
	p->private_from = from;
	p->private_to = to;
	/* Each INTENT_USER replaces the \Seen flags of TO, which an earlier plan may have brought there. So these go
	 * back first, and the next plan passes them on again together with the places. */
	if (!is_reader && to.n > 0 && store_view_is_reader(v, to)) {
		p->private_from = to;
		p->private_to = from;
		p->place_count = 0;
	}
}

static void plan_places(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	struct view_found it;
	struct attribute of;
	mailbox_id_t mailbox;

	store_view_find_import_notes(v, c->from, c->from_root, &p->arena, &it);
	while (p->note_count < IMPORT_NOTES_MAX && view_found_attribute(&it, &mailbox, &of))
		plan_import_note(c, p, &of);
	view_found_end(&it);
	store_view_find_attributes(v, c->from, &p->arena, &it);
	while (p->place_count < USER_PLAN_MAX_ITEMS && view_found_attribute(&it, &mailbox, &of)) {
		if (c->to.n + of.name.n > ATTRIBUTE_USER_AND_NAME_MAX)
			note_lost_attribute(v, p, mailbox, of.name);
		if (!goes_along(v, c, mailbox))
			user_plan_add_place(p, mailbox, of.uid);
	}
	view_found_end(&it);
}

bool user_plan_joins_names(const struct user_change *c)
{
	return c->config != NULL && c->to.n > 0 && c->to.n < c->from.n && user_name_same(c->config, c->from, c->to);
}

static void plan_private_data(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	if (user_plan_joins_names(c) && store_view_is_reader(v, c->to))
		return;
	plan_places(v, c, p);
	user_plan_pass_private_state(v, c->from,
	                             c->remains.deletion != 0 ? remains_user(&c->remains, &p->arena) : c->to, p);
}

/* Renames, deletions, purges and the quarantine all do this for each kind of data. */
static void plan_kind(enum user_data kind, struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	switch (kind) {
	case USER_MAIL:
		plan_mailboxes(v, c, p);
		break;
	case USER_KEPT_MAIL:
		if (!c->is_only_copy)
			plan_owner_marks(v, c, p);
		break;
	case USER_RIGHTS:
		plan_acls(v, c, p);
		break;
	case USER_SUBSCRIPTIONS:
		plan_subscriptions(v, c, p);
		break;
	case USER_PRIVATE_STATE: /* with the last login and the notes of imports */
		plan_private_data(v, c, p);
		break;
	/* These are found together with the subscriptions and the private state. */
	case USER_FOLLOWERS:
	case USER_URL_KEYS:
	/* These are stored in the mailboxes. Jobs of the outbox find their user by the MAILBOXID of the INBOX. */
	case USER_SHARING:
	case USER_METADATA:
	case USER_READERS:
	case USER_CALENDARS:
	case USER_ADDRESS_BOOKS:
	case USER_SCRIPTS:
	case USER_QUOTA:
	case USER_IDENTITIES:
	case USER_FEEDS:
	case USER_PUSH:
	case USER_WAITING_MAIL:
	case USER_SIEVE_MEMORY:
	/* These refer to the account's id, and the directory purges them. */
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

/* An account that was deleted several times may have several remains, and each plan discards the first it finds. */
static void plan_purge_of_remains(struct store_view *v, const struct backend *b, const struct user_change *c,
                                  struct user_plan *p)
{
	struct remains_list l = { 0 };

	remains_list_add(&l, v, c->account);
	for (size_t i = 0; i < l.count && user_plan_is_empty(p); i++)
		remains_plan_end(v, b, &l.at[i], BYTES_NONE, p);
	free(l.at);
}

static void plan_user_change(struct store_view *v, const struct backend *b, const struct user_change *c,
                             struct user_plan *p)
{
	if (c->remains.deletion != 0)
		remains_plan_notes(v, c, p);
	if (!user_plan_is_empty(p))
		return;
	for (enum user_data kind = 0; kind < USER_DATA_KINDS; kind++) {
		if (!c->is_only_copy || user_data_moves(kind))
			plan_kind(kind, v, c, p);
	}
	if (c->purges && c->account.n > 0 && user_plan_is_empty(p))
		plan_purge_of_remains(v, b, c, p);
}

bool user_plan_make(const struct backend *b, size_t partition, const struct user_change *change, struct user_plan *p,
                    struct fault *why)
{
	struct store_view *v = store_view_open(b->stores->stores[partition], why);
	bool has_failed;

	*p = (struct user_plan){ .mailbox_count = 0 };
	if (v == NULL)
		return false;
	if (change->ends_remains)
		remains_plan_end(v, b, &change->remains, change->heir, p);
	else
		plan_user_change(v, b, change, p);
	has_failed = store_view_has_failed(v);
	store_view_close(&v);
	return !has_failed || fault_set(why, FAULT_OPERATOR, "the index cannot be read");
}

bool user_plan_made(struct store *store, const struct user_change *change, struct user_plan *p, struct fault *why)
{
	const struct user_change back = { .from_root = change->to_root, .to_root = change->from_root };
	struct his h = { 0 };
	struct store_view *v;

	user_plan_fini(p);
	*p = (struct user_plan){ .mailbox_count = 0 };
	if (change->to_root.n == 0)
		return true;
	v = store_view_open(store, why);
	if (v == NULL)
		return false;
	find_his(v, &back, p, "", &h);
	store_view_close(&v);
	p->mailboxes = arena_array(&p->arena, h.count, sizeof(*p->mailboxes));
	for (p->mailbox_count = 0; p->mailbox_count < h.count; p->mailbox_count++) {
		struct buffer from = { 0 };

		user_plan_new_name(&back, h.names[p->mailbox_count], &from);
		p->mailboxes[p->mailbox_count] = (struct user_mailbox){
			{ arena_adopt(&p->arena, &from), h.names[p->mailbox_count] }, h.acls[p->mailbox_count]
		};
	}
	return true;
}

bool user_plan_is_empty(const struct user_plan *p)
{
	return p->mailbox_count + p->acl_count + p->subscription_count + p->place_count + p->note_count == 0 &&
	       p->unmarked_count + p->remains_note_count + p->private_from.n == 0;
}

void user_plan_fini(struct user_plan *p)
{
	arena_fini(&p->arena);
}
