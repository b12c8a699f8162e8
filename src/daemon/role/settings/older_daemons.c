/* older_daemons.c - the record of a removed daemon stays, and only the directory can tell that it is gone. So a
 * frontend notes how many such records there are, and relies on that number while the directory is away. */
#include "older_daemons.h"

#include "naming.h"
#include "on_demand.h"
#include "roster_query.h"

#define REMOVED_FIELD "removed_older_daemons"

static struct {
	const struct role *role;
	struct bytes name;
	atomic_bool has_answer, are_gone;
	atomic_size_t removed; /* as REMOVED_FIELD, which may not be written yet */
} older;

struct older_count {
	size_t records, present;
};

void older_daemons_start(const struct role *r, struct bytes name)
{
	older.name = name;
	older.role = r;
}

/* A host that has gone back to 0.5.0 keeps the flag in its record. But that release removes an empty NAMING_ORPHAN. */
static bool is_record_of_older(const json_t *record)
{
	return !json_get_flag(record, NAMING_KNOWS_TARGETS) || json_object_get(record, NAMING_ORPHAN) == NULL;
}

static bool count_older_daemon(void *arg, struct bytes name, const json_t *record)
{
	struct older_count *count = arg;

	if (is_record_of_older(record) && !bytes_equal(name, older.name)) {
		count->records++;
		count->present += roster_may_have(older.role->roster, name);
	}
	return true;
}

static struct older_count count_older_daemons(struct registry_txn *t)
{
	struct older_count count = { 0 };

	registry_list(t, NAMING_RECORDS, BYTES_NONE, BYTES_NONE, count_older_daemon, &count);
	return count;
}

/* 0 while an older daemon is left. */
static size_t removed_daemons(struct older_count count)
{
	return count.present == 0 ? count.records : 0;
}

static bool can_count_removed(void)
{
	return older.role->class->kind == ROSTER_FRONTEND && roster_is_complete(older.role->roster) &&
	       !on_demand_is_active();
}

void older_daemons_write(struct registry_txn *t, json_t *record)
{
	registry_set_flag(record, NAMING_KNOWS_TARGETS, true);
	if (json_object_get(record, NAMING_ORPHAN) == NULL)
		(void)json_object_set_new(record, NAMING_ORPHAN, json_string(""));
	if (can_count_removed())
		registry_set_number(record, REMOVED_FIELD, removed_daemons(count_older_daemons(t)));
}

bool older_daemons_are_in(struct registry_txn *t, const json_t *record)
{
	return !can_count_removed() ||
	       json_get_number(record, REMOVED_FIELD) == removed_daemons(count_older_daemons(t));
}

bool older_daemons_refresh(struct registry_txn *t)
{
	const bool is_roster_complete = roster_is_complete(older.role->roster);
	const uint64_t mark = on_demand_mark();
	const bool are_accounts_kept = accounts_are_kept(t);
	const struct older_count count = count_older_daemons(t);
	const size_t noted = json_get_number(registry_peek(t, NAMING_RECORDS, older.name), REMOVED_FIELD);

	if (registry_has_failed(t, NULL) || on_demand_mark() != mark)
		return false;
	if (is_roster_complete)
		older.removed = removed_daemons(count);
	else if (!older.has_answer)
		older.removed = noted;
	older.are_gone = are_accounts_kept && count.records <= older.removed;
	older.has_answer = true;
	return !on_demand_is_active() && (is_roster_complete || count.records == 0);
}

void older_daemons_prepare(void)
{
	struct registry_txn *t;

	if (older.has_answer || older.role == NULL)
		return;
	t = registry_read();
	(void)older_daemons_refresh(t);
	registry_end(&t);
}

bool older_daemons_are_gone(void)
{
	return older.are_gone;
}
