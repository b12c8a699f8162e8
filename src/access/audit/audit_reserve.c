/* audit_reserve.c - "audit/RING/reserve/SHARE" is a reserve's counter, and its slots are below that name. */
#include "audit_reserve.h"

#include <inttypes.h>
#include <stdlib.h>

#include "arena_grow.h"

#define OPERATOR_RESERVE 10000 /* entries of each ring */
#define DOMAIN_RESERVE 200

struct reserved_entry {
	uint64_t number;
	struct bytes slot;
};

struct reserve_listing {
	uint64_t before;
	struct arena arena;
	struct reserved_entry *entries;
	size_t count, capacity;
};

void audit_reserve_add(struct registry_txn *t, char ring, const char *domain, const json_t *entry)
{
	struct buffer name = { 0 };
	json_t *counter, *slot;
	uint64_t number;

	buffer_addf(&name, "%c/reserve/%s%s", ring, domain != NULL ? "@" : "", domain != NULL ? domain : "operator");
	counter = registry_edit(t, AUDIT_RECORDS, buffer_bytes(&name));
	number = json_get_number(counter, "last") + 1;
	registry_set_number(counter, "last", number);
	buffer_addf(&name, "/%04" PRIu64, number % (domain != NULL ? DOMAIN_RESERVE : OPERATOR_RESERVE));
	slot = registry_edit(t, AUDIT_RECORDS, buffer_bytes(&name));
	(void)json_object_clear(slot);
	(void)json_object_update_new(slot, json_deep_copy(entry));
	/* These can be large, and serve only jobs and repeated requests. */
	(void)json_object_del(slot, "result");
	(void)json_array_clear(json_object_get(slot, "output"));
	buffer_fini(&name);
}

static bool collect_reserved(void *arg, struct bytes slot, const json_t *record)
{
	struct reserve_listing *l = arg;
	const struct bytes id = bytes_of(json_get_text(record, "id"));
	const bool has_letter = id.n > 0 && id.p[0] == slot.p[0];
	uint64_t number;

	if (bytes_to_u64(bytes_from(id, has_letter ? 1 : 0), INT64_MAX, &number) && number < l->before) {
		l->entries = arena_grow(&l->arena, l->entries, l->count, &l->capacity, sizeof(*l->entries));
		l->entries[l->count++] = (struct reserved_entry){ number, arena_copy(&l->arena, slot) };
	}
	return true;
}

static int compare_newest_first(const void *a, const void *b)
{
	const struct reserved_entry *first = a, *second = b;

	return (first->number < second->number) - (first->number > second->number);
}

void audit_reserve_each(struct registry_txn *t, char ring, const char *domain, uint64_t before, audit_reserve_fn *fn,
                        void *arg)
{
	struct reserve_listing l = { .before = before };
	const char *prefix = domain != NULL ? arena_printf(&l.arena, "%c/reserve/@%s/", ring, domain)
	                                    : arena_printf(&l.arena, "%c/reserve/", ring);

	registry_list(t, AUDIT_RECORDS, bytes_of(prefix), BYTES_NONE, collect_reserved, &l);
	if (l.count > 0)
		qsort(l.entries, l.count, sizeof(*l.entries), compare_newest_first);
	for (size_t i = 0; i < l.count && fn(arg, registry_peek(t, AUDIT_RECORDS, l.entries[i].slot)); i++)
		continue;
	arena_fini(&l.arena);
}
