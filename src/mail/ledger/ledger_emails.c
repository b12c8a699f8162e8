/* ledger_emails.c - the copies of emails, and what follows from them.
 *
 * The first change of a thread takes it out of the folders' counts, and ledger_settle() counts it again. So a change
 * costs the size of its thread once, however many copies it concerns. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ledger_private.h"

#define MAX_EXPECTED_IDS 2048
#define ARRIVAL_LIMIT ((INT64_C(1) << 39) - 2) /* seconds before or after 1970; dates have four digits */

/* ---- looking up ---- */

/* The salt keeps senders from making two ids with one hash. */
uint64_t ledger_hash_email_id(const struct ledger_content *c, struct bytes id)
{
	uint8_t text[sizeof(c->salt) + EMAIL_ID_MAX];

	id = bytes_sub(id, 0, EMAIL_ID_MAX);
	memcpy(text, &c->salt, sizeof(c->salt));
	if (id.n > 0)
		memcpy(text + sizeof(c->salt), id.p, id.n);
	return entry_hash(bytes_make(text, sizeof(c->salt) + id.n));
}

void ledger_expect_email(struct ledger *l, uint32_t email)
{
	struct ledger_content *c = ledger_content(l);
	const struct ledger_email *e = ledger_email(l, email);

	if (!c->has_filed_hashes)
		return;
	if (c->expected.count >= MAX_EXPECTED_IDS)
		hash_index_fini(&c->expected);
	hash_index_put(&c->expected, ledger_hash_email_id(c, bytes_of(e->id)), email);
	hash_index_put(&c->expected, ledger_thread(l, e->thread)->id, email);
}

uint32_t ledger_find_past_email(const struct ledger *l, struct bytes id)
{
	const struct ledger_content *c = ledger_content(l);
	const uint64_t hash = ledger_hash_email_id(c, id);
	uint32_t email = hash_index_get(&c->expected, hash);

	if (email == 0)
		email = ledger_look_up(c, LEDGER_EMAIL_IDS, hash);
	return email != 0 && bytes_equal_str(id, ledger_email(l, email)->id) ? email : 0;
}

bool ledger_load_email(const struct ledger *l, uint32_t email)
{
	const struct ledger_email *e = ledger_email(l, email);

	for (uint32_t copy = e->copies; copy != 0;)
		copy = ledger_copy(l, copy)->next;
	(void)ledger_thread(l, e->thread);
	return e->stamp.is_live && !l->pages.is_lost;
}

uint32_t ledger_find_email(const struct ledger *l, struct bytes id)
{
	const uint32_t email = ledger_find_past_email(l, id);

	return email != 0 && ledger_load_email(l, email) ? email : 0;
}

void ledger_write_thread_id(uint64_t id, char *id_r)
{
	(void)snprintf(id_r, LEDGER_THREAD_ID_MAX, "T%016" PRIx64, id);
}

void ledger_thread_id(const struct ledger *l, uint32_t thread, char id_r[LEDGER_THREAD_ID_MAX])
{
	ledger_write_thread_id(ledger_thread(l, thread)->id, id_r);
}

uint32_t ledger_find_thread(const struct ledger *l, struct bytes id)
{
	const struct ledger_content *c = ledger_content(l);
	char found[LEDGER_THREAD_ID_MAX];
	uint64_t number = 0;
	uint32_t email, thread;

	for (size_t i = 1; i < id.n; i++)
		number = number << 4 | ((uint64_t)ascii_hex_value(id.p[i]) & 15);
	email = hash_index_get(&c->expected, number);
	thread = email != 0 ? ledger_email(l, email)->thread : ledger_look_up(c, LEDGER_THREAD_IDS, number);
	ledger_thread_id(l, thread, found);
	return ledger_thread(l, thread)->stamp.is_live && bytes_equal_str(id, found) ? thread : 0;
}

uint32_t ledger_find_folder(const struct ledger *l, struct bytes id)
{
	const uint32_t folder = hash_index_get(&ledger_content(l)->folder_ids, map_hash(id));

	return l->folders[folder].id != NULL && bytes_equal_str(id, l->folders[folder].id) ? folder : 0;
}

uint32_t ledger_folder_of(const struct ledger *l, mailbox_id_t mailbox)
{
	for (uint32_t i = 1; i < l->folder_count; i++) {
		if (l->folders[i].id != NULL && l->folders[i].handle.id == mailbox)
			return i;
	}
	return 0;
}

uint32_t ledger_copy_at(const struct ledger_content *c, uint32_t folder, uint32_t uid)
{
	return c->l.folders[folder].copies == 0 ? 0 : ledger_tree_get(c, LEDGER_UIDS + folder, uid);
}

uint32_t ledger_email_at(const struct ledger *l, uint32_t folder, uint32_t uid)
{
	return ledger_copy(l, ledger_copy_at(ledger_content(l), folder, uid))->email;
}

bool ledger_is_in_folder(const struct ledger *l, uint32_t email, uint32_t folder)
{
	uint32_t copy = ledger_email(l, email)->copies;

	while (copy != 0 && ledger_copy(l, copy)->folder != folder)
		copy = ledger_copy(l, copy)->next;
	return copy != 0;
}

/* ---- the order of arrival ---- */

static bool arrived_before(const struct ledger_email *x, const struct ledger_email *y)
{
	return x->received != y->received ? x->received < y->received : strcmp(x->id, y->id) < 0;
}

/* The key ends with three bytes of the id, so that the tree rarely has to read emails to compare them. */
static struct ledger_entry arrival_entry(const struct ledger *l, uint32_t folder, uint32_t email)
{
	const struct ledger_email *e = ledger_email(l, email);
	const int64_t at_least = e->received > -ARRIVAL_LIMIT ? e->received : -ARRIVAL_LIMIT;
	uint64_t key = (uint64_t)((at_least < ARRIVAL_LIMIT ? at_least : ARRIVAL_LIMIT) + ARRIVAL_LIMIT + 1);

	for (size_t i = 0; i < 3; i++)
		key = key << 8 | (uint8_t)e->id[i];
	return (struct ledger_entry){ key, LEDGER_ARRIVALS + folder, email };
}

void ledger_by_arrival(const struct ledger *l, uint32_t folder, bool is_ascending, struct ledger_walk *w_r)
{
	ledger_tree_walk(ledger_content(l), LEDGER_ARRIVALS + folder, is_ascending ? 0 : UINT64_MAX, is_ascending, w_r);
}

uint32_t ledger_next_email(struct ledger_walk *w)
{
	const struct ledger_entry *e = ledger_tree_next(w);

	return e != NULL ? e->value : 0;
}

/* ---- changes ---- */

/* Add THREAD to the counts of its folders, or subtract it if BY is UINT32_MAX. */
static void count_thread(struct ledger_content *c, uint32_t thread, uint32_t by)
{
	const struct ledger *l = &c->l;
	const uint64_t thread_mark = ++c->mark;

	c->l.live_threads += ledger_thread(l, thread)->emails != 0 ? by : 0;
	for (uint32_t email = ledger_thread(l, thread)->emails; email != 0;
	     email = ledger_email(l, email)->next_in_thread) {
		const bool is_unread = c->sets[ledger_email(l, email)->keywords].is_unread;
		const uint64_t email_mark = ++c->mark;

		for (uint32_t copy = ledger_email(l, email)->copies; copy != 0; copy = ledger_copy(l, copy)->next) {
			struct ledger_folder *f = &l->folders[ledger_copy(l, copy)->folder];

			if (f->email_mark == email_mark)
				continue;
			f->emails += by;
			f->threads += f->thread_mark != thread_mark ? by : 0;
			f->email_mark = email_mark;
			f->thread_mark = thread_mark;
			if (is_unread) {
				f->unread_emails += by;
				f->unread_threads += f->unread_mark != thread_mark ? by : 0;
				f->unread_mark = thread_mark;
			}
		}
	}
}

/* A hash of the keywords and the folders of EMAIL. */
static uint64_t email_signature(struct ledger_content *c, uint32_t email)
{
	const struct ledger *l = &c->l;
	const uint64_t mark = ++c->mark;
	uint64_t signature = ledger_email(l, email)->keywords;

	if (ledger_email(l, email)->copies == 0)
		return 0;
	for (uint32_t copy = ledger_email(l, email)->copies; copy != 0; copy = ledger_copy(l, copy)->next) {
		const uint32_t folder = ledger_copy(l, copy)->folder;

		if (l->folders[folder].email_mark != mark)
			signature += map_hash(bytes_make(&folder, sizeof(folder)));
		l->folders[folder].email_mark = mark;
	}
	return signature << 1 | 1;
}

/* Before the copies of EMAIL change. */
static void unsettle_email(struct ledger_content *c, uint32_t email)
{
	struct ledger_email *e = ledger_edit_email(c, email);
	struct ledger_thread *t = ledger_edit_thread(c, e->thread);

	if (e->is_unsettled)
		return;
	e->is_unsettled = true;
	c->unsettled = ledger_grow(c->unsettled, c->unsettled_count, sizeof(*c->unsettled));
	c->unsettled[c->unsettled_count++] = (struct unsettled_email){ email, email_signature(c, email) };
	if (!t->is_unsettled)
		count_thread(c, e->thread, UINT32_MAX);
	t->is_unsettled = true;
}

static void link_copy(struct ledger_content *c, struct ledger_copy new)
{
	struct ledger_email *e = ledger_edit_email(c, new.email);
	uint32_t copy = c->free_copies;

	unsettle_email(c, new.email);
	if (copy != 0)
		c->free_copies = ledger_copy(&c->l, copy)->next;
	else
		copy = c->l.copy_count++;
	new.next = e->copies;
	*ledger_edit_copy(c, copy) = new;
	if (new.next != 0)
		ledger_edit_copy(c, new.next)->previous = copy;
	else
		ledger_edit_thread(c, e->thread)->size++;
	e->copies = copy;
	e->has_moved = true;
	c->l.folders[new.folder].copies++;
	ledger_tree_put(c, (struct ledger_entry){ new.uid, LEDGER_UIDS + new.folder, copy });
}

/* If the folder has another copy, settle_email() returns the email to its order of arrival. */
static void unlink_copy(struct ledger_content *c, uint32_t copy)
{
	const struct ledger_copy old = *ledger_copy(&c->l, copy);
	struct ledger_email *e = ledger_edit_email(c, old.email);

	unsettle_email(c, old.email);
	if (old.next != 0)
		ledger_edit_copy(c, old.next)->previous = old.previous;
	*(old.previous != 0 ? &ledger_edit_copy(c, old.previous)->next : &e->copies) = old.next;
	ledger_edit_thread(c, e->thread)->size -= e->copies == 0;
	*ledger_edit_copy(c, copy) = (struct ledger_copy){ .next = c->free_copies };
	c->free_copies = copy;
	e->has_moved = true;
	c->l.folders[old.folder].copies--;
	ledger_tree_remove(c, (struct ledger_entry){ old.uid, LEDGER_UIDS + old.folder, copy });
	ledger_tree_remove(c, arrival_entry(&c->l, old.folder, old.email));
}

void ledger_put_copy(struct ledger_content *c, uint32_t folder, uint32_t uid, uint32_t email, uint32_t keywords)
{
	const uint32_t copy = ledger_copy_at(c, folder, uid);

	if (copy != 0 && ledger_copy(&c->l, copy)->email == email) {
		unsettle_email(c, email);
		ledger_edit_copy(c, copy)->keywords = keywords;
		return;
	}
	if (copy != 0)
		unlink_copy(c, copy);
	if (email != 0)
		link_copy(c,
		          (struct ledger_copy){ .folder = folder, .uid = uid, .keywords = keywords, .email = email });
}

static void place_in_thread(struct ledger_content *c, uint32_t email, bool is_live)
{
	struct ledger_email *e = ledger_edit_email(c, email);
	struct ledger_thread *t = ledger_edit_thread(c, e->thread);
	uint32_t previous = 0, next = t->emails;

	while (next != 0 && next != email && (!is_live || arrived_before(ledger_email(&c->l, next), e))) {
		previous = next;
		next = ledger_email(&c->l, next)->next_in_thread;
	}
	*(previous != 0 ? &ledger_edit_email(c, previous)->next_in_thread : &t->emails) = is_live ? email
	                                                                                          : e->next_in_thread;
	e->next_in_thread = is_live ? next : 0;
	t->has_new_members = true;
}

static void place_in_folders(struct ledger_content *c, uint32_t email)
{
	const struct ledger *l = &c->l;
	const uint64_t mark = ++c->mark;

	for (uint32_t copy = ledger_email(l, email)->copies; copy != 0; copy = ledger_copy(l, copy)->next) {
		const uint32_t folder = ledger_copy(l, copy)->folder;

		if (l->folders[folder].email_mark != mark)
			ledger_tree_put(c, arrival_entry(l, folder, email));
		l->folders[folder].email_mark = mark;
	}
}

/* Returns whether the email is new. */
static bool settle_email(struct ledger_content *c, const struct unsettled_email *before, bool stamps)
{
	struct ledger_email *e = ledger_edit_email(c, before->email);
	const bool was_live = before->signature != 0, is_live = e->copies != 0;

	if (e->has_moved)
		place_in_folders(c, before->email);
	e->is_unsettled = e->has_moved = false;
	e->keywords = ledger_unite_keywords(c, e->copies);
	if (is_live != was_live) {
		c->l.live_emails += is_live ? 1 : UINT32_MAX;
		place_in_thread(c, before->email, is_live);
		(is_live ? ledger_tree_put : ledger_tree_remove)(c, arrival_entry(&c->l, 0, before->email));
	}
	if (stamps && email_signature(c, before->email) != before->signature)
		ledger_touch(c, LEDGER_TYPE_EMAIL, before->email, is_live);
	return is_live && !was_live;
}

static void settle_thread(struct ledger_content *c, uint32_t thread, bool stamps)
{
	struct ledger_thread *t = ledger_edit_thread(c, thread);

	if (!t->is_unsettled)
		return;
	count_thread(c, thread, 1);
	if (stamps && t->has_new_members)
		ledger_touch(c, LEDGER_TYPE_THREAD, thread, t->emails != 0);
	t->is_unsettled = t->has_new_members = false;
}

void ledger_settle(struct ledger_content *c, bool stamps)
{
	bool has_new_mail = false;

	for (size_t i = 0; i < c->unsettled_count && !c->l.pages.is_lost; i++)
		has_new_mail |= settle_email(c, &c->unsettled[i], stamps);
	for (size_t i = 0; i < c->unsettled_count && !c->l.pages.is_lost; i++)
		settle_thread(c, ledger_email(&c->l, c->unsettled[i].email)->thread, stamps);
	if (stamps && has_new_mail)
		ledger_touch_type(c, LEDGER_TYPE_DELIVERY);
	free(c->unsettled);
	c->unsettled = NULL;
	c->unsettled_count = 0;
}
