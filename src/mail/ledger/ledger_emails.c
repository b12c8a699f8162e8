/* ledger_emails.c - the copies of emails, and what follows from them.
 *
 * The first change of a thread takes it out of the folders' counts, and ledger_settle() counts it again. So a change
 * costs the size of its thread once, however many copies it concerns. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ledger_private.h"

#define MAX_PLACED_EMAILS 256 /* after more changes the order of arrival is sorted again */

/* ---- looking up ---- */

uint32_t ledger_any_email(const struct ledger_content *c, struct bytes id)
{
	const uint32_t email = hash_index_get(&c->email_ids, map_hash(id));

	return bytes_equal_str(id, c->l.emails[email].id) ? email : 0;
}

uint32_t ledger_find_email(const struct ledger *l, struct bytes id)
{
	const uint32_t email = ledger_any_email(ledger_content(l), id);

	return l->emails[email].stamp.is_live ? email : 0;
}

void ledger_write_thread_id(uint64_t id, char *id_r)
{
	(void)snprintf(id_r, LEDGER_THREAD_ID_MAX, "T%016" PRIx64, id);
}

void ledger_thread_id(const struct ledger *l, uint32_t thread, char id_r[LEDGER_THREAD_ID_MAX])
{
	ledger_write_thread_id(l->threads[thread].id, id_r);
}

uint32_t ledger_find_thread(const struct ledger *l, struct bytes id)
{
	char found[LEDGER_THREAD_ID_MAX];
	uint64_t number = 0;
	uint32_t thread;

	for (size_t i = 1; i < id.n; i++)
		number = number << 4 | ((uint64_t)ascii_hex_value(id.p[i]) & 15);
	thread = hash_index_get(&ledger_content(l)->thread_ids, number);
	ledger_thread_id(l, thread, found);
	return l->threads[thread].stamp.is_live && bytes_equal_str(id, found) ? thread : 0;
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

/* The position of the first slot with at least UID. Most callers go through a folder in order. */
static size_t seek_slot(struct ledger_folder *f, uint32_t uid)
{
	size_t low = 0, high = f->slot_count;

	if (high > 0 && f->slots[high - 1].uid < uid)
		return high;
	if (f->last_sought + 1 < high && f->slots[f->last_sought + 1].uid == uid)
		return ++f->last_sought;
	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (f->slots[middle].uid < uid)
			low = middle + 1;
		else
			high = middle;
	}
	f->last_sought = low;
	return low;
}

uint32_t ledger_copy_at(const struct ledger_content *c, uint32_t folder, uint32_t uid)
{
	struct ledger_folder *f = &c->l.folders[folder];
	const size_t at = seek_slot(f, uid);

	return at < f->slot_count && f->slots[at].uid == uid ? f->slots[at].copy : 0;
}

uint32_t ledger_email_at(const struct ledger *l, uint32_t folder, uint32_t uid)
{
	return l->copies[ledger_copy_at(ledger_content(l), folder, uid)].email;
}

bool ledger_is_in_folder(const struct ledger *l, uint32_t email, uint32_t folder)
{
	uint32_t copy = l->emails[email].copies;

	while (copy != 0 && l->copies[copy].folder != folder)
		copy = l->copies[copy].next;
	return copy != 0;
}

/* ---- the order of arrival ---- */

static int compare_arrival(const void *a, const void *b, void *ledger)
{
	const struct ledger_email *emails = ((const struct ledger *)ledger)->emails;
	const struct ledger_email *x = &emails[*(const uint32_t *)a], *y = &emails[*(const uint32_t *)b];

	return x->received != y->received ? (x->received < y->received ? -1 : 1) : strcmp(x->id, y->id);
}

const uint32_t *ledger_by_arrival(struct ledger *l, size_t *count_r)
{
	struct ledger_content *c = ledger_content(l);

	if (c->by_arrival == NULL) {
		c->arrival_cap = c->live_emails + 16 * MAX_PLACED_EMAILS;
		c->by_arrival = must_realloc(NULL, c->arrival_cap, sizeof(*c->by_arrival));
		c->arrival_count = 0;
		for (uint32_t i = 1; i < l->email_count; i++) {
			if (l->emails[i].copies != 0)
				c->by_arrival[c->arrival_count++] = i;
		}
		qsort_r(c->by_arrival, c->arrival_count, sizeof(*c->by_arrival), compare_arrival, l);
	}
	*count_r = c->arrival_count;
	return c->by_arrival;
}

static void place_by_arrival(struct ledger_content *c, uint32_t email, bool is_live)
{
	size_t low = 0, high = c->arrival_count;
	uint32_t *at;

	if (c->by_arrival == NULL)
		return;
	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (compare_arrival(&c->by_arrival[middle], &email, &c->l) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	at = c->by_arrival + low;
	if (is_live) {
		memmove(at + 1, at, (c->arrival_count++ - low) * sizeof(*at));
		*at = email;
	} else {
		memmove(at, at + 1, (--c->arrival_count - low) * sizeof(*at));
	}
}

/* ---- changes ---- */

/* Add THREAD to the counts of its folders, or subtract it if BY is UINT32_MAX. */
static void count_thread(struct ledger_content *c, uint32_t thread, uint32_t by)
{
	const struct ledger *l = &c->l;
	const uint64_t thread_mark = ++c->mark;

	for (uint32_t email = l->threads[thread].emails; email != 0; email = l->emails[email].next_in_thread) {
		const bool is_unread = c->sets[l->emails[email].keywords].is_unread;
		const uint64_t email_mark = ++c->mark;

		for (uint32_t copy = l->emails[email].copies; copy != 0; copy = l->copies[copy].next) {
			struct ledger_folder *f = &l->folders[l->copies[copy].folder];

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
	uint64_t signature = l->emails[email].keywords;

	if (l->emails[email].copies == 0)
		return 0;
	for (uint32_t copy = l->emails[email].copies; copy != 0; copy = l->copies[copy].next) {
		const uint32_t folder = l->copies[copy].folder;

		if (l->folders[folder].email_mark != mark)
			signature += map_hash(bytes_make(&folder, sizeof(folder)));
		l->folders[folder].email_mark = mark;
	}
	return signature << 1 | 1;
}

/* Before the copies of EMAIL change. */
static void unsettle_email(struct ledger_content *c, uint32_t email)
{
	struct ledger_email *e = &c->l.emails[email];
	struct ledger_thread *t = &c->l.threads[e->thread];

	if (e->is_unsettled)
		return;
	e->is_unsettled = true;
	c->unsettled = ledger_grow(c->unsettled, c->unsettled_count, sizeof(*c->unsettled));
	c->unsettled[c->unsettled_count++] = (struct unsettled_email){ email, email_signature(c, email) };
	if (!t->is_unsettled)
		count_thread(c, e->thread, UINT32_MAX);
	t->is_unsettled = true;
}

static uint32_t link_copy(struct ledger_content *c, struct ledger_copy new)
{
	struct ledger *l = &c->l;
	struct ledger_email *e = &l->emails[new.email];
	uint32_t copy = c->free_copies;

	unsettle_email(c, new.email);
	if (copy != 0) {
		c->free_copies = l->copies[copy].next;
	} else {
		l->copies = ledger_grow(l->copies, l->copy_count, sizeof(*l->copies));
		copy = l->copy_count++;
	}
	new.next = e->copies;
	l->copies[copy] = new;
	if (new.next != 0)
		l->copies[new.next].previous = copy;
	else
		l->threads[e->thread].size++;
	e->copies = copy;
	return copy;
}

static void unlink_copy(struct ledger_content *c, uint32_t copy)
{
	struct ledger *l = &c->l;
	const struct ledger_copy old = l->copies[copy];
	struct ledger_email *e = &l->emails[old.email];

	unsettle_email(c, old.email);
	if (old.next != 0)
		l->copies[old.next].previous = old.previous;
	*(old.previous != 0 ? &l->copies[old.previous].next : &e->copies) = old.next;
	l->threads[e->thread].size -= e->copies == 0;
	l->copies[copy] = (struct ledger_copy){ .next = c->free_copies };
	c->free_copies = copy;
}

static struct ledger_slot *make_slot(struct ledger_folder *f, uint32_t uid)
{
	const size_t at = seek_slot(f, uid);

	if (at < f->slot_count && f->slots[at].uid == uid)
		return &f->slots[at];
	if (f->slot_count == f->slot_cap) {
		f->slot_cap += f->slot_cap / 2 + 8;
		f->slots = must_realloc(f->slots, f->slot_cap, sizeof(*f->slots));
	}
	memmove(f->slots + at + 1, f->slots + at, (f->slot_count++ - at) * sizeof(*f->slots));
	f->slots[at] = (struct ledger_slot){ uid, 0 };
	f->unused_slots++;
	return &f->slots[at];
}

static void drop_unused_slots(struct ledger_folder *f)
{
	size_t kept = 0;

	for (size_t i = 0; i < f->slot_count; i++) {
		if (f->slots[i].copy != 0)
			f->slots[kept++] = f->slots[i];
	}
	f->slot_count = kept;
	f->unused_slots = 0;
}

void ledger_put_copy(struct ledger_content *c, uint32_t folder, uint32_t uid, uint32_t email, uint32_t keywords)
{
	struct ledger_folder *f = &c->l.folders[folder];
	struct ledger_slot *slot = make_slot(f, uid);

	if (slot->copy != 0) {
		unlink_copy(c, slot->copy);
		slot->copy = 0;
		f->unused_slots++;
	}
	if (email != 0) {
		slot->copy = link_copy(c, (struct ledger_copy){
						  .folder = folder, .uid = uid, .keywords = keywords, .email = email });
		f->unused_slots--;
	} else if (f->unused_slots > f->slot_count / 2) {
		drop_unused_slots(f);
	}
}

static void place_in_thread(struct ledger *l, uint32_t email, bool is_live)
{
	struct ledger_email *e = &l->emails[email];
	uint32_t *link = &l->threads[e->thread].emails;

	while (*link != 0 && *link != email && (!is_live || compare_arrival(link, &email, l) < 0))
		link = &l->emails[*link].next_in_thread;
	if (is_live) {
		e->next_in_thread = *link;
		*link = email;
	} else {
		*link = e->next_in_thread;
		e->next_in_thread = 0;
	}
	l->threads[e->thread].has_new_members = true;
}

/* Returns whether the email is new. */
static bool settle_email(struct ledger_content *c, const struct unsettled_email *before, bool stamps)
{
	struct ledger_email *e = &c->l.emails[before->email];
	const bool was_live = before->signature != 0, is_live = e->copies != 0;

	e->is_unsettled = false;
	e->keywords = ledger_unite_keywords(c, e->copies);
	if (is_live != was_live) {
		c->live_emails += is_live ? 1 : UINT32_MAX;
		place_in_thread(&c->l, before->email, is_live);
		place_by_arrival(c, before->email, is_live);
	}
	if (stamps && email_signature(c, before->email) != before->signature)
		ledger_touch(c, LEDGER_TYPE_EMAIL, before->email, is_live);
	return is_live && !was_live;
}

static void settle_thread(struct ledger_content *c, uint32_t thread, bool stamps)
{
	struct ledger_thread *t = &c->l.threads[thread];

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

	if (c->unsettled_count > MAX_PLACED_EMAILS || c->arrival_count + c->unsettled_count > c->arrival_cap) {
		free(c->by_arrival);
		c->by_arrival = NULL;
	}
	for (size_t i = 0; i < c->unsettled_count; i++)
		has_new_mail |= settle_email(c, &c->unsettled[i], stamps);
	for (size_t i = 0; i < c->unsettled_count; i++)
		settle_thread(c, c->l.emails[c->unsettled[i].email].thread, stamps);
	if (stamps && has_new_mail)
		ledger_touch_type(c, LEDGER_TYPE_DELIVERY);
	free(c->unsettled);
	c->unsettled = NULL;
	c->unsettled_count = 0;
}
