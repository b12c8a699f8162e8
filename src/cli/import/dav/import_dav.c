/* import_dav.c - gives each calendar and address book of the origin an id in Roost, creates it, and lets its name and
 * its color follow. mirror_items.c does the same for its items.
 *
 * The tables "calendars" and "addressbooks" have, by the key of a collection's path, its id and the settings that the
 * import last gave it. Roost creates a default collection for every user, where invitations arrive. The user's main
 * collection takes its place, so that no empty one is left. */
#include "import_dav.h"

#include <string.h>

#include "dav_path.h"
#include "json_get.h"
#include "mirror_items.h"

#define MAX_PLAIN_ID 90 /* bytes; a suffix fits within the server's limit */

struct collection_run {
	struct import_user *user;
	struct dav_origin *origin;
	bool is_calendar;
	const char *table_name;
	struct origin_collections list;
	struct collection_remote target;
	json_t *listed;   /* the response of Roost; NULL if the user is not there */
	struct map table; /* "ID COLOR NAME" */
	struct map taken; /* the ids of the table and of LIST */
};

static const char *collection_record(struct collection_run *r, const char *id, const char *color, const char *name)
{
	return arena_printf(&r->origin->arena, "%s %s %s", id, color, name);
}

static const char *recorded_collection_id(struct collection_run *r, struct bytes record)
{
	return arena_str(&r->origin->arena, bytes_cut(&record, ' '));
}

/* ---- ids ---- */

static bool is_visible_to_others(const json_t *here)
{
	return json_array_size(json_object_get(here, "shares")) > 0 || json_get_value(here, "feed") != NULL;
}

/* Whether HERE, which may be NULL, looks like a copy of C from a run whose state is lost. */
static bool is_earlier_copy(const json_t *here, const struct origin_collection *c)
{
	return json_get_number(here, "items") > 0 && strcmp(json_get_text(here, "name"), c->name) == 0;
}

/* Items must not become visible to the guests or the feed of another collection. */
static bool is_id_available(const struct collection_run *r, const char *id, const struct origin_collection *c)
{
	const json_t *here = mirror_find_collection(r->listed, id);

	return map_get(&r->taken, bytes_of(id)) == NULL && (!is_visible_to_others(here) || is_earlier_copy(here, c));
}

/* The result is repeatable, so a run without the state finds the same collections again. */
static const char *propose_collection_id(struct collection_run *r, const struct origin_collection *c)
{
	struct arena *a = &r->origin->arena;
	char *id = arena_str(a, bytes_sub(bytes_of(c->segment), 0, MAX_PLAIN_ID));

	for (char *at = id; *at != '\0'; at++)
		*at = ascii_is_alnum((uint8_t)*at) || *at == '-' ? *at : '_';
	if (id[0] != '\0' && strcmp(id, c->segment) == 0 &&
	    !bytes_has_word(BYTES_LIT(DAV_INBOX " " DAV_OUTBOX), bytes_of(id)) && is_id_available(r, id, c))
		return id;
	return arena_printf(a, "%s-%.8s", id, import_digest(a, "SHA256", bytes_of(c->key)));
}

static int rank_as_default(const struct origin_collection *c)
{
	if (c->id != NULL || c->omission != NULL || (c->is_calendar && !c->takes_events))
		return 0;
	return strcmp(c->segment, DAV_DEFAULT) == 0
	               ? 3
	               : 1 + bytes_has_word(BYTES_LIT(ORIGIN_DEFAULT_SEGMENTS), bytes_of(c->segment));
}

static void choose_default_collection(struct collection_run *r)
{
	const json_t *here = mirror_find_collection(r->listed, DAV_DEFAULT);
	struct origin_collection *best = NULL;

	for (size_t i = 0; i < r->list.count; i++) {
		if (rank_as_default(&r->list.at[i]) > (best != NULL ? rank_as_default(best) : 0))
			best = &r->list.at[i];
	}
	if (best == NULL || here == NULL || !is_id_available(r, DAV_DEFAULT, best) ||
	    mirror_find_collection(r->listed, propose_collection_id(r, best)) != NULL)
		return;
	if (is_earlier_copy(here, best) || (json_get_number(here, "items") == 0 && !r->user->is_switched)) {
		best->id = DAV_DEFAULT;
		(void)map_put(&r->taken, BYTES_LIT(DAV_DEFAULT), r);
	}
}

static void assign_collection_ids(struct collection_run *r)
{
	MAP_EACH (entry, &r->table)
		(void)map_put(&r->taken, bytes_of(recorded_collection_id(r, bytes_of(entry.value))), r);
	for (size_t i = 0; i < r->list.count; i++) {
		const char *record = map_get(&r->table, bytes_of(r->list.at[i].key));

		r->list.at[i].id = record != NULL ? recorded_collection_id(r, bytes_of(record)) : NULL;
	}
	choose_default_collection(r);
	for (size_t i = 0; i < r->list.count; i++) {
		struct origin_collection *c = &r->list.at[i];

		if (c->id == NULL && c->omission == NULL) {
			c->id = propose_collection_id(r, c);
			(void)map_put(&r->taken, bytes_of(c->id), r);
		}
	}
}

/* ---- one collection ---- */

/* C is NULL for an ACTION without settings. */
static bool change_target_collection(struct collection_run *r, const char *action, const struct origin_collection *c)
{
	json_t *response = collection_remote_call(&r->target, action,
	                                          c != NULL ? json_pack("{s:s s:s}", "name", c->name, "color", c->color)
	                                                    : NULL,
	                                          BYTES_NONE, &r->user->why);
	const bool ok = response != NULL;

	json_decref(response);
	return ok;
}

static bool record_collection(struct collection_run *r, const struct origin_collection *c, const char *record)
{
	const char *old = map_put(&r->table, bytes_of(c->key), arena_str(&r->origin->arena, bytes_of(record)));

	return bytes_equal_str(bytes_of(old), record) || import_table_save(r->user, r->table_name, &r->table);
}

static bool follow_collection_settings(struct collection_run *r, const struct origin_collection *c, const json_t *here)
{
	struct import_user *u = r->user;
	const char *last = map_get(&r->table, bytes_of(c->key)),
		   *wanted = collection_record(r, c->id, c->color, c->name);
	const char *present = collection_record(r, c->id, json_get_text(here, "color"), json_get_text(here, "name"));
	const bool is_untouched = last != NULL ? strcmp(present, last) == 0 : json_get_number(here, "items") == 0;

	if (strcmp(present, wanted) == 0)
		return record_collection(r, c, wanted);
	if ((is_untouched && !u->is_switched) || import_mirrors(u))
		return change_target_collection(r, "set", c) && record_collection(r, c, wanted);
	if (last == NULL || strcmp(last, wanted) != 0)
		import_note(u, NULL, "%s: keeps the name and the color that it has in Roost", c->label);
	return last != NULL || record_collection(r, c, wanted);
}

static bool follow_collection(struct collection_run *r, const struct origin_collection *c, const json_t *here)
{
	if (here != NULL)
		return follow_collection_settings(r, c, here) && mirror_items(r->origin, c, &r->target, false);
	if (map_get(&r->table, bytes_of(c->key)) != NULL && !import_mirrors(r->user)) {
		import_note(r->user, NULL, "%s: was removed in Roost, and is left out", c->label);
		return true;
	}
	return change_target_collection(r, "create", c) &&
	       record_collection(r, c, collection_record(r, c->id, c->color, c->name)) &&
	       mirror_items(r->origin, c, &r->target, true);
}

static bool compare_collection(struct collection_run *r, const struct origin_collection *c, const json_t *here)
{
	if (here == NULL && r->listed != NULL)
		import_difference(r->user, NULL, "%s is missing", c->label);
	if (here != NULL &&
	    (strcmp(json_get_text(here, "name"), c->name) != 0 || strcmp(json_get_text(here, "color"), c->color) != 0))
		import_difference(r->user, NULL, "%s has another name or color", c->label);
	return mirror_items(r->origin, c, here != NULL ? &r->target : NULL, false);
}

static bool handle_origin_collection(struct collection_run *r, const struct origin_collection *c)
{
	struct import_user *u = r->user;
	const json_t *here;

	if (c->omission != NULL) {
		import_note(u, NULL, "%s: is left out, because %s", c->label, c->omission);
		return true;
	}
	here = mirror_find_collection(r->listed, c->id);
	if (c->is_shared && json_array_size(json_object_get(here, "shares")) == 0)
		import_note(u, NULL, "%s: is shared at the source, which is not imported; use `roost %s share`",
		            c->label, c->is_calendar ? "calendar" : "addressbook");
	r->target.id = c->id;
	return (u->is_checking ? compare_collection : follow_collection)(r, c, here) ||
	       fault_context(&u->why, "%s", c->label);
}

/* ---- collections that the origin no longer has ---- */

static struct origin_collection recorded_collection(struct collection_run *r, struct bytes record)
{
	struct origin_collection c = { .is_calendar = r->is_calendar, .id = recorded_collection_id(r, record) };

	(void)bytes_cut(&record, ' ');
	(void)bytes_cut(&record, ' ');
	c.label = arena_printf(&r->origin->arena, "%s %.*s", r->target.noun, BYTES_FMT(record));
	return c;
}

static bool is_listed_at_origin(const struct collection_run *r, struct bytes key)
{
	for (size_t i = 0; i < r->list.count; i++) {
		if (bytes_equal_str(key, r->list.at[i].key))
			return true;
	}
	return false;
}

static bool is_segment_listed_at_origin(const struct collection_run *r, struct bytes key)
{
	for (size_t i = 0; i < r->list.count; i++) {
		if (bytes_equal_str(bytes_from(key, bytes_rfind(key, '/') + 1), r->list.at[i].segment))
			return true;
	}
	return false;
}

/* If every known collection is gone, the source may be broken, or --dav may lead elsewhere. A run that removes nothing
 * would copy all collections a second time if only their home has another path. */
static bool check_origin_is_not_emptied(struct collection_run *r)
{
	struct import_user *u = r->user;
	struct bytes moved = BYTES_NONE;
	size_t items = 0;

	MAP_EACH (entry, &r->table) {
		const struct origin_collection c = recorded_collection(r, bytes_of(entry.value));

		if (is_listed_at_origin(r, entry.key))
			return true;
		items += mirror_recorded_items(u, &c);
		if (is_segment_listed_at_origin(r, entry.key))
			moved = entry.key;
	}
	if (items == 0 || import_mirrors(u))
		return true;
	if (moved.n > 0)
		return fault_set(
			&u->why, FAULT_CLIENT,
			"the source no longer has them at paths such as %.*s: give --dav as in the earlier runs",
			BYTES_FMT(moved));
	return import_keeps(u) ||
	       fault_set(&u->why, FAULT_CLIENT,
	                 "the source lists none of those that it had; nothing is removed without --mirror");
}

static bool retire_collection(struct collection_run *r, const struct origin_collection *c)
{
	bool is_empty;

	r->target.id = c->id;
	if (!mirror_retire_items(r->origin, c, &r->target, &is_empty))
		return false;
	/* Roost refuses to delete a user's last collection. */
	if (!is_empty || mirror_find_collection(r->listed, c->id) == NULL || strcmp(c->id, DAV_DEFAULT) == 0 ||
	    json_array_size(json_object_get(r->listed, "collections")) < 2)
		return true;
	return change_target_collection(r, "delete", NULL);
}

static bool retire_vanished_collections(struct collection_run *r)
{
	const size_t known = r->table.n;
	bool ok = true;

	MAP_EACH (entry, &r->table) {
		const struct origin_collection c = recorded_collection(r, bytes_of(entry.value));

		if (ok && !is_listed_at_origin(r, entry.key) && (ok = retire_collection(r, &c)))
			(void)map_take(&r->table, entry.key);
	}
	return (r->table.n == known || import_table_save(r->user, r->table_name, &r->table)) && ok;
}

/* ---- one kind of collection ---- */

static bool open_collection_target(struct collection_run *r)
{
	struct import_user *u = r->user;

	if (!u->folders[0].is_here || (r->list.count == 0 && r->table.n == 0))
		return true;
	return collection_remote_open_user(&r->target, u->job->config, u->name, r->is_calendar, &u->why) &&
	       (r->listed = collection_remote_call(&r->target, "list", NULL, BYTES_NONE, &u->why)) != NULL;
}

/* A switch imports and then checks. It reports the source's side only once. */
static bool reports_source(const struct import_user *u)
{
	return u->is_checking || u->job->task != IMPORT_SWITCH;
}

static void report_collection_counts(const struct collection_run *r)
{
	const char *noun = r->is_calendar ? "calendar" : "address book";
	const size_t items = r->origin->item_count;
	size_t own = 0;

	for (size_t i = 0; i < r->list.count; i++)
		own += r->list.at[i].omission == NULL;
	if (own == 0)
		import_decision(
			r->user, NULL,
			"has no %s at the source. If they should have one, check --dav and the rights of its login",
			noun);
	else
		import_note(r->user, NULL, "has %zu %s%s with %zu item%s at the source", own, noun, own == 1 ? "" : "s",
		            items, items == 1 ? "" : "s");
}

static bool run_collections(struct collection_run *r)
{
	struct import_user *u = r->user;
	const bool removes = !u->is_checking && !import_keeps(u);
	const uint64_t problems = u->counts[IMPORT_PROBLEMS];

	if (!origin_list_collections(r->origin, r->is_calendar, &r->list) ||
	    (u->folders[0].is_here && !import_table_load(u, r->table_name, &r->table)) || !open_collection_target(r))
		return false;
	if (!check_origin_is_not_emptied(r))
		return false;
	assign_collection_ids(r);
	r->origin->item_count = 0;
	for (size_t i = 0; i < r->list.count; i++) {
		if (handle_origin_collection(r, &r->list.at[i]))
			continue;
		if (u->why.kind == FAULT_TRANSIENT)
			return false;
		import_problem(u, NULL);
	}
	if (reports_source(u) && !r->origin->is_user_absent)
		report_collection_counts(r);
	/* Items may have moved to a collection that has just failed. */
	return !removes || u->counts[IMPORT_PROBLEMS] > problems || retire_vanished_collections(r);
}

static void import_collections_of_kind(struct dav_origin *o, bool is_calendar)
{
	struct collection_run r = { .user = o->user,
		                    .origin = o,
		                    .is_calendar = is_calendar,
		                    .table_name = is_calendar ? "calendars" : "addressbooks" };

	if (!run_collections(&r)) {
		(void)fault_context(&r.user->why, is_calendar ? "calendars" : "address books");
		import_problem(r.user, NULL);
	}
	if (r.target.noun != NULL)
		collection_remote_close(&r.target);
	json_decref(r.listed);
	map_fini(&r.table);
	map_fini(&r.taken);
}

static bool has_recorded_collections(struct import_user *u, const char *table_name)
{
	struct map table = { 0 };
	const bool has_any = u->folders[0].is_here && import_table_load(u, table_name, &table) && table.n > 0;

	map_fini(&table);
	return has_any;
}

static void report_missing_dav(struct import_user *u)
{
	if (!u->is_checking || u->is_switched)
		return;
	if (has_recorded_collections(u, "calendars") || has_recorded_collections(u, "addressbooks"))
		import_decision(
			u, NULL,
			"an earlier run imported calendars or address books. Give --dav again, or their later changes stay at the source");
	else
		import_job_decision(
			u->job,
			"calendars and address books on a server are not checked without --dav. Give it if the old site has any");
}

void import_dav(struct import_user *u)
{
	struct dav_origin o;

	if (u->job->is_shared)
		return;
	if (u->job->dav == NULL) {
		report_missing_dav(u);
		return;
	}
	if (!origin_open(&o, u) || !origin_discover(&o)) {
		(void)fault_context(&u->why, "calendars and address books");
		import_problem(u, NULL);
	} else {
		if (o.is_user_absent)
			import_decision(u, NULL, "has no calendars or address books: %s%s does not exist", o.origin,
			                o.start);
		import_collections_of_kind(&o, true);
		import_collections_of_kind(&o, false);
	}
	origin_close(&o);
}
