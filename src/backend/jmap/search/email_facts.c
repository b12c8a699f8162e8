/* email_facts.c - obtains the facts that a pass lacks, and keeps them for the next.
 *
 * A fact is looked up in one copy of its email, and mail can be moved meanwhile. A UID is never used again, so the
 * answer is valid if that copy still exists afterwards. Otherwise the next pass asks for the fact again. */
#include "email_search.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "message_reader.h"
#include "radix.h"

/* An open ledger delays the user's other calls, and a lookup may wait for the archive or a converter. But mail that
 * arrives or moves while it is closed needs another pass. So it stays open for a few remaining facts, and for all from
 * FIRST_OPEN_PASS on. */
#define MAX_FACTS_WHILE_OPEN 16
#define FIRST_OPEN_PASS 10
#define MAX_SEARCH_PASSES 32

#define PREFETCHED_EMAILS 32 /* the processor does not foresee the next page of a ledger */

const struct email_facts *email_facts_of(const struct email_search *s, uint32_t email)
{
	static const struct email_facts none;

	return email < s->fact_count ? &s->facts[email] : &none;
}

void email_facts_want(struct email_search *s, uint32_t email, uint32_t facts)
{
	for (; facts != 0; facts &= facts - 1) {
		number_list_add(&s->wanted[__builtin_ctz(facts)], email);
		s->lacking++;
	}
}

/* ITEMS have the folder and the UID as their key. Makes a lookup for those of the first folder. */
static struct email_lookup *new_email_lookup(struct email_search *s, const struct radix_item *items, size_t count)
{
	const struct ledger_folder *folder = &s->ledger->folders[items[0].key >> 32];
	struct arena *a = &s->call->task.arena;
	struct email_lookup *l = arena_zalloc(a, sizeof(*l));
	size_t end = 1;

	while (end < count && items[end].key >> 32 == items[0].key >> 32)
		end++;
	l->mailbox = (struct query_mailbox){ folder->handle.id, folder->handle.rights };
	l->folder_id = arena_copy(a, bytes_of(folder->id));
	l->uids = arena_array(a, end, sizeof(*l->uids));
	l->values = arena_array(a, end, sizeof(*l->values));
	for (; l->count < end; l->count++)
		l->uids[l->count] = (uint32_t)items[l->count].key;
	return l;
}

/* Fill ITEMS, which has room for twice as many, with the sorted folders and UIDs of WANTED. The newest emails are
 * usually wanted first, and then reversing them is enough. */
static void locate_wanted_emails(const struct ledger *l, const struct number_list *wanted, struct radix_item *items)
{
	const size_t count = wanted->count;
	bool is_sorted = true;

	for (size_t i = 0; i < count; i++) {
		const size_t from = count - 1 - i;
		const struct ledger_copy *copy = ledger_copy(l, ledger_email(l, wanted->at[from])->copies);

		if (from >= PREFETCHED_EMAILS)
			__builtin_prefetch(&ledger_email(l, wanted->at[from - PREFETCHED_EMAILS])->copies);
		items[i] = (struct radix_item){ (uint64_t)copy->folder << 32 | copy->uid, 0 };
		is_sorted &= i == 0 || items[i - 1].key <= items[i].key;
	}
	if (!is_sorted)
		radix_sort(items, items + count, count);
}

/* Add a lookup of FACT to LIST for each folder. */
static void plan_lookups(struct email_search *s, unsigned fact, struct email_lookup **list)
{
	const struct number_list *wanted = &s->wanted[fact];
	struct radix_item *items = must_realloc(NULL, 2 * wanted->count, sizeof(*items));
	size_t count = 0;

	locate_wanted_emails(s->ledger, wanted, items);
	for (size_t i = 0; i < wanted->count; i++) {
		if (count == 0 || items[i].key != items[count - 1].key)
			items[count++] = items[i];
	}
	for (size_t at = 0; at < count && !s->ledger->pages.is_lost; at += (*list)->count) {
		struct email_lookup *l = new_email_lookup(s, items + at, count - at);

		l->fact = fact;
		l->next = *list;
		*list = l;
	}
	free(items);
}

/* Whether the messages of all LOOKUPS are still in the store. */
static bool copies_remain(struct email_search *s, const struct email_lookup *lookups)
{
	struct store_view *v = call_view(s->call);
	bool remain = v != NULL;

	for (const struct email_lookup *l = lookups; remain && l != NULL; l = l->next) {
		struct message_reader reader = { .view = v, .mailbox = l->mailbox.id };
		struct message m;
		struct mailbox mailbox;

		remain = store_view_mailbox_by_id(v, l->mailbox.id, &mailbox, NULL) == STORE_OK &&
		         !names_is_deleted(mailbox.name, NULL, NULL);
		for (size_t i = 0; remain && i < l->count; i++)
			remain = message_reader_get(&reader, l->uids[i], &m);
		message_reader_end(&reader);
	}
	store_view_close(&v);
	return remain;
}

static void make_room_for_facts(struct email_search *s)
{
	const size_t count = s->ledger->email_count;

	if (count <= s->fact_count)
		return;
	s->facts = must_realloc(s->facts, count, sizeof(*s->facts));
	memset(s->facts + s->fact_count, 0, (count - s->fact_count) * sizeof(*s->facts));
	s->fact_count = count;
	for (size_t i = 0; i < s->query.sort_count; i++) {
		struct email_sort_value **values = &s->values[s->sort[i].fact];

		if (s->sort[i].by == ORDER_BY_FACT)
			*values = must_realloc(*values, count, sizeof(**values));
	}
}

static void record_facts(struct email_search *s, const struct email_lookup *l)
{
	const uint32_t folder = ledger_find_folder(s->ledger, l->folder_id), bit = 1u << l->fact;

	if (folder == 0 || s->ledger->folders[folder].handle.id != l->mailbox.id ||
	    (l->fact < SORT_FACTS && l->column == NULL))
		return;
	for (size_t i = 0; i < l->count; i++) {
		const uint32_t email = ledger_email_at(s->ledger, folder, l->uids[i]);
		struct email_facts *facts = &s->facts[email];

		if (email == 0)
			continue;
		facts->known |= bit;
		if (l->fact < SORT_FACTS)
			s->values[l->fact][email] = (struct email_sort_value){ l->column, l->values[i] };
		else if (l->values[i] != 0)
			facts->are_true |= bit;
	}
}

/* If the emails have got other indexes, the earlier lookups are recorded again too. */
static void keep_lookups(struct email_search *s, struct email_lookup *lookups)
{
	const struct email_lookup *recorded = s->lookups;
	struct email_lookup **end = &lookups;

	while (*end != NULL)
		end = &(*end)->next;
	*end = s->lookups;
	s->lookups = lookups;
	if (s->numbering != s->ledger->numbering) {
		s->numbering = s->ledger->numbering;
		s->fact_count = 0;
		recorded = NULL;
	}
	make_room_for_facts(s);
	for (const struct email_lookup *l = lookups; l != recorded; l = l->next)
		record_facts(s, l);
}

bool email_facts_fetch(struct email_search *s)
{
	const bool stays_open = (s->pass > 1 && s->lacking <= MAX_FACTS_WHILE_OPEN) || s->pass >= FIRST_OPEN_PASS;
	struct email_lookup *lookups = NULL;

	if (s->pass == MAX_SEARCH_PASSES)
		return call_unavailable(s->call, CAUSE_CONFLICT,
		                        "the mail is being moved faster than it can be searched");
	for (unsigned fact = 0; fact < EMAIL_FACTS; fact++) {
		if (s->wanted[fact].count > 0)
			plan_lookups(s, fact, &lookups);
	}
	if (!stays_open)
		jmap_close_ledger(s->call);
	for (struct email_lookup *l = lookups; l != NULL; l = l->next) {
		if (!email_lookup_run(s, l))
			return false;
	}
	if (!stays_open || s->ledger->pages.is_lost || !copies_remain(s, lookups))
		s->ledger = jmap_updated_ledger(s->call);
	if (call_has_failed(s->call))
		return false;
	keep_lookups(s, lookups);
	return true;
}
