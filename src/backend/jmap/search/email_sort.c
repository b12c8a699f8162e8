/* email_sort.c - the comparators of RFC 8621 section 4.4.2. The results are sorted by one number for each, from the
 * last comparator to the first, and each sort keeps the order of equal ones. */
#include "email_search.h"

#include <stdlib.h>
#include <string.h>

#include "radix.h"

static const struct email_sort_property {
	const char *name;
	struct email_comparator model;
} email_sort_properties[] = {
	{ "receivedAt", { .by = ORDER_BY_ARRIVAL } },
	{ "size", { .by = ORDER_BY_SIZE } },
	{ "from", { .by = ORDER_BY_FACT, .fact = FACT_FROM } },
	{ "to", { .by = ORDER_BY_FACT, .fact = FACT_TO } },
	{ "subject", { .by = ORDER_BY_FACT, .fact = FACT_SUBJECT } },
	{ "sentAt", { .by = ORDER_BY_FACT, .fact = FACT_SENT } },
	{ "hasKeyword", { .by = ORDER_BY_CONDITION, .condition.test = FILTER_HAS_KEYWORD } },
	{ "allInThreadHaveKeyword", { .by = ORDER_BY_CONDITION, .condition.test = FILTER_ALL_IN_THREAD } },
	{ "someInThreadHaveKeyword", { .by = ORDER_BY_CONDITION, .condition.test = FILTER_SOME_IN_THREAD } },
};

static bool compares_texts(const struct email_comparator *by)
{
	return by->by == ORDER_BY_FACT && by->fact != FACT_SENT;
}

static bool read_email_comparator(struct email_search *s, const struct jmap_comparator *given,
                                  struct email_comparator *to)
{
	for (size_t i = 0; i < sizeof(email_sort_properties) / sizeof(email_sort_properties[0]); i++) {
		if (!bytes_equal_str(given->property, email_sort_properties[i].name))
			continue;
		*to = email_sort_properties[i].model;
		to->is_ascending = given->is_ascending;
		if (compares_texts(to) && given->collation != JMAP_UNICODE_CASEMAP)
			return call_fail(s->call, "unsupportedSort", "emails can only be sorted with the collation %s",
			                 jmap_collation_names[JMAP_UNICODE_CASEMAP]);
		return to->by != ORDER_BY_CONDITION ||
		       email_keyword_read(s, "keyword", json_object_get(given->given, "keyword"), to->condition.test,
		                          &to->condition);
	}
	return call_fail(s->call, "unsupportedSort", "emails cannot be sorted by \"%.*s\"",
	                 BYTES_FMT(bytes_sub(given->property, 0, 64)));
}

bool email_sort_read(struct email_search *s)
{
	for (size_t i = 0; i < s->query.sort_count; i++) {
		if (!read_email_comparator(s, &s->query.sort[i], &s->sort[i]))
			return false;
	}
	return true;
}

bool email_sort_has_facts(struct email_search *s, uint32_t email)
{
	uint32_t needed = 0;

	for (size_t i = 0; i < s->query.sort_count; i++)
		needed |= s->sort[i].by == ORDER_BY_FACT ? 1u << s->sort[i].fact : 0;
	needed &= ~email_facts_of(s, email)->known;
	email_facts_want(s, email, needed);
	return needed == 0;
}

/* For qsort_r(). The items' values are emails, by which VALUES is indexed. */
static int compare_sort_values(const void *x, const void *y, void *values)
{
	const struct email_sort_value *a = (struct email_sort_value *)values + ((const struct radix_item *)x)->value;
	const struct email_sort_value *b = (struct email_sort_value *)values + ((const struct radix_item *)y)->value;

	if (a->column != b->column)
		return column_compare(a->column, a->row, b->column, b->row);
	return (a->column->ranks[a->row] > b->column->ranks[b->row]) -
	       (a->column->ranks[a->row] < b->column->ranks[b->row]);
}

/* A column has ranks, but those of several columns cannot be compared. */
static void rank_by_text(struct email_search *s, unsigned fact, struct radix_item *items, struct radix_item *spare)
{
	struct email_sort_value *values = s->values[fact];
	const size_t count = s->results.count;
	bool has_one_column = true;
	uint64_t rank = 0;

	for (size_t i = 0; i < count; i++) {
		const struct email_sort_value *v = &values[items[i].value];

		items[i].key = v->column->ranks[v->row];
		has_one_column = has_one_column && v->column == values[items[0].value].column;
		spare[i] = (struct radix_item){ i, items[i].value };
	}
	if (has_one_column)
		return;
	qsort_r(spare, count, sizeof(*spare), compare_sort_values, values);
	for (size_t i = 0; i < count; i++) {
		rank += i > 0 && compare_sort_values(&spare[i - 1], &spare[i], values) != 0;
		items[spare[i].key].key = rank;
	}
}

/* In place of a missing date the column has the internal date, which can differ between the copies of an email. */
static int64_t email_sent_at(const struct email_search *s, uint32_t email)
{
	const struct email_sort_value *v = &s->values[FACT_SENT][email];

	return v->column->marks[v->row] != 0 ? ledger_email(s->ledger, email)->received : v->column->numbers[v->row];
}

/* BY does not compare texts. */
static uint64_t email_sort_key(struct email_search *s, struct email_comparator *by, uint32_t email)
{
	const struct ledger_email *e = ledger_email(s->ledger, email);

	if (by->by == ORDER_BY_CONDITION)
		return email_meets(s, &by->condition, email);
	if (by->by == ORDER_BY_SIZE)
		return e->size;
	return (uint64_t)(by->by == ORDER_BY_FACT ? email_sent_at(s, email) : e->received) ^ 1ull << 63;
}

static int compare_emails_by(struct email_search *s, struct email_comparator *by, uint32_t a, uint32_t b)
{
	struct radix_item x = { .value = by->is_ascending ? a : b }, y = { .value = by->is_ascending ? b : a };

	if (compares_texts(by))
		return compare_sort_values(&x, &y, s->values[by->fact]);
	x.key = email_sort_key(s, by, x.value);
	y.key = email_sort_key(s, by, y.value);
	return (x.key > y.key) - (x.key < y.key);
}

int email_sort_compare(struct email_search *s, uint32_t a, uint32_t b)
{
	struct email_comparator newest_first = { .by = ORDER_BY_ARRIVAL };
	int order = 0;

	for (size_t i = 0; order == 0 && i <= s->query.sort_count; i++)
		order = compare_emails_by(s, i < s->query.sort_count ? &s->sort[i] : &newest_first, a, b);
	return order != 0 ? order : strcmp(ledger_email(s->ledger, b)->id, ledger_email(s->ledger, a)->id);
}

/* Whether an earlier comparator has the same fact, so that BY can decide nothing. */
static bool repeats_sort_fact(const struct email_search *s, const struct email_comparator *by)
{
	for (const struct email_comparator *earlier = s->sort; by->by == ORDER_BY_FACT && earlier < by; earlier++) {
		if (earlier->by == ORDER_BY_FACT && earlier->fact == by->fact)
			return true;
	}
	return false;
}

void email_sort(struct email_search *s)
{
	const size_t count = s->results.count;
	struct radix_item *items, *spare;

	if (count < 2)
		return;
	for (size_t i = 0; i < count; i++)
		(void)email_sort_has_facts(s, s->results.at[i]);
	if (s->lacking > 0)
		return;
	items = arena_array(&s->arena, 2 * count, sizeof(*items));
	spare = items + count;
	for (size_t i = 0; i < count; i++)
		items[i].value = s->results.at[i];
	for (size_t left = s->query.sort_count; left > 0; left--) {
		struct email_comparator *by = &s->sort[left - 1];

		if (repeats_sort_fact(s, by))
			continue;
		if (compares_texts(by))
			rank_by_text(s, by->fact, items, spare);
		for (size_t i = 0; i < count; i++) {
			const uint64_t key = compares_texts(by) ? items[i].key : email_sort_key(s, by, items[i].value);

			items[i].key = by->is_ascending ? key : ~key;
		}
		radix_sort(items, spare, count);
	}
	for (size_t i = 0; i < count; i++)
		s->results.at[i] = items[i].value;
}
