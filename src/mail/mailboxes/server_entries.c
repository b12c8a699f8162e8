/* server_entries.c - shared entries are a table of the site, and private ones a record of their user's account. */
#include "server_entries.h"

#include <stdlib.h>

#include "clock.h"
#include "map.h"
#include "private_entries.h"
#include "registry.h"
#include "site_call.h"
#include "site_table.h"

/* Every daemon stores each change, so a user makes at most 50 a second. */
#define PRIVATE_CHANGE_INTERVAL_US 20000

struct server_entries {
	const struct config *config;
	struct bytes user;
	json_t *own;  /* the private entries, read once; NULL: not yet */
	char *extras; /* the name of their record if there are extra ones, else NULL */
};

static void free_own_entries(void *arg)
{
	struct server_entries *e = arg;

	json_decref(e->own);
	free(e->extras);
}

struct server_entries *server_entries_open(const struct config *config, struct bytes user, struct arena *a)
{
	struct server_entries *e;

	if (!site_metadata_is_migrated())
		return NULL;
	e = arena_zalloc(a, sizeof(*e));
	*e = (struct server_entries){ .config = config, .user = arena_copy(a, user) };
	arena_on_free(a, free_own_entries, e);
	return e;
}

static json_t *own_entries(struct server_entries *e)
{
	if (e->own == NULL) {
		struct registry_txn *t = registry_read();
		const struct bytes name = private_entries_name(t, e->config, e->user);
		const json_t *stored = private_entries_get(t, name);

		if (json_get_number(registry_peek(t, PRIVATE_RECORDS, name), "extra_count") > 0)
			e->extras = bytes_to_str(name);
		e->own = stored != NULL ? json_deep_copy(stored) : json_object();
		registry_end(&t);
	}
	return e->own;
}

/* Append a shared entry, or an extra one of the record EXTRAS. */
static bool read_table_entry(const char *extras, struct bytes name, struct buffer *to)
{
	struct registry_txn *t = registry_read();
	const enum site_lookup found = extras != NULL
	                                       ? site_table_get(t, &private_extras,
	                                                        private_extra_name(t, bytes_of(extras), name), to)
	                                       : site_table_get(t, &site_metadata, name, to);

	registry_end(&t);
	return found == SITE_FOUND;
}

struct bytes server_entries_value(struct server_entries *e, struct bytes name, struct buffer *scratch)
{
	bool is_found;

	buffer_clear(scratch);
	if (name.n > ATTRIBUTE_NAME_MAX)
		return BYTES_NONE;
	if (mail_metadata_is_private(name))
		is_found = private_entries_value(own_entries(e), name, scratch) ||
		           (e->extras != NULL && read_table_entry(e->extras, name, scratch));
	else
		is_found = read_table_entry(NULL, name, scratch);
	return !is_found ? BYTES_NONE : scratch->n == 0 ? BYTES_LIT("") : buffer_bytes(scratch);
}

struct entry_walk {
	struct registry_txn *t;
	const struct site_table *table;
	server_entry_fn *fn;
	void *arg;
};

static bool report_table_entry(void *arg, struct bytes name, const json_t *record)
{
	const struct entry_walk *w = arg;

	(void)record;
	w->fn(w->arg, bytes_from(name, bytes_find(name, '/')), registry_version(w->t, w->table->kind, name));
	return true;
}

void server_entries_each(struct server_entries *e, bool is_private, server_entry_fn *fn, void *arg)
{
	struct entry_walk w = { .table = is_private ? &private_extras : &site_metadata, .fn = fn, .arg = arg };
	const char *name;
	json_t *text;

	if (is_private) {
		json_object_foreach (own_entries(e), name, text) {
			fn(arg, bytes_of(name), map_hash(bytes_of(json_string_value(text))));
		}
		if (e->extras == NULL)
			return;
	}
	w.t = registry_read();
	registry_list(w.t, w.table->kind,
	              is_private ? private_extra_name(w.t, bytes_of(e->extras), BYTES_LIT("/")) : BYTES_NONE,
	              BYTES_NONE, report_table_entry, &w);
	registry_end(&w.t);
}

/* Of the record NAME, with its extra entries. */
static uint64_t private_bytes(struct registry_txn *t, struct bytes name)
{
	return private_entries_size(private_entries_get(t, name)) +
	       json_get_number(registry_peek(t, PRIVATE_RECORDS, name), "extra_bytes");
}

static uint64_t private_count(struct registry_txn *t, struct bytes name)
{
	return json_object_size(private_entries_get(t, name)) +
	       json_get_number(registry_peek(t, PRIVATE_RECORDS, name), "extra_count");
}

uint64_t server_entries_usage(const struct config *config, struct bytes user, struct bytes mailbox)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct registry_txn *t = registry_read();
	struct buffer owner = { 0 };
	uint64_t size = 0;

	if (user.n == 0 && names_owner(&names, mailbox, &owner))
		user = buffer_bytes(&owner);
	if (user.n > 0)
		size = private_bytes(t, private_entries_name(t, config, user));
	buffer_fini(&owner);
	registry_end(&t);
	return size;
}

bool server_entries_are_readable(const struct mail_user *u, struct bytes name)
{
	struct registry_txn *t = registry_read();
	bool are_readable;

	if (json_get_flag(site_table_head(t, &site_metadata), "migrated"))
		are_readable = registry_is_certain(t, REGISTRY_TO_REFUSE);
	else
		are_readable = !accounts_are_kept(t) || atomic_load(&u->server->keeps_server_entries) ||
		               bytes_equal_str(name, METADATA_EVENT_SCRIPT);
	registry_end(&t);
	return are_readable;
}

/* ---- changing ---- */

struct entries_change {
	struct site_call site;
	struct intent intent; /* only describes the change to the caller */
	bool has_private;
};

/* Where a Cyrus server keeps the entries they are never migrated, and each server stores the script's name itself. */
bool server_entries_are_the_sites(const struct mail_entry *entries, size_t count)
{
	struct registry_txn *t = registry_read();
	const bool are_kept = accounts_are_kept(t);

	registry_end(&t);
	return site_metadata_is_migrated() ||
	       (are_kept && (count != 1 || !bytes_equal_str(entries[0].name, METADATA_EVENT_SCRIPT)));
}

/* What is already over a limit may shrink. */
static bool is_count_allowed(struct entries_change *x, uint64_t before, uint64_t after)
{
	return after <= before || mail_is_within(x->site.call.user.server->cfg, "metadata_max_entries", after,
	                                         "too many metadata entries", &x->site.error);
}

static bool change_shared(struct entries_change *x, struct registry_txn *t)
{
	const struct attribute_changes *changes = &x->intent.attribute.changes;
	const uint64_t before = json_get_number(site_table_head(t, &site_metadata), "count");

	for (const struct attribute_change *c = changes->at; c < changes->at + changes->count; c++) {
		if (c->user.n > 0)
			continue;
		if (!c->is_set) {
			site_table_remove(t, &site_metadata, c->name);
			continue;
		}
		if (c->value.n > SITE_PART_SIZE &&
		    !is_count_allowed(x, before, before + !site_table_has(t, &site_metadata, c->name)))
			return false;
		x->site.has_more = !site_table_put(t, &site_metadata, c->name, c->value, x->site.id);
	}
	return is_count_allowed(x, before, json_get_number(site_table_head(t, &site_metadata), "count"));
}

static bool change_private(struct entries_change *x, struct registry_txn *t)
{
	const struct limit_hit limit = { "your entries of the server are too large", NULL, PRIVATE_ENTRIES_MAX_BYTES };
	const struct attribute_changes *changes = &x->intent.attribute.changes;
	const struct mail_user *u = &x->site.call.user;
	struct fault why;
	const struct bytes name = private_entries_claim(t, u->server->cfg, u->names.user, &why);
	uint64_t count, total;
	size_t size;
	json_t *entries;

	if (name.n == 0)
		return mail_fail(&x->site.error, MAIL_CANNOT, "%s", why.what);
	if ((uint64_t)clock_wall_us() - registry_version(t, PRIVATE_RECORDS, name) < PRIVATE_CHANGE_INTERVAL_US)
		return mail_unavailable(&x->site.error, CAUSE_USER_LIMIT, "too many changes: try again later");
	entries = private_entries_edit(t, name);
	count = private_count(t, name);
	total = private_bytes(t, name);
	size = private_entries_size(entries);
	for (const struct attribute_change *c = changes->at; c < changes->at + changes->count; c++) {
		const struct bytes value = c->is_set ? c->value : BYTES_NONE;

		if (c->user.n == 0)
			continue;
		if (value.n > SITE_PART_SIZE)
			return mail_fail_limit(&x->site.error, &limit);
		if (!private_extra_change(t, name, c->name, value))
			private_entries_set(entries, c->name, value);
	}
	if (private_entries_size(entries) > size && private_entries_size(entries) > PRIVATE_ENTRIES_MAX_BYTES)
		return mail_fail_limit(&x->site.error, &limit);
	if (private_bytes(t, name) > total && config_number(u->server->cfg, "max_user_metadata") > 0 &&
	    !mail_is_within(u->server->cfg, "max_user_metadata", private_bytes(t, name),
	                    "too many bytes of metadata and annotations", &x->site.error))
		return false;
	return is_count_allowed(x, count, private_count(t, name));
}

static bool decide_entries(struct site_call *c, struct registry_txn *t)
{
	struct entries_change *x = (struct entries_change *)c;

	if (!json_get_flag(site_table_head(t, &site_metadata), "migrated"))
		return mail_unavailable(&c->error, CAUSE_NOT_READY,
		                        "the server's entries are being migrated: try again later");
	return change_shared(x, t) && (!x->has_private || change_private(x, t));
}

/* All changes of a command are one update of the registry, whose size is limited. */
static bool fits_one_update(const struct mail_entry *entries, size_t count, struct mail_error *e)
{
	const struct limit_hit many = { "too many shared entries in one command", NULL, SERVER_ENTRIES_MAX_CHANGES },
			       large = { "too many bytes of shared entries in one command", NULL,
		                         SERVER_ENTRIES_MAX_BYTES };
	size_t shared = 0, bytes = 0;

	for (size_t i = 0; i < count; i++) {
		if (!mail_metadata_is_private(entries[i].name)) {
			shared++;
			bytes += entries[i].value.n;
		}
	}
	if (shared > SERVER_ENTRIES_MAX_CHANGES)
		return mail_fail_limit(e, &many);
	return count == 1 || bytes <= SERVER_ENTRIES_MAX_BYTES || mail_fail_limit(e, &large);
}

void server_entries_set(const struct mail_user *u, const struct mail_entry *entries, size_t count, mail_done_fn *done)
{
	struct entries_change *x;
	struct attribute_change *changes;
	struct arena *a;
	struct mail_error e;

	if (!fits_one_update(entries, count, &e)) {
		mail_refuse(u, &e, done);
		return;
	}
	x = mail_call_new(sizeof(*x), u, done);
	a = &x->site.call.arena;
	changes = arena_array(a, count, sizeof(*changes));
	for (size_t i = 0; i < count; i++) {
		(void)mail_metadata_change(u, BYTES_NONE, &entries[i], a, &changes[i], &e);
		if (changes[i].is_set && changes[i].value.n == 0)
			changes[i].value = BYTES_LIT("");
		x->has_private = x->has_private || changes[i].user.n > 0;
	}
	x->intent.op = INTENT_ATTRIBUTE;
	x->intent.attribute.changes = (struct attribute_changes){ .at = changes, .count = count };
	x->site.call.result.intent = &x->intent;
	site_call_run(&x->site, decide_entries);
}
