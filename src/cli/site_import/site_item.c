/* site_item.c - compares items with their source, and writes those that differ in batches. Each update compares again,
 * so a concurrent change in Roost stays too. A dry run decides each update, and then abandons it. */
#include "site_item.h"

#include <stdlib.h>
#include <string.h>

#include "account_rules.h"
#include "address.h"
#include "import_record.h"

#define MAX_ITEM_STEPS 3 /* updates for one item */

/* A source seems incomplete if it has lost more items than both of these. */
#define MAX_USUAL_REMOVALS 3
#define MAX_USUAL_REMOVALS_PERCENT 10

static const char *mark_name(struct site_import *run, const struct site_kind *kind, struct bytes name)
{
	return arena_printf(run->arena, "%s/%s", kind->tag, site_hash(run->arena, name));
}

struct site_item *site_item_new(struct site_import *run, const struct site_kind *kind, struct site_origin origin,
                                const char *name)
{
	struct site_item *item = arena_alloc(run->arena, sizeof(*item));

	*item = (struct site_item){ .run = run,
		                    .kind = kind,
		                    .origin = origin,
		                    .name = name,
		                    .label = name,
		                    .mark = mark_name(run, kind, bytes_of(name)) };
	(void)map_put(run->claimed, bytes_of(item->mark), item);
	return item;
}

static size_t batch_size(const struct site_list *list, size_t first)
{
	return list->count - first < REGISTRY_REMOTE_MAX_UPDATES ? list->count - first : REGISTRY_REMOTE_MAX_UPDATES;
}

bool site_run_for_each(struct site_import *run, registry_update_fn *fn, const struct site_list *args, struct fault *why)
{
	for (size_t i = 0; i < args->count; i += REGISTRY_REMOTE_MAX_UPDATES) {
		if (!registry_remote_run_all(run->registry, fn, args->at + i, batch_size(args, i), why))
			return false;
	}
	return true;
}

/* Comparing. */

/* The result belongs to T. */
static const char *digest_in_txn(struct registry_txn *t, struct bytes value)
{
	struct arena scratch = { 0 };
	const char *digest = registry_copy(t, bytes_of(site_hash(&scratch, value)));

	arena_fini(&scratch);
	return digest;
}

static const char *present_digest(const struct site_item *item, struct registry_txn *t)
{
	struct buffer value = { 0 };

	if (item->name != NULL)
		item->kind->describe(item, t, &value);
	return digest_in_txn(t, bytes_of(registry_adopt(t, &value)));
}

static const char *source_id(const struct site_item *item)
{
	return item->origin.source != NULL ? item->origin.source->id : "";
}

/* Whether a switched user forwards to the alias ITEM, which was made for that. */
static bool serves_switched_user(const struct site_item *item, struct registry_txn *t)
{
	const struct bytes name = bytes_of(item->name), local = address_split(name).local;
	const struct bytes suffix = BYTES_LIT(FORWARDING_ALIAS);
	struct buffer address = { 0 };
	struct account user;

	if (item->kind->is_of_account || !bytes_ends(local, suffix))
		return false;
	buffer_add(&address, bytes_sub(local, 0, local.n - suffix.n));
	buffer_add(&address, bytes_from(name, local.n));
	if (!address_account(t, item->run->config, bytes_of(registry_adopt(t, &address)), &user))
		return false;
	if (!import_record_has_switch(&user))
		return false;
	return forwarding_from_record(registry_get(t, RULES_RECORDS, bytes_of(user.id))).count > 0;
}

/* NULL: the source decides. */
static const char *reason_to_keep(const struct site_item *item, struct registry_txn *t, const char *present,
                                  const char *stored)
{
	if (item->kind->is_of_account && import_record_is_switched(t, item->name))
		return "it differs from the source, but the user is switched";
	if (present[0] != '\0' && serves_switched_user(item, t))
		return "it differs from the source, but belongs to the forwarding of a switched user";
	if (item->run->overwrites || strcmp(present, stored) == 0)
		return NULL;
	if (!item->is_marked)
		return "it differs from the source, and was not imported";
	if (item->wanted.n == 0)
		return "the source no longer has it, but it was changed in Roost";
	return present[0] == '\0' ? "it was removed in Roost" : "it was changed in Roost";
}

static bool compare_item(void *arg, struct registry_txn *t, struct fault *why)
{
	struct site_item *item = arg;
	const json_t *mark = registry_get(t, SITE_IMPORT_RECORDS, bytes_of(item->mark));
	const char *stored = json_get_text(mark, "digest"), *present;

	item->is_marked = mark != NULL;
	present = present_digest(item, t);
	item->reason = NULL;
	if (strcmp(present, digest_in_txn(t, item->wanted)) == 0) {
		item->outcome = SITE_UNCHANGED;
		item->needs_write = item->is_marked && (strcmp(stored, present) != 0 ||
		                                        strcmp(json_get_text(mark, "source"), source_id(item)) != 0);
		return true;
	}
	item->reason = reason_to_keep(item, t, present, stored);
	item->needs_write = item->reason == NULL;
	item->outcome = !item->needs_write    ? SITE_KEPT
	                : item->wanted.n == 0 ? SITE_REMOVED
	                : present[0] == '\0'  ? SITE_ADDED
	                                      : SITE_CHANGED;
	return true;
}

/* Writing. */

static void refuse_item(struct site_item *item, const struct fault *problem)
{
	item->outcome = SITE_FAILED;
	item->reason = arena_str(item->run->arena, bytes_of(problem->what));
	item->needs_write = false;
}

static void write_mark(struct site_item *item, struct registry_txn *t)
{
	const char *present = present_digest(item, t);
	json_t *mark;

	item->needs_write = strcmp(present, digest_in_txn(t, item->wanted)) != 0;
	if (present[0] == '\0') {
		registry_remove(t, SITE_IMPORT_RECORDS, bytes_of(item->mark));
		return;
	}
	mark = registry_edit(t, SITE_IMPORT_RECORDS, bytes_of(item->mark));
	registry_set_text(mark, "digest", bytes_of(present));
	registry_set_text(mark, "source", bytes_of(source_id(item)));
}

static void note_planned_record(const struct site_item *item, struct registry_txn *t)
{
	struct site_import *run = item->run;
	char *text = json_dumps(registry_peek(t, item->kind->records, bytes_of(item->name)), JSON_COMPACT);

	(void)map_put(run->planned, bytes_of(arena_printf(run->arena, "%s%s", item->kind->records, item->name)),
	              arena_str(run->arena, bytes_of(text)));
	free(text);
}

static bool write_item(void *arg, struct registry_txn *t, struct fault *why)
{
	struct site_item *item = arg;

	if (item->kind->begin != NULL)
		item->kind->begin(t, item->ends_batch);
	(void)compare_item(item, t, why);
	if (item->needs_write && item->outcome != SITE_UNCHANGED && !item->kind->store(item, t, why))
		refuse_item(item, why);
	else if (item->needs_write)
		write_mark(item, t);
	if (item->run->is_dry_run && item->name != NULL && item->outcome != SITE_FAILED && item->kind->decides_delivery)
		note_planned_record(item, t);
	item->is_stopped = !registry_has_failed(t, NULL) && (item->outcome == SITE_FAILED || item->run->is_dry_run);
	if (item->is_stopped)
		return fault_set(why, FAULT_CLIENT, "the update was abandoned");
	return true;
}

/* An item that is in the wanted state was written by a batch that has failed later. */
static bool write_alone(struct site_item *item, struct fault *why)
{
	const enum site_outcome planned = item->outcome;

	item->ends_batch = true;
	item->is_stopped = false;
	for (int step = 0; step < MAX_ITEM_STEPS && item->needs_write && !item->is_stopped; step++) {
		if (!registry_remote_run(item->run->registry, write_item, item, why) && !item->is_stopped)
			return false;
	}
	if (item->reason == NULL)
		item->outcome = planned;
	return true;
}

/* One refused item makes the batch fail. Each item then gets its own update. */
static bool write_batch(struct site_import *run, void *const *items, size_t count, struct fault *why)
{
	struct site_item planned[REGISTRY_REMOTE_MAX_UPDATES];
	bool is_written;

	for (size_t i = 0; i < count; i++) {
		((struct site_item *)items[i])->ends_batch = i + 1 == count;
		planned[i] = *(struct site_item *)items[i];
	}
	is_written = !run->is_dry_run && registry_remote_run_all(run->registry, write_item, items, count, why);
	for (size_t i = 0; i < count; i++) {
		struct site_item *item = items[i];

		if (!is_written)
			*item = planned[i];
		if (!write_alone(item, why))
			return false;
	}
	return true;
}

bool site_items_store(struct site_import *run, const struct site_list *items, struct fault *why)
{
	struct site_list writes = { 0 };

	if (!site_run_for_each(run, compare_item, items, why))
		return false;
	for (size_t i = 0; i < items->count; i++) {
		struct site_item *item = items->at[i];
		struct fault problem;

		if ((item->outcome == SITE_ADDED || item->outcome == SITE_CHANGED) && item->kind->check != NULL &&
		    !item->kind->check(item, &problem))
			refuse_item(item, &problem);
		if (item->needs_write)
			site_list_add(run, &writes, item);
	}
	for (size_t i = 0; i < writes.count; i += REGISTRY_REMOTE_MAX_UPDATES) {
		if (!write_batch(run, writes.at + i, batch_size(&writes, i), why))
			return false;
	}
	for (size_t i = 0; i < items->count; i++) {
		const struct site_item *item = items->at[i];

		if (item->outcome != SITE_UNCHANGED || item->wanted.n > 0)
			site_report(run, item->outcome, item->origin.place,
			            arena_printf(run->arena, "%s %s", item->kind->noun, item->label), "%s",
			            item->reason != NULL ? item->reason : "");
	}
	return true;
}

/* Removing. */

struct removal_search {
	struct site_import *run;
	const struct site_kind *kind;
	struct site_list *items;
	struct map *by_mark;
	struct registry_txn *txn;
};

static bool note_unclaimed_mark(void *arg, struct bytes name, const json_t *mark)
{
	struct removal_search *s = arg;

	for (size_t i = 0; i < s->run->sources.count; i++) {
		struct site_source *source = s->run->sources.at[i];
		struct site_item *item;

		if (source->id[0] == '\0' || strcmp(source->id, json_get_text(mark, "source")) != 0)
			continue;
		source->mark_count++;
		if (map_get(s->run->claimed, name) != NULL)
			break;
		item = arena_alloc(s->run->arena, sizeof(*item));
		*item = (struct site_item){
			.run = s->run, .kind = s->kind, .origin = { "", source }, .mark = arena_str(s->run->arena, name)
		};
		(void)map_put(s->by_mark, name, item);
		site_list_add(s->run, s->items, item);
		break;
	}
	return true;
}

/* A mark has only the hash of its item's name. */
static bool name_unclaimed_mark(void *arg, struct bytes name, const json_t *record)
{
	struct removal_search *s = arg;
	struct site_item *item = map_get(s->by_mark, bytes_of(mark_name(s->run, s->kind, name)));

	if (item == NULL)
		return true;
	item->label = item->name = arena_str(s->run->arena, name);
	if (s->kind->is_of_account)
		item->label = arena_str(s->run->arena,
		                        json_get_bytes(registry_peek(s->txn, ACCOUNT_RECORDS, name), "name"));
	return true;
}

static bool search_removed(void *arg, struct registry_txn *t, struct fault *why)
{
	struct removal_search *s = arg;

	s->txn = t;
	registry_list(t, SITE_IMPORT_RECORDS, bytes_of(arena_printf(s->run->arena, "%s/", s->kind->tag)), BYTES_NONE,
	              note_unclaimed_mark, s);
	if (s->by_mark->n > 0)
		registry_list(t, s->kind->records, BYTES_NONE, BYTES_NONE, name_unclaimed_mark, s);
	return true;
}

bool site_items_find_removed(struct site_import *run, const struct site_kind *kind, struct site_list *items,
                             struct fault *why)
{
	struct removal_search s = { .run = run, .kind = kind, .items = items, .by_mark = site_map_new(run) };

	return run->sources.count == 0 || registry_remote_run(run->registry, search_removed, &s, why);
}

static bool check_source_is_complete(struct site_import *run, const struct site_source *source,
                                     const struct site_list *items)
{
	size_t count = 0;

	for (size_t i = 0; i < items->count; i++) {
		const struct site_item *item = items->at[i];

		count += item->origin.source == source && item->outcome == SITE_REMOVED;
	}
	if (source->ends_in_line
	            ? count == 0
	            : count <= MAX_USUAL_REMOVALS || count * 100 <= source->mark_count * MAX_USUAL_REMOVALS_PERCENT)
		return true;
	site_report(run, SITE_FAILED, "", source->label,
	            "it lacks %zu of its %zu imported entries%s, so no alias or forwarding is changed; if it is "
	            "complete, add --allow-removals",
	            count, source->mark_count, source->ends_in_line ? " and ends within a line" : "");
	return false;
}

bool site_items_check_removed(struct site_import *run, const struct site_list *items, bool *is_safe_r,
                              struct fault *why)
{
	*is_safe_r = true;
	if (run->allows_removals)
		return true;
	if (!site_run_for_each(run, compare_item, items, why))
		return false;
	for (size_t i = 0; i < run->sources.count; i++)
		*is_safe_r &= check_source_is_complete(run, run->sources.at[i], items);
	return true;
}

bool site_items_remove(struct site_import *run, const struct site_list *items, struct fault *why)
{
	struct site_list removals = { 0 };

	for (size_t i = 0; i < items->count; i++) {
		struct site_item *item = items->at[i];

		if (item->origin.source->has_target)
			site_list_add(run, &removals, item);
		else if (item->name != NULL)
			site_report(run, SITE_FAILED, "",
			            arena_printf(run->arena, "%s %s", item->kind->noun, item->label),
			            "it is not removed, because its source has no usable entry");
	}
	return site_items_store(run, &removals, why);
}
