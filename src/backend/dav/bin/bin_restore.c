/* bin_restore.c - restores one version from the bin, or rewinds a collection to an earlier time.
 *
 * Both make ordinary changes. Clients therefore synchronize them, and whatever they replace goes into the bin, from
 * which another rewind can undo them. A rewind compares the collection with the versions that were current at its time.
 * It works for a few seconds, and the command repeats the call until no difference is left. That also covers a
 * failover. A restored meeting differs from its version, so it is recognized by a hash of that in its `request`.
 */
#include <string.h>

#include "account.h"
#include "clock.h"
#include "dav_bin.h"
#include "itip_event.h"
#include "log.h"
#include "schedule_restore.h"
#include "thread.h"

#define BIN_CALL_MS 3000
#define MAX_NAMED_SKIPS 100

/* The versions of one event or card. */
struct bin_item {
	const struct resource *wanted; /* NULL: it did not exist at the time */
	const struct resource *latest;
};

struct restoration {
	struct manage_call *m;
	struct mail_task *task;
	const struct collection *collection;
	struct map items; /* by key_of_item() */
	int64_t time, last_change;
	struct map departed; /* UIDs that have left a sibling since: items of that time, and active meetings */
	struct collection *siblings;
	size_t sibling_count;
	bool is_complete, is_dry;
	uint64_t until_ms;
	struct operation_id operation;

	size_t restored, reverted, removed, skipped, scheduled;
	json_t *skips;
	struct mail_error error;
};

static struct restoration new_restoration(struct manage_call *m)
{
	return (struct restoration){ .m = m, .task = m->task, .collection = &m->collection };
}

static struct bytes key_of_item(const struct resource *r, struct arena *a)
{
	return r->facts.uid.n > 0 ? r->facts.uid : bytes_of(arena_printf(a, "\n%.*s", BYTES_FMT(r->name)));
}

/* Read the versions that were removed at the time or later. */
static bool load_bin_items(struct restoration *x, const struct kept_list *kept)
{
	struct arena *a = &x->task->arena;

	for (size_t i = 0; i < kept->count; i++) {
		const bool is_wanted = bin_arrival(&kept->at[i].message) < x->time;
		struct resource *r = arena_alloc(a, sizeof(*r));
		struct bin_item *item;

		if (kept->at[i].expunged > x->last_change)
			x->last_change = kept->at[i].expunged;
		if (!bin_resource(x->task, x->collection, &kept->at[i].message, r, &x->error)) {
			if (x->error.code != MAIL_EXPUNGED && x->error.code != MAIL_DAMAGED)
				return false;
			x->is_complete = x->is_complete && !is_wanted;
			continue;
		}
		if ((item = map_get(&x->items, key_of_item(r, a))) == NULL)
			(void)map_put(&x->items, key_of_item(r, a), item = arena_zalloc(a, sizeof(*item)));
		item->latest = r;
		if (is_wanted)
			item->wanted = r;
	}
	return true;
}

static bool is_same_version(struct mail_task *t, const struct resource *x, const struct resource *y)
{
	struct buffer first = { 0 }, second = { 0 };
	struct mail_error e;
	const bool is_same = (x->schedule_tag.n > 0 && bytes_equal(x->schedule_tag, y->schedule_tag)) ||
	                     (x->size == y->size && collection_read(t, x, &first, &e) &&
	                      collection_read(t, y, &second, &e) &&
	                      bytes_equal(buffer_bytes(&first), buffer_bytes(&second)));

	buffer_fini(&first);
	buffer_fini(&second);
	return is_same;
}

bool bin_is_from_backup(const struct resource *current, const struct resource *version)
{
	if (!schedule_is_active(current))
		return false;
	return strcmp(current->etag, version->etag) == 0 ||
	       (current->message.internaldate < version->message.internaldate &&
	        current->message.internaldate < bin_arrival(&current->message));
}

/* A deleted item gets a new name if another one has taken its own. */
static bool choose_restored_name(struct restoration *x, struct restored_version *r)
{
	char id[ACCOUNT_ID_LENGTH + 1];
	struct resource *other = NULL;

	r->put.name = r->put.replaced != NULL ? r->put.replaced->name : r->version->name;
	if (r->put.replaced == NULL && !collection_resource(x->task, x->collection, r->put.name, &other, &x->error))
		return false;
	if (other != NULL || r->put.name.n == 0) {
		account_new_id(id);
		r->put.name = bytes_of(arena_printf(&x->task->arena, "%s.%s", id,
		                                    x->collection->type == MAILBOX_CALENDAR ? "ics" : "vcf"));
	}
	return true;
}

static bool restore_version(struct restoration *x, const struct resource *version)
{
	const struct bin_item *item = map_get(&x->items, key_of_item(version, &x->task->arena));
	const uint64_t request = x->time != 0 ? entry_hash(bytes_of(version->etag)) | 1 : 0;
	struct restored_version r = {
		.version = version,
		.latest = item != NULL ? item->latest : NULL,
		.put = { .collection = x->collection, .request = request, .operation = x->operation }
	};
	struct resource *current;
	bool is_unannounced;

	if (!bin_current(x->task, x->collection, version, &current, &x->error))
		return false;
	if (current != NULL && bin_arrival(&current->message) < x->time)
		return true;
	is_unannounced = r.latest != NULL && bin_is_from_backup(current, r.latest);
	if (current != NULL && !is_unannounced &&
	    ((request != 0 && current->request == request) || is_same_version(x->task, version, current)))
		return true;
	r.put.replaced = current;
	r.current = is_unannounced ? NULL : current;
	if (!x->is_dry &&
	    (!choose_restored_name(x, &r) || !schedule_restore(x->m->call->backend, x->task, &r, &x->error)))
		return false;
	x->restored += current == NULL;
	x->reverted += current != NULL;
	x->scheduled += x->is_dry ? schedule_is_active(version) || schedule_is_active(current) : r.put.job.n > 0;
	return true;
}

static void log_restoration(const struct restoration *x)
{
	if (!x->is_dry && x->restored + x->reverted + x->removed > 0)
		log_event(LOG_INFO, "dav.bin.restored", LOG_BYTES("mailbox", x->collection->mailbox.name),
		          LOG_U64("restored", x->restored), LOG_U64("reverted", x->reverted),
		          LOG_U64("removed", x->removed));
}

/* ---- one version ---- */

static bool restore_by_id(struct restoration *x, const struct version_id *id)
{
	const char *name = arena_printf(&x->task->arena, "%.*s%.*s", BYTES_FMT(x->m->call->root),
	                                BYTES_FMT(id->suffix));
	struct resource version;
	struct kept_list kept;

	if (!collection_find(x->task, bytes_of(name), &x->m->collection, &x->error) ||
	    !bin_versions(x->task, x->collection, (int64_t)id->removed, &kept, &x->error))
		return false;
	for (size_t i = 0; x->collection->role == COLLECTION_PLAIN && i < kept.count; i++) {
		if (kept.at[i].message.uid == id->uid && kept.at[i].expunged == (int64_t)id->removed)
			return bin_resource(x->task, x->collection, &kept.at[i].message, &version, &x->error) &&
			       ((version.facts.flags & RESOURCE_HAS_ORGANIZER) == 0 || load_bin_items(x, &kept)) &&
			       restore_version(x, &version);
	}
	return mail_fail(&x->error, MAIL_EXPUNGED, "there is no such version");
}

bool manage_restore(struct manage_call *m)
{
	struct restoration x = new_restoration(m);
	struct collection_lock *lock;
	struct version_id id;
	bool ok;

	if (!version_id_read(m, json_get_bytes(m->call->head.arguments, "item"), &id))
		return false;
	x.operation = call_operation(m->call, (struct call_place){ 0, 0 });
	lock = collection_lock(m->task, m->call->root);
	ok = restore_by_id(&x, &id);
	collection_unlock(&lock);
	map_fini(&x.items);
	log_restoration(&x);
	(void)json_object_set_new(m->response, "scheduled", json_boolean(x.scheduled > 0));
	if (!ok && (x.error.code == MAIL_EXPUNGED || x.error.code == MAIL_NO_MAILBOX))
		return call_fail(m->call, "notFound", "this version is no longer kept");
	return ok || manage_fail_with(m, &x.error);
}

/* ---- many items ---- */

/* Each call makes progress, however slow the server is. */
static bool is_out_of_time(const struct restoration *x)
{
	return x->until_ms != 0 && clock_mono_ms() >= x->until_ms;
}

static bool concerns_only_item(enum mail_code code)
{
	return code == MAIL_CANNOT || code == MAIL_OVER_QUOTA || code == MAIL_LIMIT || code == MAIL_TOO_BIG ||
	       code == MAIL_DAMAGED || code == MAIL_EXPUNGED;
}

/* Apply FN to R with an arena of its own. An item that cannot be changed is skipped and named. */
static bool change_item(struct restoration *x, bool (*fn)(struct restoration *, const struct resource *),
                        const struct resource *r)
{
	const struct arena outer = x->task->arena;
	bool ok;

	if (is_out_of_time(x))
		return true;
	x->task->arena = (struct arena){ 0 };
	ok = fn(x, r);
	if (!ok && concerns_only_item(x->error.code) && x->skipped++ < MAX_NAMED_SKIPS)
		(void)json_array_append_new(x->skips, json_pack("{s:o s:o}", "title",
		                                                jmap_string(bin_title(x->task, &r->message)), "reason",
		                                                jmap_string(bytes_of(x->error.why.what))));
	arena_fini(&x->task->arena);
	x->task->arena = outer;
	if (x->until_ms == 0 && !x->is_dry && x->restored + x->reverted + x->removed + x->scheduled > 0)
		x->until_ms = clock_mono_ms() + BIN_CALL_MS;
	return ok || concerns_only_item(x->error.code);
}

static bool change_items(struct restoration *x, bool (*run)(struct restoration *))
{
	struct collection_lock *lock = collection_lock(x->task, x->m->call->root);
	bool ok;

	x->skips = call_keep(x->m->call, json_array());
	ok = run(x);
	collection_unlock(&lock);
	map_fini(&x->items);
	map_fini(&x->departed);
	log_restoration(x);
	(void)json_object_set_new(x->m->response, "resent", json_integer(x->m->call->head.attempt > 0));
	(void)json_object_update_new(x->m->response,
	                             json_pack("{s:I s:I s:I s:I s:I s:O s:b s:b s:I}", "restored",
	                                       (json_int_t)x->restored, "reverted", (json_int_t)x->reverted, "removed",
	                                       (json_int_t)x->removed, "scheduled", (json_int_t)x->scheduled, "skipped",
	                                       (json_int_t)x->skipped, "skips", x->skips, "complete", x->is_complete,
	                                       "more", is_out_of_time(x), "now", (json_int_t)clock_wall_s()));
	return ok || manage_fail_with(x->m, &x->error);
}

static bool load_departures_from(struct restoration *x, const struct collection *c)
{
	struct kept_list kept;
	struct resource r;

	if (!bin_versions(x->task, c, x->time, &kept, &x->error))
		return false;
	for (size_t i = 0; i < kept.count; i++) {
		struct message *m = &kept.at[i].message;

		if (!bin_resource(x->task, c, m, &r, &x->error)) {
			if (!concerns_only_item(x->error.code))
				return false;
		} else if (r.facts.uid.n > 0 && (bin_arrival(m) < x->time || schedule_is_active(&r))) {
			(void)map_put(&x->departed, r.facts.uid, m);
		}
	}
	return true;
}

static bool load_departures(struct restoration *x)
{
	size_t count;

	if (!collection_list(x->task, x->m->call->root, x->collection->type, &x->siblings, &count, &x->error))
		return false;
	for (size_t i = 0; i < count; i++) {
		const struct collection c = x->siblings[i];

		if (c.role != COLLECTION_PLAIN || c.mailbox.id == x->collection->mailbox.id)
			continue;
		x->siblings[x->sibling_count++] = c;
		if (!load_departures_from(x, &c))
			return false;
	}
	return true;
}

/* An item that was moved here must not lose its only copy. The bin of its source shows the move. If that is gone, a
 * meeting still shows it by a stamp from before the time. */
static bool check_not_moved_here(struct restoration *x, const struct resource *r)
{
	const bool is_older = schedule_is_active(r) && r->message.internaldate >= x->time &&
	                      schedule_stamp_of(r) / ITIP_SECOND < x->time;
	struct resource *other = NULL;

	if (!is_older && map_get(&x->departed, r->facts.uid) == NULL)
		return true;
	for (size_t i = 0; other == NULL && i < x->sibling_count; i++) {
		if (!collection_resource_with_uid(x->task, &x->siblings[i], r->facts.uid, &other, &x->error))
			return false;
	}
	return other != NULL ||
	       mail_fail(&x->error, MAIL_CANNOT, "it was moved here, and no other %s has it", x->m->noun);
}

/* An item whose version of that time is lost looks like a later one, so an incomplete history removes nothing. */
static bool remove_later_item(struct restoration *x, const struct resource *r)
{
	const struct bin_item *item = map_get(&x->items, key_of_item(r, &x->task->arena));
	bool notifies;

	if (bin_arrival(&r->message) > x->last_change)
		x->last_change = bin_arrival(&r->message);
	if (!x->is_complete || bin_arrival(&r->message) < x->time || (item != NULL && item->wanted != NULL))
		return true;
	if (!check_not_moved_here(x, r) ||
	    !schedule_withdraw(x->m->call->backend, x->task, x->collection, r, x->is_dry, &notifies, &x->error))
		return false;
	x->removed++;
	x->scheduled += notifies;
	return true;
}

/* Removals come first, because they free names, rooms and quota. */
static bool rewind_collection(struct restoration *x)
{
	struct resource_list live = { 0 };
	struct kept_list kept;
	bool ok = bin_is_complete(x->task, x->collection, x->time, &x->is_complete, &x->error) &&
	          bin_versions(x->task, x->collection, x->time, &kept, &x->error) && load_bin_items(x, &kept) &&
	          load_departures(x) && collection_resources(x->task, x->collection, NULL, &live, &x->error);

	for (size_t i = 0; ok && i < live.count; i++)
		ok = change_item(x, remove_later_item, &live.at[i]);
	MAP_EACH (entry, &x->items) {
		const struct bin_item *item = entry.value;

		ok = ok && (item->wanted == NULL || change_item(x, restore_version, item->wanted));
	}
	/* The response's time must separate the earlier changes from those of the rewind, so that it can undo them. */
	if (ok && x->is_dry && x->last_change == clock_wall_s())
		thread_sleep_us(1000000 - (uint64_t)clock_wall_us() % 1000000);
	return ok;
}

bool manage_rewind(struct manage_call *m)
{
	const struct call_head *head = &m->call->head;
	const struct config *cfg = m->task->user.server->cfg;
	struct restoration x = new_restoration(m);

	x.time = (int64_t)json_get_number(head->arguments, "time");
	x.is_dry = json_get_flag(head->arguments, "dry");
	if (x.time > clock_wall_s())
		return call_fail(m->call, "invalidArguments", "that time is in the future");
	if (config_number(cfg, "expunge_delay") == 0 || strcmp(config_string(cfg, "expunge_mode"), "delayed") != 0)
		return call_fail(m->call, "forbidden", "this server keeps no earlier versions");
	return change_items(&x, rewind_collection);
}

static bool reinvite_if_undeleted(struct restoration *x, const struct resource *r)
{
	const json_t *arguments = x->m->call->head.arguments;
	bool has_sent;

	if (r->message.uid < json_get_number(arguments, "first") || r->message.uid > json_get_number(arguments, "last"))
		return true;
	if (!schedule_revive(x->m->call->backend, x->task, x->collection, r, &has_sent, &x->error))
		return false;
	x->scheduled += has_sent;
	return true;
}

/* A meeting that has been stored again is outside the range of UIDs, so a repeated call skips it. */
static bool reinvite_undeleted(struct restoration *x)
{
	struct resource_list live;
	bool ok = collection_resources(x->task, x->collection, NULL, &live, &x->error);

	for (size_t i = 0; ok && i < live.count; i++)
		ok = change_item(x, reinvite_if_undeleted, &live.at[i]);
	return ok;
}

bool manage_reinvite(struct manage_call *m)
{
	struct restoration x = new_restoration(m);

	return change_items(&x, reinvite_undeleted);
}
