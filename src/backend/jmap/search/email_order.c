/* email_order.c - keeps the sorted results of a query with the ledger, so that a further page needs no sorting.
 *
 * The ledger's history says which emails have changed since the list was made. Those are taken out, and put back if
 * they match. Their places are found by a search that needs the facts of only a few hundred others. After many changes,
 * and for filters with texts, whose answers depend on the search index, the results are sorted again. */
#include "email_search.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"

#define MAX_FOLLOWED_CHANGES 4096
#define MAX_INSERTED_EMAILS 128
#define COARSE_STRIDE 256

enum order_mark { ORDER_UNCHANGED, ORDER_LEAVES, ORDER_STAYS_OR_ENTERS, ORDER_MOVES };

struct order_update {
	struct email_search *search;
	uint8_t *marks;              /* enum order_mark, by email */
	struct number_list matching; /* the changed emails that match; later, those that have to be inserted */
	struct ledger_listed *at;    /* the new list */
	size_t count;
};

struct ledger_list *email_order_find(struct email_search *s)
{
	const struct call *c = s->call;
	struct buffer name = { 0 };
	struct ledger_list *list;

	/* A creation id in the filter could name another mailbox in the next request. */
	if (s->search_count > 0 || json_object_size(c->head.created_ids) > 0)
		return NULL;
	jmap_json_write(&name, json_object_get(c->head.arguments, "sort"));
	if (s->query.filter != NULL)
		jmap_json_write(&name, s->query.filter);
	list = ledger_kept_list(s->ledger, buffer_bytes(&name));
	buffer_fini(&name);
	return list;
}

void email_order_keep(struct email_search *s, struct ledger_list *list)
{
	list->count = s->results.count;
	list->at = must_realloc(list->at, list->count + 1, sizeof(*list->at));
	for (size_t i = 0; i < list->count; i++)
		list->at[i] = (struct ledger_listed){ s->results.at[i],
			                              ledger_email(s->ledger, s->results.at[i])->thread };
	ledger_state(s->ledger, LEDGER_EMAIL, list->state);
}

static void mark_changed_email(struct order_update *u, uint32_t email, bool may_move)
{
	if (u->marks[email] != ORDER_UNCHANGED)
		return;
	u->marks[email] = ORDER_LEAVES;
	if (ledger_email(u->search->ledger, email)->stamp.is_live && email_match(u->search, email) == FILTER_PASSES) {
		u->marks[email] = may_move ? ORDER_MOVES : ORDER_STAYS_OR_ENTERS;
		number_list_add(&u->matching, email);
	}
}

static void mark_changed_emails(struct order_update *u, const struct ledger_changes *changes)
{
	const struct email_search *s = u->search;
	const struct ledger *l = s->ledger;
	bool is_by_keyword = false;

	for (size_t i = 0; i < s->query.sort_count; i++)
		is_by_keyword |= s->sort[i].by == ORDER_BY_CONDITION;
	/* An email that was destroyed and has come back may have another time of arrival. */
	for (size_t i = 0; i < changes->count; i++)
		mark_changed_email(u, changes->at[i].index, is_by_keyword || changes->at[i].kind == LEDGER_CREATED);
	for (size_t i = 0; s->uses_threads && i < changes->count; i++) {
		const struct ledger_thread *t = ledger_thread(l, ledger_email(l, changes->at[i].index)->thread);

		for (uint32_t email = t->emails; email != 0; email = ledger_email(l, email)->next_in_thread)
			mark_changed_email(u, email, is_by_keyword);
	}
}

static void copy_staying_emails(struct order_update *u, const struct ledger_list *old)
{
	struct ledger_listed *at = must_realloc(NULL, old->count + MAX_INSERTED_EMAILS, sizeof(*at));
	size_t count = 0, entering = 0;

	for (size_t i = 0; i < old->count; i++) {
		uint8_t *mark = &u->marks[old->at[i].email];

		if (*mark == ORDER_STAYS_OR_ENTERS)
			*mark = ORDER_UNCHANGED;
		if (*mark == ORDER_UNCHANGED)
			at[count++] = old->at[i];
	}
	u->at = at;
	u->count = count;
	for (size_t i = 0; i < u->matching.count; i++) {
		if (u->marks[u->matching.at[i]] != ORDER_UNCHANGED)
			u->matching.at[entering++] = u->matching.at[i];
	}
	u->matching.count = entering;
}

/* The place of EMAIL is in *LOW..*HIGH. Narrow that down by comparing it with every STRIDE-th email there, or else note
 * the facts that this needs and return false. */
static bool narrow_email_place(struct order_update *u, uint32_t email, size_t stride, size_t *low, size_t *high)
{
	bool has_facts = email_sort_has_facts(u->search, email);

	for (size_t i = *low + stride - 1; i < *high; i += stride)
		has_facts &= email_sort_has_facts(u->search, u->at[i].email);
	while (has_facts && *high - *low >= stride) {
		const size_t middle = *low + (*high - *low) / stride / 2 * stride + stride - 1;

		if (email_sort_compare(u->search, u->at[middle].email, email) < 0)
			*low = middle + 1;
		else
			*high = middle;
	}
	return has_facts;
}

/* For qsort_r(). */
static int compare_entering_emails(const void *a, const void *b, void *search)
{
	return email_sort_compare(search, *(const uint32_t *)a, *(const uint32_t *)b);
}

static void insert_entering_emails(struct order_update *u)
{
	struct email_search *s = u->search;
	const struct number_list *entering = &u->matching;
	size_t places[MAX_INSERTED_EMAILS] = { 0 }, end = u->count;

	for (size_t i = 0; i < entering->count; i++)
		(void)email_sort_has_facts(s, entering->at[i]);
	if (s->lacking == 0 && entering->count > 1)
		qsort_r(entering->at, entering->count, sizeof(*entering->at), compare_entering_emails, s);
	for (size_t i = 0; i < entering->count; i++) {
		size_t high = u->count;

		if (!narrow_email_place(u, entering->at[i], COARSE_STRIDE, &places[i], &high))
			return;
		(void)narrow_email_place(u, entering->at[i], 1, &places[i], &high);
	}
	for (size_t i = entering->count; s->lacking == 0 && i-- > 0 && places[i] <= end; end = places[i]) {
		memmove(u->at + places[i] + i + 1, u->at + places[i], (end - places[i]) * sizeof(*u->at));
		u->at[places[i] + i] = (struct ledger_listed){ entering->at[i],
			                                       ledger_email(s->ledger, entering->at[i])->thread };
		u->count++;
	}
}

bool email_order_update(struct email_search *s, struct ledger_list *list)
{
	struct order_update u = { .search = s };
	struct ledger_changes changes;
	bool is_cheap;

	if (!ledger_changes(s->ledger, LEDGER_EMAIL, bytes_of(list->state), MAX_FOLLOWED_CHANGES, &s->arena,
	                    &changes) ||
	    changes.has_more)
		return false;
	if (changes.count == 0)
		return true;
	u.marks = arena_array(&s->arena, s->ledger->email_count, sizeof(*u.marks));
	mark_changed_emails(&u, &changes);
	copy_staying_emails(&u, list);
	is_cheap = u.matching.count <= MAX_INSERTED_EMAILS;
	if (is_cheap)
		insert_entering_emails(&u);
	if (is_cheap && s->lacking == 0 && !s->ledger->pages.is_lost) {
		free(list->at);
		list->at = u.at;
		list->count = u.count;
		memcpy(list->state, changes.state, sizeof(list->state));
	} else {
		free(u.at);
	}
	free(u.matching.at);
	return is_cheap;
}
