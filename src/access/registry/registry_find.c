/* registry_find.c - asks the index of a transaction's source, and reads all records of the kind if it has none. */
#include "registry_find.h"

#include <stdlib.h>

#include "arena_grow.h"
#include "order.h"
#include "registry_source.h"

struct found_records {
	const char *kind;
	registry_raw_fn *fn;
	void *arg;
};

static bool pass_found_line(void *arg, const struct registry_line *line)
{
	const struct found_records *f = arg;
	const struct bytes kind = bytes_of(f->kind);

	return !bytes_starts(line->key, kind) || f->fn(f->arg, bytes_from(line->key, kind.n), line->value);
}

static bool find_in_index(struct registry_txn *t, const struct registry_query *q, registry_raw_fn *fn, void *arg)
{
	struct found_records f = { q->kind, fn, arg };

	return registry_txn_look_up(t, &(struct index_lookup){ .query = q, .fn = pass_found_line, .arg = &f });
}

void registry_find(struct registry_txn *t, const struct registry_query *q, registry_raw_fn *fn, void *arg)
{
	if (!find_in_index(t, q, fn, arg))
		registry_list_raw(t, q->kind, BYTES_NONE, BYTES_NONE, fn, arg);
}

bool registry_page(struct registry_txn *t, struct registry_page *page, registry_raw_fn *fn, void *arg)
{
	struct found_records f = { page->kind, fn, arg };

	return registry_txn_look_up(t, &(struct index_lookup){ .page = page, .fn = pass_found_line, .arg = &f });
}

struct sorted_records {
	struct arena arena;
	struct bytes after;
	struct sorted_record {
		struct bytes name, value;
	} * at;
	size_t count, capacity;
};

static bool keep_for_sorting(void *arg, struct bytes name, struct bytes record)
{
	struct sorted_records *s = arg;

	if (bytes_compare(name, s->after) > 0) {
		s->at = arena_grow(&s->arena, s->at, s->count, &s->capacity, sizeof(*s->at));
		s->at[s->count++] = (struct sorted_record){ arena_copy(&s->arena, name),
			                                    arena_copy(&s->arena, record) };
	}
	return true;
}

void registry_find_sorted(struct registry_txn *t, const struct registry_query *q, struct bytes after,
                          registry_list_fn *fn, void *arg)
{
	struct sorted_records s = { .after = after };
	bool continues = true;

	if (!find_in_index(t, q, keep_for_sorting, &s))
		registry_list_all(t, q->kind, BYTES_NONE, after, fn, arg);
	if (s.count > 1)
		qsort(s.at, s.count, sizeof(*s.at), order_bytes);
	for (size_t i = 0; continues && i < s.count; i++) {
		json_t *record = json_loadb((const char *)s.at[i].value.p, s.at[i].value.n, 0, NULL);

		if (record == NULL)
			(void)registry_peek(t, q->kind, s.at[i].name); /* this marks T with the damage */
		continues = record != NULL && fn(arg, s.at[i].name, record);
		json_decref(record);
	}
	arena_fini(&s.arena);
}

struct found_batch {
	struct buffer *batch;
	size_t max;
};

static bool export_found_line(void *arg, const struct registry_line *line)
{
	const struct found_batch *b = arg;

	registry_batch_add(b->batch, line);
	return b->batch->n < b->max;
}

bool registry_export_found(struct registry_txn *t, const struct registry_query *q, uint64_t *position, size_t max,
                           struct buffer *batch)
{
	struct found_batch b = { batch, max };
	struct index_lookup l = { .query = q, .position = *position, .fn = export_found_line, .arg = &b };
	const bool has_index = registry_txn_look_up(t, &l);

	*position = l.position;
	return has_index;
}
