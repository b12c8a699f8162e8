/* site_migration.c - copies the global scripts and the server's metadata from this server's store into the registry,
 * once, when the cluster has begun to keep accounts. The store keeps its copy, which is no longer read. Afterwards,
 * their changes in the registry are passed on like commits.
 *
 * A barrier lets earlier changes reach the store. The job then reads it, and a series of updates writes what the
 * registry has never had. The last one marks the migration as done. After a failure it starts again. */
#include "arena_grow.h"
#include "background.h"
#include "catch_up.h"
#include "change.h"
#include "log.h"
#include "mailbox_survey.h"
#include "private_entries.h"
#include "registry.h"
#include "role.h"
#include "roster_query.h"
#include "sieve_records.h"
#include "site_table.h"
#include "user_name.h"
#include "utf8.h"

#define MIGRATION_POLL_MS 200
#define MIGRATION_RETRY_MS 10000 /* after a failure that is logged */
#define BATCH_MAX_STEPS 8        /* a step is one value, and the record of its user: up to 12 keys */
#define BATCH_MAX_BYTES (128u << 10)

struct stored_item {
	struct attribute of;
	bool is_extra;                  /* a private entry that does not fit into its user's record */
	char id[ACCOUNT_ID_LENGTH + 1]; /* for site_table_put() */
};

/* The current attempt. */
static struct migration {
	struct backend *backend;
	struct arena arena;
	bool wants_scripts, wants_metadata;
	uint64_t applied_change;   /* the users' names in the store are those after this change */
	struct stored_item *items; /* ordered by user */
	size_t count, cap;
	size_t next, reached; /* the first item of the current update, and of the one after it */
	size_t skipped, skipping;
	bool is_last, is_complete;
} migration;

/* ---- reading the store ---- */

static bool is_wanted(const struct attribute *of)
{
	if (bytes_equal_str(of->user, SCRIPTS_USER))
		return migration.wants_scripts &&
		       (of->name.p[0] == SCRIPT_MARK || bytes_equal_str(of->name, SCRIPT_ACTIVE));
	return migration.wants_metadata && !user_name_is_acl_keyword(of->user) &&
	       bytes_starts(of->name, bytes_of(of->user.n > 0 ? "/private/" : "/shared/"));
}

static void add_item(const struct attribute *of)
{
	struct arena *a = &migration.arena;
	struct stored_item *item;

	migration.items = arena_grow(a, migration.items, migration.count, &migration.cap, sizeof(*item));
	item = &migration.items[migration.count++];
	item->is_extra = false;
	item->of = (struct attribute){ .user = arena_copy(a, of->user),
		                       .name = arena_copy(a, of->name),
		                       .value = of->value.n > 0 ? arena_copy(a, of->value) : BYTES_LIT("") };
	account_new_id(item->id);
}

/* The first partition has the server's attributes, and they precede those of mailboxes. */
static bool read_store(void)
{
	struct store_view *v = store_view_open(migration.backend->stores->stores[0], NULL);
	struct view_everyone it = { .view = v };
	struct attribute of;
	mailbox_id_t mailbox;

	if (v == NULL)
		return false;
	while (view_everyone_attribute(&it, &mailbox, &of) && mailbox == 0) {
		if (is_wanted(&of))
			add_item(&of);
	}
	view_everyone_end(&it);
	store_view_close(&v);
	return it.result == STORE_OK;
}

/* ---- writing the registry, on its thread ---- */

static bool is_usable_name(struct bytes name)
{
	return name.n > 0 && utf8_is_printable(name);
}

/* A name that the registry has had, if only as a removed record, is left alone. False: call again. */
static bool import_value(struct registry_txn *t, const struct site_table *table, struct bytes name,
                         const struct stored_item *item)
{
	if (!is_usable_name(name)) {
		migration.skipping++;
		return true;
	}
	return site_table_has(t, table, name) || registry_version(t, table->kind, name) != 0 ||
	       site_table_put(t, table, name, item->of.value, item->id);
}

static void import_active(struct registry_txn *t, struct bytes name)
{
	json_t *head = site_table_edit_head(t, &site_scripts);

	if (json_get_text(head, "operation")[0] == '\0' && json_get_text(head, "active")[0] == '\0')
		registry_set_text(head, "active", name);
}

static bool is_of_user(size_t i, struct bytes user)
{
	return i < migration.count && bytes_equal(migration.items[i].of.user, user);
}

/* Write the record NAME of the user whose items begin at FIRST, and mark the items that do not fit. */
static void import_record(struct registry_txn *t, struct bytes name, size_t first, size_t *bytes)
{
	json_t *entries = private_entries_edit(t, name), *record = registry_edit(t, PRIVATE_RECORDS, name);
	size_t size = 0, extra_count = 0, extra_bytes = 0;

	for (size_t i = first; is_of_user(i, migration.items[first].of.user); i++) {
		struct stored_item *item = &migration.items[i];
		const size_t more = private_entry_size(item->of.name.n, item->of.value.n);

		item->is_extra = utf8_is_printable(item->of.name) && size + more > PRIVATE_ENTRIES_MAX_BYTES;
		if (item->is_extra) {
			extra_count++;
			extra_bytes += more;
		} else if (utf8_is_printable(item->of.name)) {
			private_entries_set(entries, item->of.name, item->of.value);
			size += more;
		} else {
			migration.skipping++;
		}
	}
	registry_set_number(record, "extra_count", extra_count);
	registry_set_number(record, "extra_bytes", extra_bytes);
	*bytes += size;
}

/* I is a user's first item or an extra one. Returns the next such item, which is I while a large value is incomplete.
 */
static size_t import_private(struct registry_txn *t, size_t i, size_t *bytes)
{
	const struct stored_item *item = &migration.items[i];
	const struct bytes user = item->of.user;
	const struct bytes name = is_usable_name(user) ? private_entries_claim(t, migration.backend->cfg, user, NULL)
	                                               : BYTES_NONE;

	if (name.n == 0) {
		migration.skipping++;
		return i + 1;
	}
	if (i == 0 || !is_of_user(i - 1, user))
		import_record(t, name, i, bytes);
	if (item->is_extra) {
		*bytes += item->of.value.n;
		if (!import_value(t, &private_extras, private_extra_name(t, name, item->of.name), item))
			return i;
	}
	do
		i++;
	while (is_of_user(i, user) && !migration.items[i].is_extra);
	return i;
}

/* Returns the next item, which is I while a large value is incomplete. */
static size_t import_step(struct registry_txn *t, size_t i, size_t *bytes)
{
	const struct stored_item *item = &migration.items[i];

	if (item->of.user.n > 0 && !bytes_equal_str(item->of.user, SCRIPTS_USER))
		return import_private(t, i, bytes);
	*bytes += item->of.value.n;
	if (item->of.user.n == 0)
		return i + import_value(t, &site_metadata, item->of.name, item);
	if (item->of.name.p[0] == SCRIPT_MARK)
		return i + import_value(t, &site_scripts, bytes_from(item->of.name, 1), item);
	import_active(t, item->of.value);
	return i + 1;
}

/* Whether each user's name means the same account in T as in the store. */
static bool have_names_stayed(struct registry_txn *t)
{
	const uint64_t last = change_last(t); /* the update depends on it */
	struct change c = { .number = migration.applied_change };

	while (c.number < last && change_after(t, c.number, &c)) {
		if (c.kind != CHANGE_MOVE)
			return false;
	}
	return true;
}

static bool import_batch(void *arg, struct registry_txn *t, struct fault *why)
{
	size_t i = migration.next, bytes = 0;

	(void)arg;
	/* Clients may already have changed what another member has migrated. */
	if (migration.wants_metadata && json_get_flag(site_table_head(t, &site_metadata), "migrated"))
		return fault_set(why, FAULT_TRANSIENT, "the metadata has been migrated already");
	if (migration.wants_metadata && !have_names_stayed(t))
		return fault_set(why, FAULT_TRANSIENT, "a user has been renamed or deleted meanwhile");
	migration.skipping = 0;
	for (size_t steps = 0; i < migration.count && steps < BATCH_MAX_STEPS && bytes < BATCH_MAX_BYTES; steps++)
		i = import_step(t, i, &bytes);
	migration.reached = i;
	migration.is_last = i == migration.count;
	if (migration.is_last && migration.wants_scripts)
		site_scripts_set_migrated(t, migration.backend->server);
	if (migration.is_last && migration.wants_metadata)
		registry_set_flag(site_table_edit_head(t, &site_metadata), "migrated", true);
	return true;
}

/* ---- the job ---- */

static void migrate_stored_items(struct task *t)
{
	bool ok = task_commit(t, 0, (struct intent){ .op = INTENT_BARRIER }).result == STORE_OK && read_store();

	while (ok && !migration.is_last) {
		ok = task_update_registry(t, import_batch, NULL);
		migration.next = migration.reached;
		migration.skipped += migration.skipping;
	}
	if (ok && migration.count > 0)
		log_event(migration.skipped > 0 ? LOG_WARNING : LOG_INFO, "backend.site_migration.done",
		          LOG_U64("items", migration.count), LOG_U64("skipped", migration.skipped));
	arena_fini(&migration.arena);
}

/* The server that frontends have sent the metadata commands to. */
static bool has_kept_metadata(struct backend *b)
{
	const char *home = config_string(b->cfg, "metadata_server");
	struct buffer name = { 0 };
	bool has;

	user_name_lower(bytes_of(b->server), &name);
	has = home != NULL ? bytes_equal_nocase_str(bytes_of(home), b->server)
	                   : !roster_is_joining(b->role->roster) &&
	                             roster_is_first_server(b->role->roster, buffer_bytes(&name));
	buffer_fini(&name);
	return has;
}

static bool migrate_if_due(struct task *t)
{
	struct backend *b = t->backend;
	struct registry_txn *txn = registry_read();
	const bool are_kept = accounts_are_kept(txn);

	migration = (struct migration){ .backend = b, .wants_scripts = !site_scripts_are_migrated(txn, b->server) };
	registry_end(&txn);
	migration.is_complete = !migration.wants_scripts && site_metadata_is_migrated();
	atomic_store(&b->mail.keeps_server_entries, has_kept_metadata(b));
	migration.wants_metadata = !site_metadata_is_migrated() && atomic_load(&b->mail.keeps_server_entries);
	t->tenure = backend_tenure(b);
	if (!are_kept || !(migration.wants_scripts || migration.wants_metadata) || !registry_can_update() ||
	    !backend_may_serve(b) || (migration.wants_metadata && !catch_up_is_idle(b->catch_up)))
		return true;
	migration.applied_change = catch_up_cursor(b->catch_up);
	migrate_stored_items(t);
	if (t->why.kind == FAULT_NONE || t->why.kind == FAULT_TRANSIENT)
		return true;
	log_event(LOG_WARNING, "backend.site_migration.failed", LOG_FAULT(&t->why));
	return false;
}

static uint64_t migration_interval_ms(const struct backend *b)
{
	return migration.is_complete ? 0 : MIGRATION_POLL_MS;
}

/* ---- changes in the registry, on its thread ---- */

static void report_change(struct backend *b, uint32_t what)
{
	struct store_change change = { STORE_CHANGE_OF_SERVER, what };
	const struct store_changes changes = { .of = &change, .n = 1 };

	for (size_t i = 0; i < b->shard_count; i++)
		shard_changed(&b->shards[i], 0, &changes);
	mailbox_survey_note(0, what);
	background_note_commit(0, &changes);
}

static void record_changed(void *arg, struct bytes key)
{
	struct backend *b = arg;

	if (bytes_starts(key, BYTES_LIT(PRIVATE_RECORDS))) {
		private_extras_sweep(bytes_from(key, sizeof(PRIVATE_RECORDS) - 1));
		report_change(b, STORE_CHANGE_ATTRIBUTES);
	} else if (key.n == 0 || bytes_equal_str(key, SITE_RECORDS SITE_SCRIPTS_RECORD) ||
	           bytes_starts(key, bytes_of(site_metadata.kind))) {
		report_change(b, STORE_CHANGE_ATTRIBUTES | STORE_CHANGE_SCRIPTS);
	}
}

static void watch_site_records(struct backend *b)
{
	registry_watch("", record_changed, b);
}

/* A replica needs to know whether it keeps the server's entries before it becomes the master. */
struct background_job site_migration = {
	.name = "site-migration",
	.init = watch_site_records,
	.run = migrate_if_due,
	.retry_ms = MIGRATION_RETRY_MS,
	.runs_on_replicas = true,
	.on_records = SITE_RECORDS,
	.interval_ms = migration_interval_ms,
};
