/* user_remains.c - private state is renamed to the remains' user, as if the user had got that name. Rights and
 * subscriptions would be visible under any name, so they become notes: attributes of a second user, at the mailbox that
 * granted the rights or at the partition. A note of rights thus follows its folder through renames and moves. */
#include "user_remains.h"

#include <inttypes.h>
#include <string.h>

#include "acl.h"
#include "alloc.h"
#include "arena_grow.h"
#include "backend_private.h"
#include "change.h"
#include "change_survey.h"
#include "names.h"
#include "option_words.h"
#include "registry.h"
#include "store_records.h"
#include "time_trust.h"
#include "user_name.h"
#include "user_plan.h"
#include "view_find.h"

#define US_PER_S 1000000
#define NOTES_SUFFIX ":notes"
#define GRANTED_NOTE "granted" /* -> letters of rights */
#define DENIED_NOTE "denied"
/* Followed by a hash of its value. That is the subscriber's account id, then IN_OWN_TREE and the rest of a name below
 * the deleted user's INBOX, or ELSEWHERE and a complete name. */
#define SUBSCRIPTION_NOTE "subscription:"
#define IN_OWN_TREE '+'
#define ELSEWHERE '='

struct bytes remains_user(const struct remains *r, struct arena *a)
{
	return bytes_of(arena_printf(a, REMAINS_USER ":%s:%" PRIu64, r->account, r->deletion));
}

static struct bytes user_of_notes(const struct remains *r, struct arena *a)
{
	const struct bytes user = remains_user(r, a);

	return bytes_of(arena_printf(a, "%.*s" NOTES_SUFFIX, BYTES_FMT(user)));
}

uint64_t remains_kept_since(const struct config *config)
{
	const int64_t cutoff = time_trust_cutoff((int64_t)config_number(config, "expunge_delay"));

	return cutoff > 0 ? (uint64_t)cutoff * US_PER_S : 0;
}

uint64_t remains_deletion_of(struct store_view *v, mailbox_id_t mailbox)
{
	const struct attribute of = { .user = BYTES_LIT(REMAINS_USER), .name = BYTES_LIT(REMAINS_DELETION_MARK) };
	struct bytes value;
	uint64_t number;

	return store_view_attribute(v, mailbox, &of, &value, NULL) == STORE_OK &&
	                       bytes_to_u64(value, UINT64_MAX, &number)
	               ? number
	               : 0;
}

/* ---- finding remains ---- */

struct remains_search {
	struct remains_list *list;
	struct bytes account;
	struct map known; /* a set of "ID:NUMBER" */
};

static void note_remains_user(struct remains_search *s, struct bytes user)
{
	const struct bytes prefix = BYTES_LIT(REMAINS_USER ":");
	struct remains_list *l = s->list;
	struct remains r = { .deletion = 0 };
	struct bytes key;

	if (!bytes_starts(user, prefix))
		return;
	key = bytes_from(user, prefix.n);
	if (bytes_ends(key, BYTES_LIT(NOTES_SUFFIX)))
		key.n -= strlen(NOTES_SUFFIX);
	if (bytes_find(key, ':') != ACCOUNT_ID_LENGTH || !bytes_starts(key, s->account) ||
	    !bytes_to_u64(bytes_from(key, ACCOUNT_ID_LENGTH + 1), UINT64_MAX, &r.deletion) ||
	    map_put(&s->known, key, s) != NULL)
		return;
	memcpy(r.account, key.p, ACCOUNT_ID_LENGTH);
	l->at = must_grow(l->at, l->count, &l->cap, sizeof(*l->at));
	l->at[l->count++] = r;
}

/* The copy that a move has left accepts no changes, and is being removed. */
static bool is_left_by_move(struct store_view *v, mailbox_id_t mailbox)
{
	struct mailbox m;

	return mailbox != 0 && store_view_mailbox_by_id(v, mailbox, &m, NULL) == STORE_OK &&
	       names_is_stale(m.name, NULL);
}

void remains_list_add(struct remains_list *l, struct store_view *v, struct bytes account)
{
	struct remains_search s = { .list = l, .account = account };
	struct buffer key = { 0 };
	struct arena a = { 0 };
	size_t count;
	const struct bytes *users = store_view_find_remains(v, account, &a, &count);

	for (size_t i = 0; i < l->count; i++) {
		buffer_clear(&key);
		buffer_addf(&key, "%s:%" PRIu64, l->at[i].account, l->at[i].deletion);
		(void)map_put(&s.known, buffer_bytes(&key), &s);
	}
	for (size_t i = 0; i < count; i++)
		note_remains_user(&s, users[i]);
	arena_fini(&a);
	map_fini(&s.known);
	buffer_fini(&key);
}

static bool mark_purged_remains(void *arg, const struct change *c)
{
	struct remains *r = arg;

	if (c->kind == CHANGE_DELETE && bytes_equal_str(option_words_find(bytes_of(c->options), "purge"), "1"))
		r->is_purged = true;
	return !r->is_purged;
}

void remains_list_mark_purged(struct remains_list *l, struct registry_txn *t)
{
	for (size_t i = 0; i < l->count; i++)
		change_each_of_account(t, bytes_of(l->at[i].account), l->at[i].deletion, mark_purged_remains,
		                       &l->at[i]);
}

/* ---- keeping ---- */

/* An empty value removes the note. */
static void plan_note(struct user_plan *p, mailbox_id_t mailbox, const struct attribute *of)
{
	p->remains_notes = arena_grow(&p->arena, p->remains_notes, p->remains_note_count, &p->remains_note_cap,
	                              sizeof(*p->remains_notes));
	p->remains_notes[p->remains_note_count++] = (struct user_note){
		mailbox,
		{ .user = arena_copy(&p->arena, of->user),
		  .name = arena_copy(&p->arena, of->name),
		  .value = arena_copy(&p->arena, of->value),
		  .is_set = of->value.n > 0 },
	};
}

static void plan_missing_note(struct store_view *v, struct user_plan *p, mailbox_id_t mailbox, struct attribute of)
{
	struct bytes stored;
	const enum store_result result = store_view_attribute(v, mailbox, &of, &stored, NULL);

	/* Two subscriptions with the same hash would replace each other's note for ever. */
	if (result == STORE_NO_MAILBOX || (result == STORE_OK && mailbox != 0 && !bytes_equal(stored, of.value)))
		plan_note(p, mailbox, &of);
}

static void note_rights(struct store_view *v, struct user_plan *p, mailbox_id_t mailbox, struct attribute note,
                        acl_rights_t rights)
{
	struct buffer letters = { 0 };

	acl_rights_write(&letters, rights);
	note.value = buffer_bytes(&letters);
	if (rights != 0)
		plan_missing_note(v, p, mailbox, note);
	buffer_fini(&letters);
}

/* The user's live mailboxes are marked, so that an undelete can leave out those that the user had deleted before. */
static void note_mailboxes(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	const struct attribute mark = { 0, BYTES_LIT(REMAINS_USER), BYTES_LIT(REMAINS_DELETION_MARK),
		                        bytes_of(arena_printf(&p->arena, "%" PRIu64, c->remains.deletion)) };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	store_view_tree(v, c->from_root, &it);
	while (p->remains_note_count < USER_PLAN_MAX_ITEMS && view_names_next(&it, &name, &id))
		plan_missing_note(v, p, id, mark);
	view_names_end(&it);
}

static void note_rights_elsewhere(struct store_view *v, const struct user_change *c, struct bytes notes,
                                  struct user_plan *p)
{
	const struct bytes denied = bytes_of(arena_printf(&p->arena, "-%.*s", BYTES_FMT(c->from)));
	const struct found_mailboxes found = store_view_find_rights(v, c->config, c->from, &p->arena);

	for (size_t i = 0; p->remains_note_count < USER_PLAN_MAX_ITEMS && i < found.count; i++) {
		struct bytes was;
		struct mailbox m;

		if (store_view_mailbox_by_id(v, found.ids[i], &m, NULL) != STORE_OK || names_is_stale(m.name, NULL) ||
		    names_is_in_tree(names_is_deleted(m.name, &was, NULL) ? was : m.name, c->from_root))
			continue;
		note_rights(v, p, m.id, (struct attribute){ .user = notes, .name = BYTES_LIT(GRANTED_NOTE) },
		            acl_get_for(m.acl, c->config, c->from));
		note_rights(v, p, m.id, (struct attribute){ .user = notes, .name = BYTES_LIT(DENIED_NOTE) },
		            acl_get_for(m.acl, c->config, denied));
	}
}

/* Other subscribers are recorded by their ids, because their names may change hands as well. */
static void note_subscriptions(struct store_view *v, const struct user_change *c, struct bytes notes,
                               struct user_plan *p)
{
	struct view_found it;
	struct buffer value = { 0 }, name = { 0 };
	struct bytes user, mailbox;

	store_view_find_subscriptions(v, c->from, c->from_root, &p->arena, &it);
	while (p->remains_note_count < USER_PLAN_MAX_ITEMS && view_found_subscription(&it, &user, &mailbox)) {
		const bool is_in_tree = names_is_in_tree(mailbox, c->from_root);

		buffer_clear(&value);
		buffer_clear(&name);
		if (bytes_equal(user, c->from)) {
			buffer_add_str(&value, c->remains.account);
		} else if (is_in_tree) {
			struct registry_txn *t = registry_read();
			struct account follower;

			if (account_by_name(t, c->config, user, &follower))
				buffer_add_str(&value, follower.id);
			registry_end(&t);
		}
		if (value.n == 0)
			continue;
		buffer_add_u8(&value, is_in_tree ? IN_OWN_TREE : ELSEWHERE);
		buffer_add(&value, bytes_from(mailbox, is_in_tree ? c->from_root.n : 0));
		buffer_addf(&name, SUBSCRIPTION_NOTE "%016" PRIx64, entry_hash(buffer_bytes(&value)));
		plan_missing_note(v, p, 0, (struct attribute){ 0, notes, buffer_bytes(&name), buffer_bytes(&value) });
	}
	view_found_end(&it);
	buffer_fini(&value);
	buffer_fini(&name);
}

void remains_plan_notes(struct store_view *v, const struct user_change *c, struct user_plan *p)
{
	const struct bytes notes = user_of_notes(&c->remains, &p->arena);

	note_mailboxes(v, c, p);
	if (!user_name_is_acl_keyword(c->from))
		note_rights_elsewhere(v, c, notes, p);
	note_subscriptions(v, c, notes, p);
}

/* ---- giving back ---- */

struct remains_return {
	struct store_view *view;
	const struct backend *backend;
	struct bytes heir, inbox;
	struct user_plan *plan;
};

static void leave_for_command(struct user_plan *p, struct bytes subscriber, struct bytes mailbox)
{
	p->unreturned = arena_grow(&p->arena, p->unreturned, p->unreturned_count, &p->unreturned_cap,
	                           sizeof(*p->unreturned));
	p->unreturned[p->unreturned_count++] = (struct user_subscription){ arena_copy(&p->arena, subscriber),
		                                                           arena_copy(&p->arena, mailbox), true };
}

static void add_noted_rights(const struct remains_return *r, mailbox_id_t mailbox, struct bytes notes, bool is_denial,
                             struct buffer *acl)
{
	const struct attribute of = { .user = notes, .name = bytes_of(is_denial ? DENIED_NOTE : GRANTED_NOTE) };
	const struct bytes who = bytes_of(
		arena_printf(&r->plan->arena, "%s%.*s", is_denial ? "-" : "", BYTES_FMT(r->heir)));
	const acl_rights_t present = acl_get_for(buffer_bytes(acl), r->backend->cfg, who);
	struct buffer changed = { 0 };
	acl_rights_t rights;
	struct bytes letters;

	if (store_view_attribute(r->view, mailbox, &of, &letters, NULL) != STORE_OK ||
	    !acl_rights_parse(NULL, letters, &rights) || (rights & ~present) == 0)
		return;
	acl_set_for(&changed, buffer_bytes(acl), r->backend->cfg, who, rights | present);
	buffer_fini(acl);
	*acl = changed;
}

/* Both notes of a mailbox return in one change. The result is whether its ACL has them already. */
static bool return_rights(const struct remains_return *r, mailbox_id_t mailbox, struct bytes notes)
{
	struct user_plan *p = r->plan;
	struct buffer acl = { 0 };
	struct mailbox m;
	bool is_done;

	if (store_view_mailbox_by_id(r->view, mailbox, &m, NULL) != STORE_OK || names_is_moving(m.name))
		return false;
	buffer_add(&acl, m.acl);
	add_noted_rights(r, mailbox, notes, true, &acl);
	add_noted_rights(r, mailbox, notes, false, &acl);
	is_done = bytes_equal(buffer_bytes(&acl), m.acl);
	if (acl.n > MAILBOX_ACL_MAX)
		leave_for_command(p, BYTES_NONE, m.name);
	else if (!is_done && (p->acl_count == 0 || !bytes_equal(p->acls[p->acl_count - 1].name, m.name)))
		user_plan_add_acl(p, &m, buffer_bytes(&acl));
	buffer_fini(&acl);
	return is_done;
}

static bool is_subscribed_to(struct store_view *v, struct bytes user, struct bytes mailbox)
{
	struct view_subscriptions it;
	struct bytes first;
	bool is;

	store_view_subscriptions_from(v, user, mailbox, &it);
	is = view_subscriptions_next(&it, &first) && bytes_equal(first, mailbox);
	view_subscriptions_end(&it);
	return is;
}

/* The result is whether the note is no longer needed. */
static bool return_subscription(const struct remains_return *r, struct bytes note)
{
	const struct bytes rest = bytes_from(note, ACCOUNT_ID_LENGTH + 1);
	const struct bytes top = note.n > ACCOUNT_ID_LENGTH && note.p[ACCOUNT_ID_LENGTH] == IN_OWN_TREE ? r->inbox
	                                                                                                : BYTES_NONE;
	const struct bytes mailbox = bytes_of(
		arena_printf(&r->plan->arena, "%.*s%.*s", BYTES_FMT(top), BYTES_FMT(rest)));
	struct registry_txn *t = registry_read();
	struct account a;
	bool is_done = false;

	if (!account_by_id(t, bytes_sub(note, 0, ACCOUNT_ID_LENGTH), &a))
		is_done = !registry_has_failed(t, NULL);
	else if (a.state == ACCOUNT_DELETED || mailbox.n > NAMES_MAX ||
	         strlen(a.name) + 1 + mailbox.n > SUBSCRIPTION_KEY_MAX ||
	         is_subscribed_to(r->view, bytes_of(a.name), mailbox))
		is_done = true;
	else if (a.server[0] != '\0' && !is_this_server(r->backend, a.server))
		leave_for_command(r->plan, bytes_of(a.name), mailbox);
	else
		user_plan_add_subscription(r->plan, bytes_of(a.name), mailbox, true);
	registry_end(&t);
	return is_done;
}

/* A note is removed by the plan after the one that has given its content back. */
static bool is_note_obsolete(const struct remains_return *r, mailbox_id_t mailbox, const struct attribute *note)
{
	if (r->heir.n == 0)
		return true;
	return mailbox == 0 ? return_subscription(r, note->value) : return_rights(r, mailbox, note->user);
}

void remains_plan_end(struct store_view *v, const struct backend *b, const struct remains *r, struct bytes heir,
                      struct user_plan *p)
{
	const struct names names = names_of(b->cfg, BYTES_NONE, true);
	const struct bytes user = remains_user(r, &p->arena), notes = user_of_notes(r, &p->arena);
	struct remains_return back = { .view = v, .backend = b, .heir = heir, .plan = p };
	struct view_found it;
	struct attribute of;
	mailbox_id_t mailbox;

	if (heir.n > 0)
		back.inbox = names_inbox_in(&p->arena, &names, heir);
	store_view_find_attributes(v, notes, &p->arena, &it);
	while (p->remains_note_count + p->acl_count + p->subscription_count < USER_PLAN_MAX_ITEMS &&
	       view_found_attribute(&it, &mailbox, &of)) {
		if (!is_left_by_move(v, mailbox) && is_note_obsolete(&back, mailbox, &of))
			plan_note(p, mailbox, &(struct attribute){ .user = notes, .name = of.name });
	}
	view_found_end(&it);
	store_view_find_attributes(v, user, &p->arena, &it);
	while (p->place_count < USER_PLAN_MAX_ITEMS && view_found_attribute(&it, &mailbox, &of)) {
		if (!is_left_by_move(v, mailbox))
			user_plan_add_place(p, mailbox, of.uid);
	}
	view_found_end(&it);
	user_plan_pass_private_state(v, user, heir, p);
}
